//! Decides which members of the log vote: when a learner replaces a dead voter, and when a learner
//! becomes a further voter because there are too few.
//!
//! Example: voters a, b and c, learner d. Machine c fails. After a minute without a word from c, in
//! gossip and in the log, [`decide`] returns [`Decision::Replace`] with c and d, if a and b are
//! well and d has nearly all of the log. Until then it returns [`Decision::Wait`] with the
//! [`Obstacle`], which people can read. [`Watch`] remembers for how long each member has been dead
//! or close behind.
//!
//! Members change by one committed change at a time, and only while a majority is well. Machines with
//! a known end give their votes up: see [`Tenure`].
//!
//! **Zones.** Members may name a zone: machines that fail together. A replacement must not make the
//! spread worse. Example: voters in zones x, y and z, and the one in z dies. A learner in z may
//! replace it. A learner in x may not, because x would then hold two voters that fail together.
//! - A member without a zone could be in any zone, so it is counted in the fullest one.
//! - When no voter names a zone, no replacement makes the spread worse.
//! - For a further voter the zone is only a preference: one more voter is one more that
//!   can be lost, whatever its zone.

mod obstacle;
mod tenure;
mod vacancy;
mod watch;

#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

pub use obstacle::Obstacle;
use ringrift_core::id::{NodeId, ZoneName};
use ringrift_core::time::Span;
pub use tenure::{Tenure, may_vote, needs_partner};
pub use vacancy::{WARM_LEARNERS_MAX, displaced, has_room};
pub use watch::{MemberSample, Watch};

/// How careful the leader is. The defaults suit a cluster without an operator on duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rules {
    /// A voter is replaced after this silence, in gossip and in the log. `None` turns replacement
    /// off.
    pub silence: Option<Span>,
    /// A learner must be close behind for this time before it gets a vote.
    pub warm_for: Span,
    /// A member that lacks fewer entries than this is close behind.
    pub warm_entries: u64,
    /// A member is well when its last acknowledgement is younger than this.
    pub contact: Span,
}

impl Rules {
    /// The default of [`Rules::silence`].
    pub const SILENCE_DEFAULT: Span = Span::seconds(60);

    /// Whether a member is close behind and has acknowledged an append just now.
    #[must_use]
    pub fn is_well(&self, silent_for: Option<Span>, behind: Option<u64>) -> bool {
        let close = behind.is_some_and(|behind| behind < self.warm_entries);
        close && silent_for.is_some_and(|silent_for| silent_for < self.contact)
    }
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            silence: Some(Self::SILENCE_DEFAULT),
            warm_for: Span::seconds(10),
            warm_entries: 1_000,
            contact: Span::seconds(1),
        }
    }
}

/// Whether the members are being changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// No change is under way.
    None,
    /// A change is under way.
    UnderWay,
    /// An earlier leader began a change and did not finish it.
    Halfway,
}

/// A member as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberHealth {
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
    /// For how long gossip has called it failed or has not known it; `None` while it is alive.
    pub failed_for: Option<Span>,
    /// Time since it acknowledged an append, or since the leader began to lead. Zero for the
    /// leader.
    pub silent_for: Span,
    /// Entries that it lacks; `None` when that is not known.
    pub behind: Option<u64>,
    /// For how long it has been close behind; zero when it is not.
    pub warm_for: Span,
}

impl MemberHealth {
    fn is_well(&self, rules: &Rules) -> bool {
        rules.is_well(Some(self.silent_for), self.behind)
    }

    fn is_ready(&self, rules: &Rules) -> bool {
        self.failed_for.is_none() && self.is_well(rules) && self.warm_for >= rules.warm_for
    }
}

/// The members as the leader sees them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderView {
    /// Raft id of the leader.
    pub leader: u64,
    /// Wanted number of voters.
    pub voters_wanted: usize,
    /// Whether the members are being changed.
    pub change: Change,
    /// All members.
    pub members: Vec<MemberHealth>,
}

