//! The pages of a node and of usage, and the usage on other pages.

use super::labels::{generation, training_with};
use super::*;
use crate::pages::node::{HeldTask, NodeView};

fn sample(ago: f64, gpus: Value) -> Value {
    json!({ "time": NOW - ago, "seconds": 5.0, "cpus": 1.5, "memory_mib": 2_048, "gpus": gpus })
}

fn node_view(samples: &[Value]) -> NodeView {
    let mut capacity = with(node(&[]), json!({ "price": 2.5 }));
    capacity["capacity"]["until"] = json!(NOW + 7_200.0);
    let row = |idle, cost| {
        let amounts = ringrift_wire::usage::UsageAmounts { cost, ..Default::default() };
        ringrift_wire::usage::UsageRow { idle, amounts, ..Default::default() }
    };
    NodeView {
        name: "a1".to_owned(),
        peer: None,
        capacity: Some(read(capacity)),
        drain: None,
        held: 1,
        tasks: vec![HeldTask {
            name: HOSTILE.to_owned(),
            gpu_milli: 1_500,
            started_at: Some(NOW - 600.0),
        }],
        idle_tasks: vec![read(idle_task(HOSTILE))],
        usage: vec![row(false, 3.0), row(true, 1.0)],
        period: 3_600,
        utilization: Ok(read(json!({ "samples": samples }))),
    }
}

fn idle_task(name: &str) -> Value {
    json!({ "name": name, "node_id": "a1", "gpus": 1.0, "idle_seconds": 420.0 })
}

#[test]
fn a_node_shows_its_tasks_its_end_and_its_cost() {
    let gpu = |percent| json!([{ "id": "0", "percent": percent, "memory_mib": 512 }]);
    let view = node_view(&[sample(5.0, gpu(20)), sample(0.0, gpu(80))]);
    let page = sound(&node::page(&view, MADE), MADE);
    assert_says(
        &page,
        &["It runs 1 task", "alert(", "idle GPU", "16:03:22 UTC", "4.00", "25 % of it idle"],
    );
    assert_says(&page, &["Load of GPU 0 <small>50 % on average", "0.50 GiB at most"]);
}

#[test]
fn a_load_that_the_driver_does_not_give_is_unknown_and_has_no_plot() {
    let view =
        node_view(&[sample(0.0, json!([{ "id": "MIG-0", "percent": null, "memory_mib": 512 }]))]);
    let page = sound(&node::page(&view, MADE), MADE);
    assert_says(&page, &["Load of MIG-0: unknown", "<h2>Memory of MIG-0"]);
    assert!(!page.contains("<h2>Load of MIG-0"), "{page}");
}

#[test]
fn the_overview_names_idle_tasks_and_runs_at_their_budget() {
    let budget =
        json!({ "limits": { "cost": 1.0 }, "gpu_hours": 2.0, "cost": 1.0, "exhausted": true });
    let runs = [run_of("job", json!({ "budget": budget, "message": "its budget is used up" }))];
    let idle = ["sweep/3", "sweep/4"].map(|name| read(idle_task(name)));
    let insight = Insight::Open { runs: &runs, nodes: &[], idle: &idle, events: &[] };
    let overview = Overview { status: &status(json!({})), work: None, insight };
    let page = sound(&overview::page(&overview, MADE), MADE);
    assert_says(&page, &["is paused: its budget is used up", "/ui/work/sweep/3"]);
    assert_says(&page, &["has left a GPU on a1 idle for 7 min; also idle: sweep/4"]);
}

#[test]
fn a_training_shows_what_its_strength_has_cost() {
    let rated =
        |number, elo| with(generation(number), json!({ "state": "retired", "rating": [elo, 10] }));
    let status =
        training_with(json!({ "generations": [rated(0, 0), rated(1, 150), rated(2, 200)] }));
    let parts = json!({ "self_play": 2.0, "training": 1.0, "matches": 0.0, "startup": 1.0, "transfers": 0.0, "repeated": 0.0 });
    let until = |generation, hours: f64| json!({ "generation": generation, "gpu_hours": hours, "cost": 3.0 * hours });
    let mut used = unused();
    used.amounts.gpu_hours = 4.0;
    used.training = Some(read(json!({
        "gpu_hours": parts, "largest_loss": { "cause": "startup", "gpu_hours": 1.0, "remedy": "keep programs running" },
        "generations": [until(1, 1.0), until(2, 4.0)], "bytes_on_nodes": 3 << 29, "bytes_in_store": 0,
    })));
    let run = run_of("training", json!({}));
    let page = sound(&training::page(&status, &run, &[], &Default::default(), &used, MADE), MADE);
    assert_says(
        &page,
        &[
            "Strength by GPU hours <small>+200 Elo at 4.00",
            "Strength by cost <small>+200 Elo at 12.00",
        ],
    );
    assert_says(&page, &["100 Elo have taken 2.00 GPU hours and cost 6.00", "1.5 GiB"]);
    assert_says(&page, &["programs start for 25 % of the GPU time; keep programs running"]);
}
