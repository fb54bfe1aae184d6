//! Tests of the stages without calls, from minimal objects through the real validation.

mod building;
mod fakes;
mod looks;

use clap::Parser as _;
use k8s_openapi::jiff::Timestamp;
use ringrift_crds::condition::{ConditionType, Reason};
use ringrift_crds::{Gauntlet, Job, Status, Tournament};
use ringrift_spec::control::Control;
use ringrift_spec::manifest::number::Amount;
use ringrift_wire::pair::Limit;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::run::Submit;
use ringrift_wire::run::{
    Decision, MatchupStatus, Model, Phase, RunFailure, RunKind, RunSpec, RunStatus, Verdict,
};
use ringrift_wire::work::{Pending, Resources};

use super::claim::{Claimed, Ours, claim_of};
use super::dereference::Referenced;
use super::digest::{differs, digest, loss, malformed};
use super::*;
use crate::args::{Arguments, Settings};
use crate::context::{Installation, PoolReport};
use crate::summary::{cut, is_true};

const UID: &str = "0a1b2c3d-0000-4000-8000-000000000001";

fn object<K: Kind>(yaml: &str) -> K {
    // The API server sends JSON too. A YAML parser for each kind would be slow to compile.
    let json = serde_saphyr::from_str(yaml).expect("well-formed YAML");
    let mut object: K = serde_json::from_value(json).expect("a well-formed object");
    object.meta_mut().uid = Some(UID.to_owned());
    object
}

fn settings(flags: &str) -> Settings {
    Arguments::parse_from(["controller"].into_iter().chain(flags.split_whitespace())).settings
}

fn submit_of<K: Kind>(object: &K) -> Result<Submit, ManifestError> {
    Ok(build::build(object.clone(), Referenced::default(), &settings(""))?.submit)
}

fn gauntlet() -> Gauntlet {
    object(
        "
        metadata: {name: promote-me, namespace: lab}
        spec:
          candidate: {name: new, command: [own], limit: {nodes: 1000}}
          baselines: [{name: old, command: [/bin/engine, --uci], limit: {depth: 3}, options: {Hash: '16'}}]
          test: {pairsMin: 2, pairsMax: 9, model: Logistic, elo0: -5, elo1: '5.0'}
          queueName: research
          resources: {cpu: 500m, gpu: 2, memory: 64Mi, disk: 9Mi, gpuMemory: 100Mi, staySeconds: 60}
        ",
    )
}

fn seen(phase: Phase) -> RunStatus {
    let is = |wanted: Phase| phase == wanted;
    RunStatus {
        run_id: format!("gauntlet-{UID}"),
        queue: "team".to_owned(),
        pool: None,
        submitted_by: None,
        resources: Resources::default(),
        kind: RunKind::Gauntlet,
        command: None,
        cwd: None,
        builds: None,
        left_out: Vec::new(),
        images: Vec::new(),
        without_image: Vec::new(),
        declined: None,
        warnings: Vec::new(),
        upload: None,
        setup: None,
        output: Vec::new(),
        phase: phase.clone(),
        suspended: false,
        budget: None,
        parallelism: 20_000,
        priority: 50,
        version: 3,
        log_index: 40,
        submitted_at: 1_700_000_000.25,
        ended_at: (!is(Phase::Active)).then_some(1_700_000_100.75),
        done: 7,
        total: 9,
        running: 2,
        failed: 1,
        message: "7 of 9 pairs".to_owned(),
        waits: Vec::new(),
        queue_full: false,
        compared: None,
        results: [].into(),
        verdict: is(Phase::Succeeded).then_some(Verdict::Promote),
        reason: is(Phase::Failed).then_some(RunFailure::PairUnplayable),
        matchups: vec![MatchupStatus {
            contestants: ["new".to_owned(), "old".to_owned()],
            pairs_done: 7,
            pairs_used: 6,
            pairs_max: 9,
            pairs_expected: None,
            pentanomial: [0, 1, 2, 2, 1],
            wins: 6,
            draws: 3,
            losses: 3,
            score: 0.625,
            elo: Some(35.21),
            elo_lower: Some(-4.06),
            elo_upper: Some(81.5),
            los: Some(0.99),
            llr: Some(1.5),
            llr_bounds: Some([-2.944, 2.944]),
            decision: Some(Decision::AcceptH1),
            faults: Default::default(),
        }],
        standings: Vec::new(),
        openings: None,
        failures: Vec::new(),
    }
}

