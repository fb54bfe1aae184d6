//! Checkpoints, outputs and backups, while nodes are lost, absent, full or leaving, leaders fail, majorities are lost, copies
//! are damaged, and the store is slow, absent, emptied or shared with a copy of the cluster.
//!
//! The machine and all decisions are the agent's own; disks, transfers and the store are sets of digests. The log never loses an
//! entry, since the other worlds cover that. The [checks](oracle) look at the disks, not at the catalog.

mod damage;
mod leadership;
mod leaving;
mod nodes;
mod oracle;
mod release;
mod rival;
mod store;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_cluster::blobs::absence;
use ringrift_cluster::blobs::listing::SLICE_OBJECTS;
use ringrift_cluster::blobs::placement::{self, StoreUse};
use ringrift_core::command::{Batch, Command, FORMAT, FORMAT_10, Reply};
use ringrift_core::data::DataChange;
use ringrift_core::fixtures;
use ringrift_core::id::{NodeId, Position, QueueName, RunId};
use ringrift_core::machine::Machine;
use ringrift_core::run::RunSpec;
use ringrift_core::time::{Moment, Span};

use self::nodes::Host;
use self::oracle::Promises;
use self::store::{Link, Store};
use crate::chance::Chance;

/// The period of the leader's copier.
const TICK: Span = Span::seconds(5);
/// Faults end after an hour. Tasks go on for longer than any wait, and then pause until the last check.
const FAULTS_END: Moment = Moment(3_600_000);
const WORK_END: Moment = Moment(5_100_000);
const END: Moment = Moment(5_400_000);
const TASKS_AT_ONCE: u32 = 3;
const WORKERS: usize = 4;

type Checked<T = ()> = Result<T, String>;

/// A rule that loses data, to show that the checks see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Flaw {
    /// The cluster stays at format 10: one checkpoint for each task, and no wait for absent holders.
    Format10,
    /// Digests alone place the copies.
    NoLastingCopy,
    /// A round uploads all blobs that the store lacks.
    WholeBacklog,
    /// A checkpoint is not pinned during its upload.
    NoPins,
    /// The store's clean-up ignores the backups.
    EarlyDeletion,
    /// Without a majority, a leaving node counts the copies that it last saw, although their holders may be dead.
    DeadHolders,
    /// A leaving node takes the catalog's record of the store for the store.
    TrustedRecord,
    /// A client does not notice that only a minority of voters lives.
    UnnoticedMinority,
    /// A node confirms its copy to a leaving one without a check.
    UncheckedCopy,
    /// A leader takes all backups under its cluster's id for its own.
    UnnoticedRival,
    /// The leader releases a spare copy by the catalog's record of the store.
    ReleaseByRecord,
    /// A node confirms a copy while it asks to drop it.
    MutualRelease,
}

pub(crate) struct Fleet {
    chance: Chance,
    flaw: Option<Flaw>,
    machine: Machine,
    now: Moment,
    /// Log entries so far.
    pub(crate) operations: u64,
    hosts: BTreeMap<NodeId, Host>,
    store: Store,
    promises: Promises,
    /// The leader's last look for absent holders: its time, and the nodes that were alive.
    looked_at: Moment,
    was_alive: BTreeSet<NodeId>,
    /// While there is no leader: the time at which one is elected.
    leaderless_until: Option<Moment>,
    /// The last time at which the store was emptied or copies were damaged.
    spoiled_at: Option<Moment>,
    /// The last time at which a backup was impossible.
    troubled_at: Moment,
}

impl Fleet {
    pub(crate) fn new(seed: u64, flaw: Option<Flaw>) -> Self {
        Self {
            chance: Chance::new(seed),
            flaw,
            machine: Machine::default(),
            now: Moment::default(),
            operations: 0,
            hosts: BTreeMap::new(),
            store: Store::default(),
            promises: Promises::default(),
            looked_at: Moment::default(),
            was_alive: BTreeSet::new(),
            leaderless_until: None,
            spoiled_at: None,
            troubled_at: Moment::default(),
        }
    }

    pub(crate) fn play(&mut self) -> Checked {
        let run = self.set_up()?;
        let faults_per_mille = self.chance.between(5, 80);
        while self.now < END {
            self.now = self.now.after(TICK);
            if self.leaderless_until.is_some_and(|until| until <= self.now) {
                self.elect()?;
            }
            if self.leaderless_until.is_some() {
                self.step_departures()?;
                continue;
            }
            if self.now == FAULTS_END {
                self.heal();
                self.read_everything()?;
            } else if self.now < FAULTS_END && self.chance.per_mille(faults_per_mille) {
                self.disturb()?;
            }
            self.step_departures()?;
            if self.leaderless_until.is_some() {
                continue;
            }
            self.apply(Command::StepJob { run: run.clone(), most: TASKS_AT_ONCE })?;
            for name in Vec::from_iter(self.hosts.keys().cloned()) {
                self.step_host(&name)?;
            }
            self.drop_spare_copies()?;
            self.keep_copies()?;
            self.archive()?;
            self.step_rival()?;
        }
        self.check_end()
    }

    fn set_up(&mut self) -> Checked<RunId> {
        let format = if self.flaw == Some(Flaw::Format10) { FORMAT_10 } else { FORMAT };
        self.apply(Command::RaiseFormat { format })?;
        for number in 0..WORKERS + [0, 1, 1, 3][self.chance.below(4)] {
            self.add_host(number >= WORKERS)?;
        }
        self.store.link = [Link::NoStore, Link::Fast, Link::Slow][self.chance.below(3)];
        // The store grows to about a thousand objects.
        self.store.slice_objects = [200, SLICE_OBJECTS][self.chance.below(2)];
        let run = "train".parse::<RunId>().map_err(|it| it.to_string())?;
        let mut spec = fixtures::job();
        if let RunSpec::Job(job) = &mut spec {
            job.task.argv.push("ringrift-output:model".to_owned());
            job.completions = 1_000;
            job.parallelism = TASKS_AT_ONCE;
            job.attempt_timeout = Span(END.0);
        }
        self.apply(Command::SubmitRun { run: run.clone(), queue: QueueName::default(), spec })?;
        Ok(run)
    }

