//! An export stays true while games are taken out, and when the archive fails.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;

use super::*;

/// Each shard differs when it is played again.
const PLAY: &str = r#"date +%N > "$RINGRIFT_OUT"; echo '{"positions": 10}'"#;
const TRAIN: &str = r#"while [ $RINGRIFT_GENERATION = 4 ] && [ ! -e go ]; do sleep 0.1; done
    date +%N > "$RINGRIFT_OUT""#;

/// Returns when the trainer of g4 waits for the file `go`.
async fn held_training(node: &StoreNode, dir: &Path, settings: &str) {
    let spec = json!({
        "generations": 7, "lag": 0, "cwd": dir,
        "generation": { "games": 2, "games_per_shard": 1 },
        "initial": { "program": { "argv": ["sh", "-c", r#"echo 0 > "$RINGRIFT_OUT""#] } },
        "play": { "argv": ["sh", "-c", PLAY] },
        "train": { "argv": ["sh", "-c", TRAIN] },
    });
    fs::write(dir.join("t.json"), json!({ "training_id": "t", "spec": spec }).to_string()).unwrap();
    node.run(&format!("training start -f {}/t.json {settings}", dir.display())).await;
    node.shows("ls --children", "t.g4.train").await;
}

async fn finish(node: &StoreNode, dir: &Path) {
    fs::write(dir.join("go"), "").unwrap();
    node.shows("training show t", "is complete").await;
}

/// Returns the incomplete generations.
async fn export(node: &StoreNode, out: &Path) -> Value {
    let printed = node.run(&format!("training export t {} --json", out.display())).await;
    serde_json::from_str::<Value>(&printed).unwrap()["incomplete"].take()
}

/// The paths of the good shards. It checks that the indexes list exactly the files that are there.
fn good_shards(out: &Path) -> BTreeSet<String> {
    let find = ["-mindepth", "2", "-type", "f", "-printf", "%P\n"];
    let found = text(&std::process::Command::new("find").arg(out).args(find).output().unwrap());
    let (indexes, files): (BTreeSet<_>, BTreeSet<_>) =
        found.lines().map(str::to_owned).partition(|path| path.ends_with("index.jsonl"));
    let mut listed = BTreeSet::new();
    for index in indexes {
        for line in fs::read_to_string(out.join(index)).unwrap().lines() {
            let line: Value = serde_json::from_str(line).unwrap();
            listed.insert(line["path"].as_str().unwrap().to_owned());
        }
    }
    assert_eq!(listed, files);
    files.into_iter().filter(|path| path.contains("/shards/")).collect()
}

#[tokio::test]
async fn a_follower_goes_back_for_dropped_and_replaced_shards() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let node = StoreNode::start(dir, "head", "", "").await;
    held_training(&node, dir, "").await;
    let follow = format!("training export t {}/out --follow", dir.display());
    let change = async {
        let look = || async { Ok(dir.join("out/g00003/index.jsonl").exists().then_some(())) };
        wait_for("the follower has g3", LIMIT, look).await.unwrap();
        node.run("training drop-games t g2 --shard 1").await;
        node.run("training replay t g1 --replace").await;
        finish(&node, dir).await;
    };
    tokio::join!(node.run(&follow), change);
    export(&node, &dir.join("fresh")).await;
    assert_eq!(good_shards(&dir.join("out")), good_shards(&dir.join("fresh")));
    assert_eq!(good_shards(&dir.join("out")).len(), 13);
}

#[tokio::test]
async fn discarded_shards_leave_an_earlier_export() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let node = StoreNode::start(dir, "head", "", "").await;
    held_training(&node, dir, "").await;
    export(&node, &dir.join("out")).await;
    node.run("training retrain t --from g1 --drop-games").await;
    finish(&node, dir).await;
    export(&node, &dir.join("out")).await;
    export(&node, &dir.join("fresh")).await;
    assert_eq!(good_shards(&dir.join("out")), good_shards(&dir.join("fresh")));
}

#[tokio::test]
async fn an_index_keeps_the_files_that_the_cluster_has_deleted() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let out = dir.join("out");
    let node = StoreNode::start(dir, "head", "", "").await;
    held_training(&node, dir, "window.positions_min=40 window.positions_max=40").await;
    assert_eq!(export(&node, &out).await, json!([1, 2]));
    finish(&node, dir).await;
    node.run("training rollback t g3 --reason worse").await;
    assert_eq!(export(&node, &out).await, json!([1, 2, 5]));
    let good = good_shards(&out);
    assert!(good.iter().all(|path| path.starts_with("g00003/")) && good.len() == 2, "{good:?}");

    fs::write(dir.join("usual"), "").unwrap();
    let mode = |path: &str| dir.join(path).metadata().unwrap().permissions().mode();
    assert_eq!(mode("out/g00003/index.jsonl"), mode("usual"));
}

/// Returns the agent, and a shard of g1 in its archive.
async fn archived_training(dir: &Path) -> (StoreNode, PathBuf) {
    let node = StoreNode::start(dir, "head", "RINGRIFT_STORE=store", "").await;
    held_training(&node, dir, "archive=true").await;
    let look = || async {
        let _absent_at_first = fs::remove_dir_all(dir.join("look"));
        export(&node, &dir.join("look")).await;
        let index = fs::read_to_string(dir.join("look/g00001/index.jsonl")).unwrap();
        let mut lines = index.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let shard = lines.find(|line| line["kind"] == "shard").unwrap();
        Ok(shard["object"]["path"].as_str().map(str::to_owned))
    };
    let shard = wait_for("g1 is in the archive", LIMIT, look).await.unwrap();
    let archive = fs::read_dir(dir.join("store/archive/t")).unwrap().next().unwrap().unwrap();
    (node, archive.path().join(shard))
}

#[tokio::test]
async fn agents_without_the_store_pass_the_archive_on() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let (head, _) = archived_training(dir).await;
    for (name, flag) in [("client", "--client"), ("learner", "")] {
        let other = StoreNode::start(dir, name, "", &format!("{flag} --join {}", head.http)).await;
        let out = dir.join(name).with_extension("out");
        assert_eq!(export(&other, &out).await, json!([]));
        assert_eq!(good_shards(&out).len(), 8);
    }
}

#[tokio::test]
async fn a_damaged_object_is_named_and_taken_from_the_cluster() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let (node, shard) = archived_training(dir).await;
    let good = fs::read(&shard).unwrap();
    fs::write(&shard, "cut").unwrap();
    let output = typed(&node.http, &format!("training export t {}/out", dir.display())).await;
    let name = shard.file_name().unwrap().to_str().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains(name), "{output:?}");
    assert_eq!(fs::read(dir.join("out/g00001/shards").join(name)).unwrap(), good);
}

#[tokio::test]
async fn a_store_that_is_away_does_not_count_as_deleted() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let (node, _) = archived_training(dir).await;
    fs::rename(dir.join("store"), dir.join("unmounted")).unwrap();
    let output = typed(&node.http, &format!("training export t {}/out", dir.display())).await;
    assert!(!output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("has vanished"), "{output:?}");
}
