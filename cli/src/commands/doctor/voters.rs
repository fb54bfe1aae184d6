//! Says what the loss of each voter would cost.

use ringrift_wire::doctor::{Finding, Topic};
use ringrift_wire::status::{ClusterMembers, Part, PeerState};

/// One finding for each living voter. `has_backup` tells whether the store has one.
pub(super) fn losses(cluster: &ClusterMembers, has_backup: bool) -> Vec<Finding> {
    let count = cluster.members.iter().filter(|member| member.part != Part::Learner).count();
    let living = cluster.members.iter().filter(|member| member.state == PeerState::Alive);
    let (learners, voters): (Vec<_>, Vec<_>) =
        living.partition(|member| member.part == Part::Learner);
    let spare = learners.first().map(|learner| learner.node_id.as_str());
    let loss = loss(count, voters.len(), spare, has_backup);
    voters.iter().map(|voter| loss.clone().on(&voter.node_id)).collect()
}

fn loss(voters: usize, living: usize, learner: Option<&str>, has_backup: bool) -> Finding {
    const STOPS: &str = "its loss would stop the queue";
    if voters == 1 {
        let recovery = match learner {
            Some(learner) => format!("until you restore it from {learner}"),
            None if has_backup => "until you restore the last backup from the store".to_owned(),
            None => "and lose all runs and results that you have not backed up".to_owned(),
        };
        Topic::Agents.ok(format!("the only voter; {STOPS}, {recovery}"))
    } else if living > voters / 2 + 1 {
        Topic::Agents.ok("a voter; its loss would pause the queue for at most an election")
    } else if living < voters {
        let message = format!("one of {living} living voters of {voters}; {STOPS}");
        Topic::Agents.warning(message, "start the missing voters, or another agent in their place")
    } else {
        let message = format!("one of two voters; {STOPS}");
        Topic::Agents
            .warning(message, "join a third lasting machine, or `ringrift cluster remove` one")
    }
}

#[cfg(test)]
mod tests {
    use ringrift_wire::doctor::Grade;

    use super::*;

    #[test]
    fn a_loss_that_stops_more_than_one_voter_is_a_warning() {
        for (voters, living, learner, has_backup, grade, words) in [
            (1, 1, None, false, Grade::Ok, "lose all runs"),
            (1, 1, None, true, Grade::Ok, "from the store"),
            (1, 1, Some("box"), true, Grade::Ok, "restore it from box"),
            (2, 2, None, false, Grade::Warning, "one of two voters"),
            (3, 3, None, false, Grade::Ok, "an election"),
            (3, 2, Some("box"), false, Grade::Warning, "2 living voters of 3"),
            (4, 4, None, false, Grade::Ok, "an election"),
            (5, 4, None, false, Grade::Ok, "an election"),
            (5, 3, None, false, Grade::Warning, "stop the queue"),
        ] {
            let found = loss(voters, living, learner, has_backup);
            assert!(found.status == grade && found.message.contains(words), "{found:?}");
        }
    }
}
