//! The manifest form of a Job.

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::control::Control;
use crate::exact::ExactJson;
use crate::job::http;
use crate::manifest::schema::{IMAGE, PROGRAM, Rule};
use crate::manifest::{Converted, ManifestError, Target, convert_list, inside};
use crate::program::manifest::{
    EnvVar, Interruption, ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE, Workspace,
};

/// The run must fit into one entry of the agents' log.
const TEXTS_FIT: &str = "self.command.map(word, size(bytes(word))).sum() + (has(self.env) \
                         ? self.env.map(one, size(one.name) + (has(one.value) ? size(bytes(one.value)) : 0)).sum() : 0) <= 65536";
const FAILURE: &str = r"^(exit(:[1-9][0-9]{0,2})?|signal(:[1-9][0-9]?)?|memory|timeout|start)$";

/// Runs one command, several times if asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("!has(self.runnerPoolName) || !has(self.placement) && (!has(self.template) || !has(self.template.image) \
    && (!has(self.template.env) || !self.template.env.exists(one, has(one.valueFrom))))")
    .field_path(".runnerPoolName")
    .message("the pool decides about image, placement and valueFrom: leave these out, or runnerPoolName"))]
pub struct JobSpec {
    /// The program of the tasks.
    pub template: Template,
    /// Number of tasks. Each task reads its index from `RINGRIFT_INDEX`.
    #[serde(default = "http::one")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub completions: u32,
    /// Number of tasks that may run at the same time. By default the Job uses all free slots. Mutable, also
    /// with `kubectl scale`.
    #[serde(default = "http::parallelism")]
    #[schemars(range(min = 1, max = 20_000))]
    pub parallelism: u32,
    /// Attempts that each task has. One that is lost with its pod or node does not count.
    #[serde(default = "http::attempts")]
    #[schemars(range(min = 1, max = 100))]
    pub max_attempts: u32,
    /// The failures after which a task is tried again, if it has attempts left: `exit`, `exit:75`, `signal`, `signal:9`,
    /// `memory`, `timeout`, `start`. By default all but `start`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 16), regex(pattern = FAILURE)))]
    #[schemars(extend("x-kubernetes-list-type" = "set"))]
    pub retry_on: Vec<String>,
    /// The Job ends early when more tasks than this have failed. By default it continues to the last task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub max_failures: Option<u32>,
    /// Seconds that one attempt may take. The default is 31 days, the maximum.
    #[serde(default = "http::timeout_seconds")]
    #[schemars(range(min = 1, max = 2_678_400))]
    pub task_timeout_seconds: u64,
    /// The nodes that may run the tasks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// How tasks are interrupted.
    #[serde(flatten)]
    pub interruption: Interruption,
    /// The fields of every run.
    #[serde(flatten)]
    pub control: Control,
}

/// The program of the tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("self.mode != 'Stream' || has(self.workingDir) || has(self.upload)")
    .message("workingDir must be given, or upload: a program in the mode Stream has many tasks, so it gets no temporary directory"))]
#[schemars(transform = Rule::new(TEXTS_FIT).message("command and env must have at most 65536 bytes together"))]
#[schemars(transform = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
pub struct Template {
    /// The image that has the program. The tasks run in long-lived pods of it, in this namespace. Without it they get
    /// RingRift's own image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512), regex(pattern = IMAGE))]
    pub image: Option<String>,
    /// Program and arguments; no shell unless you write one, and `$(NAME)` is not expanded. The entry point of the image is not used.
    #[schemars(
        length(min = 1, max = 256),
        inner(length(max = 32_768), regex(pattern = r"^[^\x00]*$"))
    )]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    #[schemars(transform = Rule::new(PROGRAM).message("command must begin with a program"))]
    pub command: Vec<String>,
    /// Environment variables in addition to those of the image. Each task also gets `RINGRIFT_RUN`,
    /// `RINGRIFT_INDEX`, `RINGRIFT_ATTEMPT`, `RINGRIFT_CHECKPOINT`, `RINGRIFT_WORK_ID` and `RINGRIFT_TOKEN`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    #[schemars(transform = Rule::new("!self.exists(e, e.name.startsWith('RINGRIFT_'))").message("names that begin with RINGRIFT_ must not be set: the agents set them"))]
    pub env: Vec<EnvVar>,
    /// The directory of the programs.
    #[serde(flatten)]
    pub workspace: Workspace,
    /// Parameters: one task for each entry. With `{lr: 0.1}` the text `{lr}` in `command` and `env` becomes `0.1` for
    /// that task, and its result has the field `lr`.
    /// Quote values such as `3.10`, `007` and `no`, which kubectl would convert.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "rows")]
    pub each: Vec<BTreeMap<String, Value>>,
    /// For a table that is too large for an object, instead of `each`: the digests of files of JSON lines, from
    /// `kubectl ringrift data put`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 1_000),
        inner(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))
    )]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    pub each_blobs: Vec<String>,
    /// `Process` starts the program for each task. With `Stream` the program is a long-lived worker that
    /// takes one task at a time: a line of JSON for each on its standard input. It replies with a line of
    /// JSON.
    #[serde(default)]
    pub mode: Mode,
}

