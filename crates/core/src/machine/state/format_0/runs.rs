//! Runs of format 0: their layout, and the state that today's planners need to continue them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::Deserialize;

use super::{OldDemand, OldNeeds};
use crate::cow_map::CowMap;
use crate::id::{QueueName, RunId, WorkId};
use crate::queue::item::{Item, Origin, State};
use crate::run::tasks::TaskEnd;
use crate::run::validate::ERROR_PPM_MAX;
use crate::run::{
    Contestant, Fallen, GauntletSpec, JobSpec, Ledger, Openings, PlanState, Play, Run, RunOutcome,
    RunSpec, Sprt, Stop, Task, TournamentSpec,
};
use crate::time::{Moment, Span};

/// The fixed margin on move times in format 0.
const TIME_MARGIN: Span = Span(100);
/// Format 0 gave a pair up after this replay.
const LAST_REPLAY: u16 = 3;

/// A remembered item of a run.
type RunItem<'a> = (&'a Origin, &'a Item);

pub(super) fn upgrade(
    runs: Vec<(RunId, OldRun)>,
    items: &CowMap<WorkId, Item>,
) -> BTreeMap<RunId, Arc<Run>> {
    let mut by_run: BTreeMap<RunId, Vec<RunItem<'_>>> = BTreeMap::new();
    for (origin, item) in items.values().filter_map(|item| Some((item.origin()?, item))) {
        by_run.entry(origin.run.clone()).or_default().push((origin, item));
    }
    let runs = runs.into_iter().map(|(id, run)| {
        let mut items = by_run.remove(&id).unwrap_or_default();
        // A forgotten run may have had the same id.
        items.retain(|(_, item)| item.created >= run.submitted);
        (id, Arc::new(run.upgrade(&items)))
    });
    runs.collect()
}

#[derive(Deserialize)]
pub(super) struct OldRun {
    id: RunId,
    queue: QueueName,
    spec: OldSpec,
    version: u64,
    submitted: Moment,
    ended: Option<Moment>,
    plan: PlanState,
    /// For each match-up, the index and error of the first pair that was given up.
    unplayable: Vec<Option<(u32, String)>>,
    ledger: Ledger,
    fallen: Vec<Fallen>,
    failures: Vec<Fallen>,
    failures_count: u64,
    outcome: Option<RunOutcome>,
}

