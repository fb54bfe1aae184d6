//! Workers that leave in order, by the agent's own rules.

use std::collections::BTreeSet;
use std::mem;
use std::time::Duration;

use ringrift_cluster::blobs::handover::{
    Confirmation, Handover, Keeper, LivingNode, Quorum, Surroundings,
};
use ringrift_cluster::blobs::last_seen::OnRecord;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::id::NodeId;
use ringrift_core::time::Moment;

use super::store::Link;
use super::{Checked, Flaw, Fleet};

#[derive(Debug)]
pub(super) struct Departure {
    begun: Moment,
    /// Its task goes on until then.
    exit_at: Moment,
    handover: Handover,
}

impl Fleet {
    pub(super) fn begin_departures(&mut self, group: &BTreeSet<NodeId>, latest: Moment) {
        for name in group.difference(&self.voters()) {
            let exit_at = if self.chance.per_mille(500) { self.now } else { latest };
            let begun = self.now;
            self.host(name).departure =
                Some(Departure { begun, exit_at, handover: Handover::default() });
        }
    }

    /// A worker asks the leader about its blobs, as long as it has not seen them safe.
    pub(super) fn ask_for_copies(&mut self, name: &NodeId) {
        let now = Duration::from_millis(self.now.0);
        let lasting = self.hosts_where(|host| host.is_lasting);
        let listing = self.hosts[name].listing();
        let last_seen = &mut self.host(name).last_seen;
        last_seen.set_lasting(lasting);
        last_seen.set_blobs(&listing);
        for id in Vec::from_iter(last_seen.due(now)) {
            let reply = self.record_of(id);
            self.host(name).last_seen.learn(id, reply, now);
        }
    }

    /// No report is ever on its way here.
    fn record_of(&self, id: BlobId) -> OnRecord {
        let catalog = self.machine.catalog();
        match catalog.blobs().get(&id) {
            Some(blob) => OnRecord::Copies {
                is_stored: catalog.store().blobs.contains(&id),
                holders: blob.holders.iter().cloned().collect(),
            },
            None => OnRecord::Forgotten,
        }
    }

    pub(super) fn step_departures(&mut self) -> Checked {
        for name in self.hosts_where(|host| host.is_present() && host.departure.is_some()) {
            let now = self.now;
            // The departure stays with its host, which could otherwise count as the voter.
            let Some(departure) = &mut self.host(&name).departure else { continue };
            let mut handover = mem::take(&mut departure.handover);
            let begun = departure.begun;
            let is_due = departure.exit_at <= now;
            let is_free = self.hand_over(&name, &mut handover, is_due)?;
            if is_due && is_free {
                self.check_exit(&name, begun)?;
                self.replace_host(&name)?;
                continue;
            }
            if let Some(departure) = &mut self.host(&name).departure {
                departure.handover = handover;
            }
            if is_due {
                self.check_stay(&name)?;
            }
        }
        Ok(())
    }

    fn surroundings(&self, name: &NodeId) -> Surroundings {
        let voters = self.voters();
        let mut around = Surroundings::default();
        for (other, host) in &self.hosts {
            if other != name && host.is_present() {
                let living =
                    LivingNode { generation: host.generation, is_replica: voters.contains(other) };
                around.alive.insert(other.clone(), living);
            }
        }
        if self.flaw != Some(Flaw::UnnoticedMinority) {
            around.voters = voters;
        }
        if self.flaw == Some(Flaw::DeadHolders) && around.quorum() == Quorum::Minority {
            around.alive.clear();
        }
        around
    }

    /// One pass. Returns whether the node may leave.
    fn hand_over(
        &mut self,
        name: &NodeId,
        handover: &mut Handover,
        is_last: bool,
    ) -> Checked<bool> {
        let now = Duration::from_millis(self.now.0);
        let around = self.surroundings(name);
        // An agent waits for the leader that it expects.
        if around.quorum() == Quorum::Majority && self.leaderless_until.is_some() {
            return Ok(false);
        }
        handover.begin_pass(&around, is_last, now);
        let host = &self.hosts[name];
        let open = handover.may_leave(&host.listing(), &around, &host.last_seen).err();
        for id in open.unwrap_or_default() {
            if let Some(confirmation) = self.find_keeper(name, id, &around)? {
                handover.confirm(id, confirmation, now);
            }
        }
        let host = &self.hosts[name];
        Ok(handover.may_leave(&host.listing(), &around, &host.last_seen).is_ok())
    }

    fn find_keeper(
        &mut self,
        name: &NodeId,
        id: BlobId,
        around: &Surroundings,
    ) -> Checked<Option<Confirmation>> {
        let has_leader = around.quorum() == Quorum::Majority;
        let reply = if has_leader { Some(self.record_of(id)) } else { None };
        if self.flaw == Some(Flaw::TrustedRecord)
            && matches!(reply, Some(OnRecord::Copies { is_stored: true, holders: _ }))
        {
            return Ok(Some(Confirmation::Stored));
        }
        let was_stored = self.hosts[name].last_seen.was_stored(&id);
        let Some(plan) = around.plan(name, id, reply, was_stored, false) else {
            return Ok(Some(Confirmation::Forgotten));
        };
        if plan.must_report {
            self.report(name, id)?;
        }
        // The first place that fetches a damaged copy makes its node drop it.
        if self.host(name).damaged.remove(&id) {
            if has_leader {
                self.change([DataChange::Lose { node: name.clone(), blobs: vec![id] }])?;
            }
            return Ok(None);
        }
        for keeper in plan.keepers {
            match keeper {
                Keeper::Node(node) => {
                    let host = &self.hosts[&node];
                    let generation = host.generation;
                    if self.flaw == Some(Flaw::UncheckedCopy) && host.damaged.contains(&id) {
                        return Ok(Some(Confirmation::Node { node, generation }));
                    }
                    if host.departure.is_some() || (host.is_full && !host.disk.contains(&id)) {
                        continue;
                    }
                    self.promise(&node, id);
                    if has_leader {
                        self.hold(&node, id)?;
                    } else {
                        self.host(&node).receive(id);
                        self.host(&node).must_compare = true;
                    }
                    return Ok(Some(Confirmation::Node { node, generation }));
                }
                Keeper::Store | Keeper::StoreThrough(_) => {
                    if matches!(self.store.link, Link::NoStore | Link::Absent) {
                        continue;
                    }
                    if has_leader {
                        self.upload(id)?;
                    } else {
                        self.store.put(id);
                    }
                    return Ok(Some(Confirmation::Stored));
                }
            }
        }
        Ok(None)
    }
}