/// How a program gets its tasks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum Mode {
    #[default]
    Process,
    Stream,
}

/// The nodes that may run the tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Placement {
    /// Labels that a node must have: those of Kubernetes for pods, and those of `--label` for agents.
    #[schemars(schema_with = "labels")]
    #[schemars(transform = Rule::new("self.all(label, size(bytes(label)) <= 128 && size(bytes(self[label])) <= 128)")
        .message("nodeLabels must have at most 128 bytes in one word"))]
    pub node_labels: BTreeMap<String, String>,
}

/// The schema of labels.
pub fn labels(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": 32,
        "additionalProperties": { "type": "string", "maxLength": 128 },
    })
}

/// Values may be texts, numbers or booleans, for which a schema of the API server has no common type.
fn rows(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        // The API server checks only changed values, so a stored empty table stays editable.
        "minItems": 1,
        "maxItems": 100_000,
        "x-kubernetes-list-type": "atomic",
        "items": {
            "type": "object",
            "maxProperties": 256,
            "additionalProperties": { "x-kubernetes-preserve-unknown-fields": true },
        },
    })
}

impl JobSpec {
    pub(crate) fn into_http(self, target: Target) -> Converted<http::JobSpec> {
        let Self {
            template: Template { image, command, env, workspace, each, each_blobs, mode },
            completions,
            parallelism,
            max_attempts,
            retry_on,
            max_failures,
            task_timeout_seconds,
            placement,
            interruption,
            control,
        } = self;
        target.needs_controller("template.image", image.is_some())?;
        let Workspace { working_dir, upload, setup, output } = workspace;
        let (on_disconnect, grace_seconds, sigterm) = interruption.into_http();
        let (priority, resources) = control.into_http(target)?;
        let cell = |(name, value): (String, Value)| (name, ExactJson::of(&value).text());
        Ok(http::JobSpec {
            argv: command,
            env: EnvVar::into_map(env).map_err(inside("template"))?,
            cwd: working_dir,
            upload,
            setup,
            output,
            on_disconnect,
            grace_seconds,
            sigterm,
            each: each.into_iter().map(|row| row.into_iter().map(cell).collect()).collect(),
            each_blobs: convert_list("template.eachBlobs", each_blobs, |digest| {
                digest.parse().map_err(|problem: String| ManifestError::new("", problem))
            })?,
            completions,
            parallelism,
            max_attempts,
            timeout_seconds: task_timeout_seconds,
            priority,
            labels: placement.map(|Placement { node_labels }| node_labels).unwrap_or_default(),
            resources,
            max_failures,
            task_deadline_seconds: None,
            retry_on,
            persistent: match mode {
                Mode::Process => false,
                Mode::Stream => true,
            },
        })
    }

    pub(crate) fn from_http(job: http::JobSpec, queue: &str, image: &str) -> Self {
        let http::JobSpec {
            argv,
            env,
            cwd,
            upload,
            setup,
            output,
            on_disconnect,
            grace_seconds,
            sigterm,
            each,
            each_blobs,
            completions,
            parallelism,
            max_attempts,
            timeout_seconds,
            priority,
            labels,
            resources,
            max_failures,
            task_deadline_seconds: _,
            retry_on,
            persistent,
        } = job;
        let cell = |(name, text)| (name, Value::String(text));
        Self {
            template: Template {
                image: Some(image.to_owned()),
                command: argv,
                env: EnvVar::from_map(env),
                workspace: Workspace { working_dir: cwd, upload, setup, output },
                each: each.into_iter().map(|row| row.into_iter().map(cell).collect()).collect(),
                each_blobs: each_blobs.into_iter().map(String::from).collect(),
                mode: if persistent { Mode::Stream } else { Mode::Process },
            },
            completions,
            parallelism,
            max_attempts,
            retry_on,
            max_failures,
            task_timeout_seconds: timeout_seconds,
            placement: (!labels.is_empty()).then_some(Placement { node_labels: labels }),
            interruption: Interruption::new(on_disconnect, grace_seconds, sigterm),
            control: Control::new(queue, priority, resources),
        }
    }
}
