//! Programs that run wild on a node with a small disk. Each is contained, `why` tells its cause, and the node goes on.

use ringrift_harness::agents::{Binaries, Cluster, SECRET};
use tokio::process::Command;

use super::{AGREE_LIMIT, SmallDisk};

/// A name, flags of `submit`, a script, and words that `get` must say. After a failure, `why` and `logs` must say them too.
const CASES: &[[&str; 4]] = &[
    // It doubles 13 times and no more, so it cannot take the machine with it if the supervisor fails.
    [
        "forks",
        "",
        "f() { [ $1 = 13 ] || { f $(($1 + 1)) & f $(($1 + 1)); }; read -r x <pipe; }; mkfifo pipe; f 0",
        "because it had",
    ],
    [
        "hog",
        "--memory-mib 50",
        "x=$(head -c 300000000 /dev/zero | tr '\\0' x); sleep 600",
        "more than its task reserves",
    ],
    ["flood", "", "yes | head -c 1000000000; echo after the flood; exit 3", "after the flood"],
    ["deaf", "--timeout 1s", "trap '' TERM; sleep 600", "did not end within 1.0 s"],
    ["escape", "", "setsid sh -c 'setsid sleep 600 &'; exit 5", "exited with code 5"],
    ["zombies", "", "for i in $(seq 200); do sleep 0.2 & done; exec sleep 1", "status     done"],
    ["junk", "", "printf '{\"a\": \\377\\000['", "output_tail"],
    ["filler", "", "head -c 500000000 /dev/zero > big", "No space left on device"],
    ["tame", "", "echo the node goes on", "the node goes on"],
];

/// Processes with this variable.
fn marked(mark: &str) -> usize {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let environments = processes.filter_map(|it| std::fs::read(it.path().join("environ")).ok());
    environments.filter(|it| String::from_utf8_lossy(it).contains(mark)).count()
}

#[tokio::test]
async fn programs_that_run_wild_are_contained_and_their_causes_told() {
    let dir = tempfile::tempdir().unwrap();
    let disk = SmallDisk::mount(dir.path().join("agent-1"));
    let mut cluster = Cluster::start(Binaries::locate(None).unwrap(), dir.path(), 1, 1).unwrap();
    cluster.wait_until_agreed(1, AGREE_LIMIT).await.unwrap();
    let ringrift = async |words: String, last: &[&str]| {
        let mut command = Command::new(cluster.binaries.cli());
        command.args(["--agent", &cluster.agents[0].http, "--token", SECRET]).kill_on_drop(true);
        let output = command.args(words.split_whitespace()).args(last).output();
        let output = tokio::time::timeout(6 * AGREE_LIMIT, output).await.unwrap().unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    let mark = format!("WILD={}", disk.path.display());
    for [run, flags, script, expected] in CASES {
        let submit =
            format!("submit --json --wait --scratch --run-id {run} --env {mark} {flags} -- sh -c");
        // After a full disk, the agent needs a moment to see that there is room again.
        let accepted = tokio::time::timeout(7 * AGREE_LIMIT, async {
            while ringrift(submit.clone(), &[script]).await.contains("STORAGE_FULL") {}
        });
        accepted.await.unwrap();
        let task = ringrift(format!("get {run}/0"), &[]).await;
        assert!(task.contains(expected), "{task}");
        if task.contains("failed") {
            for command in ["why", "logs --tail 1"] {
                let said = ringrift(format!("{command} {run}/0"), &[]).await;
                println!("{command}: {said}");
                assert!(said.contains(expected), "{command} {run}/0: {said}");
            }
        }
        assert_eq!(marked(&mark), 0, "{run} has left processes");
    }
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
