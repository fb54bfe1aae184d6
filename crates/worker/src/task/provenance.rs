//! Reports this node's environment before its first task of a run, and again if it changes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use ringrift_spec::program::work_type::PAIR;
use ringrift_wire::provenance::{AttemptNews, Environment};

use super::{Prepared, TaskContext};
use crate::environment::{Interpreters, RecentGit};

/// A task that starts this long after the last check of the environment causes another one.
const RECHECK_AFTER: Duration = Duration::from_secs(60);
/// Tasks wait this long for the first report, which then goes on by itself.
const START_DELAY_MAX: Duration = Duration::from_secs(2);
/// A run without a new task is forgotten after so many such periods, and would be reported again.
const PERIODS_KEPT: u32 = 3;

/// A report on its way. Its result describes what the cluster has accepted.
type Report = Shared<BoxFuture<'static, Option<AcceptedReport>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct AcceptedReport {
    digest: blake3::Hash,
    has_python: bool,
    has_git: bool,
}

/// The latest check of a run's environment, with the times of the first and the last one.
#[derive(Debug, Clone)]
struct EnvironmentCheck {
    first: Duration,
    last: Duration,
    report: Report,
}

/// Round, run and interpreter, since a sweep may compare several.
type CheckKey = (u64, String, Option<String>);

#[derive(Debug, Default)]
pub(super) struct EnvironmentReports {
    checks: Mutex<BTreeMap<CheckKey, EnvironmentCheck>>,
    interpreters: Interpreters,
    git: Arc<tokio::sync::Mutex<RecentGit>>,
}

pub(super) async fn record(prepared: &mut Prepared, context: TaskContext<'_>) {
    let now = context.reporter.now();
    let Some(EnvironmentCheck { first, report, .. }) = check_if_due(prepared, now, context) else {
        return;
    };
    let patience = (first + START_DELAY_MAX).saturating_sub(now);
    if report.peek().is_none() && !patience.is_zero() {
        let _goes_on = Box::pin(tokio::time::timeout(patience, report)).await;
        // The wait does not count towards the timeout.
        let Prepared { attempt, note, .. } = prepared;
        note.begun = context.reporter.now();
        attempt.begun = note.begun;
        attempt.note = context.runners.for_successor(note);
    }
}

/// Starts a check unless the run has a recent or an unfinished one. Returns the latest; `None` for an item without a run.
fn check_if_due(
    prepared: &Prepared,
    now: Duration,
    context: TaskContext<'_>,
) -> Option<EnvironmentCheck> {
    let python =
        prepared.attempt.argv.first().filter(|program| program.contains("python")).cloned();
    let key = (prepared.item.source.as_ref()?.round, prepared.item.run_id.clone()?, python);
    let mut checks =
        context.runners.environments.checks.lock().unwrap_or_else(PoisonError::into_inner);
    let (first, accepted) = match checks.get(&key).map(|known| (known, known.report.peek())) {
        Some((known, Some(accepted))) if now >= known.last + RECHECK_AFTER => {
            (known.first, *accepted)
        }
        Some((known, _)) => return Some(known.clone()),
        None => (now, None),
    };
    let report = report(prepared, accepted, first < now, context);
    let check = EnvironmentCheck { first, last: now, report };
    tokio::spawn(check.report.clone());
    checks.retain(|_, known| now < known.last + RECHECK_AFTER * PERIODS_KEPT);
    checks.insert(key, check.clone());
    Some(check)
}

fn report(
    Prepared { item, attempt, note, .. }: &Prepared,
    accepted: Option<AcceptedReport>,
    is_recheck: bool,
    context: TaskContext<'_>,
) -> Report {
    // The packages of a node say nothing about compiled engines.
    let may_use_python = item.work_type != PAIR
        || item.config.get("payload").is_some()
        || attempt.env.contains_key("VIRTUAL_ENV")
        || ["python", ".py"].iter().any(|it| item.config.json().contains(it));
    let work_id = note.work_id;
    let attempt = attempt.clone();
    let has_cwd = item.config.get("cwd").is_some_and(|it| !it.is_null());
    let reporter = context.reporter.clone();
    let interpreters = context.runners.environments.interpreters.clone();
    let gpus = context.runners.gpu_access.clone();
    let recent = Arc::clone(&context.runners.environments.git);
    let reuse_key = item.reuse_key.clone();
    let report = async move {
        let python = async {
            if may_use_python {
                interpreters.environment(&attempt, is_recheck, || reporter.now()).await
            } else {
                None
            }
        };
        let git = async {
            if has_cwd {
                RecentGit::state(&recent, &attempt, reuse_key, reporter.now()).await
            } else {
                None
            }
        };
        let (python, git) = tokio::join!(python, git);
        let has_python = python.is_some();
        let has_git = git.is_some();
        // A probe that fails on a busy node is no change.
        if accepted.is_some_and(|it| it.has_python && !has_python || it.has_git && !has_git) {
            return accepted;
        }
        let gpus = gpus.borrow().clone().unwrap_or_default();
        let environment =
            Environment { gpus: gpus.models, driver: gpus.driver, ..python.unwrap_or_default() };
        let news = AttemptNews::Environment { environment, git };
        let digest = blake3::hash(&serde_json::to_vec(&news).ok()?);
        let new = Some(AcceptedReport { digest, has_python, has_git });
        if new == accepted || reporter.tell(work_id, news).await { new } else { None }
    };
    report.boxed().shared()
}
