//! Decides whether the voters' disks have room for new work.
//!
//! Every log entry goes to the disk of every voter, and the end of an item is an entry too. If new
//! work filled the disks, no entry could be committed, and work could not even end. So new work is
//! refused as soon as the voters whose disks have room are no majority.
//!
//! Example: of three voters one disk is nearly full. The other two are a majority, so new work is
//! accepted. When a second disk is nearly full, it is refused.
//!
//! This is about all voters. In addition, a leader refuses new work when its own disk is nearly
//! full.

use alloc::collections::BTreeSet;

use ringrift_core::time::Span;

/// A voter's report on its disk counts for this time. A healthy voter reports several times a
/// second.
pub const WORD_FRESH: Span = Span::seconds(5);

/// The state of a voter's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disk {
    /// It has room for new work.
    Roomy,
    /// It is nearly full.
    Low {
        /// Bytes that are left.
        free_bytes: u64,
    },
    /// There is no recent report, so the voter cannot be counted on.
    Unknown,
}

impl Disk {
    /// Reads a voter's last report: `low` has the free bytes if the disk is nearly full, and `age`
    /// is the time since the report.
    #[must_use]
    pub fn said(low: Option<u64>, age: Span) -> Self {
        match low {
            _ if age >= WORD_FRESH => Self::Unknown,
            Some(free_bytes) => Self::Low { free_bytes },
            None => Self::Roomy,
        }
    }
}

/// Too few voters have room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shortage {
    /// Voters with room.
    pub roomy: usize,
    /// Voters that must have room.
    pub needed: usize,
    /// All voters.
    pub voters: usize,
}

/// Checks whether new work may be accepted. While the voters change there are two sets of them, and
/// each set needs a majority with room. If no disk is low, this accepts: whether enough voters are
/// alive is for Raft to say.
///
/// # Errors
/// The first set of voters in which a disk is low and the voters with room are no majority.
pub fn admit<'a>(
    configurations: impl IntoIterator<Item = &'a BTreeSet<u64>>,
    disk: impl Fn(u64) -> Disk,
) -> Result<(), Shortage> {
    for voters in configurations {
        let count =
            |wanted: fn(Disk) -> bool| voters.iter().filter(|it| wanted(disk(**it))).count();
        let roomy = count(|disk| disk == Disk::Roomy);
        let low = count(|disk| matches!(disk, Disk::Low { .. }));
        let needed = voters.len() / 2 + 1;
        if low > 0 && roomy < needed {
            return Err(Shortage { roomy, needed, voters: voters.len() });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter a voter: room, low, unknown.
    fn of(voters: &str) -> Result<(), (usize, usize)> {
        let disks: Vec<Disk> = voters.chars().map(disk).collect();
        let set = (0..disks.len() as u64).collect();
        let known = |id: u64| disks[usize::try_from(id).expect("few")];
        admit([&set], known).map_err(|shortage| {
            assert_eq!(shortage.voters, disks.len());
            (shortage.roomy, shortage.needed)
        })
    }

    fn disk(letter: char) -> Disk {
        match letter {
            'r' => Disk::Roomy,
            'l' => Disk::Low { free_bytes: 7 },
            _ => Disk::Unknown,
        }
    }

    #[test]
    fn new_work_needs_room_on_a_majority_once_a_disk_is_low() {
        for voters in ["r", "rr", "rrr", "rrl", "rrrll", "rrrlu", "rrlr", "rru", ""] {
            assert_eq!(of(voters), Ok(()), "{voters}");
        }
        for (voters, roomy, needed) in [
            ("l", 0, 1),
            ("rl", 1, 2),
            ("rll", 1, 2),
            ("lll", 0, 2),
            ("rrll", 2, 3),
            ("rrlll", 2, 3),
            // With one that is lost the low one is needed.
            ("rlu", 1, 2),
            ("rrluu", 2, 3),
        ] {
            assert_eq!(of(voters), Err((roomy, needed)), "{voters}");
        }
    }

    #[test]
    fn without_a_low_disk_it_is_for_raft_to_say_who_is_a_majority() {
        for voters in ["u", "ruu", "uuu", "rruuu"] {
            assert_eq!(of(voters), Ok(()), "{voters}");
        }
    }

    #[test]
    fn while_the_voters_change_both_sets_need_a_majority_with_room() {
        let old = BTreeSet::from([1, 2, 3]);
        let new = BTreeSet::from([1, 2, 4]);
        let low =
            |lows: &'static [u64]| move |id: u64| disk(if lows.contains(&id) { 'l' } else { 'r' });
        assert_eq!(admit([&old, &new], low(&[3, 4])), Ok(()));
        let short = Err(Shortage { roomy: 1, needed: 2, voters: 3 });
        assert_eq!(admit([&old, &new], low(&[2, 4])), short);
        assert_eq!(admit([&old, &new], low(&[2, 3])), short);
        assert_eq!(admit([&old], low(&[2, 4])), Ok(()));
    }

    #[test]
    fn a_word_counts_while_it_is_fresh() {
        let fresh = Span(WORD_FRESH.0 - 1);
        assert_eq!(Disk::said(None, fresh), Disk::Roomy);
        assert_eq!(Disk::said(Some(0), fresh), Disk::Low { free_bytes: 0 });
        assert_eq!(Disk::said(None, WORD_FRESH), Disk::Unknown);
        assert_eq!(Disk::said(Some(0), WORD_FRESH), Disk::Unknown);
    }
}
