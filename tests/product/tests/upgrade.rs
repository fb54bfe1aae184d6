//! Agents of this version and of the one before it form one cluster. A cluster of three is upgraded agent by
//! agent, rolled back, and upgraded again, while clients add items and carry them out. Every item that was
//! acknowledged is completed exactly once, and what users stored stays whole.

mod resumed;
mod stored;
mod user;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringrift_client::stream::{Settings, StreamClient};
use ringrift_core::command::FORMAT;
use ringrift_core::id::{Token, WorkId};
use ringrift_harness::agents::{Binaries, Cluster, SECRET, wait_for};
use ringrift_wire::run::{JobSpec, Phase, RunSpec, Submit, default_queue};
use ringrift_wire::stream::message::{Completion, NewWork, WorkClaim};
use stored::Stored;
use tokio::task::JoinSet;
use user::User;

const START_LIMIT: Duration = Duration::from_secs(60);
/// Until two agents have a leader after the third has stopped.
const LEADER_LIMIT: Duration = Duration::from_secs(5);
/// Until an agent that was started again agrees with the others.
const RETURN_LIMIT: Duration = Duration::from_secs(15);
const DRAIN_LIMIT: Duration = Duration::from_secs(30);
/// Each version works for as long between two replacements.
const BETWEEN: Duration = Duration::from_secs(1);
const ADDERS: u32 = 2;
const WORKERS: u32 = 4;
/// Items in one request.
const BATCH: u32 = 10;
/// Fewer items than this are no load: the clients have a second and more between two replacements.
const ITEMS_MIN: usize = 1_000;
/// Between two requests of an adder.
const ADD_PAUSE: Duration = Duration::from_millis(20);
/// A claim whose reply was lost ends soon.
const LEASE_MS: u64 = 3_000;
/// Tasks that the agents' own workers carry out meanwhile.
const TASKS: u32 = 200;
/// Two trainers and a long task hold three of the slots while they wait.
const SLOTS: usize = 2;
const JOB: &str = "upgrade";

fn previous() -> Binaries {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/build-previous");
    let built = Command::new(script).output().unwrap();
    let said = String::from_utf8_lossy(&built.stderr);
    assert!(built.status.success(), "the version before this one was not built: {said}");
    let folder = String::from_utf8(built.stdout).unwrap();
    Binaries::locate(Some(PathBuf::from(folder.trim_end()))).unwrap()
}

fn connect(addresses: &[String], name: String) -> StreamClient {
    let settings = Settings {
        addresses: addresses.to_vec(),
        token: Some(SECRET.to_owned()),
        name,
        patience: Duration::from_secs(5),
    };
    StreamClient::new(settings).unwrap()
}

/// Adds items until the end. Each request is repeated until it is acknowledged; the keys tell repeats.
async fn add(stream: StreamClient, adder: u32, ended: Arc<AtomicBool>) -> Vec<WorkId> {
    let mut acknowledged = Vec::new();
    for request in 0_u32.. {
        if ended.load(Ordering::Relaxed) {
            break;
        }
        let item = |at| NewWork {
            key: Some(format!("{adder}.{request}.{at}")),
            ..NewWork::new("selfplay", "{}")
        };
        let items: Vec<_> = (0..BATCH).map(item).collect();
        let added = loop {
            match stream.add(items.clone()).await {
                Ok(added) => break added.value,
                Err(_disturbed) => tokio::time::sleep(ADD_PAUSE).await,
            }
        };
        acknowledged.extend(added.iter().map(|added| added.work_id));
        tokio::time::sleep(ADD_PAUSE).await;
    }
    acknowledged
}

/// The completions that the cluster accepted, in the order of the replies.
type Accepted = Arc<Mutex<Vec<(WorkId, Token)>>>;

