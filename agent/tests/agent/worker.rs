//! The worker against a stand-in for its agent's HTTP API, with real programs.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use queue::{Agent, Script, Told};
use ringrift_client::Client;
use ringrift_core::time::Span;
use ringrift_system::clock::Clock;
use ringrift_wire::problem::Code;
use ringrift_wire::work;
use ringrift_worker::WorkerConfig;
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

mod interruptions;
pub(crate) mod queue;

/// Generous: a loaded machine is slow, and only outcomes are under test here.
const TIMEOUT: Duration = Duration::from_secs(30);

struct Bench {
    agent: Agent,
    root: tempfile::TempDir,
    address: SocketAddr,
    cancel: CancellationToken,
    worker: tokio::task::JoinHandle<Result<(), ringrift_worker::WorkerError>>,
}

impl Bench {
    async fn new(lease: Span) -> Self {
        Self::restarted(lease, Duration::ZERO, tempfile::tempdir().unwrap(), Agent::default()).await
    }

    /// The worker of an agent that goes on in the folder of an earlier one.
    async fn restarted(
        lease: Span,
        restarts_within: Duration,
        root: tempfile::TempDir,
        agent: Agent,
    ) -> Self {
        let app = queue::routes(agent.clone());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(listener, app).await });
        let cancel = CancellationToken::new();
        let config = WorkerConfig {
            idle_since: tokio::sync::watch::Sender::default(),
            stand_in: None,
            node_id: "a".parse().unwrap(),
            slots: 2,
            capabilities: BTreeSet::new(),
            labels: Default::default(),
            match_program: runner(&root),
            spool_dir: root.path().join("spool"),
            disk_limit: 100,
            has_slot_per_gpu: false,
            secrets_dir: root.path().join("secrets"),
            restarts_within,
            lease,
            end: Default::default(),
            task_user: None,
            pod: None,
            data: None,
            gpu_tasks: tokio::sync::mpsc::channel(1).0,
            metering: Default::default(),
            gpu_access: tokio::sync::watch::channel(None).1,
        };
        let client = Client::new(&[address.to_string()], None, TIMEOUT).unwrap();
        let worker =
            tokio::spawn(ringrift_worker::run(config, client, Clock::start(), cancel.clone()));
        Self { agent, root, address, cancel, worker }
    }

    fn give(&self, work_id: &str, work_type: &str, config: Value, timeout_seconds: f64) {
        let item = item(work_id, work_type, config, timeout_seconds);
        self.agent.with(|script| script.waiting.push_back(item));
    }

    fn give_shell(&self, work_id: &str, text: &str) {
        let outside = self.root.path().to_str().unwrap();
        let config = json!({ "argv": ["sh", "-c", text], "env": { "OUTSIDE": outside } });
        self.give(work_id, "process", config, 600.0);
    }

    /// The requests that end an attempt of an item, once so many have arrived. The cluster hears of the start of those
    /// alone that take their time.
    async fn ended(&self, work_id: &str, count: usize) -> Vec<Told> {
        self.about(work_id, count, |told| !matches!(told, Told::Start(_))).await
    }

    /// The requests about an item, once so many have arrived.
    async fn told(&self, work_id: &str, count: usize) -> Vec<Told> {
        self.about(work_id, count, |_told| true).await
    }

    async fn about(
        &self,
        work_id: &str,
        count: usize,
        counts: impl Fn(&Told) -> bool,
    ) -> Vec<Told> {
        let about = |script: &Script| -> Vec<Told> {
            let is_about = |told: &&Told| match told {
                Told::Start(id)
                | Told::Complete(id, _)
                | Told::Fail(id, _, _)
                | Told::Release(id) => id == work_id && counts(told),
            };
            script.told.iter().filter(is_about).cloned().collect()
        };
        self.agent.until(|script| about(script).len() >= count).await;
        self.agent.with(|script| about(script))
    }

    fn pid(&self) -> Option<i32> {
        let text = std::fs::read_to_string(self.root.path().join("pid")).ok()?;
        text.strip_suffix('\n')?.trim().parse().ok()
    }

    /// Waits until the program that wrote its number into `pid` is there.
    async fn running(&self) -> i32 {
        self.agent.until(|_| self.pid().is_some()).await;
        self.pid().unwrap()
    }

    async fn expect_gone(&self, pid: i32) {
        let path = PathBuf::from(format!("/proc/{pid}"));
        self.agent.until(|_| !path.exists()).await;
    }

    async fn end(self) {
        self.cancel.cancel();
        tokio::time::timeout(TIMEOUT, self.worker).await.unwrap().unwrap().unwrap();
    }
}

