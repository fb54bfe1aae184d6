//! Becomes an engine that dies with the runner.
//!
//! Linux kills a process together with its parent if the process has requested this. An engine does not
//! request it, and doing so between fork and exec needs unsafe code. So the runner starts this program
//! first, which makes the request and then becomes the engine. The request survives the exec, except for
//! set-user-id programs, which the [guard](crate::group) handles.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use rustix::process::Pid;

/// Engines yield to everything else on the machine, first of all to the agent's heartbeats.
pub const ENGINE_NICE: i32 = 10;
/// The shell's exit status for a program that cannot be executed.
const EXIT_CANNOT_EXECUTE: u8 = 127;
/// The text that the launcher writes if it cannot start the engine.
const REFUSAL: &str = "ringrift-leash: cannot execute ";

/// Ties this process to `parent` and becomes the program, at least as nice as asked for. Returns only
/// when that failed.
pub fn launch(parent: i32, nice: i32, argv: &[OsString]) -> ExitCode {
    let Some((program, arguments)) = argv.split_first() else {
        return ExitCode::from(EXIT_CANNOT_EXECUTE);
    };
    let tied = die_with_parent();
    // The runner may have died before the wish was known: then this process has a new parent.
    let orphaned = rustix::process::getppid().map(Pid::as_raw_pid) != Some(parent);
    if orphaned {
        return ExitCode::from(EXIT_CANNOT_EXECUTE);
    }
    let error = match tied {
        Err(errno) => io::Error::from(errno),
        Ok(()) => {
            // Only a courtesy: an engine at the usual priority plays the same moves.
            let _ = yield_to_others(nice);
            Command::new(program).args(arguments).exec()
        }
    };
    // The runner reads this where it expects the engine's first words.
    let _ = writeln!(io::stdout(), "{REFUSAL}{program:?}: {error}{}", hint(Path::new(program)));
    ExitCode::from(EXIT_CANNOT_EXECUTE)
}

#[cfg(target_os = "linux")]
fn die_with_parent() -> rustix::io::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))
}

/// Other systems get this crate only for the CLI's readers of books and games.
#[cfg(not(target_os = "linux"))]
const fn die_with_parent() -> rustix::io::Result<()> {
    Err(rustix::io::Errno::NOSYS)
}

/// A name without `/` is looked for in `PATH` alone.
fn hint(program: &Path) -> String {
    if program.components().count() == 1 && program.is_file() {
        return format!("; it is in the current directory: write ./{}", program.display());
    }
    String::new()
}

fn yield_to_others(nice: i32) -> rustix::io::Result<()> {
    // The agent may have made the runner nice already: this is a floor, not a step.
    if rustix::process::getpriority_process(None)? < nice {
        rustix::process::setpriority_process(None, nice)?;
    }
    Ok(())
}

/// The reason why there is no engine, when a line of its output is the launcher's.
#[must_use]
pub fn refusal(line: &str) -> Option<&str> {
    line.starts_with(REFUSAL).then(|| line.trim_start_matches("ringrift-leash: "))
}
