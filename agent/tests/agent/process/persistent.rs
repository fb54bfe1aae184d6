//! Programs that take one task after the other.

use std::sync::Arc;

use ringrift_wire::warm::TrainingPart;
use ringrift_worker::process::{Attempt, Ending, Residency, StreamKey};
use serde_json::Value;

use super::{Bench, Duration, is_there, to_the_end, wait_until};

/// Prints something for each task, and replies with its own process number.
const SERVES: &str = r#"
while read -r task; do
  id=${task#*:\"} id=${id%%\"*}
  echo "at $id"
  echo "{\"id\": \"$id\", \"result\": $$}"
done"#;

impl Bench {
    /// A task for a persistent program.
    pub(super) fn task(&self, id: &str, script: &str) -> Attempt {
        Attempt {
            cwd: Some(self.root.path().to_str().unwrap().to_owned()),
            stdin: format!("{{\"id\":\"{id}\"}}\n").into_bytes(),
            reply: Some(format!("{{\"id\":\"{id}\"").into_bytes()),
            log: self.at(&format!("{id}.log")),
            ..self.shell(script)
        }
    }
}

/// The result of a task that is done.
async fn done(attempt: &Attempt) -> Value {
    match to_the_end(attempt).await.ending {
        Ending::Done { result } => result.rounded(),
        other => panic!("{other:?}"),
    }
}

fn on_gpu(mut attempt: Attempt, gpus: &str) -> Attempt {
    Arc::make_mut(&mut attempt.env).insert("CUDA_VISIBLE_DEVICES".to_owned(), gpus.to_owned());
    attempt
}

#[tokio::test]
async fn one_program_does_many_tasks_and_each_has_its_output() {
    let bench = Bench::new();
    let first = done(&bench.task("w1", SERVES)).await;
    for number in 2..100 {
        let id = format!("w{number}");
        assert_eq!(done(&bench.task(&id, SERVES)).await, first, "the same process");
        let log = std::fs::read_to_string(bench.at(&format!("{id}.log"))).unwrap();
        assert_eq!(log, format!("at {id}\n"));
    }
    assert_ne!(done(&on_gpu(bench.task("w1", SERVES), "GPU-a")).await, first, "other variables");
}

#[tokio::test]
async fn errors_of_several_chunks_before_a_reply_belong_to_its_task() {
    let bench = Bench::new();
    let script = SERVES.replace("echo \"at $id\"", "printf %60000s >&2");
    for number in 0..50 {
        done(&bench.task(&format!("w{number}"), &script)).await;
        assert_eq!(std::fs::read(bench.at(&format!("w{number}.log"))).unwrap().len(), 60_000);
    }
}

#[tokio::test]
async fn a_program_that_dies_or_hangs_takes_one_task_with_it() {
    let bench = Bench::new();
    let hangs = "read -r task; sleep 600";
    let late = Attempt { timeout: Duration::from_millis(300), ..bench.task("w2", hangs) };
    let finished = to_the_end(&late).await;
    assert!(finished.is_gone && matches!(finished.ending, Ending::TimedOut { .. }), "{finished:?}");
    let failed = to_the_end(&bench.task("w3", "read -r task; echo no memory >&2; exit 3")).await;
    assert_eq!(failed.error(), "the program exited with code 3; no memory");
    let says =
        r#"read -r task; echo '{"id":"w4","error":"no such opening","retry":false}'; read -r next"#;
    let refused = to_the_end(&bench.task("w4", says)).await;
    let expected = Ending::Failed { error: "no such opening".to_owned(), retry: false };
    assert_eq!((refused.error(), refused.ending), ("no such opening".to_owned(), expected));
}

/// A reply to a task in a script.
fn reply(id: &str, rest: &str) -> String {
    format!(r#"echo '{{"id":"{id}",{rest}}}'; "#)
}

#[tokio::test]
async fn a_program_that_ends_without_a_reply_has_not_done_its_task() {
    let bench = Bench::new();
    let silent = to_the_end(&bench.task("w1", "read -r task; exit 0")).await;
    assert_eq!(silent.error(), "the program ended without a reply");
    // This one ends after its reply, before it reads the next task. Another program does that.
    let once =
        r#"read -r task; id=${task#*:\"} id=${id%%\"*}; echo "{\"id\": \"$id\", \"result\": $$}""#;
    let mut pids = std::collections::BTreeSet::new();
    for number in 0..20 {
        pids.insert(done(&bench.task(&format!("w{number}"), once)).await.to_string());
    }
    assert_eq!(pids.len(), 20);
}

#[tokio::test]
async fn a_long_reply_counts_although_the_supervisor_finds_its_program_dead() {
    let bench = Bench::new();
    let script = r#"read -r task; long=$(head -c 40000 /dev/zero | tr '\0' x); kill -STOP $PPID
        echo $$ $PPID > pids; echo "{\"id\":\"w1\",\"result\":\"$long\"}""#;
    let wake_supervisor = async {
        let pids = || std::fs::read_to_string(bench.at("pids")).unwrap_or_default();
        wait_until(|| pids().ends_with('\n')).await;
        let pids = pids();
        let (program, supervisor) = pids.trim().split_once(' ').unwrap();
        let stat = || std::fs::read_to_string(format!("/proc/{program}/stat")).unwrap();
        wait_until(|| stat().contains(") Z ")).await;
        let supervisor = rustix::process::Pid::from_raw(supervisor.parse().unwrap()).unwrap();
        rustix::process::kill_process(supervisor, rustix::process::Signal::CONT).unwrap();
    };
    let attempt = bench.task("w1", script);
    let (result, ()) = tokio::join!(done(&attempt), wake_supervisor);
    assert_eq!(result.as_str().map(str::len), Some(40_000));
}

#[tokio::test]
async fn the_next_program_of_a_supervisor_gets_no_task_of_the_one_before() {
    let bench = Bench::new();
    let dies = format!("read -r task; {}read -r task; exit 3", reply("w1", r#""result":1"#));
    assert_eq!(done(&bench.task("w1", &dies)).await, 1);
    let ended = to_the_end(&bench.task("w2", &dies)).await.ending;
    assert_eq!(ended, Ending::Exited { code: 3 });
    let pid = done(&bench.task("w3", SERVES)).await;
    assert_eq!(done(&bench.task("w4", SERVES)).await, pid);
}

#[tokio::test]
async fn a_program_dies_with_its_supervisor_during_a_later_task_too() {
    let bench = Bench::new();
    let script = r#"read -r task; echo "{\"id\":\"w1\",\"result\":[$$,$PPID]}"
        read -r task; kill -9 $PPID; sleep 600"#;
    let pids = done(&bench.task("w1", script)).await;
    let program = i32::try_from(pids[0].as_i64().unwrap()).unwrap();
    assert_eq!(to_the_end(&bench.task("w2", script)).await.ending, Ending::Lost);
    wait_until(|| !is_there(program)).await;
}

#[tokio::test]
async fn odd_output_is_neither_lost_nor_taken_for_the_next_reply() {
    let bench = Bench::new();
    let again = format!("{}{}", reply("w1", r#""result":1"#), reply("w1", r#""result":2"#));
    let serves =
        format!("read -r task; seq 2000; {again} read -r task; {}", reply("w2", r#""result":3"#));
    let script = format!(
        "{serves} read -r task; head -c 300000 /dev/zero | tr '\\0' x > long; {} read -r task",
        r#"echo "{\"id\":\"w3\",\"result\":\"$(cat long)\"}";"#
    );
    assert_eq!(done(&bench.task("w1", &script)).await, 1);
    let log = std::fs::read_to_string(bench.at("w1.log")).unwrap();
    assert!(log.starts_with("1\n2\n") && log.contains("\n2000\n"), "{} bytes", log.len());
    assert_eq!(done(&bench.task("w2", &script)).await, 3);
    let long = to_the_end(&bench.task("w3", &script)).await;
    assert!(long.error().starts_with("the result is longer"), "{}", long.error());
}

#[tokio::test]
async fn a_program_that_was_asked_to_end_gets_no_further_task() {
    let bench = Bench::new();
    let script = format!(
        "trap '{}exit 3' TERM; read -r task; touch runs; while :; do sleep 0.05; done",
        r#"echo "{\"id\":\"w1\"}"; sleep 1; "#
    );
    let runs = bench.at("runs");
    let stop = async {
        wait_until(|| runs.exists()).await;
        Duration::from_secs(5)
    };
    let stopped = super::run(&bench.task("w1", &script), super::never(), stop).await;
    assert_eq!(stopped.ending, Ending::Stopped);
    let next = Attempt { argv: bench.shell(&script).argv, ..bench.task("w1", &script) };
    let late = Attempt { timeout: Duration::from_millis(500), ..next };
    let ended = to_the_end(&late).await;
    assert!(matches!(ended.ending, Ending::TimedOut { .. }), "{ended:?}");
}

#[tokio::test]
async fn an_idle_program_leaves_its_gpu_to_the_next_task() {
    let bench = Bench::new();
    let idle = done(&on_gpu(bench.task("w1", SERVES), "GPU-a,GPU-b")).await;
    let pid = i32::try_from(idle.as_i64().unwrap()).unwrap();
    let other = to_the_end(&on_gpu(bench.shell("true"), "GPU-c")).await;
    assert_eq!((other.ending, is_there(pid)), (Ending::Exited { code: 0 }, true));
    let script = format!("test ! -e /proc/{pid}");
    let same = to_the_end(&on_gpu(bench.shell(&script), "GPU-b")).await;
    assert_eq!(same.ending, Ending::Exited { code: 0 }, "it ended before");
}

#[tokio::test]
async fn idle_programs_are_few_and_end_with_the_agent() {
    let bench = Bench::new();
    let mut pids = Vec::new();
    for number in 0..3 {
        let mut task = bench.task("w1", SERVES);
        Arc::make_mut(&mut task.env).insert("NUMBER".to_owned(), number.to_string());
        pids.push(i32::try_from(done(&task).await.as_i64().unwrap()).unwrap());
    }
    wait_until(|| !is_there(pids[0])).await;
    assert!(is_there(pids[1]) && is_there(pids[2]), "two are kept");
    drop(bench);
    wait_until(|| !is_there(pids[1]) && !is_there(pids[2])).await;
}

/// Lets a program of a Training do a task, and returns its process id.
async fn resident(bench: &Bench, role: &str, version: u32) -> i32 {
    let mut task = bench.task("w1", &format!("# {role} {version}{SERVES}"));
    task.residency = Some(Residency::of(part(role)));
    pid_of(&task).await
}

fn part(role: &str) -> TrainingPart {
    TrainingPart {
        role: role.to_owned(),
        programs_key: Some("key".to_owned()),
        ..Default::default()
    }
}

async fn pid_of(task: &Attempt) -> i32 {
    i32::try_from(done(task).await.as_i64().unwrap()).unwrap()
}

/// A task on a GPU. Its program differs from those of other roles and versions.
fn on_gpu_as(bench: &Bench, part: TrainingPart, version: u32) -> Attempt {
    let task = bench.task("w1", &format!("# {} {version}{SERVES}", part.role));
    Attempt { residency: Some(Residency::of(part)), ..on_gpu(task, "GPU-a") }
}

#[tokio::test]
async fn the_roles_of_a_training_stay_on_a_gpu_that_they_share() {
    for shares_gpus in [false, true] {
        let bench = Bench::new();
        let task =
            |role, version| on_gpu_as(&bench, TrainingPart { shares_gpus, ..part(role) }, version);
        let mut pids = Vec::new();
        for (role, version) in [("init", 0), ("play", 0), ("train", 0), ("match", 0), ("train", 1)]
        {
            pids.push(pid_of(&task(role, version)).await);
        }
        let alive = Vec::from_iter(pids.iter().copied().map(is_there));
        assert_eq!(alive, [false, shares_gpus, false, shares_gpus, true]);
        assert_eq!(pid_of(&task("play", 0)).await == pids[1], shares_gpus);

        let programs_key = Some("other".to_owned());
        let stranger = TrainingPart { programs_key, shares_gpus, ..part("train") };
        pid_of(&on_gpu_as(&bench, stranger, 2)).await;
        assert!(!pids.into_iter().any(is_there), "another Training needs the whole GPU");
    }
}

#[tokio::test]
async fn each_role_of_a_training_keeps_one_program_for_each_free_slot() {
    let bench = Bench::new();
    let mut pids = Vec::new();
    for (role, version) in [("match", 0), ("play", 0), ("play", 1), ("play", 2)] {
        pids.push(resident(&bench, role, version).await);
    }
    wait_until(|| !is_there(pids[1])).await;
    for (free, alive) in [(2, [true; 3]), (1, [true, false, true]), (0, [false; 3])] {
        bench.supervisors.yield_slots(free, None).await;
        assert_eq!([0, 2, 3].map(|at| is_there(pids[at])), alive, "{free} free slots");
    }
}

#[tokio::test]
async fn the_agent_sets_the_deadline_of_an_idle_program_of_a_training() {
    let bench = Bench::new();
    let ordinary = done(&bench.task("w1", SERVES)).await;
    let player = resident(&bench, "play", 0).await;
    assert_eq!(
        Vec::from_iter(bench.supervisors.renew_residents(Duration::from_secs(600))),
        ["key"]
    );
    assert_eq!(resident(&bench, "play", 0).await, player);
    let _keys = bench.supervisors.renew_residents(Duration::from_millis(1));
    wait_until(|| !is_there(player)).await;
    assert_eq!(done(&bench.task("w2", SERVES)).await, ordinary);
}

#[tokio::test]
async fn a_role_with_another_share_of_the_gpu_replaces_the_idle_program() {
    let bench = Bench::new();
    let with_share = |gpu_milli| {
        let residency = Some(Residency { gpu_milli, ..Residency::of(part("play")) });
        Attempt { residency, ..on_gpu(bench.task("w1", SERVES), "GPU-a") }
    };
    let player = done(&with_share(250)).await;
    assert_eq!(done(&with_share(250)).await, player);
    assert_ne!(done(&with_share(1_000)).await, player);
    assert!(!is_there(i32::try_from(player.as_i64().unwrap()).unwrap()));
}

/// Whether SIGSTOP has stopped a process.
fn is_paused(pid: i32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    stat.rsplit_once(") ").unwrap().1.starts_with('T')
}

/// The task of a streaming player on a GPU, whose engine has left the process group.
fn streaming(bench: &Bench) -> Attempt {
    let part = TrainingPart { streams: true, shares_gpus: true, ..part("play") };
    let task = bench.task("w1", &format!("setsid sleep 600 & echo $! >engine{SERVES}"));
    Attempt { residency: Some(Residency::of(part)), ..on_gpu(task, "GPU-a") }
}

fn stream_key() -> StreamKey {
    StreamKey { programs_key: "key".to_owned(), devices: Vec::new() }
}

#[tokio::test]
async fn a_streaming_player_is_paused_for_the_turn_of_another_role() {
    let bench = Bench::new();
    let player = pid_of(&streaming(&bench)).await;
    let engine = std::fs::read_to_string(bench.at("engine")).unwrap().trim().parse().unwrap();
    let trainer = on_gpu_as(&bench, TrainingPart { shares_gpus: true, ..part("train") }, 0);

    done(&on_gpu(trainer.clone(), "GPU-b")).await;
    assert!(!is_paused(player), "the trainer has another GPU");
    done(&trainer).await;
    wait_until(|| is_paused(player) && is_paused(engine)).await;
    assert_eq!(pid_of(&streaming(&bench)).await, player);
    assert!(!is_paused(engine));

    done(&trainer).await;
    wait_until(|| is_paused(engine)).await;
    let _fetching_its_model = bench.supervisors.expect_stream(stream_key());
    wait_until(|| !is_paused(player) && !is_paused(engine)).await;
}

#[tokio::test]
async fn a_streaming_player_plays_on_only_while_a_task_is_on_its_way() {
    let bench = Bench::new();
    let player = pid_of(&streaming(&bench)).await;
    let uploading = bench.supervisors.expect_stream(stream_key());
    (0..3).for_each(|_| bench.supervisors.pause_unasked_streams());
    drop(uploading);
    bench.supervisors.pause_unasked_streams();
    // An order to pause would arrive while this task starts.
    done(&bench.task("w2", SERVES)).await;
    assert!(!is_paused(player));
    bench.supervisors.pause_unasked_streams();
    wait_until(|| is_paused(player)).await;
    bench.supervisors.yield_slots(0, None).await;
    assert!(!is_there(player), "a paused player can be ended");
}

#[tokio::test]
async fn the_output_of_a_streaming_player_after_its_reply_is_in_that_tasks_log() {
    let bench = Bench::new();
    let script = SERVES
        .replace("\ndone", "\n  until [ -e go ]; do sleep 0.01; done; echo after $id >&2\ndone");
    let task = |id| {
        let residency = Residency::of(TrainingPart { streams: true, ..part("play") });
        Attempt { residency: Some(residency), ..bench.task(id, &script) }
    };
    done(&task("w1")).await;
    std::fs::write(bench.at("go"), "").unwrap();
    let log = |id| std::fs::read_to_string(bench.at(&format!("{id}.log"))).unwrap();
    wait_until(|| log("w1") == "at w1\nafter w1\n").await;
    done(&task("w2")).await;
    wait_until(|| log("w2").contains("after w2")).await;
    assert_eq!(log("w1"), "at w1\nafter w1\n");
}

#[tokio::test]
async fn the_log_tells_that_a_streaming_player_has_died_between_tasks() {
    let bench = Bench::new();
    let script =
        SERVES.replace("\ndone", "\n  until [ -e go ]; do sleep 0.01; done; kill -9 $$\ndone");
    let residency = Residency::of(TrainingPart { streams: true, ..part("play") });
    done(&Attempt { residency: Some(residency), ..bench.task("w1", &script) }).await;
    std::fs::write(bench.at("go"), "").unwrap();
    let log = || std::fs::read_to_string(bench.at("w1.log")).unwrap();
    wait_until(|| log().contains("ended between two tasks with signal 9")).await;
}
