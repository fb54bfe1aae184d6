//! Voters are killed, and return with their disks at other addresses.

use std::time::Duration;

use ringrift_harness::agents::{Binaries, Cluster, free_ports, wait_for};
use ringrift_wire::status::ClusterMembers;
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(120);

/// Moves the last agents to these ports, and waits until the log has all addresses and takes a write.
async fn relocate(cluster: &mut Cluster, ports: &[[u16; 3]], joins_first: bool) {
    let staying = cluster.agents.len() - ports.len();
    for agent in &mut cluster.agents[staying..] {
        agent.kill().await;
    }
    for (at, ports) in (staying..).zip(ports) {
        let join = (joins_first && at > 0).then(|| cluster.agents[0].http.clone());
        cluster.agents[at].move_to(*ports, join);
        cluster.restart(at).unwrap();
    }
    let client = cluster.client().unwrap();
    let addresses = cluster.addresses();
    let found = wait_for("the log has the new addresses", LIMIT, || async {
        let listed: ClusterMembers =
            client.get("/cluster/members").await.map_err(|it| it.to_string())?;
        let _: Value = client.post("/work/add", &json!({})).await.map_err(|it| it.to_string())?;
        let logged = listed.members.iter().map(|member| &member.http_address);
        Ok(logged.eq(&addresses).then_some(()))
    });
    found.await.unwrap();
}

#[tokio::test]
async fn voters_find_each_other_when_two_move_when_all_move_and_when_all_exchange_addresses() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster =
        Cluster::start(Binaries::locate(None).unwrap(), directory.path(), 3, 0).unwrap();
    cluster.wait_until_agreed(3, LIMIT).await.unwrap();
    let item = json!({ "key": "before" });
    let _: Value = cluster.client().unwrap().post("/work/add", &item).await.unwrap();

    let fresh = || free_ports().unwrap();
    relocate(&mut cluster, &[fresh(), fresh()], false).await;
    let a = fresh();
    let b = fresh();
    let c = fresh();
    relocate(&mut cluster, &[a, b, c], true).await;
    relocate(&mut cluster, &[b, c, a], false).await;

    let again: Value = cluster.client().unwrap().post("/work/add", &item).await.unwrap();
    assert_eq!(again["status"], "exists");
}
