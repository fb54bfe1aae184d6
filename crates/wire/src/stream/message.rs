//! The messages of a stream. Fields and variants are numbered by their order, so new ones go to the end.
//! Change [`super::PROTOCOL`] if older programs would not understand them.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_spec::id::{Position, Token, WorkId};
use ringrift_spec::limits;
use serde::de::IntoDeserializer;
use serde::de::value::Error as WordError;
use serde::{Deserialize, Serialize};

use crate::problem::{Code, Problem};

/// The first frame from the client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// [`super::MAGIC`].
    pub magic: [u8; 8],
    /// [`super::PROTOCOL`].
    pub protocol: u16,
    /// Name of the client, for logs; at most [`super::CLIENT_NAME_BYTES_MAX`] bytes.
    pub client: String,
    /// HTTP address of an agent that did not respond. If the called agent takes that one for the leader, it
    /// delays its welcome by up to a second, until it knows another leader.
    pub silent: Option<String>,
}

/// The first frame from the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Welcome {
    /// Requests may come.
    Accepted(Host),
    /// The stream ends here.
    Refused(Refused),
}

/// The agent at the other end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// Its name.
    pub node_id: String,
    /// Its cluster; empty before it has joined one.
    pub cluster_id: String,
    /// Whether it leads. Only the leader executes requests.
    pub leads: bool,
    /// HTTP address of the leader, or of an agent that may know it; `None` if neither is known.
    pub leader: Option<String>,
    /// Largest number of requests without a response on this stream. Further ones are refused with
    /// `BACKPRESSURE`.
    pub requests_max: u32,
}

/// A request. Its response has the same number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Chosen by the client, unique among its requests without a response.
    pub number: u64,
    /// If present, a repeated request gets the same response as the first time.
    pub session: Option<SessionStamp>,
    /// The operation.
    pub operation: Operation,
}

/// Identifies a request within a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SessionStamp {
    /// The session.
    pub session: u64,
    /// Number of the request; it increases with every new request of the session.
    pub seq: u64,
    /// The client has received every response with a smaller number.
    pub acknowledged: u64,
}

/// The operations that a client can request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    /// Adds items, all of them or none. The reply is [`Answer::Added`].
    Add(Vec<NewWork>),
    /// Claims work, or waits for some. The reply is [`Answer::Claimed`].
    Claim(WorkClaim),
    /// The holder starts an item; from now on the attempt counts. The reply is [`Answer::Started`].
    Start(Hold),
    /// Renews claims. The reply is [`Answer::Renewed`].
    Heartbeat(ClaimRenewal),
    /// Completes items, each independently. The reply is [`Answer::Completed`].
    Complete(Vec<Completion>),
    /// Reports a failed attempt. The reply is [`Answer::Failed`].
    Fail(Failing),
    /// Checks the connection. Any agent replies at once with [`Answer::Here`].
    Ping,
    /// Opens a session. The reply is [`Answer::Session`].
    OpenSession,
}

impl Operation {
    /// Whether the operation is harmless to repeat. If it is not and its response is lost, it may have
    /// taken effect. A repeat gets the reply that is right now: for example, a start that succeeded is
    /// refused with `FENCED` if it is repeated after its claim has ended.
    #[must_use]
    pub fn repeats_harmlessly(&self) -> bool {
        match self {
            Self::Add(items) => items.iter().all(|item| item.key.is_some()),
            Self::Start(_) | Self::Heartbeat(_) | Self::Complete(_) | Self::Ping => true,
            Self::Claim(_) | Self::Fail(_) | Self::OpenSession => false,
        }
    }
}

