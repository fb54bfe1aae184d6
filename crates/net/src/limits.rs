//! Limits of an agent's HTTP port, which the agents that call it know too.

/// Requests that wait at once, half of all that are in progress. What ends their waits, such as a release or
/// a completion, must find a place however many they are. A worker has up to two, so they suffice for 4,000 nodes.
pub const WAITS_MAX: usize = 8_192;
/// Requests in progress, those that wait among them: each may hold a body in memory.
pub const REQUESTS_MAX: usize = 2 * WAITS_MAX;
