//! GPUs are found by a process of its own. A library built from `gpus/nvml.c` stands in for the driver.
//!
//! `RINGRIFT_REAL_GPU=1` asks the real driver too, where there is a GPU.
#![expect(clippy::unwrap_used, reason = "a test says what failed by failing")]

mod usage;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use ringrift_client::Client;
use ringrift_core::queue::resources::Gpu;
use ringrift_hardware::gpus::Found;
use ringrift_wire::tenancy::{Capacity, Nodes};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::launcher::{AGENT, launch};

const TIMEOUT: Duration = Duration::from_secs(60);

fn probe() -> Command {
    let mut probe = Command::new(AGENT);
    probe.arg("probe");
    probe
}

fn found(probe: &mut Command) -> Found {
    let output = probe.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn gpu(id: &str, model: &str, memory_mib: u32) -> Gpu {
    Gpu { id: id.to_owned(), model: model.to_owned(), memory_mib, group: 0 }
}

fn build_driver(folder: &Path) {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/agent/gpus/nvml.c");
    let library = folder.join("libnvidia-ml.so.1");
    let built =
        Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(library).arg(source).status();
    assert!(built.unwrap().success());
}

#[test]
fn a_probe_finds_the_cards_that_work_and_names_the_others() {
    let dir = tempfile::tempdir().unwrap();
    build_driver(dir.path());
    let cards = dir.path().join("cards");
    let text = "00000000:3B:00.0 GPU-b 143771 ok NVIDIA H200
00000000:1A:00.0 GPU-a 24576 ok NVIDIA GeForce RTX 4090
00000000:5E:00.0 GPU-c 81920 lost NVIDIA H100
00000000:6E:00.0 GPU-f 81920 linked NVIDIA H100
00000000:6F:00.0 GPU-g 81920 sick NVIDIA H100
00000000:7E:00.0 GPU-h 81920 linked NVIDIA H100
00000000:86:00.0 GPU-d 81920 denied NVIDIA H100
00000000:AF:00.0 GPU-e 81920 divided NVIDIA A100
";
    std::fs::write(&cards, text).unwrap();
    let driver =
        |cards: &Path| found(probe().env("LD_LIBRARY_PATH", dir.path()).env("FAKE_CARDS", cards));
    let Found { gpus, faults, busy_percent, .. } = driver(&cards);
    assert_eq!(busy_percent.get(&gpus[0].id), Some(&3));
    let expected = [
        gpu("GPU-a", "NVIDIA GeForce RTX 4090", 24_576),
        gpu("GPU-b", "NVIDIA H200", 143_771),
        Gpu { group: 3, ..gpu("GPU-f", "NVIDIA H100", 81_920) },
        Gpu { group: 3, ..gpu("GPU-h", "NVIDIA H100", 81_920) },
        gpu("MIG-0", "NVIDIA A100", 40_960),
        gpu("MIG-1", "NVIDIA A100", 40_960),
    ];
    assert_eq!(gpus, expected);
    let [lost, sick] = &faults[..] else { panic!("{faults:?}") };
    assert!(lost.starts_with("GPU 2: ") && lost.contains("fell off"), "{lost}");
    assert_eq!(sick, "GPU-g (NVIDIA H100): it needs a reset: nvidia-smi --gpu-reset");
    std::fs::write(&cards, "0:1 GPU-a 1 worn A\n0:2 GPU-b 1 flipped B\n0:3 GPU-c 1 healed C\n")
        .unwrap();
    let Found { gpus, faults, .. } = driver(&cards);
    assert_eq!(gpus, [gpu("GPU-c", "C", 1)]);
    assert!(
        faults[0].contains("to be replaced") && faults[1].contains("errors of its memory"),
        "{faults:?}"
    );
    std::fs::write(&cards, "00000000:3B:00.0 GPU-b 143771 crashes NVIDIA H200\n").unwrap();
    let Found { faults, has_driver_failed, .. } = driver(&cards);
    assert_eq!(faults, ["the library of NVIDIA's driver crashed with signal 6"]);
    assert!(has_driver_failed);
    // The library is there, and the driver is not.
    assert_eq!(driver(Path::new("/nonexistent")).faults, [""; 0]);
}

#[test]
fn without_the_library_nvidia_smi_is_asked() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("libnvidia-ml.so.1"), "no library").unwrap();
    let program = dir.path().join("nvidia-smi");
    let script = "#!/bin/sh
