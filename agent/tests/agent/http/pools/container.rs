//! A runner as a process of its own, with the environment and the memory limit of a container.

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use super::*;

struct Container {
    agent: Running,
    volume: TempDir,
    program: std::path::PathBuf,
}

impl Container {
    async fn new() -> Self {
        let (agent, _, token) = voter().await;
        let volume = TempDir::new().unwrap();
        std::fs::write(volume.path().join("token"), token).unwrap();
        Self { agent, volume, program: env!("CARGO_BIN_EXE_ringrift-agent").into() }
    }

    fn start(&self) -> Child {
        self.command().spawn().unwrap()
    }

    fn command(&self) -> Command {
        let authority = Trust::new(Secrets::parse(SECRET).unwrap(), &[]).unwrap().pins()[0];
        let line = format!(
            "runner serve --pool lab:gpu --pod pod-1 --agents {} --authority {authority} --token-file token --data-dir . \
             --slots 2 --memory-limit-mib 400",
            self.agent.address
        );
        let mut command = Command::new(&self.program);
        command.env_clear().envs([("PATH", "/usr/local/bin:/usr/bin:/bin"), ("HOME", "/")]);
        command.args(line.split(' ')).current_dir(&self.volume).kill_on_drop(true);
        command
    }

    /// Submits a task that holds this memory, and appends a line to a file with the name of its run at each start.
    async fn submit_hog(&self, run: &str, mib: u32, attempts: u32) {
        let script = format!(
            "echo >>{run}; python3 -c 'import time; table = b\"x\" * ({mib} << 20); time.sleep(600)'"
        );
        let job = json!({ "argv": ["sh", "-c", script], "max_attempts": attempts, "retry_on": ["memory"] });
        self.agent
            .post("/runs", &json!({ "run_id": run, "pool": "lab:gpu", "spec": { "job": job } }))
            .await
            .ok();
    }

