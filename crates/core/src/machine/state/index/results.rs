//! The bytes that runs keep, by namespace, and the run that must go when they keep too much.
//!
//! Example: the limit is 512 MiB. The namespace `a` keeps 300 MiB and `b` 212 MiB. A new result of either one lets the oldest
//! ended run of `a` go. At 384 MiB, `a` can only make room among its own runs.
//!
//! Results and errors of tasks count for all Jobs. The spec counts too if the run has a pool. Pools came with format 4, so
//! replicas of earlier formats decide the same for all runs that they can have.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::id::RunId;
use crate::run::Run;
use crate::time::Moment;

/// The namespace of the pool of a run. All runs without a pool share the empty one.
fn namespace_of(pool: Option<&str>) -> &str {
    pool.and_then(|pool| pool.split_once(':')).map_or("", |(namespace, _)| namespace)
}

const fn namespace_limit(limit: u64) -> u64 {
    limit / 4 * 3
}

/// The bytes that count for a run.
pub(in crate::machine) fn bytes_of(run: &Run) -> u64 {
    run.ledger.tasks.bytes.saturating_add(run.spec.pool().map_or(0, |_| run.spec.bytes()))
}

/// Whether further bytes have room.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::machine) enum ResultRoom {
    Enough,
    /// This ended run must go first.
    After(RunId),
    None,
}

/// The bytes of all runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct KeptResults {
    total: u64,
    /// Without namespaces that keep no bytes.
    bytes: BTreeMap<Box<str>, u64>,
    /// The runs that keep bytes and may be forgotten, by their end.
    ended: BTreeMap<Box<str>, BTreeSet<(Moment, RunId)>>,
}

impl KeptResults {
    /// Records that a run kept `before` bytes, and keeps `after` bytes now.
    pub(in crate::machine) fn resize(&mut self, run: &Run, before: u64, after: u64) {
        let namespace = namespace_of(run.spec.pool());
        let change = |bytes: u64| bytes.saturating_sub(before).saturating_add(after);
        self.total = change(self.total);
        match (change(self.held(namespace)), self.bytes.get_mut(namespace)) {
            (0, _) => drop(self.bytes.remove(namespace)),
            (held, Some(known)) => *known = held,
            (held, None) => drop(self.bytes.insert(namespace.into(), held)),
        }
    }

    pub(super) fn insert_ended(&mut self, run: &Run, at: Moment) {
        self.ended
            .entry(namespace_of(run.spec.pool()).into())
            .or_default()
            .insert((at, run.id.clone()));
    }

    pub(super) fn remove_ended(&mut self, run: &Run, at: Moment) {
        let Some(ended) = self.ended.get_mut(namespace_of(run.spec.pool())) else { return };
        ended.remove(&(at, run.id.clone()));
        if ended.is_empty() {
            self.ended.remove(namespace_of(run.spec.pool()));
        }
    }

    /// Finds room for `more` bytes of a run. A namespace may fill three quarters of `limit`; runs without a pool may fill all
    /// of it. When all is full, the namespace that keeps most gives room.
    pub(in crate::machine) fn room(&self, pool: Option<&str>, more: u64, limit: u64) -> ResultRoom {
        let namespace = namespace_of(pool);
        let own = self.held(namespace_of(pool));
        let giver = if !namespace.is_empty() && own.saturating_add(more) > namespace_limit(limit) {
            self.ended.get(namespace)
        } else if self.total.saturating_add(more) > limit {
            self.ended.iter().max_by_key(|(other, _)| self.held(other)).map(|(_, ended)| ended)
        } else {
            return ResultRoom::Enough;
        };
        giver
            .and_then(BTreeSet::first)
            .map_or(ResultRoom::None, |(_, oldest)| ResultRoom::After(oldest.clone()))
    }

    /// The bytes that count towards `limit`, and those that count towards the share of each namespace, each with their own limit.
    /// `ended_bytes` tells the bytes of an ended run, which makes room by itself.
    pub(in crate::machine) fn usages(
        &self,
        limit: u64,
        ended_bytes: impl Fn(&RunId) -> u64,
    ) -> Vec<(u64, u64)> {
        let mut usages = Vec::new();
        let mut total = 0;
        for (namespace, held) in &self.bytes {
            let ended = self.ended.get(namespace).into_iter().flatten();
            let lasting = held.saturating_sub(ended.map(|(_, id)| ended_bytes(id)).sum());
            total += lasting;
            if !namespace.is_empty() {
                usages.push((lasting, namespace_limit(limit)));
            }
        }
        usages.push((total, limit));
        usages
    }

    pub(in crate::machine) const fn total(&self) -> u64 {
        self.total
    }

    /// The names of the namespaces that have runs.
    pub(in crate::machine) fn namespaces(&self) -> impl Iterator<Item = &str> {
        self.bytes.keys().map(|name| &**name).filter(|name| !name.is_empty())
    }

    fn held(&self, namespace: &str) -> u64 {
        self.bytes.get(namespace).copied().unwrap_or(0)
    }
}