/// The leader's next action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Do nothing: the voters are as wanted, or no learner can be added.
    Rest,
    /// Do nothing yet: a voter seems dead, and an obstacle prevents its replacement.
    Wait {
        /// The voter.
        dead: NodeId,
        /// The obstacle.
        obstacle: Obstacle,
    },
    /// Replace a voter by a learner, both by raft id.
    Replace {
        /// The voter.
        dead: u64,
        /// The learner.
        by: u64,
    },
    /// Give a learner a vote, since there are too few.
    Promote {
        /// Its raft id.
        learner: u64,
    },
    /// Make a voter a learner.
    Demote {
        /// The voter.
        voter: u64,
        /// The learner that gets its vote in the same change.
        successor: Option<u64>,
    },
    /// Transfer leadership, so that the next leader can demote this one.
    Transfer {
        /// The next leader.
        to: NodeId,
    },
    /// Remove a learner that has left for good.
    Dismiss {
        /// Its raft id.
        learner: u64,
    },
    /// Finish the change that an earlier leader began.
    Finish,
}

/// Decides what the leader does about the voters.
#[must_use]
pub fn decide(rules: &Rules, view: &LeaderView) -> Decision {
    let repair = repair(rules, view);
    let is_free = matches!(repair, Decision::Rest | Decision::Wait { .. });
    if is_free && view.change == Change::None {
        return tenure::next_step(rules, view).unwrap_or(repair);
    }
    repair
}

/// The step towards the wanted number of living voters.
fn repair(rules: &Rules, view: &LeaderView) -> Decision {
    match (view.change, longest_dead(view)) {
        (Change::Halfway, _) => Decision::Finish,
        (Change::UnderWay, None) => Decision::Rest,
        (Change::None, None) => grow(rules, view),
        (Change::UnderWay | Change::None, Some(dead)) => match replace(rules, view, dead) {
            Ok(by) => Decision::Replace { dead: dead.raft_id, by },
            Err(obstacle) => Decision::Wait { dead: dead.node_id.clone(), obstacle },
        },
    }
}

/// Checks whether an operator may remove a voter. `staying` has the other voters: for each of them
/// the time since its last acknowledgement and the entries that it lacks, if they are known.
///
/// A majority of the others must be well, because from then on they commit entries without the
/// removed one. If they could not, no entry would be committed any more, not even one that adds a
/// voter.
///
/// # Errors
/// [`Obstacle::NoMajority`].
pub fn spare(
    rules: &Rules,
    staying: impl Iterator<Item = (Option<Span>, Option<u64>)>,
) -> Result<(), Obstacle> {
    let mut count = 0_usize;
    let mut well = 0_usize;
    for (silent_for, behind) in staying {
        count += 1;
        well += usize::from(rules.is_well(silent_for, behind));
    }
    let majority = count / 2 + 1;
    if well < majority { Err(Obstacle::NoMajority { well, majority }) } else { Ok(()) }
}

fn voters(view: &LeaderView) -> impl Iterator<Item = &MemberHealth> {
    view.members.iter().filter(|member| member.votes)
}

/// The failed voter with the longest silence.
fn longest_dead(view: &LeaderView) -> Option<&MemberHealth> {
    voters(view)
        .filter(|voter| voter.raft_id != view.leader && voter.failed_for.is_some())
        .max_by_key(|voter| (voter.silent_for, core::cmp::Reverse(voter.raft_id)))
}

/// The learner that takes the place of the dead voter, or the obstacle.
fn replace(rules: &Rules, view: &LeaderView, dead: &MemberHealth) -> Result<u64, Obstacle> {
    let needed = rules.silence.ok_or(Obstacle::Off)?;
    let failed_for = dead.failed_for.unwrap_or_default();
    if failed_for < needed {
        return Err(Obstacle::JustFailed { failed_for, needed });
    }
    if dead.silent_for < needed {
        return Err(Obstacle::JustHeard { silent_for: dead.silent_for, needed });
    }
    if view.change == Change::UnderWay {
        return Err(Obstacle::UnderWay);
    }
    let count = voters(view).count();
    let well = staying(view, Some(dead)).filter(|voter| voter.is_well(rules)).count();
    let majority = count / 2 + 1;
    // A replacement keeps the number of voters. One or two voters have no majority without the dead
    // one.
    if count < 3 || well < majority {
        return Err(Obstacle::NoMajority { well, majority });
    }
    // Even a temporary voter is better than a dead one.
    ready_learner(rules, view, Some(dead), |tenure| tenure != Tenure::Leaving)
}

/// The voters without the one that is about to lose its vote.
fn staying<'a>(
    view: &'a LeaderView,
    leaving: Option<&MemberHealth>,
) -> impl Iterator<Item = &'a MemberHealth> + use<'a> {
    let leaving = leaving.map(|leaving| leaving.raft_id);
    voters(view).filter(move |voter| Some(voter.raft_id) != leaving)
}

