//! Another user for a program.
//!
//! The standard library can change the user of a program, but drops its groups, and some GPUs are open to a group only. So
//! the supervisor starts a copy of itself. The copy changes its user and groups. Then it executes the program.
//!
//! Until the user has changed, the copy has the rights of the agent. So it gets the program's variables under other names,
//! which mean something to no library, and enters the program's folder later.

use std::ffi::{OsStr, OsString};
use std::io::{self, Write as _};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};

use ringrift_supervisor::{Program, TaskUser};
use rustix::fs::{FileType, fchown, fstat};
use rustix::process::{Gid, Uid};
use rustix::stdio::{stderr, stdin, stdout};
use rustix::thread::{set_thread_gid, set_thread_groups, set_thread_uid};

use crate::search::{DEFAULT_PATH, find};

/// The first argument of such a copy.
pub(crate) const AS: &str = "as";
/// Before the name of each variable.
const PREFIX: &str = "RINGRIFT_TASK_";
/// The exit code of a shell that cannot start a program.
const NOT_STARTED: u8 = 127;

/// The command that runs a program as another user.
pub(crate) fn command(user: &TaskUser, program: &Program) -> Command {
    let TaskUser { uid, gid, groups } = user;
    let groups: Vec<String> = groups.iter().map(u32::to_string).collect();
    let mut command = Command::new("/proc/self/exe");
    command.args([AS, &uid.to_string(), &gid.to_string(), &groups.join(",")]);
    command.arg(&program.cwd).args(&program.argv).env_clear();
    command.envs(program.env.iter().map(|(name, value)| (format!("{PREFIX}{name}"), value)));
    command
}

/// Becomes the program. Returns only if it cannot.
pub(crate) fn become_program(words: impl Iterator<Item = OsString>) -> ExitCode {
    let words: Vec<OsString> = words.collect();
    let [uid, gid, groups, cwd, name, arguments @ ..] = words.as_slice() else {
        return ExitCode::from(NOT_STARTED);
    };
    let executed = change_user(uid, gid, groups).and_then(|()| execute(cwd, name, arguments));
    if let Err(error) = executed {
        let uid = uid.display();
        let name = name.display();
        let text = format!("ringrift-leash: cannot run {name} as user {uid}: {error}");
        let _nobody_reads = writeln!(io::stderr(), "{text}");
    }
    ExitCode::from(NOT_STARTED)
}

fn change_user(uid: &OsStr, gid: &OsStr, groups: &OsStr) -> io::Result<()> {
    let number = |text: &str| text.parse::<u32>().map_err(io::Error::other);
    let uid = Uid::from_raw(number(&uid.to_string_lossy())?);
    let gid = Gid::from_raw(number(&gid.to_string_lossy())?);
    let groups = groups.to_string_lossy();
    let groups = groups.split(',').filter(|text| !text.is_empty());
    let groups: Vec<Gid> =
        groups.map(|text| number(text).map(Gid::from_raw)).collect::<io::Result<_>>()?;
    // Otherwise the program could not open /dev/stderr. Its input may be the machine's /dev/null, which must keep its owner.
    for stream in [stdin(), stdout(), stderr()] {
        if FileType::from_raw_mode(fstat(stream)?.st_mode) == FileType::Fifo {
            fchown(stream, Some(uid), Some(gid))?;
        }
    }
    // The user comes last: it may not change the rest.
    set_thread_groups(&groups)?;
    set_thread_gid(gid)?;
    set_thread_uid(uid)?;
    Ok(())
}

/// Returns only with an error.
fn execute(cwd: &OsStr, name: &OsStr, arguments: &[OsString]) -> io::Result<()> {
    std::env::set_current_dir(cwd).map_err(|error| {
        io::Error::other(format!(
            "{error} for the directory {}; name another one by --cwd, or use --scratch",
            cwd.display()
        ))
    })?;
    let variables: Vec<(OsString, OsString)> = std::env::vars_os()
        .filter_map(|(name, value)| {
            let own = name.as_bytes().strip_prefix(PREFIX.as_bytes())?;
            Some((OsString::from_vec(own.to_vec()), value))
        })
        .collect();
    let path = variables.iter().find(|(name, _)| name == "PATH").map(|(_, path)| path.as_os_str());
    let path = path.unwrap_or(OsStr::new(DEFAULT_PATH)).to_string_lossy();
    let program = find(&name.to_string_lossy(), &path, Path::new(cwd))?;
    let mut command = Command::new(program);
    Err(command.arg0(name).args(arguments).env_clear().envs(variables).exec())
}
