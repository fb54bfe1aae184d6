//! Decides which errors a command retries while it watches a run or follows events, and for how long.

use std::io::{self, IsTerminal as _};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use ringrift_client::ClientError;
use ringrift_wire::problem::{Code, Retry};

use crate::output;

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

/// Whether the same request may soon succeed, such as after an election.
pub(crate) fn may_pass(error: &ClientError) -> bool {
    match error {
        ClientError::Unreachable { .. } | ClientError::Unanswered { .. } => true,
        ClientError::Refused(problem) => match problem.code.retry() {
            // The secret and the addresses stay the same while this command runs.
            Retry::Later => !matches!(problem.code, Code::Unauthorized | Code::ForeignHost),
            // The command only reads, so a repeat is harmless.
            Retry::IfHarmless => true,
            Retry::Never => false,
        },
        ClientError::Foreign { .. } => error.is_agent_away(),
    }
}

#[cfg(test)]
mod tests {
    use ringrift_wire::problem::Problem;

    use super::*;

    #[test]
    fn a_command_waits_for_busy_agents_and_not_for_another_secret() {
        let refused = |status, code| {
            let error = String::new();
            let field = None;
            let retry_after_seconds = None;
            let problem = Problem { error, status, code, field, retry_after_seconds };
            may_pass(&ClientError::Refused(Box::new(problem)))
        };
        assert!(refused(503, Code::LeaderUnknown) && refused(504, Code::CommitTimeout));
        assert!(refused(429, Code::Backpressure), "the leader is busy for a moment");
        assert!(!refused(401, Code::Unauthorized) && !refused(404, Code::RunUnknown));
        assert!(!refused(501, Code::Unsupported), "the agents will not learn it meanwhile");
        let tried = String::new();
        let cause = String::new();
        assert!(may_pass(&ClientError::Unreachable { tried, cause }));
    }
}