fn item(work_id: &str, work_type: &str, config: Value, timeout_seconds: f64) -> work::WorkItem {
    work::WorkItem {
        work_id: work_id.to_owned(),
        work_type: work_type.to_owned(),
        queue: "default".to_owned(),
        priority: 50,
        status: work::ItemStatus::Claimed,
        config: config.into(),
        attempts: 0,
        max_attempts: 3,
        timeout_seconds,
        created_at: 0.0,
        claimed_by: None,
        memory_mib: 0,
        cpu: 0.0,
        token: Some(queue::TOKEN.to_owned()),
        deadline: None,
        run_id: None,
        engines_key: None,
        reuse_key: None,
        files: Vec::new(),
        workspace_key: None,
        source: None,
        training: None,
        embedded_data: false,
        starts: None,
        checkpoint: None,
        checkpoints: Vec::new(),
        fallback: None,
        row: None,
        array_id: None,
        array_index: None,
        devices: Vec::new(),
        cause: None,
        result: None,
        error: None,
        ended_at: None,
        why: Vec::new(),
    }
}

fn program(path: PathBuf, text: &str) -> PathBuf {
    use std::os::unix::fs::PermissionsExt;
    std::fs::write(&path, text).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

/// A stand-in for the game runner: answers with what its input says.
fn runner(root: &tempfile::TempDir) -> PathBuf {
    let text = "#!/bin/sh\n[ \"$1\" = pair ] || exit 9\nread -r input\ncase $input in *refuse*) exit 2;; \
                esac\necho playing >&2\necho '{\"index\":4,\"opening\":[],\"games\":[],\"wall_ms\":1}'\n";
    program(root.path().join("runner"), text)
}

const STAYS: &str = "echo $$ > $OUTSIDE/pid; sleep 600; sleep 600";

fn started(work_id: &str) -> Told {
    Told::Start(work_id.to_owned())
}

fn completed(work_id: &str, result: Value) -> Told {
    Told::Complete(work_id.to_owned(), result)
}

fn failed(work_id: &str, error: &str, retry: bool) -> Told {
    Told::Fail(work_id.to_owned(), error.to_owned(), retry)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_and_failures_are_reported_as_what_they_are() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.give_shell(
        "w1",
        "echo '{\"id\": \"'$RINGRIFT_WORK_ID'\", \"token\": \"'$RINGRIFT_TOKEN'\"}'",
    );
    let result = json!({ "id": "w1", "token": "0.1.2.3" });
    assert_eq!(bench.ended("w1", 1).await, [completed("w1", result)]);

    bench.give_shell("w2", "echo why >&2; exit 3");
    let error = "the program exited with code 3; why";
    assert_eq!(bench.ended("w2", 1).await, [failed("w2", error, true)]);
    assert_eq!(bench.told("w2", 2).await[0], started("w2"), "else it would not count");
    let log = std::fs::read_to_string(bench.root.path().join("spool/w2.1.failed.log")).unwrap();
    assert_eq!(log, "why\n");

    bench.give("w3", "process", json!({ "argv": ["true"], "shell": "sh" }), 600.0);
    let told = bench.ended("w3", 1).await;
    let [Told::Fail(_, error, false)] = told.as_slice() else { panic!("{told:?}") };
    assert!(error.starts_with("config.shell: unknown field"), "{error}");

    bench.give("w4", "pair", json!({ "index": 4 }), 600.0);
    let report = json!({ "index": 4, "opening": [], "games": [], "wall_ms": 1 });
    assert_eq!(bench.ended("w4", 1).await, [completed("w4", report)]);
    bench.give("w5", "pair", json!({ "refuse": true }), 600.0);
    let error = "the program exited with code 2";
    assert_eq!(bench.ended("w5", 1).await, [failed("w5", error, false)]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_results_of_many_short_tasks_share_requests() {
    let bench = Bench::new(Span::seconds(30)).await;
    let all = 200;
    for number in 0..all {
        bench.give(&format!("w{number}"), "process", json!({ "argv": ["true"] }), 600.0);
    }
    // On a busy machine, the worker gives back some items that it has claimed in advance.
    let ends = |script: &Script| {
        script
            .told
            .iter()
            .filter(|told| matches!(told, Told::Complete(..) | Told::Release(..)))
            .count()
    };
    bench.agent.until(|script| ends(script) >= all).await;
    let (told, batches) = bench.agent.with(|script| (ends(script), script.batches));
    assert_eq!(told, all, "each once");
    assert!(batches > 0);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_task_of_a_batch_is_reported_with_its_own_end() {
    let bench = Bench::new(Span::seconds(30)).await;
    // The result is the last two digits of the id. Tasks that end in 7 fail.
    let script = r#"while read -r line; do id=${line#*w}; id=${id%%\"*}
        case $id in *7) end='"error":"seven"';; *) end='"result":'$((id % 100));; esac
        echo "{\"id\":\"w$id\",$end}"; done"#;
    let config = json!({ "argv": ["sh", "-c", script], "cwd": "/", "payload": {} });
    // The worker runs the first tasks singly, and learns that they are short.
    for numbers in [100..200_u64, 200..400] {
        let of_job = |number| work::WorkItem {
            run_id: Some("sweep".to_owned()),
            ..item(&format!("w{number}"), "process", config.clone(), 600.0)
        };
        bench.agent.with(|script| script.waiting.extend(numbers.clone().map(of_job)));
        for number in numbers {
            let id = format!("w{number}");
            let expected = match number % 100 {
                queue::REFUSED_RESULT => {
                    failed(&id, "the result was refused: as the test wants", true)
                }
                result if result % 10 == 7 => failed(&id, "seven", true),
                result => completed(&id, result.into()),
            };
            // On a busy machine, the worker gives back some items that it has claimed in advance.
            let mut told = bench.ended(&id, 1).await;
            while told.last() == Some(&Told::Release(id.clone())) && told.len() < 20 {
                bench.agent.with(|script| script.waiting.push_back(of_job(number)));
                told = bench.ended(&id, told.len() + 1).await;
            }
            told.retain(|told| !matches!(told, Told::Release(_)));
            assert_eq!(told, [expected]);
        }
    }
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_timeout_kills_the_whole_tree() {
    let bench = Bench::new(Span::seconds(30)).await;
    let outside = bench.root.path().to_str().unwrap();
    let text = "sh -c 'sleep 600 & echo $! > $OUTSIDE/pid; wait' & wait";
    let config = json!({ "argv": ["sh", "-c", text], "env": { "OUTSIDE": outside } });
    bench.give("w1", "process", config, 3.0);
    let grandchild = bench.running().await;
    let error = "the attempt did not end within 2.7 s and was stopped";
    assert_eq!(bench.ended("w1", 1).await, [failed("w1", error, true)]);
    assert!(!PathBuf::from(format!("/proc/{grandchild}")).exists(), "gone before it is reported");
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attempt_has_its_time_from_when_its_start_was_asked_for() {
    let bench = Bench::new(Span::seconds(30)).await;
    let outside = bench.root.path().to_str().unwrap();
    let text = "trap '' TERM; echo $$ > $OUTSIDE/pid; while :; do sleep 0.1; done";
    let config = json!({ "argv": ["sh", "-c", text], "env": { "OUTSIDE": outside } });
    bench.agent.with(|script| script.start_takes = Duration::from_secs(2));
    bench.give("w1", "process", config, 4.0);
    let given_at = Clock::start();
    let pid = bench.running().await;
    bench.expect_gone(pid).await;
    // The cluster counts from when it heard of the start: after the item was given.
    assert!(given_at.monotonic() < Duration::from_secs(5), "{:?}", given_at.monotonic());
    let error = "the attempt did not end within 3.6 s and was stopped";
    assert_eq!(bench.ended("w1", 1).await, [failed("w1", error, true)]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_claim_stops_its_process_and_only_that() {
    let bench = Bench::new(Span::seconds(3)).await;
    bench.give_shell("w1", STAYS);
    let pid = bench.running().await;
    bench.give_shell("w2", "while [ ! -e $OUTSIDE/go ]; do sleep 0.02; done");
    bench.told("w2", 1).await;
    bench.agent.with(|script| script.lost.insert("w1".to_owned()));
    bench.expect_gone(pid).await;
    std::fs::write(bench.root.path().join("go"), "").unwrap();
    assert!(matches!(bench.told("w2", 2).await[1], Told::Complete(..)));
    assert_eq!(bench.told("w1", 2).await, [started("w1"), Told::Release("w1".to_owned())]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_item_ends_before_the_next_heartbeat() {
    let bench = Bench::new(Span::seconds(3_600)).await;
    bench.give_shell("w1", STAYS);
    let pid = bench.running().await;
    bench.agent.with(|script| script.cancelled.insert("w1".to_owned()));
    bench.expect_gone(pid).await;
    assert_eq!(bench.told("w1", 2).await, [started("w1"), Told::Release("w1".to_owned())]);
    assert_eq!(bench.agent.with(|script| script.heartbeats), 0);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_heartbeats_a_process_ends_before_its_lease() {
    let lease = Duration::from_secs(3);
    let bench = Bench::new(Span::seconds(3)).await;
    bench.agent.with(|script| script.is_mute = true);
    let given_at = Clock::start();
    bench.give_shell("w1", STAYS);
    let pid = bench.running().await;
    bench.expect_gone(pid).await;
    // The claim was sent before `given_at`, or after it; the lease cannot have ended before this.
    assert!(given_at.monotonic() < lease, "{:?}", given_at.monotonic());
    bench.agent.until(|script| script.heartbeats >= 2).await;
    assert_eq!(bench.ended("w1", 1).await, [Told::Release("w1".to_owned())]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeats_keep_a_claim_beyond_its_first_lease() {
    let bench = Bench::new(Span::seconds(1)).await;
    bench.give_shell("w1", "sleep 2.5; echo '{\"late\": true}'");
    let result = json!({ "late": true });
    assert_eq!(bench.told("w1", 2).await, [started("w1"), completed("w1", result)]);
    bench.agent.until(|script| script.heartbeats >= 4).await;
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_report_whose_reply_is_lost_is_repeated_with_the_same_content() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.agent.with(|script| script.replies_lost = 1);
    bench.give_shell("w1", "while [ ! -e $OUTSIDE/go ]; do sleep 0.02; done; echo '{}'");
    assert_eq!(bench.told("w1", 2).await, [started("w1"), started("w1")]);
    bench.agent.with(|script| script.replies_lost = 2);
    std::fs::write(bench.root.path().join("go"), "").unwrap();
    let again = completed("w1", json!({}));
    assert_eq!(bench.told("w1", 5).await[2..], [again.clone(), again.clone(), again]);
    let spooled = || std::fs::read_dir(bench.root.path().join("spool")).unwrap().flatten();
    let is_result = |name: std::ffi::OsString| name.to_string_lossy().ends_with(".result");
    bench.agent.until(|_| !spooled().any(|entry| is_result(entry.file_name()))).await;
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fenced_result_is_dropped_and_a_bad_one_is_a_failure() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.agent.with(|script| script.refuse_completions = Some(Code::Fenced));
    bench.give_shell("w1", "true");
    bench.agent.until(|script| script.refuse_completions.is_none()).await;
    bench.agent.with(|script| script.refuse_completions = Some(Code::InvalidValue));
    bench.give_shell("w2", "true");
    let error = "the result was refused: as the test wants";
    assert_eq!(bench.ended("w2", 1).await, [failed("w2", error, true)]);
    assert!(bench.ended("w1", 0).await.is_empty());
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_that_stops_hands_its_items_back() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.give_shell("w1", STAYS);
    let pid = bench.running().await;
    let agent = bench.agent.clone();
    let address = bench.address;
    bench.end().await;
    assert!(!PathBuf::from(format!("/proc/{pid}")).exists());
    let told = agent.with(|script| script.told.clone());
    let ended: Vec<&Told> = told.iter().filter(|told| **told != started("w1")).collect();
    assert_eq!(ended, [&Told::Release("w1".to_owned())], "{address}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drained_node_stops_what_runs_and_gives_it_back() {
    let bench = Bench::new(Span::seconds(3)).await;
    bench.give_shell("w1", STAYS);
    let pid = bench.running().await;
    bench.agent.with(|script| script.is_drained = true);
    bench.expect_gone(pid).await;
    assert_eq!(bench.ended("w1", 1).await, [Told::Release("w1".to_owned())]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_that_is_started_again_goes_on_with_what_runs() {
    let lease = Span::seconds(30);
    let root = tempfile::tempdir().unwrap();
    let first = Bench::restarted(lease, TIMEOUT, root, Agent::default()).await;
    first.give_shell(
        "w1",
        "echo $$ > $OUTSIDE/pid; until [ -e $OUTSIDE/go ]; do sleep 0.05; done; pwd",
    );
    let pid = first.running().await;
    first.cancel.cancel();
    let Bench { agent, root, worker, .. } = first;
    worker.await.unwrap().unwrap();
    assert!(PathBuf::from(format!("/proc/{pid}")).exists());
    assert!(!agent.with(|script| script.told.contains(&Told::Release("w1".to_owned()))));

    let before = agent.with(|script| script.heartbeats);
    let second = Bench::restarted(lease, Duration::ZERO, root, agent).await;
    second.agent.until(|script| script.heartbeats > before).await;
    std::fs::write(second.root.path().join("go"), "").unwrap();
    let told = second.ended("w1", 1).await;
    let [Told::Complete(_, result)] = &told[..] else { panic!("{told:?}") };
    let folder = result["output_tail"].as_str().unwrap().trim();
    assert!(folder.ends_with("attempts/w1@0.1.2.3"), "{folder}");
    second.agent.until(|_| !PathBuf::from(folder).exists()).await;
    second.end().await;
}

/// Each has the lease that the earlier agent renewed last, and there may be little left of it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_programs_that_return_are_renewed_at_once() {
    // The next regular heartbeat is twenty minutes away.
    let lease = Span::seconds(3_600);
    let root = tempfile::tempdir().unwrap();
    let first = Bench::restarted(lease, TIMEOUT, root, Agent::default()).await;
    for name in ["w1", "w2"] {
        first.give_shell(name, &format!("echo > $OUTSIDE/{name}; exec sleep 600"));
        let path = first.root.path().join(name);
        first.agent.until(|_| path.exists()).await;
    }
    first.cancel.cancel();
    let Bench { agent, root, worker, .. } = first;
    worker.await.unwrap().unwrap();
    agent.with(|script| {
        script.renewed.clear();
        script.heartbeat_takes = Duration::from_millis(300);
    });
    let second = Bench::restarted(lease, Duration::ZERO, root, agent).await;
    second.agent.until(|script| script.renewed.len() == 2).await;
    second.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_item_whose_start_hangs_is_given_back_when_the_agent_stops() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.agent.with(|script| script.start_takes = TIMEOUT);
    bench.give_shell("w1", "true");
    bench.agent.until(|script| script.waiting.is_empty()).await;
    let agent = bench.agent.clone();
    bench.end().await;
    assert_eq!(agent.with(|script| script.told.clone()), [Told::Release("w1".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_claim_whose_answer_got_lost_is_not_lost() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.agent.with(|script| script.claims_lost = 1);
    bench.give_shell("w1", "echo '{}'");
    assert_eq!(bench.ended("w1", 1).await, [completed("w1", json!({}))]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_claim_brings_while_the_agent_stops_is_given_back() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.agent.with(|script| script.claims_stall = true);
    bench.give_shell("w1", STAYS);
    bench.agent.until(|script| script.waiting.is_empty()).await;
    let agent = bench.agent.clone();
    bench.end().await;
    let (told, closed) = agent.with(|script| (script.told.clone(), script.sessions_closed));
    assert_eq!((told, closed), (vec![Told::Release("w1".to_owned())], 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_program_may_leave_directories_inside_each_other_by_the_thousand() {
    let bench = Bench::new(Span::seconds(30)).await;
    let nest = "levels=$(printf 'd/%.0s' $(seq 1000));
        for _ in $(seq 5); do mkdir -p $levels && cd -P $levels 2>/dev/null; done; echo '{}'";
    bench.give_shell("w1", nest);
    assert_eq!(bench.ended("w1", 1).await, [completed("w1", json!({}))]);
    let trash = bench.root.path().join("spool/trash");
    bench.agent.until(|_| std::fs::read_dir(&trash).unwrap().next().is_none()).await;
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_this_node_has_no_room_to_begin_is_given_back_uncounted() {
    let bench = Bench::new(Span::seconds(30)).await;
    bench.give_shell("w0", "echo $PPID > $OUTSIDE/pid");
    bench.ended("w0", 1).await;
    // Fewer than the supervisor has open already.
    let few = Rlimit { current: Some(5), maximum: Some(5) };
    prlimit(Pid::from_raw(bench.running().await), Resource::Nofile, few).unwrap();
    bench.give_shell("w1", "echo '{}'");
    let released = Told::Release("w1".to_owned());
    assert_eq!(bench.ended("w1", 1).await, [released]);
    bench.give_shell("w2", "echo '{}'");
    assert_eq!(bench.ended("w2", 1).await, [completed("w2", json!({}))]);
    bench.end().await;
}
