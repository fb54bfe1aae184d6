//! The work queue: items, claims under fenced leases, retries, tenants' queues, locks.
//!
//! ```text
//!              enqueue                         claim                    complete
//!  (after) ┌── Blocked ──(others end)─┐
//!  (delay) ├── Delayed ──(time)──► Ready ───────────────► Claimed ───────────────► Completed
//!          └────────▲───────────────▲                       │  start: the attempt counts
//!                   │  fail: backoff │  lease ended         │
//!                   └───────────────┴────────────────────────┤
//!                         redrive ◄── Dead ◄────────────────┴─ attempts used up, or no retry
//!  any unfinished state ── a deadline ──► Dead; ── cancel, or the end of its run ──► Cancelled
//! ```

pub mod artifact;
pub mod checkpoints;
pub mod drain;
pub mod item;
pub mod lock;
pub mod resources;
pub mod tenant;
pub mod waits;
pub mod why;

pub use ringrift_spec::program::failure;
pub use ringrift_spec::program::process;
pub use ringrift_spec::program::work_type;
pub use ringrift_spec::program::workspace;
pub use ringrift_spec::resources::capability;
pub use ringrift_spec::resources::pool;
