//! Decides how long a waiting command goes on without a reply, and tells the person.

use std::io::{self, IsTerminal as _};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use ringrift_client::ClientError;

use crate::output;
use crate::patience::may_pass;

/// An election is shorter, and needs no note.
const NOTE_AFTER: Duration = Duration::from_secs(10);

/// The value of `--reconnect-timeout`, which applies to the whole process.
static RECONNECT_TIMEOUT: OnceLock<Duration> = OnceLock::new();

pub(crate) fn parse_timeout(text: &str) -> Result<Duration, &'static str> {
    if text == "never" {
        return Ok(Duration::MAX);
    }
    humantime::parse_duration(text).map_err(|_invalid| "it must be a time such as 10m, or never")
}

pub(crate) fn set_timeout(given: Duration) {
    RECONNECT_TIMEOUT.get_or_init(|| given);
}

/// The time for which a waiting command has had no reply.
pub(crate) struct Outage {
    /// The limit for scripts that give no timeout.
    tries_max: u32,
    tries: u32,
    since: Option<Instant>,
    has_had_reply: bool,
    is_told: bool,
}

impl Outage {
    pub(crate) const fn new(tries_max: u32) -> Self {
        Self { tries_max, tries: 0, since: None, has_had_reply: false, is_told: false }
    }

    /// Whether the command tries again after this error.
    pub(crate) fn is_outlasted(&mut self, error: &ClientError) -> bool {
        if !may_pass(error) {
            return false;
        }
        self.tries = self.tries.saturating_add(1);
        #[expect(clippy::disallowed_methods, reason = "it measures only this command's own wait")]
        let lasted = self.since.get_or_insert_with(Instant::now).elapsed();
        let timeout = match RECONNECT_TIMEOUT.get() {
            Some(given) => *given,
            // A person can press Ctrl-C, but is not kept waiting for an address that never worked.
            None if self.has_had_reply && io::stderr().is_terminal() => Duration::MAX,
            None => return self.tries <= self.tries_max,
        };
        if lasted >= timeout {
            return false;
        }
        if lasted >= NOTE_AFTER && !self.is_told {
            self.is_told = true;
            output::note(&format!("{error}; still trying"));
        }
        true
    }

    /// The cluster has replied.
    pub(crate) fn end(&mut self) {
        if self.is_told {
            output::note("the cluster replies again");
        }
        *self = Self { has_had_reply: true, ..Self::new(self.tries_max) };
    }
}
