//! Data by digest between real agents.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_harness::agents::{Binaries, Cluster, client, wait_for};
use serde_json::{Value, json};

use super::any_game::typed;
use super::{AGREE_LIMIT, json, one_agent, ringrift, text};

async fn three_agents(dir: &Path, flags: &[String]) -> Cluster {
    let cluster = Cluster::start_with(Binaries::locate(None).unwrap(), dir, 3, 1, flags).unwrap();
    cluster.wait_until_agreed(3, AGREE_LIMIT).await.unwrap();
    cluster
}

/// Three blocks, each with other bytes.
fn large_file(dir: &Path) -> (PathBuf, Vec<u8>) {
    let path = dir.join("large");
    let bytes = Vec::from_iter((0..=250).cycle().take(9 << 20));
    std::fs::write(&path, &bytes).unwrap();
    (path, bytes)
}

/// The digest, and the places of the two holders and of the third agent.
async fn put(cluster: &Cluster, file: &Path) -> (String, [usize; 3]) {
    let blob =
        json(&typed(&cluster.agents[0].http, &format!("data put --json {}", file.display())).await);
    let holds = |at: &usize| {
        blob["holders"].as_array().unwrap().contains(&cluster.agents[*at].node_id.as_str().into())
    };
    let (holders, others): (Vec<_>, Vec<_>) = (0..3).partition(holds);
    assert_eq!(holders.len(), 2, "{blob}");
    (blob["digest"].as_str().unwrap().to_owned(), [holders[0], holders[1], others[0]])
}

#[tokio::test]
async fn a_blob_gets_a_new_copy_when_a_holder_dies() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three_agents(dir.path(), &[]).await;
    let (digest, [first, _, third]) = put(&cluster, &large_file(dir.path()).0).await;
    cluster.agents[first].kill().await;
    let copy =
        dir.path().join(&cluster.agents[third].node_id).join("data/blobs").join(&digest[7..]);
    wait_for("the third agent has a copy", Duration::from_secs(60), || async {
        Ok(copy.exists().then_some(()))
    })
    .await
    .unwrap();
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "a slow machine cannot break a lower bound")]
async fn a_damaged_copy_is_removed_and_its_blocks_come_from_the_other_holder_at_the_given_rate() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = three_agents(dir.path(), &["--data-rate=8".to_owned()]).await;
    let (file, bytes) = large_file(dir.path());
    let (digest, [first, _, third]) = put(&cluster, &file).await;
    let damaged =
        dir.path().join(&cluster.agents[first].node_id).join("data/blobs").join(&digest[7..]);
    std::fs::remove_file(&damaged)
        .and_then(|()| std::fs::write(&damaged, vec![0; bytes.len()]))
        .unwrap();

    let begin = tokio::time::Instant::now();
    let copy = dir.path().join("copy");
    let got =
        typed(&cluster.agents[third].http, &format!("data get {digest} {}", copy.display())).await;
    assert!(got.status.success() && std::fs::read(copy).unwrap() == bytes, "{got:?}");
    assert!(begin.elapsed() > Duration::from_secs(1), "9 MiB came faster than at 8 MiB a second");
    assert!(
        !std::fs::read(damaged).is_ok_and(|now| now != bytes),
        "the damaged copy is still there"
    );
}

#[tokio::test]
async fn requests_for_a_copy_that_is_on_its_way_leave_room_for_other_copies() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = three_agents(dir.path(), &["--data-rate=2".to_owned()]).await;
    let (digest, [_, _, third]) = put(&cluster, &large_file(dir.path()).0).await;
    let agent = &cluster.agents[third];
    let client = client(std::slice::from_ref(&agent.http)).unwrap();
    let ask = async |digest: &str, wait| {
        tokio::time::timeout(wait, client.post::<_, Value>(&format!("/data/{digest}/sync"), &()))
            .await
    };
    // A node has 256 places for copies. These callers leave, as those do whose ten seconds are over.
    for _ in 0..15 {
        futures::future::join_all([(); 20].map(|()| ask(&digest, Duration::from_millis(150))))
            .await;
    }
    let unknown =
        ask(&format!("blake3:{}", "0".repeat(64)), AGREE_LIMIT).await.unwrap().unwrap_err();
    assert!(!unknown.to_string().contains("too many"), "{unknown}");
    let synced = typed(&agent.http, &format!("data sync {digest} {}", agent.node_id)).await;
    assert!(synced.status.success(), "{synced:?}");
    assert!(dir.path().join(&agent.node_id).join("data/blobs").join(&digest[7..]).exists());
    let beyond = format!("/data/{digest}/blocks/{}?unchecked=true", u64::MAX);
    let mut block = Vec::new();
    client.download(&beyond, |piece| std::io::Write::write_all(&mut block, piece)).await.unwrap();
    assert!(block.is_empty());
}

