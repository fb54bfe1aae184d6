//! Commands of formats 10 to 12, drawn to suit the state: blind ones would nearly all be refused.
//!
//! All commands of an entry are drawn before it is applied, so some are stale. Only the runs of [`Topic::Usage`] and [`Topic::Tests`] get resources.

mod cluster;
mod namespaces;
mod tests_in_line;
mod usage;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::str::FromStr;

use ringrift_core::command::{Claim, Command, WorkResult};
use ringrift_core::data::{Alarm, BlobId, DataChange};
use ringrift_core::fixtures::{gauntlet, job, pair_result, task};
use ringrift_core::id::{NodeId, Owner, QueueName, RunId, Token, WorkId};
use ringrift_core::provenance::{
    AttemptReport, Environment, FailedOutputs, ProvenanceChange, SnapshotSource,
};
use ringrift_core::queue::artifact::{Artifact, Checkpoint, LogCopy};
use ringrift_core::queue::item::NewItem;
use ringrift_core::queue::process::OnDisconnect;
use ringrift_core::run::games::PackedGames;
use ringrift_core::run::packing::PackedTask;
use ringrift_core::run::{Ending, RunOutcome, RunSpec, Verdict};
use ringrift_core::time::{Moment, Span};

use super::Pairing;
use super::history::{Op, PlannedPart, Topic, node_id, run_id};
use crate::model::{Standing, split_mix};

/// Two namespaces, and the deleted ones that there can be of the first.
pub(super) const SCOPES: [&str; 5] = [
    "namespace:lab",
    "namespace:other",
    "namespace:lab:u1",
    "namespace:lab:u2",
    "namespace:lab:unknown",
];
pub(super) const BLOBS: u8 = 8;
/// The runs with lower numbers are Jobs.
const GAUNTLET: usize = 2;

struct Dice<'a> {
    seed: Cell<u64>,
    state: &'a Pairing,
}

impl Pairing {
    pub(super) fn draw(&self, topic: Topic, seed: u64) -> Command {
        let dice = Dice { seed: seed.into(), state: self };
        let [_, _, ready, claimed, running, ..] = self.model.counts();
        let is_idle = claimed + running == 0 && !dice.one_in(4);
        let command = match topic {
            // Without a claim these could only be fenced.
            Topic::Holder | Topic::Checkpoint if is_idle && ready > 0 => dice.claim(),
            Topic::Checkpoint if is_idle => dice.of(&[dice.job(), dice.retry(), dice.run()]),
            Topic::Claim => dice.claim(),
            Topic::Holder => dice.holder(),
            Topic::Checkpoint => dice.checkpoint(),
            Topic::Copies => Command::ChangeData(dice.copies()),
            Topic::Catalog => Command::ChangeData(dice.catalog()),
            Topic::Run => dice.run(),
            Topic::Job => dice.job(),
            Topic::Retry => dice.retry(),
            Topic::Provenance => Command::Provenance(dice.provenance()),
            Topic::Pairs => dice.pairs(),
            Topic::Tests => dice.tests_in_line(),
            Topic::Cluster => dice.cluster(),
            Topic::Access => Command::ChangeAccess(dice.access()),
            Topic::Notify => Command::Notify(dice.notify()),
            Topic::Ratings => dice.ratings(),
            Topic::Namespace => dice.namespace(),
            Topic::Usage => dice.usage(),
            Topic::Training => dice.training(),
            Topic::Optimization => dice.optimization(),
        };
        // A leader proposes nothing that the cluster's format lacks.
        if command.format() > self.model.format {
            Command::Tick
        } else if dice.one_in(8) {
            Command::By { caller: dice.name(&["anna", "bob"]), command: command.into() }
        } else {
            command
        }
    }
}