/// A new item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewWork {
    /// Idempotency key within the queue. If an item with this key exists, it is returned and none is added.
    pub key: Option<String>,
    /// The queue; `None` for the default queue.
    pub queue: Option<String>,
    /// Work type of the item.
    pub work_type: String,
    /// Priority, 0 to 100; larger numbers run first.
    pub priority: u8,
    /// The payload: the text of a JSON object.
    pub config: String,
    /// Milliseconds that one attempt may take.
    pub timeout_ms: u64,
    /// Number of attempts after which the item fails for good.
    pub max_attempts: u32,
    /// Milliseconds before the item can be claimed.
    pub delay_ms: u64,
    /// Capabilities that a node must have to claim the item.
    pub capabilities: BTreeSet<String>,
    /// Labels that a node must have to claim the item.
    pub labels: BTreeMap<String, String>,
    /// Settings that few items need. `None` costs one byte.
    pub terms: Option<Box<Terms>>,
}

/// Rarely used settings of an item. The default sets none of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// Thousandths of a processor that a claim reserves on its node.
    pub cpu_milli: u32,
    /// Mebibytes of memory that a claim reserves.
    pub memory_mib: u32,
    /// GPU share that a claim reserves, in thousandths of a device: below 1,000 for a share of one device,
    /// or whole devices.
    pub gpu_milli: u32,
    /// Mebibytes of disk that must be free at the claim.
    pub disk_free_mib: u32,
    /// Workers hold at most one item of a group at a time.
    pub group: Option<String>,
    /// Items that must end first, at most 64.
    pub after: Vec<WorkDependency>,
    /// Milliseconds within which the item must be claimed for the first time, or it fails for good.
    pub pending_timeout_ms: Option<u64>,
    /// Milliseconds within which the item must end, including all attempts and pauses.
    pub total_timeout_ms: Option<u64>,
}

/// An item that must end first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkDependency {
    /// The item.
    pub item: Predecessor,
    /// Whether the item must succeed. If it must and does not, the items that depend on it fail for good.
    pub ok: bool,
}

/// Names an item that must end first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Predecessor {
    /// An item that is there already.
    Item(WorkId),
    /// Its position in the same request, from 0.
    Earlier(u32),
}

impl NewWork {
    /// An item with this type and payload. Its other settings are the defaults of HTTP.
    #[must_use]
    pub fn new(work_type: impl Into<String>, config: impl Into<String>) -> Self {
        Self {
            key: None,
            queue: None,
            work_type: work_type.into(),
            priority: 50,
            config: config.into(),
            timeout_ms: limits::ATTEMPT_TIMEOUT_DEFAULT.0,
            max_attempts: limits::ATTEMPTS_DEFAULT,
            delay_ms: 0,
            capabilities: BTreeSet::new(),
            labels: BTreeMap::new(),
            terms: None,
        }
    }
}

/// A request for work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkClaim {
    /// The node that claims.
    pub node_id: String,
    /// Capabilities of the node.
    pub capabilities: BTreeSet<String>,
    /// Labels of the node.
    pub labels: BTreeMap<String, String>,
    /// Work types that it accepts; if empty, any type.
    pub work_types: BTreeSet<String>,
    /// Largest number of items to claim, 1 to 256.
    pub max_items: u32,
    /// Milliseconds until the claim ends, if it is not renewed.
    pub lease_ms: u64,
    /// Milliseconds to wait for work, at most [`super::WAIT_MS_MAX`].
    pub wait_ms: u64,
}

impl WorkClaim {
    /// A claim of one item of any type, with the default lease and without waiting.
    #[must_use]
    pub fn new(node_id: impl Into<String>) -> Self {
        Self {
            node_id: node_id.into(),
            capabilities: BTreeSet::new(),
            labels: BTreeMap::new(),
            work_types: BTreeSet::new(),
            max_items: 1,
            lease_ms: limits::LEASE_DEFAULT.0,
            wait_ms: 0,
        }
    }
}

/// An item that the client holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The item.
    pub work_id: WorkId,
    /// The fencing token of the claim.
    pub token: Token,
}

/// Renews all claims of a node at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimRenewal {
    /// The node that holds the claims.
    pub node_id: String,
    /// The claims that the node believes it holds.
    pub claims: Vec<Hold>,
    /// Milliseconds until the claims end, if they are not renewed again.
    pub lease_ms: u64,
}

/// An item that succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Completion {
    /// The item.
    pub hold: Hold,
    /// The result as JSON text. It must be a pair's report if the item is a pair of a run.
    pub result: String,
}

