//! Asks git about a directory.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The output of a command.
///
/// # Errors
/// The complaint of git, or why it did not start.
pub fn run(directory: &Path, arguments: &[impl AsRef<OsStr>]) -> Result<Vec<u8>, String> {
    let mut git = Command::new("git");
    // A hook inherits these, and they would lead to the wrong repository.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    git.env("GIT_OPTIONAL_LOCKS", "0")
        .arg("-C")
        .arg(directory)
        .args(arguments)
        .stdin(Stdio::null());
    let output = git.output().map_err(|error| format!("cannot run git: {error}"))?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
    }
}

/// The same as a trimmed text.
///
/// # Errors
/// As [`run`].
pub fn text(directory: &Path, arguments: &[&str]) -> Result<String, String> {
    Ok(String::from_utf8_lossy(&run(directory, arguments)?).trim().to_owned())
}

pub(crate) fn tracked_files(directory: &Path) -> Result<Vec<PathBuf>, String> {
    let list = run(directory, &["ls-files", "-z"])?;
    Ok(list
        .split(|byte| *byte == 0)
        .filter(|it| !it.is_empty())
        .map(|it| directory.join(OsStr::from_bytes(it)))
        .collect())
}

/// The top of the repository that an absolute path lies in.
#[must_use]
pub fn top_of(path: &Path) -> Option<&Path> {
    path.ancestors().find(|it| it.join(".git").exists())
}
