//! The other end of `ssh`: an agent that another one has started on this machine.
//!
//! It gets its settings on its standard input, so that no list of processes shows the secret. Then the other agent sends a
//! byte every few seconds. When none comes, the connection is broken, and this agent ends at once. Its tasks go on, and wait
//! for the next agent.

use std::io::{self, BufRead as _, Read as _, Write as _};
use std::time::Duration;

use clap::Parser as _;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde::{Deserialize, Serialize};

use super::args::Args;

/// The first word of such an agent's command line.
pub const COMMAND: &str = "tethered";
/// Time between two bytes.
pub(crate) const BEAT: Duration = Duration::from_secs(4);
/// After this silence the connection is broken.
const SILENCE_MAX: Duration = Duration::from_secs(14);
/// The settings of an agent, with all capabilities and labels that it may have.
const SETTINGS_BYTES_MAX: u64 = 64 * 1024;

/// Printed when it is ready for its settings.
pub(crate) const READY: &str = "ready";
/// Printed when it has left the cluster for good.
pub(crate) const LEFT: &str = "left";

/// The first line from the other agent, as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Settings {
    /// The command line.
    pub words: Vec<String>,
    /// `host:port` on this machine that leads to the other agent.
    pub upstream: String,
    /// The cluster's secret, as it would be in a token file.
    pub secret: String,
}

/// Reads the settings, and ends this process when the connection breaks.
///
/// # Errors
/// When there are none, or they cannot be read.
pub fn args() -> io::Result<Args> {
    writeln!(io::stdout(), "{READY}")?;
    if !has_more() {
        return Err(io::Error::other("the other agent sends none"));
    }
    let mut line = String::new();
    io::stdin().lock().take(SETTINGS_BYTES_MAX).read_line(&mut line)?;
    let Settings { words, upstream, secret } = serde_json::from_str(&line)?;
    let mut args = Args::try_parse_from(words).map_err(io::Error::other)?;
    args.token = Some(secret);
    args.upstream = Some(upstream);
    args.data_dir = args.data_dir.map(std::path::absolute).transpose()?;
    let watch = || {
        // A buffer between would hide that more has come.
        while has_more() && rustix::io::read(io::stdin(), &mut [0; 64]).is_ok_and(|it| it > 0) {}
        std::process::exit(0);
    };
    std::thread::Builder::new().name("tether".to_owned()).spawn(watch)?;
    Ok(args)
}

/// Tells the other agent not to start this one again.
pub fn announce_departure() {
    let _disconnected = writeln!(io::stdout(), "{LEFT}");
}

/// Waits until there is something to read.
fn has_more() -> bool {
    let stdin = io::stdin();
    let silence = Timespec { tv_sec: SILENCE_MAX.as_secs().cast_signed(), tv_nsec: 0 };
    poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&silence)).is_ok_and(|ready| ready > 0)
}
