//! Two members compare their lists, and each learns the news that gossip did not bring.
//!
//! Example: a sends 128 digests, one for each part of its list. b finds that part 7 differs, and replies with its members
//! in that part. a takes the news. If the part still differs, a sends its own members in it.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use foca::State;

use super::call::PARTS;
use super::codec::{Entry, MEMBERS_MAX};
use super::identity::Identity;

fn part_of(member: &Entry) -> usize {
    usize::from(member.id().key().to_le_bytes()[0]) % PARTS
}

/// Failed members do not count, since each member forgets them at another time.
pub(super) fn digests<'a>(members: impl Iterator<Item = &'a Entry>) -> Vec<u64> {
    let mut digests = vec![0; PARTS];
    for member in members.filter(|member| member.state() != State::Down) {
        digests[part_of(member)] ^= member.id().digest(u64::from(member.state() == State::Suspect));
    }
    digests
}

/// The members in the parts whose digests differ.
pub(super) fn differing<'a>(
    members: impl Iterator<Item = &'a Entry>,
    own: &[u64],
    other: &[u64],
) -> Vec<Entry> {
    members
        .filter(|member| own.get(part_of(member)) != other.get(part_of(member)))
        .cloned()
        .collect()
}

/// The lessons of another member's list.
#[derive(Debug, Default)]
pub(super) struct News {
    /// Entries to take as they are.
    pub(super) believed: Vec<Entry>,
    /// Members that only the other list calls suspected or failed. They must prove that they are alive. To believe the other
    /// list would be wrong: after a partition, each side calls all of the other side failed.
    pub(super) doubted: Vec<Entry>,
}

pub(super) fn news<'a>(
    own: &Identity,
    known: impl Iterator<Item = &'a Entry>,
    other: Vec<Entry>,
) -> News {
    let known: BTreeMap<u64, &Entry> = known.map(|member| (member.id().key(), member)).collect();
    let mut room = MEMBERS_MAX.saturating_sub(known.len());
    let mut news = News::default();
    for member in other {
        let is_news = match known.get(&member.id().key()) {
            _ if member.id().key() == own.key() => {
                member.id() == own && member.state() != State::Alive
            }
            // A failed member would otherwise go from list to list for ever.
            None if member.state() == State::Down || room == 0 => false,
            None => {
                room -= 1;
                true
            }
            Some(held) if held.id() != member.id() => member.id() > held.id(),
            Some(held) if held.state() == State::Down => false,
            // That suspicion was refuted.
            Some(held)
                if member.state() == State::Suspect
                    && member.incarnation() < held.incarnation() =>
            {
                false
            }
            Some(held) if member.state() == State::Alive => {
                member.incarnation() > held.incarnation()
            }
            Some(held) => {
                let incarnation = held.incarnation().max(member.incarnation());
                news.doubted.push(Entry::new(held.id().clone(), incarnation, State::Suspect));
                false
            }
        };
        if is_news {
            news.believed.push(member);
        }
    }
    news
}