#[tokio::test]
async fn a_node_passes_on_the_blocks_of_a_blob_that_it_is_still_fetching() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = three_agents(dir.path(), &["--data-rate=1".to_owned()]).await;
    let (file, bytes) = large_file(dir.path());
    let (digest, [_, _, third]) = put(&cluster, &file).await;
    let client = client(std::slice::from_ref(&cluster.agents[third].http)).unwrap();
    let sync = format!("/data/{digest}/sync");
    let first = format!("/data/{digest}/blocks/0?unchecked=true");
    let passed_on = wait_for("the first block", AGREE_LIMIT, || async {
        let mut block = Vec::new();
        let sent =
            client.download(&first, |piece| std::io::Write::write_all(&mut block, piece)).await;
        Ok(sent.ok().map(|_| block))
    });
    tokio::select! {
        synced = client.post::<_, Value>(&sync, &()) => panic!("no block came before {synced:?}"),
        block = passed_on => assert!(block.unwrap() == bytes[..4 << 20]),
    }
    let blobs = dir.path().join(&cluster.agents[third].node_id).join("data/blobs");
    assert!(!blobs.join(&digest[7..]).exists());
}

#[tokio::test]
async fn tasks_on_any_node_read_the_outputs_of_others() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = three_agents(dir.path(), &[]).await;
    let agent = &cluster.agents[0].http;
    let outputs = async |run, count, script, words: &[&str]| {
        let submit = [
            &["submit", "--wait", "--run-id", run, "--count", count, "--", "sh", "-c", script],
            words,
        ]
        .concat();
        let ended = ringrift(agent, &submit).await;
        assert!(ended.status.success(), "{ended:?}");
        let lines = text(&typed(agent, &format!("results {run} --format jsonl")).await);
        lines
            .lines()
            .map(|line| {
                format!(
                    "{}\n",
                    serde_json::from_str::<Value>(line).unwrap()["out"].as_str().unwrap()
                )
            })
            .collect::<String>()
    };
    let list = dir.path().join("list");
    std::fs::write(
        &list,
        outputs("parts", "6", "echo $RINGRIFT_INDEX > $0; sleep 0.2", &["ringrift-output:out"])
            .await,
    )
    .unwrap();
    let word = format!("ringrift-list:{}", put(&cluster, &list).await.0);
    let joined =
        outputs("joined", "3", "cat $(cat $0) > $1; sleep 0.2", &[&word, "ringrift-output:out"])
            .await;
    assert_eq!(joined.lines().collect::<std::collections::BTreeSet<_>>().len(), 1);
    let printed = typed(
        agent,
        &format!("submit --wait -- cat ringrift-data:{}", joined.lines().next().unwrap()),
    )
    .await;
    assert_eq!(text(&printed), "0\n1\n2\n3\n4\n5\n");
}

#[tokio::test]
async fn wrong_data_is_refused_with_its_cause() {
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, agent) = one_agent(dir.path()).await;
    let file = dir.path().join("abc");
    std::fs::write(&file, "abc").unwrap();
    let put = format!("data put {} --expect sha256:", file.display());
    let of_abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    for (command, cause) in [
        (
            format!("{put}00"),
            &*format!("has the digest sha256:{of_abc}, not sha256:00; nothing was stored"),
        ),
        (format!("submit -- cat ringrift-data:blake3:{of_abc}"), "is not known; store it with"),
        ("submit -- cat ringrift-data:abc".to_owned(), "64 hexadecimal digits"),
        ("submit --wait -- true ringrift-output:net".to_owned(), "did not write its output net"),
        (
            "submit --wait -- ln -s /etc/passwd ringrift-output:net".to_owned(),
            "cannot read the output net",
        ),
    ] {
        let output = typed(&agent, &command).await;
        assert!(
            !output.status.success() && format!("{output:?}").contains(cause),
            "{command}: {output:?}"
        );
    }
    let stored = json(&typed(&agent, "data ls --all --json").await);
    assert_eq!(stored["count"], 1, "the failed task's manifest has the link, but not its target");
    assert_eq!(
        text(&typed(&agent, &format!("{put}{of_abc}")).await),
        "blake3:6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85\n"
    );
}

