//! Work under faults. Each Job has one attempt for each task, so a lost attempt would fail it.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab};

/// Tasks of the Jobs that meet a kill or a drain.
const TASKS: u32 = 1_000;
const RESTARTS: &str = "kubectl get pods --all-namespaces --selector 'app.kubernetes.io/name in (ringrift, ringrift-runner)' \
    --output jsonpath='{.items[*].status.containerStatuses[*].restartCount}'";

/// Starts a Job in a warm pool of its own, and returns the id of its run once tasks have ended.
pub(crate) fn under_way(lab: &Lab, name: &str, seconds: &str, tasks: u32) -> Checked<String> {
    lab.warm_pool(name, 3, 2)?;
    lab.job(name, name, &["/bin/sleep", seconds], tasks)?;
    let status =
        lab.wait(&format!("rrj/{name}"), LIMIT, |status| status["succeeded"].as_u64() > Some(0))?;
    Ok(status["runId"].as_str().ok_or("no run")?.to_owned())
}

/// Waits for the end of the Job, checks that all its tasks succeeded, and deletes its pool.
pub(crate) fn ends_whole(lab: &Lab, name: &str, tasks: u32) -> Checked<()> {
    let status = lab.complete(&format!("rrj/{name}"))?;
    assert_eq!(
        (status["succeeded"].as_u64(), status["failed"].as_u64().unwrap_or(0)),
        (Some(tasks.into()), 0),
        "{status}"
    );
    lab.shell(&format!("anna delete rrp/{name}")).map(drop)
}

fn of_a_runner(lab: &Lab, pool: &str, field: &str) -> Checked<String> {
    lab.shell(&format!("anna get pods --selector ringrift.dev/pool={pool} --output jsonpath='{{.items[0].{field}}}'"))
}

pub(crate) fn a_killed_runner_costs_no_attempt(lab: &Lab) -> Checked<()> {
    under_way(lab, "killed", "0.1", TASKS)?;
    lab.cluster.kill_pod(&of_a_runner(lab, "killed", "metadata.uid")?)?;
    let status = lab.wait("rrj/killed", LIMIT, |_| true)?;
    assert_eq!(status["state"], "Running", "the kill must come while the runners have work");
    lab.wait("rrj/killed", LIMIT, |status| status["state"] != "Running")?;
    // The other runners can finish the Job before the kubelet reports the restart.
    lab.wait_for_none(
        "anna get pods --selector ringrift.dev/pool=killed | grep ' 1 (' >/dev/null",
    )?;
    ends_whole(lab, "killed", TASKS)
}

/// The node also has a voter, which finds no other place.
pub(crate) fn a_drain_costs_no_attempt(lab: &Lab) -> Checked<()> {
    under_way(lab, "drained", "0.2", TASKS)?;
    let node = of_a_runner(lab, "drained", "spec.nodeName")?;
    lab.show(&format!("kubectl drain {node} --delete-emptydir-data --timeout 90s | tail -n 8"))?;
    let status = lab.wait("rrj/drained", LIMIT, |_| true)?;
    assert_eq!(status["state"], "Running", "the drain must be over before the work is");
    ends_whole(lab, "drained", TASKS)?;
    lab.shell(&format!("kubectl uncordon {node}; kubectl rollout status --namespace ringrift statefulset/ringrift-voter")).map(drop)
}

pub(crate) fn work_goes_on_without_the_api_server(lab: &Lab, outage: Duration) -> Checked<()> {
    // Six slots end twelve tasks a second.
    let tasks = 12 * (u32::try_from(outage.as_secs())? + 10);
    let run = under_way(lab, "outage", "0.5", tasks)?;
    let cli = lab.command_line()?;
    let done = || -> Checked<u64> {
        let run: Value = serde_json::from_str(&lab.shell(&format!("{cli} --json get {run}"))?)?;
        Ok(run["done"].as_u64().ok_or("no count")?)
    };
    let restarts = || -> Checked<u32> {
        Ok(lab
            .shell(RESTARTS)?
            .split_whitespace()
            .filter_map(|count| count.parse::<u32>().ok())
            .sum())
    };
    let restarts_before = restarts()?;
    lab.cluster.stop_api_server()?;
    let stopped = Instant::now();
    let first = done()?;
    assert!(lab.shell("kubectl get nodes").is_err(), "the API server must be away");
    let mut last = first;
    while stopped.elapsed() < outage {
        std::thread::sleep(Duration::from_secs(4));
        let before = std::mem::replace(&mut last, done()?);
        assert!(last > before, "work stood still at {last} after {:?}", stopped.elapsed());
    }
    println!("API server away for {:.0?}: tasks went from {first} to {last}", stopped.elapsed());
    lab.cluster.start_api_server()?;
    let back = Instant::now();
    lab.wait("rrj/outage", LIMIT, |status| status["succeeded"].as_u64() >= Some(last))?;
    println!("the status caught up {:.1?} after the API server was back", back.elapsed());
    assert!(restarts()? <= restarts_before, "an outage restarts nothing");
    ends_whole(lab, "outage", tasks)
}

