//! A Training that is brought from elsewhere, archived and exported, also by a tenant.

use std::collections::BTreeSet;
use std::process::Output;

use super::*;

/// A shard is a directory with a link. Generation 3 waits for the file `go`.
const PLAY: &str = r#"while [ $RINGRIFT_GENERATION = 3 ] && [ ! -e go ]; do sleep 0.1; done
    mkdir "$RINGRIFT_OUT"; echo $RINGRIFT_SEED > "$RINGRIFT_OUT/games"; ln -s games "$RINGRIFT_OUT/link"
    echo '{"positions": 10}'"#;
/// Its state counts the models. It wants 4,050 positions.
const TRAIN: &str = r#"[ $RINGRIFT_TOTAL_POSITIONS -ge 4050 ] || { echo '{"not_yet": true}'; exit; }
    echo $(($(cat "$RINGRIFT_STATE") + 1)) > "$RINGRIFT_STATE_OUT"; echo $RINGRIFT_SEED > "$RINGRIFT_OUT""#;

/// Writes a spec and a run to bring. Returns the arguments of `training start`.
fn brought_run(dir: &Path) -> String {
    let spec = json!({
        "generations": 6, "lag": 0, "cwd": dir, "initial": {},
        "generation": { "games": 2, "games_per_shard": 1 },
        "window": { "positions_min": 40, "positions_max": 40 },
        "play": { "argv": ["sh", "-c", PLAY] },
        "train": { "argv": ["sh", "-c", TRAIN], "state": true },
    });
    fs::write(dir.join("t.json"), json!({ "training_id": "t", "spec": spec }).to_string()).unwrap();
    fs::write(dir.join("state"), "100\n").unwrap();
    fs::write(dir.join("model"), "brought").unwrap();
    fs::create_dir(dir.join("old")).unwrap();
    fs::write(dir.join("old/large"), large()).unwrap();
    fs::write(dir.join("shards"), format!("{0}/old\n{0}/old/large\n", dir.display())).unwrap();
    format!(
        "training start -f {0}/t.json --model {0}/model --state {0}/state --games-from {0}/shards \
         --positions 20 --positions-before 4000",
        dir.display()
    )
}

