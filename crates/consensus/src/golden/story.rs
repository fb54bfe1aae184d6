//! A short life of a queue in which every command comes, and which leaves every kind of record behind.

mod artifact;
mod declines;
mod notify;
mod optimization;
mod pins;
mod provenance;
mod reactions;
mod reservation;
mod stored;
mod tournament;
mod training;
mod usage;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::access::{AccessChange, Principal, Role};
use ringrift_core::command::{Batch, Claim, Command, FORMAT, PairResult, Reply, WorkResult};
use ringrift_core::event::Incident;
use ringrift_core::id::{NodeId, Position, RunId, Token, WorkId};
use ringrift_core::machine::{Bounds, Machine};
use ringrift_core::mode::{ModeChange, ModeWish, Modes, PHASES};
use ringrift_core::plan;
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::failure::FailureKind;
use ringrift_core::queue::item::{Dependency, Item, Needs, NewItem, Payload, Predecessor, State};
use ringrift_core::queue::lock::RequestId;
use ringrift_core::queue::resources::{Capacity, Demand, Gpu, ReportedBy};
use ringrift_core::queue::tenant::QueueSettings;
use ringrift_core::run::change::RunChange;
use ringrift_core::run::{
    Braces, Ending, GameResult, GauntletSpec, Hypotheses, JobSpec, Limit, Openings, Parameters,
    Play, RunSpec, Score, Sprt, SprtModel, Stop, Task, TournamentSpec,
};
use ringrift_core::time::{Moment, Span};
use tournament::{contestant, tournament};

const LEASE: Span = Span(60_000);

pub(super) struct Story {
    pub(super) machine: Machine,
    pub(super) batches: Vec<(Position, Batch)>,
}

/// Ended items are soon forgotten here, so that the snapshot holds the key of one.
pub(super) fn empty() -> Machine {
    Machine::within(Bounds { finished_bytes: 6_000, ..Bounds::REAL })
}

/// Tells the story. Each command has a log entry of its own, a second after the one before.
pub(super) fn tell() -> Story {
    let mut story = Story { machine: empty(), batches: Vec::new() };
    // The log drops its first entry, to hold the record of that.
    story.act(Command::Tick);
    story.cluster();
    story.items();
    story.arrays();
    story.sessions_and_locks();
    story.runs();
    story.modes();
    story.access();
    story.training();
    story.optimization();
    story.reactions();
    story.notifications();
    story.act(Command::ExpireNode { node: name("node-b") });
    story.act(Command::Tick);
    let work_id = story.add(NewItem { key: Some("named".to_owned()), ..item("named") });
    story.act(Command::ClaimItem { work_id, claim: claimer("named") });
    story.artifacts();
    story.pins();
    story.reservation();
    story.declines();
    story.damage();
    story.near_limits();
    story.released_games();
    story.namespaces();
    story.usage();
    story.torn_checkpoint();
    story
}

impl Story {
    fn act(&mut self, command: Command) -> Reply {
        let index = self.batches.len() as u64 + 1;
        let position = Position { term: 3, index };
        let batch =
            Batch { now: Moment(1_700_000_000_000 + 1_000 * index), commands: vec![command] };
        let reply = self.machine.apply(position, &batch).remove(0).unwrap();
        self.batches.push((position, batch));
        reply
    }

    fn add(&mut self, item: NewItem) -> WorkId {
        match self.act(Command::Enqueue(vec![item])) {
            Reply::Enqueued(added) => added[0].0,
            other => panic!("{other:?}"),
        }
    }

