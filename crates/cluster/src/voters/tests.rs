use proptest::prelude::*;

use super::*;

mod turnover;

fn node(raft_id: u64) -> NodeId {
    format!("n{raft_id}").parse().expect("a name")
}

fn zone(name: &str) -> ZoneName {
    name.parse().expect("a name")
}

fn member(raft_id: u64, votes: bool) -> MemberHealth {
    MemberHealth {
        raft_id,
        node_id: node(raft_id),
        zone: None,
        votes,
        tenure: Tenure::Lasting,
        failed_for: None,
        silent_for: Span(0),
        behind: Some(0),
        warm_for: Span::seconds(3_600),
    }
}

/// Three voters, of which the third is dead for long, and a warm learner.
fn due() -> LeaderView {
    let dead = MemberHealth {
        failed_for: Some(Span::seconds(61)),
        silent_for: Span::seconds(70),
        behind: Some(50_000),
        warm_for: Span(0),
        ..member(3, true)
    };
    LeaderView {
        leader: 1,
        voters_wanted: 3,
        change: Change::None,
        members: vec![member(1, true), member(2, true), dead, member(4, false)],
    }
}

fn obstacle(view: &LeaderView) -> &'static str {
    match decide(&Rules::default(), view) {
        Decision::Wait { dead, obstacle } => {
            assert_eq!(dead, node(3));
            assert!(!obstacle.to_string().is_empty());
            obstacle.word()
        }
        other => panic!("it must wait: {other:?}"),
    }
}

#[test]
fn a_dead_voter_is_replaced_when_nothing_stands_in_the_way() {
    assert_eq!(decide(&Rules::default(), &due()), Decision::Replace { dead: 3, by: 4 });
}

#[test]
fn every_precondition_alone_holds_it_back() {
    let with = |change: &dyn Fn(&mut LeaderView)| {
        let mut view = due();
        change(&mut view);
        view
    };
    let off = Rules { silence: None, ..Rules::default() };
    let decision = decide(&off, &due());
    assert_eq!(decision, Decision::Wait { dead: node(3), obstacle: Obstacle::Off });
    let just = Span(59_999);
    assert_eq!(obstacle(&with(&|it| it.members[2].failed_for = Some(just))), "just_failed");
    assert_eq!(obstacle(&with(&|it| it.members[2].silent_for = just)), "just_heard");
    assert_eq!(obstacle(&with(&|it| it.change = Change::UnderWay)), "under_way");
    assert_eq!(obstacle(&with(&|it| it.members[1].silent_for = Span(1_000))), "no_majority");
    assert_eq!(obstacle(&with(&|it| it.members[1].behind = Some(1_000))), "no_majority");
    assert_eq!(obstacle(&with(&|it| drop(it.members.pop()))), "no_learner");
    assert_eq!(obstacle(&with(&|it| it.members[3].failed_for = Some(Span(0)))), "no_learner");
    assert_eq!(obstacle(&with(&|it| it.members[3].behind = Some(1_000))), "learner_behind");
    assert_eq!(obstacle(&with(&|it| it.members[3].behind = None)), "learner_behind");
    assert_eq!(obstacle(&with(&|it| it.members[3].warm_for = Span(9_999))), "learner_behind");
    assert_eq!(obstacle(&with(&|it| it.members[3].silent_for = Span(1_000))), "learner_behind");
}

#[test]
fn a_change_left_halfway_is_finished_first() {
    let halfway = LeaderView { change: Change::Halfway, ..due() };
    assert_eq!(decide(&Rules::default(), &halfway), Decision::Finish);
}

#[test]
fn a_learner_gets_a_vote_while_there_are_too_few() {
    let mut view = due();
    view.members.remove(2);
    assert_eq!(decide(&Rules::default(), &view), Decision::Promote { learner: 4 });
    let enough = LeaderView { voters_wanted: 1, ..view.clone() };
    assert_eq!(decide(&Rules::default(), &enough), Decision::Rest);
    let busy = LeaderView { change: Change::UnderWay, ..view.clone() };
    assert_eq!(decide(&Rules::default(), &busy), Decision::Rest);
    view.members[1].silent_for = Span::seconds(5);
    assert_eq!(decide(&Rules::default(), &view), Decision::Rest, "a voter is not well");
}

