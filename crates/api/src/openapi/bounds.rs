//! The bounds of requests, from the constants that validation uses. The derive macros accept only literals.
//!
//! A place is a field such as `Add.priority`, or a query parameter of a `GET` route such as `/runs?limit`.

use ringrift_core::limits;
use ringrift_core::ratings::ROWS_MAX;
use ringrift_core::run::validate::ERROR_PPM_MAX;
use ringrift_core::time::Span;
use ringrift_node::requests::convert::{self, WAIT_MAX};
use serde::Serialize;
use serde_json::{Value, json};

use super::{elements, entries};
use crate::compat::jobs;
use crate::v1::{events, games, queue, runs, tasks, trainings};

/// Places, separated by spaces, and the keywords that their schemas get.
type Constraint = (&'static str, Value);

const MILLISECOND: Span = Span(1);
const SECOND: Span = Span::seconds(1);

pub(super) fn add(schemas: &mut Value, paths: &mut Value) {
    let all = [of_queue(), of_runs(), of_games(), of_names(), of_queries(schemas)];
    for (places, mut keywords) in all.into_iter().flatten() {
        for place in places.split(' ') {
            match find(place, schemas, paths) {
                Some(schema) => {
                    entries(&mut keywords).for_each(|(name, value)| schema[name] = value.clone())
                }
                None => {
                    tracing::error!(place, "the OpenAPI document lacks a field that has a bound")
                }
            }
        }
    }
}

fn find<'a>(place: &str, schemas: &'a mut Value, paths: &'a mut Value) -> Option<&'a mut Value> {
    if let Some((path, name)) = place.split_once('?') {
        let operation = paths.get_mut(path)?.get_mut("get")?;
        return elements(operation, "parameters").find(|it| it["name"] == name)?.get_mut("schema");
    }
    let (name, field) = place.split_once('.')?;
    let schema = schemas.get_mut(name)?;
    let pointer = format!("/properties/{field}");
    if schema.get("oneOf").is_some() {
        elements(schema, "oneOf").find_map(|variant| variant.pointer_mut(&pointer))
    } else {
        schema.pointer_mut(&pointer)
    }
}

fn range<T: Serialize>(least: T, most: T) -> Value {
    json!({ "minimum": least, "maximum": most })
}

fn seconds(least: Span, most: Span) -> Value {
    let number = |span: Span| {
        if span.0.is_multiple_of(1_000) {
            json!(span.0 / 1_000)
        } else {
            json!(convert::seconds(span))
        }
    };
    range(number(least), number(most))
}

fn items(least: usize, most: usize) -> Value {
    json!({ "minItems": least, "maxItems": most })
}

fn text(most: usize) -> Value {
    json!({ "minLength": 1, "maxLength": most })
}

fn of_queue() -> Vec<Constraint> {
    vec![
        ("Add.priority QueueSettings.max_priority", range(0, limits::PRIORITY_MAX)),
        ("Add.max_attempts", range(1, limits::ATTEMPTS_MAX)),
        ("Add.timeout_seconds", seconds(MILLISECOND, limits::ATTEMPT_TIMEOUT_MAX)),
        (
            "Add.pending_timeout_seconds Add.total_timeout_seconds",
            seconds(MILLISECOND, limits::DEADLINE_MAX),
        ),
        (
            "Add.delay_seconds Release.delay_seconds Drain.deadline_seconds",
            seconds(Span(0), limits::DELAY_MAX),
        ),
        ("Add.key", text(limits::KEY_BYTES_MAX)),
        ("Add.work_type AcquireLock.owner", text(limits::NAME_BYTES_MAX)),
        ("Add.after", items(0, limits::DEPENDENCIES_MAX)),
        ("Add.capabilities", items(0, limits::NEEDS_MAX)),
        ("Add.labels Claim.labels", json!({ "maxProperties": limits::NEEDS_MAX })),
        ("AddArray.count", range(1, limits::ARRAY_ITEMS_MAX)),
        ("AddBatch.items CompleteBatch.items Complete.then", items(0, limits::BATCH_ITEMS_MAX)),
        ("RedriveDead.max_items", range(1, limits::BATCH_ITEMS_MAX)),
        ("Claim.max_items", range(1, limits::CLAIM_ITEMS_MAX)),
        (
            "Claim.lease_seconds Heartbeat.lease_seconds",
            seconds(limits::LEASE_MIN, limits::LEASE_MAX),
        ),
        (
            "Claim.wait_seconds AcquireLock.wait_seconds QuickEval.wait_seconds",
            seconds(Span(0), WAIT_MAX),
        ),
        ("Heartbeat.claims", items(0, limits::HEARTBEAT_CLAIMS_MAX)),
        ("AcquireLock.ttl_seconds", seconds(limits::LOCK_TTL_MIN, limits::LOCK_TTL_MAX)),
        ("QueueSettings.weight", range(1, limits::QUEUE_WEIGHT_MAX)),
        ("Capacity.gpu_devices", range(0, limits::NODE_GPUS_MAX)),
        ("NodeReport.price", range(0, limits::AMOUNT_MAX)),
        ("NodeReport.runs NodeReport.idle_tasks", items(0, limits::USAGE_REPORT_ROWS_MAX)),
        ("Resources.cpu Resources.gpus Quiet.seconds", json!({ "minimum": 0 })),
    ]
}

fn of_runs() -> Vec<Constraint> {
    vec![
        (
            "JobSpec.priority ChangeRun.priority Play.priority TrainingSpec.priority",
            range(0, limits::PRIORITY_MAX),
        ),
        ("JobSpec.argv Program.argv GameRunner.argv", items(1, limits::TASK_WORDS_MAX)),
        (
            "Budget.gpu_hours Budget.cost",
            json!({ "exclusiveMinimum": 0, "maximum": limits::AMOUNT_MAX }),
        ),
        ("JobSpec.completions", range(1, limits::RUN_ITEMS_MAX)),
        (
            "JobSpec.parallelism Program.parallelism ChangeRun.parallelism Play.window",
            range(1, limits::RUN_OUTSTANDING_MAX),
        ),
        ("JobSpec.max_attempts Program.max_attempts", range(1, limits::ATTEMPTS_MAX)),
        (
            "JobSpec.timeout_seconds Program.timeout_seconds",
            seconds(SECOND, limits::ATTEMPT_TIMEOUT_MAX),
        ),
        ("JobSpec.task_deadline_seconds", seconds(SECOND, limits::DEADLINE_MAX)),
        (
            "JobSpec.grace_seconds TrainingSpec.grace_seconds",
            seconds(Span(0), limits::TASK_GRACE_MAX),
        ),
        ("JobSpec.output Play.output TrainingSpec.output", items(0, limits::OUTPUT_PATTERNS_MAX)),
        ("JobSpec.setup Play.setup TrainingSpec.setup", text(limits::SETUP_BYTES_MAX)),
        (
            "JobSpec.labels Program.labels Play.labels",
            json!({ "maxProperties": limits::NEEDS_MAX }),
        ),
        ("Program.processes", range(1, limits::RANKS_MAX)),
        ("TrainingSpec.generations", range(1, limits::GENERATIONS_MAX)),
        ("TrainingSpec.lag", range(0, limits::GENERATIONS_AHEAD_MAX - 1)),
        ("OptimizationSpec.duels", range(1, limits::DUELS_MAX)),
        ("OptimizationSpec.parameters", items(1, limits::SPSA_PARAMETERS_MAX)),
    ]
}

fn of_games() -> Vec<Constraint> {
    vec![
        ("GauntletSpec.baselines Execute.baselines", items(1, limits::CONTESTANTS_MAX - 1)),
        (
            "TournamentSpec.contestants StartTournament.contestants",
            items(1, limits::CONTESTANTS_MAX),
        ),
        (
            "TournamentSpec.pairs StartTournament.pairs RatingSpec.pairs TrainingMatch.pairs",
            range(1, limits::RUN_ITEMS_MAX),
        ),
        ("Contestant.name", text(limits::NAME_BYTES_MAX)),
        ("Contestant.argv", items(1, limits::ENGINE_WORDS_MAX)),
        ("Contestant.options", json!({ "maxProperties": limits::ENGINE_OPTIONS_MAX })),
        ("Limit.depth", range(1, limits::DEPTH_MAX)),
        ("Limit.nodes Limit.movetime_ms", json!({ "minimum": 1 })),
        ("Play.opening_plies", range(0, limits::OPENING_PLIES_MAX)),
        ("Play.openings", items(0, limits::OPENINGS_MAX)),
        ("Play.players", range(2, limits::GAME_PLAYERS_MAX)),
        ("Play.plies_max", range(1, limits::PLIES_MAX)),
        ("Rules.keep_engines", range(1, limits::WARM_PAIRS_MAX)),
        (
            "Play.reply_timeout_seconds",
            seconds(limits::REPLY_TIMEOUT_MIN.max(SECOND), limits::REPLY_TIMEOUT_MAX),
        ),
        ("Play.time_margin_ms", range(0, limits::TIME_MARGIN_MAX.0)),
        ("Stop.pairs_max ExtendRun.pairs_max", range(1, limits::RUN_ITEMS_MAX)),
        ("Stop.alpha_ppm Stop.beta_ppm", range(1, ERROR_PPM_MAX)),
        (
            "Stop.elo0_milli Stop.elo1_milli Hypotheses.elo0_milli Hypotheses.elo1_milli",
            range(-limits::ELO_MILLI_MAX, limits::ELO_MILLI_MAX),
        ),
    ]
}

fn of_names() -> Vec<Constraint> {
    let name = || json!({ "pattern": "^[A-Za-z0-9_.:-]+$", "maxLength": limits::NAME_BYTES_MAX });
    vec![
        (
            "Add.queue Add.group Claim.queue Claim.node_id Heartbeat.node_id RedriveDead.queue",
            name(),
        ),
        ("Submit.run_id Submit.queue Submit.owner Execute.run_id Execute.queue", name()),
        ("StartTraining.training_id StartOptimization.optimization_id NewToken.name", name()),
        (
            "Start.work_id Complete.work_id Fail.work_id Release.work_id HeldClaim.work_id",
            json!({ "pattern": "^w[0-9]+$" }),
        ),
        (
            "Start.token Complete.token Fail.token Release.token HeldClaim.token",
            json!({ "pattern": r"^[0-9]+(\.[0-9]+){3}$" }),
        ),
    ]
}

fn of_queries(schemas: &Value) -> Vec<Constraint> {
    let words_of = |name: &str| json!({ "enum": schemas[name]["enum"] });
    vec![
        ("/api/jobs?limit", range(1, jobs::LIST_MAX)),
        ("/api/jobs?status", words_of("JobStatus")),
        ("/api/jobs?type", words_of("RunKind")),
        ("/elo/table?limit /elo/sync/db?limit", range(1, ROWS_MAX)),
        ("/events?max", range(1, events::PAGE_MAX)),
        (
            "/events?wait_seconds /runs/{run_id}?wait_seconds /nodes/{node_id}/stops?wait_seconds",
            seconds(Span(0), WAIT_MAX),
        ),
        ("/runs?limit", range(1, runs::LIST_MAX)),
        ("/runs/{run_id}/games?limit", range(1, games::PAGE_PAIRS_MAX)),
        ("/runs/{run_id}/ledger?limit", range(1, runs::LEDGER_PAGE_MAX)),
        (
            "/runs/{run_id}/tasks?limit /runs/{run_id}/results?limit /runs/{run_id}/outputs?limit",
            range(1, tasks::PAGE_MAX),
        ),
        ("/runs/{run_id}/tasks?status", words_of("TaskStatus")),
        ("/runs/{run_id}/plot?format", json!({ "enum": ["svg", "png"] })),
        ("/trainings/{training_id}/metrics?limit", range(1, trainings::METRICS_PAGE_MAX)),
        ("/work/history?limit", range(1, queue::HISTORY_PAGE_MAX)),
        ("/work/history?status", json!({ "enum": ["completed", "failed", "cancelled"] })),
        (
            "/work/{work_id}/logs?stream /spool/{work_id}?stream",
            json!({ "enum": ["stdout", "stderr"] }),
        ),
    ]
}
