//! Keeps the majority off machines with a known end.
//!
//! Example: a rented machine founds a cluster, and a laptop joins. The rented one transfers leadership and
//! becomes a learner, so the laptop still has a majority when it is alone.

use super::{
    Decision, LeaderView, MemberHealth, Rules, longest_dead, ready_learner, spare, staying, voters,
};

/// How long an agent expects to stay, longest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tenure {
    /// It knows of no end.
    #[default]
    Lasting,
    /// It ends at a set time, or when it is idle.
    Temporary,
    /// It is about to leave for good.
    Leaving,
}

/// Whether a member may become a further voter beside these.
pub fn may_vote(tenure: Tenure, mut voters: impl Iterator<Item = Tenure>) -> bool {
    tenure != Tenure::Leaving && voters.all(|voter| tenure <= voter)
}

/// Whether a member may vote only together with a further one, since two voters stop when either fails. That does not hold
/// for one that stays longer than the only voter, and so takes its place.
#[must_use]
pub fn needs_partner(tenure: Tenure, voters: &[Tenure]) -> bool {
    matches!(voters, [only] if *only <= tenure)
}

/// The next change that the members' tenures call for.
pub(super) fn next_step(rules: &Rules, view: &LeaderView) -> Option<Decision> {
    let due = voters(view).filter(|voter| must_give_up(rules, view, voter));
    // The leader goes last: the next one first has to learn the tenures.
    let steps = due.filter_map(|voter| {
        let order = (voter.tenure != Tenure::Leaving, voter.raft_id == view.leader);
        Some((order, give_up(rules, view, voter)?))
    });
    steps.min_by_key(|(order, _)| *order).map(|(_, step)| step).or_else(|| {
        let mut gone = view.members.iter().filter(|it| it.failed_for.is_some());
        let left = gone.find(|it| !it.votes && it.tenure == Tenure::Leaving)?;
        Some(Decision::Dismiss { learner: left.raft_id })
    })
}

fn must_give_up(rules: &Rules, view: &LeaderView, voter: &MemberHealth) -> bool {
    match voter.tenure {
        Tenure::Lasting => false,
        Tenure::Leaving => true,
        // While a voter is dead, the majority needs the living ones.
        Tenure::Temporary if longest_dead(view).is_some() => false,
        Tenure::Temporary => {
            let lasting = || voters(view).filter(|it| it.tenure == Tenure::Lasting);
            let count = voters(view).count();
            // Beside a lasting majority it fills a seat that would be empty, and its end stops no work.
            let is_harmless = lasting().count() > count / 2 && count <= view.voters_wanted;
            successor(rules, view, voter).is_some()
                || !is_harmless && lasting().any(|it| it.is_ready(rules))
        }
    }
}

/// A ready learner that stays longer than the voter, and may vote beside the others.
fn successor(rules: &Rules, view: &LeaderView, voter: &MemberHealth) -> Option<u64> {
    let others =
        || staying(view, Some(voter)).filter(|it| it.failed_for.is_none()).map(|it| it.tenure);
    let is_eligible = |tenure| tenure < voter.tenure && may_vote(tenure, others());
    ready_learner(rules, view, Some(voter), is_eligible).ok()
}

/// The next step by which a voter loses its vote; `None` while the others could not go on without it.
fn give_up(rules: &Rules, view: &LeaderView, voter: &MemberHealth) -> Option<Decision> {
    let has_majority_without = |left_out: Option<&MemberHealth>| {
        spare(rules, staying(view, left_out).map(|other| (Some(other.silent_for), other.behind)))
            .is_ok()
    };
    if !has_majority_without(None) {
        return None;
    }
    let successor = successor(rules, view, voter);
    if voter.raft_id == view.leader {
        let heirs =
            voters(view).filter(|other| other.tenure < voter.tenure && other.failed_for.is_none());
        return match heirs.min_by_key(|heir| (!heir.is_ready(rules), heir.tenure, heir.behind)) {
            Some(heir) => {
                heir.is_ready(rules).then(|| Decision::Transfer { to: heir.node_id.clone() })
            }
            None => successor.map(|learner| Decision::Promote { learner }),
        };
    }
    let has_too_many_voters = voters(view).count() > view.voters_wanted;
    let successor = if has_too_many_voters { None } else { successor };
    if successor.is_some() || has_majority_without(Some(voter)) {
        return Some(Decision::Demote { voter: voter.raft_id, successor });
    }
    // This is the last chance to commit a change, so the dead voter loses its vote first.
    let dead = longest_dead(view).filter(|dead| has_majority_without(Some(dead)))?;
    Some(Decision::Demote { voter: dead.raft_id, successor: None })
}
