//! The messages between an agent and a supervisor.
//!
//! ```text
//! agent                       supervisor
//!   Start(program)   ──────▶  starts it
//!                    ◀──────  Started
//!   KeepUntil(time)  ──────▶                     with each renewal of the lease
//!                    ◀──────  Ended              no process of the program is left; its log has its output
//!   StartBatch(programs) ──▶  starts each when the one before has ended
//!                    ◀──────  Started, Ended, Started, Ended, ..., BatchOver
//! ```
//!
//! A persistent program stays, and takes one task after the other:
//!
//! ```text
//!   Start(program)   ──────▶  starts it, and writes the task to its standard input
//!                    ◀──────  Started
//!                    ◀──────  Reading            the program has started up, and has read the task
//!                    ◀──────  Replied            the program has printed its reply
//!   Give(task)       ──────▶  writes the next task
//!                    ◀──────  Replied
//!   GiveBatch(tasks) ──────▶  writes each task when the program has replied to the one before
//!                    ◀──────  Replied, Replied, ..., BatchOver
//! ```
//!
//! If the agent dies and is started again, the program can go on. Its supervisor looks for the next agent:
//!
//! ```text
//! next agent                  supervisor
//!                    ◀──────  Returned           with the note that the first agent gave it
//!   KeepUntil(time)  ──────▶
//!                    ◀──────  Ended
//!   Kill             ──────▶  ends
//! ```
//!
//! The next agent may have a later version, so these messages never change: [`Report::Returned`], [`Report::Ended`],
//! [`Report::Replied`], [`Order::KeepUntil`], [`Order::AskToEnd`] and [`Order::Kill`].
//!
//! They travel through a stream socket: the length in four bytes (little-endian), then as many bytes of
//! postcard. Postcard numbers the variants of an enum, so a new one comes last. A message may get one further field at its end, if
//! that is an `Option`: an earlier reader leaves it out, and a later one takes it as `None` where it is missing.

pub mod checkpoint;
pub mod peers;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Longest input of a program: a payload, and room for what is put around it.
pub const INPUT_BYTES_MAX: usize = 1024 * 1024;
/// Longest message: such an input, and as much for arguments and environment.
pub const MESSAGE_BYTES_MAX: usize = 2 * INPUT_BYTES_MAX;
/// Memory that an inbox keeps when it is empty: enough for the messages of most programs.
const INBOX_BYTES_KEPT: usize = 64 * 1024;
/// The beginning of a program's output that is kept in its log, both streams together. After it comes the end of each
/// stream.
pub const LOG_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The extension of the file beside a log that tells its streams apart. It lists the offsets at which the log switches from
/// standard output to standard error and back, each a little-endian `u32`. Without standard error there is no such file.
pub const SWITCHES_EXTENSION: &str = "switches";
/// The extension of the file beside a log that holds the reply or the last line, if that may be a result and is too long for a report.
pub const LONG_LINE_EXTENSION: &str = "line";
/// That file stops growing once it is longer than this.
pub const LONG_LINE_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;
/// The end of each output that comes with [`Report::Ended`]: the longest result of a task with its line end, and one
/// byte more, by which a longer last line shows itself.
pub const TAIL_BYTES: usize = 64 * 1024 + 2;
/// The file name of the socket on which an agent waits for the supervisors of the one before.
pub const SUCCESSOR_SOCKET: &str = "leashes.sock";
/// Shorter tasks report no [`Usage`]: the supervisor looks too seldom for them, and measuring would slow them down.
pub const MEASURED_FROM: Duration = Duration::from_secs(1);
/// No task of a batch begins later than this after the order, and no reply waits longer.
pub const BATCH_TIME_MAX: Duration = Duration::from_millis(80);
/// A persistent program ends when it has had no task for so long. It may hold the memory of a GPU.
pub const IDLE_MAX: Duration = Duration::from_secs(60);
/// Has the number of a rank that the supervisor has started. Launchers such as torchrun set only `RANK`.
pub const RANK_VARIABLE: &str = "RINGRIFT_RANK";
/// Shells and other wrappers exit with this plus the number of the signal that ended their program.
pub const SIGNAL_EXIT_BASE: i32 = 128;
/// Bytes of a message's length.
const LENGTH_BYTES: usize = size_of::<u32>();