/// An attempt that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failing {
    /// The item.
    pub hold: Hold,
    /// The error.
    pub error: String,
    /// False if further attempts cannot help.
    pub retry: bool,
}

/// The messages that an agent sends after its welcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// The response to one request.
    Response(Response),
    /// The agent ends the stream for this reason. Requests without a response may or may not have taken
    /// effect.
    Goodbye(Refused),
}

/// The response to a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Response {
    /// The number of the request.
    pub number: u64,
    /// The position in the log that the response reflects.
    pub position: Position,
    /// The result.
    pub outcome: Outcome,
}

/// The result of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The request succeeded.
    Done(Answer),
    /// The request was refused. It changed nothing, unless the code says that the result is unknown.
    Refused(Refused),
    /// This agent does not lead. The request changed nothing.
    NotLeader {
        /// HTTP address of the leader, or of an agent that may know it.
        leader: Option<String>,
    },
}

/// The reply to an operation; it has one variant for each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The items, in the order of the request.
    Added(Vec<AddedWork>),
    /// The claimed items; empty if there were none.
    Claimed(Vec<ClaimedWork>),
    /// The attempt was started and counts.
    Started,
    /// The renewed claims.
    Renewed(RenewedClaims),
    /// One element for each completion, in order: `None` if it was accepted, else the reason for refusing
    /// it.
    Completed(Vec<Option<Refused>>),
    /// The failure was recorded.
    Failed {
        /// Unix time of the next attempt in milliseconds; `None` if the item failed for good.
        retry_at_ms: Option<u64>,
    },
    /// The agent is there.
    Here,
    /// The session is open, under this number.
    Session(u64),
}

/// An item that was added.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddedWork {
    /// The item.
    pub work_id: WorkId,
    /// False if an item with its key existed before.
    pub fresh: bool,
}

/// A claimed item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimedWork {
    /// The item and the token of this claim.
    pub hold: Hold,
    /// Work type of the item.
    pub work_type: String,
    /// Priority, 0 to 100; larger numbers run first.
    pub priority: u8,
    /// The payload: the text of a JSON object.
    pub config: String,
    /// Number of attempts that were started before.
    pub attempts: u32,
    /// Number of attempts after which the item fails for good.
    pub max_attempts: u32,
    /// Milliseconds that this attempt may take.
    pub timeout_ms: u64,
    /// Unix milliseconds of replicated time at which the claim ends, unless renewed.
    pub deadline_ms: u64,
    /// The run that it is part of.
    pub run_id: Option<String>,
    /// GPU devices that the claim reserves: number, and reserved thousandths.
    pub devices: Vec<(u16, u16)>,
}

/// Result of a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewedClaims {
    /// Renewed claims.
    pub renewed: u32,
    /// Items that the node does not hold any more. Stop working on them.
    pub lost: Vec<WorkId>,
}

/// A refusal, with the error codes of HTTP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{error} ({code})")]
pub struct Refused {
    /// The name of a [`Code`]. It is text, so that an older client can read a refusal with a new code.
    pub code: String,
    /// The reason in one sentence.
    pub error: String,
    /// The field of the request at fault.
    pub field: Option<String>,
    /// Milliseconds after which the same request may succeed.
    pub retry_after_ms: Option<u64>,
}

impl Refused {
    /// The code; `None` if it is newer than this program.
    #[must_use]
    pub fn code(&self) -> Option<Code> {
        let word = IntoDeserializer::<WordError>::into_deserializer(self.code.as_str());
        Code::deserialize(word).ok().filter(|code| *code != Code::Unknown)
    }
}

impl From<Problem> for Refused {
    fn from(problem: Problem) -> Self {
        let Problem { error, status: _, code, field, retry_after_seconds } = problem;
        let retry_after_ms = retry_after_seconds.map(|seconds| seconds.saturating_mul(1_000));
        Self { code: code.as_str().to_owned(), error, field, retry_after_ms }
    }
}

#[cfg(test)]
mod tests;