/// Returns the decision for the members of [`due`] in the given zones, `-` for none. Further words are the
/// zones of learners 4, 5, ....
fn decided(zones: &str, adjust: impl Fn(&mut [MemberHealth])) -> Decision {
    let mut view = due();
    view.members.pop();
    let words = zones.split(' ').zip(1_u64..);
    for (word, raft_id) in words {
        if raft_id > 3 {
            view.members.push(member(raft_id, false));
        }
        let at = usize::try_from(raft_id - 1).expect("few");
        view.members[at].zone = (word != "-").then(|| zone(word));
    }
    adjust(&mut view.members[3..]);
    decide(&Rules::default(), &view)
}

/// Returns the learner that replaces the dead voter in [`decided`].
fn chosen(zones: &str, adjust: impl Fn(&mut [MemberHealth])) -> u64 {
    match decided(zones, adjust) {
        Decision::Replace { dead: 3, by } => by,
        other => panic!("one must take its place: {other:?}"),
    }
}

#[test]
fn of_ready_learners_the_one_whose_zone_holds_the_fewest_voters_goes_first() {
    let nearest_first = |learners: &mut [MemberHealth]| learners[0].behind = Some(0);
    let other_first = |learners: &mut [MemberHealth]| {
        learners[0].behind = Some(9);
        learners[1].behind = Some(3);
    };
    for (zones, by) in [
        // Without zones as before: the learner that lacks fewer entries, then the one with the lower id.
        ("- - - - -", 4),
        ("a b c b c", 5),
        ("a b c d c", 4),
        // The place of the dead one is free, and counts no more.
        ("a b a b a", 4),
        ("a a b a b", 5),
        ("a b b a b", 4),
        ("a a c a b", 5),
        // No voter has a zone, so all learners are equal.
        ("- - - a b", 4),
        // A voter without a zone may be in the fullest one.
        ("a a b - b", 5),
        ("a - b - c", 5),
    ] {
        assert_eq!(chosen(zones, nearest_first), by, "{zones}");
    }
    // The zone goes before the lag of those that are ready.
    assert_eq!(chosen("- - - - -", other_first), 5);
    assert_eq!(chosen("a b c c d", nearest_first), 4);
    assert_eq!(chosen("a b c c d", other_first), 5, "both zones hold none");
    assert_eq!(chosen("a a b b a", other_first), 4);
    // A ready learner comes before one with a better zone.
    assert_eq!(chosen("a b b c a", |learners| learners[0].warm_for = Span(0)), 5);
    assert_eq!(chosen("a b b c a", |learners| learners[0].failed_for = Some(Span(0))), 5);
}

#[test]
fn no_replacement_lets_more_voters_fail_together_than_before() {
    let nothing = |_: &mut [MemberHealth]| {};
    // A learner that may be taken, one at a time: the fullest zone holds no more than it did.
    for zones in ["a b c c", "a b c d", "a a b b", "a b b a", "a a a a", "- - - -", "- - - a"] {
        assert_eq!(chosen(zones, nothing), 4, "{zones}");
    }
    // The dead voter had no zone, so it may have been in the fullest one too.
    for zones in ["a b - a", "a b - -", "a - - -", "- - b a", "- - b c", "a a b c"] {
        assert_eq!(chosen(zones, nothing), 4, "{zones}");
    }
    for (zones, before, after) in [
        ("a b c a", 1, 2),
        ("a b c -", 1, 2),
        ("a a b a", 2, 3),
        ("a a b -", 2, 3),
        ("a - b a", 2, 3),
        ("a - b -", 2, 3),
        // The best of them is named.
        ("a a b a -", 2, 3),
    ] {
        let learner_zone = zones.split(' ').nth(3).filter(|word| *word != "-").map(zone);
        let obstacle =
            Obstacle::WorseSpread { learner: node(4), zone: learner_zone.clone(), before, after };
        let told = obstacle.to_string();
        assert!(told.contains(&format!("{after} voters")) && told.contains("n4"), "{told}");
        assert!(learner_zone.is_none_or(|it| told.contains(&format!("zone {it}"))), "{told}");
        assert_eq!(obstacle.word(), "worse_spread");
        let waits = Decision::Wait { dead: node(3), obstacle };
        assert_eq!(decided(zones, nothing), waits, "{zones}");
    }
    // A suitable learner that is not ready yet is waited for.
    match decided("a b c a c", |learners| learners[1].warm_for = Span(0)) {
        Decision::Wait { obstacle: Obstacle::LearnerBehind { learner, .. }, .. } => {
            assert_eq!(learner, node(5));
        }
        other => panic!("it must wait for the learner in the free zone: {other:?}"),
    }
}

