//! `ringrift debug`: the state of a cluster in one file, without secrets.
//!
//! The texts of users may hold secrets, such as commands and errors. So of runs and events, only listed fields are taken.

use std::path::Path;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::doctor::Finding;
use ringrift_wire::version::{ProgramBuild, VERSION};
use serde_json::{Map, Value, json};

use super::doctor;
use crate::output::{self, Failure};

/// Views without any text of a task.
const WHOLE: [&str; 9] = [
    "/status",
    "/swim/status",
    "/raft/status",
    "/raft/work",
    "/cluster/members",
    "/cluster/mode",
    "/queues",
    "/nodes",
    "/notify",
];
/// The fields of runs, of the numbers behind their waits, of events and of their data.
const HARMLESS: [&str; 27] = [
    "runs",
    "run_id",
    "kind",
    "queue",
    "phase",
    "suspended",
    "submitted_at",
    "ended_at",
    "done",
    "total",
    "running",
    "failed",
    "verdict",
    "waits",
    "numbers",
    "resources",
    "events",
    "seq",
    "time",
    "severity",
    "data",
    "node_id",
    "work_id",
    "cause",
    "term",
    "training_id",
    "generation",
];
/// Events of one request, and of the file.
const EVENTS_MAX: u64 = 1_000;

pub(crate) async fn run(
    client: &Client,
    file: &Path,
    mut findings: Vec<Finding>,
) -> Result<ExitCode, Failure> {
    // A view that fails tells of the fault too.
    let view = async |path: &str| {
        client.get::<Value>(path).await.map_err(|error| json!({ "failed": error.to_string() }))
    };
    let mut all = Map::from_iter([("version".to_owned(), VERSION.into())]);
    all.insert("build".to_owned(), json!(ProgramBuild::current()));
    let write = |all| output::file(file, format!("{:#}\n", Value::Object(all)).as_bytes());
    let status = client.status().await;
    findings.extend(doctor::passive(client, status.as_ref().ok()).await);
    all.insert("doctor".to_owned(), json!(findings));
    if let Err(error) = status {
        all.insert("/status".to_owned(), json!({ "failed": error.to_string() }));
        let _written = write(all)?;
        return Err(error.into());
    }
    for path in WHOLE {
        all.insert(path.to_owned(), view(path).await.unwrap_or_else(|error| error));
    }
    let drains = all.get_mut("/nodes").and_then(|nodes| nodes.get_mut("drained"));
    drains.into_iter().for_each(|drains| *drains = harmless(drains.take()));
    // A page that is not full ends with the number of the last event.
    let last = view("/events?kinds=cluster_named&after=0&max=1000")
        .await
        .ok()
        .and_then(|page| page["next"].as_u64());
    for path in [
        "/runs?limit=200".to_owned(),
        format!("/events?after={}&max={EVENTS_MAX}", last.unwrap_or(0).saturating_sub(EVENTS_MAX)),
    ] {
        let part = view(&path).await.map_or_else(|error| error, harmless);
        all.insert(path, part);
    }
    let metrics = client.get_text("/metrics").await.unwrap_or_default();
    all.insert(
        "/metrics".to_owned(),
        metrics.lines().filter(|line| !line.starts_with('#')).collect(),
    );
    write(all)
}

fn harmless(value: Value) -> Value {
    match value {
        Value::Array(values) => values.into_iter().map(harmless).collect(),
        Value::Object(fields) => {
            let is_kept = |(name, value): &(String, Value)| {
                HARMLESS.contains(&name.as_str()) || value.is_number()
            };
            fields
                .into_iter()
                .filter(is_kept)
                .map(|(name, value)| (name, harmless(value)))
                .collect()
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_of_a_user_is_left() {
        let run = json!({ "run_id": "r", "done": 3, "command": "SECRET", "message": "SECRET", "results": { "a": "SECRET" } });
        let event = json!({ "seq": 1, "kind": "note", "data": { "title": "SECRET", "reason": "SECRET", "details": { "a": "SECRET" } } });
        let wanted = json!({ "runs": [{ "run_id": "r", "done": 3 }], "events": [{ "seq": 1, "kind": "note", "data": {} }] });
        assert_eq!(harmless(json!({ "runs": [run], "events": [event] })), wanted);
    }
}
