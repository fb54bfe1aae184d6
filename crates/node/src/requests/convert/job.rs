//! Runs as jobs, for callers that want few of their fields.

use ringrift_core::machine::Machine;
use ringrift_core::run::report::{self, Phase, RunKind, RunReport};
use ringrift_core::run::{Run, RunSpec};
use ringrift_wire::job::{self as wire, JobStatus};
use ringrift_wire::run::{GauntletSpec, Stop};

use super::{run, unix_seconds};
use crate::requests::failure::Failure;

/// Returns the status of a job.
pub fn status(machine: &Machine, run: &Run) -> JobStatus {
    match Phase::of(run.outcome.as_ref()) {
        Phase::Active if machine.run_items(&run.id).running == 0 => JobStatus::Pending,
        Phase::Active => JobStatus::Running,
        Phase::Succeeded => JobStatus::Completed,
        Phase::Failed => JobStatus::Failed,
        Phase::Cancelled => JobStatus::Cancelled,
    }
}

/// A job in short.
pub fn summary(machine: &Machine, run: &Run) -> wire::JobSummary {
    let task = match &run.spec {
        RunSpec::Job(spec) if spec.completions == 1 => machine.task(&run.id, 0),
        RunSpec::Job(_) | RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => None,
    };
    wire::JobSummary {
        job_id: run.id.to_string(),
        job_type: super::words::run_kind(RunKind::of(&run.spec)),
        status: status(machine, run),
        assigned_to: task.and_then(|task| task.node).map(ToString::to_string),
        created_at: unix_seconds(run.submitted),
    }
}

/// A job in short, and its state in one sentence.
pub fn state(machine: &Machine, run: &Run) -> wire::JobState {
    let RunReport { message, .. } = report::report(run, machine.run_items(&run.id));
    wire::JobState { success: true, job: summary(machine, run), message }
}

/// A tournament, with the nodes that could play its pairs.
pub fn tournament(
    machine: &Machine,
    run: &Run,
    workers: Vec<String>,
) -> Result<wire::TournamentState, Failure> {
    let RunSpec::Tournament(spec) = &run.spec else {
        let problem = format!("must be a tournament; GET /api/jobs/{} shows this job", run.id);
        return Err(Failure::invalid("job_id", problem));
    };
    let RunReport { done, total, standings, .. } = report::report(run, machine.run_items(&run.id));
    Ok(wire::TournamentState {
        success: true,
        job_id: run.id.to_string(),
        status: status(machine, run),
        agents: spec.contestants.iter().map(|contestant| contestant.name.clone()).collect(),
        total_matches: total.saturating_mul(2),
        completed_matches: done.saturating_mul(2),
        workers,
        standings: standings.into_iter().map(run::standing).collect(),
    })
}

/// The gauntlet of a quick evaluation. It ends with its last pair, and no sooner.
pub fn quick_gauntlet(eval: wire::QuickEval) -> GauntletSpec {
    let wire::QuickEval {
        run_id: _,
        queue: _,
        candidate,
        baseline,
        pairs,
        play,
        resources,
        wait_seconds: _,
    } = eval;
    let stop = Stop { pairs_min: Some(pairs), pairs_max: pairs, ..Stop::default() };
    GauntletSpec { candidate, baselines: vec![baseline], play, stop, resources }
}

/// The name that a field of this gauntlet has in the body of a quick evaluation.
pub fn quick_field(field: &str) -> String {
    match field.strip_prefix("baselines[0]") {
        Some(rest) => format!("baseline{rest}"),
        None if field.starts_with("stop.pairs_m") => "pairs".to_owned(),
        None => field.to_owned(),
    }
}

/// The figures of a quick evaluation so far. `node_id` is the agent that replies.
pub fn quick_result(
    machine: &Machine,
    run: &Run,
    node_id: String,
) -> Result<wire::QuickEvalResult, Failure> {
    let RunReport { matchups, message, .. } = report::report(run, machine.run_items(&run.id));
    let Some(matchup) = matchups.into_iter().next() else {
        return Err(Failure::internal(format!("run {} has no match-up", run.id)));
    };
    let [model_id, baseline_id] = matchup.contestants;
    let total_games = matchup.wins.saturating_add(matchup.draws).saturating_add(matchup.losses);
    let status = status(machine, run);
    let has_completed = status == JobStatus::Completed;
    Ok(wire::QuickEvalResult {
        success: true,
        node_id,
        run_id: run.id.to_string(),
        status,
        model_id,
        baseline_id,
        wins: matchup.wins,
        total_games,
        win_rate: (total_games > 0).then_some(matchup.score),
        message,
        passed: has_completed.then_some(matchup.score >= 0.5),
    })
}

