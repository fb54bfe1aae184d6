//! Whole Trainings in a seeded world. Its programs are hashes of their inputs, and tasks end in any order.

mod archive;
mod batches;
mod data;
mod deletion;
mod divergence;
mod forks;
mod gates;
mod hangs;
mod league;
mod orders;
mod placement;
mod prepare;
mod programs;
mod reactions;
mod removals;
mod states;
mod streams;
mod updates;
mod usage;
mod window;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_stats::chance::Chance;

use super::{Bench, gauntlet, job};
use crate::command::{Command, FORMAT, PairResult, Refusal, Reply, WorkResult};
use crate::data::{BlobId, DataChange, DataWord};
use crate::event::EventKind;
use crate::id::{QueueName, RunId, Token, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::plan::next_command;
use crate::plan::tests::world::game;
use crate::plan::training::Move;
use crate::queue::tenant::QueueSettings;
use crate::run::{Contestant, Openings, Play, RunSpec, Score, Stop, Verdict};
use crate::time::{Moment, Span};
use crate::training::{
    ByHand, DAY, ForkPoint, GateMode, GateSpec, Initial, MODEL, Order, SpecUpdate, Training,
    TrainingChange, TrainingSpec, TrainingState, TrainingStep, Trigger, WindowLines, WindowSpec,
};

fn id() -> RunId {
    "t".parse().unwrap()
}

fn spec(order: Order, generations: u32) -> TrainingSpec {
    let (RunSpec::Job(job), RunSpec::Gauntlet(gate)) = (job(), gauntlet()) else {
        panic!("other kinds")
    };
    let play =
        Play { runner: vec!["pair".into()], openings: Openings::Numbered(1_000), ..gate.play };
    let contestant = Contestant { argv: vec![MODEL.into()], ..gate.candidate };
    TrainingSpec {
        seed: 7,
        order,
        initial: Initial::Program(Box::new(job.clone())),
        play: job.clone(),
        games: 30,
        games_per_shard: 10,
        window: WindowSpec { positions_min: 600, positions_max: 600 },
        train: job,
        reuse_milli: 4_000,
        restart_after: 3,
        gate: Some(GateSpec {
            contestant,
            play,
            stop: Stop { pairs_max: 30, ..gate.stop },
            mode: GateMode::Better,
        }),
        rating_pairs: 2,
        rating_back: [1, 2].into(),
        generations,
        react: Default::default(),
        settings: String::new(),
        seed_bits: None,
        has_state: false,
        scales_shards: false,
        baselines: Vec::new(),
        imported: None,
        fork: None,
        league: None,
        on_divergence: None,
        candidate: None,
        archive: false,
        shares_gpus: false,
        is_on_policy: false,
        loss_name: None,
        streams: false,
        prepare: None,
        positions_to_begin: 0,
        positions_before: 0,
        candidate_state: None,
        initial_state: None,
    }
}

fn hash(text: &str) -> BlobId {
    let mut chance =
        Chance::new(text.bytes().fold(0, |sum, byte| Chance::new(sum ^ u64::from(byte)).bits()));
    BlobId([0; 32].map(|_| chance.bits().to_le_bytes()[0]))
}

struct Loop {
    bench: Bench,
    chance: Chance,
    held: Vec<(WorkId, Token)>,
    /// The manifests, and the changes between them.
    manifests: BTreeMap<BlobId, String>,
    /// Of the last window.
    details: String,
    /// The candidates that lose all games. The others win all.
    weak: BTreeSet<u32>,
    /// Task 0 of the runs with this ending fails.
    broken: &'static str,
    /// It is part of all outputs, so a change of it makes programs not deterministic.
    noise: u32,
    /// The runs of the tasks that ended well.
    done: Vec<String>,
    /// The variables of each Job.
    variables: BTreeMap<String, BTreeMap<String, String>>,
    /// The nodes that claim.
    nodes: &'static [&'static str],
    /// A node that plays other shards than the rest, and their positions.
    wrong: Option<(&'static str, u32)>,
    /// The runs in which the first player loses all games, or whose shards have a tenth of the usual positions.
    bad: &'static [&'static str],
    /// The newer champion wins every game of a meeting.
    has_sweeps: bool,
    /// The trainings that want more games.
    too_early: &'static [&'static str],
    /// Further fields in the results of players and of trainers, each after a comma.
    reports: [&'static str; 2],
}

