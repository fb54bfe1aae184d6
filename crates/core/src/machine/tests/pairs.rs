//! Pairs that are played twice, and the ratings that pairs go into.

use super::{Bench, claimer, gauntlet, pair_result};
use crate::command::{Claim, Command, PairResult};
use crate::event::EventKind;
use crate::id::{RunId, Token, WorkId};
use crate::plan::next_command;
use crate::queue::item::{Origin, Status};
use crate::ratings::{Counted, PoolFit, RatingsChange};
use crate::run::{Contestant, Limit, Openings, Play, RunOutcome, RunSpec, TournamentSpec, Verdict};
use crate::time::{Moment, Span};

fn tournament(pairs: u32, seed: u64) -> TournamentSpec {
    let RunSpec::Gauntlet(it) = gauntlet() else { panic!("a gauntlet") };
    let contestants = vec![it.candidate, it.baselines[0].clone()];
    TournamentSpec {
        contestants,
        play: Play { seed, window: 2, ..it.play },
        pairs,
        has_duels: false,
        is_gauntlet: false,
    }
}

fn games_of(origin: &Origin) -> PairResult {
    let mut result = pair_result(true);
    (0..)
        .zip(&mut result.games)
        .for_each(|(at, game)| game.moves_hash = 2 * u64::from(origin.index) + at);
    result
}

impl Bench {
    fn begin(&mut self, run: &str, spec: TournamentSpec) -> RunId {
        let run: RunId = run.parse().unwrap();
        let spec = RunSpec::Tournament(spec);
        self.apply(Command::SubmitRun { run: run.clone(), queue: Default::default(), spec })
            .unwrap();
        run
    }

    /// Lets the leader plan, and a node begin one pair.
    fn take(&mut self, node: &str) -> Option<((WorkId, Token), Origin)> {
        let machine = &self.machine;
        let steps = machine.active_runs().filter_map(|run| next_command(run, 64, machine.format()));
        for step in Vec::from_iter(steps.chain(machine.next_copies(Moment(self.now)))) {
            // A step may have ended the run.
            let _is_applied = self.apply(step);
        }
        let held = self.claim_as(Claim { lease: Span::seconds(600), ..claimer(node) }).pop()?;
        self.start(held).unwrap();
        Some((held, self.machine.item(held.0)?.origin()?.clone()))
    }

    /// Plays on the nodes in turn while one of them gets a pair.
    fn play_all(&mut self, nodes: &[&str], games: impl Fn(&Origin) -> PairResult) {
        let mut turns = nodes.iter().cycle();
        while let Some((held, origin)) =
            turns.by_ref().take(nodes.len()).find_map(|node| self.take(node))
        {
            self.now += 100;
            self.complete_with(held, Some(games(&origin))).unwrap();
        }
    }
}

#[test]
fn all_match_ups_of_a_large_tournament_get_their_whole_window() {
    let mut bench = Bench::with_nodes(&["a"]);
    let mut spec = tournament(100, 1);
    let named = |at| Contestant { name: format!("p{at}"), ..spec.contestants[0].clone() };
    spec.contestants = (0..24).map(named).collect();
    spec.play.window = 12;
    let run = bench.begin("r", spec);
    let (trial, _) = bench.take("a").unwrap();
    bench.complete(trial).unwrap();
    for _ in 0..4 {
        let machine = &bench.machine;
        let run = bench.machine.run(&run).unwrap();
        let step = next_command(run, machine.room_for_step(run, 0), machine.format());
        bench.apply(step.unwrap()).unwrap();
    }
    assert_eq!(bench.machine.run_items(&run).outstanding, 276 * 12);
}