#[cfg(test)]
pub(super) mod tests {
    use ringrift_core::command::{Batch, Claim, Command, Reply};
    use ringrift_core::id::{Position, QueueName, RunId};
    use ringrift_core::queue::item::State;
    use ringrift_core::time::{Moment, Span};
    use ringrift_core::{limits, plan};
    use serde_json::json;

    use super::*;

    /// Applies a command as the next log entry.
    pub(crate) fn apply(machine: &mut Machine, command: Command) -> Reply {
        let position = Position { term: 1, index: machine.applied().index + 1 };
        let batch = Batch { now: Moment(1_000 * position.index), commands: vec![command] };
        machine.apply(position, &batch).remove(0).unwrap()
    }

    pub(crate) fn submit(machine: &mut Machine, id: &str, spec: serde_json::Value) -> RunId {
        let run: RunId = id.parse().unwrap();
        let spec = run::spec("", &run, serde_json::from_value(spec).unwrap()).unwrap();
        let queue = QueueName::default();
        apply(machine, Command::SubmitRun { run: run.clone(), queue, spec });
        let room = limits::RUN_OUTSTANDING_MAX.into();
        let step = plan::next_command(machine.run(&run).unwrap(), room, machine.format());
        apply(machine, step.unwrap());
        run
    }

    pub(crate) fn start_task(machine: &mut Machine, node: &str) {
        let claim = Claim {
            node: node.parse().unwrap(),
            capabilities: [].into(),
            labels: [].into(),
            work_types: [].into(),
            limit: 1,
            lease: Span::seconds(300),
        };
        let Reply::Claimed(items) = apply(machine, Command::Claim(claim)) else { panic!() };
        let State::Claimed(lease) = &items[0].state else { panic!() };
        let work_id = items[0].id;
        let token = lease.token;
        apply(machine, Command::Start { work_id, token });
    }

    #[test]
    fn a_job_is_pending_then_running_and_names_its_node() {
        let mut machine = Machine::default();
        let id = submit(&mut machine, "hello", json!({ "job": { "argv": ["true"] } }));
        let short = |machine: &Machine| {
            let job = summary(machine, machine.run(&id).unwrap());
            (job.status, job.assigned_to)
        };
        assert_eq!(short(&machine), (JobStatus::Pending, None));
        start_task(&mut machine, "gpu-1");
        let node = Some("gpu-1".to_owned());
        assert_eq!(short(&machine), (JobStatus::Running, node));
        apply(&mut machine, Command::CancelRun { run: id.clone() });
        assert_eq!(short(&machine).0, JobStatus::Cancelled);
    }

    #[test]
    fn a_tournament_counts_games_and_no_other_job_is_one() {
        let player = |name: &str| json!({ "name": name, "argv": ["own"], "limit": { "nodes": 9 } });
        let players = [player("a"), player("b"), player("c")];
        let mut machine = Machine::default();
        let spec = json!({ "tournament": { "contestants": players, "pairs": 5 } });
        let id = submit(&mut machine, "t", spec);
        let state = tournament(&machine, machine.run(&id).unwrap(), Vec::new()).unwrap();
        assert_eq!(state.agents, ["a", "b", "c"]);
        assert_eq!((state.total_matches, state.completed_matches), (30, 0));
        let id = submit(&mut machine, "j", json!({ "job": { "argv": ["true"] } }));
        let refused = tournament(&machine, machine.run(&id).unwrap(), Vec::new()).unwrap_err();
        assert_eq!(refused.into_problem().field.as_deref(), Some("job_id"));
    }

    #[test]
    fn the_fields_of_a_gauntlet_become_those_of_a_quick_evaluation() {
        assert_eq!(quick_field("baselines[0].argv"), "baseline.argv");
        assert_eq!(quick_field("stop.pairs_max"), "pairs");
        assert_eq!(quick_field("candidate.argv"), "candidate.argv");
    }
}