#[test]
fn growth_takes_a_learner_of_any_zone() {
    let mut view = due();
    view.members.remove(2);
    for member in &mut view.members {
        member.zone = Some(zone("a"));
    }
    assert_eq!(decide(&Rules::default(), &view), Decision::Promote { learner: 4 });
}

#[test]
fn growth_spreads_over_zones_too() {
    let mut view = due();
    view.voters_wanted = 5;
    view.members = (1..=5).map(|raft_id| member(raft_id, raft_id <= 3)).collect();
    for (member, name) in view.members.iter_mut().zip(["a", "b", "c", "b", "d"]) {
        member.zone = Some(zone(name));
    }
    assert_eq!(decide(&Rules::default(), &view), Decision::Promote { learner: 5 });
    view.members[4].zone = Some(zone("a"));
    assert_eq!(decide(&Rules::default(), &view), Decision::Promote { learner: 4 });
}

/// Number of other voters in the zone of a learner, or in the fullest zone if it has none.
fn neighbours(view: &LeaderView, learner: u64, dead: Option<u64>) -> usize {
    let others = view.members.iter().filter(|it| it.votes && Some(it.raft_id) != dead);
    let zones: Vec<_> = others.filter_map(|it| it.zone.as_ref()).collect();
    let count = |zone: &ZoneName| zones.iter().filter(|other| **other == zone).count();
    let learner = view.members.iter().find(|it| it.raft_id == learner).expect("a member");
    match &learner.zone {
        Some(zone) => count(zone),
        None => zones.iter().map(|zone| count(zone)).max().unwrap_or(0),
    }
}

/// The most voters that could fail together with one, if those that say no zone are in its zone.
fn at_once(voters: &[&MemberHealth]) -> usize {
    let with = |one: &MemberHealth| {
        voters.iter().filter(|other| other.zone.is_none() || other.zone == one.zone).count()
    };
    voters.iter().map(|one| with(one)).max().unwrap_or(0)
}

fn span(around: u64) -> impl Strategy<Value = Span> {
    prop_oneof![Just(0), Just(around - 1), Just(around), 0..around * 3].prop_map(Span)
}

fn members() -> impl Strategy<Value = Vec<MemberHealth>> {
    let behind = prop_oneof![Just(None), Just(Some(0)), Just(Some(999)), Just(Some(1_000))];
    let failed = prop_oneof![2 => Just(None), 1 => span(60_000).prop_map(Some)];
    let silent = prop_oneof![2 => Just(Span(0)), 1 => span(1_000), 1 => span(60_000)];
    let zones = (0..3_usize).prop_map(|at| Some(zone(["east", "west", "south"][at])));
    let zone = prop_oneof![1 => Just(None), 3 => zones];
    let one = (proptest::bool::weighted(0.7), failed, silent, behind, span(10_000), zone);
    proptest::collection::vec(one, 1..8).prop_map(|drawn| {
        let numbered = (1_u64..).zip(drawn);
        let member =
            |(raft_id, (votes, failed_for, silent_for, behind, warm_for, zone))| MemberHealth {
                raft_id,
                node_id: node(raft_id),
                zone,
                votes,
                tenure: Tenure::Lasting,
                failed_for,
                silent_for,
                behind,
                warm_for,
            };
        numbered.map(member).collect()
    })
}

fn view() -> impl Strategy<Value = LeaderView> {
    let change = prop_oneof![8 => Just(Change::None), 1 => Just(Change::UnderWay), 1 => Just(Change::Halfway)];
    (members(), 1..6_usize, change).prop_map(|(mut members, voters_wanted, change)| {
        members[0] = member(1, true);
        LeaderView { leader: 1, voters_wanted, change, members }
    })
}