#[test]
fn a_slow_pair_is_sent_to_another_node_and_counts_once() {
    for (limit, is_copied) in [(Limit::Nodes(100), true), (Limit::MoveTime(Span(100)), false)] {
        let mut bench = Bench::with_nodes(&["slow", "quick"]);
        let mut spec = tournament(12, 1);
        spec.contestants[0].limit = limit;
        spec.play.window = 12;
        let run = bench.begin("r", spec);
        let slow = loop {
            match bench.take("slow").unwrap() {
                (held, origin) if origin.is_trial() => drop(bench.complete(held).unwrap()),
                (held, _) => break held,
            }
        };
        bench.play_all(&["quick"], games_of);
        assert!(bench.machine.run(&run).unwrap().ended.is_none(), "it is not slow yet");
        bench.now += 30_000;
        assert!(bench.take("slow").is_none(), "the copy avoids the slow node");
        bench.play_all(&["quick"], games_of);
        assert_eq!(
            bench.machine.run(&run).unwrap().ledger.pairs[0].len(),
            11 + usize::from(is_copied)
        );
        assert_eq!(bench.status(slow.0) == Status::Cancelled, is_copied);
    }
}

#[test]
fn every_fiftieth_pair_is_compared_on_another_node_until_one_differs() {
    for (noise, counts) in [(0, [2, 0]), (1 << 40, [0, 1])] {
        let mut bench = Bench::with_nodes(&["a", "b"]);
        let run = bench.begin("r", tournament(120, 1));
        bench.play_all(&["b", "a"], |origin| {
            let mut result = games_of(origin);
            result.games[0].moves_hash += if origin.is_copy() { noise } else { 0 };
            result
        });
        let copies = bench.machine.copies_of(&run).unwrap();
        assert_eq!([copies.same, copies.other], counts);
        assert_eq!(bench.count(EventKind::PairDiffers), counts[1] as usize);
        assert_eq!(bench.machine.run(&run).unwrap().ledger.pairs[0].len(), 120);
    }
}

#[test]
fn tournaments_of_equal_conditions_share_a_pool_and_equal_games_count_once() {
    let mut bench = Bench::with_nodes(&["a"]);
    let mut renamed = tournament(4, 3);
    renamed.contestants[0].limit = Limit::Nodes(5);
    let shorter = TournamentSpec {
        play: Play { plies_max: 100, ..tournament(4, 1).play },
        ..tournament(4, 1)
    };
    for (run, spec) in [
        ("one", tournament(4, 1)),
        ("same", tournament(4, 1)),
        ("longer", tournament(6, 1)),
        ("two", tournament(4, 2)),
        ("renamed", renamed),
        ("short", shorter),
    ] {
        bench.begin(run, spec);
        bench.play_all(&["a"], games_of);
    }
    let mut pools = Vec::from_iter(bench.machine.ratings().values());
    pools.sort_by_key(|pool| pool.games);
    assert_eq!(Vec::from_iter(pools.iter().map(|pool| pool.games)), [8, 28]);
    assert_eq!(
        Vec::from_iter(pools[1].players.iter().map(|it| &it.name)),
        ["candidate", "first", "candidate~2"]
    );
    assert_eq!(bench.count(EventKind::RatingsChanged), 5);
}

#[test]
fn repeatable_players_count_no_more_pairs_than_there_are_openings() {
    for (limit, games) in [(Limit::Nodes(100), 12), (Limit::MoveTime(Span(100)), 24)] {
        let mut bench = Bench::with_nodes(&["a"]);
        for (run, seed) in [("one", 1), ("two", 2), ("again", 2)] {
            let mut spec = tournament(4, seed);
            spec.contestants[0].limit = limit;
            spec.play.runner = vec!["r".into()];
            spec.play.openings = Openings::Numbered(6);
            bench.begin(run, spec);
            bench.play_all(&["a"], games_of);
        }
        assert_eq!(
            Vec::from_iter(bench.machine.ratings().values().map(|pool| pool.games)),
            [games]
        );
    }
}

