//! Follows the load of the GPUs while tasks hold some.
//!
//! A process of its own asks the driver, which may hang. It stays between tasks, since it takes up to seconds to start.

use std::collections::BTreeMap;
use std::io;
use std::process::Stdio;
use std::time::Duration;

use ringrift_system::clock::since_boot;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::LoadCommand;

/// The process ends this long after the last task with a GPU. One that has failed is started again as often.
const LINGER: Duration = Duration::from_secs(60);
/// An older line says nothing about now.
const LINE_AGE_MAX: Duration = Duration::from_secs(3);

/// The figures that a driver gives for a device.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GpuLoad {
    /// The part of the last second in which it worked.
    pub percent: Option<u8>,
    /// Its memory in use.
    pub memory_mib: Option<u64>,
}

/// The devices by their ids.
pub type GpuLoads = BTreeMap<String, GpuLoad>;

#[derive(Debug)]
pub(crate) struct LoadFeed {
    command: Option<LoadCommand>,
    /// Dropping its task ends the process.
    following: JoinSet<()>,
    /// The last line, with its time since boot.
    newest: watch::Sender<Option<(Duration, GpuLoads)>>,
    started_at: Option<Duration>,
    needed_at: Duration,
}

impl LoadFeed {
    pub(crate) fn new(command: Option<LoadCommand>) -> Self {
        let newest = watch::Sender::default();
        Self {
            command,
            following: JoinSet::new(),
            newest,
            started_at: None,
            needed_at: Duration::ZERO,
        }
    }

    /// Starts or ends the process.
    pub(crate) fn keep(&mut self, is_needed: bool, now: Duration) {
        while self.following.try_join_next().is_some() {}
        if !is_needed {
            if now.saturating_sub(self.needed_at) >= LINGER {
                self.following.abort_all();
            }
            return;
        }
        self.needed_at = now;
        let may_start = self.started_at.is_none_or(|at| now.saturating_sub(at) >= LINGER);
        if may_start
            && self.following.is_empty()
            && let Some(command) = self.command.clone()
        {
            self.started_at = Some(now);
            let newest = self.newest.clone();
            self.following.spawn(async move {
                if let Err(error) = follow(&command, &newest).await {
                    tracing::warn!(%error, "cannot follow the load of the GPUs");
                }
            });
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.following.is_empty()
    }

    /// `None` while the driver tells nothing.
    pub(crate) fn loads(&self, now: Duration) -> Option<GpuLoads> {
        let newest = self.newest.borrow();
        let (at, loads) = newest.as_ref()?;
        (now.saturating_sub(*at) <= LINE_AGE_MAX).then(|| loads.clone())
    }
}

async fn follow(
    LoadCommand { program, arguments, environment }: &LoadCommand,
    newest: &watch::Sender<Option<(Duration, GpuLoads)>>,
) -> io::Result<()> {
    let mut command = Command::new(program);
    command.args(arguments).env_clear().envs(environment.iter().cloned()).kill_on_drop(true);
    let mut process =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let output = process.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut lines = BufReader::new(output).split(b'\n');
    while let Some(line) = lines.next_segment().await? {
        // The library of a driver may print lines of its own.
        if let Ok(loads) = serde_json::from_slice(&line) {
            newest.send_replace(Some((since_boot(), loads)));
        }
    }
    Ok(())
}