[ \"$1\" = --query-gpu=pci.bus_id,uuid,memory.total,name ] || exit 6
echo '00000000:3B:00.0, GPU-b, 143771, NVIDIA H200'
echo '00000000:1A:00.0, GPU-a, 24576, NVIDIA GeForce RTX 4090'
";
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
    let mut probe = probe();
    let Found { gpus, faults, .. } =
        found(probe.env("LD_LIBRARY_PATH", dir.path()).env("PATH", dir.path()));
    let said = String::from_utf8(probe.output().unwrap().stderr).unwrap();
    assert!(said.starts_with("cannot use NVIDIA's library ("), "{said}");
    let expected =
        [gpu("GPU-a", "NVIDIA GeForce RTX 4090", 24_576), gpu("GPU-b", "NVIDIA H200", 143_771)];
    assert_eq!((&gpus[..], &faults[..]), (&expected[..], &[][..]));
}

#[test]
fn shared_memory_is_counted_once() {
    let dir = tempfile::tempdir().unwrap();
    build_driver(dir.path());
    let cards = "0:1 GPU-a 0 ok NVIDIA GB10\n0:2 GPU-b 20000 divided A100 MIG 1c.2g.10gb\n";
    std::fs::write(dir.path().join("cards"), cards).unwrap();
    let gpus = found(probe().current_dir(&dir).env("LD_LIBRARY_PATH", dir.path())).gpus;
    let memory: Vec<u64> = gpus.iter().map(|gpu| gpu.memory_mib.into()).collect();
    assert_eq!(memory, [rustix::system::sysinfo().totalram >> 20, 5_000, 5_000]);
}

#[test]
fn a_driver_that_cannot_be_asked_is_a_fault_with_its_cause() {
    let dir = tempfile::tempdir().unwrap();
    let says = |cause: &str| {
        let mut probe = probe();
        probe.arg("--expect=1").current_dir(&dir).env("LD_LIBRARY_PATH", dir.path());
        let Found { gpus, faults, .. } = found(probe.env("PATH", dir.path()));
        assert!(gpus.is_empty() && faults.concat().contains(cause), "{cause}: {faults:?}");
    };
    build_driver(dir.path());
    says("this pod finds 0 of its 1 GPUs: NVIDIA's kernel module is not loaded");
    for (state, cause) in [("mismatch", "mismatch"), ("denied", "permission")] {
        std::fs::write(dir.path().join("cards"), format!("0:1 GPU-a 1 {state} A\n")).unwrap();
        says(cause);
    }
    std::fs::write(dir.path().join("libnvidia-ml.so.1"), "no library").unwrap();
    says("cannot use NVIDIA's library");
    std::os::unix::fs::symlink("/bin/false", dir.path().join("nvidia-smi")).unwrap();
    says("nvidia-smi ended with exit status: 1");
}

#[test]
fn the_driver_of_this_machine_is_asked_without_harm() {
    let Found { gpus, faults, .. } = found(&mut probe());
    if std::env::var_os("RINGRIFT_REAL_GPU").is_some() {
        assert!(
            !gpus.is_empty() && gpus.iter().all(|gpu| gpu.memory_mib > 0),
            "{gpus:?} {faults:?}"
        );
    }
}

/// An agent whose driver reads the file `cards` in this folder.
fn agent_with_driver(folder: &Path) -> tokio::process::Command {
    build_driver(folder);
    let mut agent = tokio::process::Command::new(AGENT);
    agent.args(["--insecure-no-token", "--disk-limit", "100"]);
    agent.current_dir(folder).env("LD_LIBRARY_PATH", folder);
    agent
}

