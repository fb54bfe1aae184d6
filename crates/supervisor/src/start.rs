//! The start of a program.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use ringrift_supervisor::{End, Program, Task};
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

use crate::search::{DEFAULT_PATH, find};
use crate::streams::Streams;
use crate::tree::ProcessTree;
use crate::watch::Watch;
use crate::{identity, ranks};

pub(crate) struct Running {
    pub(crate) tree: ProcessTree,
    pub(crate) streams: Streams,
    /// Whether it has a task. A persistent program waits for the next one when it has replied.
    pub(crate) has_task: bool,
    /// Whether the program had an earlier task.
    pub(crate) is_experienced: bool,
    /// Whether it is persistent, and the agent has yet to hear that it has read its first task.
    pub(crate) is_starting: bool,
    /// The reply of a persistent program, until the agent has it.
    pub(crate) reply: Option<Vec<u8>>,
    /// How it ended, when no process of it is left.
    pub(crate) end: Option<End>,
    pub(crate) watch: Watch,
}

impl Running {
    /// Whether a persistent program can get another task.
    pub(crate) fn takes_tasks(&self) -> bool {
        !self.tree.is_ending() && self.streams.is_open()
    }
}

/// The limit of open files and the mask that this process has set for its programs.
#[derive(Default)]
pub(crate) struct ProcessSettings {
    files: Option<u64>,
    umask: Option<u32>,
}

impl ProcessSettings {
    /// Skips the system calls if the values are unchanged.
    fn set_for(&mut self, program: &Program) -> io::Result<()> {
        if let Some(files) = program.files.filter(|files| self.files != Some(*files)) {
            let maximum = getrlimit(Resource::Nofile).maximum;
            let current = Some(maximum.map_or(files, |maximum| files.min(maximum)));
            setrlimit(Resource::Nofile, Rlimit { current, maximum })?;
            self.files = Some(files);
        }
        if let Some(mask) = program.umask.filter(|mask| self.umask != Some(*mask)) {
            umask(Mode::from_bits_truncate(mask));
            self.umask = Some(mask);
        }
        Ok(())
    }
}

pub(crate) fn start(program: Program, settings: &mut ProcessSettings) -> io::Result<Running> {
    settings.set_for(&program)?;
    let has_input = !program.task.input.is_empty() || program.task.reply.is_some();
    let mut command = command(&program)?;
    let mut child = command
        // The standard input of the supervisor is `/dev/null`.
        .stdin(if has_input { Stdio::piped() } else { Stdio::inherit() })
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .spawn()
        .map_err(|error| explained(error, &command, &program))?;
    let tree = ProcessTree::new(&child, program.signals_main_first);
    let Task {
        input,
        reply,
        works_on: _,
        until: _,
        log: _,
        cut: _,
        notice: _,
        hidden: _,
        echo: _,
        successor: _,
    } = program.task;
    let streams = Streams::new(&mut child, input, reply)?;
    Ok(Running {
        is_starting: streams.is_persistent(),
        streams,
        tree,
        has_task: true,
        is_experienced: false,
        reply: None,
        end: None,
        watch: Watch::new(program.reserved),
    })
}

/// The kernel reports a missing interpreter as if the script itself were missing.
fn explained(error: io::Error, command: &Command, Program { cwd, .. }: &Program) -> io::Error {
    if error.kind() == io::ErrorKind::NotFound
        && cwd.is_dir()
        && cwd.join(command.get_program()).is_file()
    {
        return io::Error::other(
            "the file exists, but its interpreter does not; check its #! line, which must not end with CRLF",
        );
    }
    error
}

fn command(program: &Program) -> io::Result<Command> {
    let Some((name, arguments)) = program.argv.split_first() else {
        return Err(io::Error::other("no program is named"));
    };
    let path = program.env.get("PATH").map_or(DEFAULT_PATH, String::as_str);
    let found = find(name, path, &program.cwd)?;
    if let Some(count) = program.ranks {
        let argv = ranks::command(count, program.task.reply.is_some(), &program.argv);
        return command(&Program { argv, ranks: None, ..program.clone() });
    }
    if let Some(user) = &program.user {
        return Ok(identity::command(user, program));
    }
    let mut command = Command::new(found);
    command.arg0(name).args(arguments).env_clear().envs(&program.env).current_dir(&program.cwd);
    Ok(command)
}
