//! Three real agents, real engines, and SIGKILL: no pair is lost, none counts twice, and the verdict
//! is the one that an undisturbed run gives. A machine that stands still costs no election.

use std::time::Duration;

use ringrift_client::Client;
use ringrift_harness::agents::{Binaries, Cluster, client as client_of, wait_for};
use ringrift_harness::evidence::{self, Evidence};
use ringrift_wire::optimization::{OptimizationStatus, OptimizationSummary};
use ringrift_wire::pair::{Contestant, Limit};
use ringrift_wire::run::{
    GauntletSpec, JobSpec, LedgerPage, Phase, Play, RunSpec, RunStatus, Stop, Submit,
    SubmitOutcome, Verdict, default_queue,
};
use ringrift_wire::status::{PeerState, RaftStatus};
use ringrift_wire::work::{Added, Resources};
use rustix::process::{Pid, Signal, kill_process};

const RUN: &str = "failover";
const PAIRS_MIN: u32 = 30;
const AGREE_LIMIT: Duration = Duration::from_secs(60);
const RUN_LIMIT: Duration = Duration::from_secs(300);
/// Twice as long as a follower of the `safe` profile waits for its leader. With `fast`, load alone causes elections.
const STANDSTILL: Duration = Duration::from_secs(2);
/// Elections begin within a fifth of a second, or not at all.
const AFTERMATH: Duration = Duration::from_secs(1);

fn binaries() -> Binaries {
    Binaries::locate(None).unwrap()
}

fn own(name: &str, nodes: u64) -> Contestant {
    Contestant {
        name: name.to_owned(),
        argv: vec!["own".to_owned()],
        options: [].into(),
        limit: Limit::Nodes(nodes),
    }
}

fn gauntlet() -> Submit {
    let spec = GauntletSpec {
        candidate: own("candidate", 600),
        baselines: vec![own("middle", 300), own("weak", 100)],
        play: Play { seed: Some(7), ..Play::default() },
        stop: Stop {
            pairs_min: Some(PAIRS_MIN),
            pairs_max: 60,
            elo1_milli: 60_000,
            ..Stop::default()
        },
        resources: Resources::default(),
    };
    Submit::new(RUN.to_owned(), default_queue(), RunSpec::Gauntlet(spec))
}

async fn done_at_least(client: &Client, pairs: u64) {
    wait_for(&format!("{pairs} pairs are done"), RUN_LIMIT, || async move {
        let status = client.run(RUN).await.map_err(|error| error.to_string())?;
        Ok((status.done >= pairs).then_some(()))
    })
    .await
    .unwrap();
}

async fn ended(client: &Client) -> (RunStatus, Evidence) {
    let status = wait_for("the gauntlet ends", RUN_LIMIT, || async move {
        let status = client.run(RUN).await.map_err(|error| error.to_string())?;
        Ok((status.phase != Phase::Active).then_some(status))
    })
    .await
    .unwrap();
    let ledger: LedgerPage = client.get(&format!("/runs/{RUN}/ledger")).await.unwrap();
    let evidence = evidence::examine(&status, &ledger, PAIRS_MIN);
    assert_eq!(evidence.faults, Vec::<String>::new(), "{status:?}");
    (status, evidence)
}

/// The results that must not depend on the killed agents and times: the verdict, and for each match-up the
/// decision and its games.
fn essence(status: &RunStatus, evidence: &Evidence) -> (Option<Verdict>, Vec<String>, u64) {
    let matchups = status.matchups.iter().map(|matchup| {
        format!("{:?} {:?} {}", matchup.decision, matchup.pentanomial, matchup.pairs_used)
    });
    (status.verdict.clone(), matchups.collect(), evidence.digest)
}

/// Waits for the end of an election, if one is under way.
async fn kill_leader(cluster: &mut Cluster) {
    let look = || async { cluster.leader().await.map_err(|error| error.to_string()) };
    let leader = wait_for("an agent leads", RUN_LIMIT, look).await.unwrap();
    cluster.agents[leader].kill().await;
}