/// From the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// Run this program. Only for a supervisor that runs none.
    Start(Box<Program>),
    /// Kill the program and its processes at this time since boot, not at the one that was said before.
    KeepUntil(Duration),
    /// Send the program SIGTERM. The next agent need not hear of it any more.
    AskToEnd,
    /// Kill the program and its processes. The next agent need not hear of it any more.
    Kill,
    /// Give the program its next task. Only for a program that has replied.
    Give(Box<Task>),
    /// Give the program these tasks, one after the other. Their replies come together, and then [`Report::BatchOver`].
    GiveBatch(Vec<Task>),
    /// Run these programs, one after the other. Their reports come together, and then [`Report::BatchOver`].
    StartBatch(Vec<Program>),
    /// Stop all processes of a program that has replied. They continue with its next task.
    Pause,
    /// Let them continue now.
    Resume,
}

/// A program to run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// Its name or path, and its arguments. A name is searched in the PATH of `env`.
    pub argv: Vec<String>,
    /// Its complete environment.
    pub env: BTreeMap<String, String>,
    /// The folder that it runs in.
    pub cwd: PathBuf,
    /// The soft limit of open files; `None` for the one of the agent.
    pub files: Option<u64>,
    /// The permissions that new files do not get; `None` for those of the agent.
    pub umask: Option<u32>,
    /// The part of the machine that is reserved for it.
    pub reserved: Reservation,
    /// The user that it runs as; `None` for the agent's.
    pub user: Option<TaskUser>,
    /// Whether the rest of its process group gets SIGTERM only when it has exited.
    pub signals_main_first: bool,
    /// The number of its processes, if they are the ranks of a group.
    pub ranks: Option<u32>,
    /// Its first task.
    pub task: Task,
}

/// The processors and memory that a program has reserved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// Thousandths of a processor. With control groups, it gets that much while others want all; 0 for no reservation.
    pub cpu_milli: u32,
    /// Bytes of memory that it may use; `None` for no limit.
    pub memory: Option<u64>,
}

/// A user of the machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskUser {
    /// The user's number.
    pub uid: u32,
    /// The number of the main group.
    pub gid: u32,
    /// The numbers of all groups.
    pub groups: Vec<u32>,
}

/// The work of a program: all of it, or one task of a persistent program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The standard input. It ends there, unless the program is persistent. Without any, the program reads `/dev/null`.
    pub input: Vec<u8>,
    /// How the line begins by which a persistent program says that it is done, without blanks, such as `{"id":"w7"`.
    /// `None` if the program ends with this task.
    pub reply: Option<Vec<u8>>,
    /// The time since boot at which the program is killed with its processes.
    pub until: Duration,
    /// Whether the program works on after its reply. The log then takes its output until the next task.
    pub works_on: bool,
    /// The file for the output. It is made with the first output, and replaces an older one.
    pub log: PathBuf,
    /// Stands in the log behind the number of bytes that are left out there.
    pub cut: String,
    /// The agent's lines at the top of the log; usually none.
    pub notice: String,
    /// Secrets. The log has stars in their place.
    pub hidden: Vec<String>,
    /// In a pod, the output also goes to the log of the container.
    pub echo: Option<Echo>,
    /// The way to the next agent, in case this one dies; `None` to kill the program then.
    pub successor: Option<Successor>,
}

/// How the lines of a task are written to the standard error of its supervisor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Echo {
    /// Names the task at the beginning of each line. For JSON, it opens an object.
    pub prefix: String,
    /// Whether each line is a JSON object.
    pub is_json: bool,
    /// False if the standard output is only a report for the agent.
    pub has_stdout: bool,
}

/// How a supervisor finds the next agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Successor {
    /// The folder of its socket: see [`socket_in`].
    pub folder: PathBuf,
    /// How long the supervisor looks for it before it sends the program SIGTERM.
    pub patience: Duration,
    /// The time from then until SIGKILL, as far as the lease lasts.
    pub grace: Duration,
    /// All that the next agent has to know about the program. The supervisor does not read it.
    pub note: Vec<u8>,
}

/// From the supervisor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// The program runs, and leads the process group of this number.
    Started {
        /// The group's number.
        group: i32,
    },
    /// The program could not be started.
    NotStarted {
        /// The failed operation and its error.
        cause: String,
        /// The error's number, if the operating system gave one.
        errno: Option<i32>,
    },
    /// The program has ended, and none of its processes is left.
    Ended {
        /// How it ended.
        end: End,
        /// The end of its standard output.
        stdout: Tail,
        /// The end of its standard error.
        stderr: Tail,
        /// `None` if the task took less than [`MEASURED_FROM`].
        usage: Option<Usage>,
    },
    /// To the next agent: a program of the one before is here. If it has ended, [`Report::Ended`] follows.
    Returned {
        /// The note of the agent that started it.
        note: Vec<u8>,
        /// The program's process group.
        group: i32,
        /// Whether it has ended.
        has_ended: bool,
    },
    /// The program has done its task, and waits for the next one.
    Replied {
        /// The line that it printed.
        line: Vec<u8>,
        /// The end of its standard output.
        stdout: Tail,
        /// The end of its standard error.
        stderr: Tail,
        /// `None` if the task took less than [`MEASURED_FROM`].
        usage: Option<Usage>,
    },
    /// No further task of the batch will begin.
    BatchOver {
        /// Whether the task after the last finished one has begun. Its end is then reported like that of a single task.
        is_busy: bool,
    },
    /// A new persistent program has read its first task. No next agent gets this.
    Reading,
}

