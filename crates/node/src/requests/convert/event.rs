//! Events as consumers see them.

#[cfg(test)]
mod tests;

use std::cell::OnceCell;
use std::time::{Duration, UNIX_EPOCH};

use ringrift_core::command::FORMAT_10;
use ringrift_core::data::Alarm;
use ringrift_core::event::{
    Duty, Event, EventKind, FieldType, Incident, KindFacts, Note, Recorded, Severity,
};
use ringrift_core::health::Absence;
use ringrift_core::id::WorkId;
use ringrift_core::machine::{EventPage, Machine};
use ringrift_core::mode::{ModeChange, ModeState};
use ringrift_core::queue::checkpoints::{Fallback, FallbackCause};
use ringrift_core::queue::item::{Cause, Origin};
use ringrift_core::queue::tenant::QueueSettings;
use ringrift_core::run::change::RunChange;
use ringrift_core::run::{RunOutcome, RunSpec, report};
use ringrift_core::time::{Moment, Span};
use ringrift_wire::event;
use ringrift_wire::limits::NearLimit;
use serde_json::{Value, json};

use super::training::of_news;
use super::unix_seconds;
use super::words;

/// Version of every kind's data; a kind whose data changes gets one of its own.
const VERSION: u32 = 1;
/// A new cluster records its leader well within this time. An upgraded one keeps its format for longer.
const ANNOUNCEMENT_DELAY_MAX: Span = Span::seconds(60);

/// A page, with what the consumer needs to go on.
pub fn page(machine: &Machine, page: &EventPage<'_>) -> event::Events {
    let EventPage { events, next, first_kept, gap } = page;
    let cluster_id = machine.cluster_id();
    let names = LegacyNames::default();
    event::Events {
        events: events.iter().map(|recorded| named(machine, recorded, &names)).collect(),
        next: *next,
        first_kept: *first_kept,
        gap: *gap,
        cluster_id: cluster_id.to_owned(),
        applied_index: machine.applied().index,
    }
}

pub fn one(machine: &Machine, recorded: &Recorded) -> event::Event {
    named(machine, recorded, &LegacyNames::default())
}

fn named(machine: &Machine, recorded: &Recorded, names: &LegacyNames) -> event::Event {
    let Recorded { seq, at, event } = recorded;
    let cluster_id = machine.cluster_id();
    let data = data(machine, event);
    event::Event {
        seq: *seq,
        id: format!("{cluster_id}/{seq}"),
        time: unix_seconds(*at),
        kind: event.kind().to_string(),
        original: names.of(machine, recorded).map(str::to_owned),
        severity: event.severity().as_str().to_owned(),
        message: message(event, &data),
        version: VERSION,
        by: machine.author_of_event(*seq).map(ToString::to_string),
        data,
    }
}

/// The legacy names of events. From format 10 on, `leader_elected` and `agent_online` take over two of them.
#[derive(Debug, Default)]
pub struct LegacyNames {
    /// The time of the first such event. It stands for that of the upgrade, which is not stored.
    takeover: OnceCell<Option<Moment>>,
}

impl LegacyNames {
    /// The name of an event. One from before the upgrade keeps its name.
    pub fn of(&self, machine: &Machine, recorded: &Recorded) -> Option<&'static str> {
        let Recorded { at, event, .. } = recorded;
        let is_superseded = matches!(event.kind(), EventKind::TermBegan | EventKind::NodeJoined)
            && machine.format() >= FORMAT_10
            && self
                .takeover(machine)
                .is_none_or(|takeover| takeover.since(*at) <= ANNOUNCEMENT_DELAY_MAX);
        if is_superseded { None } else { event.original_name() }
    }

    fn takeover(&self, machine: &Machine) -> Option<Moment> {
        *self.takeover.get_or_init(|| {
            let kinds = [EventKind::LeaderElected, EventKind::AgentOnline].into();
            machine.events(0, 1, &kinds).events.first().map(|it| it.at)
        })
    }
}

/// The sentence of an event. For a failed item it has the task's name and the cause in words, where the data have codes.
fn message(event: &Event, data: &Value) -> String {
    let pattern = event.kind().facts().sentence;
    let Event::ItemDied { cause, .. } = event else { return sentence(pattern, data) };
    let cause = match cause {
        Cause::Final => "a retry cannot help",
        Cause::AttemptsFailed => "no attempts are left",
        Cause::AttemptTimeout => "its last attempt timed out",
        Cause::NodeLost => "its node was lost",
        Cause::PendingTimeout => "no node claimed it in time",
        Cause::TotalTimeout => "it exceeded its total timeout",
        Cause::Dependency(_) => "a dependency did not succeed",
        Cause::NeverStarted => "workers claimed it but never started it",
    };
    let name = data["task"].as_str().or(data["work_id"].as_str());
    sentence(pattern, &json!({ "work_id": name, "cause": cause }))
}

