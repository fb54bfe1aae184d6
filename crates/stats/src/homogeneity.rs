//! Finds the records whose counts do not fit those of the others.

use alloc::vec::Vec;

use libm::log;

use crate::normal::chi_squared_above;

/// The chance that any of equal records is marked. It is small since people look many times during a test.
const FALSE_ALARM: f64 = 0.001;
/// Each costs a pass over all records.
const OUTLIERS_MAX: usize = 64;

/// The positions of the records that fail a G-test against the rest, with Bonferroni's correction.
///
/// The worst one is set aside before the next is tested, or it would make the others look unusual too. If two are left and
/// differ, either may be wrong, so both are returned.
#[must_use]
pub fn outliers<const K: usize>(records: &[[u32; K]]) -> Vec<usize> {
    let mut rest = Vec::from_iter(records.iter().map(|it| it.map(f64::from)).enumerate());
    let mut found = Vec::new();
    while rest.len() > 1 && found.len() < OUTLIERS_MAX {
        let all: [f64; K] = core::array::from_fn(|at| rest.iter().map(|(_, it)| it[at]).sum());
        let statistics = rest.iter().map(|(_, own)| {
            let others: [f64; K] = core::array::from_fn(|at| all[at] - own[at]);
            2.0 * (log_likelihood(own) + log_likelihood(&others) - log_likelihood(&all))
        });
        let worst = statistics.enumerate().max_by(|one, other| one.1.total_cmp(&other.1));
        match worst
            .filter(|(_, it)| chi_squared_above(*it, K - 1) < FALSE_ALARM / records.len() as f64)
        {
            None => break,
            Some(_) if rest.len() == 2 => found.extend(rest.drain(..).map(|(at, _)| at)),
            Some((at, _)) => found.push(rest.remove(at).0),
        }
    }
    found
}

/// Of counts under their own frequencies.
fn log_likelihood(counts: &[f64]) -> f64 {
    let total: f64 = counts.iter().sum();
    counts.iter().filter(|count| **count > 0.0).map(|count| count * log(count / total)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chance::{Chance, SELF_PLAY};

    #[test]
    fn equal_records_of_any_length_are_rarely_marked() {
        let mut chance = Chance::new(1);
        let mut record = |pairs: u32| {
            let mut counts = [0_u32; 5];
            (0..pairs).for_each(|_| counts[chance.among(&SELF_PLAY)] += 1);
            counts
        };
        let mut is_marked = || !outliers(&[1, 5, 20, 100, 400].map(&mut record)).is_empty();
        let alarms = (0..10_000).filter(|_| is_marked()).count();
        assert!(alarms <= 20, "{alarms}, and 10 are expected");
    }

    #[test]
    fn only_the_odd_record_is_marked_unless_there_are_two() {
        let usual = [10, 200, 580, 200, 10];
        let odd = [60, 350, 500, 85, 5];
        assert_eq!(outliers(&[usual, odd, usual]), [1]);
        assert_eq!(outliers(&[usual, odd]), [0, 1]);
        assert!(outliers(&[odd]).is_empty());
        assert!(outliers(&[[1, 99], [0, 900], [0, 900]]).is_empty(), "one fault proves nothing");
    }
}
