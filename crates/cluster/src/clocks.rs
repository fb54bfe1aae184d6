//! Whether an agent's wall clock is wrong, judged by the clocks of the voters.
//!
//! Example: a voter finds both other voters 600 s behind. The median of 0, -600 and -600 is -600, so its own
//! clock is 600 s ahead. The other two find a median of 0.

use alloc::vec::Vec;

/// Smaller differences may be the delay of a reply, and are small against a lease.
const SKEW_SECONDS_MIN: f64 = 2.0;

/// Whole seconds by which this agent's clock is ahead of the voters' median; 0 if it agrees.
///
/// The arguments are seconds ahead of this agent's clock. `voters` has one for each voter that replied,
/// and 0 for this agent if it votes. `cluster_time` breaks the tie among an even number.
#[must_use]
#[expect(clippy::cast_possible_truncation, reason = "it is rounded, and the cast saturates")]
pub fn skew_seconds(mut voters: Vec<f64>, cluster_time: f64) -> i64 {
    if !voters.is_empty() && voters.len().is_multiple_of(2) {
        voters.push(cluster_time);
    }
    voters.sort_by(f64::total_cmp);
    let median = voters.get(voters.len() / 2).filter(|it| it.abs() >= SKEW_SECONDS_MIN);
    median.map_or(0, |median| -(median + 0.5_f64.copysign(*median)) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_clock_that_is_outvoted_is_wrong() {
        assert_eq!(skew_seconds(vec![0.0, -599.9, -600.1], 0.0), 600);
        assert_eq!(skew_seconds(vec![0.0, 599.9, 600.1], 0.0), -600);
        assert_eq!(skew_seconds(vec![0.0, 600.0, 0.9], 600.0), 0);
    }

    #[test]
    fn cluster_time_decides_between_two_clocks_and_outvotes_none() {
        assert_eq!(skew_seconds(vec![0.0, -600.0], -600.0), 600);
        assert_eq!(skew_seconds(vec![0.0, -600.0], 0.0), 0);
        // After a stop, cluster time is behind all clocks.
        for voters in 0..4 {
            assert_eq!(skew_seconds(vec![0.0; voters], -9_000.0), 0);
        }
    }
}
