//! Membership in small clusters, story by story.

use std::ops::Range;

use ringrift_cluster::membership::State::{Alive, Failed, Suspected};
use ringrift_cluster::membership::{
    Fault, Health, Input, Link, Member, Mode, PACKET_BYTES_MAX, State, Timers, Wishes,
};

use super::network::{Node, http_address, swim_address};
use super::*;

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

impl Network {
    /// A cluster whose members have joined through member 0.
    fn of(seed: u64, modes: &[Mode]) -> Self {
        let mut network = Self::new(seed, 0.01);
        network.grow(modes);
        network
    }

    fn grow(&mut self, modes: &[Mode]) {
        for (number, mode) in modes.iter().enumerate() {
            self.join(number, *mode);
            self.run(Duration::from_millis(70));
        }
        self.run(seconds(20));
        // A lost heartbeat costs another round.
        self.within(15, |it| it.all_see(Alive, 0..modes.len()));
    }

    fn join(&mut self, number: usize, mode: Mode) {
        let profile = Profile::new(Wishes { mode, ..Wishes::default() }).unwrap();
        self.start(
            number,
            identity(number, self.now.as_millis().try_into().unwrap()),
            profile,
            &[],
        );
        self.step(number, Input::Meet(&http_address(usize::from(number == 0))));
    }

    fn node(&mut self, number: usize) -> &mut Node {
        self.nodes.get_mut(&number).unwrap()
    }

    fn health(&self, number: usize) -> Health {
        self.nodes[&number].membership.health()
    }

    fn generations(&self) -> Vec<u64> {
        self.nodes.values().map(|node| node.membership.identity().generation()).collect()
    }

    fn view(&self, observer: usize, number: usize) -> Option<Member> {
        self.nodes[&observer]
            .membership
            .roster()
            .into_iter()
            .find(|it| it.swim_address == swim_address(number))
    }

    fn sees(&self, observer: usize, number: usize, state: State) -> bool {
        self.view(observer, number).is_some_and(|member| member.state == state)
    }

    fn all_see(&self, state: State, mut numbers: Range<usize>) -> bool {
        numbers.all(|number| self.nodes.keys().all(|observer| self.sees(*observer, number, state)))
    }

    fn blamed(&self) -> Vec<usize> {
        BTreeSet::from_iter(self.verdicts.iter().map(|verdict| verdict.failed))
            .into_iter()
            .collect()
    }

    /// Runs until the goal is reached, and returns the time that it took.
    #[track_caller]
    fn within(&mut self, limit: u64, goal: impl Fn(&Self) -> bool) -> Duration {
        let begin = self.now;
        while !goal(self) {
            assert!(self.now < begin + seconds(limit), "not within {limit} s");
            self.run(Duration::from_millis(50));
        }
        assert_eq!(self.fault, None);
        self.now - begin
    }
}

const HUNDRED: SwimArgs =
    SwimArgs { nodes: 100, kills: 10, loss: 0.01, slow: 0.0, seed: 1, json: true };

#[test]
fn failures_are_known_within_five_seconds_at_the_same_cost_in_a_larger_cluster() {
    let small = simulate(SwimArgs { nodes: 100, ..HUNDRED }).unwrap();
    let large = simulate(SwimArgs { nodes: 500, ..HUNDRED }).unwrap();
    for figures in [&small, &large] {
        assert!(figures.detection_s.as_ref().unwrap().p99 <= 5.0, "{figures:?}");
        assert_eq!((figures.undetected, figures.false_down_healthy), (0, 0), "{figures:?}");
    }
    assert!(
        (large.bytes_per_node_s / small.bytes_per_node_s - 1.0).abs() < 0.1,
        "{small:?} {large:?}"
    );
}

#[test]
fn slow_members_stay_and_blame_no_others() {
    let figures = simulate(SwimArgs { slow: 0.05, ..HUNDRED }).unwrap();
    assert_eq!((figures.false_down_slow, figures.false_down_healthy), (0, 0), "{figures:?}");
}