impl OldRun {
    fn upgrade(self, items: &[RunItem<'_>]) -> Run {
        let mut run = Run {
            id: self.id,
            queue: self.queue,
            spec: self.spec.upgrade(),
            version: self.version,
            submitted: self.submitted,
            ended: self.ended,
            plan: self.plan,
            ledger: self.ledger,
            fallen: self.fallen,
            failures: self.failures,
            failures_count: self.failures_count,
            outcome: self.outcome,
        };
        if matches!(run.spec, RunSpec::Job(_)) {
            recover_tasks(&mut run, items);
        } else if run.outcome.is_none() {
            replay_abandoned_pairs(&mut run, &self.unplayable, items);
        }
        run
    }
}

/// Fills a Job's ledger, in which format 0 kept only counts. Results come from the remembered items; durations are unknown.
fn recover_tasks(run: &mut Run, items: &[RunItem<'_>]) {
    let by_index: BTreeMap<_, _> =
        items.iter().map(|(origin, item)| (origin.index, *item)).collect();
    let end = |index: u32, text: &str| {
        let item = by_index.get(&index);
        TaskEnd {
            work_id: item.map_or(TaskEnd::NO_ITEM, |item| item.id),
            replay: 0,
            node: item.and_then(|item| item.last_node.clone()),
            attempts: item.map_or(0, |item| item.attempts.into()),
            took: Span(0),
            at: item.and_then(|item| item.state.ended()).unwrap_or(run.submitted),
            text: text.into(),
        }
    };
    let tasks = &mut run.ledger.tasks;
    // The planner of format 0 never removed a Job's failures from this list.
    for Fallen { origin, error } in &run.fallen {
        tasks.end(origin.index, end(origin.index, error), false);
    }
    for (index, item) in &by_index {
        if let State::Completed(completion) = &item.state {
            tasks.end(*index, end(*index, &completion.result), true);
        } else if item.state.ended().is_some() && !tasks.failed.contains_key(index) {
            tasks.again.insert(*index, 1);
        }
    }
    // All tasks of a successful Job count as done even without an entry.
    if run.outcome == Some(RunOutcome::Succeeded) {
        return;
    }
    let forgotten: Vec<u32> = (0..run.plan.next_task())
        .filter(|index| !by_index.contains_key(index) && !tasks.failed.contains_key(index))
        .collect();
    // Otherwise some of them were cancelled, and the backup does not say which.
    if forgotten.len() + tasks.done.len() == run.ledger.tasks_done as usize {
        for index in forgotten {
            tasks.end(index, end(index, ""), true);
        }
    }
}

/// Format 0 dropped an unplayable pair and every later one that failed. Today's planner would wait for them for ever.
fn replay_abandoned_pairs(
    run: &mut Run,
    unplayable: &[Option<(u32, String)>],
    items: &[RunItem<'_>],
) {
    let outstanding = items.iter().filter(|(_, item)| item.state.ended().is_none());
    let pending: BTreeSet<(u16, u32)> = outstanding
        .map(|(origin, _)| *origin)
        .chain(run.fallen.iter().map(|fallen| &fallen.origin))
        .map(|origin| (origin.matchup, origin.index))
        .collect();
    let progress = run.plan.next.iter().zip(&run.plan.decided).zip(&run.ledger.pairs);
    for ((matchup, pair), ((next, decision), accepted)) in (0..).zip(unplayable).zip(progress) {
        let (Some((first, error)), None) = (pair, decision) else { continue };
        for index in *first..*next {
            if !accepted.contains_key(&index) && !pending.contains(&(matchup, index)) {
                let origin = Origin { run: run.id.clone(), matchup, index, replay: LAST_REPLAY };
                run.fallen.push(Fallen { origin, error: error.clone() });
            }
        }
    }
}

#[derive(Deserialize)]
enum OldSpec {
    Job(OldJob),
    Gauntlet(OldGauntlet),
    Tournament { contestants: Vec<Contestant>, play: OldPlay, pairs: u32 },
}

impl OldSpec {
    fn upgrade(self) -> RunSpec {
        match self {
            Self::Job(job) => RunSpec::Job(job.upgrade()),
            Self::Gauntlet(gauntlet) => RunSpec::Gauntlet(gauntlet.upgrade()),
            Self::Tournament { contestants, play, pairs } => {
                let play = play.upgrade();
                RunSpec::Tournament(TournamentSpec {
                    contestants,
                    play,
                    pairs,
                    has_duels: false,
                    is_gauntlet: false,
                })
            }
        }
    }
}

#[derive(Deserialize)]
struct OldJob {
    argv: Vec<String>,
    env: BTreeMap<String, String>,
    completions: u32,
    parallelism: u32,
    attempts_max: u32,
    attempt_timeout: Span,
    priority: u8,
    needs: OldNeeds,
}

impl OldJob {
    fn upgrade(self) -> JobSpec {
        JobSpec {
            task: Task { argv: self.argv, env: self.env, ..Task::default() },
            completions: self.completions,
            parallelism: self.parallelism,
            attempts_max: self.attempts_max,
            attempt_timeout: self.attempt_timeout,
            priority: self.priority,
            needs: self.needs.upgrade(),
            // A Job of format 0 ends with its first failed task.
            failures_max: Some(0),
            task_deadline: None,
        }
    }
}

#[derive(Deserialize)]
struct OldGauntlet {
    candidate: Contestant,
    baselines: Vec<Contestant>,
    play: OldPlay,
    pairs_min: u32,
    pairs_max: u32,
    sprt: Sprt,
}

impl OldGauntlet {
    fn upgrade(self) -> GauntletSpec {
        let Self { candidate, baselines, play, pairs_min, pairs_max, mut sprt } = self;
        // Format 0 gave each baseline the whole beta, which they now share. The product keeps each test's bounds.
        let tests = u32::try_from(baselines.len()).unwrap_or(u32::MAX);
        sprt.beta_ppm = sprt.beta_ppm.saturating_mul(tests).min(ERROR_PPM_MAX);
        let stop = Stop { pairs_min, pairs_max, sprt, baselines: BTreeMap::new() };
        GauntletSpec { candidate, baselines, play: play.upgrade(), stop }
    }
}

#[derive(Deserialize)]
struct OldPlay {
    seed: u64,
    opening_plies: u16,
    plies_max: u16,
    reply_timeout: Span,
    window: u32,
    priority: u8,
    demand: OldDemand,
}

impl OldPlay {
    fn upgrade(self) -> Play {
        Play {
            seed: self.seed,
            openings: Openings::Quiet(self.opening_plies),
            plies_max: self.plies_max,
            reply_timeout: self.reply_timeout,
            window: self.window,
            priority: self.priority,
            demand: self.demand.upgrade(),
            time_margin: TIME_MARGIN,
            rules: Default::default(),
            workspace: Default::default(),
            unpinned: Vec::new(),
            env: [].into(),
            labels: [].into(),
            capabilities: BTreeSet::new(),
            runner: Vec::new(),
            players: None,
            counts_repeats_once: false,
            bench: None,
            thread_cpus: None,
            batch: None,
            timeout: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A Job whose first four items are forgotten, and whose task 1 failed.
    fn forgotten_job(tasks_done: u32) -> Run {
        let needs = json!([[], {}, [0, 0, 0, 0]]);
        let run = json!({
            "id": "old", "queue": "default", "version": 1, "submitted": 0,
            "spec": { "Job": [["true"], {}, 9, 2, 1, 1_000, 50, needs] },
            "plan": { "next": [4], "decided": [null], "tested": [] },
            "ledger": { "pairs": [], "tasks_done": tasks_done, "tasks_failed": 1 },
            "fallen": [{ "origin": ["old", 0, 1, 0], "error": "exit code 7" }],
            "unplayable": [], "failures": [], "failures_count": 1,
        });
        serde_json::from_value::<OldRun>(run).unwrap().upgrade(&[])
    }

    #[test]
    fn forgotten_tasks_count_as_done_only_if_the_counts_prove_it() {
        let tasks = forgotten_job(3).ledger.tasks;
        assert_eq!(tasks.done.keys().collect::<Vec<_>>(), [0, 2, 3]);
        assert_eq!(&*tasks.failed.get(&1).unwrap().text, "exit code 7");
        assert!(forgotten_job(2).ledger.tasks.done.is_empty());
    }
}
