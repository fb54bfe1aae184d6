//! The program of a run, whatever the run's kind: command, environment, directory, resources and labels.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::{Checked, at_most, refuse_if, within};
use crate::job::stored::JobSpec;
use crate::limits;
use crate::play::stored::Play;
use crate::program::process;
use crate::program::process::{AGENTS_VARIABLES, OnDisconnect};
use crate::program::workspace::Workspace;
use crate::resources::capability;
use crate::resources::stored::Demand;
use crate::run::stored::RunSpec;
use crate::time::Span;

/// The program that each item of a run starts. It borrows its parts, because the released formats
/// store them in different places for tasks and for pairs.
#[derive(Debug, Clone, Copy)]
pub struct Program<'a> {
    /// Program and arguments; empty for the built-in game runner.
    pub argv: &'a [String],
    /// Its own environment variables.
    pub env: &'a BTreeMap<String, String>,
    /// Its directory.
    pub workspace: &'a Workspace,
    /// Resources that it reserves.
    pub demand: Demand,
    /// Labels that its node must have.
    pub labels: &'a BTreeMap<String, String>,
    /// Whether it keeps running while its node cannot reach a leader.
    pub on_disconnect: OnDisconnect,
    /// Time between SIGTERM and SIGKILL; `None` for the default.
    pub grace: Option<Span>,
}

impl Program<'_> {
    /// The capabilities that keep it off nodes without its directory or its secrets.
    #[must_use]
    pub fn local_files(&self) -> BTreeSet<String> {
        let needed = self.workspace.cwd.iter().chain(process::secrets(self.env));
        needed.map(|path| capability::with_folder(path)).collect()
    }

    /// Checks the parts that have the same rules in all kinds. `prefix` is their path, such as `play.`.
    pub(crate) fn check(&self, prefix: &str) -> Checked {
        let Self { argv: _, env, workspace, demand: _, labels, on_disconnect: _, grace } = *self;
        let field = |name: &str| prefix.to_string() + name;
        process::environment(&field("env"), env)?;
        workspace.check(prefix)?;
        for name in env.keys() {
            refuse_if(name.starts_with(AGENTS_VARIABLES), &format!("{prefix}env.{name}"), || {
                format!("must not be set: the agents set what begins with {AGENTS_VARIABLES}")
            })?;
        }
        within(&field("labels"), labels.len(), 0..=limits::NEEDS_MAX)?;
        for word in labels.keys().chain(labels.values()) {
            at_most(&field("labels"), "bytes in one word", word.len(), limits::NAME_BYTES_MAX)?;
        }
        within(&field("grace_seconds"), grace.unwrap_or(Span(0)), Span(0)..=limits::TASK_GRACE_MAX)
    }
}

impl RunSpec {
    /// The program of its items.
    #[must_use]
    pub fn program(&self) -> Program<'_> {
        match self {
            Self::Job(spec) => spec.program(),
            Self::Gauntlet(spec) => spec.play.program(),
            Self::Tournament(spec) => spec.play.program(),
        }
    }
}

impl JobSpec {
    /// The program of its tasks.
    #[must_use]
    pub fn program(&self) -> Program<'_> {
        Program {
            argv: &self.task.argv,
            env: &self.task.env,
            workspace: &self.task.workspace,
            demand: self.needs.demand,
            labels: &self.needs.labels,
            on_disconnect: self.task.on_disconnect,
            grace: self.task.grace,
        }
    }
}

impl Play {
    /// The game runner. A pair is short, so it is played again after an interruption.
    #[must_use]
    pub fn program(&self) -> Program<'_> {
        Program {
            argv: &self.runner,
            env: &self.env,
            workspace: &self.workspace,
            demand: self.demand,
            labels: &self.labels,
            on_disconnect: OnDisconnect::Stop,
            grace: None,
        }
    }
}
