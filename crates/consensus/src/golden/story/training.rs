//! Data, and each change of a Training.

use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::run::{RunSpec, Verdict};
use ringrift_core::time::{Moment, Span};
use ringrift_core::training::{
    Baseline, ByHand, ForkPoint, GateMode, GateResult, GateSpec, ImportedGames, Initial, Lesson,
    Metrics, Model, OnDivergence, Opponent, Order, Played, SpecUpdate, Stage, TrainingChange,
    TrainingSpec, TrainingStep, WindowSpec,
};

use super::{Story, gauntlet, job, name};

fn blob(number: u8) -> BlobId {
    BlobId([number; 32])
}

fn start() -> TrainingChange {
    let (RunSpec::Job(job), RunSpec::Gauntlet(gate)) = (job(), gauntlet()) else {
        panic!("other kinds")
    };
    let spec = TrainingSpec {
        seed: 7,
        order: Order::Lockstep(1),
        initial: Initial::Model(blob(0)),
        play: job.clone(),
        games: 20,
        games_per_shard: 10,
        window: WindowSpec { positions_min: 100, positions_max: 200 },
        train: job,
        reuse_milli: 4_000,
        restart_after: 3,
        gate: Some(GateSpec {
            contestant: gate.candidate,
            play: gate.play,
            stop: gate.stop,
            mode: GateMode::Better,
        }),
        rating_pairs: 2,
        rating_back: [1].into(),
        generations: 1,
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
    };
    TrainingChange::Start { queue: Default::default(), spec: Box::new(spec), owner: None }
}

impl Story {
    fn catalog_changes(&mut self) {
        for change in [
            DataChange::Hold {
                node: name("node-a"),
                blobs: (0..6).map(|number| (blob(number), 9)).collect(),
            },
            DataChange::Lose { node: name("node-a"), blobs: vec![blob(2)] },
            DataChange::Name { blob: blob(0), name: Some("first".to_owned()) },
            DataChange::Retain { blob: blob(0), parts: vec![blob(1)] },
            DataChange::Renew { blobs: vec![blob(1)] },
            DataChange::SetQuota { queue: Default::default(), bytes: 100 },
            DataChange::SetStore { location: Some("s3://bucket/prefix".into()) },
            DataChange::SetStored { blobs: vec![blob(1)], is_stored: true },
            DataChange::Charge { queue: Default::default(), blob: blob(1) },
            DataChange::NameInQueue {
                queue: Default::default(),
                blob: blob(1),
                name: Some("own".to_owned()),
            },
            DataChange::Forget { blobs: vec![blob(0), blob(5)], unused_since: Moment::NEVER },
        ] {
            self.act(Command::ChangeData(change));
        }
    }

    fn steer(&mut self, id: &str, change: TrainingChange) {
        self.act(Command::ChangeTraining { training: id.parse().unwrap(), change });
    }

    pub(super) fn training(&mut self) {
        self.catalog_changes();
        [start(), TrainingChange::Pause, TrainingChange::Forget, TrainingChange::Discard]
            .into_iter()
            .for_each(|change| self.steer("brief", change));
        self.steer("net", start());
        let model = |number| Model {
            digest: blob(number),
            loss_ppm: Some(5),
            holdout_loss_ppm: None,
            cost: Span(7),
            state: None,
            curves: None,
        };
        let lesson = Lesson {
            parent: 0,
            oldest: 1,
            positions: 90,
            manifest: blob(3),
            begun: Moment(5),
            skipped: 0,
            is_cut: false,
            lacks_state: None,
            changes: None,
            lost: 0,
        };
        let steps = [
            TrainingStep::Trained(model(0).into()),
            TrainingStep::Open(0),
            TrainingStep::Submit(Stage::Play, Box::new(job()), None),
            TrainingStep::Retry(Stage::Play),
            TrainingStep::Close(Box::new(Played {
                games: 20,
                positions: 90,
                cost: Span(3),
                shards: [blob(1), blob(2)].into(),
                ..Played::default()
            })),
            TrainingStep::Replayed(vec![(1, blob(4))]),
            TrainingStep::Submit(Stage::Train, Box::new(job()), Some(lesson)),
            TrainingStep::Trained(model(4).into()),
            TrainingStep::Judged(GateResult {
                against: 0,
                verdict: Verdict::Promote,
                pairs: 30,
                elo: [Some(80), Some(9), None],
            }),
            TrainingStep::Rated(0, [0, 0, 1, 0, 1]),
            TrainingStep::Skip,
            TrainingStep::End,
        ];
        for (version, step) in (0..).zip(steps) {
            self.steer(
                "net",
                TrainingChange::Step { version, generation: u32::from(version > 0), step },
            );
        }
        let by_hand = ByHand {
            is_rollback: true,
            is_retrain: false,
            reason: "a bug".to_owned(),
            by: Some("anna".parse().unwrap()),
        };
        self.steer("net", TrainingChange::Crown { champion: 1, model: 0, by_hand });
        self.steer("net", TrainingChange::Replay { generation: 1 });
        self.steer("net", TrainingChange::Resume { generations: Some(2) });
        self.revised_training();
    }