/// Counts these voters by zone, and those without a zone.
fn by_zone<'a>(
    voters: impl Iterator<Item = &'a MemberHealth>,
) -> (BTreeMap<&'a ZoneName, usize>, usize) {
    let mut counts = BTreeMap::new();
    let mut unsaid = 0;
    for voter in voters {
        match &voter.zone {
            Some(zone) => *counts.entry(zone).or_default() += 1,
            None => unsaid += 1,
        }
    }
    (counts, unsaid)
}

/// How many of these voters may fail together: those of the fullest zone, and all without a zone,
/// because they may be in the fullest one.
fn together<'a>(voters: impl Iterator<Item = &'a MemberHealth>) -> usize {
    let (counts, unsaid) = by_zone(voters);
    counts.into_values().max().unwrap_or(0) + unsaid
}

/// The obstacle if more voters could fail together once the learner has replaced the voter.
fn worse_spread(
    view: &LeaderView,
    leaving: &MemberHealth,
    learner: &MemberHealth,
) -> Option<Obstacle> {
    let replaced = staying(view, Some(leaving)).chain(core::iter::once(learner));
    let before = together(voters(view));
    let after = together(replaced);
    let worse = || Obstacle::WorseSpread {
        learner: learner.node_id.clone(),
        zone: learner.zone.clone(),
        before,
        after,
    };
    (after > before).then(worse)
}

/// How many voters are in the zone of a member, without the one that is about to lose its vote. A
/// member without a zone is counted in the fullest one.
fn crowd(view: &LeaderView, leaving: Option<&MemberHealth>, zone: Option<&ZoneName>) -> usize {
    let (counts, _) = by_zone(staying(view, leaving));
    match zone {
        Some(zone) => counts.get(zone).copied().unwrap_or(0),
        None => counts.into_values().max().unwrap_or(0),
    }
}

/// The learner that gets a vote: in the place of `leaving`, or as a further voter.
fn ready_learner(
    rules: &Rules,
    view: &LeaderView,
    leaving: Option<&MemberHealth>,
    is_eligible: impl Fn(Tenure) -> bool,
) -> Result<u64, Obstacle> {
    let learners = view.members.iter().filter(|it| !it.votes && is_eligible(it.tenure));
    let worse = |learner| leaving.and_then(|leaving| worse_spread(view, leaving, learner));
    let nearest = learners.filter(|learner| learner.failed_for.is_none()).min_by_key(|learner| {
        // Prefer, in this order: does not make the spread worse; is ready; lasts; has the fewest
        // voters in its zone; lacks the fewest entries.
        let crowd = crowd(view, leaving, learner.zone.as_ref());
        let behind = learner.behind.unwrap_or(u64::MAX);
        let unfit = (worse(learner).is_some(), !learner.is_ready(rules));
        (unfit, learner.tenure, crowd, behind, learner.raft_id)
    });
    let Some(nearest) = nearest else {
        return Err(Obstacle::NoLearner);
    };
    match worse(nearest) {
        Some(obstacle) => Err(obstacle),
        None if nearest.is_ready(rules) => Ok(nearest.raft_id),
        None => Err(Obstacle::LearnerBehind {
            learner: nearest.node_id.clone(),
            behind: nearest.behind,
            warm_for: nearest.warm_for,
            needed: rules.warm_for,
        }),
    }
}

/// Gives a learner a vote while there are too few voters and all voters are well.
fn grow(rules: &Rules, view: &LeaderView) -> Decision {
    let all_well = voters(view).all(|voter| voter.is_well(rules));
    if voters(view).count() >= view.voters_wanted || !all_well {
        return Decision::Rest;
    }
    let tenures = Vec::from_iter(voters(view).map(|voter| voter.tenure));
    let fits = |tenure| may_vote(tenure, tenures.iter().copied());
    let learners = view.members.iter().filter(|member| !member.votes && member.is_ready(rules));
    let has_pair = learners.filter(|learner| fits(learner.tenure)).count() >= 2;
    let is_eligible = |tenure| fits(tenure) && (has_pair || !needs_partner(tenure, &tenures));
    match ready_learner(rules, view, None, is_eligible) {
        Ok(learner) => Decision::Promote { learner },
        Err(_nobody_ready) => Decision::Rest,
    }
}
