//! Remembers for how long each member has been dead or close behind.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use ringrift_core::id::{NodeId, ZoneName};
use ringrift_core::time::Span;

use crate::voters::{MemberHealth, Rules, Tenure};

/// A member as the leader sees it at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSample {
    /// Its raft id.
    pub raft_id: u64,
    /// Its name.
    pub node_id: NodeId,
    /// Its zone, if it names one.
    pub zone: Option<ZoneName>,
    /// Whether it votes.
    pub votes: bool,
    /// How long it expects to stay.
    pub tenure: Tenure,
    /// Whether gossip calls it alive or suspected. A member that gossip does not know counts as
    /// failed: after a restart, gossip does not know the members that died before.
    pub lives: bool,
    /// Time since it acknowledged an append; `None` when it has not under this leader.
    pub silent_for: Option<Span>,
    /// Entries that it lacks; `None` when that is not known.
    pub behind: Option<u64>,
}

/// The memory of one leader. A new leader begins with an empty one.
#[derive(Debug, Clone, Default)]
pub struct Watch {
    since: Option<Span>,
    members: BTreeMap<u64, Marks>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Marks {
    failed_since: Option<Span>,
    warm_since: Option<Span>,
}

impl Watch {
    /// Records the members at `now`, the time since the agent started, and adds for how long each has been
    /// in its state. Members that are missing in `looks` are forgotten.
    pub fn look(
        &mut self,
        rules: &Rules,
        now: Span,
        looks: Vec<MemberSample>,
    ) -> Vec<MemberHealth> {
        let begun = *self.since.get_or_insert(now);
        let mut marks = core::mem::take(&mut self.members);
        let mut members = Vec::with_capacity(looks.len());
        for look in looks {
            let mut mark = marks.remove(&look.raft_id).unwrap_or_default();
            let close = look.behind.is_some_and(|behind| behind < rules.warm_entries);
            keep(&mut mark.failed_since, !look.lives, now);
            keep(&mut mark.warm_since, close && look.lives, now);
            self.members.insert(look.raft_id, mark);
            let MemberSample {
                raft_id,
                node_id,
                zone,
                votes,
                tenure,
                lives: _,
                silent_for,
                behind,
            } = look;
            members.push(MemberHealth {
                raft_id,
                node_id,
                zone,
                votes,
                tenure,
                failed_for: mark.failed_since.map(|since| between(since, now)),
                silent_for: silent_for.unwrap_or_else(|| between(begun, now)),
                behind,
                warm_for: mark.warm_since.map_or(Span(0), |since| between(since, now)),
            });
        }
        members
    }
}

/// Keeps the time at which a state began, and forgets it when the state ends.
fn keep(since: &mut Option<Span>, holds: bool, now: Span) {
    *since = holds.then(|| since.unwrap_or(now));
}

const fn between(since: Span, now: Span) -> Span {
    Span(now.0.saturating_sub(since.0))
}