impl Loop {
    fn new(spec: TrainingSpec, seed: u64) -> Self {
        Self::in_format(spec, seed, FORMAT)
    }

    fn in_format(spec: TrainingSpec, seed: u64, format: u16) -> Self {
        assert_eq!(spec.validate(), Ok(()));
        let mut bench = Bench::default();
        bench.apply(Command::RaiseFormat { format }).unwrap();
        let mut world = Self {
            bench,
            chance: Chance::new(seed),
            held: Default::default(),
            manifests: Default::default(),
            details: String::new(),
            weak: Default::default(),
            broken: "none",
            noise: 0,
            done: Default::default(),
            variables: Default::default(),
            nodes: &["a"],
            wrong: None,
            bad: &[],
            has_sweeps: false,
            too_early: &[],
            reports: [""; 2],
        };
        for shard in spec.imported.iter().flat_map(|it| it.shards.iter()) {
            world.hold(*shard);
        }
        world
            .change(TrainingChange::Start {
                queue: QueueName::default(),
                spec: Box::new(spec),
                owner: None,
            })
            .unwrap();
        world
    }

    fn training(&self) -> &Training {
        &self.bench.machine.trainings()[&id()]
    }

    fn change(&mut self, change: TrainingChange) -> Result<Reply, Refusal> {
        self.bench.apply(Command::ChangeTraining { training: id(), change })
    }

    /// Puts a fork with this spec in the place of the Training. It gets there by a plain fork.
    fn replace_by_fork(&mut self, spec: TrainingSpec) {
        self.until(|training| training.champion().is_some());
        let forked = TrainingSpec { initial: Initial::Forked, ..self.training().spec.clone() };
        for (from, to, mut spec) in [("t", "u", forked), ("u", "t", spec)] {
            let plain = ForkPoint { training: id(), generation: None, plays_on: false };
            spec.fork.get_or_insert(plain).training = from.parse().unwrap();
            let queue = QueueName::default();
            let start = TrainingChange::Start { queue, spec: Box::new(spec), owner: None };
            for (training, change) in
                [(to, start), (from, TrainingChange::Pause), (from, TrainingChange::Forget)]
            {
                let training = training.parse().unwrap();
                self.bench.apply(Command::ChangeTraining { training, change }).unwrap();
            }
        }
    }

    fn hold(&mut self, blob: BlobId) -> BlobId {
        let change = DataChange::Hold { node: "a".parse().unwrap(), blobs: vec![(blob, 1)] };
        self.bench.apply(Command::ChangeData(change)).map(|_| blob).unwrap()
    }

    fn lose(&mut self, blobs: Vec<BlobId>) {
        self.bench
            .apply(Command::ChangeData(DataChange::Lose { node: "a".parse().unwrap(), blobs }))
            .unwrap();
    }

    fn why(&self) -> String {
        self.bench
            .machine
            .ask_planner(self.training(), Moment(self.bench.now), |it| it.why())
            .join("\n")
    }

    fn plan(&mut self) -> bool {
        let change =
            match self
                .bench
                .machine
                .ask_planner(self.training(), Moment(self.bench.now), |it| it.next())
            {
                None => return false,
                Some(Move::Propose(change)) => change,
                Some(Move::Store(syllabus)) => {
                    let manifest = self.hold(hash(&syllabus.manifest));
                    self.manifests.insert(manifest, syllabus.manifest.clone());
                    let details = self.hold(hash(&syllabus.details));
                    self.details.clone_from(&syllabus.details);
                    let changes = syllabus.base.map(|base| {
                        let [old, new] = [base, manifest]
                            .map(|blob| WindowLines::of(&self.manifests[&blob]).unwrap());
                        let changes = old.changes_to(&new);
                        self.manifests.insert(hash(&changes), changes.clone());
                        self.hold(hash(&changes))
                    });
                    syllabus.change(self.training(), manifest, details, changes)
                }
            };
        self.change(change.clone()).unwrap();
        assert!(matches!(self.change(change), Err(Refusal::StaleRun { .. })), "a step counts once");
        true
    }