    /// Claims one item of a type.
    fn claim(&mut self, work_type: &str) -> (WorkId, Token) {
        match self.act(Command::Claim(claimer(work_type))) {
            Reply::Claimed(items) => match &*items[0] {
                Item { id, state: State::Claimed(lease), .. } => (*id, lease.token),
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    fn cluster(&mut self) {
        let gpu = |id: &str| Gpu {
            id: id.into(),
            model: "NVIDIA H200".into(),
            memory_mib: 143_771,
            group: 1,
        };
        self.act(Command::InitCluster { cluster_id: "golden".to_owned() });
        self.act(Command::ChangeMembers { retired: Some(77), automatic: true });
        self.act(Command::RaiseFormat { format: FORMAT });
        let capacity = Capacity {
            cpu_milli: 8_000,
            memory_mib: 16_000,
            gpu_devices: 2,
            disk_free_mib: 50_000,
            gpus: BTreeMap::from([(0, gpu("GPU-a")), (2, gpu("GPU-b"))]),
            until: Some(Moment(1_798_135_200_000)),
            gpu_faults: vec!["GPU-c: it needs a reset".to_owned()],
            restarts_within: Some(Span::seconds(15)),
        };
        for (node, by) in [("node-a", ReportedBy::Agent), ("node-b", ReportedBy::Operator)] {
            self.act(Command::SetCapacity {
                node: name(node),
                capacity: Some(capacity.clone()),
                by,
            });
        }
        let drain =
            Some(DrainRequest { reason: "repair".to_owned(), deadline: Some(LEASE), leave: false });
        for (node, drain) in [("node-c", drain.clone()), ("node-d", drain), ("node-c", None)] {
            self.act(Command::DrainNode { node: name(node), drain, by: ReportedBy::Operator });
        }
        let settings = QueueSettings {
            weight: 3,
            max_running: Some(10),
            max_queued: Some(1_000),
            max_gpu_milli: Some(4_000),
            max_priority: None,
        };
        for queue in ["tenant", "gone"] {
            self.act(Command::SetQueue { queue: queue.parse().unwrap(), settings });
        }
        let settings = QueueSettings { max_priority: Some(70), ..settings };
        self.act(Command::SetQueue { queue: "capped".parse().unwrap(), settings });
        self.act(Command::RemoveQueue { queue: "gone".parse().unwrap() });
    }

    fn modes(&mut self) {
        let wish = |Modes { membership, consensus }| ModeWish {
            membership: Some(membership),
            consensus: Some(consensus),
        };
        self.act(Command::ChangeMode(ModeChange::Wish(wish(PHASES[0]))));
        for phase in [1, 4, 3] {
            self.act(Command::ChangeMode(ModeChange::Set(wish(PHASES[phase]))));
        }
        self.act(Command::ChangeMode(ModeChange::Fallback(true)));
    }

    fn access(&mut self) {
        let token = |name: &str, role, queue| AccessChange::CreateToken {
            principal: Principal { name: name.parse().unwrap(), role, queue },
            digest: [u8::try_from(name.len()).unwrap(); 32],
            life: Some(Span::seconds(3_600)),
        };
        let invite = "invite".parse().unwrap();
        let anna = "anna".parse().unwrap();
        for change in [
            token("anna", Role::Submit, "tenant".parse().ok()),
            token("r", Role::Read, None),
            token("wk", Role::Work, None),
            token("ops", Role::Operate, None),
            token("invite", Role::Join, None),
            token("template", Role::JoinMany, None),
            AccessChange::RevokeToken("r".parse().unwrap()),
            AccessChange::Admit { token: invite, node: name("node-e"), key: [7; 32] },
            AccessChange::Renew([7; 32]),
            AccessChange::Revoke(name("node-e")),
            AccessChange::RotateGossipKey,
            AccessChange::TrustPods(r#"{"keys":[]}"#.to_owned()),
        ] {
            self.act(Command::ChangeAccess(change));
        }
        let run = "by-anna".parse().unwrap();
        let queue = "tenant".parse().unwrap();
        self.act(Command::SubmitRun { run, queue, spec: job() }.by(&anna));
    }

    fn items(&mut self) {
        for number in 0..8 {
            let key = Some(format!("old-{number}"));
            let work_id = self.add(NewItem { key, ..item("old") });
            self.act(Command::Cancel { work_id });
        }
        self.add(NewItem {
            key: Some("first".to_owned()),
            queue: "tenant".parse().unwrap(),
            priority: 80,
            needs: Needs {
                capabilities: words(["chess"]),
                labels: labels(),
                demand: Demand {
                    cpu_milli: 500,
                    memory_mib: 100,
                    gpu_milli: 250,
                    disk_floor_mib: 10,
                    gpu_memory_mib: 1_000,
                    stay_s: 60,
                },
            },
            pending_timeout: Some(Span(3_600_000)),
            total_timeout: Some(Span(7_200_000)),
            group: Some("one-at-a-time".parse().unwrap()),
            notify: true,
            ..item("held")
        });
        let (work_id, token) = self.claim("held");
        self.act(Command::Start { work_id, token });
        self.act(Command::Heartbeat {
            node: name("node-a"),
            claims: vec![(work_id, token)],
            lease: LEASE,
        });
        let after = [Dependency { on: Predecessor::Item(work_id), ok: true }].into();
        self.add(NewItem { after, ..item("blocked") });
        self.add(NewItem { delay: Span(600_000), ..item("delayed") });

        self.add(NewItem { notify: true, ..item("completed") });
        let (work_id, token) = self.claim("completed");
        let result = WorkResult { text: "{\"elo\":7}".to_owned(), pair: None };
        self.act(Command::Complete { work_id, token, result, then: vec![item("follow-up")] });
        for retry in [false, true] {
            self.add(item("failed"));
            let (work_id, token) = self.claim("failed");
            self.act(Command::Start { work_id, token });
            self.act(Command::Fail { work_id, token, error: "no engine".to_owned(), retry });
        }
        let dead = self.add(NewItem { attempts_max: 1, ..item("redriven") });
        let (work_id, token) = self.claim("redriven");
        self.act(Command::Fail { work_id, token, error: "no engine".to_owned(), retry: false });
        self.act(Command::Redrive { work_id: dead });
        self.add(item("released"));
        let (work_id, token) = self.claim("released");
        self.act(Command::Release { work_id, token, delay: Span(5_000) });
        self.add(item("stopping"));
        let (work_id, _) = self.claim("stopping");
        self.act(Command::Cancel { work_id });
    }

    fn arrays(&mut self) {
        for (work_type, cancelled) in [("array", false), ("cancelled-array", true)] {
            let array = match self.act(Command::EnqueueArray { request: item(work_type), count: 5 })
            {
                Reply::Enqueued(added) => added[0].0,
                other => panic!("{other:?}"),
            };
            self.claim(work_type);
            if cancelled {
                self.act(Command::CancelArray { array });
            }
        }
    }

    fn sessions_and_locks(&mut self) {
        for stays in [true, false] {
            let Reply::SessionOpened(session) = self.act(Command::OpenSession) else {
                panic!("no session");
            };
            let command = Box::new(Command::Enqueue(vec![item("in-session")]));
            self.act(Command::InSession { session, seq: 2, acknowledged: 1, command });
            if !stays {
                self.act(Command::CloseSession { session });
            }
        }
        let acquire = |name: &str, owner: &str, asker| Command::LockAcquire {
            name: name.parse().unwrap(),
            owner: owner.to_owned(),
            ttl: Span(600_000),
            wait: Some(Span(30_000)),
            asker: RequestId(asker),
        };
        for (asker, owner) in [(1, "alice"), (2, "bob"), (3, "carol")] {
            self.act(acquire("deploy", owner, asker));
        }
        let name = "deploy".parse().unwrap();
        self.act(Command::LockLeave { name, owner: "carol".to_owned(), asker: Some(RequestId(3)) });
        let Reply::Locked { token, .. } = self.act(acquire("freed", "alice", 4)) else {
            panic!("no lock");
        };
        self.act(Command::LockRelease { name: "freed".parse().unwrap(), token });
    }

    fn runs(&mut self) {
        let queue = || "tenant".parse().unwrap();
        let owner = || "controller".parse().unwrap();
        let run: RunId = "gauntlet".parse().unwrap();
        let spec = gauntlet();
        self.act(Command::SubmitOwnedRun {
            run: run.clone(),
            queue: queue(),
            spec,
            owner: owner(),
        });
        self.step(&run);
        let (work_id, token) = self.claim("pair");
        let result = WorkResult { text: "{}".to_owned(), pair: None };
        self.act(Command::Complete { work_id, token, result, then: Vec::new() });
        self.step(&run);
        let (work_id, token) = self.claim("pair");
        let pair = Some(PairResult { games: [game(Score::Win), game(Score::Draw)] });
        let result = WorkResult { text: "{}".to_owned(), pair };
        self.act(Command::Complete { work_id, token, result, then: Vec::new() });
        self.long_test(run, owner());

        let run: RunId = "tournament".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: tournament() });
        self.act(Command::CancelRun { run });
        self.another_game();
        self.tasks();
        self.act(Command::DisownRun { run: "never-came".parse().unwrap() });
    }

    /// A tournament with the user's runner, and one pair of it.
    fn another_game(&mut self) {
        let run: RunId = "hex".parse().unwrap();
        let spec = RunSpec::Tournament(TournamentSpec {
            has_duels: false,
            is_gauntlet: false,
            contestants: ["g0", "g1"].map(|name| contestant(name, Limit::Nodes(32))).into(),
            play: Play { runner: vec!["hexzero".to_owned()], ..play(Openings::Numbered(1_000)) },
            pairs: 1,
        });
        self.act(Command::SubmitRun { run: run.clone(), queue: "tenant".parse().unwrap(), spec });
        self.step(&run);
        let (work_id, token) = self.claim("pair");
        let games = [Score::Win, Score::Loss]
            .map(|score| GameResult { ending: Ending::Rules, ..game(score) });
        let result = WorkResult { text: "{}".to_owned(), pair: Some(PairResult { games }) };
        self.act(Command::Complete { work_id, token, result, then: Vec::new() });
        self.step(&run);
    }

    /// The next step of a run, if it has one.
    fn step(&mut self, run: &RunId) {
        let known = self.machine.run(run).unwrap();
        if let Some(step) = plan::next_command(known, 3, self.machine.format()) {
            self.act(step);
        }
    }

    /// A Job with a task that is done, one that failed, and one that runs again.
    fn tasks(&mut self) {
        self.stored_values(job());
        self.provenance();
        let run: RunId = "job".parse().unwrap();
        let queue = || "tenant".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: job() });
        self.step(&run);
        let (work_id, token) = self.claim("process");
        self.act(Command::Start { work_id, token });
        let result = WorkResult { text: "{\"loss\":0.5}".to_owned(), pair: None };
        self.act(Command::Complete { work_id, token, result, then: Vec::new() });
        for _ in 0..2 {
            let (work_id, token) = self.claim("process");
            let error = "exit 7".to_owned();
            self.act(Command::Fail { work_id, token, error, retry: false });
        }
        self.act(Command::RetryRun { run: run.clone(), index: Some(1) });
        self.act(Command::RetryFrom { run: run.clone(), index: 1, checkpoint: None });
        self.act(Command::RetryLost { run, index: Some(0) });

        let run: RunId = "broken".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: job() });
        for _ in 0..4 {
            self.step(&run);
            let (work_id, token) = self.claim("process");
            let error = "exit 1; Traceback:\nno such page".to_owned();
            self.act(Command::Fail { work_id, token, error, retry: false });
        }
        self.step(&run);
        assert!(self.machine.run(&run).unwrap().outcome.is_some(), "more than three tasks failed");

        let run: RunId = "interrupted".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: job() });
        self.step(&run);
        self.claim("process");
        self.act(Command::CancelRun { run });

        let run: RunId = "forgotten".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: job() });
        self.act(Command::CancelRun { run: run.clone() });
        self.act(Command::ReplaceRun {
            run: run.clone(),
            queue: queue(),
            spec: job(),
            after: Vec::new(),
            tests: Vec::new(),
        });
        self.act(Command::CancelRun { run: run.clone() });
        self.act(Command::ForgetRun { run });

        let run: RunId = "now".parse().unwrap();
        let later: RunId = "later".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: job() });
        self.act(Command::SubmitRunAfter {
            run: later.clone(),
            queue: queue(),
            spec: gauntlet(),
            owner: None,
            after: vec![run.clone()],
        });
        self.act(Command::SubmitRunAfterTests {
            run: "if-promoted".parse().unwrap(),
            queue: queue(),
            spec: job(),
            owner: None,
            after: vec![later.clone()],
            tests: vec![later],
        });
        let change = RunChange { suspended: Some(true), parallelism: Some(2), priority: None };
        self.act(Command::ChangeRun { run, version: None, change });

        let run: RunId = "thinned".parse().unwrap();
        self.act(Command::SubmitRun { run: run.clone(), queue: queue(), spec: job() });
        self.act(Command::CancelTask { run: run.clone(), index: 1 });
        self.step(&run);

        let from = "917c398".to_owned();
        let to = "eb7caa8".to_owned();
        for incident in [
            Incident::SwimRecovered { recoveries: 1 },
            Incident::CheckoutUpdateBegan { from, to },
            Incident::ElectionReset,
            Incident::LeaderForced { to: name("node-b") },
            Incident::Elected { term: 1 },
            Incident::Online,
        ] {
            self.act(Command::RecordIncident { node: name("node-a"), incident });
        }
    }
}

