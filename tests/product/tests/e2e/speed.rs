//! How a pool follows its work, and what a task costs beside a pod. Speeds are printed, and not checked.

use std::collections::BTreeMap;
use std::time::Instant;

use ringrift_product::cluster::TROUBLE_LIMIT;
use serde_json::{Value, json};

use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab};

const TASKS: u32 = 10_000;
const PODS: u32 = 150;
/// Jobs whose start is timed.
const STARTS: usize = 21;
/// Prints the time of day as the result of its task.
const NOW: [&str; 3] = ["/bin/date", "--utc", r#"+{"at": "%FT%T.%6NZ"}"#];

pub(crate) fn a_pool_grows_to_six_and_shrinks_to_zero(lab: &Lab) -> Checked<()> {
    lab.apply("RunnerPool", "tide", &json!({ "image": IMAGE, "runners": { "max": 6, "idleSeconds": 3 }, "targetWaitSeconds": 5 }))?;
    lab.wait("rrp/tide", LIMIT, |status| status["state"] == "Idle")?;
    let begin = Instant::now();
    lab.job("tide", "tide", &["/bin/sleep", "3"], 48)?;
    lab.wait("rrp/tide", LIMIT, |status| status["runners"]["ready"] == 6)?;
    println!("six runners took work {:.1?} after the Job was applied", begin.elapsed());
    lab.complete("rrj/tide")?;
    let end = Instant::now();
    lab.wait_for_none("anna get pods --selector ringrift.dev/pool=tide --output name")?;
    println!("the last pod was gone {:.1?} after the Job's end", end.elapsed());
    Ok(())
}

/// With so many Jobs, each has its turn only every 50 s.
pub(crate) fn a_thousand_jobs_name_the_trouble_of_their_pool(lab: &Lab) -> Checked<()> {
    let pool = |suspend| {
        lab.apply(
            "RunnerPool",
            "crowd",
            &json!({ "image": "127.0.0.1:9/pyhton:3", "suspend": suspend }),
        )
    };
    // A list of 1,000 objects each second would take the processor from the API server. So this watches.
    let wait_for_all = |reason| {
        lab.shell(&format!(
            r#"python3 -c '
import sys
names = set()
for line in sys.stdin:
    names.update(line.split()[:1] if "{reason}" in line else [])
    if len(names) == 1000:
        sys.exit()
sys.exit(f"only {{len(names)}} Jobs said {reason}")' < <(anna get rrj --selector crowd --watch --request-timeout 2m 2>&1)"#
        ))
    };
    pool(true)?;
    let spec = json!({ "runnerPoolName": "crowd", "template": { "command": ["/bin/true"] } });
    let job = json!({ "apiVersion": "ringrift.dev/v1alpha1", "kind": "Job", "spec": spec,
        "metadata": { "generateName": "crowd-", "labels": { "crowd": "" } } });
    lab.shell(&format!(
        "for _ in $(seq 1000); do echo '{job}'; done | anna create --validate=false --filename -"
    ))?;
    wait_for_all("PoolSuspended")?;
    let begin = Instant::now();
    pool(false)?;
    lab.shell("anna wait --for jsonpath=.status.reason=ImagePullFailed rrp/crowd")?;
    let known = begin.elapsed();
    wait_for_all("ImagePullFailed")?;
    println!(
        "the pool said ImagePullFailed after {known:.1?}, and all 1000 Jobs after {:.1?}",
        begin.elapsed()
    );
    // The kubelet reports the failure after 5 to 15 s. The bound is for the rest; single Jobs are held to it as a whole.
    assert!(begin.elapsed() - known < TROUBLE_LIMIT);
    // Each Job has just had a look, so only the agents' event can bring its end in time.
    lab.shell(
        "job=$(anna get rrj --selector crowd --output name | sed -n 1p)
         kubectl ringrift -n lab cancel $job
         anna wait --for condition=Finished $job --timeout 10s",
    )
    .map(drop)
}

pub(crate) fn a_warm_pool_beside_batch_jobs(lab: &Lab) -> Checked<()> {
    lab.warm_pool("fast", 3, 16)?;
    lab.wait_for_none("kubectl get pods --all-namespaces --selector 'ringrift.dev/pool, ringrift.dev/pool != fast' --output name")?;
    starts(lab)?;
    let before = audit(lab)?.len();
    let begin = Instant::now();
    lab.job("many", "fast", &["/bin/true"], TASKS)?;
    lab.shell("anna wait --for condition=Complete rrj/many --timeout 240s")?;
    let ours = f64::from(TASKS) / begin.elapsed().as_secs_f64();
    assert_eq!(lab.complete("rrj/many")?["succeeded"], TASKS);
    let middle = audit(lab)?.len();
    let of_pool = writes(&audit(lab)?[before..]);
    println!(
        "{TASKS} tasks: {ours:.0} a second; all writes to the API server meanwhile, but for Leases: {of_pool:?}"
    );
    // The Job is made, claimed, submitted and ended, and its progress is written every two seconds.
    assert!(
        of_pool.values().sum::<u64>() < 30 + begin.elapsed().as_secs(),
        "writes must not grow with the tasks"
    );
    lab.shell("anna delete rrp/fast")?;

    let container = json!({ "name": "task", "image": IMAGE, "command": ["/bin/true"] });
    let spec = json!({ "completions": PODS, "parallelism": 48, "template": { "spec": { "restartPolicy": "Never", "containers": [container] } } });
    let job = json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "pods" }, "spec": spec });
    let begin = Instant::now();
    lab.shell(&format!("echo '{job}' | kubectl create --filename -; kubectl wait --for condition=Complete jobs.batch/pods --timeout 400s"))?;
    let theirs = f64::from(PODS) / begin.elapsed().as_secs_f64();
    let of_batch: u64 = writes(&audit(lab)?[middle..]).values().sum();
    println!(
        "{PODS} pods of batch/v1: {theirs:.1} a second, {of_batch} writes; the pool is {:.0} times as fast",
        ours / theirs
    );
    lab.shell("kubectl delete jobs.batch/pods").map(drop)
}