    fn feed(&mut self) -> bool {
        let machine = &self.bench.machine;
        let steps = machine
            .active_runs()
            .filter_map(|run| next_command(run, machine.room_for_step(run, 64), machine.format()));
        let steps: Vec<_> = steps.collect();
        let claimed = Vec::from_iter(self.nodes.iter().flat_map(|node| self.bench.claim(node, 2)));
        self.held.extend(&claimed);
        steps.into_iter().map(|step| self.bench.apply(step)).count() + claimed.len() > 0
    }

    fn work(&mut self) -> bool {
        if self.held.is_empty() {
            return false;
        }
        let (work_id, token) = self.held.swap_remove(self.chance.below(self.held.len()));
        let machine = &self.bench.machine;
        let origin = machine.item(work_id).and_then(|item| item.origin().cloned());
        let Some((index, run)) =
            origin.and_then(|it| Some((it.index, machine.run(&it.run)?.clone())))
        else {
            return true;
        };
        let node = machine.item(work_id).and_then(|item| item.last_node.clone());
        let is_bad = self.bad.contains(&run.id.as_str());
        let result = match &run.spec {
            _ if index == 0 && run.id.as_str().ends_with(self.broken) => {
                let _ended = self.bench.apply(Command::Fail {
                    work_id,
                    token,
                    error: "out of memory".into(),
                    retry: false,
                });
                return true;
            }
            _ if self.too_early.contains(&run.id.as_str()) => {
                WorkResult { text: r#"{"not_yet":true}"#.into(), pair: None }
            }
            RunSpec::Job(job) => {
                let inputs: Vec<_> =
                    job.task.env.values().map(|value| job.task.each.fill(index, value)).collect();
                let plays = job.task.env.contains_key("RINGRIFT_GAMES");
                let wrong = self.wrong.filter(|(name, _)| plays && node == name.parse().ok());
                let positions = wrong.map_or(if is_bad { 10 } else { 100 }, |(_, it)| it);
                let output = self.hold(hash(&format!("{inputs:?}{}{wrong:?}", self.noise)));
                let mut more = self.reports[usize::from(!plays)].to_owned();
                if job.task.env.contains_key("RINGRIFT_STATE_OUT") {
                    more += &format!(r#","state":"{}""#, self.hold(hash(&output.to_string())));
                }
                self.variables.insert(run.id.to_string(), job.task.env.clone());
                WorkResult {
                    text: format!(r#"{{"output":"{output}","positions":{positions}{more}}}"#),
                    pair: None,
                }
            }
            RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => {
                let is_weak =
                    self.weak.iter().any(|weak| run.id.as_str() == format!("t.g{weak}.gate"));
                let game = |wins| crate::run::GameResult {
                    plies: 0,
                    ..game(if wins { Score::Win } else { Score::Loss })
                };
                // Every fourth pair of a meeting is level, so its rating is finite.
                let is_level = matches!(run.spec, RunSpec::Tournament(_))
                    && index % 4 == 3
                    && !self.has_sweeps;
                let wins = !is_weak && !is_bad;
                WorkResult {
                    text: "{}".into(),
                    pair: Some(PairResult { games: [game(wins), game(wins != is_level)] }),
                }
            }
        };
        if self.bench.apply(Command::Complete { work_id, token, result, then: Vec::new() }).is_ok()
        {
            self.done.push(run.id.to_string());
        }
        true
    }

    /// Goes on in a random order until the condition holds, or nothing can be done.
    fn until(&mut self, is_reached: impl Fn(&Training) -> bool) -> &Training {
        let actions = [Self::plan, Self::feed, Self::work];
        for _ in 0..100_000 {
            let first = self.chance.below(actions.len());
            self.bench.now += u64::from(self.held.is_empty());
            if is_reached(self.training())
                || !(0..actions.len()).any(|turn| actions[(first + turn) % actions.len()](self))
            {
                return self.training();
            }
        }
        panic!("the Training does not come to rest")
    }

    fn rest(&mut self) -> &Training {
        self.until(|_| false)
    }

    fn count(&self, run: &str) -> usize {
        self.done.iter().filter(|done| *done == run).count()
    }

    fn crown(&mut self, champion: u32, model: u32, is_rollback: bool) -> Result<Reply, Refusal> {
        self.change(TrainingChange::Crown {
            champion,
            model,
            by_hand: ByHand { is_rollback, reason: "test".into(), by: None, is_retrain: false },
        })
    }

    fn update(&mut self, edit: impl FnOnce(&mut TrainingSpec)) -> Result<Reply, Refusal> {
        let base = self.training().revision();
        let mut spec = self.training().spec.clone();
        edit(&mut spec);
        assert_eq!(spec.validate(), Ok(()));
        self.bench.now += 1;
        self.change(TrainingChange::Update(Box::new(SpecUpdate {
            base,
            spec,
            declared: None,
            by: None,
        })))
    }

    fn given(&self, run: &str, name: &str) -> Option<&str> {
        self.variables[run].get(&format!("RINGRIFT_{name}")).map(String::as_str)
    }

    fn warnings(&self) -> String {
        self.bench.machine.training_warnings(self.training(), Moment(self.bench.now)).join("\n")
    }

    fn generations_in_manifest(&self, model: u32) -> BTreeSet<&str> {
        let manifest = self.training().generation(model).unwrap().lesson.unwrap().manifest;
        self.manifests[&manifest].lines().map(|line| line.split(' ').nth(1).unwrap()).collect()
    }
}

fn each<T>(training: &Training, look: impl Fn(&crate::training::Generation) -> T) -> Vec<T> {
    training.generations.iter().skip(1).map(look).collect()
}

#[test]
fn in_lockstep_the_order_of_tasks_changes_no_model() {
    let models = |seed, spec| {
        let mut world = Loop::new(spec, seed);
        world.weak = [2].into();
        let training = world.rest();
        assert_eq!(training.state, TrainingState::Complete, "seed {seed}");
        assert_eq!(each(training, |it| it.player), [0, 0, 1, 1, 3], "seed {seed}");
        each(training, |it| it.model.unwrap().digest)
    };
    let spec = spec(Order::Lockstep(1), 5);
    let all: BTreeSet<_> = (0..20).map(|seed| models(seed, spec.clone())).collect();
    assert_eq!(all.len(), 1);
    assert!(!all.contains(&models(0, TrainingSpec { seed: 8, ..spec })));
}

#[test]
fn the_shards_of_a_generation_are_in_the_queue_before_those_of_the_next() {
    let mut world = Loop::new(TrainingSpec { games: 1_000, ..spec(Order::Lockstep(2), 3) }, 1);
    for [before, next] in [["t.g1.play", "t.g2.play"], ["t.g2.play", "t.g3.play"]] {
        world.until(|it| it.children.contains_key(&next.parse().unwrap()));
        let run = world.bench.machine.run(&before.parse().unwrap());
        assert_eq!(run.map(|it| it.plan.next_task()), Some(100), "{before}");
    }
}

#[test]
fn the_trainer_goes_on_from_failed_candidates_and_returns_to_the_champion_after_three() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 7), 1);
    world.weak = (2..=6).collect();
    let training = world.rest();
    assert_eq!(each(training, |it| it.lesson.unwrap().parent), [0, 1, 2, 3, 1, 5, 6]);
    assert_eq!(
        training.generation(6).unwrap().gate.map(|it| (it.against, it.verdict)),
        Some((1, Verdict::Reject))
    );
    assert_eq!(Vec::from_iter(training.generation(7).unwrap().meetings.keys()), [&0, &1]);
    assert_eq!(world.generations_in_manifest(7), ["g6", "g7"].into());
    let events = world.bench.machine.facts.events.kept.iter();
    assert_eq!(events.filter(|(_, it)| it.event.kind() == EventKind::PromotionFailed).count(), 5);
}

