//! Where checkpoints and outputs go, and what happens when they are lost.

use super::*;

/// Stores three more steps, and fails.
const STEPS: &str = r#"
step=$(cat "$RINGRIFT_CHECKPOINT/step" 2>/dev/null || echo 0)
echo "from $step"
for more in 1 2 3; do
    echo $((step + more)) >"$RINGRIFT_CHECKPOINT/step"
    until ringrift checkpoint --json | grep stored; do sleep 0.2; done
done
exit 1"#;

impl StoreNode {
    pub(super) async fn worker(&self, name: &str, flags: &str) -> Self {
        let flags = format!("--client --join {} {flags}", self.http);
        Self::start(self.disk.parent().unwrap(), name, "", &flags).await
    }

    pub(super) async fn submit_steps(&self) -> String {
        let dir = self.disk.parent().unwrap();
        fs::write(dir.join("steps.sh"), STEPS).unwrap();
        self.log_after(&format!(
            "submit --wait --run-id train --cwd {} -- sh steps.sh",
            dir.display()
        ))
        .await
    }

    pub(super) async fn log_after(&self, command: &str) -> String {
        let ended = tokio::time::timeout(LIMIT, typed(&self.http, command)).await.unwrap();
        assert_eq!(ended.status.code(), Some(4), "{ended:?}");
        self.run("logs train/0").await
    }

    pub(super) async fn checkpoints(&self) -> Vec<String> {
        let task = json(&typed(&self.http, "get train/0 --json").await);
        let all = task["checkpoints"].as_array().unwrap().iter();
        all.map(|it| it["digest"].as_str().unwrap().to_owned()).collect()
    }

    pub(super) fn blob(&self, digest: &str) -> PathBuf {
        self.disk.join("data/blobs").join(digest.trim_start_matches("blake3:"))
    }

    /// The download lets the node notice the loss.
    async fn lose(&self, digest: &str) {
        fs::remove_file(self.blob(digest)).unwrap();
        let download = format!("data get {digest} {}.lost", self.disk.display());
        assert!(!typed(&self.http, &download).await.status.success());
    }
}

