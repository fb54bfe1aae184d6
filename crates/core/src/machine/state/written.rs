//! The content of a snapshot: the facts in the order of format 1, and behind them the additions of later formats.
//!
//! Example: format 2 added the ends of tasks. A snapshot of a cluster that uses format 1 ends with the facts, so an
//! agent that knows only format 1 can read it. In format 2 the ends follow, by run, then the drained nodes, and
//! the runs that were changed or wait for others. Format 3 adds the modes, the tokens with the identities, and the
//! authors of events and runs. Format 4 adds the keys that sign the tokens of pods, and format 5 adds no part.
//! Format 6 adds the catalog of blobs, the Trainings and the Optimizations. Format 7 adds the health, the ratings, and the
//! pairs that were played twice. Format 8 adds the progress of notifications, and format 9 adds no part.
//! Format 10 adds the reservations of nodes, lapsed claims, the parts and uploads of the catalog, the tasks that were cancelled
//! on a node, declined runs, pinned files, the history of attempts, the outputs and games of pairs, and extended runs.
//! Format 11 adds the histories of checkpoints, the safety and grants of blobs, provenance, and stopped tests. Format 12 adds
//! the times of the cluster's own backups, the blobs that objects name, the UIDs of namespaces, the accounts of usage, the
//! tasks whose checkpoints were torn, the promotions that runs wait for, and the time that tests have played.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::de::{self, SeqAccess, Visitor};
use serde::ser::SerializeTuple as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::command::{
    FORMAT, FORMAT_10, FORMAT_11, FORMAT_12, FORMAT_WITH_MODES, FORMAT_WITH_NOTIFICATIONS,
    FORMAT_WITH_POOLS, FORMAT_WITH_REACTIONS, FORMAT_WITH_TASKS, FORMAT_WITH_TRAINING,
};
use crate::cow_map::CowMap;
use crate::id::RunId;
use crate::machine::state::facts::Facts;
use crate::optimization::Optimization;
use crate::run::Ledger;
use crate::run::games::Games;
use crate::run::tasks::{TaskEnd, Tasks};
use crate::training::Training;

/// Parts of a snapshot in each format, from format 1.
const PARTS: [usize; FORMAT as usize] = [1, 5, 6, 7, 7, 10, 11, 12, 12, 15, 16, PARTS_MAX];
const PARTS_MAX: usize = 17;

