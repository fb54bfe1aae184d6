//! The content of a snapshot: the facts in the order of format 1, and behind them the additions of later formats.
//!
//! Example: format 2 added the ends of tasks. A snapshot of a cluster that uses format 1 ends with the facts, so an
//! agent that knows only format 1 can read it. In format 2 the ends follow, by run, then the drained nodes, and
//! the runs that were changed or wait for others. Format 3 adds the modes, the tokens with the identities, and the
//! authors of events and runs.

use alloc::collections::BTreeMap;
use core::fmt;

use serde::de::{self, SeqAccess, Visitor};
use serde::ser::SerializeTuple as _;
use serde::{Deserializer, Serializer};

use crate::command::{FORMAT_WITH_MODES, FORMAT_WITH_TASKS};
use crate::id::RunId;
use crate::machine::state::facts::Facts;
use crate::run::tasks::Tasks;

/// The facts, and four things that format 2 added.
const PARTS_WITH_TASKS: usize = 5;
/// These, and the additions of format 3.
const PARTS_MAX: usize = 6;

/// Writes the facts in the format that the cluster uses.
pub(in crate::machine) fn write<S: Serializer>(
    facts: &Facts,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let has_tasks = facts.format >= FORMAT_WITH_TASKS;
    let has_modes = facts.format >= FORMAT_WITH_MODES;
    let mut parts = serializer.serialize_tuple(match (has_tasks, has_modes) {
        (_, true) => PARTS_MAX,
        (true, false) => PARTS_WITH_TASKS,
        (false, false) => 1,
    })?;
    parts.serialize_element(facts)?;
    if has_tasks {
        let runs = facts.runs.iter().map(|(id, run)| (id, &run.ledger.tasks));
        let kept: BTreeMap<&RunId, &Tasks> =
            runs.filter(|(_, tasks)| **tasks != Tasks::default()).collect();
        parts.serialize_element(&kept)?;
        parts.serialize_element(&facts.drains)?;
        parts.serialize_element(&facts.changed_runs)?;
        parts.serialize_element(&facts.awaited_runs)?;
    }
    if has_modes {
        parts.serialize_element(&(&facts.mode, &facts.access, &facts.authors))?;
    }
    parts.end()
}

/// Reads facts of any format that this version knows.
pub(in crate::machine) fn read<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Facts, D::Error> {
    deserializer.deserialize_tuple(PARTS_MAX, Parts)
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
            for (id, tasks) in kept {
                if let Some(run) = facts.run_mut(&id) {
                    run.ledger.tasks = tasks;
                }
            }
            facts.drains = parts.next_element()?.ok_or_else(|| missing(2))?;
            facts.changed_runs = parts.next_element()?.ok_or_else(|| missing(3))?;
            facts.awaited_runs = parts.next_element()?.ok_or_else(|| missing(4))?;
        }
        if facts.format >= FORMAT_WITH_MODES {
            (facts.mode, facts.access, facts.authors) =
                parts.next_element()?.ok_or_else(|| missing(5))?;
        }
        Ok(facts)
    }
}