#[tokio::test]
async fn a_fallback_is_shown_everywhere_and_a_retry_can_choose() {
    let dir = tempfile::tempdir().unwrap();
    let node = StoreNode::start(dir.path(), "only", "", "").await;
    let log = node.submit_steps().await;
    assert!(
        log.contains(r#""copies":1"#) && log.contains("warning: the checkpoint has only one copy"),
        "{log}"
    );
    let first = node.checkpoints().await;
    node.lose(&first[0]).await;
    let log = node.log_after("retry train --wait").await;
    let said = format!("fell back to {}", first[1]);
    assert!(log.contains(&format!("{said}\nfrom 2\n")), "{log}");
    node.shows("get train/0", &said).await;
    node.shows("events", &said).await;

    for (choice, start) in [(&*node.checkpoints().await[1], "from 4\n"), ("none", "from 0\n")] {
        let log = node.log_after(&format!("retry train/0 --wait --checkpoint {choice}")).await;
        assert!(log.starts_with(start), "{log}");
    }
    for digest in node.checkpoints().await {
        node.lose(&digest).await;
    }
    assert!(node.log_after("retry train --wait").await.contains("an empty directory\nfrom 0\n"));
}

#[tokio::test]
async fn a_lost_output_raises_the_alarm_and_is_computed_again() {
    let dir = tempfile::tempdir().unwrap();
    let node = StoreNode::start(dir.path(), "only", "", "").await;
    node.run("submit --wait --run-id job --count 3 -- cp /proc/sys/kernel/random/uuid ringrift-output:net").await;
    let output =
        async || json(&typed(&node.http, "get job/1 --json").await)["result"]["net"].take();
    node.lose(output().await.as_str().unwrap()).await;
    for command in ["status", "doctor --no-tasks", "events"] {
        node.shows(command, "1 blob lost").await;
    }
    assert!(node.run("retry job --lost").await.starts_with("1 task"));
    node.run("wait job").await;
    assert!(
        node.blob(output().await.as_str().unwrap()).exists()
            && !node.run("status").await.contains("lost")
    );
}

#[tokio::test]
async fn checkpoints_of_workers_are_on_the_lasting_node() {
    let dir = tempfile::tempdir().unwrap();
    let head = StoreNode::start(dir.path(), "head", "", "--slots 0").await;
    let _workers =
        [head.worker("a", "").await, head.worker("b", "").await, head.worker("c", "").await];
    head.shows("status", "4 agents alive").await;
    assert!(!head.submit_steps().await.contains("warning"));
    assert_eq!(head.checkpoints().await.iter().filter(|it| head.blob(it).exists()).count(), 3);
}

#[tokio::test]
async fn a_full_leader_streams_to_and_from_the_store_and_holds_up_no_departure() {
    // The build alone takes more than a percent of this disk.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let head =
        StoreNode::start(dir.path(), "head", "", "--slots 0 --disk-limit 1 --store bucket").await;
    head.run("cluster backup --store").await;
    let _first = head.worker("first", "").await;
    assert_eq!(head.submit_steps().await.matches(r#"{"status":"stored","copies":2}"#).count(), 3);
    head.run("drain first --leave --wait").await;
    let _second = head.worker("second", "").await;
    assert!(head.log_after("retry train --wait").await.starts_with("from 3\n"));
    assert!(!head.disk.join("data/blobs").exists());
}

#[tokio::test]
async fn a_full_head_passes_a_checkpoint_between_workers_behind_nat() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let head = StoreNode::start(dir.path(), "head", "", "--slots 0 --disk-limit 1").await;
    let _first = head.worker("first", "--behind-nat").await;
    let script = r#"cat "$RINGRIFT_CHECKPOINT/step"; echo seven >"$RINGRIFT_CHECKPOINT/step"; ringrift checkpoint; exit 1"#;
    fs::write(dir.path().join("step.sh"), script).unwrap();
    let submit =
        format!("submit --wait --run-id train --cwd {} -- sh step.sh", dir.path().display());
    head.log_after(&submit).await;
    head.run("drain first").await;
    let _second = head.worker("second", "--behind-nat").await;
    assert!(head.log_after("retry train --wait").await.starts_with("seven\n"));
    assert!(!head.disk.join("data/blobs").exists());
}

#[tokio::test]
async fn a_full_node_drops_its_copy_only_once_the_store_really_has_the_blob() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let head =
        StoreNode::start(dir.path(), "head", "", "--slots 0 --disk-limit 1 --store bucket").await;
    let worker = head.worker("worker", "").await;
    fs::write(dir.path().join("model"), "weights").unwrap();
    let digest = worker.run(&format!("data put {}/model", dir.path().display())).await;
    head.run("cluster backup --store").await;
    let cluster = fs::read_dir(dir.path().join("bucket")).unwrap().next().unwrap().unwrap().path();
    for object in fs::read_dir(cluster.join("blobs")).unwrap() {
        fs::remove_file(object.unwrap().path()).unwrap();
    }
    // A full node takes no copies, so the file moves by hand. Its new node reports it at its first comparison.
    let copy = dir.path().join("full/data/blobs").join(digest.trim_start_matches("blake3:"));
    fs::create_dir_all(copy.parent().unwrap()).unwrap();
    fs::rename(worker.blob(&digest), &copy).unwrap();
    let full = head.worker("full", "--disk-limit 1").await;
    // Files from before an agent's start wait a minute for adopted tasks.
    let later =
        fs::metadata(&full.program.log).unwrap().modified().unwrap() + Duration::from_secs(1);
    fs::File::open(&copy).unwrap().set_modified(later).unwrap();
    let look =
        || async { if copy.exists() { Err("it is there".to_owned()) } else { Ok(Some(())) } };
    wait_for("the copy to go", LIMIT, look).await.unwrap();
    head.run(&format!("data get {digest} {}/again", dir.path().display())).await;
    assert_eq!(fs::read_to_string(dir.path().join("again")).unwrap(), "weights");
}

#[tokio::test]
async fn a_leaving_node_replaces_objects_that_have_vanished_from_the_store() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let head =
        StoreNode::start(dir.path(), "head", "", "--slots 0 --disk-limit 1 --store bucket").await;
    let _worker = head.worker("worker", "").await;
    head.run("submit --wait --run-id job --count 3 -- cp /proc/sys/kernel/random/uuid ringrift-output:net").await;
    head.run("cluster backup --store").await;
    let cluster = fs::read_dir(dir.path().join("bucket")).unwrap().next().unwrap().unwrap().path();
    for object in fs::read_dir(cluster.join("blobs")).unwrap() {
        fs::remove_file(object.unwrap().path()).unwrap();
    }
    head.run("drain worker --leave --wait").await;
    let outputs = dir.path().join("outputs");
    head.run(&format!("outputs job {}", outputs.display())).await;
    assert!((0..3).all(|task| outputs.join(format!("{task}/net")).exists()));
}