/// Unix seconds as `2026-12-20T14:03:22.000Z`.
pub(crate) fn rfc3339(seconds: f64) -> String {
    let since = Duration::try_from_secs_f64(seconds.min(u32::MAX.into())).unwrap_or_default();
    humantime::format_rfc3339_millis(UNIX_EPOCH + since).to_string()
}

/// The attributes that each CloudEvent of a cluster has.
pub(crate) fn envelope(cluster_id: &str, id: &str, kind: &str, time: &str, data: Value) -> Value {
    let mut event = json!({
        "specversion": "1.0",
        "id": id,
        "source": format!("/clusters/{cluster_id}"),
        "type": format!("dev.ringrift.{kind}.v{VERSION}"),
        "time": time,
        "datacontenttype": "application/json",
    });
    event["data"] = data;
    event
}

/// An event as CloudEvents 1.0 has it.
pub fn cloud_event(cluster_id: &str, event: &event::Event) -> Value {
    let event::Event { seq, id, time, kind, severity, data, .. } = event;
    let mut event = envelope(cluster_id, id, kind, &rfc3339(*time), data.clone());
    let subject = ["run_id", "training_id", "optimization_id", "work_id", "node_id"]
        .into_iter()
        .find_map(|name| data[name].as_str());
    if let Some(subject) = subject {
        event["subject"] = subject.into();
    }
    // The numbers are those of OpenTelemetry.
    event["severitynumber"] = (9 + 4 * Severity::named(severity).map_or(0, |it| it as u8)).into();
    event["sequence"] = format!("{seq:020}").into();
    event["severitytext"] = severity.as_str().into();
    event
}

/// A CloudEvent that says that the events up to its `sequence` are no longer kept.
pub fn gap(page: &event::Events) -> Value {
    let cluster_id = &page.cluster_id;
    let lost = page.first_kept.saturating_sub(1);
    let id = format!("{cluster_id}/gap-{lost}");
    let data = json!({ "first_kept": page.first_kept });
    let time = rfc3339(page.events.first().map_or(0.0, |it| it.time));
    let mut event = envelope(cluster_id, &id, "gap", &time, data);
    event["sequence"] = format!("{lost:020}").into();
    event
}

/// Puts the fields in the places of their names.
fn sentence(pattern: &str, data: &Value) -> String {
    let part = |part: &str| match part.split_once('}') {
        Some((name, rest)) => format!(
            "{}{rest}",
            data[name].as_str().map_or_else(|| data[name].to_string(), str::to_owned)
        ),
        None => part.to_owned(),
    };
    pattern.split('{').map(part).collect()
}

/// The JSON Schema of all events. Later versions may add fields, so it allows others.
pub fn schema() -> Value {
    let of_field = |(name, of): &(&str, FieldType)| {
        let types = match of {
            FieldType::Text => json!(["string"]),
            FieldType::MaybeText => json!(["string", "null"]),
            FieldType::Number => json!(["integer"]),
            FieldType::MaybeNumber => json!(["integer", "null"]),
            FieldType::Flag => json!(["boolean"]),
            FieldType::MaybeFlag => json!(["boolean", "null"]),
            FieldType::Numbers => json!(["array"]),
            FieldType::Texts => json!(["object"]),
        };
        ((*name).to_owned(), json!({ "type": types }))
    };
    let of_kind = |kind: EventKind| {
        let KindFacts { word, when, fields, .. } = kind.facts();
        let names = Vec::from_iter(fields.iter().map(|(name, _)| name));
        let data = json!({ "required": names, "properties": Value::from_iter(fields.iter().map(of_field)) });
        json!({ "title": word, "description": when, "properties": { "kind": { "const": word }, "data": data } })
    };
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "required": ["kind", "data"],
        "oneOf": Vec::from(EventKind::ALL.map(of_kind)),
    })
}

/// The name of a Job's task, such as `sweep1/13`, as long as the queue remembers it.
fn task(machine: &Machine, id: WorkId) -> Option<String> {
    let Origin { run, index, .. } = machine.item(id)?.origin()?;
    let is_job = matches!(machine.run(run)?.spec, RunSpec::Job(_));
    is_job.then(|| format!("{run}/{index}"))
}