    /// All its commands need format 10.
    fn revised_training(&mut self) {
        let TrainingChange::Start { queue, mut spec, owner } = start() else { panic!("a start") };
        let name = "mcts".to_owned();
        spec.baselines.push(Baseline {
            name: name.clone(),
            argv: Vec::new(),
            options: Default::default(),
            limit: None,
        });
        spec.gate.as_mut().unwrap().mode = GateMode::None;
        spec.seed_bits = Some(32);
        spec.has_state = true;
        spec.scales_shards = true;
        let revised = TrainingSpec { settings: r#"{"lr":0.1}"#.to_owned(), ..*spec.clone() };
        spec.imported = Some(ImportedGames { shards: [blob(1)].into(), positions: Some(9) });
        self.steer("zero", TrainingChange::Start { queue, spec, owner });
        let update = SpecUpdate { base: 0, spec: revised, declared: None, by: None };
        self.steer("zero", TrainingChange::Update(Box::new(update)));
        let model = Model {
            digest: blob(0),
            loss_ppm: None,
            holdout_loss_ppm: None,
            cost: Span(7),
            state: Some(blob(3)),
            curves: None,
        };
        let steps = [
            TrainingStep::Revise(Stage::Baseline(0)),
            TrainingStep::Measured(model.into(), Metrics::new([("loss".to_owned(), -0.25)], true)),
            TrainingStep::Ungated,
            TrainingStep::Scored(name, [0, 0, 1, 0, 1]),
            TrainingStep::Unrated,
        ];
        for (version, step) in (1..).zip(steps) {
            self.steer("zero", TrainingChange::Step { version, generation: 0, step });
        }
        self.steer(
            "zero",
            TrainingChange::Retrain {
                model: 0,
                reason: String::new(),
                by: None,
                drops_games: false,
            },
        );
        self.forked_training();
    }

    /// It needs format 12.
    pub(super) fn released_games(&mut self) {
        let version = self.machine.trainings()[&"fork".parse().unwrap()].version;
        self.steer(
            "fork",
            TrainingChange::Step { version, generation: 1, step: TrainingStep::Release },
        );
        self.archived_training();
        self.streamed_training();
    }

    /// All its commands need format 12.
    fn streamed_training(&mut self) {
        let TrainingChange::Start { queue, mut spec, owner } = start() else { panic!("a start") };
        spec.play.task.persistent = true;
        spec.streams = true;
        spec.shares_gpus = true;
        spec.prepare = Some(Box::new(spec.train.clone()));
        spec.train.task.processes = Some(1);
        spec.train.task.sigterm = ringrift_core::queue::process::Sigterm::Main;
        spec.archive = true;
        spec.initial = Initial::Model(blob(3));
        self.steer("stream", TrainingChange::Start { queue, spec, owner });
        let played = Played {
            shards: [blob(1), blob(3)].into(),
            players: [vec![0], vec![0, 1]].into(),
            models: [0, 1].into(),
            ..Played::default()
        };
        let lesson = Lesson {
            parent: 0,
            oldest: 1,
            positions: 9,
            manifest: blob(3),
            begun: Moment(5),
            skipped: 0,
            is_cut: false,
            lacks_state: None,
            changes: None,
            lost: 1,
        };
        for (version, step) in (0..).zip([
            TrainingStep::Open(0),
            TrainingStep::Close(played.into()),
            TrainingStep::Submit(Stage::Prepare, Box::new(job()), Some(lesson)),
        ]) {
            self.steer("stream", TrainingChange::Step { version, generation: 1, step });
        }
    }

    /// All its commands need format 12.
    fn archived_training(&mut self) {
        let TrainingChange::Start { queue, mut spec, owner } = start() else { panic!("a start") };
        spec.fork =
            Some(ForkPoint { training: "zero".parse().unwrap(), generation: None, plays_on: true });
        spec.has_state = true;
        spec.initial_state = Some(blob(3));
        spec.candidate = Some(blob(4));
        spec.candidate_state = Some(blob(1));
        spec.positions_before = 1_000;
        spec.positions_to_begin = 10;
        spec.archive = true;
        self.steer("kept", TrainingChange::Start { queue, spec, owner });
        let first =
            self.machine.trainings()[&"kept".parse().unwrap()].generations[0].model.unwrap();
        let played =
            Played { positions: 9, shards: [blob(1), blob(3)].into(), ..Played::default() };
        let lesson = Lesson {
            parent: 0,
            oldest: 0,
            positions: 9,
            manifest: blob(3),
            begun: Moment(5),
            skipped: 1,
            is_cut: true,
            lacks_state: Some(1),
            changes: Some(blob(4)),
            lost: 0,
        };
        let step = |story: &mut Self, generation, step| {
            let version = story.machine.trainings()[&"kept".parse().unwrap()].version;
            story.steer("kept", TrainingChange::Step { version, generation, step });
        };
        step(self, 0, TrainingStep::Trained(first.into()));
        step(self, 1, TrainingStep::Open(0));
        step(self, 1, TrainingStep::Close(played.into()));
        step(self, 1, TrainingStep::NotYet);
        step(self, 1, TrainingStep::Submit(Stage::Train, Box::new(job()), Some(lesson)));
        self.steer("kept", TrainingChange::Replace { generation: 1, by: None });
        step(
            self,
            1,
            TrainingStep::Replaced(vec![(0, blob(4)), (1, blob(3))], vec![[1, 4], [1, 5]]),
        );
        let reason = "truncated".to_owned();
        let by = Some("anna".parse().unwrap());
        self.steer(
            "kept",
            TrainingChange::DropGames { generation: 1, shards: [1].into(), reason, by },
        );
        let batch = self.machine.trainings()[&"kept".parse().unwrap()].unarchived.batches[0].id;
        self.steer("kept", TrainingChange::Archived(batch));
    }

    /// All its commands need format 11.
    fn forked_training(&mut self) {
        let TrainingChange::Start { queue, mut spec, owner } = start() else { panic!("a start") };
        spec.initial = Initial::Forked;
        spec.fork = Some(ForkPoint {
            training: "zero".parse().unwrap(),
            generation: Some(0),
            plays_on: false,
        });
        spec.league = Some(Default::default());
        spec.on_divergence = Some(OnDivergence::Rollback);
        spec.candidate = Some(blob(3));
        let play = &mut spec.gate.as_mut().unwrap().play;
        play.batch = Some(8);
        play.timeout = Some(Span(9_000));
        self.steer("fork", TrainingChange::Start { queue, spec, owner });
        let opponents = vec![(Opponent::Model(0), 1), (Opponent::Baseline("mcts".to_owned()), 1)];
        for (version, step) in (0..).zip([
            TrainingStep::Open(0),
            TrainingStep::Matched(opponents),
            TrainingStep::Diverged { pauses: true },
        ]) {
            self.steer("fork", TrainingChange::Step { version, generation: 1, step });
        }
        self.steer(
            "fork",
            TrainingChange::Retrain {
                model: 0,
                reason: String::new(),
                by: None,
                drops_games: true,
            },
        );
    }
}
