//! Calls of kubectl.

pub(crate) mod login;
pub(crate) mod tunnel;

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::output::Failure;

/// The id of an object's run, the time of its submission, and its sentence.
const RUN: &str = "--output=jsonpath={.status.runId} {.status.startTime} {.status.message}";

/// The program kubectl, with the flags for all its calls.
#[derive(Debug, Clone)]
pub(crate) struct Kubectl(pub(crate) Vec<String>);

impl Kubectl {
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(&self.0).args(arguments).stdin(Stdio::null());
        command
    }

    pub(crate) fn ask(&self, arguments: &[&str]) -> Result<String, Failure> {
        self.feed(arguments, "")
    }

    /// Calls kubectl with a standard input, and returns its output.
    pub(crate) fn feed(&self, arguments: &[&str], input: &str) -> Result<String, Failure> {
        let failed =
            |error: std::io::Error| Failure::failed(format!("cannot start kubectl: {error}"));
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(failed)?;
        let stdin = child.stdin.take();
        let output = std::thread::scope(|scope| {
            // If kubectl stops reading, its own error says why.
            scope.spawn(|| stdin.map(|mut stdin| stdin.write_all(input.as_bytes())));
            child.wait_with_output().map_err(failed)
        })?;
        if !output.status.success() {
            return Err(Failure::failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    pub(crate) fn run_of(&self, kind: &str, name: &str) -> Result<String, Failure> {
        let status = self.ask(&["get", kind, name, RUN])?;
        match status.splitn(3, ' ').collect::<Vec<_>>()[..] {
            [run, submitted, _] if !submitted.is_empty() => Ok(run.to_owned()),
            [_, _, why] if !why.is_empty() => {
                Err(Failure::failed(format!("{kind}/{name} has no run: {why}")))
            }
            _ => Err(Failure::failed(format!(
                "{kind}/{name} has no run yet; `kubectl describe {kind}/{name}` says why"
            ))),
        }
    }

    /// The namespace that the command line names.
    pub(crate) fn namespace(&self) -> Option<&str> {
        self.0.iter().rev().find_map(|flag| flag.strip_prefix("--namespace="))
    }
}