fn refusal(output: &Output) -> String {
    assert!(!output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    Vec::from_iter(BTreeSet::from_iter(all))
}

#[tokio::test]
async fn an_archive_outlasts_an_absent_store_a_restore_and_the_training() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let start = brought_run(dir);
    let store = format!("RINGRIFT_STORE={}/store", dir.display());
    let old = StoreNode::start(dir, "first", &store, "").await;
    old.shows("status", "last backup").await;
    fs::write(dir.join("store/archive"), "no directory").unwrap();
    old.run(&format!("{start} archive=true")).await;
    old.shows("status", "the archive of a Training is not up to date").await;
    old.shows("ls --children", "t.g3.play").await;
    old.run("cluster backup --store").await;
    old.vanish().await;

    fs::remove_file(dir.join("store/archive")).unwrap();
    fs::write(dir.join("go"), "").unwrap();
    let new = StoreNode::start(dir, "second", &store, "--restore").await;
    new.shows("training show t", "its trainer needed more games").await;
    let export = format!("training export t {}/out --json", dir.display());
    let followed: Value =
        serde_json::from_str(&new.run(&format!("{export} --follow")).await).unwrap();
    assert_eq!((&followed["generations"], &followed["incomplete"]), (&json!(7), &json!([])));
    new.run(&format!("training model t --state -o {}/back", dir.display())).await;
    assert_eq!(fs::read_to_string(dir.join("back")).unwrap(), "105\n");

    let archive = entries(&dir.join("store/archive/t")).remove(0);
    let is_whole = || async {
        let last = archive.join("g00006");
        Ok::<_, String>((last.exists() && entries(&last).len() == 6).then_some(()))
    };
    wait_for("the archive has the last model", LIMIT, is_whole).await.unwrap();
    fs::remove_dir_all(dir.join("out/g00000")).unwrap();
    fs::remove_dir_all(dir.join("out/g00001/shards")).unwrap();
    fs::write(dir.join("out/g00001/.ringrift-partial-x"), "").unwrap();
    new.run("training drop-games t g6 --shard 1 --reason truncated").await;
    new.shows("training history t", "dropped shard 1 of g6").await;
    let again: Value = serde_json::from_str(&new.run(&export).await).unwrap();
    assert_eq!((&again["files"], &again["downloaded"]), (&followed["files"], &json!(6)));
    let [directory, file] = &entries(&dir.join("out/g00000/shards"))[..] else {
        panic!("two shards")
    };
    assert!(
        [directory.join("large"), file.clone()].iter().all(|it| fs::read(it).unwrap() == large())
    );
    let shard = entries(&dir.join("out/g00001/shards")).remove(0);
    assert_eq!(fs::read_link(shard.join("link")).unwrap(), Path::new("games"));
    assert!(!dir.join("out/g00001/.ringrift-partial-x").exists());
    assert_eq!(
        ["shards", "dropped"].map(|it| entries(&dir.join("out/g00006").join(it)).len()),
        [1, 1]
    );

    // The cluster still has the newest generation.
    fs::remove_dir_all(archive.join("g00002")).unwrap();
    fs::remove_dir_all(archive.join("g00006/shards")).unwrap();
    let rest = new.run(&format!("training export t {}/rest --json", dir.display())).await;
    assert_eq!(serde_json::from_str::<Value>(&rest).unwrap()["incomplete"], json!([2]));
    assert_eq!(entries(&dir.join("rest/g00006/shards")).len(), 1);

    new.shows("training forget t", "is deleted").await;
    let tar = entries(&archive.join("g00001/shards")).remove(0);
    let listed = Command::new("tar").arg("-tf").arg(tar).output().await.unwrap();
    assert_eq!(text(&listed), "games\nlink\n");
}

#[tokio::test]
async fn a_tenant_trains_in_its_queue_with_its_own_data() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let start = brought_run(dir);
    let store = format!("RINGRIFT_STORE={}/store", dir.display());
    let node = StoreNode::start(dir, "head", &store, "--archive-tenants speech").await;
    node.run("queues set vision").await;
    node.run("queues set speech").await;
    let token = node.run("token create anna --role submit --queue vision").await;
    let tenant = async |words: &str| {
        let mut command = Command::new(Binaries::locate(None).unwrap().cli());
        command.args(["--agent", &node.http, "--token", &token]).args(words.split_whitespace());
        command.env("RINGRIFT_QUEUE", "vision").output().await.unwrap()
    };
    node.run("data quota vision --mib 1").await;
    for (more, cause) in [
        ("", "the quota of the queue vision"),
        ("--queue speech", "may use the queue vision only"),
        ("archive=true", "--archive-tenants"),
        ("window.positions_min=0", "positions_min"),
        (&format!("candidate=blake3:{}", "1".repeat(64)), "is not known"),
    ] {
        let said = refusal(&tenant(&format!("{start} {more}")).await);
        assert!(said.contains(cause), "{more}: {said}");
    }
    assert_eq!(json(&typed(&node.http, "data ls --all --json").await)["count"], 0, "no upload");

    node.run("data quota vision --mib 100").await;
    fs::write(dir.join("secret"), "of another team").unwrap();
    let foreign = node.run(&format!("data put {}/secret", dir.display())).await;
    node.run(&format!("{start} --id other --queue speech --generations 1")).await;
    for _ in 0..2 {
        let started = tenant(&format!("{start} --json")).await;
        assert_eq!(json(&started)["queue"], "vision");
    }
    node.shows("ls --children", "t.g3.play").await;
    let file = format!("-f {}/t.json --id u", dir.display());
    for (words, cause) in [
        (format!("training start {file} --model {foreign}"), "is not known"),
        (format!("training start {file} --fork other"), "must be a Training of the queue vision"),
        (format!("training enter t {foreign}"), "is not known"),
        (format!("training update t play.env.DATA=ringrift-data:{foreign}"), "is not known"),
        ("training update t archive=true".to_owned(), "--archive-tenants"),
        ("training pause other".to_owned(), "has no other"),
        ("training forget other".to_owned(), "has no other"),
    ] {
        let said = refusal(&tenant(&words).await);
        assert!(said.contains(cause), "{words}: {said}");
    }
    for words in [
        "training model t --shards".to_owned(),
        format!("training export t {}/out", dir.display()),
        "training drop-games t g2 --shard 0".to_owned(),
        format!("training export t {}/out", dir.display()),
        "training start --fork t --id fork".to_owned(),
        "training update t games=3".to_owned(),
        "training pause t".to_owned(),
        "training forget t".to_owned(),
    ] {
        let output = tenant(&words).await;
        assert!(output.status.success(), "{words}: {output:?}");
    }
    assert_eq!(
        ["shards", "dropped"].map(|it| entries(&dir.join("out/g00002").join(it)).len()),
        [1, 1]
    );
    let mixed = tenant(&format!("training export fork {}/out", dir.display())).await;
    assert!(refusal(&mixed).contains("the export of another Training"));
    let beyond = tenant(&format!("training export fork {}/far --from g50", dir.display())).await;
    assert!(refusal(&beyond).contains("has only reached"));
}