    fn apply(&mut self, command: Command) -> Checked<Reply> {
        self.operations += 1;
        let position = Position { term: 1, index: self.operations };
        let batch = Batch { now: self.now, commands: vec![command] };
        let reply = self.machine.apply(position, &batch).remove(0);
        reply.map_err(|refusal| format!("{batch:?} was refused: {refusal}"))
    }

    fn change(&mut self, changes: impl IntoIterator<Item = DataChange>) -> Checked {
        let format = self.machine.format();
        let mut known =
            changes.into_iter().map(Command::ChangeData).filter(|it| it.format() <= format);
        known.try_for_each(|command| self.apply(command).map(drop))
    }

    fn hosts_where(&self, is_wanted: impl Fn(&Host) -> bool) -> BTreeSet<NodeId> {
        self.hosts
            .iter()
            .filter(|(_, host)| is_wanted(host))
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Machines of one provider fail together.
    fn disturb(&mut self) -> Checked {
        self.troubled_at = self.now;
        let mut group = self.hosts_where(|_| true);
        group.retain(|name| {
            self.chance.per_mille(if self.hosts[name].is_lasting { 250 } else { 600 })
        });
        let until = self.now.after(Span::seconds(self.chance.between(10, 1_200)));
        match self.chance.below(17) {
            0..=2 => group.iter().try_for_each(|name| self.replace_host(name)),
            3..=5 => group.iter().try_for_each(|name| self.cut_off(name, until)),
            6 => {
                for host in self.hosts.values_mut() {
                    host.is_full = self.chance.per_mille(if host.is_lasting { 700 } else { 150 });
                }
                Ok(())
            }
            7 => group.first().map_or(Ok(()), |name| self.wipe(name)),
            8 | 9 => {
                self.begin_departures(&group, until);
                Ok(())
            }
            10 => {
                self.fail_leader();
                Ok(())
            }
            11 => self.lose_majority(&group, until),
            12 => {
                for name in &group {
                    self.damage_disk(name);
                }
                Ok(())
            }
            _ => self.disturb_store(),
        }
    }

    /// A slow store stays slow.
    fn heal(&mut self) {
        self.troubled_at = self.now;
        for host in self.hosts.values_mut() {
            host.is_full = false;
            host.departure = None;
            if host.absent_until.is_some() {
                host.absent_until = Some(self.now);
            }
        }
        if self.store.link == Link::Absent {
            self.store.link = Link::Slow;
        }
    }

    /// The leader's duties for the catalog.
    fn keep_copies(&mut self) -> Checked {
        let alive = self.hosts_where(Host::is_present);
        let lasting = self.hosts_where(|it| it.is_lasting);
        if *self.machine.catalog().lasting() != lasting {
            self.change([DataChange::SetLasting { nodes: lasting.clone() }])?;
        }
        let short = placement::shortfalls(&self.machine.freeze(), &alive, &lasting);
        for blob in short {
            self.place(&blob, StoreUse::Never)?;
        }
        if self.now.since(self.looked_at) >= Span::from(absence::LOOK_PERIOD) {
            self.looked_at = self.now;
            let seen = &std::mem::replace(&mut self.was_alive, alive.clone()) | &alive;
            self.change(absence::give_up(self.machine.catalog(), &seen, self.machine.format()))?;
            self.change(self.machine.freeze().clean_up(self.now).changes)?;
            self.check_retention()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_hold() {
        for seed in 0..30 {
            assert_eq!(Fleet::new(seed, None).play(), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn a_leaving_worker_is_not_its_own_survivor() {
        assert_eq!(Fleet::new(365, None).play(), Ok(()));
    }

    #[test]
    fn a_survivor_reports_its_copies_before_their_leaver_is_given_up() {
        for seed in [126, 137] {
            assert_eq!(Fleet::new(seed, None).play(), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn an_old_checkpoint_may_go_while_the_store_lacks_a_part_of_it() {
        assert_eq!(Fleet::new(1920, None).play(), Ok(()));
    }

    #[test]
    fn rules_that_lose_data_are_caught() {
        for (flaw, finding) in [
            (Flaw::Format10, "which absent nodes have"),
            (Flaw::Format10, "which is in reach"),
            (Flaw::NoLastingCopy, "a lasting node has room"),
            (Flaw::WholeBacklog, "the last backup"),
            (Flaw::NoPins, "which is in reach"),
            (Flaw::EarlyDeletion, "does not restore"),
            (Flaw::DeadHolders, "leaves with the last copy"),
            (Flaw::TrustedRecord, "leaves with the last copy"),
            (Flaw::UncheckedCopy, "leaves with the last copy"),
            (Flaw::UnnoticedRival, "the backups of another history"),
            (Flaw::ReleaseByRecord, "drops a copy"),
            (Flaw::MutualRelease, "drops a copy"),
            (Flaw::UnnoticedMinority, "although a survivor has room"),
        ] {
            let mut failures =
                (0..300).filter_map(|seed| Fleet::new(seed, Some(flaw)).play().err());
            assert!(failures.any(|it| it.contains(finding)), "{flaw:?}: no seed says {finding:?}");
        }
    }
}