#[test]
fn three_fast_members_blame_none_of_many_slow_ones() {
    let figures = simulate(SwimArgs { slow: 0.97, kills: 0, ..HUNDRED }).unwrap();
    assert_eq!((figures.false_down_slow, figures.false_down_healthy), (0, 0), "{figures:?}");
}

#[test]
fn an_overloaded_cluster_makes_few_calls_and_is_quick_again_afterwards() {
    let mut network = Network::of(1, &[Mode::Swim; 40]);
    network.nodes.values_mut().for_each(|node| node.slowness = Duration::from_millis(400));
    network.calls = 0;
    network.run(seconds(60));
    // At the usual rate there are 6,000 probes, and nearly all of them are late.
    assert!(network.calls < 1_200, "{} calls", network.calls);
    assert!(network.blamed().is_empty());
    network.nodes.values_mut().for_each(|node| node.slowness = Duration::ZERO);
    network.within(30, |it| (0..40).all(|number| it.health(number).swim.unwrap().doubt == 0));
}

#[test]
fn wrong_verdicts_are_counted_on_a_hopeless_network() {
    let figures = simulate(SwimArgs { nodes: 10, kills: 1, loss: 0.9, ..HUNDRED }).unwrap();
    assert!(figures.false_down_healthy > 0, "{figures:?}");
}

#[test]
fn two_killed_of_twenty_are_known_within_five_seconds_and_nobody_else() {
    for seed in 1..=12 {
        let mut network = Network::of(seed, &[Mode::Swim; 20]);
        network.nodes.retain(|number, _| *number < 18);
        network.within(5, |it| it.all_see(Failed, 18..20));
        network.run(seconds(60));
        assert_eq!(network.blamed(), [18, 19], "seed {seed}");
        assert!(
            network.nodes.values().all(|node| node.timers.len() <= 10),
            "timers do not pile up"
        );
    }
}

#[test]
fn a_newcomer_knows_all_of_a_large_cluster_after_one_call() {
    let mut network = cluster(Network::new(1, 0.0), 300);
    network.join(300, Mode::Swim);
    network.run(Duration::from_millis(20));
    assert_eq!(network.node(300).membership.others(), 300);
    network.within(3, |it| it.nodes.values().all(|node| node.membership.others() == 300));
}

#[test]
fn a_member_that_missed_a_failure_learns_it_from_another_list() {
    let mut network = cluster(Network::new(1, 0.0), 300);
    network.nodes.remove(&299);
    network.within(5, |it| it.sees(0, 299, Failed));
    network.run(seconds(5));
    // It starts with a list of the time before.
    let all: Vec<_> = (0..300).map(|number| identity(number, 1)).collect();
    network.start(7, all[7].clone(), Profile::default(), &all);
    network.step(7, Input::Meet(&http_address(0)));
    network.within(7, |it| it.sees(7, 299, Failed));
}

#[test]
fn a_killed_member_that_restarts_is_alive_again_everywhere() {
    for pause in [0, 1, 30] {
        let mut network = Network::of(7, &[Mode::Swim; 20]);
        network.nodes.remove(&5);
        network.run(seconds(pause));
        network.join(5, Mode::Swim);
        network.within(5, |it| it.all_see(Alive, 0..20) && it.view(9, 5) == it.view(5, 5));
    }
}

#[test]
fn a_member_that_sleeps_shorter_than_the_suspicion_is_not_declared_failed() {
    let mut refutations = 0;
    for seed in 1..=6 {
        let mut network = Network::of(seed, &[Mode::Swim; 20]);
        let generations = network.generations();
        for sleeper in [2, 9, 17] {
            network.node(sleeper).asleep_until = network.now + seconds(2);
            network.run(seconds(5));
            refutations += network.health(sleeper).swim.unwrap().refutations;
        }
        assert!(network.blamed().is_empty() && network.all_see(Alive, 0..20), "seed {seed}");
        assert_eq!(network.generations(), generations, "seed {seed}");
    }
    assert!(refutations > 0, "or this test proves nothing");
}