fn told(before: &Status, finding: &Finding<'_>, second: i64) -> Status {
    let now = Timestamp::new(second, 999_000_000).unwrap();
    digest(before, Some(1), false, &format!("gauntlet-{UID}"), finding, now)
}

fn condition(status: &Status, type_: ConditionType) -> (String, String, i64) {
    let found = status.summary.conditions.iter().find(|one| one.type_ == type_.as_str());
    let found = found.unwrap_or_else(|| panic!("{type_} is missing"));
    (found.status.clone(), found.reason.clone(), found.last_transition_time.0.as_second())
}

/// The status as the API server returns it: written as text and read again.
fn stored(status: &Status) -> Status {
    serde_json::from_value(serde_json::to_value(status).unwrap()).unwrap()
}

#[test]
fn deadlines_count_from_the_end_of_a_suspension() {
    let mut control = gauntlet().spec.0.control;
    control.pending_deadline_seconds = Some(10);
    control.active_deadline_seconds = Some(100);
    let begin = 1_700_000_000;
    let run = RunStatus { done: 0, failed: 0, running: 0, ..seen(Phase::Active) };
    let at = |second| Timestamp::from_second(begin + second).unwrap();
    let suspended = digest(&Status::default(), Some(1), true, "r", &Finding::Seen(&run), at(0));
    let resumed = told(&suspended, &Finding::Seen(&run), begin + 500);
    let exceeded =
        |status, has_begun, second| deadline::exceeded(&control, status, has_begun, at(second));
    assert_eq!(
        (
            exceeded(&suspended, false, 499),
            exceeded(&resumed, false, 510),
            exceeded(&resumed, true, 600)
        ),
        (None, None, None)
    );
    assert!(exceeded(&resumed, false, 511).unwrap().contains("pendingDeadlineSeconds"));
    assert!(exceeded(&resumed, true, 601).unwrap().contains("activeDeadlineSeconds"));
}

fn installation(name: &str) -> Installation {
    Installation { name: name.to_owned(), uid: "u".into() }
}

/// The object with this status, as the API server gives it back.
fn holding(status: &Status) -> Gauntlet {
    let mut object = gauntlet();
    object.status = Some(stored(status));
    object
}

#[test]
fn an_object_is_served_by_one_installation_with_one_cluster_of_agents() {
    let claimed = |cluster_id: &str, lost: Option<&str>| Claimed {
        controller: "a/ringrift".to_owned(),
        cluster_id: cluster_id.to_owned(),
        message: "next".to_owned(),
        lost: lost.map(str::to_owned),
    };
    let ours = installation("a/ringrift");
    let theirs = installation("b/ringrift");
    assert_eq!(claim_of(&gauntlet(), &ours), Claim::Free);
    let first = told(&Status::default(), &Finding::Claimed(&claimed("ring", None)), 1);
    assert_eq!(first.summary.reason.as_deref(), Some("Submitting"));
    let claim = |submitted| Claim::Ours(Ours { cluster_id: "ring", submitted });
    assert_eq!(claim_of(&holding(&first), &ours), claim(false));
    assert_eq!(claim_of(&holding(&first), &theirs), Claim::Theirs("a/ringrift"));
    let accepted = told(&first, &Finding::Seen(&seen(Phase::Active)), 2);
    assert_eq!(claim_of(&holding(&accepted), &ours), claim(true));

    let again = Finding::Claimed(&claimed("other", Some("run lost")));
    assert_eq!(loss(&accepted, &again), Some("run lost"));
    let anew = told(&accepted, &again, 3);
    assert_eq!((anew.progress.as_deref(), anew.cluster_id.as_deref()), (None, Some("other")));
    let mut copied = holding(&accepted);
    copied.meta_mut().uid = Some("another".to_owned());
    assert_eq!(claim_of(&copied, &theirs), Claim::Free, "a copied status says nothing");
    let earlier = Status { summary: Default::default(), cluster_id: None, ..accepted };
    assert_eq!(claim_of(&holding(&earlier), &ours), Claim::Free, "of an earlier version");
}

#[test]
fn an_installation_knows_the_runs_of_its_own_objects() {
    let ours = installation("a/ringrift");
    assert!(ours.owns(&ours.owner("lab"), None));
    assert!(ours.owns(&ours.owner("lab"), Some("lab")));
    assert!(!ours.owns(&ours.owner("lab"), Some("team")), "it is not asked for these objects");
    assert!(!ours.owns("another:lab", None) && !ours.owns("u", None));
}

