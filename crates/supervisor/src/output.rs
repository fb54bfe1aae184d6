//! The output of a program: the beginning goes to its log, and the end of each stream stays in memory.
//!
//! The disk may hang, so a thread of its own writes the log. It begins with the first output of the first program that
//! writes anything.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::mem::take;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use ringrift_supervisor::{
    Echo, End, LOG_BYTES_MAX, LONG_LINE_EXTENSION, SWITCHES_EXTENSION, Tail,
};
use rustix::event::{PollFd, PollFlags};

use crate::alarm::since_boot;
use crate::echo::{ContainerLog, Pipe};
use crate::long_line::{LongLine, Spill};

/// Chunks read from an output after the last process has died. A pipe has no room for more, so the rest comes from
/// a process that got the pipe from the program and does not belong to it.
pub(crate) const CHUNKS_LEFT_MAX: usize = 64;
/// Steps that may wait for the disk. After that the program waits too.
const STEPS_MAX: usize = 4;
/// At the end of a program come all that its pipes still hold, the end of the log and its closing. So the queue never is
/// full.
const STEPS_QUEUED_MAX: usize = STEPS_MAX + 6 * CHUNKS_LEFT_MAX + 10;
/// The writing thread calls little.
const STACK_BYTES: usize = 64 * 1024;

pub(crate) struct Output {
    pub(crate) stdout: Tail,
    pub(crate) stderr: Tail,
    /// Whether the log stays open after a reply, until the next task or the program's end.
    pub(crate) outlasts_reply: bool,
    log: PathBuf,
    cut_text: String,
    hidden: Vec<String>,
    echo: Option<Echo>,
    written: usize,
    cut: usize,
    writer: Option<Writer>,
    long_line: LongLine,
}

struct Writer {
    steps: SyncSender<Step>,
    /// Gets a byte for each step that is done.
    done: UnixStream,
    waiting: usize,
}

enum Step {
    Open(PathBuf, Option<Echo>),
    Echo(Pipe, Vec<u8>),
    Write(Pipe, Vec<u8>),
    Close,
    Spill(PathBuf, Spill),
}

struct OpenLog {
    path: PathBuf,
    file: File,
    length: usize,
    /// The source of the last bytes.
    pipe: Pipe,
    switches: Option<File>,
}

impl Output {
    pub(crate) fn new() -> Self {
        let stdout = Tail::default();
        let stderr = Tail::default();
        let log = PathBuf::new();
        let cut_text = String::new();
        Self {
            stdout,
            stderr,
            outlasts_reply: false,
            log,
            cut_text,
            hidden: Vec::new(),
            echo: None,
            written: 0,
            cut: 0,
            writer: None,
            long_line: LongLine::default(),
        }
    }

    /// Begins anew for the next program.
    pub(crate) fn begin(
        &mut self,
        log: PathBuf,
        cut_text: String,
        hidden: Vec<String>,
        echo: Option<Echo>,
    ) {
        if self.outlasts_reply {
            self.finish();
        }
        let writer = self.writer.take();
        *self = Self { log, cut_text, hidden, echo, writer, ..Self::new() };
    }

    /// Whether the disk keeps up.
    pub(crate) fn has_room(&self) -> bool {
        self.writer.as_ref().is_none_or(|writer| writer.waiting < STEPS_MAX)
    }

    /// Whether the disk has all that was said to it.
    pub(crate) fn is_written(&self) -> bool {
        self.writer.as_ref().is_none_or(|writer| writer.waiting == 0)
    }