#[test]
fn a_suspecter_that_missed_the_refutation_in_its_sleep_asks_again_before_it_judges() {
    for seed in 1..=6 {
        let mut network = Network::of(seed, &[Mode::Swim; 2]);
        network.passes_udp = |_, _| false;
        network.passes_tcp = |_, _| false;
        network.within(5, |it| it.sees(0, 1, Suspected));
        network.passes_udp = |_, _| true;
        network.node(0).is_deaf_asleep = true;
        network.node(0).asleep_until = network.now + seconds(4);
        network.run(seconds(10));
        assert!(!network.blamed().contains(&1), "seed {seed}");
    }
}

#[test]
fn a_member_that_is_cut_off_doubts_itself_and_gives_the_others_more_time() {
    let mut network = Network::of(4, &[Mode::Swim; 10]);
    network.passes_udp = |from, to| from != 9 && to != 9;
    network.passes_tcp = network.passes_udp;
    network.run(seconds(6));
    assert_eq!(network.blamed(), [9]);
    assert!(network.health(9).swim.unwrap().doubt >= 3);
    assert_eq!(network.health(0).swim.unwrap().doubt, 0, "it has witnesses");
    network.passes_udp = |_, _| true;
    network.passes_tcp = |_, _| true;
    network.within(30, |it| it.all_see(Alive, 0..10) && it.health(9).swim.unwrap().doubt == 0);
}

#[test]
fn a_joiner_need_not_know_how_the_seed_calls_itself() {
    let mut network = Network::new(6, 0.0);
    (0..2).for_each(|number| network.start(number, identity(number, 1), Profile::default(), &[]));
    network.addresses.insert(swim_address(99).ip(), 0);
    network.step(1, Input::Join(swim_address(99)));
    network.within(2, |it| it.all_see(Alive, 0..2));
}

#[test]
fn without_udp_swim_works_by_tcp_and_says_so() {
    let mut network = Network::new(2, 0.0);
    network.passes_udp = |_, _| false;
    network.grow(&[Mode::Swim; 6]);
    assert_eq!(network.view(0, 1).unwrap().link, Link::Tcp);
    network.nodes.remove(&5);
    network.within(12, |it| it.all_see(Failed, 5..6));
    assert_eq!(network.blamed(), [5]);
    network.passes_udp = |_, _| true;
    network.within(10, |it| it.view(0, 1).unwrap().link == Link::Udp);
}

#[test]
fn the_sides_of_a_healed_partition_find_each_other_with_and_without_udp() {
    for seed in 1..=8 {
        let mut network = Network::of(seed, &[Mode::Swim; 12]);
        network.passes_udp = |from, to| (from < 6) == (to < 6);
        network.passes_tcp = network.passes_udp;
        network.run(seconds(60));
        assert!(network.sees(0, 11, Failed) && network.sees(11, 0, Failed));
        network.passes_tcp = |_, _| true;
        if seed % 2 == 0 {
            network.passes_udp = |_, _| true;
        }
        network.within(60, |it| it.all_see(Alive, 0..12));
    }
}

#[test]
fn a_member_that_leaves_is_failed_at_once_and_for_good() {
    for mode in [Mode::Swim, Mode::Hybrid, Mode::Http] {
        let mut network = Network::of(3, &[mode; 8]);
        network.step(7, Input::Leave);
        network.within(2, |it| (0..3).all(|replica| it.sees(replica, 7, Failed)));
        network.run(seconds(20));
        assert!(network.all_see(Failed, 7..8), "{mode:?}");
    }
}

#[test]
fn foreign_and_oversized_messages_are_faults_and_change_nothing() {
    let mut network = Network::of(1, &[Mode::Swim; 3]);
    let now = network.now;
    let member = &mut network.node(0).membership;
    let before = member.fingerprint();
    for bytes in [&b""[..], b"x", &[7; 40], &[9; PACKET_BYTES_MAX + 1]] {
        for input in [Input::Datagram(bytes), Input::Called(bytes)] {
            let effects = member.step(now, input);
            assert!(matches!(effects.fault, Some(Fault::Packet(_))), "{effects:?}");
            assert!(effects.datagrams.is_empty() && effects.timers.is_empty());
        }
    }
    assert_eq!(member.fingerprint(), before);
}