/// Claims and completes items until it is aborted.
async fn work(stream: StreamClient, worker: u32, accepted: Accepted) {
    let claim = WorkClaim {
        work_types: BTreeSet::from(["selfplay".to_owned()]),
        max_items: BATCH,
        lease_ms: LEASE_MS,
        wait_ms: 500,
        ..WorkClaim::new(format!("worker-{worker}"))
    };
    loop {
        let Ok(claimed) = stream.claim(claim.clone()).await else {
            tokio::time::sleep(ADD_PAUSE).await;
            continue;
        };
        let completion = |hold| Completion { hold, result: format!("{{\"worker\":{worker}}}") };
        let holds: Vec<_> = claimed.value.iter().map(|item| item.hold).collect();
        if holds.is_empty() {
            continue;
        }
        // A repeat with the same token is harmless.
        let outcomes = loop {
            match stream.complete(holds.iter().copied().map(completion).collect()).await {
                Ok(outcomes) => break outcomes.value,
                Err(_disturbed) => tokio::time::sleep(ADD_PAUSE).await,
            }
        };
        for (hold, refused) in holds.iter().zip(outcomes) {
            if refused.is_none() {
                accepted.lock().unwrap().push((hold.work_id, hold.token));
            }
        }
    }
}

fn job() -> Submit {
    let spec = serde_json::json!({ "argv": ["true"], "completions": TASKS, "parallelism": 2 });
    let spec: JobSpec = serde_json::from_value(spec).unwrap();
    Submit::new(JOB.to_owned(), default_queue(), RunSpec::Job(spec))
}

