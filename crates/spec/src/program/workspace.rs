//! The directory of a program: where it comes from, how it is prepared, and which files are kept.

use serde::{Deserialize, Serialize};

use crate::check::{Checked, at_most, quoted, refuse_if};
use crate::data::BlobId;
use crate::format::{FORMAT_10, FORMAT_WITH_TASKS, newest, since};
use crate::limits;
use crate::program::process;

/// The field of a result that has the digest of the files which match [`Workspace::output`], or null if none does.
pub const OUTPUTS_FIELD: &str = "outputs";
/// As a [`Workspace::setup`], this word builds the environment from all files that describe one.
pub const SETUP_FROM_FILES: &str = "ringrift-env";

/// The directory of a program. Without `cwd` and `upload`, each attempt gets an empty one, which is
/// deleted when the attempt ends. The type that flattens this one refuses unknown fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workspace {
    /// A directory that exists on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// The snapshot of a directory, which the node unpacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<BlobId>,
    /// A shell command that runs once for each node and snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// Patterns of the files and directories to store, relative to the directory.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
}

impl Workspace {
    /// Whether the directory outlasts an attempt.
    #[must_use]
    pub const fn is_lasting(&self) -> bool {
        self.cwd.is_some() || self.upload.is_some()
    }

    /// Whether files travel to the node or back.
    #[must_use]
    pub const fn transfers_files(&self) -> bool {
        self.upload.is_some() || !self.output.is_empty()
    }

    /// Checks its fields. `prefix` is their path, such as `play.`.
    ///
    /// # Errors
    /// The first fault, with its field.
    pub fn check(&self, prefix: &str) -> Checked {
        let Self { cwd, upload, setup, output } = self;
        let field = |name: &str| prefix.to_string() + name;
        process::folder(&field("cwd"), cwd.as_ref())?;
        refuse_if(cwd.is_some() && upload.is_some(), &field("cwd"), || {
            "must be left out with upload: programs run in the uploaded directory".into()
        })?;
        if let Some(command) = setup {
            let field = field("setup");
            refuse_if(upload.is_none(), &field, || {
                "needs upload: it prepares the uploaded directory".into()
            })?;
            refuse_if(command.trim_ascii().is_empty() || command.contains('\0'), &field, || {
                format!("must be a shell command, but is {}", quoted(command))
            })?;
            at_most(&field, "bytes", command.len(), limits::SETUP_BYTES_MAX)?;
        }
        for (at, pattern) in output.iter().enumerate() {
            let field = format!("{prefix}output[{at}]");
            let escapes = pattern.starts_with('/') || pattern.split('/').any(|part| part == "..");
            refuse_if(escapes || pattern.is_empty() || pattern.contains('\0'), &field, || {
                format!("must be a path inside the working directory, but is {}", quoted(pattern))
            })?;
            at_most(&field, "bytes", pattern.len(), limits::OUTPUT_PATTERN_BYTES_MAX)?;
        }
        at_most(&field("output"), "patterns", output.len(), limits::OUTPUT_PATTERNS_MAX)
    }

    /// Checks that it suits a persistent program.
    ///
    /// # Errors
    /// When it is a temporary directory without outputs. With outputs, each task gets a process of its own.
    pub fn check_persistent(&self, field: &str) -> Checked {
        refuse_if(!self.is_lasting() && self.output.is_empty(), field, || {
            "must be given, or upload: a persistent program has many tasks, so it gets no temporary directory"
                .into()
        })
    }

    pub(crate) fn format(&self) -> u16 {
        // A setup needs an upload.
        let Self { cwd, upload, setup: _, output } = self;
        newest([
            since(FORMAT_WITH_TASKS, cwd.is_some()),
            since(FORMAT_10, upload.is_some() || !output.is_empty()),
        ])
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn contradictions_and_paths_that_leave_the_directory_are_refused() {
        let upload = BlobId([7; 32]);
        for (fields, expected) in [
            (json!({ "upload": upload, "setup": "make", "output": ["a..b/*.png"] }), None),
            (json!({ "upload": upload, "cwd": "/" }), Some("play.cwd")),
            (json!({ "setup": "make" }), Some("play.setup")),
            (json!({ "upload": upload, "setup": " " }), Some("play.setup")),
            (json!({ "output": ["a", "/etc"] }), Some("play.output[1]")),
            (json!({ "output": ["a/../../b"] }), Some("play.output[0]")),
            (json!({ "output": [""] }), Some("play.output[0]")),
        ] {
            let workspace: Workspace = serde_json::from_value(fields).unwrap();
            let field = workspace.check("play.").err().map(|error| error.field);
            assert_eq!(field.as_deref(), expected, "{workspace:?}");
        }
    }
}