    pub(crate) fn add_sources<'a>(&'a self, sources: &mut Vec<PollFd<'a>>) {
        if let Some(writer) = self.writer.as_ref().filter(|writer| writer.waiting > 0) {
            sources.push(PollFd::new(&writer.done, PollFlags::IN));
        }
    }

    /// Looks which steps are done.
    pub(crate) fn look(&mut self) {
        if let Some(writer) = &mut self.writer
            && writer.waiting > 0
            && let Ok(done) = writer.done.read(&mut [0; 64])
        {
            writer.waiting = writer.waiting.saturating_sub(done);
        }
    }

    /// Looks for a long result in a chunk of the standard output, which may complete a reply.
    pub(crate) fn follow(&mut self, chunk: &[u8], has_replied: bool) {
        self.long_line.has_replied |= has_replied;
        for change in self.long_line.push(chunk) {
            self.step(Step::Spill(self.log.with_extension(LONG_LINE_EXTENSION), change));
        }
    }

    pub(crate) fn add_stdout(&mut self, bytes: &[u8]) {
        self.stdout.push(bytes);
        self.keep(Pipe::Stdout, bytes);
    }

    pub(crate) fn add_stderr(&mut self, bytes: &[u8]) {
        self.stderr.push(bytes);
        self.keep(Pipe::Stderr, bytes);
    }

    /// It goes only to the log, so it is no part of a result or an error.
    pub(crate) fn add_notice(&mut self, notice: &str) {
        self.keep(Pipe::Stderr, notice.as_bytes());
    }

    /// No task reports such an end, and a crash may print nothing.
    pub(crate) fn note_end_after_reply(&mut self, end: End) {
        let cause = match end {
            End::Exited { code } => format!("exit code {code}"),
            End::Signalled { signal } => format!("signal {signal}"),
            End::Memory { .. } => "too much memory in use".to_owned(),
            End::Processes { .. } => "too many processes".to_owned(),
            End::Late => return,
        };
        if self.outlasts_reply {
            self.add_notice(&format!(
                "[ringrift: the player ended between two tasks with {cause}]\n"
            ));
        }
    }

    fn keep(&mut self, pipe: Pipe, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        if self.written == 0 {
            let log = self.log.clone();
            self.step(Step::Open(log, self.echo.clone()));
        }
        if self.echo.as_ref().is_some_and(|it| it.has_stdout || pipe == Pipe::Stderr) {
            self.step(Step::Echo(pipe, self.without_secrets(bytes.to_vec())));
        }
        let (kept, cut) =
            bytes.split_at(bytes.len().min(LOG_BYTES_MAX.saturating_sub(self.written)));
        self.written = self.written.saturating_add(kept.len());
        self.cut = self.cut.saturating_add(cut.len());
        if !kept.is_empty() {
            self.write(pipe, kept.to_vec());
        }
    }

    /// Writes the end of the log. [`Self::is_written`] tells when it is done.
    pub(crate) fn finish(&mut self) {
        self.outlasts_reply = false;
        if self.written == 0 {
            return;
        }
        if self.cut > 0 {
            let mark = format!("\n[ringrift: {}{}\n", self.cut, self.cut_text);
            self.write(Pipe::Stdout, [mark.as_bytes(), &self.stdout.bytes].concat());
            self.write(Pipe::Stderr, self.stderr.bytes.clone());
        }
        self.step(Step::Close);
    }

    /// Bytes that the program has printed.
    pub(crate) fn bytes(&self) -> u64 {
        self.written.saturating_add(self.cut) as u64
    }

    pub(crate) fn take_tails(&mut self) -> (Tail, Tail) {
        (take(&mut self.stdout).with_line_start(), take(&mut self.stderr))
    }

    fn write(&mut self, pipe: Pipe, bytes: Vec<u8>) {
        self.step(Step::Write(pipe, self.without_secrets(bytes)));
    }

    /// A secret that comes in two chunks is not found. To wait for the rest would hold back output that somebody follows.
    fn without_secrets(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        for secret in &self.hidden {
            for at in 0..bytes.len() {
                if bytes[at..].starts_with(secret.as_bytes()) {
                    bytes[at..at + secret.len()].fill(b'*');
                }
            }
        }
        bytes
    }

    fn step(&mut self, step: Step) {
        if self.writer.is_none() {
            self.writer = Writer::start()
                .inspect_err(|error| complain("start a thread for", &self.log, error))
                .ok();
        }
        if let Some(writer) = &mut self.writer
            && writer.steps.send(step).is_ok()
        {
            writer.waiting = writer.waiting.saturating_add(1);
        }
    }
}

impl Writer {
    fn start() -> io::Result<Self> {
        let (steps, come) = sync_channel(STEPS_QUEUED_MAX);
        let (done, tells) = UnixStream::pair()?;
        done.set_nonblocking(true)?;
        let thread = std::thread::Builder::new().name("log".to_owned()).stack_size(STACK_BYTES);
        thread.spawn(move || write(&come, tells))?;
        Ok(Self { steps, done, waiting: 0 })
    }
}

impl OpenLog {
    fn create(path: &Path) -> io::Result<Self> {
        let file = open(path)?;
        // It exists only if this log replaces another.
        let _missing = std::fs::remove_file(path.with_extension(SWITCHES_EXTENSION));
        Ok(Self { path: path.to_owned(), file, length: 0, pipe: Pipe::Stdout, switches: None })
    }

    /// A switch is written first, so that a reader never assigns bytes to the wrong stream.
    fn append(&mut self, pipe: Pipe, bytes: &[u8]) -> io::Result<()> {
        if pipe != self.pipe {
            let mut switches = match self.switches.take() {
                Some(file) => file,
                None => open(&self.path.with_extension(SWITCHES_EXTENSION))?,
            };
            let offset = u32::try_from(self.length).map_err(io::Error::other)?;
            switches.write_all(&offset.to_le_bytes())?;
            self.pipe = pipe;
            self.switches = Some(switches);
        }
        self.length += bytes.len();
        self.file.write_all(bytes)
    }
}

fn write(steps: &Receiver<Step>, mut done: UnixStream) {
    let mut log: Option<OpenLog> = None;
    let mut container = ContainerLog::new(io::stderr());
    for step in steps {
        match step {
            Step::Echo(pipe, bytes) => container.add(pipe, &bytes, since_boot()),
            Step::Open(path, echo) => {
                container.switch_to(echo);
                log = OpenLog::create(&path)
                    .inspect_err(|error| complain("create", &path, error))
                    .ok();
            }
            Step::Write(pipe, bytes) => {
                // A full disk must not stop a program, so a failed write only ends its log.
                if let Some(open) = &mut log
                    && let Err(error) = open.append(pipe, &bytes)
                {
                    complain("continue writing", &open.path, &error);
                    log = None;
                }
            }
            Step::Close => {
                container.switch_to(None);
                log = None;
            }
            Step::Spill(path, change) => {
                if let Err(error) = change.apply(&path)
                    && error.kind() != io::ErrorKind::NotFound
                {
                    complain("write", &path, &error);
                }
            }
        }
        if done.write_all(&[0]).is_err() {
            return;
        }
    }
}

/// For the agent's user alone, whatever mask the program was given.
fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// The agent's log has the standard error of its supervisors.
fn complain(what: &str, log: &Path, error: &io::Error) {
    let text = format!(
        "ringrift-leash: cannot {what} the output of an attempt, {}: {error}",
        log.display()
    );
    let _nobody_reads = writeln!(io::stderr(), "{text}");
}
