//! Runs the start and stop commands, and records the machines on disk.
//!
//! A machine has a file in `running` from before its start command until its stop command succeeds, so a crash
//! loses no rented machine. The file holds the output of both commands. A start command outlives its autoscaler, so
//! `running/.NAME` identifies its process for the next one.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use ringrift_cluster::autoscale::Autoscaler;
use ringrift_core::id::NodeId;
use ringrift_core::time::{Moment, Span};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};

use crate::output;

/// A stop command is killed and repeated after this time. Providers need a few minutes.
const STOP_TIMEOUT: Span = Span::seconds(900);

pub(super) struct Machines {
    running: PathBuf,
    stopped: PathBuf,
    starts: BTreeMap<String, Child>,
    /// With their deadlines.
    stops: BTreeMap<String, (Child, Moment)>,
    _lock: File,
}

impl Machines {
    pub(super) fn open(directory: &Path) -> io::Result<Self> {
        let running = directory.join("running");
        let stopped = directory.join("stopped");
        fs::create_dir_all(&running)?;
        fs::create_dir_all(&stopped)?;
        let lock = File::create(directory.join("lock"))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                io::Error::other("another autoscaler uses it; end that one, or pass another --name")
            }
            TryLockError::Error(error) => error,
        })?;
        Ok(Self { running, stopped, starts: BTreeMap::new(), stops: BTreeMap::new(), _lock: lock })
    }

    /// The machines that were started and not stopped.
    pub(super) fn names(&self) -> io::Result<Vec<String>> {
        let entries = fs::read_dir(&self.running)?.collect::<io::Result<Vec<_>>>()?;
        let names = entries.iter().filter_map(|entry| entry.file_name().into_string().ok());
        // An editor may have left files of its own.
        Ok(names.filter(|name| !name.starts_with('.') && name.parse::<NodeId>().is_ok()).collect())
    }

    pub(super) fn start(&mut self, name: &str, command: &str) -> io::Result<()> {
        output::line(&format!("starting {name}"));
        let start = self.spawn(name, command)?;
        let identity = start.id().and_then(identity).unwrap_or_default();
        fs::write(self.start_file(name), identity).inspect_err(|_| kill(start.id()))?;
        self.starts.insert(name.into(), start);
        Ok(())
    }

    fn start_file(&self, name: &str) -> PathBuf {
        self.running.join(format!(".{name}"))
    }

    /// The start command of an earlier autoscaler, if it still runs.
    fn earlier_start(&self, name: &str) -> Option<u32> {
        let recorded = fs::read_to_string(self.start_file(name)).ok()?;
        let pid = recorded.split(' ').next()?.parse().ok()?;
        (identity(pid)? == recorded).then_some(pid)
    }

    pub(super) fn stop(
        &mut self,
        now: Moment,
        name: &str,
        command: &str,
        reason: &str,
    ) -> io::Result<()> {
        // A start command that went on could create the machine after its stop.
        let start = self.starts.remove(name);
        kill(start.as_ref().map_or_else(|| self.earlier_start(name), Child::id));
        let _removed_before = fs::remove_file(self.start_file(name));
        if !self.stops.contains_key(name) {
            output::line(&format!("stopping {name}: {reason}"));
            self.stops.insert(name.into(), (self.spawn(name, command)?, now.after(STOP_TIMEOUT)));
        }
        Ok(())
    }

    /// Tells the autoscaler of the commands that have ended.
    pub(super) fn reap(&mut self, now: Moment, scaler: &mut Autoscaler) -> io::Result<()> {
        for (name, mut child) in std::mem::take(&mut self.starts) {
            match child.try_wait()? {
                None => drop(self.starts.insert(name, child)),
                Some(status) if status.success() => {}
                Some(status) => {
                    output::note(&format!(
                        "The start of {name} failed ({status}): {}",
                        self.last_line(&name)
                    ));
                    scaler.start_failed(&name);
                }
            }
        }
        for (name, (mut child, deadline)) in std::mem::take(&mut self.stops) {
            match child.try_wait()? {
                None if now >= deadline => kill(child.id()),
                None => drop(self.stops.insert(name, (child, deadline))),
                Some(status) if status.success() => {
                    fs::rename(self.running.join(&name), self.stopped.join(&name))?;
                    scaler.remove(&name);
                    output::line(&format!("stopped {name}"));
                }
                Some(status) => {
                    output::note(&format!(
                        "The stop of {name} failed ({status}): {}",
                        self.last_line(&name)
                    ));
                }
            }
        }
        Ok(())
    }

    fn spawn(&self, name: &str, command: &str) -> io::Result<Child> {
        let log = File::options().create(true).append(true).open(self.running.join(name))?;
        File::open(&self.running)?.sync_all()?;
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).env("RINGRIFT_NODE_ID", name).process_group(0);
        shell.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()
    }

    fn last_line(&self, name: &str) -> String {
        let log = fs::read(self.running.join(name)).unwrap_or_default();
        String::from_utf8_lossy(&log).trim_end().lines().last().unwrap_or("no output").into()
    }
}

/// A pid with its start time and the boot, since pids are reused.
fn identity(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // Field 22. The name in field 2 may have blanks.
    let started = stat.rsplit_once(") ")?.1.split(' ').nth(19)?;
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(format!("{pid} {started} {boot}"))
}

fn kill(leader: Option<u32>) {
    if let Some(group) = leader.and_then(|id| Pid::from_raw(id.cast_signed())) {
        let _gone = kill_process_group(group, Signal::KILL);
    }
}