#[test]
fn a_lost_run_is_told_once_and_holds_its_object_unless_told_otherwise() {
    let lost = || {
        let run_id = "r".to_owned();
        let cluster_id = "ring".to_owned();
        StageError::Lost(apply::Lost { run_id, cluster_id })
    };
    let before = stored(&told(&Status::default(), &Finding::Seen(&seen(Phase::Active)), 5));
    let finding = Finding::from_error(&lost(), LostRuns::Hold);
    assert!(loss(&before, &finding).is_some_and(|text| text.contains("cluster ring")));
    let held = stored(&told(&before, &finding, 9));
    let unknown = ("Unknown".to_owned(), "RunLost".to_owned(), 9);
    assert_eq!(condition(&held, ConditionType::Observed), unknown);
    assert!(is_true(&held.summary, ConditionType::Stalled));
    assert!(!is_true(&held.summary, ConditionType::Failed));
    assert_eq!((held.progress.as_deref(), loss(&held, &finding)), (Some("7/9"), None));
    let failed = told(&before, &Finding::from_error(&lost(), LostRuns::Fail), 9);
    assert_eq!(condition(&failed, ConditionType::Failed).1, "RunLost");
    let since = failed.completion_time.map(|time| time.0.as_second());
    assert_eq!((failed.active, since), (Some(0), Some(9)));
}

#[test]
fn progress_is_told_in_figures_and_conditions() {
    let status = told(&Status::default(), &Finding::Seen(&seen(Phase::Active)), 5);
    assert_eq!(status.progress.as_deref(), Some("7/9"));
    assert_eq!(status.elo.as_deref(), Some("+35.2 (-4.1 to +81.5)"));
    assert_eq!(status.matchups[0].llr.as_deref(), Some("1.50 (-2.94, 2.94)"));
    assert_eq!(status.matchups[0].decision.as_deref(), Some("AcceptH1"));
    assert_eq!((status.active, status.failed, status.verdict.clone()), (Some(2), Some(1), None));
    let unfinished = ("False".to_owned(), "ItemsRunning".to_owned(), 5);
    assert_eq!(condition(&status, ConditionType::Finished), unfinished);
    assert_eq!(status.summary.state.as_deref(), Some("Running"));
    assert!(!has_ended_with(status));
}

#[test]
fn a_runner_out_of_memory_is_named_while_its_tasks_seem_to_run() {
    let impairment = Some((Reason::RunnerOutOfMemory, "p1 was killed".to_owned()));
    let kills = [("lab:gpu".to_owned(), PoolReport { obstacle: None, impairment })].into();
    let reason = |phase, pool: &str, running| {
        let run = RunStatus { pool: Some(pool.to_owned()), running, ..seen(phase) };
        let summary = told(&Status::default(), &Finding::from_run(&run, &kills), 1).summary;
        assert!(!is_true(&summary, ConditionType::Stalled), "other runners may still work");
        (summary.reason.unwrap(), summary.message.unwrap())
    };
    let (word, sentence) = reason(Phase::Active, "lab:gpu", 2);
    assert_eq!(word, "RunnerOutOfMemory");
    assert!(
        sentence.starts_with("7 of 9 pairs; ") && sentence.ends_with("p1 was killed"),
        "{sentence}"
    );
    assert_eq!(reason(Phase::Active, "lab:cpu", 2).0, "ItemsRunning");
    assert_eq!(reason(Phase::Active, "lab:gpu", 0).0, "WaitingForWorkers");
    assert_eq!(reason(Phase::Succeeded, "lab:gpu", 2).0, "CandidatePromoted");
}

#[test]
fn the_condition_has_the_agents_reason_for_which_nothing_runs() {
    let waiting = |waits: Vec<Pending>| {
        let run = RunStatus { running: 0, waits, ..seen(Phase::Active) };
        let status = told(&Status::default(), &Finding::Seen(&run), 1);
        let (status, reason, _) = condition(&status, ConditionType::Finished);
        assert_eq!(status, "False");
        reason
    };
    for (reason, expected) in [
        ("no_capable_node", "NoCapableNode"),
        ("no_folder", "NoFolder"),
        ("runners", "RunnersStarting"),
        ("drained", "Drained"),
        ("suspended", "Suspended"),
        ("after_run", "Dependencies"),
        ("queue_max_running", "QueueMaxRunning"),
        ("no_claimer", "NoClaimer"),
        ("queue_full", "QueueFull"),
        ("full", "QueueFull"),
        ("too_heavy", "QueueFull"),
        ("of_a_later_version", "WaitingForWorkers"),
    ] {
        let message = "it waits".to_owned();
        let numbers = std::collections::BTreeMap::new();
        let pending = Pending { reason: reason.to_owned().into(), message, numbers, about: None };
        assert_eq!(waiting(vec![pending]), expected);
    }
    assert_eq!(waiting(Vec::new()), "WaitingForWorkers");
}