    /// Waits until the run has failed for lack of memory, and returns the starts of its task.
    async fn starts_until_failure(&self, run: &str) -> usize {
        until_run(&self.agent, run, |run| run["phase"] == "failed").await;
        let tasks = self.agent.get(&format!("/runs/{run}/tasks")).await.text;
        assert!(tasks.contains("out of memory"), "{tasks}");
        std::fs::read(self.volume.path().join(run)).unwrap().len()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_has_a_user_name_and_a_home() {
    let pod = Container::new().await;
    let mut runner = pod.start();
    let script = r#"[ -n "$USER" ] && [ "$USER" = "$LOGNAME" ] && [ ~ != / ] && mkdir ~/.cache"#;
    submit(&pod.agent, "user", "lab:gpu", script).await;
    let run = until_run(&pod.agent, "user", |run| run["phase"] != "active").await;
    assert!(pod.volume.path().join("home/.cache").is_dir(), "{run}");
    runner.kill().await.unwrap();
    pod.agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_asks_for_the_image_of_a_runner_until_its_run_has_it() {
    let pod = Container::new().await;
    let node = "pool:lab:gpu:pod-1";
    let mut runner = pod.start();
    submit(&pod.agent, "r", "lab:gpu", "true").await;
    let asked = || async {
        pod.agent.get("/pools").await.ok()["pools"]["lab:gpu"].get("without_image").cloned()
    };
    assert_eq!(until("the leader asks", asked).await, json!([node]));
    pod.agent.put("/pools/images", &json!({ "images": { node: "x@sha256:ab" } })).await.ok();
    let own = &pod.agent.get("/runs/r/provenance").await.ok()["environments"][0];
    assert_eq!(
        json!([own["nodes"], own["image"], asked().await]),
        json!([[node], "x@sha256:ab", null])
    );
    runner.kill().await.unwrap();
    pod.agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_fills_its_pod_uses_its_attempts_and_spares_its_neighbour() {
    let pod = Container::new().await;
    let mut runner = pod.start();
    submit(&pod.agent, "small", "lab:gpu", "until [ -e over ]; do sleep 0.1; done").await;
    until_run(&pod.agent, "small", |run| run["running"] == 1).await;
    pod.submit_hog("hog", 450, 2).await;
    assert_eq!(pod.starts_until_failure("hog").await, 2);
    std::fs::write(pod.volume.path().join("over"), "").unwrap();
    until_run(&pod.agent, "small", |run| run["phase"] == "succeeded").await;
    runner.kill().await.unwrap();
    pod.agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_takes_its_runner_along_runs_once() {
    for loses_claim in [false, true] {
        let pod = Container::new().await;
        let mut runner = pod.start();
        // The second slot is taken, so no claim of the killed runner waits at the leader.
        submit(&pod.agent, "small", "lab:gpu", "sleep 600").await;
        until_run(&pod.agent, "small", |run| run["running"] == 1).await;
        pod.submit_hog("hog", 220, 1).await;
        let file = pod.volume.path().join("spool/suspect.json");
        let note: Value = until("the pod is nearly full", || async {
            serde_json::from_slice(&std::fs::read(&file).ok()?).ok()
        })
        .await;
        runner.kill().await.unwrap();
        if loses_claim {
            let claim =
                json!({ "work_id": format!("w{}", note["work_id"]), "token": note["token"] });
            pod.agent.post("/work/release", &claim).await.ok();
        }
        runner = pod.start();
        assert_eq!(pod.starts_until_failure("hog").await, 1);
        assert_eq!(pod.agent.get("/runs/small").await.ok()["phase"], "active");
        runner.kill().await.unwrap();
        pod.agent.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_gpus_are_a_fault_of_the_pool_unless_they_are_assumed() {
    for (cards, flags, offered, field) in [
        ("", "--gpus=2", 0, Some("gpu_faults")),
        ("0:1 GPU-a 81920 ok H100\n", "--gpus=2", 1, Some("partial_gpu_faults")),
        ("", "--gpus=2 --assume-gpus", 2, None),
    ] {
        let pod = Container::new().await;
        let volume = pod.volume.path();
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).arg(volume.join("libnvidia-ml.so.1"));
        compiler.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/agent/gpus/nvml.c"));
        assert!(compiler.status().await.unwrap().success());
        std::fs::write(volume.join("cards"), cards).unwrap();
        let mut runner =
            pod.command().args(flags.split(' ')).env("LD_LIBRARY_PATH", volume).spawn().unwrap();
        let node = until("the runner offers its GPUs", || async {
            pod.agent.get(&format!("/nodes?node_id={NODE}")).await.ok()["nodes"].get(0).cloned()
        })
        .await;
        assert_eq!(node["capacity"]["gpu_devices"], offered, "{node}");
        let load = pod.agent.get("/pools").await.ok()["pools"]["lab:gpu"].take();
        for name in ["gpu_faults", "partial_gpu_faults"] {
            let is_named =
                load[name][NODE].to_string().contains(&format!("{offered} of its 2 GPUs"));
            assert_eq!(is_named, field == Some(name), "{load}");
        }
        runner.kill().await.unwrap();
        pod.agent.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_stores_outputs_sets_up_an_upload_and_declines_a_broken_one() {
    let pod = Container::new().await;
    let mut runner = pod.start();
    let run = async |id: &str, job: Value| {
        pod.agent
            .post("/runs", &json!({ "run_id": id, "pool": "lab:gpu", "spec": { "job": job } }))
            .await
            .ok();
        until_run(&pod.agent, id, |run| run["phase"] != "active").await
    };
    run("write", json!({ "argv": ["sh", "-c", "echo code >source"], "output": ["source"] })).await;
    let outputs = pod.agent.get("/runs/write/outputs").await.ok();
    let job = |setup: &str| json!({ "argv": ["grep", "code", "built"], "upload": outputs["outputs"][0]["digest"], "setup": setup });
    let built = run("built", job("cp source built")).await;
    assert_eq!(built["phase"], "succeeded", "{built}");
    let broken = run("broken", job("echo no compiler; false")).await;
    let message = broken["message"].as_str().unwrap();
    assert!(message.starts_with("no node can") && message.ends_with("no compiler"), "{message}");
    runner.kill().await.unwrap();
    pod.agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_and_a_log_outlive_a_pod_that_has_only_the_agent() {
    let mut pod = Container::new().await;
    let alone = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let program = alone.path().join("ringrift-agent");
    std::fs::hard_link(&pod.program, &program).unwrap();
    pod.program = program;
    let script = r#"cat "$RINGRIFT_CHECKPOINT/state" && exit
        echo saved >"$RINGRIFT_CHECKPOINT/state"
        until ringrift checkpoint --json | grep stored; do sleep 0.2; done; exit 1"#;
    submit(&pod.agent, "long", "lab:gpu", script).await;
    for (phase, output) in
        [("failed", r#"{"status":"stored","copies":1,"#), ("succeeded", "output]\nsaved\n")]
    {
        let mut runner = pod.start();
        until_run(&pod.agent, "long", |run| run["phase"] == phase).await;
        // A claim of a killed runner would stay at the leader.
        let pid = Pid::from_raw(runner.id().unwrap().try_into().unwrap()).unwrap();
        kill_process(pid, Signal::TERM).unwrap();
        runner.wait().await.unwrap();
        let log = pod.agent.get("/work/long/logs").await.text;
        assert!(log.contains(output), "{log}");
        pod.agent.post("/runs/long/retry", &json!({})).await.ok();
    }
    pod.agent.stop().await;
}