fn data(machine: &Machine, event: &Event) -> Value {
    match event {
        Event::ItemDied { work_id, work_type, cause, attempts } => {
            json!({
                "work_id": work_id.to_string(),
                "task": task(machine, *work_id),
                "work_type": work_type,
                "cause": words::death_cause(*cause),
                "dependency": dependency(*cause),
                "attempts": attempts,
            })
        }
        Event::ItemEnded { work_id, work_type, status } => json!({
            "work_id": work_id.to_string(),
            "work_type": work_type,
            "status": words::item_status(*status),
        }),
        Event::RunSubmitted { run, kind } => {
            json!({ "run_id": run.to_string(), "run_kind": words::run_kind(*kind) })
        }
        Event::RunEnded { run, outcome } => run_ended(run.as_str(), outcome),
        Event::NodeGone { node, claims } => {
            json!({ "node_id": node.to_string(), "claims": claims })
        }
        Event::QueueSet { queue, settings } | Event::QueueCapped { queue, settings } => {
            queue_set(queue.as_str(), settings)
        }
        Event::QueueRemoved { queue } => json!({ "queue": queue.to_string() }),
        Event::ArrayCancelled { array, items } => {
            json!({ "array_id": array.to_string(), "items": items })
        }
        Event::MembersChanged { retired, automatic } => {
            json!({ "retired_raft_id": retired.map(|id| format!("{id:016x}")), "automatic": automatic })
        }
        Event::NodeDrained { node, reason } => {
            json!({ "node_id": node.to_string(), "reason": reason })
        }
        Event::NodeResumed { node } => json!({ "node_id": node.to_string() }),
        Event::ClusterNamed { cluster_id } => json!({ "cluster_id": cluster_id }),
        Event::TermBegan { term } => json!({ "term": term }),
        Event::RunChanged { run, change } => run_changed(run.as_str(), change),
        Event::OnNode { node, incident } => on_node(node.as_str(), incident),
        Event::ModeChanged { state, change } => mode_changed(*state, *change),
        Event::AccessChanged(change) => super::access::event(change),
        Event::OfTraining { training, generation, news } => of_news(training, *generation, news),
        Event::OptimizationStarted { optimization } => {
            json!({ "optimization_id": optimization.as_str() })
        }
        Event::OptimizationEnded { optimization, verdict } => {
            json!({ "optimization_id": optimization.as_str(), "verdict": verdict.as_str() })
        }
        Event::RunRetried { run, tasks } => json!({ "run_id": run.to_string(), "tasks": tasks }),
        Event::NodeCame { node, is_back: _ } => json!({ "node_id": node }),
        Event::HealthChanged(absence) => absence.map_or_else(|| json!({}), unhealthy),
        Event::PairDiffers { run, matchup, index, nodes: [node, other] } => {
            json!({ "run_id": run, "matchup": matchup, "index": index, "node_id": node, "copy_node_id": other })
        }
        Event::RatingsChanged { pool, run, games } => {
            json!({ "pool": pool, "run_id": run, "games": games })
        }
        Event::RatingsFull { run, problem } => json!({ "run_id": run, "message": problem }),
        Event::CheckpointLost { work_id, fallback } => {
            fell_back(machine, *work_id, *fallback, FallbackCause::Lost)
        }
        Event::CheckpointTorn { work_id, fallback } => {
            fell_back(machine, *work_id, *fallback, FallbackCause::Torn)
        }
        Event::BudgetReached { run, budget, spent } => {
            let used = super::usage::budget_status(*budget, *spent, true);
            json!({ "run_id": run, "message": format!("it has used up its budget: {used}") })
        }
        Event::DataAlarm(alarm) => of_alarm(*alarm),
        Event::Note(note) => of_note(note),
        Event::ReceiverFailed { receiver, events: [first, last], error } => {
            json!({ "receiver": receiver, "first": first, "last": last, "error": error })
        }
    }
}

fn fell_back(machine: &Machine, id: WorkId, fallback: Fallback, cause: FallbackCause) -> Value {
    let task = task(machine, id);
    let id = id.to_string();
    let message =
        format!("{} {}", task.as_ref().unwrap_or(&id), super::data::fallback(fallback, cause));
    json!({ "work_id": id, "task": task, "lost": fallback.lost, "checkpoint": fallback.to, "message": message })
}

fn of_alarm(alarm @ Alarm { lost, one_copy, exposed, is_backup_overdue }: Alarm) -> Value {
    let Some(message) = alarm.in_words() else { return json!({}) };
    json!({ "message": message, "lost": lost, "one_copy": one_copy, "exposed": exposed, "backup_overdue": is_backup_overdue })
}