#[tokio::test]
async fn the_verdict_is_the_same_with_no_kill_with_the_leader_killed_and_with_all_killed() {
    let mut essences = Vec::new();
    for scenario in ["undisturbed", "leader killed", "all killed"] {
        let dir = tempfile::tempdir().unwrap();
        let mut cluster = Cluster::start(binaries(), dir.path(), 3, 1).unwrap();
        cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
        let client = cluster.client().unwrap();
        assert_eq!(client.submit(&gauntlet()).await.unwrap().status, SubmitOutcome::Accepted);
        if scenario != "undisturbed" {
            done_at_least(&client, u64::from(PAIRS_MIN) / 2).await;
        }
        match scenario {
            "leader killed" => {
                kill_leader(&mut cluster).await;
            }
            "all killed" => {
                for agent in &mut cluster.agents {
                    agent.kill().await;
                }
                assert!(client.run(RUN).await.is_err(), "no agent may be left");
                for at in 0..3 {
                    cluster.restart(at).unwrap();
                }
                cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
                let resumed = client.run(RUN).await.unwrap();
                assert!(resumed.done >= u64::from(PAIRS_MIN) / 2, "it goes on where it was");
            }
            _ => {}
        }
        let (status, evidence) = ended(&client).await;
        essences.push(essence(&status, &evidence));
        assert_eq!(
            cluster.stop().await,
            Vec::<String>::new(),
            "every living agent stops when asked"
        );
    }
    assert_eq!(essences[0], essences[1], "the leader's death changed the verdict");
    assert_eq!(essences[0], essences[2], "the death of all changed the verdict");
}

/// The side with the larger `x` wins more often. The games follow from their opening.
const RUNNER: &str = "
import json, random, sys
for line in sys.stdin:
    task = json.loads(line)
    first, second = (int(one['options']['x']) for one in task['payload']['contestants'])
    dice = random.Random(task['payload']['opening'])
    games = [{'score': 'win' if dice.gauss(first - second, 10) > 0 else 'loss'} for _ in range(2)]
    print(json.dumps({'id': task['id'], 'result': {'games': games}}), flush=True)
";

async fn optimization_until(
    client: &Client,
    id: &str,
    is_reached: fn(&OptimizationSummary) -> bool,
) -> OptimizationStatus {
    let look = || async move {
        let status = client.get::<OptimizationStatus>(&format!("/optimizations/{id}")).await;
        Ok(Some(status.map_err(|error| error.to_string())?).filter(|it| is_reached(&it.summary)))
    };
    wait_for(&format!("{id} goes on"), RUN_LIMIT, look).await.unwrap()
}

#[tokio::test]
async fn an_optimization_finds_the_same_values_when_its_leader_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(binaries(), dir.path(), 3, 1).unwrap();
    cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
    let client = cluster.client().unwrap();
    let mut ends = Vec::new();
    for id in ["undisturbed", "killed"] {
        let spec = serde_json::json!({
            "method": "cmaes", "pairs": 384, "duels": 16, "engine": { "argv": ["e"], "limit": { "nodes": 1 } },
            "parameters": [{ "name": "x", "start": 0, "min": 0, "max": 100 }],
            "play": { "seed": 7, "runner": { "argv": ["python3", "-c", RUNNER] } },
        });
        let start = serde_json::json!({ "optimization_id": id, "spec": spec });
        let _started: OptimizationSummary = client.post("/optimizations", &start).await.unwrap();
        if id == "killed" {
            let seen = optimization_until(&client, id, |it| it.pairs > 0).await;
            assert_eq!(seen.summary.confirmation, None, "it is under way");
            kill_leader(&mut cluster).await;
        }
        let end = optimization_until(&client, id, |it| it.confirmation.is_some()).await;
        ends.push((end.summary.confirmation.unwrap(), end.parameters));
    }
    assert_eq!((&ends[0].0.verdict, &ends[0]), (&Verdict::Promote, &ends[1]));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

