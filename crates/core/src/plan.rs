//! Planners decide the next step of a run.
//!
//! [`plan`] is a pure function of the run. For gauntlets and tournaments, the leader proposes its result as one
//! command that is valid for one version of the run only, so neither a change of the leader nor two leaders can do a
//! step twice. A limit may cut a step short; then the next call continues, until there is nothing to do and it returns
//! `None`.
//!
//! A Job has many small steps. For each, the leader proposes [`Command::StepJob`], which does not contain the new tasks.
//! Each replica calls [`plan`] when it applies the entry. So a change of these steps needs a new
//! [format](crate::command::FORMAT).
//!
//! **Verdicts do not depend on the order of arrival.** Fast pairs arrive first, and with chess engines fast
//! pairs are often won ones, so a test of whatever has arrived accepts far too often. Therefore each
//! match-up is tested on its pairs from index 0 to the first missing one, after every pair, as if one
//! machine had played them one after another.
//!
//! **A contestant loses if it is at fault**, so a crash is a result like any other. A pair is only repeated
//! if it gave no score and no player was at fault. A run in which this happens too often fails, since an
//! operator must check its machines.

pub mod child;
mod gauntlet;
mod job;
pub mod optimization;
mod pairs;
mod tournament;
pub mod training;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use pairs::pair_item;

use crate::command::{Command, FORMAT_WITH_POOLS, FORMAT_WITH_TASKS};
use crate::limits;
use crate::run::trial::Trial;
use crate::run::{Advance, Run, RunSpec};
use crate::time::Span;

/// Pairs of a prefix that are tested again with every step until a step is made only to remember
/// that they were: without it, a window as large as the run would make planning quadratic.
const UNREMEMBERED_MAX: u64 = 64;

/// The time of one attempt of a run's items, with the time that they need to end.
pub(crate) fn item_timeout(spec: &RunSpec, matchup: u16) -> Span {
    match spec {
        RunSpec::Job(job) => job::attempt_timeout(job),
        RunSpec::Gauntlet(it) => pairs::attempt_timeout(&it.play, spec.contestants(matchup)),
        RunSpec::Tournament(it) => pairs::attempt_timeout(&it.play, spec.contestants(matchup)),
    }
}

/// Returns the command for the next step of a run, in a cluster with this format. See [`plan`].
#[must_use]
pub fn next_command(run: &Run, room: u64, format: u16) -> Option<Command> {
    let replicas_plan = format >= FORMAT_WITH_TASKS && matches!(run.spec, RunSpec::Job(_));
    let advance = match run.trial() {
        Trial::Due if format >= FORMAT_WITH_POOLS && run.outcome.is_none() => {
            if room > 0 {
                pairs::trial(run)
            } else {
                None
            }
        }
        Trial::Added => None,
        // Replicas plan the step again, so one task is enough here.
        Trial::Due | Trial::Over => plan(run, if replicas_plan { room.min(1) } else { room }),
    };
    let id = run.id.clone();
    let version = run.version;
    let advance = advance?;
    if !replicas_plan {
        return Some(Command::AdvanceRun { run: id, version, advance });
    }
    // Tasks that end before the entry is applied make room for further ones.
    let most = if advance.enqueue.is_empty() { 0 } else { room };
    Some(Command::StepJob { run: id, most: u32::try_from(most).unwrap_or(u32::MAX) })
}

/// Returns the next step of a run whose queue has room for `room` more items; `None` if there is nothing to
/// do.
///
/// Even without room there may be a step: a match-up is decided, or the run ends. `None` without room means
/// that the run may have to wait for room.
#[must_use]
pub fn plan(run: &Run, room: u64) -> Option<Advance> {
    if run.outcome.is_some() {
        return None;
    }
    let room = if run.ledger.games.is_full() { 0 } else { room };
    // One step must fit into one log entry.
    let items_max = usize::try_from(room).unwrap_or(usize::MAX).min(limits::BATCH_ITEMS_MAX);
    let advance = match &run.spec {
        RunSpec::Job(spec) => job::step(run, spec, items_max),
        RunSpec::Gauntlet(spec) => gauntlet::step(run, spec, items_max),
        RunSpec::Tournament(spec) => tournament::step(run, spec, items_max),
    };
    changes_something(run, &advance).then_some(advance)
}

fn changes_something(run: &Run, advance: &Advance) -> bool {
    let Advance { plan, enqueue, fallen_handled, close, outcome } = advance;
    let remembered =
        |tested: &[[u32; 5]]| -> u64 { tested.iter().flatten().copied().map(u64::from).sum() };
    let learned = remembered(&plan.tested).saturating_sub(remembered(&run.plan.tested));
    !enqueue.is_empty()
        || *fallen_handled > 0
        || !close.is_empty()
        || outcome.is_some()
        || learned >= UNREMEMBERED_MAX
}