/// The time from the API server's reply, as its audit log has it, to the start of the Job's program.
fn starts(lab: &Lab) -> Checked<()> {
    let mut milliseconds = Vec::new();
    for name in (0..STARTS).map(|number| format!("start-{number}")) {
        lab.job(&name, "fast", &NOW, 1)?;
        // The pause delays kubectl. Its start would compete with the Job for the processors of this machine.
        lab.shell(&format!("sleep 0.5; anna wait --for condition=Complete rrj/{name}"))?;
        let result: Value = serde_json::from_str(
            &lab.shell(&format!("kubectl ringrift -n lab results job/{name} --format jsonl"))?,
        )?;
        let created = audit(lab)?
            .into_iter()
            .find(|event| event["objectRef"]["name"] == *name)
            .ok_or("no request in the audit log")?;
        milliseconds.push(
            1e3 * (second_of_day(&result["at"])? - second_of_day(&created["stageTimestamp"])?)
                .rem_euclid(86_400.0),
        );
    }
    milliseconds.sort_by(f64::total_cmp);
    println!(
        "from the API server's reply to the program, in ms: p50 {:.0} of {milliseconds:.0?}",
        milliseconds[STARTS / 2]
    );
    Ok(())
}

/// `2026-12-26T00:01:02.5Z` is 62.5.
fn second_of_day(time: &Value) -> Checked<f64> {
    let (_, clock) =
        time.as_str().and_then(|time| time.split_once('T')).ok_or(format!("{time} is no time"))?;
    clock
        .trim_end_matches('Z')
        .split(':')
        .try_fold(0.0, |sum, part| Ok(sum * 60.0 + part.parse::<f64>()?))
}

fn audit(lab: &Lab) -> Checked<Vec<Value>> {
    let log = std::fs::read_to_string(lab.state.join("logs/audit.log"))?;
    Ok(log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect())
}

/// The writes among requests, by resource. Leases are renewed whatever happens, and reviews store nothing.
fn writes(requests: &[Value]) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for request in requests
        .iter()
        .filter(|request| !["get", "list", "watch"].iter().any(|verb| request["verb"] == *verb))
    {
        let resource = request["objectRef"]["resource"].as_str().unwrap_or_default();
        if resource != "leases" && !resource.ends_with("reviews") {
            *counts.entry(resource.to_owned()).or_default() += 1;
        }
    }
    counts
}