/// A claim of one item of a type.
fn claimer(work_type: &str) -> Claim {
    Claim {
        node: name("node-a"),
        capabilities: words(["chess"]),
        labels: labels(),
        work_types: words([work_type]),
        limit: 1,
        lease: LEASE,
    }
}

fn name(node: &str) -> NodeId {
    node.parse().unwrap()
}

fn words<const N: usize>(words: [&str; N]) -> BTreeSet<String> {
    words.map(str::to_owned).into()
}

fn labels() -> BTreeMap<String, String> {
    BTreeMap::from([("zone".to_owned(), "east".to_owned())])
}

fn item(work_type: &str) -> NewItem {
    NewItem {
        key: None,
        queue: "default".parse().unwrap(),
        work_type: work_type.to_owned(),
        priority: 50,
        payload: Payload::Opaque("{\"games\":8}".to_owned()),
        needs: Needs::default(),
        attempts_max: 3,
        attempt_timeout: Span(1_800_000),
        pending_timeout: None,
        total_timeout: None,
        delay: Span(0),
        group: None,
        after: [].into(),
        notify: false,
    }
}

fn game(score: Score) -> GameResult {
    GameResult { score: Ok(score), ending: Ending::Checkmate, plies: 80, moves_hash: 12_345 }
}

fn play(openings: Openings) -> Play {
    Play {
        seed: 7,
        openings,
        plies_max: 300,
        reply_timeout: Span(10_000),
        time_margin: Span(50),
        rules: Default::default(),
        window: 2,
        priority: 50,
        demand: Demand { cpu_milli: 1_000, ..Demand::default() },
        workspace: Default::default(),
        unpinned: Vec::new(),
        env: [].into(),
        labels: [].into(),
        capabilities: [].into(),
        runner: Vec::new(),
        players: None,
        counts_repeats_once: false,
        bench: None,
        thread_cpus: None,
        batch: None,
        timeout: None,
    }
}

