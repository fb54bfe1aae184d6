//! Decides whether one more agent gets a copy of the log.

use ringrift_core::id::ZoneName;

use super::{MemberHealth, Rules, Tenure};

/// Number of learners that a cluster keeps ready to replace dead voters. Each costs the leader as much
/// bandwidth as a voter, so every further agent is a client.
pub const WARM_LEARNERS_MAX: usize = 2;

/// Whether there is a free place. The places of missing voters are kept for lasting agents.
#[must_use]
pub const fn has_room(tenure: Tenure, voters: usize, learners: usize, wanted: usize) -> bool {
    match tenure {
        Tenure::Lasting => voters + learners < wanted + WARM_LEARNERS_MAX,
        Tenure::Temporary => learners < WARM_LEARNERS_MAX,
        Tenure::Leaving => false,
    }
}

/// The learner that makes room for a candidate: one that is lost, ends sooner, or is in the wrong zone to
/// replace a dead voter.
#[must_use]
pub fn displaced<'a>(
    rules: &Rules,
    members: &'a [MemberHealth],
    tenure: Tenure,
    zone: Option<&ZoneName>,
) -> Option<&'a MemberHealth> {
    let silence = rules.silence.unwrap_or(Rules::SILENCE_DEFAULT);
    let is_lost = |it: &MemberHealth| it.failed_for >= Some(silence) && it.silent_for >= silence;
    let learners = || members.iter().filter(|it| !it.votes && tenure != Tenure::Leaving);
    let living = || members.iter().filter(|it| it.failed_for.is_none());
    let lacks_voter = members.iter().any(|it| it.votes && it.failed_for.is_some());
    let is_crowded = |learner: &MemberHealth| {
        learner.zone.is_none() || living().any(|it| it.votes && it.zone == learner.zone)
    };
    learners().find(|it| is_lost(it)).or_else(|| {
        // A learner in a free zone may be the only one that can replace the dead voter.
        let last =
            learners().filter(|it| !lacks_voter || is_crowded(it)).max_by_key(|it| it.tenure)?;
        let adds_zone = zone.is_some() && living().all(|it| it.zone.as_ref() != zone);
        (tenure < last.tenure || lacks_voter && adds_zone).then_some(last)
    })
}
