//! The nodes: they run tasks, and store and fetch blobs as agents do.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_cluster::blobs::last_seen::LastSeen;
use ringrift_cluster::blobs::placement::{Placer, Shortfall, Sites, StoreUse, Target};
use ringrift_core::command::{Claim, Command, Reply, WorkResult};
use ringrift_core::data::{BlobId, DataChange, Differences, DigestRange};
use ringrift_core::id::{NodeId, Token, WorkId};
use ringrift_core::queue::artifact::{Artifact, Checkpoint};
use ringrift_core::time::{Moment, Span};

use super::leaving::Departure;
use super::store::Link;
use super::{Checked, Flaw, Fleet, WORK_END};

const LEASE: Span = Span::seconds(30);
const COMPARE_PERIOD: Span = Span::seconds(120);
/// The chances in each tick. Three tasks store three times as much as a slow store takes.
const CHECKPOINT_PER_MILLE: u64 = 500;
const END_PER_MILLE: u64 = 4;

#[derive(Debug, Default)]
pub(super) struct Host {
    /// Lasting nodes run no tasks.
    pub(super) is_lasting: bool,
    pub(super) is_full: bool,
    pub(super) absent_until: Option<Moment>,
    /// Its good copies, and the others.
    pub(super) disk: BTreeSet<BlobId>,
    pub(super) damaged: BTreeSet<BlobId>,
    /// With the index of its task.
    pub(super) attempt: Option<(WorkId, Token, u32)>,
    store_use: StoreUse,
    /// It grows with each absence.
    pub(super) generation: u64,
    /// It has taken a copy while there was no leader.
    pub(super) must_compare: bool,
    pub(super) last_seen: LastSeen,
    pub(super) departure: Option<Departure>,
    /// When it last confirmed each copy to a leaving node.
    pub(super) promised: BTreeMap<BlobId, Moment>,
}

impl Host {
    pub(super) const fn is_present(&self) -> bool {
        self.absent_until.is_none()
    }

    pub(super) fn receive(&mut self, id: BlobId) {
        self.damaged.remove(&id);
        self.disk.insert(id);
    }

    /// The blobs that it takes itself to have.
    pub(super) fn listing(&self) -> BTreeSet<BlobId> {
        &self.disk | &self.damaged
    }
}

impl Fleet {
    pub(super) fn host(&mut self, name: &NodeId) -> &mut Host {
        self.hosts.entry(name.clone()).or_default()
    }

    pub(super) fn add_host(&mut self, is_lasting: bool) -> Checked {
        let name =
            format!("n{:x}", self.chance.next()).parse::<NodeId>().map_err(|it| it.to_string())?;
        let store_use = [StoreUse::First, StoreUse::Last][self.chance.below(2)];
        self.hosts.insert(name, Host { is_lasting, store_use, ..Host::default() });
        Ok(())
    }

    pub(super) fn cut_off(&mut self, name: &NodeId, until: Moment) -> Checked {
        let host = self.host(name);
        host.absent_until = Some(until);
        host.generation += 1;
        self.end_attempt(name)
    }

    pub(super) fn end_attempt(&mut self, name: &NodeId) -> Checked {
        self.host(name).attempt = None;
        self.apply(Command::ExpireNode { node: name.clone() }).map(drop)
    }

    pub(super) fn replace_host(&mut self, name: &NodeId) -> Checked {
        self.cut_off(name, Moment::NEVER)?;
        self.hosts.remove(name).map_or(Ok(()), |gone| self.add_host(gone.is_lasting))
    }

    /// It restarts with an empty disk.
    pub(super) fn wipe(&mut self, name: &NodeId) -> Checked {
        self.host(name).disk.clear();
        self.host(name).damaged.clear();
        self.cut_off(name, self.now)
    }

    pub(super) fn step_host(&mut self, name: &NodeId) -> Checked {
        let Host { is_lasting, is_full, absent_until, attempt, .. } = *self.host(name);
        if absent_until.is_some_and(|until| until > self.now) {
            return Ok(());
        }
        // A node that returns may claim before it has reported its blobs.
        match attempt {
            Some((work_id, token, index)) => self.work(name, work_id, token, index)?,
            None if is_lasting || is_full || self.hosts[name].departure.is_some() => {}
            None => self.claim(name)?,
        }
        let has_returned = self.host(name).absent_until.take().is_some();
        let must_compare = std::mem::take(&mut self.host(name).must_compare);
        if has_returned || must_compare || self.now.0.is_multiple_of(COMPARE_PERIOD.0) {
            let Differences { unknown, unlisted, missing } = self.machine.catalog().compare(
                name,
                &self.hosts[name].listing(),
                DigestRange::default(),
            );
            self.host(name).disk.retain(|id| unknown.binary_search(id).is_err());
            self.host(name).damaged.retain(|id| unknown.binary_search(id).is_err());
            unlisted.into_iter().try_for_each(|id| self.report(name, id))?;
            self.change([DataChange::Lose { node: name.clone(), blobs: missing }])?;
        }
        if !is_lasting {
            self.ask_for_copies(name);
        }
        Ok(())
    }

