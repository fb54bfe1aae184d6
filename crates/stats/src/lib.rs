//! The statistics of match results: differences in strength with their intervals, sequential tests, ratings, and searches for parameters.
//!
//! The unit of evidence is the pair: two games from one opening with sides swapped. Games of a pair
//! are correlated, so counting pairs gives the right intervals where counting games does not.
//!
//! Every function here ends, and returns `None` where no honest number exists; it never returns NaN or
//! infinity. All transcendental functions come from `libm`, so that every machine computes the same
//! bits.
#![cfg_attr(not(test), no_std)]

extern crate alloc;

pub mod betting;
pub mod chance;
pub mod counts;
pub mod estimate;
mod forecast;
pub mod homogeneity;
pub mod likelihood;
mod matrix;
mod minimum;
pub mod normal;
pub mod outlier;
pub mod rating;
pub mod root;
pub mod sprt;
mod stopped;
pub mod tuning;
pub mod words;

pub use counts::{Counts, Pentanomial, Score};
pub use estimate::{Estimate, nelo};
pub use forecast::Forecast;
pub use likelihood::SprtModel;
pub use sprt::{Bounds, Sprt, Status, Test};

/// One nElo is this many times smaller than one standard deviation of a game's score: 800 / ln 10,
/// the factor that makes nElo and Elo agree for a small difference without draws (Van den Bergh,
/// "Normalized Elo").
pub const NELO_SCALE: f64 = 347.435_585_522_601_5;

#[cfg(test)]
mod tests;