/// Stops one agent after the other and starts `binaries` on its data.
async fn replace_all(cluster: &mut Cluster, binaries: &Binaries, version: &str) {
    cluster.binaries = binaries.clone();
    for at in 0..cluster.agents.len() {
        assert!(cluster.agents[at].stop().await, "agent {at} stops by itself before {version}");
        cluster.wait_until_agreed(3, LEADER_LIMIT).await.unwrap();
        cluster.restart(at).unwrap();
        cluster.wait_until_agreed(3, RETURN_LIMIT).await.unwrap();
        tokio::time::sleep(BETWEEN).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_upgraded_rolled_back_and_upgraded_again_under_load() {
    let old = previous();
    let new = Binaries::locate(None).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let store = format!("--store={}", dir.path().join("bucket").display());
    let mut cluster =
        Cluster::start_with(old.clone(), dir.path(), 3, SLOTS, std::slice::from_ref(&store))
            .unwrap();
    cluster.wait_until_agreed(3, START_LIMIT).await.unwrap();
    let client = cluster.client().unwrap();
    client.submit(&job()).await.unwrap();

    let user = User::of_release(&old, &cluster, dir.path());
    user.begin_round(1);
    let mut stored = Stored::begin(&user).await;
    resumed::begin(&user).await;
    let released_backup = user.back_up().await;

    let addresses = cluster.addresses();
    let ended = Arc::new(AtomicBool::new(false));
    let mut adders = JoinSet::new();
    let mut workers = JoinSet::new();
    for adder in 0..ADDERS {
        adders.spawn(add(connect(&addresses, format!("adder-{adder}")), adder, Arc::clone(&ended)));
    }
    let accepted = Accepted::default();
    for worker in 0..WORKERS {
        let stream = connect(&addresses, format!("worker-{worker}"));
        workers.spawn(work(stream, worker, Arc::clone(&accepted)));
    }

    let versions = [(&new, "the upgrade"), (&old, "the way back"), (&new, "the second upgrade")];
    for (round, (binaries, version)) in (2..).zip(versions) {
        replace_all(&mut cluster, binaries, version).await;
        stored.check_and_add(&user).await;
        user.begin_round(round);
        stored::check_round(&user, round).await;
        resumed::check_round(&user, round).await;
    }

    ended.store(true, Ordering::Relaxed);
    let acknowledged: Vec<WorkId> = adders.join_all().await.concat();
    let wanted: BTreeSet<_> = acknowledged.iter().copied().collect();
    assert_eq!(wanted.len(), acknowledged.len(), "two keys got the same item");
    assert!(wanted.len() >= ITEMS_MIN, "only {} items were added", wanted.len());
    let completed = || -> BTreeSet<_> { accepted.lock().unwrap().iter().copied().collect() };
    let drained = wait_for("every item ends", DRAIN_LIMIT, || async {
        let ended = completed().len();
        if ended >= wanted.len() {
            Ok(Some(()))
        } else {
            Err(format!("{ended} of {}", wanted.len()))
        }
    });
    drained.await.unwrap();
    // An item that was completed under two tokens, or that no key belongs to, would be one too many.
    let completed: Vec<WorkId> = completed().into_iter().map(|(work_id, _)| work_id).collect();
    assert!(completed.iter().eq(&wanted), "the completed items are not those that were added");
    let run = wait_for("the job ends", DRAIN_LIMIT, || async {
        let run = client.run(JOB).await.map_err(|error| error.to_string())?;
        Ok((run.phase != Phase::Active).then_some(run))
    });
    let run = run.await.unwrap();
    assert_eq!((run.phase, run.done, run.failed), (Phase::Succeeded, u64::from(TASKS), 0));
    workers.shutdown().await;
    stored::finish(&user).await;
    let models = resumed::finish(&user, "1 2 3 4").await;
    assert_eq!(models, resumed::undisturbed_models(&user).await);
    let last_backup = user.back_up().await;
    assert_eq!(cluster.stop().await, Vec::<String>::new(), "every agent stops when asked");

    let (_cluster, user) = user.restore(&store, &released_backup).await;
    assert_eq!(resumed::finish(&user, "1 4").await, models);
    // Both versions have uploaded the blobs of this one.
    let (_cluster, user) = user.restore(&store, &last_backup).await;
    stored.check_blobs(&user).await;
}

/// The output of `--version` after the program's name.
fn version_of(program: PathBuf) -> String {
    let output = Command::new(program).arg("--version").output().unwrap();
    let line = String::from_utf8(output.stdout).unwrap();
    line.trim_end().split_once(' ').unwrap().1.to_owned()
}

#[tokio::test]
async fn status_and_doctor_name_the_node_that_still_runs_the_last_release() {
    let released = previous();
    let current = Binaries::locate(None).unwrap();
    let old = version_of(released.agent());
    let new = version_of(current.agent());
    assert!(new.starts_with(&format!("{} (format {FORMAT}", env!("CARGO_PKG_VERSION"))), "{new}");
    assert_eq!(version_of(current.cli()), new);
    assert_eq!(version_of(current.match_runner()), new);

    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(released, dir.path(), 2, 0, &[]).unwrap();
    cluster.wait_until_agreed(2, START_LIMIT).await.unwrap();
    cluster.binaries = current.clone();
    assert!(cluster.agents[0].stop().await);
    cluster.restart(0).unwrap();

    let agents = cluster.agents[0].http.clone();
    let user = User { cli: current.cli(), dir: dir.path().to_owned(), agents };
    let status = wait_for("status names the old node", START_LIMIT, || async {
        let status = String::from_utf8(user.call(SECRET, "status").await.stdout).unwrap();
        if status.contains(&format!("\nversion {old} on agent-2\n")) {
            Ok(Some(status))
        } else {
            Err(status)
        }
    });
    let status = status.await.unwrap();
    assert!(status.contains(&format!("\nversion {new}")), "{status}");

    let report = user.call(SECRET, "doctor --no-tasks --json").await;
    let report: serde_json::Value = serde_json::from_slice(&report.stdout).unwrap();
    let mut findings = report["findings"].as_array().unwrap().clone();
    findings.retain(|finding| finding["check"] == "versions" && finding["status"] != "ok");
    assert_eq!(findings.len(), 1, "{report}");
    assert_eq!(findings[0]["node_id"], "agent-2");
    assert_eq!(
        findings[0]["message"],
        format!("the agent has version {old}, and this command {new}")
    );
}

#[tokio::test]
async fn a_refused_run_replaces_none_in_a_cluster_of_the_last_release() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(previous(), dir.path(), 1, 1, &[]).unwrap();
    cluster.wait_until_agreed(1, START_LIMIT).await.unwrap();
    let cli = Binaries::locate(None).unwrap().cli();
    let user = User { cli, dir: dir.path().to_owned(), agents: cluster.agents[0].http.clone() };
    let submit = "submit --run-id study --again --wait --scratch";

    user.ok(&format!(r#"{submit} -- echo {{"loss":"first"}}"#)).await;
    let unknown_blob = format!("-- cat ringrift-data:blake3:{}", "a".repeat(64));
    for rest in [
        "--queue mistyped -- true",
        "--attempts 0 -- true",
        "--after unknown -- true",
        "--after study -- true",
        unknown_blob.as_str(),
    ] {
        let refused = user.call(SECRET, &format!("{submit} {rest}")).await;
        assert_eq!(refused.status.code(), Some(1), "{rest}: {refused:?}");
        assert!(user.ok("results study --csv").await.contains("first"), "{rest}");
    }
    user.ok(&format!(r#"{submit} -- echo {{"loss":"second"}}"#)).await;
    assert!(user.ok("results study --csv").await.contains("second"));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
