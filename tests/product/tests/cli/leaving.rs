//! Agents that leave for good, and the command that waits for it.

use std::time::Duration;

use ringrift_harness::agents::{Binaries, Cluster, wait_for};

use super::{agents, ringrift, text};

const LIMIT: Duration = Duration::from_secs(120);

#[tokio::test]
async fn agents_leave_one_after_another_and_the_last_disk_has_the_blobs() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, first) = agents(dir.path(), 2, 0, &["--leave-exit-code=80".to_owned()]).await;
    // Only format 10 knows the order to leave.
    let has_format = || async {
        let set = ringrift(&first, &["ca", "invite", "--reusable"]).await;
        Ok(set.status.success().then_some(()))
    };
    wait_for("the format is raised", LIMIT, has_format).await.unwrap();
    let model = dir.path().join("model").display().to_string();
    let copy = dir.path().join("copy").display().to_string();
    std::fs::write(&model, "weights").unwrap();
    let digest = text(&ringrift(&first, &["data", "put", &model]).await);

    for agent in cluster.agents.iter_mut().rev() {
        let words = ["drain", &agent.node_id, "--reason", "returned", "--leave", "--wait"];
        let output = tokio::time::timeout(LIMIT, ringrift(&agent.http, &words)).await.unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(agent.exit_code(LIMIT).await, Some(80));
    }
    cluster.restart(0).unwrap();
    let fetched = || async {
        let output = ringrift(&first, &["data", "get", digest.trim(), &copy]).await;
        if output.status.success() { Ok(Some(())) } else { Err(format!("{output:?}")) }
    };
    wait_for("the last agent works alone", LIMIT, fetched).await.unwrap();
    assert_eq!(std::fs::read_to_string(copy).unwrap(), "weights");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn at_the_end_of_their_time_all_agents_but_the_last_voter_exit() {
    let dir = tempfile::tempdir().unwrap();
    let binaries = Binaries::locate(None).unwrap();
    let flags = ["--until=2020-01-01T00:00:00Z".to_owned()];
    let mut cluster = Cluster::start_with(binaries, dir.path(), 2, 0, &flags).unwrap();
    assert_eq!(cluster.agents[1].exit_code(LIMIT).await, Some(0));
    let accepted = || async {
        let output = ringrift(&cluster.agents[0].http, &["submit", "--", "true"]).await;
        Ok(output.status.success().then_some(()))
    };
    wait_for("the last voter accepts a run", LIMIT, accepted).await.unwrap();
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
