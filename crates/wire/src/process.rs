//! The `config` of a work item with the type `process`.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_spec::check::SpecError;
use ringrift_spec::data::BlobId;
use ringrift_spec::program::failure::FailureKind;
use ringrift_spec::program::process;
pub use ringrift_spec::program::process::OnDisconnect as Disconnect;
use ringrift_spec::program::process::OnDisconnect;
pub use ringrift_spec::program::process::Sigterm;
use ringrift_spec::program::workspace::Workspace;
use ringrift_spec::run::program::Program;
use ringrift_spec::texts;
use serde::{Deserialize, Serialize};

use crate::exact::ExactJson;

/// A program with its arguments, its own part of the environment, and its folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProcessSpec {
    /// Program and arguments; no shell reads them.
    pub argv: Vec<String>,
    /// Variables that the program gets beside those of the agent.
    #[serde(default, deserialize_with = "texts::read")]
    pub env: BTreeMap<String, String>,
    /// The folder that it runs in; `None` for an empty one, which is deleted when it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// The uploaded directory of its run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<BlobId>,
    /// The setup command of its run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// The output patterns of its run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// Whether it keeps running while its node cannot reach a leader.
    #[serde(default, skip_serializing_if = "OnDisconnect::is_stop")]
    pub on_disconnect: OnDisconnect,
    /// Seconds between SIGTERM and SIGKILL; `None` for the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u64>,
    /// The processes that get SIGTERM first.
    #[serde(default, skip_serializing_if = "Sigterm::is_all")]
    pub sigterm: Sigterm,
    /// Starts the program so many times, as the ranks of a group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<u32>,
    /// Makes the program a persistent one: it gets this value as a line of JSON, replies with a line, and stays for
    /// the next item with the same program, variables and folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payload: Option<ExactJson>,
    /// Marks a config that lacks its stored parameters. Older workers refuse the field, instead of running the placeholders.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_template: bool,
    /// The failures after which it is tried again, such as `exit:75`. Without any, all but a program that cannot be
    /// started.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub retry_on: BTreeSet<FailureKind>,
}

impl From<Workspace> for ProcessSpec {
    fn from(Workspace { cwd, upload, setup, output }: Workspace) -> Self {
        Self { cwd, upload, setup, output, ..Self::default() }
    }
}

impl From<Program<'_>> for ProcessSpec {
    fn from(program: Program<'_>) -> Self {
        let Program { argv, env, workspace, demand: _, labels: _, on_disconnect, grace } = program;
        Self {
            argv: argv.to_vec(),
            env: env.clone(),
            on_disconnect,
            grace_seconds: grace.map(|grace| grace.0 / 1_000),
            ..workspace.clone().into()
        }
    }
}

impl ProcessSpec {
    /// The directory that it runs in.
    #[must_use]
    pub fn workspace(&self) -> Workspace {
        Workspace {
            cwd: self.cwd.clone(),
            upload: self.upload,
            setup: self.setup.clone(),
            output: self.output.clone(),
        }
    }

    /// Checks what the operating system would refuse.
    ///
    /// # Errors
    /// The first fault, with its field from `config` on.
    pub fn check(&self) -> Result<(), SpecError> {
        process::command("config.argv", &self.argv)?;
        process::environment("config.env", &self.env)?;
        let workspace = self.workspace();
        workspace.check("config.")?;
        match self.payload {
            Some(_) => workspace.check_persistent("config.cwd"),
            None => Ok(()),
        }
    }
}
