//! Ratings of many players.
//!
//! [`Pool::fit`] is RingRift's own: one fit of all results, with honest errors. It does not depend on the order of the games.

pub mod counted;
mod covariance;
mod fit;
mod gains;
mod live;
pub mod newton;
mod pool;
#[cfg(test)]
mod tests;

pub use fit::{FirstMove, Fit, Rating, Transitivity, centre};
pub use live::{Lead, LiveFit};
pub use pool::{Meeting, PLAYERS_MAX, Pool, PoolError, Results};

/// The Elo that multiply the odds of winning by e.
pub const ELO_SCALE: f64 = 400.0 / core::f64::consts::LN_10;
