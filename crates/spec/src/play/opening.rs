//! Openings: where each pair begins. No two pairs of a match-up begin from the same position, since at
//! fixed nodes the second pair would be a copy of the first, and the test would count it twice.
//!
//! The openings of a run are a list without duplicates, shuffled by the run's seed. Pair `index` uses the
//! opening at [`place`]. This is a function of seed and index, so every node can compute it alone, and all
//! match-ups of a run play the same openings.

pub mod quiet;

use crate::id::RunId;

/// Rounds of the shuffle. Four make a random permutation of a long list (Luby and Rackoff, 1988), and
/// short lists need a few more.
const ROUNDS: u64 = 8;

/// The place of pair `index` in a list of `available` openings, as `seed` shuffles it. Different
/// indices below `available` have different places; later ones begin again from the front.
#[must_use]
pub fn place(seed: u64, index: u32, available: u64) -> u64 {
    let available = available.max(1);
    let bits = u64::BITS - (available - 1).leading_zeros();
    let half = bits.div_ceil(2);
    let mut place = u64::from(index) % available;
    // The network permutes all numbers of `2 * half` bits: up to four times as many as the list has
    // places. A number beyond the list is permuted again until it is in the list (J. Black and P. Rogaway,
    // "Ciphers with arbitrary finite domains"). That ends: the cycle leads back to where it began.
    loop {
        place = permuted(seed, place, half);
        if place < available {
            return place;
        }
    }
}

/// A Feistel network on numbers of two halves with `half` bits each.
fn permuted(seed: u64, number: u64, half: u32) -> u64 {
    let mask = (1_u64 << half) - 1;
    let mut left = number >> half;
    let mut right = number & mask;
    for round in 0..ROUNDS {
        let key = mixed(seed ^ mixed(round));
        (left, right) = (right, left ^ (mixed(key ^ right) & mask));
    }
    left << half | right
}

/// The output function of SplitMix64 (Steele, Lea, Flood, 2014), written out here so that no library's
/// update can change a run's openings.
fn mixed(number: u64) -> u64 {
    let mut z = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

/// The seed of a run that names none. It follows from the run's id, so that the same run sent twice is
/// the same, and a second run "to be sure" plays other openings. It has 32 bits: a person can type it.
#[must_use]
pub fn seed_of(run: &RunId) -> u64 {
    // FNV-1a.
    let hash = run.as_str().bytes().fold(0xCBF2_9CE4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3)
    });
    mixed(hash) >> 32
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_seed_shuffles_the_whole_list() {
        for available in [1, 2, 3, 4, 5, 18, 324, 1_000, 4_097] {
            for seed in [0, 1, 7, u64::MAX] {
                let indices = 0..u32::try_from(available).unwrap();
                let places: BTreeSet<u64> =
                    indices.map(|index| place(seed, index, available)).collect();
                assert_eq!(places.len() as u64, available, "seed {seed}: a place came twice");
                assert!(places.last().is_some_and(|last| *last < available));
            }
        }
    }

    #[test]
    fn seeds_differ_in_their_openings_and_in_their_order() {
        let available = quiet::available(8);
        let of = |seed: u64| (0..2_000).map(move |index| place(seed, index, available));
        let first: BTreeSet<u64> = of(1).collect();
        assert_eq!(first.len(), 2_000);
        let shared = of(2).filter(|place| first.contains(place)).count();
        assert!(shared < 10, "{shared} of 2,000 openings are those of another seed");
        let short = |seed: u64| (0..18).map(|index| place(seed, index, 18)).collect::<Vec<_>>();
        assert_ne!(short(1), short(2));
    }

    #[test]
    fn places_never_change() {
        // After an update, a running run must continue with the same openings.
        let places = [0, 1, 2].map(|index| place(1, index, quiet::available(8)));
        assert_eq!(places, [2_902_611, 186_391, 2_383_348]);
    }

    #[test]
    fn what_is_impossible_has_an_end_too() {
        assert_eq!(place(1, 5, 0), 0);
        assert_eq!(place(1, 9, 4), place(1, 1, 4));
        assert!(place(1, 5, u64::MAX) < u64::MAX);
    }

    #[test]
    fn a_run_without_a_seed_has_one_of_its_own() {
        let seed = |id: &str| seed_of(&id.parse().unwrap());
        assert_eq!(seed("nightly-1"), seed("nightly-1"));
        assert_ne!(seed("nightly-1"), seed("nightly-2"));
        assert!(seed("nightly-1") <= u64::from(u32::MAX));
    }
}
