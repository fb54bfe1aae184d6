//! The manifest form of the fields that describe a program in all kinds.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::manifest::number::saturated;
use crate::manifest::schema::{NAME, Rule, without_null};
use crate::manifest::{Converted, ManifestError, NEEDS_KUBERNETES, convert_list};
use crate::program::process;

/// The rule for an object with a [`Workspace`], and its message.
pub(crate) const ONE_DIRECTORY: &str =
    "has(self.upload) ? !has(self.workingDir) : !has(self.setup)";
pub(crate) const ONE_DIRECTORY_MESSAGE: &str =
    "workingDir must be left out with upload, and setup without it";

/// The directory of a program.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Workspace {
    /// The directory that the programs run in. By default it is that of the image. If the image has
    /// none, each attempt gets an empty directory, which is deleted when the attempt ends. Programs
    /// and UCI engines stay for several tasks or pairs only with this or `upload`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4095), regex(pattern = r"^/[^\x00]*$"))]
    pub working_dir: Option<String>,
    /// Digest of an uploaded directory that the programs run in. `kubectl ringrift apply` also takes
    /// a path relative to the file, and uploads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))]
    pub upload: Option<String>,
    /// Shell command that prepares the uploaded directory, once in each pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16_384), regex(pattern = r"^[^\x00]*$"))]
    pub setup: Option<String>,
    /// Patterns of the files and directories to store, relative to the working directory.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 64),
        inner(length(max = 1_024), regex(pattern = r"^[^/\x00][^\x00]*$"))
    )]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    pub output: Vec<String>,
}

/// How tasks are interrupted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Interruption {
    /// With `Continue`, a task keeps running while its pod cannot reach a leader, and attempts may
    /// overlap. The default is `Stop`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = without_null)]
    pub on_disconnect: Option<OnDisconnect>,
    /// Seconds between SIGTERM and SIGKILL. For evictions the default is 30.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 3_600))]
    pub grace_seconds: Option<u32>,
    /// With `Main`, only the main process gets SIGTERM, and the others get it when that has exited.
    /// The default is `All`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = without_null)]
    pub sigterm: Option<Sigterm>,
}

/// The processes of a task that get SIGTERM when it must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum Sigterm {
    All,
    Main,
}

/// The fate of a task whose pod cannot reach a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum OnDisconnect {
    Stop,
    Continue,
}

/// An environment variable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("!has(self.value) || !has(self.valueFrom)").message("value and valueFrom must not both be set"))]
pub struct EnvVar {
    /// Its name.
    #[schemars(length(min = 1, max = 128), regex(pattern = r"^[A-Za-z_][A-Za-z0-9_]*$"))]
    pub name: String,
    /// Its value. `$(NAME)` is not expanded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32_768), regex(pattern = r"^[^\x00]*$"))]
    pub value: Option<String>,
    /// The source of its value. The kubelet reads it when a pod starts, and the agents never see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_from: Option<EnvSource>,
}

/// The source of a value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("has(self.secretKeyRef) != has(self.configMapKeyRef)").message("exactly one of secretKeyRef, configMapKeyRef must be set"))]
pub struct EnvSource {
    /// A key of a Secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_key_ref: Option<KeyRef>,
    /// A key of a ConfigMap.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_map_key_ref: Option<KeyRef>,
}

/// A key of an object in this namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct KeyRef {
    /// The name of the object.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub name: String,
    /// The key.
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[-._a-zA-Z0-9]+$"))]
    pub key: String,
}

impl EnvVar {
    /// The name of the file on each agent that has its value.
    #[must_use]
    pub fn node_secret(&self) -> Option<&str> {
        self.value.as_ref()?.strip_prefix(process::SECRET)
    }

    /// The controller has moved the variables with a source to its pods, if it makes any.
    pub(crate) fn into_map(env: Vec<Self>) -> Converted<BTreeMap<String, String>> {
        let pair = |Self { name, value, value_from }| match value_from {
            Some(_) => Err(ManifestError::new("valueFrom", NEEDS_KUBERNETES)),
            None => Ok((name, value.unwrap_or_default())),
        };
        convert_list("env", env, pair).map(BTreeMap::from_iter)
    }

    pub(crate) fn from_map(env: BTreeMap<String, String>) -> Vec<Self> {
        let variable = |(name, value)| Self { name, value: Some(value), value_from: None };
        env.into_iter().map(variable).collect()
    }
}

impl Interruption {
    pub(crate) fn new(
        on_disconnect: Option<process::OnDisconnect>,
        grace: Option<u64>,
        sigterm: Option<process::Sigterm>,
    ) -> Self {
        let on_disconnect = on_disconnect.map(|it| match it {
            process::OnDisconnect::Stop => OnDisconnect::Stop,
            process::OnDisconnect::Continue => OnDisconnect::Continue,
        });
        let sigterm = sigterm.map(|sigterm| match sigterm {
            process::Sigterm::All => Sigterm::All,
            process::Sigterm::Main => Sigterm::Main,
        });
        Self { on_disconnect, grace_seconds: grace.map(saturated), sigterm }
    }

    pub(crate) fn into_http(
        self,
    ) -> (Option<process::OnDisconnect>, Option<u64>, Option<process::Sigterm>) {
        let Self { on_disconnect, grace_seconds, sigterm } = self;
        let on_disconnect = on_disconnect.map(|it| match it {
            OnDisconnect::Stop => process::OnDisconnect::Stop,
            OnDisconnect::Continue => process::OnDisconnect::Continue,
        });
        let sigterm = sigterm.map(|sigterm| match sigterm {
            Sigterm::All => process::Sigterm::All,
            Sigterm::Main => process::Sigterm::Main,
        });
        (on_disconnect, grace_seconds.map(u64::from), sigterm)
    }
}