    fn claim(&mut self, name: &NodeId) -> Checked {
        let claim = Claim {
            node: name.clone(),
            capabilities: BTreeSet::new(),
            labels: BTreeMap::new(),
            work_types: BTreeSet::new(),
            limit: 1,
            lease: LEASE,
        };
        let Reply::Claimed(items) = self.apply(Command::Claim(claim))? else { return Ok(()) };
        let Some(item) = items.first() else { return Ok(()) };
        let (lease, origin) =
            item.state.lease().zip(item.origin()).ok_or("a claim without a task")?;
        let work_id = item.id;
        let token = lease.token;
        let tree = self.machine.checkpoint_of(item);
        for id in self.check_start(origin.index, tree)? {
            self.read_from_holders(id)?;
            let can_fetch =
                self.has_holder(id) || self.store.link != Link::Absent && self.store.has(id);
            if !can_fetch {
                self.read_from_store(id)?;
                return self.apply(Command::Release { work_id, token, delay: LEASE }).map(drop);
            }
            self.hold(name, id)?;
        }
        self.host(name).attempt = Some((work_id, token, origin.index));
        self.apply(Command::Start { work_id, token }).map(drop)
    }

    fn work(&mut self, name: &NodeId, work_id: WorkId, token: Token, index: u32) -> Checked {
        self.apply(Command::Heartbeat {
            node: name.clone(),
            claims: vec![(work_id, token)],
            lease: LEASE,
        })?;
        self.promises.note_work(index, self.now);
        if self.now >= WORK_END {
            return Ok(());
        }
        let tree = digest(self.chance.next());
        let part = digest(self.chance.next());
        if self.chance.per_mille(END_PER_MILLE) {
            self.store_new(name, tree)?;
            let result = WorkResult { text: format!(r#"{{"model":"{tree}"}}"#), pair: None };
            self.apply(Command::Complete { work_id, token, result, then: Vec::new() })?;
            self.promises.note_output(index, tree);
            self.host(name).attempt = None;
        } else if self.chance.per_mille(CHECKPOINT_PER_MILLE) {
            // One part never changes, and is sent only if the cluster lacks it.
            let base = digest(index.into());
            if self.machine.catalog().copies(&base, &self.hosts_where(Host::is_present)) == 0 {
                self.store_new(name, base)?;
            }
            [part, tree].into_iter().try_for_each(|id| self.store_new(name, id))?;
            self.change([DataChange::Retain { blob: tree, parts: vec![base, part] }])?;
            let checkpoint = Some(Checkpoint { tree, sequence: self.now.0, is_whole: true });
            self.apply(Command::Keep {
                work_id,
                artifact: Artifact::Checkpoint { token, checkpoint },
            })?;
            self.promises.note_checkpoint(index, [tree, part, base]);
        }
        Ok(())
    }

    pub(super) fn hold(&mut self, name: &NodeId, id: BlobId) -> Checked {
        self.host(name).receive(id);
        self.report(name, id)
    }

    pub(super) fn report(&mut self, name: &NodeId, id: BlobId) -> Checked {
        self.host(name).last_seen.reset(&[id]);
        self.change([DataChange::Hold { node: name.clone(), blobs: vec![(id, 1)] }])
    }

    /// Whether the catalog leads to a node that delivers a blob.
    pub(super) fn has_holder(&self, id: BlobId) -> bool {
        let holders = self
            .machine
            .catalog()
            .blobs()
            .get(&id)
            .into_iter()
            .flat_map(|blob| blob.holders.iter());
        holders
            .filter_map(|name| self.hosts.get(name))
            .any(|it| it.is_present() && it.disk.contains(&id))
    }

    fn store_new(&mut self, name: &NodeId, id: BlobId) -> Checked {
        self.hold(name, id)?;
        self.place(
            &Shortfall { id, holders: [name.clone()].into(), must_last: true },
            self.hosts[name].store_use,
        )?;
        self.check_placement(id)
    }

    pub(super) fn place(&mut self, blob: &Shortfall, store: StoreUse) -> Checked {
        let lasting =
            self.hosts_where(|host| host.is_lasting && self.flaw != Some(Flaw::NoLastingCopy));
        let sites =
            Sites { nodes: Vec::from_iter(self.hosts_where(Host::is_present)), lasting, store };
        self.read_from_holders(blob.id)?;
        let mut placer = Placer::new(blob, &sites);
        while let Some(target) = placer.next_target()
            && self.has_holder(blob.id)
        {
            match &target {
                Target::Node(node) | Target::Lasting(node) if !self.hosts[node].is_full => {
                    self.hold(node, blob.id)?
                }
                Target::Store if self.store.link == Link::Fast => self.upload(blob.id)?,
                Target::Node(_) | Target::Lasting(_) | Target::Store => continue,
            }
            placer.succeed(&target);
        }
        Ok(())
    }
}

fn digest(number: u64) -> BlobId {
    BlobId(std::array::from_fn(|at| number.to_le_bytes()[at % 8]))
}