#[test]
fn in_free_order_a_training_waits_for_games_and_takes_all_that_are_there() {
    let trigger = Trigger { games_min: 90, time_min: Span(0), time_max: Span::seconds(3_600) };
    let mut world = Loop::new(spec(Order::Free(trigger), 10), 2);
    world.until(|it| it.generation(1).is_some_and(|it| it.played.is_some()));
    assert!(world.why().contains(" of 90 new games"), "{}", world.why());
    let training = world.rest();
    let trained: Vec<_> = training
        .numbered()
        .filter(|(_, it)| it.model.is_some())
        .map(|(number, _)| number)
        .collect();
    assert_eq!((training.state, trained.last()), (TrainingState::Complete, Some(&10)));
    assert!(trained.windows(2).all(|pair| pair[1] - pair[0] >= 3 || pair[1] == 10), "{trained:?}");
    assert!(world.generations_in_manifest(trained[1]).contains("g1"), "no new game is left out");
}

#[test]
fn in_free_order_failed_self_play_opens_no_further_generations() {
    let trigger = Trigger { games_min: 0, time_min: Span(0), time_max: Span(0) };
    let mut world = Loop::new(spec(Order::Free(trigger), 40), 2);
    world.broken = "g1.play";
    assert!(world.rest().next_generation() < 8, "{}", world.why());
    assert!(world.why().contains("when the self-play of g1 works again"), "{}", world.why());
    world.broken = "none";
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
}

