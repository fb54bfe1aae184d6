//! An uploaded task and a Python Training, which each version resumes from the other's checkpoints.

use std::fs;

use ringrift_harness::agents::wait_for;

use super::user::{ROUND_LIMIT, ROUNDS, User};

/// Notes each round that it sees. A start without the checkpoint would know only the latest.
const TASK: &str = r#"
seen=$RINGRIFT_CHECKPOINT/seen
until [ "$round" = "$2" ]; do
    for file in "$1"/round-*; do round=${file##*-}; done
    grep -qsx "$round" "$seen" || echo "$round" >>"$seen"
    [ -e "$1/task-$round" ] || { ringrift checkpoint --json | grep -q '"stored"' && touch "$1/task-$round"; }
    sleep 0.1
done
xargs <"$seen" >rounds"#;

/// Makes the trainer wait for its round after the checkpoint of its first part.
const HOLD: &str = r#"
        if part.index == 1:
            open(f"DIRECTORY/trainer-{step.generation}", "w").close()
            while not os.path.exists(f"DIRECTORY/round-{step.generation}"):
                time.sleep(0.1)"#;

pub(super) async fn begin(user: &User) {
    let dir = user.dir.to_str().unwrap();
    let project = user.dir.join("project");
    fs::create_dir(&project).unwrap();
    fs::write(project.join("task.sh"), TASK).unwrap();
    user.ok(&format!(
        "submit --run-id long --upload project --output rounds -- sh task.sh {dir} {ROUNDS}"
    ))
    .await;
    fs::remove_file(project.join("task.sh")).unwrap();

    let released = fs::read_to_string(user.dir.join("clients/python/tests/scripts/heap/loop.py"));
    let parts = "for part in step.parts(3, seconds=0):";
    let released = released.unwrap();
    assert!(released.contains(parts), "the release has another trainer");
    let held = released.replace(parts, &format!("{parts}{}", HOLD.replace("DIRECTORY", dir)));
    fs::write(project.join("loop.py"), format!("import time\n{held}")).unwrap();
    start_training(user, "heap").await;
    check_round(user, 1).await;
}

/// Checks that the trainer has resumed, and waits until it and the task have their next checkpoints.
pub(super) async fn check_round(user: &User, round: u8) {
    user.models("heap", round).await;
    if round > 1 {
        let log = user.ok(&format!("logs heap.g{round}.train")).await;
        assert!(log.contains("after part 1"), "round {round}: {log}");
    }
    for name in [format!("task-{round}"), format!("trainer-{}", ROUNDS.min(round + 1))] {
        let exists = || async { Ok(user.dir.join(&name).exists().then_some(())) };
        wait_for(&name, ROUND_LIMIT, exists).await.unwrap();
    }
}

/// Checks that the task has seen these rounds. Returns the models of the Training.
pub(super) async fn finish(user: &User, rounds: &str) -> Vec<String> {
    user.ok("wait long").await;
    user.ok("outputs long outputs").await;
    assert_eq!(fs::read_to_string(user.dir.join("outputs/0/rounds")).unwrap().trim(), rounds);
    fs::remove_dir_all(user.dir.join("outputs")).unwrap();
    user.models("heap", ROUNDS).await
}

pub(super) async fn undisturbed_models(user: &User) -> Vec<String> {
    start_training(user, "calm").await;
    user.models("calm", ROUNDS).await
}

async fn start_training(user: &User, id: &str) {
    user.ok(&format!("training start --id {id} --seed 1 --generations {ROUNDS} project/loop.py"))
        .await;
}
