//! Why a call failed.

use ringrift_wire::problem::Problem;

/// Why a call failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClientError {
    /// No agent replied at any address.
    #[error("no agent replied at {tried}: {cause}")]
    Unreachable {
        /// The addresses that were tried.
        tried: String,
        /// The last error.
        cause: String,
    },
    /// The request was sent, but there was no reply, and a repeat would not be harmless. It may or may not
    /// have taken effect.
    #[error("{address} did not reply ({cause}); the request may or may not have taken effect")]
    Unanswered {
        /// The address that was asked last.
        address: String,
        /// The last error.
        cause: String,
    },
    /// The agent refused.
    #[error("{0}")]
    Refused(Box<Problem>),
    /// The reply is not from RingRift or from another version.
    #[error("{}", foreign_reply(address, *status, cause))]
    Foreign {
        /// The address.
        address: String,
        /// The HTTP status.
        status: u16,
        /// The problem of the body.
        cause: String,
    },
}

fn foreign_reply(address: &str, status: u16, cause: &str) -> String {
    if status == 413 {
        return format!(
            "{address} replied 413: a proxy there limits the size of requests; for nginx, set client_max_body_size 0"
        );
    }
    format!(
        "the agent at {address} replied {status} with a body that is not from RingRift: {cause}"
    )
}

impl ClientError {
    /// The problem, when the agent refused.
    #[must_use]
    pub fn problem(&self) -> Option<&Problem> {
        match self {
            Self::Refused(problem) => Some(problem),
            Self::Unreachable { .. } | Self::Unanswered { .. } | Self::Foreign { .. } => None,
        }
    }
}