/// The runners of a pool always have `--gpus`.
#[tokio::test]
async fn cards_that_break_under_a_running_agent_are_taken_out_down_to_the_last_one() {
    let dir = tempfile::tempdir().unwrap();
    let cards = |[a, b]: [&str; 2]| {
        std::fs::write(dir.path().join("new"), format!("0:1 GPU-a 1 {a} A\n0:2 GPU-b 1 {b} B\n"))
            .unwrap();
        std::fs::rename(dir.path().join("new"), dir.path().join("cards")).unwrap();
    };
    cards(["ok", "ok"]);
    let (_agent, address) =
        launch(agent_with_driver(dir.path()).args(["--gpus", "2"]), &dir.path().join("data")).await;
    let client = Client::new(&[address], None, TIMEOUT).unwrap();
    let offers = async |ids: &[&str], faults: usize| {
        let is_right = |it: &Capacity| {
            usize::from(it.gpu_devices) == ids.len()
                && it.gpus.iter().map(|gpu| &gpu.id).eq(ids)
                && it.gpu_faults.len() == faults
        };
        let seen = async {
            while !client
                .get::<Nodes>("/nodes")
                .await
                .is_ok_and(|it| it.nodes.iter().any(|node| is_right(&node.capacity)))
            {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        let seen = tokio::time::timeout(TIMEOUT, seen).await;
        assert!(seen.is_ok(), "{ids:?}: {:?}", client.get::<Nodes>("/nodes").await);
    };
    offers(&["GPU-a", "GPU-b"], 0).await;
    for (states, left) in [(["sick", "ok"], &["GPU-b"][..]), (["sick", "lost"], &[])] {
        cards(states);
        // The agent asks the driver after a task with a GPU has failed.
        let fails = json!({ "work_type": "process", "config": { "argv": ["false"] }, "resources": { "gpus": 1 }, "max_attempts": 1 });
        client.post::<_, Value>("/work/add", &fails).await.unwrap();
        offers(left, 2 - left.len()).await;
    }
}

#[tokio::test]
async fn an_agent_gets_ready_while_its_driver_hangs() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("cards"), "00000000:3B:00.0 GPU-b 143771 hangs NVIDIA H200\n")
        .unwrap();
    let (mut agent, _) =
        launch(agent_with_driver(dir.path()).stderr(Stdio::piped()), &dir.path().join("data"))
            .await;
    let mut log = BufReader::new(agent.stderr.take().unwrap()).lines();
    let story = async {
        let mut line = String::new();
        while !line.contains("ready:") {
            line = log.next_line().await.unwrap().unwrap();
        }
        assert!(line.contains("maybe GPUs, whose driver has not replied yet"), "{line}");
        kill_process(Pid::from_raw(agent.id().unwrap().cast_signed()).unwrap(), Signal::TERM)
            .unwrap();
        assert!(agent.wait().await.unwrap().success());
    };
    tokio::time::timeout(TIMEOUT, story).await.unwrap();
}

#[tokio::test]
async fn a_node_with_one_cpu_runs_a_task_on_each_gpu() {
    let dir = tempfile::tempdir().unwrap();
    build_driver(dir.path());
    std::fs::write(dir.path().join("cards"), "0:1 GPU-a 1 ok A\n0:2 GPU-b 1 ok B\n").unwrap();
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let (_, cpus) = status.split_once("Cpus_allowed_list:\t").unwrap();
    let mut agent = tokio::process::Command::new("taskset");
    agent.args(["-c", cpus.split(['-', ',', '\n']).next().unwrap(), AGENT]);
    agent.args(["--insecure-no-token", "--disk-limit", "100"]);
    agent.current_dir(&dir).env("LD_LIBRARY_PATH", dir.path());
    let (_agent, address) = launch(&mut agent, &dir.path().join("data")).await;
    let client = Client::new(&[address], None, TIMEOUT).unwrap();
    let argv = ["sh", "-c", "touch began-$RINGRIFT_INDEX; exec sleep 600"];
    let job =
        json!({ "argv": argv, "cwd": dir.path(), "completions": 2, "resources": { "gpus": 1 } });
    let run = json!({ "run_id": "r", "spec": { "job": job } });
    let begun = async {
        while client.post::<_, Value>("/runs", &run).await.is_err()
            || !["began-0", "began-1"].iter().all(|name| dir.path().join(name).exists())
        {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    assert!(tokio::time::timeout(TIMEOUT, begun).await.is_ok(), "{:?}", client.run("r").await);
}