#[test]
fn the_condition_of_a_run_with_a_full_queue_says_so() {
    let run = RunStatus { running: 0, queue_full: true, ..seen(Phase::Active) };
    let status = told(&Status::default(), &Finding::Seen(&run), 1);
    assert_eq!(condition(&status, ConditionType::Finished).1, "QueueFull");
}

#[test]
fn the_time_to_live_is_whole_when_the_time_of_the_agents_is_behind() {
    let control: Control = serde_saphyr::from_str("ttlSecondsAfterSucceeded: 3600").unwrap();
    // The agents were stopped for 60 hours, so they date the end of a new run that much earlier.
    let now = 1_700_000_100 + 60 * 3_600;
    let status = told(&Status::default(), &Finding::Seen(&seen(Phase::Succeeded)), now);
    let later = Timestamp::from_second(now + 600).unwrap();
    let left = deadline::time_to_live(&control, &status, true, later);
    assert_eq!(left.map(|left| left.as_secs()), Some(3_000));
}

#[test]
fn the_end_is_told_once_and_for_all() {
    let status = told(&Status::default(), &Finding::Seen(&seen(Phase::Succeeded)), 5);
    assert_eq!(status.verdict.as_deref(), Some("Promote"));
    assert_eq!(status.active, Some(0), "leftovers are thrown away and must not stand for ever");
    let complete = condition(&status, ConditionType::Complete);
    assert_eq!(complete, ("True".to_owned(), "CandidatePromoted".to_owned(), 5));
    assert_eq!(status.completion_time.as_ref().unwrap().0.as_second(), 1_700_000_100);
    assert!(has_ended_with(status));

    let status = told(&Status::default(), &Finding::Seen(&seen(Phase::Failed)), 5);
    assert_eq!(condition(&status, ConditionType::Failed).1, "PairUnplayable");
    assert!(has_ended_with(status));
    let status = told(&Status::default(), &Finding::Seen(&seen(Phase::Cancelled)), 5);
    assert_eq!(condition(&status, ConditionType::Failed).1, "Cancelled");
}

fn has_ended_with(status: Status) -> bool {
    let mut object = gauntlet();
    object.status = Some(stored(&status));
    let ended = status::end_of(&object).is_some();
    assert_eq!(ended, is_true(&status.summary, ConditionType::Finished));
    object.meta_mut().uid = Some("another".to_owned());
    assert!(status::end_of(&object).is_none(), "a status of another run says nothing");
    ended
}

#[test]
fn the_same_finding_is_written_once() {
    for phase in [Phase::Active, Phase::Succeeded, Phase::Failed, Phase::Cancelled] {
        let run = seen(phase.clone());
        let first = stored(&told(&Status::default(), &Finding::Seen(&run), 5));
        let mut later = run.clone();
        later.log_index += 1_000;
        let second = told(&first, &Finding::Seen(&later), 60);
        assert!(!differs(&first, &second), "{phase}: the log's index alone is no news");
        later.done += 1;
        assert!(differs(&first, &told(&first, &Finding::Seen(&later), 60)), "{phase}");
    }
}

#[test]
fn agents_that_are_away_leave_the_figures_as_they_were() {
    let before = stored(&told(&Status::default(), &Finding::Seen(&seen(Phase::Active)), 5));
    let away = StageError::from(ClientError::Unreachable {
        tried: "a:1".to_owned(),
        cause: "connection refused".to_owned(),
    });
    let after = stored(&told(&before, &Finding::from_error(&away, LostRuns::Hold), 9));
    assert_eq!(after.progress, before.progress);
    assert_eq!(after.matchups, before.matchups);
    let running = condition(&after, ConditionType::Observed);
    assert_eq!(running, ("Unknown".to_owned(), "AgentsUnreachable".to_owned(), 9));
    assert_eq!(condition(&after, ConditionType::Complete).2, 5, "it did not flip");
    assert!(
        !differs(&after, &told(&after, &Finding::from_error(&away, LostRuns::Hold), 30)),
        "told once"
    );
    let back = told(&after, &Finding::Seen(&seen(Phase::Active)), 40);
    assert_eq!(condition(&back, ConditionType::Observed).2, 40);
}