#[tokio::test]
async fn a_worker_with_the_store_uploads_there_itself() {
    let dir = tempfile::tempdir().unwrap();
    let head = StoreNode::start(dir.path(), "head", "", "--slots 0 --store bucket").await;
    head.run("cluster backup --store").await;
    let worker = head.worker("worker", "--store bucket --exit-when-idle 1h --log debug").await;
    assert_eq!(head.submit_steps().await.matches(r#"{"status":"stored""#).count(), 3);
    let stored = head.checkpoints().await.remove(0);
    let is_upload = |line: &str| line.contains("uploading to the store") && line.contains(&stored);
    assert!(worker.log().lines().any(is_upload), "{}", worker.log());
    assert!(!worker.log().contains("cannot upload"));
}

#[tokio::test]
async fn a_copy_of_the_head_deletes_nothing_and_makes_a_restore_ask() {
    let dir = tempfile::tempdir().unwrap();
    let flags = "--store bucket --backups-kept 1";
    let head = StoreNode::start(dir.path(), "head", "", flags).await;
    head.run("cluster backup --store").await;
    head.program.signal(Signal::STOP).unwrap();
    let copied =
        Command::new("cp").args(["-a", "head", "image"]).current_dir(dir.path()).status().await;
    assert!(copied.unwrap().success());
    head.program.signal(Signal::CONT).unwrap();
    head.run("submit --wait --run-id real -- cp /proc/sys/kernel/random/uuid ringrift-output:net")
        .await;
    let backup = json(&typed(&head.http, "cluster backup --store --json").await)["name"].take();
    let backup = backup.as_str().unwrap();
    drop(head);

    fs::remove_dir_all(dir.path().join("head")).unwrap();
    fs::rename(dir.path().join("image"), dir.path().join("head")).unwrap();
    fs::remove_file(dir.path().join("head.log")).unwrap();
    let copy = StoreNode::start(dir.path(), "head", "", flags).await;
    for _ in 0..2 {
        copy.run("cluster backup --store").await;
    }
    for command in ["status", "doctor --no-tasks", "events"] {
        copy.shows(command, "a copy of this cluster has written backups").await;
    }
    drop(copy);

    let restoring = format!("{flags} --restore");
    let undecided =
        StoreNode::launch(dir.path(), "undecided", "", &restoring, free_ports().unwrap());
    undecided.logs(backup).await;
    assert!(undecided.log().contains("choose with --backup"), "{}", undecided.log());
    let restored =
        StoreNode::start(dir.path(), "new", "", &format!("{restoring} --backup {backup}")).await;
    restored.run(&format!("outputs real {}/outputs", dir.path().display())).await;
    assert!(dir.path().join("outputs/0/net").exists());
}