#[tokio::test]
async fn a_training_goes_on_when_a_person_drops_a_candidate_that_cannot_play() {
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, agent) = one_agent(dir.path()).await;
    let program = json!({ "argv": ["sh", "-c", "echo $RINGRIFT_SEED > $RINGRIFT_OUT"] });
    let spec = json!({
        "generations": 1, "initial": { "program": program }, "play": program, "train": program,
        "generation": { "games": 1, "games_per_shard": 1 },
        "gate": { "limit": { "nodes": 1 }, "play": { "runner": { "argv": ["false"] } } },
    });
    let file = dir.path().join("t.json");
    std::fs::write(&file, json!({ "training_id": "t", "spec": spec }).to_string()).unwrap();
    let started = typed(&agent, &format!("training start -f {}", file.display())).await;
    assert!(started.status.success(), "{started:?}");
    wait_for("the gate fails", AGREE_LIMIT, || async {
        let shown = text(&typed(&agent, "training show t").await);
        Ok(shown.contains("t.g1.gate failed").then_some(()))
    })
    .await
    .unwrap();
    assert!(typed(&agent, "training drop t g1").await.status.success());
    let ended = json(&typed(&agent, "training watch t --json").await);
    assert_eq!(
        (&ended["champion"], &ended["generations"][1]["state"]),
        (&json!(0), &json!("dropped"))
    );
}

#[tokio::test]
async fn a_directory_reaches_other_nodes_and_comes_back_as_an_output() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = three_agents(dir.path(), &[]).await;
    let ok = async |line: &str| {
        let output = typed(&cluster.agents[0].http, line).await;
        assert!(output.status.success(), "{line}: {output:?}");
        output
    };
    let project = dir.path().join("project");
    let script = dir.path().join("script");
    let copy = dir.path().join("copy");
    std::fs::create_dir_all(project.join("empty")).unwrap();
    let (_, bytes) = large_file(&project);
    std::fs::write(&script, "#!/bin/sh\ncp -R \"${1#*=}\" \"${2#*=}\"\n").unwrap();
    let (tree, [_, _, third]) = put(&cluster, &project).await;
    let (program, _) = put(&cluster, &script).await;

    let node = &cluster.agents[third].node_id;
    assert_eq!(json(&ok(&format!("data sync {tree} {node} --json")).await)["parts"]["count"], 2);
    for blob in json(&ok("data ls --all --json").await)["blobs"].as_array().unwrap() {
        assert!(
            blob["name"] == "script" || blob["holders"].as_array().unwrap().contains(&json!(node)),
            "{blob}"
        );
    }

    let argv =
        format!("ringrift-data:{program} --from=ringrift-data:{tree}/. --to=ringrift-output:out");
    ok(&format!("submit --wait --run-id copy --count 3 -- {argv}")).await;
    assert_eq!(text(&ok("results copy --format jsonl").await).matches(&tree).count(), 3);
    ok(&format!("data get {tree} {}", copy.display())).await;
    assert!(copy.join("empty").is_dir() && std::fs::read(copy.join("large")).unwrap() == bytes);

    std::fs::write(project.join("new"), "new").unwrap();
    ok(&format!("data put --snapshot {}", project.display())).await;
    assert_eq!(json(&ok("data ls --json").await)["count"], 7, "a manifest, a part and the times");
}

#[tokio::test]
async fn links_that_point_outside_a_stored_directory_are_named() {
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, agent) = one_agent(dir.path()).await;
    let model = dir.path().join("model");
    std::fs::create_dir(&model).unwrap();
    std::fs::write(model.join("net"), "weights").unwrap();
    std::fs::write(dir.path().join("shared"), "weights").unwrap();
    for (link, target) in [
        ("absolute", dir.path().join("shared")),
        ("inner", PathBuf::from("net")),
        ("own", model.join("net")),
        ("relative", PathBuf::from("../shared")),
    ] {
        std::os::unix::fs::symlink(target, model.join(link)).unwrap();
    }
    let stored = typed(&agent, &format!("data put {}", model.display())).await;
    let warning = format!("links that point outside {}: absolute, relative;", model.display());
    assert!(stored.status.success(), "{stored:?}");
    assert!(String::from_utf8_lossy(&stored.stderr).contains(&warning), "{stored:?}");
}
