//! The modes of a cluster, their switch, and the routes of elections.

use reqwest::Method;
use serde_json::{Value, json};

use super::harness::{Running, launch, start, until};

async fn three(flags: &str) -> Vec<Running> {
    let mut agents = vec![start(&format!("--node-id a --slots 0 {flags}")).await];
    for name in ["b", "c"] {
        let join = &agents[0].address;
        agents.push(start(&format!("--node-id {name} --slots 0 --join {join} {flags}")).await);
    }
    until("there are three voters", || async {
        (agents[0].get("/status").await.ok()["voter_node_ids"].as_array()?.len() == 3).then_some(())
    })
    .await;
    agents
}

/// Waits until the agent runs the phase, and returns its modes.
async fn in_phase(agent: &Running, phase: u8) -> Value {
    until(&format!("{} is in phase {phase}", agent.node_id), || async {
        let own = agent.get("/cluster/mode/own").await.ok();
        (own["cluster"]["modes"]["phase"] == phase && own["has_switched"] == true).then_some(own)
    })
    .await
}

async fn stop(agents: Vec<Running>) {
    for agent in agents.into_iter().rev() {
        agent.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_outlives_the_way_through_all_phases_and_back() {
    let agents = three("").await;
    agents[0].post("/work/add", &json!({ "work_type": "held" })).await.ok();
    let claim = json!({ "node_id": "w", "work_types": ["held"], "lease_seconds": 600 });
    let item = agents[0].post("/work/claim", &claim).await.ok()["items"][0].clone();
    for (epoch, phase) in (1..).zip([1, 2, 3, 4, 5, 1, 5]) {
        let set = agents[1].put("/cluster/mode", &json!({ "phase": phase })).await.ok();
        assert_eq!(set["cluster"]["epoch"], epoch);
        for agent in &agents {
            let own = in_phase(agent, phase).await;
            assert_eq!(own["files"], if phase < 4 { "bully" } else { "raft" });
        }
        let link = if phase == 1 { "heartbeats" } else { "udp" };
        until(&format!("c is known by {link}"), || async {
            let peer = agents[0].get("/status").await.ok()["peers"]["c"].clone();
            (peer["link"] == link && peer["state"] == "alive").then_some(())
        })
        .await;
    }
    let done = json!({ "work_id": item["work_id"], "token": item["token"] });
    agents[2].post("/work/complete", &done).await.ok();
    let events = agents[0].get("/events?kinds=mode_changed").await.ok();
    let data = json!({ "phase": 1, "membership": "http", "consensus": "bully", "fallback": false, "epoch": 1, "cause": "operator" });
    assert_eq!(events["events"][0]["data"], data);
    stop(agents).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_follows_a_switch() {
    let a = start("--node-id a --slots 0").await;
    let client = start(&format!("--node-id b --slots 0 --client --join {}", a.address)).await;
    a.put("/cluster/mode", &json!({ "phase": 1 })).await.ok();
    assert_eq!(in_phase(&client, 1).await["membership"], "http");
    assert_eq!(client.get("/status").await.ok()["swim_raft"]["consensus_mode"], "bully");
    stop(vec![a, client]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_switches_when_the_last_voter_wishes_it() {
    let mut agents = three("").await;
    for turn in 0..3 {
        let logged = agents[1].get("/cluster/mode/own").await.ok()["cluster"].clone();
        assert_eq!(logged["modes"]["phase"], 5, "{turn} voters wish phase 1");
        let old = agents.remove(0);
        let name = old.node_id.clone();
        let join = agents[0].address.clone();
        let flags = format!(
            "--node-id {name} --slots 0 --join {join} --swim-enabled false --raft-enabled false"
        );
        agents.push(launch(&flags, old.stop().await).await);
        agents[2].until_healthy().await;
        if turn == 0 {
            until("the status names a", || async {
                let differing =
                    agents[0].get("/status").await.ok()["swim_raft"]["differing"].clone();
                (differing == json!(["a"])).then_some(())
            })
            .await;
        }
    }
    for agent in &agents {
        in_phase(agent, 1).await;
    }
    stop(agents).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_changes_nothing_and_wrong_modes_are_refused() {
    let a = start("--node-id a --slots 0").await;
    let plan = a.get("/cluster/mode/plan?consensus=bully").await.ok();
    assert_eq!((&plan["to"]["phase"], &plan["obstacle"]), (&json!(3), &Value::Null));
    for (body, field) in [
        (json!({}), "phase"),
        (json!({ "phase": 6 }), "phase"),
        (json!({ "phase": 1, "consensus": "raft" }), "phase"),
        (json!({ "consensus": "paxos" }), "consensus"),
        (json!({ "membership": "udp" }), "membership"),
    ] {
        assert_eq!(
            a.put("/cluster/mode", &body).await.problem().2.as_deref(),
            Some(field),
            "{body}"
        );
    }
    assert_eq!(a.get("/cluster/mode").await.ok()["cluster"]["epoch"], 0);
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_routes_of_elections_change_the_leader_by_a_majority_and_leave_an_event() {
    let agents = three("--consensus-mode bully --election-timeout 1").await;
    let [a, b, _] = &agents[..] else { panic!("three agents") };
    for (candidate, word) in [("a", "ALIVE"), ("c", "OK")] {
        until("b sees the voters", || async {
            let reply = b.post("/election", &json!({ "candidate_id": candidate })).await.ok();
            (reply["response"] == word && reply["eligible"] == true).then_some(())
        })
        .await;
    }
    assert_eq!(b.post("/election/lease", &json!({ "leader_id": "a" })).await.ok()["granted"], true);
    assert_eq!(b.post("/election/lease", &json!({ "leader_id": "c" })).await.status, 409);
    assert_eq!(a.post("/election/force_leader", &json!({ "leader_id": "z" })).await.status, 409);
    let follows = async |leader: &str| {
        until(&format!("a follows {leader}"), || async {
            Some(a.get("/election/grant").await.ok()).filter(|grant| grant["leader_id"] == leader)
        })
        .await
    };
    until("b is forced", || async {
        Some(a.post("/election/force_leader", &json!({ "leader_id": "b" })).await)
            .filter(|it| it.status == 200)
    })
    .await;
    let lease = follows("b").await["lease_id"].clone();
    assert_eq!(a.call(Method::POST, "/election/reset", None).await.ok()["node_id"], "b");
    until("a leader of a later term", || async {
        let grant = a.get("/election/grant").await.ok();
        (grant["granted"] == true && grant["lease_id"] != lease).then_some(())
    })
    .await;
    for kind in ["leader_forced", "election_reset"] {
        let events = a.get(&format!("/events?kinds={kind}&wait_seconds=30")).await.ok();
        assert_eq!(events["events"][0]["kind"], kind);
    }
    stop(agents).await;
}

/// A cluster file with one voter gives that voter such flags.
#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_is_told_to_join_only_itself_starts_the_cluster() {
    let address = "127.0.8.1:17771";
    start(&format!("--slots 0 --listen {address} --join {address} --bootstrap")).await.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_of_consensus_alone_leaves_each_agent_its_membership() {
    let a = start("--node-id a --slots 0").await;
    let b =
        start(&format!("--node-id b --slots 0 --membership-mode http --join {}", a.address)).await;
    a.put("/cluster/mode", &json!({ "consensus": "bully" })).await.ok();
    assert_eq!(in_phase(&b, 3).await["membership"], "http");
    assert_eq!(b.get("/status").await.ok()["swim_raft"]["phase"], 1, "the phase that b runs");
    let set = a.put("/cluster/mode", &json!({ "membership": "swim" })).await.ok();
    assert_eq!(set["cluster"]["epoch"], 2);
    until("b runs SWIM", || async {
        (in_phase(&b, 3).await["membership"] == "swim").then_some(())
    })
    .await;
    stop(vec![a, b]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rollback_needs_neither_a_dead_voter_nor_the_ports_of_raft_and_swim() {
    let flags = |number: u8, modes: &str| {
        let join = if number == 1 { "" } else { "--join 127.0.8.11:17771" };
        format!(
            "--node-id n{number} --slots 0 --listen 127.0.8.1{number}:17771 --raft-port 17772 --swim-port 17773 {join} {modes}"
        )
    };
    let mut agents = Vec::new();
    for number in 1..=3 {
        agents.push(start(&flags(number, "")).await);
    }
    until("there are three voters", || async {
        (agents[0].get("/status").await.ok()["voters_alive"] == 3).then_some(())
    })
    .await;
    agents[0].put("/cluster/mode", &json!({ "phase": 5 })).await.ok();
    agents[0].post("/work/add", &json!({})).await.ok();
    let mut directories = Vec::new();
    for agent in agents.into_iter().rev() {
        directories.insert(0, agent.stop().await);
    }

    let mut agents = Vec::new();
    let mut taken = Vec::new();
    for (number, directory) in (1..=2).zip(directories) {
        let host = std::net::Ipv4Addr::new(127, 0, 8, 10 + number);
        let take = || async {
            let raft = std::net::TcpListener::bind((host, 17772)).ok()?;
            Some((raft, std::net::UdpSocket::bind((host, 17773)).ok()?))
        };
        taken.push(until("the ports are free", take).await);
        agents.push(
            launch(&flags(number, "--swim-enabled false --raft-enabled false"), directory).await,
        );
    }
    for agent in &agents {
        in_phase(agent, 1).await;
        let status = agent.get("/status").await.ok()["swim_raft"].clone();
        assert_eq!((&status["phase"], &status["raft"]["work_queue_size"]), (&json!(1), &json!(1)));
    }

    drop(taken);
    until("the Raft port serves again", || async {
        (agents[0].put("/cluster/mode", &json!({ "phase": 5 })).await.status == 200).then_some(())
    })
    .await;
    in_phase(&agents[1], 5).await;
    stop(agents).await;
}