fn gauntlet() -> RunSpec {
    let bounds = Hypotheses { elo0_milli: 0, elo1_milli: 10_000 };
    RunSpec::Gauntlet(GauntletSpec {
        candidate: contestant("new", Limit::Nodes(500)),
        baselines: vec![contestant("old", Limit::Depth(3))],
        play: play(Openings::Quiet(8)),
        stop: Stop {
            pairs_min: 10,
            pairs_max: 100,
            sprt: Sprt {
                model: SprtModel::Normalized,
                elo0_milli: 0,
                elo1_milli: 5_000,
                alpha_ppm: 50_000,
                beta_ppm: 50_000,
            },
            baselines: BTreeMap::from([("old".to_owned(), bounds)]),
        },
    })
}

fn job() -> RunSpec {
    RunSpec::Job(JobSpec {
        task: Task {
            argv: vec!["true".to_owned(), "{lr} ${lr}".to_owned()],
            each: Parameters {
                names: vec!["lr".to_owned()],
                rows: vec![vec!["3.10".to_owned()]; 4].into(),
                braces: Braces::Escaping,
                stored: None,
            },
            env: labels(),
            retry_on: [FailureKind::Exit(Some(75))].into(),
            grace: Some(Span(45_000)),
            ..Task::default()
        },
        completions: 4,
        parallelism: 3,
        attempts_max: 3,
        attempt_timeout: Span(60_000),
        priority: 50,
        needs: Needs::default(),
        failures_max: Some(3),
        task_deadline: Some(Span(3_600_000)),
    })
}
