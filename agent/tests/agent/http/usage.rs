//! The costs that each token sees, and the day on which they count.

use std::sync::atomic::{AtomicU64, Ordering};

use reqwest::Method;
use ringrift_core::usage::day_of;
use ringrift_node::requests::convert::usage::day_in_words;
use ringrift_system::clock::Clock;
use serde_json::{Value, json};

use super::access::{SECRET, job, token, with};
use super::harness::{send, start, start_after_a_weekend, until};

#[tokio::test(flavor = "multi_thread")]
async fn a_token_of_one_queue_sees_its_own_cost_alone_and_a_stranger_none() {
    let flags = "--slots 2 --disk-limit 100 --cpus 2 --gpus 0 --price 1234.5";
    let a = start(&format!("--node-id a {flags} {SECRET}")).await;
    for (run, queue) in [("hers", "vision"), ("theirs", "speech")] {
        a.put(&format!("/queues/{queue}"), &json!({})).await.ok();
        let mut job = job(run, queue);
        job["spec"]["job"]["resources"] = json!({ "cpu": 1 });
        a.post("/runs", &job).await.ok();
        assert_eq!(a.get(&format!("/runs/{run}?wait_seconds=60")).await.ok()["phase"], "succeeded");
    }
    until("the node has reported its stay", || async {
        (a.get("/usage").await.ok()["rows"].as_array()?.len() == 3).then_some(())
    })
    .await;
    let anna = token(&a, json!({ "name": "anna", "role": "submit", "queue": "vision" })).await;
    let own = with(&anna, &a, "GET /usage", Value::Null).await.ok();
    let [row] = &own["rows"].as_array().unwrap()[..] else { panic!("{own}") };
    assert_eq!((&row["run"], &row["cost"]), (&json!("hers"), &own["cost"]));
    let others = with(&anna, &a, "GET /usage?queue=speech", Value::Null).await.ok();
    assert_eq!((&others["rows"], &others["cost"]), (&json!([]), &json!(0.0)));
    for path in ["/usage", "/idle_tasks", "/nodes/a/utilization", "/runs/hers/usage"] {
        assert_eq!(send(a.bare_request(Method::GET, path)).await.status, 401, "{path}");
    }
    for path in ["/status", "/health", "/metrics", "/dashboard"] {
        let text = send(a.bare_request(Method::GET, path)).await.text;
        assert!(!text.contains("price") && !text.contains("1234.5"), "{path}: {text}");
    }
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_stopped_books_usage_on_the_day_of_the_wall_clock() {
    let today = || day_in_words(day_of(Clock::start().wall()));
    let since = today();
    let a = start_after_a_weekend(&format!("--node-id a --slots 0 {SECRET}")).await;
    let number = AtomicU64::new(1);
    until("a report counts for today", || async {
        let runs = json!([{ "queue": "default", "cpu_busy_seconds": 1 }]);
        let number = number.fetch_add(1, Ordering::Relaxed);
        let report = json!({ "life": 1, "number": number, "uptime_seconds": 1, "runs": runs });
        a.post("/nodes/x/usage", &report).await.ok();
        let usage = a.get(&format!("/usage?since={since}&until={}", today())).await.ok();
        (usage["rows"] != json!([])).then_some(())
    })
    .await;
    a.stop().await;
}