#[test]
fn a_failed_run_is_named_and_tried_again_after_half_an_hour_or_a_resume() {
    let mut world = Loop::new(spec(Order::Lockstep(1), 3), 3);
    world.broken = "g1.train";
    assert_eq!(
        each(world.rest(), |it| it.played.is_some()),
        [true, true],
        "play goes on as far as the lag allows"
    );
    assert!(world.why().contains("t.g1.train failed: 1 of 1 tasks failed"), "{}", world.why());
    world.broken = "g3.play";
    world.bench.now += limits::TRAINING_RETRY_PAUSE.0;
    assert_eq!(world.rest().settled, 2);
    assert!(world.why().contains("no training yet: g3 has 2 of its 3 shards"), "{}", world.why());
    world.broken = "none";
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
    assert_eq!(world.count("t.g3.play"), 3, "the other shards were not played again");
}

#[test]
fn a_run_that_would_be_refused_is_named_with_the_cause() {
    let mut world = Loop::new(spec(Order::Lockstep(1), 1), 13);
    let queue: QueueName = "team".parse().unwrap();
    let set = Command::SetQueue { queue: queue.clone(), settings: QueueSettings::default() };
    world.bench.apply(set.clone()).unwrap();
    let start = TrainingChange::Start {
        queue: queue.clone(),
        spec: Box::new(spec(Order::Lockstep(1), 1)),
        owner: None,
    };
    for change in [TrainingChange::Pause, TrainingChange::Forget, start] {
        world.change(change).unwrap();
    }
    world.bench.apply(Command::RemoveQueue { queue }).unwrap();
    assert!(
        world.why().starts_with("t.g0.init cannot begin: ") && !world.plan(),
        "{}",
        world.why()
    );
    world.bench.apply(set).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
}