/// The use of the machine by all processes of one task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// Processor time.
    pub cpu: Duration,
    /// The most bytes of memory that the supervisor has seen.
    pub memory: u64,
    /// Bytes of output, also those that its log lacks.
    pub output: u64,
}

/// Enough to tell JSON's `{"` from Python's `{'`.
const LINE_START_BYTES: usize = 2;

/// The last bytes of an output, at most [`TAIL_BYTES`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tail {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// Whether there were more before them.
    pub was_cut: bool,
    /// The first bytes, without blanks, that were dropped from the first line.
    #[serde(skip)]
    line_start: Vec<u8>,
}

impl Tail {
    /// Adds output.
    pub fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        let excess = self.bytes.len().saturating_sub(TAIL_BYTES);
        if excess > 0 {
            let line_end = self.bytes[..excess].iter().rposition(|it| matches!(it, b'\n' | b'\r'));
            if line_end.is_some() {
                self.line_start.clear();
            }
            let room = LINE_START_BYTES.saturating_sub(self.line_start.len());
            let dropped = self.bytes[line_end.unwrap_or(0)..excess].iter();
            self.line_start.extend(dropped.filter(|it| !it.is_ascii_whitespace()).take(room));
            self.bytes.drain(..excess);
            self.was_cut = true;
        }
    }

    /// If one overlong line fills the tail, puts its start in front, which tells a result from other output.
    /// The messages are fixed, so it cannot travel in a field of its own.
    #[must_use]
    pub fn with_line_start(mut self) -> Self {
        let start = std::mem::take(&mut self.line_start);
        if !self.bytes.trim_ascii_end().iter().any(|it| matches!(it, b'\n' | b'\r')) {
            self.bytes = [start, self.bytes].concat();
        }
        self
    }
}

/// How a program ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// By itself.
    Exited {
        /// Its exit code.
        code: i32,
    },
    /// By a signal.
    Signalled {
        /// The signal's number.
        signal: i32,
    },
    /// The supervisor killed it, because its time was over.
    Late,
    /// The supervisor killed it, because its processes used so many bytes of memory.
    Memory {
        /// The bytes.
        used: u64,
    },
    /// The supervisor killed it, because it had so many processes.
    Processes {
        /// Their number.
        count: u32,
    },
}

/// The path of the socket [`SUCCESSOR_SOCKET`] in a folder. The system refuses paths of sockets that are longer than 107
/// bytes, so this one leads through the open folder, and holds as long as that is open.
///
/// # Errors
/// When the folder cannot be opened.
pub fn socket_in(folder: &Path) -> io::Result<(File, PathBuf)> {
    let folder = File::open(folder)?;
    let path = format!("/proc/self/fd/{}/{SUCCESSOR_SOCKET}", folder.as_raw_fd());
    Ok((folder, path.into()))
}

/// Returns a message as it is sent.
///
/// # Errors
/// When it is longer than [`MESSAGE_BYTES_MAX`].
pub fn pack(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut packed =
        postcard::to_extend(message, vec![0; LENGTH_BYTES]).map_err(io::Error::other)?;
    let length = packed.len().saturating_sub(LENGTH_BYTES);
    match u32::try_from(length) {
        Ok(number) if length <= MESSAGE_BYTES_MAX => {
            packed[..LENGTH_BYTES].copy_from_slice(&number.to_le_bytes());
            Ok(packed)
        }
        Ok(_) | Err(_) => Err(too_long(length)),
    }
}

/// Bytes that have come, until they are whole messages.
#[derive(Debug, Default)]
pub struct Inbox {
    bytes: Vec<u8>,
}

