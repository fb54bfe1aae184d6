//! Decides which errors a command retries while it watches a run or follows events.

use ringrift_client::ClientError;
use ringrift_wire::problem::{Code, Retry};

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
        ClientError::Foreign { .. } => false,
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
