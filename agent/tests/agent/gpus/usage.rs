//! The load that the driver tells becomes samples, totals and costs, and a budget stops tasks.

use std::path::Path;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_system::clock::since_boot;
use ringrift_wire::run::{Phase, RunStatus};
use ringrift_wire::usage::utilization::Utilization;
use ringrift_wire::usage::{UsageOfRun, UsageTable};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::process::Child;

use super::{TIMEOUT, agent_with_driver};
use crate::launcher::launch;

/// Gets a route until its reply is as wanted.
async fn until<T: DeserializeOwned + std::fmt::Debug>(
    client: &Client,
    path: &str,
    is_wanted: impl Fn(&T) -> bool,
) -> T {
    let began = since_boot();
    loop {
        match client.get::<T>(path).await {
            Ok(reply) if is_wanted(&reply) => return reply,
            other => assert!(since_boot() < began + TIMEOUT, "{path}: {other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// An agent that costs 3,600 an hour, with a card of this state that is 80 % busy.
async fn priced_agent(folder: &Path, state: &str) -> (Child, Client) {
    std::fs::write(folder.join("cards"), format!("0:1 GPU-a 8192 {state} A\n")).unwrap();
    std::fs::write(folder.join("load-GPU-a"), "80 2048").unwrap();
    let mut command = agent_with_driver(folder);
    let (agent, address) = launch(command.args(["--price", "3600"]), &folder.join("data")).await;
    let client = Client::new(&[address], None, TIMEOUT).unwrap();
    until(&client, "/nodes", |nodes: &Value| nodes["nodes"][0]["price"] == 3_600.0).await;
    (agent, client)
}

/// Its task runs until the file `end` is there.
async fn submit(client: &Client, folder: &Path, budget: Value) {
    let argv = ["sh", "-c", "until [ -e end ]; do sleep 0.1; done"];
    let job = json!({ "argv": argv, "cwd": folder, "resources": { "gpus": 1 } });
    let run = json!({ "run_id": "r", "budget": budget, "spec": { "job": job } });
    client.post::<_, Value>("/runs", &run).await.unwrap();
}

#[tokio::test]
async fn the_load_of_a_task_is_sampled_and_its_totals_outlast_its_run() {
    let dir = tempfile::tempdir().unwrap();
    let (_agent, client) = priced_agent(dir.path(), "ok").await;
    submit(&client, dir.path(), Value::Null).await;
    let is_measured = |load: &Utilization| {
        let mut gpus = load.samples.iter().flat_map(|sample| &sample.gpus);
        gpus.any(|gpu| (gpu.percent, gpu.memory_mib) == (Some(80.0), Some(2_048)))
    };
    until(&client, "/work/r%2F0/utilization", is_measured).await;
    let node = client.status().await.unwrap().node_id;
    until(&client, &format!("/nodes/{node}/utilization"), is_measured).await;
    std::fs::write(dir.path().join("end"), "").unwrap();
    until(&client, "/runs/r", |run: &RunStatus| run.phase == Phase::Succeeded).await;
    client.post::<_, Value>("/runs/r/forget", &json!({})).await.unwrap();
    let has_load = |table: &UsageTable| table.tasks.gpu_measured_hours > 0.0;
    let UsageTable { rows, tasks, cost, .. } = until(&client, "/usage", has_load).await;
    assert_eq!(tasks.gpu_load().as_deref(), Some("80 %"));
    assert!((tasks.cost - 3_600.0 * tasks.gpu_hours).abs() < 0.01, "{tasks:?}");
    let names = Vec::from_iter(rows.iter().map(|row| (row.run.as_deref(), row.idle)));
    assert_eq!(names, [(Some("r"), false), (None, true)]);
    assert!(cost > tasks.cost, "{rows:?}");
}

#[tokio::test]
async fn the_load_of_a_mig_instance_is_unknown() {
    let dir = tempfile::tempdir().unwrap();
    let (_agent, client) = priced_agent(dir.path(), "divided").await;
    submit(&client, dir.path(), Value::Null).await;
    let has_memory = |load: &Utilization| {
        load.samples.iter().flat_map(|sample| &sample.gpus).any(|gpu| gpu.memory_mib.is_some())
    };
    let Utilization { samples } = until(&client, "/work/r%2F0/utilization", has_memory).await;
    assert!(samples.iter().flat_map(|sample| &sample.gpus).all(|gpu| gpu.percent.is_none()));
    let is_reported = |usage: &UsageOfRun| usage.amounts.cpu_busy_hours > 0.0;
    let UsageOfRun { amounts, .. } = until(&client, "/runs/r/usage", is_reported).await;
    assert_eq!((amounts.gpu_busy_hours, amounts.gpu_load().as_deref()), (None, Some("unknown")));
}

#[tokio::test]
async fn a_budget_stops_the_task_until_it_is_raised() {
    let dir = tempfile::tempdir().unwrap();
    let (_agent, client) = priced_agent(dir.path(), "ok").await;
    submit(&client, dir.path(), json!({ "cost": 2 })).await;
    let is_stopped = |run: &RunStatus| run.is_exhausted() && run.running == 0;
    let paused = until(&client, "/runs/r", is_stopped).await;
    assert!(paused.suspended && paused.message.contains("`ringrift budget r`"), "{paused:?}");
    let events: Value = client.get("/events").await.unwrap();
    assert!(events.to_string().contains("budget_reached"), "{events}");
    let resume = json!({ "suspended": false });
    let refusal = client.patch::<_, RunStatus>("/runs/r", &resume).await.unwrap_err();
    assert!(refusal.to_string().contains("used up"), "{refusal}");
    client.put::<_, RunStatus>("/runs/r/budget", &json!({ "cost": 1_000 })).await.unwrap();
    client.patch::<_, RunStatus>("/runs/r", &resume).await.unwrap();
    std::fs::write(dir.path().join("end"), "").unwrap();
    until(&client, "/runs/r", |run: &RunStatus| run.phase == Phase::Succeeded).await;
    let UsageOfRun { amounts, .. } = client.get("/runs/r/usage").await.unwrap();
    assert_eq!((amounts.evicted_attempts, amounts.lost_attempts), (1, 0));
}