fn run_changed(run: &str, RunChange { suspended, parallelism, priority }: &RunChange) -> Value {
    json!({ "run_id": run, "suspended": suspended, "parallelism": parallelism, "priority": priority })
}

fn of_note(Note { event_type, title, message, severity: _, details }: &Note) -> Value {
    json!({ "event_type": event_type, "title": title, "message": message, "details": details })
}

fn unhealthy(Absence { voters, lost, nodes }: Absence) -> Value {
    json!({ "voters_away": voters, "nodes_lost": lost, "nodes": nodes })
}

fn queue_set(queue: &str, settings: &QueueSettings) -> Value {
    let QueueSettings { weight, max_running, max_queued, max_gpu_milli, max_priority } = settings;
    json!({
        "queue": queue,
        "weight": weight,
        "max_running": max_running,
        "max_queued": max_queued,
        "max_gpu_milli": max_gpu_milli,
        "max_priority": max_priority,
    })
}

/// The item that did not succeed, if that was the cause.
fn dependency(cause: Cause) -> Option<String> {
    match cause {
        Cause::Dependency(on) => Some(on.to_string()),
        Cause::AttemptsFailed
        | Cause::Final
        | Cause::AttemptTimeout
        | Cause::NodeLost
        | Cause::NeverStarted
        | Cause::PendingTimeout
        | Cause::TotalTimeout => None,
    }
}

fn run_ended(run: &str, outcome: &RunOutcome) -> Value {
    let (verdict, reason, message) = match outcome {
        RunOutcome::Verdict(verdict) => (Some(words::verdict(*verdict)), None, None),
        RunOutcome::Failed { reason, message } => (None, Some(reason), Some(message)),
        RunOutcome::Standings | RunOutcome::Succeeded | RunOutcome::Cancelled => (None, None, None),
    };
    json!({
        "run_id": run,
        "phase": words::phase(report::Phase::of(Some(outcome))),
        "verdict": verdict,
        "reason": reason,
        "message": message,
    })
}

fn mode_changed(state: ModeState, change: ModeChange) -> Value {
    let modes = super::mode::modes(state.modes);
    let cause = match change {
        ModeChange::Set(_) => "operator",
        ModeChange::Wish(_) => "voters",
        ModeChange::Fallback(_) => "fallback",
    };
    json!({
        "phase": modes.phase,
        "membership": modes.membership,
        "consensus": modes.consensus,
        "fallback": state.is_fallback,
        "epoch": state.epoch,
        "cause": cause,
    })
}

fn on_node(node: &str, incident: &Incident) -> Value {
    match incident {
        Incident::SwimRecovered { recoveries } => {
            json!({ "node_id": node, "recoveries": recoveries })
        }
        Incident::Duty { duty, error } => {
            let duty = match duty {
                Duty::Planner => "planner",
                Duty::Copier => "copier",
                Duty::Archiver => "archiver",
            };
            let status = if error.is_some() { "failing" } else { "running" };
            json!({ "node_id": node, "daemon_type": duty, "status": status, "error": error })
        }
        Incident::StepFailed { of, error } => {
            json!({ "node_id": node, "run_id": of, "error": error })
        }
        Incident::SyncStarted { blobs } | Incident::SyncCompleted { blobs } => {
            json!({ "node_id": node, "blobs": blobs })
        }
        Incident::GpuIdle { gpu } => json!({ "node_id": node, "gpu": gpu }),
        Incident::Damaged { place, blob, copies } => {
            let damaged = super::damage::damaged_copies(node, *place, *blob, *copies);
            json!({
                "node_id": node,
                "place": damaged.place,
                "digest": damaged.digest,
                "copies": copies,
                "message": damaged.to_string(),
            })
        }
        Incident::NearLimit(usage) => {
            let NearLimit { limit, used, most, message, remedy, reached: _, users: _ } =
                super::near_limits::near_limit(usage);
            json!({ "limit": limit, "used": used, "most": most, "message": message, "remedy": remedy })
        }
        Incident::Elected { term } => json!({ "leader_id": node, "term": term }),
        Incident::ElectionReset | Incident::Online => json!({ "node_id": node }),
        Incident::LeaderForced { to } => json!({ "node_id": node, "leader_id": to.to_string() }),
        Incident::CheckoutUpdateBegan { from, to } => {
            json!({ "node_id": node, "old_commit": from, "new_commit": to })
        }
    }
}
