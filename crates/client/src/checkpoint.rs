//! A task's request for a checkpoint. It goes to the agent of its own node, and needs no address or token.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use ringrift_wire::artifact::{CHECKPOINT_SOCKET, CheckpointOutcome};

/// A working agent sends a byte each second.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Asks the agent to store the checkpoint directory of this process's task, and blocks until it has replied.
#[must_use]
pub fn request() -> CheckpointOutcome {
    let Some(directory) = std::env::var_os("RINGRIFT_CHECKPOINT") else {
        let error = "RINGRIFT_CHECKPOINT is not set; run this command inside a task".to_owned();
        return CheckpointOutcome::Failed { error };
    };
    if std::env::var_os("RINGRIFT_RANK").is_some_and(|rank| rank != "0") {
        return CheckpointOutcome::Ignored;
    }
    ask(Path::new(&directory)).unwrap_or_else(|error| match error.kind() {
        io::ErrorKind::NotFound
        | io::ErrorKind::NotADirectory
        | io::ErrorKind::PermissionDenied => {
            let error =
                format!("{} is not this task's checkpoint directory: {error}", directory.display());
            CheckpointOutcome::Failed { error }
        }
        // The agent restarts or hangs, which must not end the task.
        _ => CheckpointOutcome::Skipped,
    })
}

fn ask(directory: &Path) -> io::Result<CheckpointOutcome> {
    // The full path may be too long for a socket address.
    let parent = File::open(directory.parent().unwrap_or(directory))?;
    let socket =
        UnixStream::connect(format!("/proc/self/fd/{}/{CHECKPOINT_SOCKET}", parent.as_raw_fd()))?;
    socket.set_read_timeout(Some(SILENCE_MAX))?;
    Ok(serde_json::from_reader(io::BufReader::new(socket))?)
}
