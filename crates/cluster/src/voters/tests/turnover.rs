//! Sequences of decisions, each checked for a majority before and after it.

use rand::SeedableRng as _;

use super::*;

/// One letter a member: lasting, temporary, going or dead; capitals vote. The first one leads.
fn fleet(letters: &str, voters_wanted: usize) -> LeaderView {
    let members = letters.chars().zip(1..).map(|(letter, raft_id)| {
        let it = member(raft_id, letter.is_uppercase());
        match letter.to_ascii_lowercase() {
            't' => MemberHealth { tenure: Tenure::Temporary, ..it },
            'g' => MemberHealth { tenure: Tenure::Leaving, ..it },
            'd' => MemberHealth { failed_for: Some(Span(99_000)), silent_for: Span(99_000), ..it },
            _ => it,
        }
    });
    LeaderView { leader: 1, voters_wanted, change: Change::None, members: members.collect() }
}

fn has_majority(view: &LeaderView) -> bool {
    voters(view).filter(|it| it.silent_for == Span(0)).count() * 2 > voters(view).count()
}

/// Carries out one decision. Returns false if there is none.
fn step(view: &mut LeaderView) -> bool {
    let (removed, demoted, promoted) = match decide(&Rules::default(), view) {
        Decision::Rest | Decision::Wait { .. } | Decision::Finish => return false,
        Decision::Replace { dead, by } => (Some(dead), None, Some(by)),
        Decision::Promote { learner } => (None, None, Some(learner)),
        Decision::Demote { voter, successor } => (None, Some(voter), successor),
        Decision::Dismiss { learner } => (Some(learner), None, None),
        Decision::Transfer { to } => {
            let heir = voters(view).find(|it| it.node_id == to).unwrap().raft_id;
            view.leader = heir;
            return true;
        }
    };
    assert!(has_majority(view), "before: {view:?}");
    view.members.retain(|it| Some(it.raft_id) != removed);
    for it in &mut view.members {
        it.votes = Some(it.raft_id) == promoted || it.votes && Some(it.raft_id) != demoted;
    }
    assert!(has_majority(view), "after: {view:?}");
    assert!(voters(view).any(|it| it.raft_id == view.leader), "{view:?}");
    true
}

fn settled(letters: &str, wanted: usize) -> LeaderView {
    let mut view = fleet(letters, wanted);
    assert!((0..20).any(|_| !step(&mut view)), "{letters} with {wanted} voters never settles");
    view
}

#[test]
fn votes_go_to_the_members_that_stay_longest() {
    for (letters, wanted, expected) in [
        ("Ltt", 3, &[1][..]),
        ("Ll", 3, &[1]),
        ("Llt", 3, &[1]),
        ("Lld", 3, &[1]),
        ("Lll", 3, &[1, 2, 3]),
        ("LL", 3, &[1, 2]),
        ("Tt", 3, &[1]),
        ("Tl", 3, &[2]),
        ("Gl", 3, &[2]),
        ("Gt", 3, &[2]),
        ("LLt", 3, &[1, 2]),
        ("Ttt", 3, &[1, 2, 3]),
        ("TTTl", 3, &[4]),
        ("Tl", 1, &[2]),
        ("LLDt", 3, &[1, 2, 4]),
        ("LLDtl", 3, &[1, 2, 5]),
        ("LLTl", 3, &[1, 2, 4]),
        ("GLLl", 3, &[2, 3, 4]),
        ("GGL", 3, &[3]),
        ("GGG", 3, &[1]),
        ("Gt", 1, &[2]),
        ("LGD", 3, &[1]),
        ("LGDDD", 5, &[1, 2, 3, 4, 5]),
    ] {
        let found: Vec<_> = voters(&settled(letters, wanted)).map(|it| it.raft_id).collect();
        assert_eq!(found, expected, "{letters}");
    }
}

#[test]
fn every_fleet_of_five_settles_and_lets_its_leavers_go() {
    for (leader, wanted) in ['L', 'T', 'G'].into_iter().flat_map(|it| [(it, 1), (it, 3), (it, 5)]) {
        for digits in 0..8_usize.pow(4) {
            let others = (0..4).map(|at| char::from(b"LTGDltgd"[(digits >> (3 * at)) & 7]));
            let letters: String = core::iter::once(leader).chain(others).collect();
            let view = settled(&letters, wanted);
            if has_majority(&view) && letters.contains(['L', 'T', 'l', 't']) {
                assert!(voters(&view).all(|it| it.tenure != Tenure::Leaving), "{letters} {wanted}");
            }
        }
    }
}

#[test]
fn a_day_of_losing_a_voter_every_90_seconds_keeps_the_majority() {
    let rules = Rules::default();
    let mut chance = rand::rngs::StdRng::seed_from_u64(1);
    let mut view = fleet("LLL", 3);
    let mut watch = Watch::default();
    let mut dead = 0;
    let mut next_id = 4;
    for second in 0..86_400 {
        let dead_for = second % 90;
        if dead_for == 0 {
            assert_eq!(voters(&view).filter(|it| it.raft_id != dead).count(), 3, "at {second} s");
            dead = voters(&view).nth(chance.random_range(0..3)).unwrap().raft_id;
        }
        if view.leader == dead {
            let heir = voters(&view).find(|it| it.raft_id != dead).unwrap().raft_id;
            view.leader = heir;
            watch = Watch::default();
        }
        if has_room(Tenure::Lasting, 3, view.members.len() - 3, 3) {
            view.members.push(member(next_id, false));
            next_id += 1;
        }
        let looks = view.members.drain(..).map(|it| MemberSample {
            raft_id: it.raft_id,
            node_id: it.node_id,
            zone: None,
            votes: it.votes,
            tenure: it.tenure,
            lives: it.raft_id != dead || dead_for < 5,
            silent_for: Some(Span::seconds(if it.raft_id == dead { dead_for } else { 0 })),
            behind: Some(0),
        });
        let looks = looks.collect();
        view.members = watch.look(&rules, Span::seconds(second), looks);
        step(&mut view);
    }
}

#[test]
fn a_learner_makes_room_only_for_a_better_one() {
    let makes_room = |letters, tenure, name: Option<&str>| {
        let members = fleet(letters, 3).members;
        displaced(&Rules::default(), &members, tenure, name.map(zone).as_ref()).map(|it| it.raft_id)
    };
    assert_eq!(makes_room("LLLll", Tenure::Lasting, Some("z")), None);
    assert_eq!(makes_room("LLLdl", Tenure::Temporary, None), Some(4));
    assert_eq!(makes_room("LLLdl", Tenure::Leaving, None), None);
    assert_eq!(makes_room("LLLtl", Tenure::Lasting, None), Some(4));
    assert_eq!(makes_room("LLLtl", Tenure::Temporary, None), None);
    assert_eq!(makes_room("LLDll", Tenure::Lasting, None), None);
    assert_eq!(makes_room("LLDll", Tenure::Lasting, Some("z")), Some(5));
}
