//! Draws the commands that move no items.

use std::collections::BTreeMap;

use ringrift_core::access::{AccessChange, Principal, Role};
use ringrift_core::command::Command;
use ringrift_core::data::BlobId;
use ringrift_core::event::{DamagePlace, Incident, Note, Severity};
use ringrift_core::fixtures::{gauntlet, job};
use ringrift_core::health::Absence;
use ringrift_core::limit_usage::{ClusterLimit, LimitUsage};
use ringrift_core::mode::{ConsensusMode, MembershipMode, ModeChange, ModeWish};
use ringrift_core::notify::{DeliveryStep, NotifyChange};
use ringrift_core::optimization::{
    NewRange, OptimizationChange, OptimizationStep, Real, SearchState,
};
use ringrift_core::ratings::{Counted, RatingsChange};
use ringrift_core::run::report::Judgement;
use ringrift_core::run::{RunSpec, Verdict};
use ringrift_core::time::{Moment, Span};
use ringrift_core::training::{TrainingChange, TrainingStep};
use serde_json::{from_value, json};

use super::{Dice, run_id};

impl Dice<'_> {
    pub(super) fn cluster(&self) -> Command {
        let wish = ModeWish {
            membership: self.maybe(self.of(&[MembershipMode::Http, MembershipMode::Swim])),
            consensus: self.maybe(self.of(&[ConsensusMode::Hybrid, ConsensusMode::Raft])),
        };
        let node = self.node();
        let yes = self.one_in(2);
        let incidents = [
            Incident::GpuIdle { gpu: "0".into() },
            Incident::GpuIdle { gpu: "1".into() },
            Incident::SyncCompleted { blobs: 1 },
            Incident::Damaged { place: DamagePlace::File, blob: BlobId([1; 32]), copies: 1 },
            Incident::NearLimit(Box::new(LimitUsage {
                limit: ClusterLimit::Runs,
                used: 4,
                most: 5,
                users: Vec::new(),
            })),
        ];
        match self.below(10) {
            0 => Command::InitCluster { cluster_id: self.name(&["", "one", "two"]) },
            1 => Command::ChangeMembers { retired: self.maybe(self.below(3)), automatic: yes },
            2..4 => Command::ChangeMode(self.of(&[ModeChange::Set(wish), ModeChange::Wish(wish)])),
            4 => Command::ChangeMode(ModeChange::Fallback(yes)),
            5..7 => {
                Command::SetHealth(self.maybe(Absence { voters: self.below(2), lost: 1, nodes: 3 }))
            }
            _ => Command::RecordIncident { node, incident: self.of(&incidents) },
        }
    }

    pub(super) fn access(&self) -> AccessChange {
        let name = self.name(&["anna", "anna", "anna", "bob", "node-0", "secret"]);
        let node = self.node();
        let key = [self.below(3); 32];
        match self.below(12) {
            0..3 => {
                let role = self.of(&[Role::Read, Role::Join, Role::JoinMany]);
                let principal =
                    Principal { name, role, queue: self.one_in(5).then(|| self.queue()) };
                AccessChange::CreateToken { principal, digest: key, life: self.maybe(Span(60_000)) }
            }
            3 => AccessChange::RevokeToken(name),
            4 => AccessChange::Renew(key),
            5 => AccessChange::Revoke(node),
            6 => AccessChange::RotateGossipKey,
            7 => AccessChange::TrustPods(self.name(&["", "{}"])),
            _ => AccessChange::Admit { token: name, node, key },
        }
    }

    pub(super) fn notify(&self) -> NotifyChange {
        let receiver = self.name(&["chat", "chat", "mail"]);
        let model = &self.state.model;
        let known = model
            .deliveries
            .receivers
            .get(&receiver)
            .map(|delivery| (delivery.done, delivery.tries()));
        let to = self.below(model.events.len() + 4);
        let is_refused = self.one_in(2);
        let step = match self.below(11) {
            0 => {
                let event_type = "test".into();
                let title = self.name(&[" ", "title"]);
                let message = String::new();
                let details = BTreeMap::new();
                let severity = Severity::Error;
                return NotifyChange::Send(Note { event_type, title, message, severity, details });
            }
            1 => return NotifyChange::Quiet(Span::seconds(self.of(&[0, 604_800, 604_801]))),
            2..4 => return NotifyChange::Add(receiver),
            4 => DeliveryStep::Skip(to),
            5 => DeliveryStep::Delivered,
            6 => DeliveryStep::Failed { error: "busy".into(), is_refused, pause: Span(500) },
            7 => DeliveryStep::GiveUp,
            _ => DeliveryStep::Begin(to),
        };
        NotifyChange::Step { receiver, seen: self.mostly(known.into_iter(), (to, 0)), step }
    }

    pub(super) fn ratings(&self) -> Command {
        let row = |_| {
            let won = self.below(3);
            let lost = self.below(2);
            let counted =
                self.of(&[Counted::Games([lost, 0, won]), Counted::Pairs([0, lost, 0, 0, won])]);
            ([(); 2].map(|()| self.name(&["a", "b", "c", "d"])), counted)
        };
        let rows = (0..self.of(&[0, 1, 1, 2])).map(row).collect();
        let import = RatingsChange::Import { source: self.maybe(self.name(&["", "x", "x"])), rows };
        let change = self.mostly([import].into_iter(), RatingsChange::Forget);
        Command::ChangeRatings { pool: run_id(self.below(2)), change }
    }

    pub(super) fn training(&self) -> Command {
        let training = run_id(self.of(&[3, 3, 3, 1]));
        let known = self.state.model.loops.iter().filter(|it| it.is(&training));
        let version = self.mostly(known.map(|it| it.version), 0);
        let step = |step| TrainingChange::Step { version, generation: self.below(2), step };
        let change = match self.below(13) {
            0 => TrainingChange::Pause,
            1 => TrainingChange::Resume { generations: self.maybe(self.below(3)) },
            2 => self.of(&[
                TrainingChange::Forget,
                TrainingChange::Forget,
                TrainingChange::Archived(Moment(1)),
                TrainingChange::Replace { generation: 1, by: None },
                TrainingChange::DropGames {
                    generation: 1,
                    shards: [0].into(),
                    reason: String::new(),
                    by: None,
                },
            ]),
            3 => TrainingChange::Discard,
            4 | 5 => step(TrainingStep::Open(0)),
            6 => step(TrainingStep::Rated(0, [1; 5])),
            7 => step(TrainingStep::End),
            8 => step(self.of(&[
                TrainingStep::Matched(Vec::new()),
                TrainingStep::Release,
                TrainingStep::NotYet,
            ])),
            9 => step(TrainingStep::Diverged { pauses: self.of(&[true, false]) }),
            _ => {
                let RunSpec::Job(job) = job() else { panic!("a Job") };
                let spec = from_value(json!({
                    "seed": self.of(&[1, 2]), "order": {"Lockstep": 0}, "generations": 9,
                    "initial": {"Program": job}, "play": job, "train": job, "games": 4,
                    "games_per_shard": 2, "window": {"positions_min": 1, "positions_max": 9},
                    "reuse_milli": 1_000, "restart_after": 3, "rating_pairs": 0, "rating_back": [],
                }));
                let spec = spec.expect("a spec");
                TrainingChange::Start { queue: self.queue(), spec, owner: self.owner() }
            }
        };
        Command::ChangeTraining { training, change }
    }

    pub(super) fn optimization(&self) -> Command {
        let id = run_id(self.of(&[1, 1, 1, 3]));
        let known = || self.state.model.loops.iter().filter(|it| it.is(&id));
        let started = Moment(self.mostly(known().map(|it| it.started), 0));
        let version = self.mostly(known().map(|it| it.version), 0);
        let step = |step| OptimizationChange::Step { started, version, step };
        let search = SearchState {
            values: vec![],
            distribution: vec![],
            sums: vec![],
            forfeits: 0,
            forfeiter: vec![],
        };
        let ends = [self.of(&[0.0, 0.0, 7.0]), self.of(&[5.0, 9.0])].map(Into::into);
        let range = NewRange { name: self.name(&["c", "c", "d"]), ends };
        let test = Judgement { verdict: Verdict::Promote, pairs: 4, elo: [None; 3] };
        let change = match self.below(10) {
            0 => OptimizationChange::Pause,
            1 => OptimizationChange::Resume,
            2 => OptimizationChange::Forget,
            3 => step(OptimizationStep::Learnt(search)),
            4 => step(OptimizationStep::Judged(test)),
            5 => step(OptimizationStep::Unconfirmed { pairs: 20, finding: "forfeits".into() }),
            6 => step(OptimizationStep::Clamp(range)),
            7 => OptimizationChange::SetRanges(vec![range]),
            _ => {
                let RunSpec::Gauntlet(gate) = gauntlet() else { panic!("a gauntlet") };
                let [one, min, max] = [1.0, 0.0, 9.0].map(Real::from);
                let parameter = json!({"name": "c", "start": one, "min": min, "max": max, "step": one, "decimals": 0});
                let spec = from_value(json!({
                    "method": "Cma", "engine": gate.candidate, "parameters": [parameter], "generations": 9,
                    "duels": self.of(&[2, 4]), "pairs_per_duel": 1, "play": gate.play, "confirm": gate.stop,
                }));
                let spec = spec.expect("a spec");
                OptimizationChange::Start { queue: self.queue(), spec, owner: self.owner() }
            }
        };
        Command::ChangeOptimization { id, change }
    }
}