#[test]
fn heartbeats_find_a_failure_after_a_minute_and_hybrid_members_after_seconds() {
    for (mode, least, most) in [(Mode::Http, 44, 61), (Mode::Hybrid, 2, 5)] {
        let mut network = Network::of(1, &[mode; 8]);
        network.nodes.remove(&7);
        assert!(network.within(most, |it| it.sees(0, 7, Failed)) >= seconds(least));
        network.within(17, |it| it.all_see(Failed, 7..8));
        network.run(seconds(200));
        assert_eq!(network.blamed(), [7]);
        assert!(network.all_see(Failed, 7..8) && !network.health(0).is_fallback);
    }
}

#[test]
fn a_replica_that_stood_still_does_not_blame_the_senders_of_heartbeats() {
    let mut network = Network::of(1, &[Mode::Http; 5]);
    network.passes_tcp = |_, to| to != 0;
    network.node(0).asleep_until = network.now + seconds(100);
    network.run(seconds(101));
    network.passes_tcp = |_, _| true;
    network.within(20, |it| it.all_see(Alive, 0..5));
    assert_eq!(network.blamed(), [0]);
}

#[test]
fn replicas_know_a_member_behind_nat() {
    let mut network = Network::new(1, 0.01);
    network.passes_udp = |_, to| to != 3;
    network.passes_tcp = |_, to| to != 3;
    network.grow(&[Mode::Swim, Mode::Swim, Mode::Swim, Mode::BehindNat]);
    network.run(seconds(200));
    assert!(network.blamed().is_empty() && !network.health(1).is_fallback);
    assert_eq!(network.view(1, 3).unwrap().link, Link::Relay);
}

#[test]
fn a_cluster_moves_from_heartbeats_to_swim_and_back_one_member_after_the_other() {
    let mut network = Network::of(1, &[Mode::Http; 6]);
    for mode in [Mode::Hybrid, Mode::Swim, Mode::Hybrid, Mode::Http] {
        for number in (0..6).rev() {
            network.join(number, mode);
            network.run(seconds(70));
            assert!(network.all_see(Alive, 0..6), "{mode:?} {number}");
        }
        let link = if mode == Mode::Http { Link::Heartbeats } else { Link::Udp };
        assert!((0..6).all(|number| network.view(4, number).unwrap().link == link), "{mode:?}");
    }
}

#[test]
fn no_member_counts_as_failed_while_all_switch_their_mode_at_once() {
    let mut network = Network::of(1, &[Mode::Http; 3]);
    for mode in [Mode::Hybrid, Mode::Swim, Mode::Http, Mode::Swim, Mode::Hybrid, Mode::Http] {
        for number in 0..3 {
            network.step(number, Input::Switch(mode));
        }
        for second in 0..70 {
            let mut views = (0..3).flat_map(|one| (0..3).map(move |other| (one, other)));
            assert!(
                views.all(|(one, other)| network.view(one, other).unwrap().state != State::Failed),
                "{mode:?} {second}"
            );
            network.run(seconds(1));
        }
        let link = if mode == Mode::Http { Link::Heartbeats } else { Link::Udp };
        assert!((0..3).all(|number| network.view(1, number).unwrap().link == link), "{mode:?}");
    }
}

#[test]
fn the_fallback_ends_half_a_minute_after_it_was_needed() {
    let mut network = Network::of(1, &[Mode::Hybrid, Mode::Hybrid, Mode::Http]);
    assert!(network.health(0).is_fallback);
    network.join(2, Mode::Hybrid);
    assert!(network.within(35, |it| !it.health(0).is_fallback) >= seconds(28));
}