/// The preconditions once more, as they stand in the operators' page, all at once and in no order.
fn may_replace(view: &LeaderView, dead: u64, by: u64) -> bool {
    let of = |raft_id| view.members.iter().find(|member| member.raft_id == raft_id);
    let (Some(dead), Some(by)) = (of(dead), of(by)) else { return false };
    let is_well = |member: &MemberHealth| {
        member.silent_for.0 < 1_000 && member.behind < Some(1_000) && member.behind.is_some()
    };
    let voters: Vec<_> = view.members.iter().filter(|member| member.votes).collect();
    let well = voters.iter().filter(|voter| voter.raft_id != dead.raft_id && is_well(voter));
    let mut afterwards: Vec<_> = voters.iter().copied().filter(|it| *it != dead).collect();
    afterwards.push(by);
    at_once(&afterwards) <= at_once(&voters)
        && dead.votes
        && dead.raft_id != view.leader
        && dead.failed_for.is_some_and(|failed| failed.0 >= 60_000)
        && dead.silent_for.0 >= 60_000
        && view.change == Change::None
        && voters.len() >= 3
        && well.count() > voters.len() / 2
        && !by.votes
        && by.failed_for.is_none()
        && is_well(by)
        && by.warm_for.0 >= 10_000
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn nobody_is_replaced_unless_all_preconditions_hold(view in view()) {
        let ids = || view.members.iter().map(|member| member.raft_id);
        match decide(&Rules::default(), &view) {
            Decision::Replace { dead, by } => {
                prop_assert!(may_replace(&view, dead, by), "{view:?}");
                let least = ids().filter(|by| may_replace(&view, dead, *by));
                let least = least.map(|by| neighbours(&view, by, Some(dead))).min();
                prop_assert_eq!(Some(neighbours(&view, by, Some(dead))), least, "{:?}", &view);
            }
            Decision::Promote { learner } => {
                let voters = view.members.iter().filter(|member| member.votes).count();
                prop_assert!(voters < view.voters_wanted);
                prop_assert!(view.members.iter().any(|it| it.raft_id == learner && !it.votes));
            }
            Decision::Wait { dead, .. } => {
                // The one that was silent for the longest goes first; the others wait for their turn.
                let dead = view.members.iter().find(|it| it.node_id == dead).expect("a member");
                prop_assert!(!ids().any(|by| may_replace(&view, dead.raft_id, by)));
            }
            Decision::Rest => {
                prop_assert!(!ids().any(|dead| ids().any(|by| may_replace(&view, dead, by))));
            }
            Decision::Finish => prop_assert_eq!(view.change, Change::Halfway),
            Decision::Demote { .. } | Decision::Transfer { .. } | Decision::Dismiss { .. } => {
                prop_assert!(false, "all members last: {view:?}");
            }
        }
    }
}

#[test]
fn the_watch_counts_from_the_first_look_and_starts_over_when_a_state_ends() {
    let mut watch = Watch::default();
    let look = |lives, behind| {
        let raft_id = 3;
        let silent_for = None;
        vec![MemberSample {
            raft_id,
            node_id: node(3),
            zone: None,
            votes: true,
            tenure: Tenure::Lasting,
            lives,
            silent_for,
            behind,
        }]
    };
    let mut at = |seconds, lives, behind| {
        let rules = Rules::default();
        watch.look(&rules, Span::seconds(seconds), look(lives, behind)).remove(0)
    };
    assert_eq!(at(10, true, Some(5)).warm_for, Span(0));
    assert_eq!(at(14, true, Some(999)).warm_for, Span::seconds(4));
    assert_eq!(at(15, true, Some(1_000)).warm_for, Span(0));
    assert_eq!(at(20, false, None).failed_for, Some(Span(0)));
    let later = at(90, false, None);
    assert_eq!(later.failed_for, Some(Span::seconds(70)));
    assert_eq!(later.silent_for, Span::seconds(80), "since the leader began to look");
    assert_eq!(at(91, true, None).failed_for, None);
    assert_eq!(at(95, false, None).failed_for, Some(Span(0)), "it came back in between");
}

#[test]
fn a_voter_can_be_spared_when_a_majority_of_the_others_is_well() {
    let rules = Rules::default();
    let well = (Some(Span(50)), Some(0));
    let silent = (Some(rules.contact), Some(0));
    let behind = (Some(Span(50)), Some(rules.warm_entries));
    let unknown = (None, None);
    assert_eq!(spare(&rules, [well].into_iter()), Ok(()));
    assert_eq!(spare(&rules, [well, well].into_iter()), Ok(()));
    for ill in [silent, behind, unknown] {
        let refused = spare(&rules, [well, ill].into_iter());
        assert_eq!(refused, Err(Obstacle::NoMajority { well: 1, majority: 2 }));
        assert_eq!(spare(&rules, [well, well, well, ill].into_iter()), Ok(()));
        let refused = spare(&rules, [well, well, ill, ill].into_iter());
        assert_eq!(refused, Err(Obstacle::NoMajority { well: 2, majority: 3 }));
    }
}
