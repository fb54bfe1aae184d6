//! A Training by `kubectl apply`, whose programs run in pods.

use std::time::Duration;

use ringrift_product::cluster::Observation;
use serde_json::{Value, json};

use crate::e2e::day_two::RELEASE;
use crate::e2e::lab::{Checked, LIMIT, Lab, holds};

/// Sixteen generations on a machine that also has three nodes and the control plane.
const WHOLE: Duration = Duration::from_secs(900);
/// The only image with all of Python's standard library.
const PYTORCH: &str = "docker.io/local/pytorch:1";

pub(crate) fn an_outage_and_a_drain_change_no_model(lab: &Lab) -> Checked<()> {
    // No pool grows during the outage, so the trainer's must outlast a slow generation. The lab's pools idle for only 10 s.
    lab.shell(&format!("helm upgrade ringrift charts/ringrift {RELEASE} --reset-then-reuse-values --set runners.idleSeconds=300"))?;
    lab.show("anna apply --filename examples/hexzero/kubernetes.yaml")?;
    let status = lab.wait("rrtr/hex", LIMIT, |status| status["succeeded"].as_u64() >= Some(2))?;
    let run = status["runId"].as_str().ok_or("no run")?;
    lab.show("anna get rrtr,rrp")?;
    let cli = lab.command_line()?;
    let settled = || -> Checked<u64> {
        let run: Value = serde_json::from_str(&lab.shell(&format!("{cli} --json get {run}"))?)?;
        Ok(run["done"].as_u64().ok_or("no count")?)
    };
    lab.cluster.stop_api_server()?;
    let first = settled()?;
    assert!(lab.shell("kubectl get nodes").is_err(), "the API server must be away");
    let last = lab.cluster.wait_for("three more generations", LIMIT, |_| {
        Ok(match settled() {
            Ok(last) if last >= first + 3 => Observation::Found(last),
            other => Observation::NotYet(format!("{other:?}")),
        })
    })?;
    println!("without the API server, the settled generations went from {first} to {last}");
    lab.cluster.start_api_server()?;
    lab.wait("rrtr/hex", LIMIT, |status| status["succeeded"].as_u64() >= Some(last))?;

    let node = lab.shell(
        "anna get pods --selector ringrift.dev/pool --output jsonpath='{.items[0].spec.nodeName}'",
    )?;
    lab.show(&format!("kubectl drain {node} --delete-emptydir-data --timeout 120s | tail -n 8"))?;
    let status = lab.wait("rrtr/hex", LIMIT, |_| true)?;
    assert_eq!(status["state"], "Running", "the drain must be over before the work is");
    let rough = champion(lab, "hex")?;
    lab.shell(&format!("kubectl uncordon {node}; kubectl rollout status --namespace ringrift statefulset/ringrift-voter"))?;
    lab.show(&format!("{} training show {run}", lab.command_line()?))?;

    lab.shell(
        "sed 's/name: hex$/name: calm/' examples/hexzero/kubernetes.yaml | anna apply --filename -",
    )?;
    assert_eq!(champion(lab, "calm")?, rough, "the same seed without faults");
    let cli = lab.command_line()?;
    lab.show(&format!("anna get rrtr; anna delete rrtr --all; {cli} data ls | grep training-; {cli} data get {rough} $STATE/champion; test -s $STATE/champion"))?;
    assert!(
        !lab.shell(&format!("{cli} training ls"))?.contains(run),
        "a deleted Training is forgotten"
    );
    Ok(())
}

pub(crate) fn pytorch_trains_in_an_automatic_pool(lab: &Lab) -> Checked<()> {
    let template = json!({ "image": PYTORCH, "command": ["python3", "/train.py"] });
    lab.apply("Job", "torch", &json!({ "template": template, "resources": { "memory": "1Gi" } }))?;
    lab.complete("rrj/torch")?;
    let output = lab.show("kubectl ringrift -n lab logs job/torch/0 | grep '^{'")?;
    let result: Value = serde_json::from_str(&output)?;
    assert_eq!(result["user"], "ringrift");
    assert_eq!(result["cache"], "/ringrift/work/home/.cache/torch/hub");
    assert!(result["gain"].as_f64() > Some(100.0), "the net has learnt nothing: {result}");
    Ok(())
}