#[test]
fn a_refusal_for_good_fails_the_object_and_a_passing_one_does_not() {
    let refused = |code: Code| {
        let problem = Problem {
            error: "no".to_owned(),
            status: 400,
            code,
            field: None,
            retry_after_seconds: None,
        };
        let error = StageError::from(ClientError::Refused(Box::new(problem)));
        let status = told(&Status::default(), &Finding::from_error(&error, LostRuns::Hold), 5);
        (is_true(&status.summary, ConditionType::Failed), status.summary.reason.unwrap_or_default())
    };
    assert_eq!(refused(Code::InvalidValue), (true, "SpecRefused".to_owned()));
    assert_eq!(refused(Code::RunConflict), (true, "SpecRefused".to_owned()));
    assert_eq!(refused(Code::UnknownField), (false, "VersionsDiffer".to_owned()));
    assert_eq!(refused(Code::RunEnded), (true, "RunLost".to_owned()));
    assert_eq!(refused(Code::LeaderUnknown), (false, "AgentsUnavailable".to_owned()));
    assert_eq!(refused(Code::Backpressure), (false, "QueueFull".to_owned()));
    assert_eq!(refused(Code::QueueUnknown), (false, "QueueUnknown".to_owned()));
    assert_eq!(refused(Code::Unauthorized), (false, "AgentsUnauthorized".to_owned()));
    assert_eq!(refused(Code::Internal), (false, "AgentsFaulty".to_owned()));
}

#[test]
fn an_object_that_cannot_be_read_says_so_until_it_can() {
    let status = malformed(Some(2), "missing field `command`", Timestamp::UNIX_EPOCH);
    let first = condition(&status, ConditionType::Malformed);
    assert_eq!((first.0.as_str(), first.1.as_str()), ("True", Reason::SpecInvalid.as_str()));
    let readable = told(&stored(&status), &Finding::Seen(&seen(Phase::Active)), 5);
    assert_eq!(condition(&readable, ConditionType::Malformed).0, "False");
    assert_eq!(readable.summary.conditions.len(), 8);
}

#[test]
fn the_elo_column_is_the_smallest_lead() {
    let column = |run: &RunStatus| {
        told(&Status::default(), &Finding::Seen(run), 5).results.remove("eloLead")
    };
    let mut run = seen(Phase::Active);
    let close = run.matchups[0].clone();
    let won = MatchupStatus { elo: None, elo_upper: None, ..close.clone() };
    let lost = MatchupStatus { elo: None, elo_lower: None, ..close.clone() };
    let unplayed = MatchupStatus { elo_upper: None, ..lost.clone() };
    for (matchups, expected) in [
        (vec![&won, &close, &unplayed], Some("+35.2")),
        (vec![&won], Some("+inf")),
        (vec![&close, &lost], Some("-inf")),
        (vec![&unplayed], None),
    ] {
        run.matchups = matchups.into_iter().cloned().collect();
        assert_eq!(column(&run).as_deref(), expected);
    }
    let leader =
        r#"{"name": "old", "points": 3.0, "games": 4, "wins": 3, "draws": 0, "losses": 1}"#;
    run.kind = RunKind::Tournament;
    run.standings = vec![serde_json::from_str(leader).unwrap()];
    run.matchups =
        vec![close, MatchupStatus { contestants: ["a", "b"].map(str::to_owned), ..lost }];
    assert_eq!(column(&run).as_deref(), Some("-35.2"));
}

#[test]
fn every_text_of_a_status_is_bounded() {
    let mut run = seen(Phase::Active);
    run.message = "é".repeat(4_000);
    run.matchups = vec![run.matchups[0].clone(); 2_016];
    run.failures =
        vec![
            ringrift_wire::run::FailureStatus { matchup: 0, index: 1, error: "x".repeat(9_000) };
            40
        ];
    let status = told(&Status::default(), &Finding::Seen(&run), 5);
    assert!(status.summary.message.as_ref().unwrap().len() <= 1_024);
    assert_eq!((status.matchups.len(), status.failures.len()), (64, 16));
    assert_eq!(
        status.elo.as_deref(),
        Some("+35.2 (-4.1 to +81.5), +35.2 (-4.1 to +81.5), +35.2 (-4.1 to +81.5), ...")
    );
    assert!(serde_json::to_vec(&status).unwrap().len() < 64 * 1_024);
    assert_eq!(cut("short", 5), "short");
    assert_eq!(cut("ééééé", 9), "éé ...");
}