/// As with a service manager that starts agents again: once after a crash, and once to install another version.
#[tokio::test]
async fn an_agent_that_is_started_again_goes_on_with_its_hundred_tasks() {
    const TASKS: usize = 100;
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--restarts-within".to_owned(), "15".to_owned()];
    let mut cluster = Cluster::start_with(binaries(), dir.path(), 3, 34, &flags).unwrap();
    cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
    let client = cluster.client().unwrap();
    let script = "echo $$ >> begun; until [ -e go ]; do sleep 1; done; echo $RINGRIFT_INDEX";
    let spec = serde_json::json!({
        "argv": ["sh", "-c", script],
        "cwd": dir.path(),
        "completions": TASKS,
        "parallelism": TASKS,
        "resources": { "cpu": 0.001 },
    });
    let spec: JobSpec = serde_json::from_value(spec).unwrap();
    let submit = Submit::new(RUN.to_owned(), default_queue(), RunSpec::Job(spec));
    client.submit(&submit).await.unwrap();
    let begun = || std::fs::read_to_string(dir.path().join("begun")).unwrap_or_default();
    let all_run = || async { Ok((begun().lines().count() == TASKS).then_some(())) };
    wait_for("all tasks run", RUN_LIMIT, all_run).await.unwrap();

    // All others know that it is gone, and the leader has looked for it.
    cluster.agents[2].kill().await;
    let others = client_of(&cluster.addresses()[..2]).unwrap();
    wait_for("the agent counts as failed", AGREE_LIMIT, || async {
        let status = others.status().await.map_err(|error| error.to_string())?;
        Ok((status.peers["agent-3"].state == PeerState::Failed).then_some(()))
    })
    .await
    .unwrap();
    tokio::time::sleep(AFTERMATH).await;
    cluster.restart(2).unwrap();
    cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
    assert!(cluster.agents[1].stop().await);
    cluster.restart(1).unwrap();
    std::fs::write(dir.path().join("go"), "").unwrap();
    let status = wait_for("the run ends", RUN_LIMIT, || async {
        let status = client.run(RUN).await.map_err(|error| error.to_string())?;
        Ok((status.phase != Phase::Active).then_some(status))
    });
    let status = status.await.unwrap();
    assert_eq!((&status.phase, status.done), (&Phase::Succeeded, TASKS as u64), "{status:?}");
    let pids = begun();
    assert_eq!(pids.lines().count(), TASKS, "no task began twice");
    assert!(!pids.lines().any(|pid| std::path::Path::new("/proc").join(pid).exists()));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

/// The leader and its term.
async fn rule(client: &Client) -> (Option<String>, u64) {
    let status: RaftStatus = client.get("/raft/status").await.unwrap();
    (status.leader_id, status.term)
}

fn signal_all(cluster: &Cluster, signal: Signal) {
    for agent in &cluster.agents {
        let pid = agent.pid().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        kill_process(pid.unwrap(), signal).unwrap();
    }
}

fn errors(cluster: &Cluster) -> String {
    let logs = cluster.agents.iter().map(|agent| std::fs::read_to_string(&agent.log).unwrap());
    let logs = String::from_iter(logs);
    Vec::from_iter(logs.lines().filter(|line| line.contains("ERROR"))).join("\n")
}

/// Several requests at once keep the leader's disk busy.
async fn write_without_pause(client: Client) {
    let item = serde_json::json!({ "work_type": "unclaimed" });
    let write = async |_writer| loop {
        client.post::<_, Added>("/work/add", &item).await.unwrap();
    };
    futures::future::join_all((0..8).map(write)).await;
}

/// As when a virtual machine is moved: everybody was silent, so nobody was. Nor did a disk hang that was writing then.
#[tokio::test]
async fn a_standstill_of_all_agents_at_once_costs_no_election() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--consensus-profile".to_owned(), "safe".to_owned()];
    let mut cluster = Cluster::start_with(binaries(), dir.path(), 3, 1, &flags).unwrap();
    cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
    let client = cluster.client().unwrap();
    let writer = tokio::spawn(write_without_pause(cluster.client().unwrap()));
    for round in 0..5 {
        let before = rule(&client).await;
        signal_all(&cluster, Signal::STOP);
        tokio::time::sleep(STANDSTILL).await;
        signal_all(&cluster, Signal::CONT);
        tokio::time::sleep(AFTERMATH).await;
        assert_eq!(rule(&client).await, before, "round {round}: {}", errors(&cluster));
    }
    assert!(!writer.is_finished(), "a write has failed");
    writer.abort();
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