#[test]
fn a_broken_detector_starts_again_at_most_once_in_five_minutes() {
    let mut network = Network::of(1, &[Mode::Swim; 3]);
    network.node(2).timers = Timers::default();
    network.within(35, |it| it.health(2).recoveries == 1);
    network.within(5, |it| it.nodes[&2].membership.others() == 2);
    network.node(2).timers = Timers::default();
    network.run(seconds(280));
    assert!(network.health(2).swim.is_none() && network.health(2).is_fallback);
    assert!(network.all_see(Alive, 0..3), "heartbeats stand in");
    network
        .within(25, |it| it.health(2).recoveries == 2 && it.view(0, 2).unwrap().link == Link::Udp);
}

#[test]
fn clients_keep_their_only_replica_while_its_detector_is_broken() {
    let mut network = Network::new(1, 0.0);
    network.start(0, identity(0, 1), Profile::default(), &[]);
    (3..6).for_each(|client| network.join(client, Mode::Swim));
    network.run(seconds(10));
    network.step(0, Input::StopSwim);
    network.within(3, |it| it.nodes[&0].membership.others() == 3);
    network.run(seconds(10));
    network.step(0, Input::StopSwim);
    network.run(seconds(200));
    assert!(network.health(0).swim.is_none());
    assert!(network.all_see(Alive, 0..1) && network.all_see(Alive, 3..6));
}

#[test]
fn a_client_finds_the_cluster_after_hours_although_its_first_contact_is_gone() {
    let mut network = Network::of(1, &[Mode::Http; 4]);
    network.nodes.remove(&0);
    network.passes_tcp = |from, to| from != 3 && to != 3;
    network.run(seconds(2 * 3_600));
    network.passes_tcp = |_, _| true;
    network.within(10, |it| it.all_see(Alive, 1..4));
}

#[test]
fn a_wrong_list_does_not_fail_a_member_that_only_witnesses_reach() {
    let mut network = Network::of(1, &[Mode::Swim; 6]);
    network.passes_udp = |from, to| from != 9 && to != 9 && !matches!((from, to), (0, 5) | (5, 0));
    network.passes_tcp = network.passes_udp;
    network.start(
        9,
        identity(9, 1),
        Profile::default(),
        &[network.nodes[&5].membership.identity().clone()],
    );
    network.within(20, |it| it.sees(9, 5, Failed));
    let refutations = network.health(5).swim.unwrap().refutations;
    network.passes_tcp = |from, to| (from, to) == (9, 0);
    network.step(9, Input::Meet(&http_address(0)));
    // The witness brings the refutation within milliseconds.
    let was_suspected = (0..30).any(|_| {
        network.run(Duration::from_millis(1));
        network.sees(0, 5, Suspected)
    });
    assert!(was_suspected);
    network.nodes.remove(&9);
    network.run(seconds(20));
    assert!(network.health(5).swim.unwrap().refutations > refutations, "it was suspected");
    assert!(network.verdicts.iter().all(|it| it.observer == 9 || it.failed == 9));
}

#[test]
fn lost_heartbeats_fail_no_member_in_half_a_day() {
    let mut network = Network::of(2, &[Mode::Http; 12]);
    network.run(seconds(12 * 3_600));
    assert!(network.blamed().is_empty(), "{:?}", network.blamed());
}

#[test]
fn members_whose_lists_were_filled_without_a_search_do_the_same() {
    let profile = Profile::default();
    let nodes = 40;
    let all: Vec<_> = (0..nodes.into()).map(|number| identity(number, 1)).collect();
    let mut searched = Network::new(7, 0.05);
    for (number, own) in all.iter().enumerate() {
        searched.start(number, own.clone(), profile, &all);
        searched.run(profile.probe_period / u32::from(nodes));
    }
    let skipped = cluster(Network::new(7, 0.05), nodes);
    let after_a_failure = |mut network: Network| {
        network.nodes.remove(&3);
        network.run(Duration::from_secs(10));
        let verdicts =
            network.verdicts.iter().map(|verdict| (verdict.at, verdict.observer, verdict.failed));
        (network.bytes, Vec::from_iter(verdicts))
    };
    let searched = after_a_failure(searched);
    let skipped = after_a_failure(skipped);
    assert_eq!((searched.1.len(), &searched), (39, &skipped));
}