impl Dice<'_> {
    fn below<T: TryFrom<u64, Error: Debug>>(&self, end: usize) -> T {
        self.seed.set(split_mix(self.seed.get()));
        T::try_from(self.seed.get() % end as u64).expect("small")
    }

    fn one_in(&self, count: usize) -> bool {
        self.below::<u64>(count) == 0
    }

    fn of<T: Clone>(&self, all: &[T]) -> T {
        all[self.below::<usize>(all.len())].clone()
    }

    fn maybe<T>(&self, value: T) -> Option<T> {
        self.one_in(2).then_some(value)
    }

    fn mostly<T: Clone>(&self, suitable: impl Iterator<Item = T>, blind: T) -> T {
        let all = Vec::from_iter(suitable);
        if all.is_empty() || self.one_in(8) { blind } else { self.of(&all) }
    }

    fn name<T: FromStr<Err: Debug>>(&self, all: &[&str]) -> T {
        self.of(all).parse().expect("a name")
    }

    fn node(&self) -> NodeId {
        node_id(self.below(3))
    }

    fn queue(&self) -> QueueName {
        self.name(&["default", "default", "default", "team", "team", "guests"])
    }

    fn owner(&self) -> Option<Owner> {
        self.one_in(5).then(|| self.name(&["controller"]))
    }

    fn blob(&self) -> BlobId {
        BlobId([self.below(BLOBS.into()); 32])
    }

    fn blobs(&self, most: usize) -> Vec<BlobId> {
        (0..=self.below::<u8>(most)).map(|_| self.blob()).collect()
    }

    fn held(&self) -> (WorkId, Token) {
        let held = self.state.model.rows.iter().filter_map(|row| match row.standing {
            Standing::Held { token, .. } => Some((WorkId(row.id), token)),
            _ => None,
        });
        self.mostly(held, self.state.pick(self.below(12)))
    }

    fn job_id(&self) -> RunId {
        let jobs = self.state.model.runs.iter().filter(|it| !it.job.tasks.is_empty());
        self.mostly(jobs.map(|it| it.id.clone()), run_id(self.below(4)))
    }

    fn claim(&self) -> Command {
        let limit = self.of(&[1, 2, 4]);
        let lease = Span(self.of(&[3_000, 90_000, 90_000]));
        let claim = Claim {
            node: self.node(),
            capabilities: BTreeSet::new(),
            labels: BTreeMap::new(),
            work_types: BTreeSet::new(),
            limit,
            lease,
        };
        match self.below(30) {
            0..2 => Command::ClaimItem { work_id: WorkId(self.below(9)), claim },
            2 => {
                Command::Enqueue(vec![NewItem { priority: self.of(&[49, 50]), ..task("training") }])
            }
            3 => {
                let dead =
                    self.state.model.rows.iter().filter(|row| row.standing == Standing::Dead);
                Command::Redrive { work_id: WorkId(self.mostly(dead.map(|row| row.id), 1)) }
            }
            4 => Command::Cancel { work_id: WorkId(self.below(9)) },
            _ => Command::Claim(claim),
        }
    }

    fn holder(&self) -> Command {
        let (work_id, token) = self.held();
        let error = "broken".into();
        match self.below(16) {
            0..3 => Command::Start { work_id, token },
            3..6 => Command::Release { work_id, token, delay: Span(0) },
            6 => Command::Fail { work_id, token, error, retry: self.one_in(2) },
            7 => Command::Decline { work_id, token, error },
            8 => Command::ExpireNode { node: self.node() },
            9..11 => {
                let attempt = self.of(&[0, 1, 1, 2]);
                let switches = self.maybe(self.blob());
                let artifact = Artifact::Log(LogCopy { attempt, log: self.blob(), switches });
                Command::Keep { work_id, artifact }
            }
            _ => {
                let mut pair = pair_result(!self.one_in(8));
                pair.games[0].moves_hash = self.below(2);
                pair.games[0].ending = self.mostly([Ending::Repetition].into_iter(), Ending::Hang);
                let text = format!(r#"{{"model":"{}"}}"#, self.blob());
                let result = WorkResult { text, pair: Some(pair) };
                Command::Complete { work_id, token, result, then: vec![] }
            }
        }
    }

    fn checkpoint(&self) -> Command {
        let (work_id, token) = self.held();
        let tree = self.blob();
        // Checkpoints matter at the next claim.
        if self.one_in(4) {
            return Command::Release { work_id, token, delay: Span(0) };
        }
        if self.one_in(10) {
            return Command::Fail { work_id, token, error: "torn".into(), retry: self.one_in(2) };
        }
        let sequence = self.state.log.len() as u64 + self.below::<u64>(3);
        let new = Checkpoint { tree, sequence, is_whole: !self.one_in(6) };
        if self.one_in(3) {
            let artifact = Artifact::CheckpointAfterError { token, checkpoint: new };
            return Command::Keep { work_id, artifact };
        }
        let checkpoint = (!self.one_in(20)).then_some(new);
        Command::Keep { work_id, artifact: Artifact::Checkpoint { token, checkpoint } }
    }

    fn copies(&self) -> DataChange {
        // Most blobs have one holder, so that they get lost.
        let node = self.mostly([node_id(0)].into_iter(), self.node());
        match self.below(8) {
            0..3 => DataChange::GiveUp { node, blobs: self.blobs(12) },
            3 => DataChange::Lose { node, blobs: self.blobs(6) },
            _ => {
                let blobs = self.blobs(8).into_iter().map(|id| (id, self.of(&[5, 10])));
                DataChange::Hold { node, blobs: blobs.collect() }
            }
        }
    }

    fn catalog(&self) -> DataChange {
        let blob = self.blob();
        let blobs = self.blobs(3);
        let queue = self.queue();
        let name = self.maybe("book".into());
        let data = &self.state.model.data;
        match self.below(24) {
            0 => DataChange::Name { blob, name },
            1 => {
                let used = data.blobs.iter().map(|row| row.record.used);
                DataChange::Forget { blobs, unused_since: self.mostly(used, Moment::NEVER) }
            }
            2..4 => DataChange::Retain { blob, parts: self.blobs(2) },
            4 => DataChange::Renew { blobs },
            5..7 => DataChange::Charge { queue, blob },
            7 => {
                let own = data.ids(|row| row.uploads.contains_key(&queue)).into_iter();
                DataChange::NameInQueue { queue, blob: self.mostly(own, blob), name }
            }
            8 => DataChange::SetQuota { queue, bytes: self.of(&[0, 5, 10, 10 << 30]) },
            9 => DataChange::SetStore { location: name },
            10..12 => DataChange::SetStored { blobs, is_stored: !self.one_in(4) },
            12 => DataChange::SetLasting { nodes: [self.node(), self.node()].into() },
            13..15 => DataChange::Pin { blobs },
            15 => DataChange::Unpin,
            16 => DataChange::Isolate(!self.one_in(4)),
            17..19 => DataChange::Grant { scope: queue, blobs },
            22.. => DataChange::Want {
                owner: self.name(&["west", "east"]),
                blobs,
                is_wanted: self.one_in(2),
            },
            19 => {
                let created = Moment(self.of(&[1, 2, 3, 4]));
                DataChange::AnnounceBackup { created, kept_from: Moment(self.of(&[0, 0, 2, 5])) }
            }
            _ => {
                let count = || self.of(&[0, 0, 0, 1, 2]);
                let lost = count();
                let one_copy = count();
                let exposed = count();
                let is_backup_overdue = self.one_in(4);
                DataChange::SetAlarm(Alarm { lost, one_copy, exposed, is_backup_overdue })
            }
        }
    }

    fn submit(&self, number: usize) -> Command {
        let mut spec = if number < GAUNTLET { job() } else { gauntlet() };
        if let RunSpec::Job(job) = &mut spec {
            job.completions = self.of(&[1, 2, 4]);
            job.parallelism = self.of(&[1, 2, 3]);
            job.failures_max = self.maybe(self.below(2));
            job.task.on_disconnect = self.of(&[OnDisconnect::Stop, OnDisconnect::Continue]);
            match self.below(4) {
                0 => job.task.argv.push(format!("ringrift-data:{}", self.blob())),
                1 => job.task.workspace.upload = Some(self.blob()),
                _ => {}
            }
            job.task.argv.extend((!self.one_in(4)).then(|| "ringrift-output:model".into()));
        }
        if let Some(play) = spec.play_mut()
            && self.one_in(5)
        {
            play.demand.cpu_milli = 1_000;
        }
        let after = (0..self.of(&[0, 0, 1, 2])).map(|_| run_id(self.below(3))).collect();
        let run = run_id(number);
        let queue = self.queue();
        let owner = self.owner();
        Command::SubmitRunAfter { run, queue, spec, owner, after }
    }

    fn replace(&self, number: usize) -> Command {
        let Command::SubmitRunAfter { run, queue, spec, owner: _, after } = self.submit(number)
        else {
            panic!("not a submission")
        };
        let tests = after.iter().filter(|_| self.one_in(4)).cloned().collect();
        Command::ReplaceRun { run, queue, spec, after, tests }
    }

    fn run(&self) -> Command {
        let number = self.below(4);
        self.state.concrete(&match self.below(12) {
            0 => Op::CancelRun(number),
            1 => Op::DisownRun(number),
            3 if self.state.machine.format() >= 12 => return self.replace(number),
            2..4 => Op::ForgetRun(number),
            // Format 10 lets nodes claim the copy of a pair in a suspended run, which the model does not imitate.
            4..6 if number == GAUNTLET && self.state.machine.format() < 11 => {
                Op::ChangeRun(number, None, Some(self.of(&[49, 50])))
            }
            4..6 => Op::ChangeRun(number, Some(self.one_in(2)), self.maybe(self.of(&[49, 50]))),
            6..8 => return Command::FailDeclinedRun(run_id(number)),
            _ => return self.submit(number),
        })
    }

    fn job(&self) -> Command {
        let run = self.job_id();
        let packed = |index| {
            let work_id = self.state.machine.task(&run, index).and_then(|it| it.work_id);
            let work_id = self.mostly(work_id.into_iter(), WorkId(1));
            PackedTask { index, work_id, bytes: self.below(300) }
        };
        match self.below(10) {
            _ if self.state.model.runs.is_empty() => self.submit(0),
            0 => Command::CancelTask { run, index: self.below(4) },
            1 => {
                Command::PackResults { tasks: (0..3).map(packed).collect(), run, blob: self.blob() }
            }
            _ => Command::StepJob { run, most: self.of(&[0, 1, 4, 4]) },
        }
    }

    fn retry(&self) -> Command {
        let run = self.job_id();
        let index = self.of(&[0, 0, 0, 1, 1, 2, 3]);
        let key = (Some(run.clone()), u64::from(index));
        let own = self.state.model.histories.iter().filter(|it| it.key == key);
        let kept = own.flat_map(|it| &it.kept).map(|it| Some(it.tree)).chain([None]);
        match self.below(8) {
            6.. => Command::RetryWith {
                run,
                index: self.one_in(4).then_some(index),
                upload: self.blob(),
            },
            0 => Command::RetryRun { run, index: self.maybe(index) },
            1..3 => Command::RetryLost { run, index: self.maybe(index) },
            _ => {
                Command::RetryFrom { run, index, checkpoint: self.mostly(kept, Some(self.blob())) }
            }
        }
    }

    fn provenance(&self) -> ProvenanceChange {
        let report = Box::new(match self.below(9) {
            0..2 => AttemptReport::SettingUp,
            2..4 => AttemptReport::Environment(
                Environment {
                    python: self.maybe(self.name(&["3.9", "3.12"])),
                    ..Environment::default()
                },
                None,
            ),
            4..6 => AttemptReport::FailedOutputs(FailedOutputs {
                matching: Some(self.blob()),
                named: self.maybe(self.blob()),
            }),
            6 => return ProvenanceChange::Image { node: self.node(), image: "image".into() },
            _ => {
                let source =
                    SnapshotSource { times: self.maybe(self.blob()), ..SnapshotSource::default() }
                        .into();
                return ProvenanceChange::Describe {
                    snapshot: self.blob(),
                    queue: self.maybe(self.queue()),
                    source,
                };
            }
        });
        let work_id = self.held().0;
        let holder = self.state.machine.item(work_id).and_then(|it| it.last_node.clone());
        ProvenanceChange::Report {
            work_id,
            node: self.mostly(holder.into_iter(), self.node()),
            report,
        }
    }

    fn pairs(&self) -> Command {
        let Some(row) = self.state.model.runs.iter().find(|it| it.id == run_id(GAUNTLET)) else {
            return self.submit(GAUNTLET);
        };
        let run = self.mostly([row.id.clone()].into_iter(), run_id(self.below(4)));
        let matchup = self.of(&[0, 0, 0, 1, 2]);
        let index = self.below(2);
        match self.below(13) {
            12 => Command::ReduceCpus { run, cpu_milli: self.of(&[0, 500, 9_000]) },
            10 => Command::FailDeclinedRun(run),
            11 => Command::RetryRun { run, index: None },
            0..4 => Command::CopyPair { run, matchup, index },
            4 => Command::ExtendRun {
                run,
                pairs_max: 10 + self.below::<u32>(4),
                owner: self.owner(),
            },
            5 => {
                let first =
                    WorkId(self.mostly(row.games.reports.iter().map(|report| report.item), 1));
                let games = PackedGames { first, count: self.of(&[1, 2, 5]) };
                Command::PackGames { run, blob: self.blob(), games }
            }
            _ => {
                let run = GAUNTLET;
                let replay = self.below(2);
                let parts =
                    vec![PlannedPart { matchup, index, replay, own_queue: true, own_needs: true }];
                let op =
                    Op::Advance { run, stale: false, parts, handle: true, close: None, end: false };
                let mut command = self.state.concrete(&op);
                if let Command::AdvanceRun { advance, .. } = &mut command
                    && self.one_in(15)
                {
                    let verdict = self.mostly([Verdict::Inconclusive].into_iter(), Verdict::Reject);
                    advance.outcome = Some(RunOutcome::Verdict(verdict));
                }
                command
            }
        }
    }
}