/// A backup file leaves out the manifests that follow from changes, which a cluster otherwise forgets after ten minutes.
#[tokio::test]
async fn a_forgotten_manifest_is_read_through_any_agent_and_by_a_task() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let spec = json!({
        "generations": 24, "lag": 0,
        "initial": { "program": { "argv": ["sh", "-c", r#"echo 0 > "$RINGRIFT_OUT""#] } },
        "generation": { "games": 2, "games_per_shard": 1 },
        "window": { "positions_min": 400, "positions_max": 400 },
        "play": { "argv": ["sh", "-c", r#"echo $RINGRIFT_SEED > "$RINGRIFT_OUT"; echo '{"positions": 10}'"#] },
        "train": { "argv": ["sh", "-c", r#"echo $RINGRIFT_SEED > "$RINGRIFT_OUT""#] },
    });
    fs::write(dir.join("t.json"), json!({ "training_id": "t", "spec": spec }).to_string()).unwrap();
    let old = StoreNode::start(dir, "old", "", "").await;
    old.run(&format!("training start -f {}/t.json", dir.display())).await;
    old.shows("training show t", "is complete").await;
    let mut manifests = Vec::new();
    for number in 1..=7 {
        let model = json(&typed(&old.http, &format!("training model t g{number} --json")).await);
        let digest = model["manifest"].as_str().unwrap().to_owned();
        let shards = format!("training model t g{number} --shards");
        manifests.push((digest, old.run(&shards).await, shards));
    }
    let file = dir.join("backup").display().to_string();
    old.run(&format!("cluster backup {file}")).await;
    old.vanish().await;

    let restored = restore(&["--node-id", "leader", "--from", &file], &dir.join("leader")).await;
    assert!(restored.status.success(), "{restored:?}");
    let leader = StoreNode::start(dir, "leader", "", "").await;
    let client =
        StoreNode::start(dir, "client", "", &format!("--client --join {}", leader.http)).await;
    let catalog = leader.run("data ls --all --json").await;
    manifests.retain(|(digest, ..)| !catalog.contains(digest));
    let read_through = async |node: &StoreNode, (_, text, shards): (String, String, String)| {
        assert_eq!(node.run(&shards).await, text);
    };
    // The only other node gets the second copy of a manifest that it is fetching.
    read_through(&client, manifests.remove(0)).await;
    let follower = StoreNode::start(dir, "follower", "", &format!("--join {}", leader.http)).await;
    read_through(&follower, manifests.remove(0)).await;
    read_through(&leader, manifests.remove(0)).await;

    let (digest, text, _) = manifests.remove(0);
    let printed = follower.run(&format!("submit --wait -- cat ringrift-data:{digest}")).await;
    assert!(printed.contains(&text), "{printed}");
}
