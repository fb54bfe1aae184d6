//! The messages between RingRift's programs: HTTP requests and responses, the error body, and the messages
//! of the binary [`stream`] to the queue. The crate `ringrift-client` sends them.
//!
//! These types can stay the same when the core's types change. Unknown fields are refused, so that a typing
//! error is never ignored.

pub mod access;
pub mod admin;
pub mod ansi;
pub mod any_game;
pub mod artifact;
pub mod backup;
pub mod builds;
pub mod course;
pub mod data;
pub mod doctor;
pub mod elo;
pub mod event;
pub mod games;
pub mod job;
pub mod limits;
pub mod lock;
pub mod mode;
pub mod namespace;
pub mod network;
pub mod notify;
pub mod optimization;
pub mod pair;
pub mod pool;
pub mod problem;
pub mod process;
pub mod provenance;
pub mod routes;
pub mod rows;
pub mod run;
pub mod spreadsheet;
pub mod status;
pub mod store;
pub mod stream;
pub mod strength;
pub mod task;
pub mod tenancy;
pub mod tenure;
#[cfg(test)]
mod tests;
pub mod training;
pub mod usage;
pub mod version;
pub mod warm;
pub mod work;

pub use ringrift_spec::exact;
pub use ringrift_spec::play::http::rules;
pub use ringrift_spec::submit::manifest;

/// The port on which agents serve HTTP.
pub const HTTP_PORT: u16 = 8770;
/// The port on which agents gossip (SWIM, UDP).
pub const SWIM_PORT: u16 = 7947;
/// The port on which voters replicate (Raft, TCP).
pub const RAFT_PORT: u16 = 4321;

/// Header of every reply: the position in the log that the reply includes, as `term.index`.
pub const POSITION_HEADER: &str = "x-ringrift-position";
/// Header of every reply of a member: the milliseconds since it heard from the leader or, on the leader,
/// since a majority replied to it. Data of its own replica is at most this old.
pub const AGE_HEADER: &str = "x-ringrift-age-ms";
/// Header of a request that reads: the reply must not reflect less of the log than this `term.index`, such
/// as the [`POSITION_HEADER`] of a reply before.
pub const MIN_POSITION_HEADER: &str = "x-ringrift-min-position";
/// Header of every reply: the agent that sent it.
pub const NODE_HEADER: &str = "x-node-id";
/// Header of a forwarded request: how many agents it has passed through.
pub const HOPS_HEADER: &str = "x-ringrift-hops";
/// Header of a forwarded request: the caller whose token the first agent has checked. It counts only from an agent with
/// the secret.
pub const CALLER_HEADER: &str = "x-ringrift-caller";
/// Header that carries the cluster token, as an alternative to `Authorization: Bearer`.
pub const TOKEN_HEADER: &str = "x-ringrift-auth";
/// Header of a request in a session: the session's id. A repeated request in a session gets its first reply
/// again.
pub const SESSION_HEADER: &str = "x-ringrift-session";
/// Header of a request in a session: its number there.
pub const SEQ_HEADER: &str = "x-ringrift-seq";
/// Header of a request in a session: the client has received all replies to requests with a smaller number.
pub const ACKNOWLEDGED_HEADER: &str = "x-ringrift-acknowledged";

/// Adds [`HTTP_PORT`] to a host without a port. Any other text stays as it is.
#[must_use]
pub fn with_default_port(address: &str) -> String {
    let is_name = !address.contains([':', '/']) && !address.bytes().all(|it| it.is_ascii_digit());
    if address.parse::<std::net::Ipv6Addr>().is_ok() {
        format!("[{address}]:{HTTP_PORT}")
    } else if is_name || address.ends_with(']') {
        format!("{address}:{HTTP_PORT}")
    } else {
        address.to_owned()
    }
}
