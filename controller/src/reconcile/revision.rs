//! Tracks which generation of a Training object the agents have.
//!
//! Each generation is sent once, and the agents apply only the fields that differ from the one
//! before. So a reconciliation does not undo a `ringrift training update`.

use ringrift_wire::run::{Phase, RunFailure, RunStatus};

use super::{Kind, StageError, extension};

/// A key of `status.results`, since older CRDs refuse a new field during an upgrade.
const APPLIED: &str = "appliedGeneration";

fn applied<K: Kind>(object: &K) -> i64 {
    let submitted = object.status().filter(|status| status.start_time.is_some());
    let known = submitted.and_then(|status| match status.results.get(APPLIED) {
        Some(generation) => generation.parse().ok(),
        // An older controller wrote this status, and its CRD forbade changes.
        None => status.summary.observed_generation,
    });
    known.unwrap_or(1)
}

/// The entry of `status.results` for a Training whose newer generations were not sent.
pub(super) fn unchanged<K: Kind>(object: &K) -> Option<(String, String)> {
    object.generations().map(|_| (APPLIED.to_owned(), applied(object).to_string()))
}

/// Whether the object has a spec that the agents lack.
pub(super) fn is_pending<K: Kind>(object: &K) -> bool {
    object.generations().is_some() && object.meta().generation > Some(applied(object))
}

/// Whether the object asks for more generations or pairs than its run has. That reopens a complete one.
pub(super) fn is_extended<K: Kind>(object: &K) -> bool {
    extension::is_pending(object)
        || is_pending(object) && object.generations() > object.status().and_then(|it| it.desired)
}

/// Adds the outcome of sending the spec to a run. A refused change must not fail the object,
/// because its Training continues.
pub(super) fn record<K: Kind>(
    object: &K,
    mut run: RunStatus,
    refusal: Option<StageError>,
) -> RunStatus {
    let mut generation = object.meta().generation.unwrap_or(1);
    if let Some(refusal) = refusal {
        generation = applied(object);
        run.reason = Some(RunFailure::NeedsAttention);
        run.message = format!("the changed spec is not applied: {refusal}; {}", run.message);
        if is_extended(object) {
            run.phase = Phase::Active;
            run.ended_at = None;
        }
    }
    run.results.extend(object.generations().map(|_| (APPLIED.to_owned(), generation.to_string())));
    run
}