/// The memory belongs to no process. So if the kernel is faster than the runner, it kills the runner, as it does with cgroup v2.
pub(crate) fn a_task_that_fills_its_pod_fails(lab: &Lab) -> Checked<()> {
    let runners = json!({ "min": 1, "max": 1 });
    let pool = json!({ "image": IMAGE, "runners": runners, "resources": { "memory": "64Mi" } });
    lab.apply("RunnerPool", "tight", &pool)?;
    lab.wait("rrp/tight", LIMIT, |status| status["state"] == "Steady")?;
    let hog =
        "import os; os.dup2(os.memfd_create('hog'), 1); os.execv('/bin/cat', ['cat', '/dev/zero'])";
    lab.job("hog", "tight", &["/usr/bin/python3", "-c", hog], 1)?;
    let status = lab.wait("rrj/hog", LIMIT, |status| status["state"] == "Failed")?;
    assert!(status.to_string().contains("its pod ran out of memory"), "{status}");
    lab.shell("anna delete rrj/hog rrp/tight").map(drop)
}

/// A hook keeps the old pod `Terminating` and running for ten minutes, as a dead node would.
pub(crate) fn a_pod_that_does_not_end_does_not_stop_its_pool(lab: &Lab) -> Checked<()> {
    let hook = json!({ "preStop": { "sleep": { "seconds": 600 } } });
    let pod = json!({ "terminationGracePeriodSeconds": 600, "containers": [{ "name": "runner", "image": "unused", "lifecycle": hook }] });
    let template = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": "stuck" }, "template": { "spec": pod } });
    lab.shell(&format!("echo '{template}' | anna create --filename -"))?;
    let pool =
        json!({ "image": IMAGE, "runners": { "min": 1, "max": 1 }, "podTemplateName": "stuck" });
    lab.apply("RunnerPool", "stuck", &pool)?;
    lab.wait("rrp/stuck", LIMIT, |status| status["state"] == "Steady")?;
    lab.shell(
        r#"anna patch rrp/stuck --type merge --patch '{"spec": {"podTemplateName": null}}'
           for _ in $(seq 30); do [ $(anna get pods --selector ringrift.dev/pool=stuck --output name | wc -l) = 1 ] || break; sleep 1; done"#,
    )?;
    let pods = lab.show("anna get pods --selector ringrift.dev/pool=stuck --no-headers")?;
    assert_eq!(
        (pods.lines().count(), pods.matches("Terminating").count()),
        (2, 1),
        "a new pod must come beside the old one"
    );
    lab.wait("rrp/stuck", LIMIT, |status| status["state"] == "Steady")?;
    lab.shell("anna delete rrp/stuck podtemplate/stuck; anna delete pods --selector ringrift.dev/pool=stuck --grace-period 1 --wait=false").map(drop)
}

/// The task writes more than the `scratch` of its pool. With `DISK_LIMITS=true`, the kubelet measures volumes once a minute.
pub(crate) fn an_evicted_runner_is_named_on_the_job(lab: &Lab) -> Checked<()> {
    lab.apply("RunnerPool", "narrow", &json!({ "image": IMAGE, "scratch": "4Mi" }))?;
    let writer =
        "import time; open('/ringrift/work/large', 'wb').write(bytes(2 ** 23)); time.sleep(3600)";
    lab.job("writer", "narrow", &["/usr/bin/python3", "-c", writer], 1)?;
    lab.wait("rrj/writer", LIMIT, |status| status["active"] == 1)?;
    lab.shell("anna wait --for condition=Ready pods --selector ringrift.dev/pool=narrow")?;
    lab.shell("anna wait --for condition=Ready=false pods --selector ringrift.dev/pool=narrow --timeout 240s")?;
    lab.trouble("writer", "RunnerEvicted", "the node has ended the pod ringrift-narrow-")?;
    lab.shell("anna delete rrj/writer rrp/narrow").map(drop)
}
