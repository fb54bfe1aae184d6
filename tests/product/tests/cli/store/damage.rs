//! Copies with other bytes than their digests name.

use std::os::unix::fs::PermissionsExt as _;

use super::*;

fn flip_last_bit(path: &Path) {
    let mut content = fs::read(path).unwrap();
    *content.last_mut().unwrap() ^= 1;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(path, content).unwrap();
}

#[tokio::test]
async fn a_damaged_checkpoint_is_replaced_by_a_good_copy_or_else_by_an_older_one() {
    let dir = tempfile::tempdir().unwrap();
    let head = StoreNode::start(dir.path(), "head", "", "").await;
    let spare = head.worker("spare", "--slots 0").await;
    head.shows("status", "2 agents alive").await;
    head.submit_steps().await;
    flip_last_bit(&head.blob(&head.checkpoints().await[0]));
    let log = head.log_after("retry train --wait").await;
    assert!(log.starts_with("from 3\n"), "{log}");
    for command in ["status", "doctor --no-tasks", "events"] {
        head.shows(command, "head found 1 damaged file").await;
    }

    let newest = head.checkpoints().await.remove(0);
    flip_last_bit(&head.blob(&newest));
    flip_last_bit(&spare.blob(&newest));
    let log = head.log_after("retry train --wait").await;
    assert!(log.contains("fell back to") && log.contains("\nfrom 5\n"), "{log}");
}

#[tokio::test]
async fn the_inputs_that_a_task_has_changed_are_whole_for_the_next_one() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let head = StoreNode::start(dir, "head", "", "").await;
    let _spare = head.worker("spare", "--slots 0").await;
    head.shows("status", "2 agents alive").await;
    let put = async |name: &str| head.run(&format!("data put {}", dir.join(name).display())).await;
    fs::create_dir(dir.join("shard")).unwrap();
    fs::write(dir.join("shard/games"), "games\n").unwrap();
    fs::write(dir.join("net"), "net\n").unwrap();
    fs::write(dir.join("list"), format!("{}\n{}\n", put("shard").await, put("net").await)).unwrap();
    let list = put("list").await;
    let script = r#"
        { read -r shard; read -r net; } <"$1"
        cat "$shard"/* "$net"
        rm -f "$shard/games"; echo added >"$shard/added"
        chmod u+w "$net"; echo NET >"$net""#;
    fs::write(dir.join("consume.sh"), script).unwrap();
    let command = format!("sh {}/consume.sh ringrift-list:{list}", dir.display());
    for run in ["first", "second", "third"] {
        head.run(&format!("submit --wait --run-id {run} -- {command}")).await;
        assert_eq!(head.run(&format!("logs {run}/0")).await, "games\nnet", "{run}");
    }
    head.shows("doctor --no-tasks", "head found 1 changed input directory").await;
}

#[tokio::test]
async fn a_damaged_object_stays_lost_until_a_node_has_the_blob_again() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let store = "RINGRIFT_STORE=bucket";
    let object = async |node: &StoreNode, digest: &str| {
        let backup = json(&typed(&node.http, "cluster backup --store --json").await);
        let (cluster, _time) = backup["name"].as_str().unwrap().split_once('/').unwrap();
        dir.join("bucket").join(cluster).join("blobs").join(digest.trim_start_matches("blake3:"))
    };
    let old = StoreNode::start(dir, "old", store, "").await;
    old.submit_steps().await;
    fs::write(dir.join("net"), "weights").unwrap();
    let put = format!("data put {}/net", dir.display());
    let net = old.run(&put).await;
    let checkpoint = object(&old, &old.checkpoints().await[0]).await;
    let of_ancestor = object(&old, &net).await;
    old.vanish().await;
    flip_last_bit(&checkpoint);
    flip_last_bit(&of_ancestor);

    let new = StoreNode::start(dir, "new", store, "--restore").await;
    let own = object(&new, &net).await;
    let download = format!("data get {net} {}/copy", dir.display());
    assert!(!typed(&new.http, &download).await.status.success());
    new.run("cluster backup --store").await;
    for command in ["status", "doctor --no-tasks"] {
        new.shows(command, "1 blob lost").await;
        new.shows(command, "new found 1 damaged object in the store").await;
    }
    new.run(&put).await;
    new.run("cluster backup --store").await;
    assert_eq!(fs::read_to_string(own).unwrap(), "weights");
    assert_eq!(fs::read_to_string(of_ancestor).unwrap(), "weightr");

    let log = new.log_after("retry train --wait").await;
    assert!(log.contains("fell back to") || log.contains("an empty directory"), "{log}");
}

#[tokio::test]
async fn an_object_that_fails_a_worker_is_replaced_although_the_leader_has_a_good_copy() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let head = StoreNode::start(dir, "head", "", "--store bucket").await;
    fs::write(dir.join("net"), "weights").unwrap();
    let net = head.run(&format!("data put {}/net", dir.display())).await;
    head.run("cluster backup --store").await;
    let cluster = fs::read_dir(dir.join("bucket")).unwrap().next().unwrap().unwrap().path();
    let object = cluster.join("blobs").join(net.trim_start_matches("blake3:"));
    flip_last_bit(&object);
    // The worker goes to the store, since the catalog names no holder.
    let report = json!({ "held": {}, "lost": [net] }).to_string();
    let url = format!("http://{}/nodes/head/data", head.http);
    let mut curl = Command::new("curl");
    curl.args(["-fsS", "--noproxy", "*", "--json", &report, &url]);
    assert!(
        curl.args(["-H", &format!("X-RingRift-Auth: {SECRET}")])
            .output()
            .await
            .unwrap()
            .status
            .success()
    );

    let worker = head.worker("worker", "--store bucket").await;
    worker.run(&format!("data get {net} {}/copy", dir.display())).await;
    assert_eq!(fs::read_to_string(dir.join("copy")).unwrap(), "weights");
    head.shows("status", "head found 1 damaged object in the store").await;
    head.run("cluster backup --store").await;
    assert_eq!(fs::read_to_string(object).unwrap(), "weights");
}