#[test]
fn a_fit_follows_imports_and_not_a_pool_that_was_made_anew() {
    let mut bench = Bench::with_nodes(&[]);
    let pool: RunId = "p".parse().unwrap();
    let mut change = |change, earlier| {
        bench
            .apply(Command::ChangeRatings { pool: pool.clone(), change })
            .map_err(|it| it.to_string())?;
        Ok::<_, String>(
            bench.machine.ratings().get(&pool).map(|it| PoolFit::of(it, earlier).unwrap()),
        )
    };
    let rows = |names: [&str; 2], counts| RatingsChange::Import {
        source: Some(format!("{counts:?}")),
        rows: vec![(names.map(String::from), Counted::Pairs(counts))],
    };
    let best = |fit: &Option<PoolFit>| {
        fit.as_ref()
            .unwrap()
            .groups(None)
            .map(|it| (it.ratings[0].player, it.ratings[0].games))
            .next()
    };
    let first = change(rows(["a", "b"], [1, 2, 9, 8, 5]), None).unwrap();
    let again = change(rows(["a", "b"], [1, 2, 9, 8, 5]), first).unwrap();
    assert_eq!(best(&again), Some((0, 50)));
    let turned = change(rows(["b", "a"], [0, 0, 5, 10, 10]), again).unwrap();
    assert_eq!(best(&turned), Some((1, 100)));
    assert!(
        change(rows(["a", "a"], [1; 5]), None)
            .is_err_and(|it| it.contains("two different players"))
    );
    assert!(change(RatingsChange::Forget, None).unwrap().is_none());
    change(rows(["a", "b"], [0, 0, 1, 1, 0]), None).unwrap();
    assert_eq!(best(&change(rows(["a", "b"], [0, 1, 1, 2, 0]), turned).unwrap()), Some((0, 12)));
}

#[test]
fn an_inconclusive_gauntlet_goes_on_after_a_snapshot_and_keeps_its_games() {
    let mut bench = Bench::with_nodes(&["a"]);
    let id: RunId = "r".parse().unwrap();
    let submit =
        Command::SubmitRun { run: id.clone(), queue: Default::default(), spec: gauntlet() };
    let extend = |pairs_max| Command::ExtendRun { run: id.clone(), pairs_max, owner: None };
    bench.apply(submit.clone()).unwrap();
    bench.play_all(&["a"], games_of);
    let first = bench.machine.shared_run(&id).unwrap();
    assert_eq!(first.outcome, Some(RunOutcome::Verdict(Verdict::Inconclusive)));
    assert_eq!(bench.machine.games_to_pack(Moment(bench.now + 60_000)).len(), 1);
    for refused in [0, 10, 500_001] {
        assert!(bench.apply(extend(refused)).is_err(), "{refused}");
        assert_eq!(bench.machine.run(&id), Some(&*first));
    }
    bench.apply(extend(100)).unwrap();
    let snapshot = postcard::to_allocvec(&bench.machine.freeze()).unwrap();
    bench.machine = postcard::from_bytes(&snapshot).unwrap();
    for repeated in [extend(100), submit] {
        bench.apply(repeated).unwrap();
    }
    bench.play_all(&["a"], games_of);
    let run = bench.machine.shared_run(&id).unwrap();
    assert_eq!(run.outcome, Some(RunOutcome::Verdict(Verdict::Promote)));
    assert!(
        run.ledger.pairs[1].iter().all(|(index, _)| run.ledger.games.report(1, index).is_some())
    );
    assert!(bench.apply(extend(200)).is_err(), "a verdict is final");
}

#[test]
fn a_run_gets_no_pairs_while_its_games_cannot_be_stored() {
    let mut run = crate::plan::tests::world::fresh(gauntlet());
    let report = "x".repeat(crate::limits::RESULT_BYTES_MAX);
    (0..1_024).for_each(|index| run.ledger.games.add(0, index, WorkId(index.into()), &report));
    assert_eq!(crate::plan::plan(&run, 8), None);
    let (packed, _) = run.ledger.games.next_pack(&Default::default()).unwrap();
    run.ledger.games.pack(crate::data::BlobId([1; 32]), packed);
    assert_eq!(crate::plan::plan(&run, 8).unwrap().enqueue.len(), 8);
}

#[test]
fn an_imported_pool_belongs_to_no_namespace_whatever_its_name() {
    let mut bench = Bench::with_nodes(&[]);
    let rows = vec![(["a", "b"].map(String::from), Counted::Pairs([1; 5]))];
    let change = RatingsChange::Import { source: None, rows };
    bench
        .apply(Command::ChangeRatings { pool: "club:blitz-20260101".parse().unwrap(), change })
        .unwrap();
    assert_eq!(bench.machine.unrecorded_namespaces(), [].into());
}