/// A record that is written by the names of its fields, so that it can get more.
#[derive(Serialize, Deserialize)]
#[serde(bound = "T: Serialize + de::DeserializeOwned")]
struct Named<T>(#[serde(with = "crate::by_name")] Arc<T>);

fn named<T>(records: &BTreeMap<RunId, Arc<T>>) -> Vec<Named<T>> {
    records.values().cloned().map(Named).collect()
}

/// Writes the facts in the format that the cluster uses.
pub(in crate::machine) fn write<S: Serializer>(
    facts: &Facts,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let count = PARTS.get(usize::from(facts.format.saturating_sub(1)));
    let mut parts = serializer.serialize_tuple(count.copied().unwrap_or(PARTS_MAX))?;
    parts.serialize_element(facts)?;
    if facts.format >= FORMAT_WITH_TASKS {
        let runs = facts.runs.iter().map(|(id, run)| (id, &run.ledger.tasks));
        let kept: BTreeMap<&RunId, &Tasks> =
            runs.filter(|(_, tasks)| **tasks != Tasks::default()).collect();
        parts.serialize_element(&kept)?;
        parts.serialize_element(&facts.drains)?;
        parts.serialize_element(&facts.changed_runs)?;
        parts.serialize_element(&facts.awaited_runs)?;
    }
    if facts.format >= FORMAT_WITH_MODES {
        parts.serialize_element(&(&facts.mode, &facts.access, &facts.authors))?;
    }
    if facts.format >= FORMAT_WITH_POOLS {
        parts.serialize_element(&facts.access.pod_keys)?;
    }
    if facts.format >= FORMAT_WITH_TRAINING {
        parts.serialize_element(&facts.catalog)?;
        parts.serialize_element(&named(&facts.trainings))?;
        parts.serialize_element(&named(&facts.optimizations))?;
    }
    if facts.format >= FORMAT_WITH_REACTIONS {
        parts.serialize_element(&(&facts.health, &facts.ratings, &facts.copies))?;
    }
    if facts.format >= FORMAT_WITH_NOTIFICATIONS {
        parts.serialize_element(&facts.deliveries)?;
    }
    if facts.format >= FORMAT_10 {
        parts.serialize_element(&(
            &facts.reservations,
            &facts.history,
            &facts.catalog.retention,
            facts.catalog.embeds_since,
        ))?;
        let runs = facts.runs.iter().map(|(id, run)| (id, &run.ledger.tasks.cancelled));
        let cancelled: BTreeMap<_, _> = runs.filter(|(_, tasks)| !tasks.is_empty()).collect();
        parts.serialize_element(&(
            cancelled,
            &facts.lapsed,
            &facts.declines,
            &facts.pins,
            &facts.outputs,
        ))?;
        let runs = facts.runs.iter().map(|(id, run)| (id, &run.ledger.games));
        let games: BTreeMap<_, _> = runs.filter(|(_, games)| !games.is_empty()).collect();
        parts.serialize_element(&(games, &facts.extended_runs))?;
    }
    if facts.format >= FORMAT_11 {
        let checks = facts.runs.iter().map(|(id, run)| (id, &run.ledger.checks));
        parts.serialize_element(&(
            &facts.history.kept,
            &facts.history.fallbacks,
            &facts.catalog.safety,
            &facts.catalog.grants,
            &facts.provenance,
            &facts.stopped_tests,
            BTreeMap::from_iter(
                checks.filter(|(_, it)| **it != crate::run::RunnerChecks::default()),
            ),
        ))?;
    }
    if facts.format >= FORMAT_12 {
        parts.serialize_element(&(
            &facts.catalog.own_backups,
            &facts.catalog.wanted,
            &facts.namespaces,
            &facts.accounts,
            &facts.history.torn,
            &facts.awaited_tests,
            &facts.playing_times,
        ))?;
    }
    parts.end()
}

/// Reads facts of any format that this version knows.
pub(in crate::machine) fn read<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Facts, D::Error> {
    deserializer.deserialize_tuple(PARTS_MAX, Parts)
}

/// Puts the parts of ledgers that are written apart back into their runs.
fn attach<T>(facts: &mut Facts, parts: BTreeMap<RunId, T>, field: impl Fn(&mut Ledger) -> &mut T) {
    for (id, part) in parts {
        if let Some(run) = facts.run_mut(&id) {
            *field(&mut run.ledger) = part;
        }
    }
}

struct Parts;

impl<'de> Visitor<'de> for Parts {
    type Value = Facts;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the facts of a machine")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Facts, A::Error> {
        let missing = |at| de::Error::invalid_length(at, &self);
        let mut facts: Facts = parts.next_element()?.ok_or_else(|| missing(0))?;
        if facts.format >= FORMAT_WITH_TASKS {
            let kept: BTreeMap<RunId, Tasks> = parts.next_element()?.ok_or_else(|| missing(1))?;
            attach(&mut facts, kept, |ledger| &mut ledger.tasks);
            facts.drains = parts.next_element()?.ok_or_else(|| missing(2))?;
            facts.changed_runs = parts.next_element()?.ok_or_else(|| missing(3))?;
            facts.awaited_runs = parts.next_element()?.ok_or_else(|| missing(4))?;
        }
        if facts.format >= FORMAT_WITH_MODES {
            (facts.mode, facts.access, facts.authors) =
                parts.next_element()?.ok_or_else(|| missing(5))?;
        }
        if facts.format >= FORMAT_WITH_POOLS {
            Arc::make_mut(&mut facts.access).pod_keys =
                parts.next_element()?.ok_or_else(|| missing(6))?;
        }
        if facts.format >= FORMAT_WITH_TRAINING {
            facts.catalog = parts.next_element()?.ok_or_else(|| missing(7))?;
            let trainings: Vec<Named<Training>> =
                parts.next_element()?.ok_or_else(|| missing(8))?;
            facts.trainings = trainings.into_iter().map(|Named(it)| (it.id.clone(), it)).collect();
            let searches: Vec<Named<Optimization>> =
                parts.next_element()?.ok_or_else(|| missing(9))?;
            facts.optimizations =
                searches.into_iter().map(|Named(it)| (it.id.clone(), it)).collect();
        }
        if facts.format >= FORMAT_WITH_REACTIONS {
            (facts.health, facts.ratings, facts.copies) =
                parts.next_element()?.ok_or_else(|| missing(10))?;
        }
        if facts.format >= FORMAT_WITH_NOTIFICATIONS {
            facts.deliveries = parts.next_element()?.ok_or_else(|| missing(11))?;
        }
        if facts.format >= FORMAT_10 {
            let catalog = Arc::make_mut(&mut facts.catalog);
            (facts.reservations, facts.history, catalog.retention, catalog.embeds_since) =
                parts.next_element()?.ok_or_else(|| missing(12))?;
            let cancelled: BTreeMap<RunId, CowMap<u32, TaskEnd>>;
            (cancelled, facts.lapsed, facts.declines, facts.pins, facts.outputs) =
                parts.next_element()?.ok_or_else(|| missing(13))?;
            attach(&mut facts, cancelled, |ledger| &mut ledger.tasks.cancelled);
            let games: BTreeMap<RunId, Games>;
            (games, facts.extended_runs) = parts.next_element()?.ok_or_else(|| missing(14))?;
            attach(&mut facts, games, |ledger| &mut ledger.games);
        }
        if facts.format >= FORMAT_11 {
            let catalog = Arc::make_mut(&mut facts.catalog);
            let checks;
            (
                facts.history.kept,
                facts.history.fallbacks,
                catalog.safety,
                catalog.grants,
                facts.provenance,
                facts.stopped_tests,
                checks,
            ) = parts.next_element()?.ok_or_else(|| missing(15))?;
            attach(&mut facts, checks, |ledger| &mut ledger.checks);
        }
        if facts.format >= FORMAT_12 {
            let catalog = Arc::make_mut(&mut facts.catalog);
            (
                catalog.own_backups,
                catalog.wanted,
                facts.namespaces,
                facts.accounts,
                facts.history.torn,
                facts.awaited_tests,
                facts.playing_times,
            ) = parts.next_element()?.ok_or_else(|| missing(16))?;
        }
        Arc::make_mut(&mut facts.catalog).rebuild_index();
        Ok(facts)
    }
}