#[test]
fn the_gain_of_a_day_is_that_over_the_champion_of_24_hours_ago() {
    let spec =
        TrainingSpec { rating_pairs: 8, rating_back: [1].into(), ..spec(Order::Lockstep(0), 3) };
    let mut world = Loop::new(spec, 4);
    let since = Vec::from_iter(world.rest().reigns.iter().map(|reign| reign.since));
    let gain = |world: &Loop, then: Moment| {
        let gain = world.training().gain_of_day(then.after(DAY));
        gain.map(|[elo, error]| format!("{elo:.0} ± {error:.0}")).unwrap_or_default()
    };
    // Each champion scores 87.5 % against the one before. Two such steps have √2 times the error of one.
    assert_eq!(
        [Moment(0), since[1], since[2], since[3]].map(|it| gain(&world, it)),
        ["", "676 ± 515", "338 ± 364", "0 ± 0"]
    );
    world.bench.now += 1;
    world.crown(3, 2, true).unwrap();
    assert_eq!(gain(&world, since[3]), "-338 ± 364");
}

#[test]
fn a_lost_shard_is_played_again_and_another_digest_is_counted() {
    for (noise, replayed) in [(0, [1, 0]), (1, [0, 1])] {
        let mut world = Loop::new(spec(Order::Lockstep(0), 2), 5);
        let shard = world
            .until(|it| it.settled == 1)
            .generation(1)
            .unwrap()
            .played
            .as_ref()
            .unwrap()
            .shards[2];
        world.lose(vec![shard]);
        world.noise = noise;
        let training = world.rest();
        assert_eq!(
            (training.state, training.generation(1).unwrap().replayed),
            (TrainingState::Complete, Some(replayed))
        );
        let manifest = training.generation(2).unwrap().lesson.unwrap().manifest;
        assert_eq!(world.manifests[&manifest].contains(&shard.to_string()), noise == 0);
        assert_eq!(world.count("t.g1.replay"), 1);
    }
}

#[test]
fn a_shard_with_a_lost_part_is_played_again() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 2), 5);
    let training = world.until(|training| training.settled == 1);
    let shard = training.generation(1).unwrap().played.as_ref().unwrap().shards[2];
    let part = world.hold(BlobId([0xd1; 32]));
    let retain = DataChange::Retain { blob: shard, parts: vec![part] };
    world.bench.apply(Command::ChangeData(retain)).unwrap();
    world.lose(vec![part]);
    world.noise = 1;
    let training = world.rest();
    assert_eq!(training.state, TrainingState::Complete);
    assert_eq!(training.generation(1).unwrap().replayed, Some([0, 1]));
    let manifest = training.generation(2).unwrap().lesson.unwrap().manifest;
    assert!(!world.manifests[&manifest].contains(&shard.to_string()));
}

#[test]
fn a_training_ends_although_a_candidate_or_an_old_champion_is_lost() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 4), 10);
    let training = world.until(|it| it.digest(2).is_some());
    let lost = [0, 2].map(|model| training.digest(model).unwrap());
    let shard = training.generation(1).unwrap().played.as_ref().unwrap().shards[0];
    world.lose(vec![lost[0], lost[1], shard]);
    let training = world.rest();
    assert_eq!(
        (training.state, training.generation(2).unwrap().gate),
        (TrainingState::Complete, None)
    );
    assert_eq!(training.generation(3).unwrap().lesson.unwrap().parent, 1);
    assert_eq!(Vec::from_iter(training.generation(3).unwrap().meetings.keys()), [&1]);
}

#[test]
fn a_meeting_that_always_fails_does_not_keep_a_training_from_its_end() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 3), 11);
    world.broken = "rate.g0";
    assert_eq!(world.rest().state, TrainingState::Complete);
}

#[test]
fn a_job_that_was_cancelled_after_its_last_task_counts() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 12);
    let run: RunId = "t.g1.play".parse().unwrap();
    world.until(|it| it.children.contains_key(&run));
    while world.count("t.g1.play") < 3 {
        assert!(world.work() || world.feed());
    }
    world.bench.apply(Command::CancelRun { run }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
}
