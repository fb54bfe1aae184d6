//! Whole Optimizations. The engine loses 7.5 Elo for each parameter that is 10 away from 50, and 30 at a distance of 20.

use std::collections::BTreeSet;

use ringrift_stats::Pentanomial;
use ringrift_stats::chance::Chance;
use ringrift_stats::estimate::score_of_elo;

use super::{Bench, gauntlet};
use crate::command::{Command, FORMAT, PairResult, Refusal, Reply, WorkResult};
use crate::id::{QueueName, RunId, Token, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::optimization::{
    Method, NewRange, Optimization, OptimizationChange, OptimizationSpec, Parameter,
};
use crate::plan::next_command;
use crate::plan::optimization::OptimizationPlan;
use crate::plan::tests::world::game;
use crate::run::{Contestant, Ending, GameResult, Openings, Play, RunSpec, Score, Stop, Verdict};
use crate::time::Moment;

fn id() -> RunId {
    "o".parse().unwrap()
}

fn spsa() -> Method {
    Method::Spsa { rate: 0.002.into() }
}

/// Parameters `p0`, `p1`, ... that begin at these values. The engine ignores those whose name it does not know.
fn spec(
    method: Method,
    starts: &[f64],
    generations: u32,
    duels: u32,
    pairs_per_duel: u32,
) -> OptimizationSpec {
    let RunSpec::Gauntlet(gate) = gauntlet() else { panic!("another kind") };
    let parameter = |(at, start): (usize, &f64)| Parameter {
        name: format!("p{at}"),
        start: (*start).into(),
        min: 0.0.into(),
        max: 200.0.into(),
        step: 10.0.into(),
        decimals: 0,
        rate: None,
    };
    OptimizationSpec {
        braces: crate::run::Braces::Plain,
        method,
        engine: gate.candidate,
        parameters: starts.iter().enumerate().map(parameter).collect(),
        generations,
        duels,
        pairs_per_duel,
        play: Play {
            runner: vec!["pair".into()],
            openings: Openings::Numbered(10_000),
            ..gate.play
        },
        confirm: Stop { pairs_max: 200, ..gate.stop },
    }
}

fn elo(engine: &Contestant) -> f64 {
    let known = engine.options.iter().filter(|(name, _)| name.starts_with('p'));
    known.map(|(_, value)| -0.075 * (value.parse::<f64>().unwrap() - 50.0).powi(2)).sum()
}

/// The games of a pair. They follow from its opening, as those of engines with a limit of nodes do.
fn scores(run: &RunSpec, matchup: u16, index: u32) -> [Score; 2] {
    let [first, second] = run.contestants(matchup).unwrap().map(elo);
    let mut chance =
        Chance::of_part(run.play().unwrap().seed, run.opening_of(matchup, index).into());
    let score = score_of_elo(first - second);
    let law = [(1.0 - score).powi(2), 2.0 * score * (1.0 - score), score.powi(2)];
    [0; 2].map(|_| [Score::Loss, Score::Draw, Score::Win][chance.among(&law)])
}

/// A whole search without the queue.
fn searched(spec: OptimizationSpec) -> Optimization {
    assert_eq!(spec.validate(), Ok(()));
    let mut it = Optimization::new(id(), QueueName::default(), spec, Moment(0));
    while it.is_searching() {
        let run = it.run_spec().unwrap();
        let duel = |duel| {
            let mut pairs = Pentanomial::default();
            (0..run.pairs_max()).for_each(|index| pairs.add(scores(&run, duel, index)));
            pairs
        };
        let results: Vec<_> = (0..u16::try_from(run.matchups()).unwrap()).map(duel).collect();
        assert_eq!(it.search_after(&results[1..], 0), None, "a generation needs all of its duels");
        it.learn(it.search_after(&results, 0).unwrap());
    }
    it
}

struct World {
    bench: Bench,
    chance: Chance,
    held: Vec<(WorkId, Token)>,
    /// The part of all pairs that a machine loses.
    loss: f64,
}

impl World {
    fn new(spec: OptimizationSpec, seed: u64) -> Self {
        assert_eq!(spec.validate(), Ok(()));
        let mut world = Self {
            bench: Bench::default(),
            chance: Chance::new(seed),
            held: Vec::new(),
            loss: 0.0,
        };
        world.bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
        world
            .change(OptimizationChange::Start {
                queue: QueueName::default(),
                spec: Box::new(spec),
                owner: None,
            })
            .unwrap();
        world
    }

    fn it(&self) -> &Optimization {
        &self.bench.machine.optimizations()[&id()]
    }

    fn change(&mut self, change: OptimizationChange) -> Result<Reply, Refusal> {
        self.bench.apply(Command::ChangeOptimization { id: id(), change })
    }

    fn decision(&self) -> OptimizationPlan {
        self.bench.machine.plan_optimization(self.it(), Moment(self.bench.now))
    }

    fn plan(&mut self) -> bool {
        let OptimizationPlan::Go(next) = self.decision() else { return false };
        let change = next.change(self.it()).unwrap();
        self.change(change.clone()).unwrap();
        assert!(matches!(self.change(change), Err(Refusal::StaleRun { .. })), "a step counts once");
        // Each step comes from another leader, which has read a snapshot.
        let snapshot = postcard::to_allocvec(&self.bench.machine.freeze()).unwrap();
        self.bench.machine = postcard::from_bytes::<Machine>(&snapshot).unwrap();
        true
    }

    fn feed(&mut self) -> bool {
        let machine = &self.bench.machine;
        let step = machine
            .active_runs()
            .find_map(|run| next_command(run, machine.room_for_step(run, 64), FORMAT));
        let has_stepped = step.map(|step| self.bench.apply(step).unwrap()).is_some();
        let claimed = self.bench.claim("a", 4);
        self.held.extend(&claimed);
        has_stepped || !claimed.is_empty()
    }

    fn work(&mut self) -> bool {
        let at = self.chance.below(self.held.len().max(1));
        let Some((work_id, token)) = (at < self.held.len()).then(|| self.held.swap_remove(at))
        else {
            return false;
        };
        let machine = &self.bench.machine;
        let origin = machine.item(work_id).and_then(|item| item.origin());
        let scores = origin.and_then(|origin| {
            Some(scores(&machine.run(&origin.run)?.spec, origin.matchup, origin.index))
        });
        let is_lost = scores.is_some() && self.chance.unit() < self.loss;
        let scores = if is_lost { None } else { scores };
        let command = match scores {
            None => Command::Fail { work_id, token, error: "no runner".into(), retry: false },
            Some(scores) => {
                // The last gauntlet would fail if its baseline only crashed.
                let ending = if self.it().is_searching() { Ending::Crash } else { Ending::Rules };
                let games = scores.map(|score| GameResult { plies: 0, ending, ..game(score) });
                let result = WorkResult { text: "{}".into(), pair: Some(PairResult { games }) };
                Command::Complete { work_id, token, result, then: Vec::new() }
            }
        };
        let _run_has_ended = self.bench.apply(command);
        true
    }

    /// Goes on in a random order up to this generation, or until no action is left.
    fn until(&mut self, generation: u32) -> &Optimization {
        let actions = [Self::plan, Self::feed, Self::work];
        for _ in 0..100_000 {
            let first = self.chance.below(actions.len());
            self.bench.now += 1;
            if self.it().learnt == generation
                || !(0..3).any(|turn| actions[(first + turn) % 3](self))
            {
                return self.it();
            }
        }
        panic!("the Optimization does not come to rest")
    }
}

#[test]
fn both_methods_win_most_of_sixty_elo_in_ten_thousand_pairs() {
    for (method, generations, duels, pairs_per_duel, loss_max) in
        [(spsa(), 312, 32, 1, 4.0), (Method::Cma, 39, 128, 2, 12.0)]
    {
        let left = |seed| {
            let mut spec = spec(method, &[60.0; 8], generations, duels, pairs_per_duel);
            spec.play.seed = seed;
            -elo(searched(spec).run_spec().unwrap().players().next().unwrap())
        };
        let left: Vec<f64> = (0..4).map(left).collect();
        assert!(left.iter().sum::<f64>() / 4.0 < loss_max, "{method:?}: {left:?}");
    }
}

#[test]
fn spsa_finds_the_eight_of_a_thousand_parameters_that_matter() {
    let mut spec = spec(spsa(), &[60.0; 1_000], 39, 32, 8);
    for (at, parameter) in spec.parameters.iter_mut().enumerate().skip(8) {
        parameter.name = format!("ignored_parameter_with_a_long_name_{at}");
    }
    let with_cma = OptimizationSpec { method: Method::Cma, ..spec.clone() };
    assert_eq!(with_cma.validate().unwrap_err().field, "parameters");
    let it = searched(spec);
    let left = -elo(it.run_spec().unwrap().players().next().unwrap());
    assert!(left < 6.0, "{left} of 60 Elo are left");
    let covered =
        it.slopes().unwrap()[8..].iter().filter(|[elo, error]| elo.abs() < *error).count();
    assert!((920..=965).contains(&covered), "{covered} of 992");
    assert!(serde_json::to_string(&it.search).unwrap().len() < 100_000);
}

#[test]
fn spsa_does_not_swing_between_the_ends_when_a_generation_has_many_pairs() {
    let it = searched(spec(Method::Spsa { rate: 0.02.into() }, &[70.0], 10, 64, 32));
    assert!(
        it.path.iter().all(|(_, values)| (35.0..=70.0).contains(&values[0].get())),
        "{:?}",
        it.path
    );
}

#[test]
fn cmaes_goes_on_learning_where_noise_decides_most_ranks() {
    let loss = |generations| {
        let of_seed = |seed| {
            let mut spec = spec(Method::Cma, &[59.0], generations, 32, 1);
            spec.play.seed = seed;
            spec.parameters[0].step = 3.0.into();
            -elo(searched(spec).run_spec().unwrap().players().next().unwrap())
        };
        (0..6).map(of_seed).sum::<f64>() / 6.0
    };
    let short = loss(60);
    let long = loss(1_500);
    assert!(long < 1.5 && long < short / 2.0, "{short} and {long} Elo are left");
}

#[test]
fn a_step_for_a_forgotten_optimization_does_not_reach_the_next_one_of_its_id() {
    let spec = Box::new(spec(spsa(), &[90.0], 3, 8, 1));
    let mut world = World::new(*spec.clone(), 4);
    let OptimizationPlan::Go(next) = world.decision() else { panic!("no step") };
    let stale = next.change(world.it()).unwrap();
    world.bench.now += 1;
    for change in [
        OptimizationChange::Pause,
        OptimizationChange::Forget,
        OptimizationChange::Start { queue: QueueName::default(), spec, owner: None },
    ] {
        world.change(change).unwrap();
    }
    assert!(matches!(world.change(stale), Err(Refusal::StaleRun { .. })));
}

#[test]
fn slopes_tell_a_parameter_that_matters_from_one_that_does_not() {
    // At so small a rate the search stays at its start, where a step up costs 15 Elo.
    let mut spec = spec(Method::Spsa { rate: 1e-6.into() }, &[60.0, 60.0], 100, 32, 1);
    spec.parameters[1].name = "ignored".into();
    let it = searched(spec);
    let [[matters, error], [ignored, _]] = it.slopes().unwrap()[..] else {
        panic!("two parameters")
    };
    assert!(
        error < 4.0 && (matters + 15.0).abs() < 1.5 * error && ignored.abs() < 1.5 * error,
        "{:?}",
        it.slopes()
    );
    assert_eq!(
        Vec::from_iter(it.path.iter().map(|(generation, _)| *generation)),
        Vec::from_iter((0..=100).step_by(2))
    );
}

#[test]
fn lost_pairs_new_leaders_and_the_order_of_results_change_no_value() {
    // At the usual rate, 96 pairs would move the values too little for a verdict.
    for method in [Method::Spsa { rate: 0.05.into() }, Method::Cma] {
        let spec = spec(method, &[90.0, 20.0], 6, 8, 2);
        let alone = searched(spec.clone()).search;
        for seed in 0..3 {
            let mut world = World::new(spec.clone(), seed);
            world.loss = 0.1;
            let it = world.until(u32::MAX).clone();
            assert_eq!(
                (&it.search.values, &it.search.sums),
                (&alone.values, &alone.sums),
                "{method:?}, seed {seed}"
            );
            assert!(it.search.forfeits > 0, "each loss of the search is a crash");
            assert_eq!(it.confirmation.unwrap().verdict, Verdict::Promote);
            assert_eq!(
                Vec::from_iter(world.bench.machine.runs().map(|run| run.id.as_str())),
                ["o.g6.confirm"]
            );
        }
    }
}

#[test]
fn a_search_that_begins_at_the_best_values_is_not_confirmed() {
    let mut world = World::new(spec(Method::Cma, &[50.0, 50.0], 2, 4, 1), 1);
    assert_ne!(world.until(u32::MAX).confirmation.unwrap().verdict, Verdict::Promote);
}

#[test]
fn a_failed_generation_is_named_and_played_again() {
    let spec = spec(spsa(), &[90.0], 3, 8, 1);
    let mut world = World::new(spec.clone(), 2);
    world.until(1);
    world.loss = 1.0;
    assert_eq!(world.until(2).learnt, 1);
    world.change(OptimizationChange::Pause).unwrap();
    let OptimizationPlan::Wait(why) = world.decision() else { panic!("a pause hides the error") };
    world.change(OptimizationChange::Resume).unwrap();
    world.until(2);
    assert!(why.starts_with("o.g2.duels failed: no runner") && !why.contains("--again"), "{why}");
    world.bench.now += limits::OPTIMIZATION_RETRY_PAUSE.0;
    assert!(world.plan());
    world.until(2);
    world.loss = 0.0;
    world.change(OptimizationChange::Resume).unwrap();
    assert_eq!(world.until(3).search.values, searched(spec).search.values);
}

#[test]
fn a_paused_optimization_plays_nothing_and_can_be_forgotten() {
    let mut world = World::new(spec(spsa(), &[90.0], 3, 8, 1), 3);
    assert!(world.plan() && world.change(OptimizationChange::Forget).is_err());
    world.change(OptimizationChange::Pause).unwrap();
    assert_eq!(world.until(1).learnt, 0);
    world.change(OptimizationChange::Resume).unwrap();
    world.until(1);
    assert!(world.plan());
    world.change(OptimizationChange::Pause).unwrap();
    world.change(OptimizationChange::Forget).unwrap();
    assert_eq!(
        (world.bench.machine.runs().count(), world.bench.machine.optimizations().len()),
        (0, 0)
    );
}

#[test]
fn the_duels_of_a_generation_have_different_openings_and_only_their_part_of_a_book() {
    let mut spec = spec(spsa(), &[90.0], 1, 4, 3);
    spec.play.openings = Openings::Book((0..100).map(|number| number.to_string()).collect());
    let run = Optimization::new(id(), QueueName::default(), spec, Moment(0)).run_spec().unwrap();
    let Play { seed, openings, .. } = run.play().unwrap();
    let pairs = (0..4).flat_map(|duel| (0..3).map(move |index| (duel, index)));
    let played = pairs.map(|(duel, index)| openings.position(*seed, run.opening_of(duel, index)));
    assert_eq!((BTreeSet::from_iter(played).len(), openings.available()), (12, 12));
    assert_eq!(run.contestants(3).unwrap().map(|it| it.name.as_str()), ["4a", "4b"]);
}

#[test]
fn an_engine_keeps_the_variables_of_its_shell() {
    let mut spec = spec(spsa(), &[7.0], 0, 1, 1);
    spec.engine.argv = vec!["sh".into(), "p0={p0}; engine ${p0} {{p0}}".into()];
    spec.bind();
    let run = Optimization::new(id(), QueueName::default(), spec, Moment(0)).run_spec().unwrap();
    assert_eq!(run.players().next().unwrap().argv[1], "p0=7; engine ${p0} {p0}");
}

#[test]
fn a_value_goes_into_its_argument_or_becomes_an_option() {
    let mut spec = spec(spsa(), &[0.25, 7.0], 0, 1, 1);
    spec.parameters[0].decimals = 3;
    spec.engine.argv = vec!["engine".into(), "--c={p0}".into()];
    assert_eq!(
        [-0.4, 0.4, 1.6].map(|value| Parameter {
            min: (-9.0).into(),
            ..spec.parameters[1].clone()
        }
        .text(value)),
        ["0", "0", "2"]
    );
    let run = Optimization::new(id(), QueueName::default(), spec, Moment(0)).run_spec().unwrap();
    let Contestant { argv, options, .. } = run.players().next().unwrap();
    assert_eq!(
        (argv[1].as_str(), options),
        ("--c=0.250", &[("p1".to_owned(), "7".to_owned())].into())
    );
}

#[test]
fn a_fixed_parameter_stays_and_one_with_a_small_rate_hardly_moves() {
    for method in [spsa(), Method::Cma] {
        let mut spec = spec(method, &[90.0, 90.0, 90.0], 30, 16, 1);
        spec.parameters[1].min = 90.0.into();
        spec.parameters[1].max = 90.0.into();
        spec.parameters[2].rate = (method != Method::Cma).then_some(0.000_01.into());
        let done = searched(spec);
        let [free, fixed, slow] = [0, 1, 2].map(|at| 90.0 - done.search.values[at].get());
        assert!(free > 1.0 && fixed.abs() < 1e-9, "{method:?}: {free} {fixed}");
        assert!(method == Method::Cma || slow.abs() < free / 20.0, "{slow}");
        let errors = Vec::from_iter(done.slopes().unwrap().iter().map(|[_, error]| *error > 0.0));
        assert_eq!(errors, [true, false, true]);
    }
}

#[test]
fn a_corrected_range_moves_the_search_to_its_nearer_end_and_keeps_the_baseline() {
    for method in [spsa(), Method::Cma] {
        let mut search = searched(spec(method, &[90.0], 3, 16, 1));
        let range = |ends: [f64; 2]| NewRange { name: "p0".into(), ends: ends.map(Into::into) };
        let baseline = |search: &Optimization| {
            search.spec.gauntlet(&[0.0]).contestants(0).unwrap()[1].options.clone()
        };
        let untuned = baseline(&search);
        assert_eq!(search.set_range(&range([150.0, 200.0])), Ok(true));
        assert_eq!(baseline(&search), untuned);
        let [_, centre] = search.values_in(0).unwrap();
        assert!((150.0..=165.0).contains(&centre[0].get()), "{method:?}: {centre:?}");
        let given = search.spec.clone();
        search.clamp(&range([100.0, 180.0])).unwrap();
        assert!(alloc::format!("{:?}", baseline(&search)).contains("\"100\""));
        assert_eq!(search.given_spec(), given);
    }
}

#[test]
fn a_bad_spec_names_its_field() {
    type Change = fn(&mut OptimizationSpec);
    let cases: [(Change, &str); 13] = [
        (|spec| spec.parameters.clear(), "parameters"),
        (|spec| spec.parameters[1].name = "p0".into(), "parameters[1].name"),
        (|spec| spec.parameters[0].start = 0.5.into(), "parameters[0].start"),
        (|spec| spec.parameters[0].start = f64::NAN.into(), "parameters[0].start"),
        (|spec| spec.parameters[0].max = (-1.0).into(), "parameters[0].max"),
        (|spec| spec.parameters[0].step = 0.1.into(), "parameters[0].step"),
        (|spec| spec.parameters[0].name = "{x}".into(), "parameters[0].name"),
        (
            |spec| {
                spec.duels = 256;
                spec.engine.argv = vec!["\u{1}".repeat(600); 8];
            },
            "duels",
        ),
        (|spec| spec.engine.argv.clear(), "engine.argv"),
        (|spec| spec.confirm.pairs_max = 0, "confirm.pairs_max"),
        (
            |spec| {
                spec.method = Method::Cma;
                spec.duels = 3;
            },
            "duels",
        ),
        (
            |spec| {
                spec.duels = 256;
                spec.pairs_per_duel = 40;
            },
            "duels",
        ),
        (|spec| spec.generations = limits::GENERATIONS_MAX + 1, "pairs"),
    ];
    for (change, field) in cases {
        let mut spec = spec(spsa(), &[1.0, 2.0], 1, 4, 1);
        change(&mut spec);
        assert_eq!(spec.validate().unwrap_err().field, field);
    }
}
