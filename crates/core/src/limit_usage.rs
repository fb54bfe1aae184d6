//! The limits of the whole cluster at which work stops, and how close it is to them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// From this percentage of a limit on, people are warned.
pub const NEAR_PERCENT: u64 = 80;
/// A limit counts as reached when less than one of so many parts is left. That is room for some of the largest requests.
const MARGIN_PART: u64 = 1_000;
/// The users of a limit that a warning names.
pub const USERS_NAMED_MAX: usize = 3;

/// The advice in a refusal.
pub(crate) const SEE_STATUS: &str = "`ringrift status` names the largest users and the remedy";

/// A limit that all users of a cluster share. The [constants](crate::limits) have the reasons.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[expect(missing_docs, reason = "`words` describes each")]
pub enum ClusterLimit {
    Blobs,
    BlobParts,
    Checkpoints,
    Items,
    ItemBytes,
    ItemKinds,
    Arrays,
    Runs,
    WaitingRuns,
    ResultBytes,
    Trainings,
    Optimizations,
    Queues,
    Nodes,
    DrainedNodes,
    Sessions,
    Replies,
    ReplyItems,
    Locks,
    LockWaiters,
    Tokens,
    Identities,
    RemovedMembers,
    RatingPools,
    RatingMatchups,
}

/// The texts about a limit.
#[derive(Debug, Clone, Copy)]
pub struct LimitWords {
    /// Its name for programs.
    pub name: &'static str,
    /// The things that it counts.
    pub unit: &'static str,
    /// The way to make room, which also works when there is none left.
    pub remedy: &'static str,
}

const FREE_DATA: &str = "shrink a Training's window with `ringrift training update ID window.positions_min=N window.positions_max=N`, \
    or delete with `ringrift training forget`, `ringrift forget` or `ringrift data rm`";
const END_ITEMS: &str = "add nodes, or end waiting work with `ringrift cancel`";
const END_CLIENTS: &str =
    "stop the clients that are not needed; their sessions end ten minutes later";
const FORGET_RATINGS: &str = "delete a pool with `ringrift elo --forget POOL`";

impl ClusterLimit {
    /// Its texts.
    #[must_use]
    pub const fn words(self) -> LimitWords {
        let (name, unit, remedy) = match self {
            Self::Blobs => ("blobs", "blobs", FREE_DATA),
            Self::BlobParts => ("blob_parts", "parts of directories", FREE_DATA),
            Self::Checkpoints => (
                "checkpoints",
                "tasks with a checkpoint",
                "delete failed and cancelled runs with `ringrift forget`",
            ),
            Self::Items => ("items", "unfinished work items", END_ITEMS),
            Self::ItemBytes => ("item_bytes", "bytes of unfinished work items", END_ITEMS),
            Self::ItemKinds => ("item_kinds", "kinds of unfinished work", END_ITEMS),
            Self::Arrays => ("arrays", "unfinished arrays", "let arrays end, or cancel them"),
            Self::Runs => (
                "runs",
                "runs that are active or belong to a Kubernetes object",
                "end runs with `ringrift cancel`, or delete their objects",
            ),
            Self::WaitingRuns => (
                "waiting_runs",
                "runs that wait for others",
                "end some with `ringrift cancel`, and delete them with `ringrift forget`",
            ),
            Self::ResultBytes => (
                "result_bytes",
                "bytes of results of active Jobs",
                "end a Job with `ringrift cancel`, and let tasks write large results as outputs",
            ),
            Self::Trainings => {
                ("trainings", "Trainings", "delete one with `ringrift training forget`")
            }
            Self::Optimizations => {
                ("optimizations", "Optimizations", "delete one with `ringrift optimization forget`")
            }
            Self::Queues => ("queues", "queues", "delete one with `ringrift queues remove`"),
            Self::Nodes => ("nodes", "nodes", "stop agents, or shrink runner pools"),
            Self::DrainedNodes => {
                ("drained_nodes", "drained nodes", "end old drains with `ringrift undrain`")
            }
            Self::Sessions => ("sessions", "sessions", END_CLIENTS),
            Self::Replies => ("replies", "replies that sessions keep", END_CLIENTS),
            Self::ReplyItems => {
                ("reply_items", "work items in the replies that sessions keep", END_CLIENTS)
            }
            Self::Locks => ("locks", "locks", "release locks, or let them expire"),
            Self::LockWaiters => (
                "lock_waiters",
                "waits for locks",
                "release the locks that are awaited, or stop the programs that wait",
            ),
            Self::Tokens => ("tokens", "tokens", "revoke some with `ringrift token revoke`"),
            Self::Identities => (
                "identities",
                "identities of nodes",
                "let fewer new nodes join; the identity of one that has left ends after a day",
            ),
            Self::RemovedMembers => {
                ("removed_members", "removed members", "begin a new cluster from a backup")
            }
            Self::RatingPools => ("rating_pools", "pools of ratings", FORGET_RATINGS),
            Self::RatingMatchups => ("rating_matchups", "match-ups in ratings", FORGET_RATINGS),
        };
        LimitWords { name, unit, remedy }
    }
}

/// The use of a limit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUsage {
    /// The limit.
    pub limit: ClusterLimit,
    /// The amount in use.
    pub used: u64,
    /// The amount at which work stops.
    pub most: u64,
    /// Its largest users with their amounts, such as `Training hex`. It is empty where nobody may be named.
    pub users: Vec<(String, u64)>,
}

impl LimitUsage {
    /// One that names no users.
    #[must_use]
    pub const fn new(limit: ClusterLimit, used: u64, most: u64) -> Self {
        Self { limit, used, most, users: Vec::new() }
    }

    /// The share in use, rounded down.
    #[must_use]
    pub const fn percent(&self) -> u64 {
        match self.used.saturating_mul(100).checked_div(self.most) {
            Some(percent) => percent,
            None => 100,
        }
    }

    /// Whether it is worth a warning.
    #[must_use]
    pub const fn is_near(&self) -> bool {
        self.percent() >= NEAR_PERCENT
    }

    /// Whether there is next to no room left. A request is refused as a whole, so the use may never get to the limit itself.
    #[must_use]
    pub const fn is_reached(&self) -> bool {
        self.used >= self.most - self.most / MARGIN_PART
    }

    /// A sentence without the remedy, such as `the cluster has 82 of at most 100 Trainings (82 %); the largest users are queue lab (70)`.
    #[must_use]
    pub fn in_words(&self) -> String {
        let Self { limit, used, most, users } = self;
        let unit = limit.words().unit;
        let figures =
            format!("the cluster has {used} of at most {most} {unit} ({} %)", self.percent());
        let named = Vec::from_iter(users.iter().map(|(user, amount)| format!("{user} ({amount})")));
        match named.as_slice() {
            [] => figures,
            [only] => format!("{figures}; the largest user is {only}"),
            several => format!("{figures}; the largest users are {}", several.join(", ")),
        }
    }
}