impl Inbox {
    /// The place for bytes that come: append them.
    pub fn bytes(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    /// Takes the next message out; `None` if it is not whole yet.
    ///
    /// # Errors
    /// When the bytes are no message.
    pub fn take<M: DeserializeOwned>(&mut self) -> io::Result<Option<M>> {
        let Some((length, rest)) = self.bytes.split_first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        if length > MESSAGE_BYTES_MAX {
            return Err(too_long(length));
        }
        let Some(message) = rest.get(..length) else { return Ok(None) };
        let message = postcard::from_bytes(message).or_else(|_short| {
            // A zero is `None`.
            postcard::from_bytes(&[message, &[0]].concat()).map_err(io::Error::other)
        })?;
        self.bytes.drain(..LENGTH_BYTES + length);
        // A long input is rare, and a supervisor stays for long.
        self.bytes.shrink_to(INBOX_BYTES_KEPT);
        Ok(Some(message))
    }
}

fn too_long(length: usize) -> io::Error {
    let text = format!("a message of {length} bytes is longer than {MESSAGE_BYTES_MAX}");
    io::Error::new(io::ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_read_however_they_come() {
        let sent = [Order::KeepUntil(Duration::from_millis(1_500)), Order::AskToEnd, Order::Kill];
        let bytes: Vec<u8> = sent.iter().flat_map(|order| pack(order).unwrap()).collect();
        for part in [1, 3, bytes.len()] {
            let mut inbox = Inbox::default();
            let mut come = Vec::new();
            for bytes in bytes.chunks(part) {
                inbox.bytes().extend_from_slice(bytes);
                while let Some(order) = inbox.take::<Order>().unwrap() {
                    come.push(order);
                }
            }
            assert_eq!(come, sent, "in parts of {part} bytes");
        }
    }

    /// Supervisors of a released version talk to later agents.
    #[test]
    fn messages_between_versions_stay_as_they_are() {
        let until = Duration::from_millis(1_500);
        let packed =
            |message: Vec<u8>| message.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let tail = |text: &str| Tail { bytes: text.into(), ..Tail::default() };
        let end = End::Exited { code: 3 };
        let ended = Report::Ended { end, stdout: tail("a"), stderr: tail(""), usage: None };
        let returned = Report::Returned { note: vec![7], group: 300, has_ended: true };
        let replied =
            Report::Replied { line: vec![7], stdout: tail("a"), stderr: tail(""), usage: None };
        assert_eq!(packed(pack(&Order::KeepUntil(until)).unwrap()), "07000000010180cab5ee01");
        assert_eq!(packed(pack(&Order::AskToEnd).unwrap()), "0100000002");
        assert_eq!(packed(pack(&Order::Kill).unwrap()), "0100000003");
        assert_eq!(packed(pack(&ended).unwrap()), "09000000020006016100000000");
        assert_eq!(packed(pack(&returned).unwrap()), "06000000030107d80401");
        assert_eq!(packed(pack(&replied).unwrap()), "09000000040107016100000000");
        // Before `usage` came:
        let mut inbox = Inbox::default();
        inbox.bytes().extend([8, 0, 0, 0, 2, 0, 6, 1, 0x61, 0, 0, 0]);
        inbox.bytes().extend([8, 0, 0, 0, 4, 1, 7, 1, 0x61, 0, 0, 0]);
        assert_eq!([inbox.take().unwrap(), inbox.take().unwrap()], [Some(ended), Some(replied)]);
        inbox.bytes().extend(pack(&(Order::Kill, Some(7))).unwrap());
        assert_eq!(inbox.take().unwrap(), Some(Order::Kill), "a further field is left out");
    }

    #[test]
    fn fuzzed_messages_are_read_or_refused() {
        let tail = || Tail { bytes: b"text".into(), ..Tail::default() };
        let ended = Report::Ended {
            end: End::Exited { code: 3 },
            stdout: tail(),
            stderr: tail(),
            usage: None,
        };
        let samples = [pack(&ended).unwrap(), pack(&Order::KeepUntil(Duration::MAX)).unwrap()];
        ringrift_support::fuzz::check(&samples, 50_000, |bytes| {
            let inbox = || {
                let mut inbox = Inbox::default();
                inbox.bytes().extend(bytes);
                inbox
            };
            inbox().take::<Report>().is_ok() | inbox().take::<Order>().is_ok()
        });
    }

    #[test]
    fn the_end_of_an_output_is_kept() {
        let mut tail = Tail::default();
        tail.push(&[b'x'; TAIL_BYTES]);
        assert!(!tail.was_cut);
        tail.push(b"end");
        assert!(tail.was_cut && tail.bytes.len() == TAIL_BYTES && tail.bytes.ends_with(b"xend"));
    }

    #[test]
    fn a_message_that_is_too_long_is_refused_by_both_sides() {
        let output =
            |length| Report::Returned { note: vec![0; length], group: 1, has_ended: false };
        assert!(pack(&output(INPUT_BYTES_MAX)).is_ok());
        assert!(pack(&output(MESSAGE_BYTES_MAX)).is_err());
        let mut inbox = Inbox::default();
        inbox.bytes().extend_from_slice(&u32::MAX.to_le_bytes());
        assert!(inbox.take::<Report>().is_err());
    }
}
