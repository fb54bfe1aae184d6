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