pub(crate) fn the_openspiel_example_runs_and_is_changed(lab: &Lab) -> Checked<()> {
    let printed = lab.shell(&format!(
        "PYTHONPATH=$(tests/scripts/python-path) PATH=$(tests/scripts/programs/openspiel-env)/bin:$PATH \
         kubectl ringrift training manifest examples/openspiel/loop.py --id zero --json \
         --image {PYTORCH}",
    ))?;
    let mut spec = serde_json::from_str::<Value>(&printed)?["spec"].take();
    spec["generation"] = json!({ "games": 4, "gamesPerShard": 4 });
    spec["rating"]["pairs"] = 2.into();
    spec["gate"]["parallelism"] = 1.into();
    lab.apply("Training", "zero", &spec)?;
    lab.wait("rrtr/zero", WHOLE, |status| status["succeeded"].as_u64() >= Some(1))?;
    spec["settings"]["lr"] = 0.000_5.into();
    spec["train"]["resources"] = json!({ "memory": "1Gi" });
    lab.apply("Training", "zero", &spec)?;
    lab.wait("rrtr/zero", LIMIT, |status| status["results"]["appliedGeneration"] == "2")?;

    let ask = |command: &str| {
        lab.show(&format!("kubectl ringrift -n lab training {command} training/zero"))
    };
    assert!(ask("history")?.contains("settings.lr"));
    let is_revised = |row: Value| row["revision"] == 1 && row["values"]["score/mcts"].is_number();
    lab.cluster.wait_for("a model of the new spec has played the baseline", WHOLE, |_| {
        let rows = lab.shell("kubectl ringrift -n lab training metrics training/zero --json");
        let rows = rows.unwrap_or_else(|error| error.to_string());
        let is_there = rows.lines().any(|row| serde_json::from_str(row).is_ok_and(is_revised));
        Ok(if is_there { Observation::Found(()) } else { Observation::NotYet(rows) })
    })?;
    ask("metrics")?;
    assert_eq!(
        lab.show("anna get rrp --no-headers")?.lines().count(),
        2,
        "the trainer has its own pool"
    );
    ask("model --output $STATE/champion")?;
    lab.shell("test -s $STATE/champion/net.pt").map(drop)
}

pub(crate) fn a_stream_is_paused_for_the_trainer_of_its_pod(lab: &Lab) -> Checked<()> {
    lab.cluster.add_gpus()?;
    let printed = lab.shell(&format!(
        "mkdir $STATE/turns; cp clients/python/tests/scripts/heap/stream.py tests/product/tests/e2e/turns.py $STATE/turns
         PYTHONPATH=$(tests/scripts/python-path) kubectl ringrift training manifest $STATE/turns/turns.py --id turns --json --image {PYTORCH}"
    ))?;
    lab.apply("Training", "turns", &serde_json::from_str::<Value>(&printed)?["spec"])?;
    let is_over =
        |status: &Value| holds(status, "Finished") || status["reason"] == "NeedsAttention";
    let end = lab.wait("rrtr/turns", LIMIT, is_over)?;
    assert_eq!(end["state"], "Complete", "{}", end["message"]);
    assert_eq!(
        lab.show("anna get rrp --no-headers")?.lines().count(),
        2,
        "prepare has its own pool"
    );
    let status = lab.shell("kubectl ringrift -n lab training show training/turns --json")?;
    let generations = serde_json::from_str::<Value>(&status)?["generations"].take();
    let metrics = &generations[3]["metrics"];
    assert_eq!(
        [metrics["steps"].as_f64(), metrics["paused"].as_f64()],
        [Some(3.0), Some(1.0)],
        "{metrics}"
    );
    assert_eq!(
        generations[2]["players"],
        json!([0, 1]),
        "its games were in flight during the turn"
    );
    Ok(())
}

fn champion(lab: &Lab, name: &str) -> Checked<String> {
    let status = lab.wait(&format!("rrtr/{name}"), WHOLE, |status| holds(status, "Finished"))?;
    println!("{name}: {} {}", status["message"], status["results"]);
    assert_eq!(
        (&status["reason"], &status["progress"]),
        (&"GenerationsSettled".into(), &"16/16".into())
    );
    Ok(status["results"]["digest"].as_str().ok_or("no champion")?.to_owned())
}
