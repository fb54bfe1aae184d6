//! Waiting raises an item's priority, but must not turn round the order of one Training's own steps.
//!
//! Example: the shards of g3 have waited half an hour behind those of g2, and have the highest priority by now. The trainer of g2
//! would come after all of them, and then all GPUs but one would wait for it. So it counts as queued just before them.

use crate::command::FORMAT_12;
use crate::machine::state::class::PlaceInClass;
use crate::machine::state::facts::Facts;
use crate::machine::state::index::Index;
use crate::queue::item::State;
use crate::time::Moment;
use crate::training::Stage;

/// The place that counts for the order of an item.
pub(in crate::machine) fn with_seniority(
    facts: &Facts,
    index: &Index,
    place: PlaceInClass,
) -> PlaceInClass {
    match oldest_shard_behind(facts, index, place) {
        Some(shard) if shard <= place.since => {
            PlaceInClass { since: Moment(shard.0.saturating_sub(1)), ..place }
        }
        Some(_) | None => place,
    }
}

/// The time since which shards of the item's Training wait, if they have a lower priority.
fn oldest_shard_behind(facts: &Facts, index: &Index, place: PlaceInClass) -> Option<Moment> {
    if facts.format < FORMAT_12 || facts.trainings.is_empty() {
        return None;
    }
    let run = &facts.items.get(&place.id)?.origin()?.run;
    if Stage::Play.is_of(run.as_str()) {
        return None;
    }
    let training = facts.trainings.values().find(|training| training.children.contains_key(run))?;
    let plays = training.children.keys().filter(|child| Stage::Play.is_of(child.as_str()));
    let first_waiting = plays.filter_map(|play| {
        index.runs.get(play)?.outstanding.iter().find_map(|(_, id)| {
            let shard = facts.items.get(id)?;
            let State::Ready { since } = shard.state else { return None };
            (shard.request.priority < place.priority.0).then_some(since)
        })
    });
    first_waiting.min()
}
