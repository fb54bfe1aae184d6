//! Real process trees under the real supervisor.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod batches;
mod cuda;
mod evictions;
mod limits;
mod persistent;
mod ranks;

use std::collections::BTreeMap;
use std::future::{pending, ready};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_system::clock::since_boot;
use ringrift_system::own_process;
use ringrift_worker::process::{
    Attempt, Deadline, Ending, Finished, LOG_BYTES_MAX, Successor, Supervisors, TAIL_BYTES, Trash,
    inherited_environment, resume, run,
};
use rustix::process::{Pid, Resource, Rlimit, Signal, kill_process, prlimit};
use serde_json::json;
use tokio::sync::watch;

/// Generous: a loaded machine is slow, and only outcomes are under test here.
const TIMEOUT: Duration = Duration::from_secs(30);

struct Bench {
    root: tempfile::TempDir,
    supervisors: Supervisors,
}

impl Bench {
    fn new() -> Self {
        Self { root: tempfile::tempdir().unwrap(), supervisors: Supervisors::new(None, 2) }
    }

    /// The programs of this one wait so long for the next agent.
    fn with_successor(patience: Duration) -> Self {
        let root = tempfile::tempdir().unwrap();
        let supervisors = Supervisors::new(Some((root.path().to_owned(), patience)), 2);
        Self { root, supervisors }
    }

    fn at(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn attempt(&self, argv: &[&str]) -> Attempt {
        let mut env = inherited_environment();
        env.insert("OUTSIDE".to_owned(), self.root.path().to_str().unwrap().to_owned());
        Attempt {
            supervisors: self.supervisors.clone(),
            argv: argv.iter().map(|word| (*word).to_owned()).collect(),
            env: env.into(),
            cwd: None,
            directory: self.at("attempt"),
            trash: Trash::open(self.at("trash")).unwrap(),
            log: self.at("w1.log"),
            stdin: Vec::new(),
            reply: None,
            memory_mib: 0,
            cpu_milli: 0,
            ranks: None,
            user: None,
            is_awaited: false,
            interruption: Default::default(),
            hidden: Vec::new(),
            echo: None,
            retry_on: [].into(),
            timeout: TIMEOUT,
            begun: since_boot(),
            note: Vec::new(),
            checkpoint: Default::default(),
            residency: None,
            metered: None,
        }
    }

    fn shell(&self, script: &str) -> Attempt {
        self.attempt(&["sh", "-c", script])
    }

    /// The process that will run the next program. It has run one.
    async fn supervisor(&self) -> i32 {
        let result = to_the_end(&self.shell("echo $PPID")).await.result().rounded();
        result["output_tail"].as_str().unwrap().trim().parse().unwrap()
    }

    /// Waits until the scripts have written that many process numbers into `pids`.
    async fn pids(&self, count: usize) -> Vec<i32> {
        let path = self.at("pids");
        wait_until(|| lines(&path).len() == count).await;
        lines(&path).iter().map(|line| line.trim().parse().unwrap()).collect()
    }
}

fn lines(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    // A line without its end is still being written.
    text.split_inclusive('\n').filter(|line| line.ends_with('\n')).map(str::to_owned).collect()
}

async fn wait_until(condition: impl Fn() -> bool) {
    let reached = tokio::time::timeout(TIMEOUT, async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    });
    reached.await.expect("the condition was not reached");
}

/// A zombie is no longer a process that does anything, but it must not be left either.
fn is_there(pid: i32) -> bool {
    Path::new(&format!("/proc/{pid}")).exists()
}

/// A deadline that never comes.
fn never() -> Deadline {
    Deadline::new(watch::channel(Duration::MAX).1, Duration::ZERO)
}

async fn to_the_end(attempt: &Attempt) -> Finished {
    run(attempt, never(), pending()).await
}

#[tokio::test]
async fn the_output_of_python_can_be_followed() {
    let bench = Bench::new();
    let attempt =
        bench.attempt(&["python3", "-c", "print('epoch 1')\nimport time\ntime.sleep(60)"]);
    let log = bench.at("w1.log");
    tokio::select! {
        finished = to_the_end(&attempt) => panic!("{finished:?}"),
        () = wait_until(|| lines(&log) == ["epoch 1\n"]) => {}
    }
}

#[tokio::test]
async fn an_object_on_the_last_line_is_the_result() {
    let bench = Bench::new();
    let finished =
        to_the_end(&bench.shell("echo noise; echo '{\"elo\": 12}'; echo more >&2")).await;
    assert_eq!((&finished.ending, finished.is_gone), (&Ending::Exited { code: 0 }, true));
    assert_eq!(finished.result().rounded(), json!({ "elo": 12 }));
    let log = std::fs::read_to_string(bench.at("w1.log")).unwrap();
    assert!(log.contains("noise\n") && log.contains("more\n"), "{log:?}");
    assert!(!bench.at("attempt").exists(), "the directory goes with the attempt");
}

#[tokio::test]
async fn every_cause_is_told_apart() {
    let bench = Bench::new();
    let failed = to_the_end(&bench.shell("echo why >&2; exit 3")).await;
    assert_eq!(failed.error(), "the program exited with code 3; why");

    let killed = to_the_end(&bench.shell("kill -SEGV $$")).await;
    assert_eq!(killed.ending, Ending::Signalled { signal: 11 });
    let ended = to_the_end(&bench.shell("kill -TERM $$")).await;
    assert_eq!(
        ended.ending,
        Ending::Signalled { signal: 15 },
        "as the program's, not the supervisor's"
    );

    let missing = to_the_end(&bench.attempt(&["/nonexistent/program"])).await;
    let Ending::NotStarted { cause } = &missing.ending else { panic!("{:?}", missing.ending) };
    assert!(cause.contains("/nonexistent/program"), "{cause}");

    let after = Duration::from_secs(2);
    let slow = to_the_end(&Attempt { timeout: after, ..bench.shell("exec sleep 600") }).await;
    assert_eq!(slow.ending, Ending::TimedOut { after: after * 9 / 10 });

    let stopped = run(&bench.shell("exec sleep 600"), never(), ready(TIMEOUT)).await;
    assert_eq!(stopped.ending, Ending::Stopped);
}

#[tokio::test]
async fn a_program_that_this_node_has_no_room_for_is_told_apart() {
    let bench = Bench::new();
    let supervisor = Pid::from_raw(bench.supervisor().await);
    // Fewer than it has open already.
    let few = Rlimit { current: Some(5), maximum: Some(5) };
    prlimit(supervisor, Resource::Nofile, few).unwrap();
    let attempt = bench.shell("touch $OUTSIDE/begun");
    let Ending::NodeExhausted { cause } = to_the_end(&attempt).await.ending else { panic!() };
    assert!(cause.contains("Too many open files"), "{cause}");
    assert!(!bench.at("begun").exists());
    assert_eq!(
        to_the_end(&attempt).await.ending,
        Ending::Exited { code: 0 },
        "under another supervisor"
    );
}

#[tokio::test]
async fn the_next_program_under_a_supervisor_finds_nothing_of_the_one_before() {
    let bench = Bench::new();
    // Its open files, its surroundings, and the processes beside it, itself among them.
    let look = "ls /proc/$$/fd; env -u RINGRIFT_FREE_PORT; pwd; umask; ulimit -n; wc -w < /proc/$PPID/task/$PPID/children";
    let found = to_the_end(&bench.shell(look)).await.result().rounded();
    let supervisor = bench.supervisor().await;
    let leaves = "exec 7< /; export LEFT=1; cd /; umask 0; ulimit -n 50; setsid sleep 600 & exit 0";
    to_the_end(&bench.shell(leaves)).await;
    assert_eq!(to_the_end(&bench.shell(look)).await.result().rounded(), found);
    assert_eq!(bench.supervisor().await, supervisor, "it was the same supervisor");
}

#[tokio::test]
async fn a_supervisor_that_was_killed_is_replaced_and_one_without_an_agent_ends() {
    let bench = Bench::new();
    let killed = bench.supervisor().await;
    assert_eq!(bench.supervisor().await, killed, "it is used again");
    kill_process(Pid::from_raw(killed).unwrap(), Signal::KILL).unwrap();
    // Its files are closed when it is a zombie without other threads. Nobody has asked for this one yet, so its number is
    // still taken.
    let stat = format!("/proc/{killed}/stat");
    let threads = format!("/proc/{killed}/task");
    wait_until(|| {
        let is_zombie = std::fs::read_to_string(&stat).unwrap().contains(") Z ");
        is_zombie && std::fs::read_dir(&threads).map_or(0, Iterator::count) <= 1
    })
    .await;
    let supervisor = bench.supervisor().await;
    assert_ne!(supervisor, killed);
    drop(bench);
    wait_until(|| !is_there(supervisor)).await;
}

#[tokio::test]
async fn a_program_gets_its_input_directory_and_environment_and_nothing_else() {
    let bench = Bench::new();
    let input = vec![b'x'; 300_000];
    let counted = Attempt { stdin: input.clone(), ..bench.shell("wc -c; pwd") };
    let result = to_the_end(&counted).await.result().rounded();
    let tail = result["output_tail"].as_str().unwrap();
    assert_eq!(tail.lines().next().unwrap().trim(), "300000");
    assert!(tail.trim_end().ends_with("/attempt"), "{tail}");

    // A program that does not read its input ends all the same.
    let unread = to_the_end(&Attempt { stdin: input, ..bench.shell("exit 0") }).await;
    assert_eq!(unread.ending, Ending::Exited { code: 0 });

    let env = BTreeMap::from([("ONLY".to_owned(), "this".to_owned())]).into();
    let shown = to_the_end(&Attempt { env, ..bench.attempt(&["/usr/bin/env"]) }).await;
    let shown = shown.result().rounded();
    let variables = shown["output_tail"].as_str().unwrap();
    let port = variables.strip_prefix("ONLY=this\nRINGRIFT_FREE_PORT=").expect(variables);
    assert!(port.trim().parse::<u16>().is_ok(), "{variables}");
}

#[tokio::test]
async fn a_program_inherits_what_the_agent_was_given_and_not_what_it_changed() {
    let text = "ulimit -Sn; ulimit -Hn; umask";
    let own = || std::process::Command::new("sh").args(["-c", text]).output().unwrap().stdout;
    // Less than the hard limit, as most systems have it.
    let before = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    let less = rustix::process::Rlimit { current: Some(1_000), ..before };
    rustix::process::setrlimit(rustix::process::Resource::Nofile, less).unwrap();
    let given = String::from_utf8(own()).unwrap();
    own_process::adapt();
    let adapted = String::from_utf8(own()).unwrap();
    let adapted: Vec<&str> = adapted.lines().collect();
    assert_eq!((adapted[0], adapted[2]), (adapted[1], "0077"), "all files, and only its own user");
    let inherited = to_the_end(&Bench::new().shell(text)).await.result().rounded();
    assert_eq!(inherited["output_tail"], given);
}

#[tokio::test]
async fn a_forced_end_reaches_the_whole_tree() {
    let bench = Bench::new();
    // A child that ignores the polite signal, a grandchild, and one in a session of its own.
    let script = "trap '' TERM; echo $$ >> $OUTSIDE/pids;
        sh -c 'echo $$ >> $OUTSIDE/pids; sleep 600 & echo $! >> $OUTSIDE/pids; wait' &
        setsid sh -c 'trap \"\" TERM; echo $$ >> $OUTSIDE/pids; sleep 600; sleep 600' &
        sleep 600; sleep 600; sleep 600";
    let stop = async {
        bench.pids(4).await;
        Duration::from_millis(200)
    };
    let finished = run(&bench.shell(script), never(), stop).await;
    assert_eq!((&finished.ending, finished.is_gone), (&Ending::Stopped, true));
    for pid in bench.pids(4).await {
        assert!(!is_there(pid), "{pid} was left");
    }
}

#[tokio::test]
async fn what_a_program_leaves_behind_ends_with_it() {
    let bench = Bench::new();
    let script = "sleep 600 & echo $! >> $OUTSIDE/pids;
        setsid sleep 600 & echo $! >> $OUTSIDE/pids; exit 0";
    let finished = to_the_end(&bench.shell(script)).await;
    assert_eq!(finished.ending, Ending::Exited { code: 0 });
    for pid in bench.pids(2).await {
        assert!(!is_there(pid), "{pid} was left");
    }
}

#[tokio::test]
async fn a_program_may_use_its_grace() {
    let bench = Bench::new();
    let script = "trap 'echo \"{\\\"saved\\\": true}\"; exit 0' TERM;
        echo $$ >> $OUTSIDE/pids; while :; do sleep 0.05; done";
    let attempt = bench.shell(script);
    let stop = async {
        bench.pids(1).await;
        TIMEOUT
    };
    let finished = run(&attempt, never(), stop).await;
    assert_eq!(
        (&finished.ending, finished.object()),
        (&Ending::Stopped, Some(json!({ "saved": true }).into()))
    );
}

#[tokio::test]
async fn dropping_the_run_kills_the_tree() {
    let bench = Bench::new();
    let script = "echo $$ >> $OUTSIDE/pids; sleep 600 & echo $! >> $OUTSIDE/pids; wait";
    let attempt = bench.shell(script);
    let pids = tokio::select! {
        finished = to_the_end(&attempt) => panic!("ended by itself: {finished:?}"),
        pids = bench.pids(2) => pids,
    };
    wait_until(|| !pids.iter().any(|pid| is_there(*pid))).await;
}

#[tokio::test]
async fn a_supervisor_outlives_polite_signals_and_its_own_death_is_noticed() {
    let bench = Bench::new();
    let script = "echo $PPID >> $OUTSIDE/pids; echo $$ >> $OUTSIDE/pids; exec sleep 600";
    let attempt = bench.shell(script);
    let kill_supervisor = async {
        let pids = bench.pids(2).await;
        let supervisor = Pid::from_raw(pids[0]).unwrap();
        kill_process(supervisor, Signal::TERM).unwrap();
        kill_process(supervisor, Signal::INT).unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(is_there(pids[0]) && is_there(pids[1]));
        kill_process(supervisor, Signal::KILL).unwrap();
        pids
    };
    let (finished, pids) = tokio::join!(to_the_end(&attempt), kill_supervisor);
    assert_eq!(finished.ending, Ending::Lost);
    wait_until(|| !is_there(pids[1])).await;
}

#[tokio::test]
async fn a_program_has_no_terminal_and_its_signals_do_not_end_the_supervisor() {
    let bench = Bench::new();
    // The session of the supervisor, which has no terminal.
    let script = "for signal in HUP QUIT USR1 USR2 ALRM PIPE; do kill -$signal $PPID; done
        read -r _ _ _ _ _ session _ < /proc/$$/stat; [ $session = $PPID ]";
    let finished = to_the_end(&bench.shell(script)).await;
    assert_eq!(finished.ending, Ending::Exited { code: 0 });
}

/// A stopped supervisor kills nothing. The attempt is over all the same, and counts.
#[tokio::test]
async fn an_attempt_that_stops_its_supervisor_ends_with_its_time() {
    let bench = Bench::new();
    let attempt = Attempt {
        // The end of a long timeout leaves half a second for the report.
        timeout: Duration::from_secs(40),
        begun: since_boot() - Duration::from_secs(34),
        ..bench.shell("echo $PPID > $OUTSIDE/pids; kill -STOP $PPID; sleep 600")
    };
    let finished = to_the_end(&attempt).await;
    assert!(since_boot() < attempt.begun + attempt.timeout, "the cluster still waits for it");
    assert_eq!(
        (&finished.ending, finished.is_gone),
        (&Ending::TimedOut { after: attempt.timeout * 9 / 10 }, false)
    );
    for pid in bench.pids(1).await {
        wait_until(|| !is_there(pid)).await;
    }
}

#[tokio::test]
async fn a_flood_of_output_is_bounded_and_its_end_is_kept() {
    let bench = Bench::new();
    let script =
        "echo first; yes abcdefghijklmnopqrstuvwxyz | head -c 40000000; echo; echo '{\"n\": 1}'";
    let finished = to_the_end(&bench.shell(script)).await;
    assert_eq!(finished.result().rounded(), json!({ "n": 1 }));
    let log = std::fs::read_to_string(bench.at("w1.log")).unwrap();
    assert!(log.len() < LOG_BYTES_MAX + 2 * TAIL_BYTES + 200, "{}", log.len());
    assert!(log.starts_with("first\n") && log.ends_with("{\"n\": 1}\n"));
    assert!(log.contains("bytes were cut here"));
}

/// The agent of this test is its own thread, which hangs from the start of the program on.
#[tokio::test]
async fn a_program_ends_at_its_deadline_although_the_agent_hangs() {
    let bench = Bench::new();
    let script = "trap '' TERM; echo $$ >> $OUTSIDE/pids;
        setsid sleep 600 & echo $! >> $OUTSIDE/pids; sleep 600; sleep 600";
    let attempt = bench.shell(script);
    let (until, held) = watch::channel(since_boot() + Duration::from_secs(6));
    let renewed = since_boot() + Duration::from_secs(7);
    let hang = async {
        let pids = bench.pids(2).await;
        until.send(renewed + Duration::from_secs(1)).unwrap();
        tokio::time::sleep(Duration::from_millis(200)).await;
        while since_boot() < renewed + TIMEOUT && pids.iter().any(|pid| is_there(*pid)) {
            std::thread::sleep(Duration::from_millis(5));
        }
        pids
    };
    let deadline = Deadline::new(held, Duration::from_secs(1));
    let (finished, pids) = tokio::join!(run(&attempt, deadline, pending()), hang);
    assert_eq!((&finished.ending, finished.is_gone), (&Ending::LeaseEnded, true));
    assert!(since_boot() >= renewed, "not before the deadline that was renewed");
    assert!(pids.into_iter().all(|pid| !is_there(pid)));
}

#[tokio::test]
async fn nothing_begins_after_its_deadline() {
    let bench = Bench::new();
    let (_until, held) = watch::channel(since_boot());
    let attempt = bench.shell("touch $OUTSIDE/begun");
    let finished = run(&attempt, Deadline::new(held, Duration::ZERO), pending()).await;
    assert_eq!(finished.ending, Ending::LeaseEnded, "the task must not lose an attempt");
    assert!(!bench.at("begun").exists());
}

#[tokio::test]
async fn what_ignores_the_polite_signal_is_gone_when_its_time_is_over() {
    let bench = Bench::new();
    let timeout = Duration::from_secs(4);
    let deaf = bench.shell("trap '' TERM; echo $$ >> $OUTSIDE/pids; while :; do sleep 0.1; done");
    // A second of its time is over already.
    let attempt = Attempt { timeout, begun: since_boot() - Duration::from_secs(1), ..deaf };
    let finished = to_the_end(&attempt).await;
    assert!(since_boot() < attempt.begun + timeout + Duration::from_secs(1));
    assert_eq!(finished.ending, Ending::TimedOut { after: timeout * 9 / 10 });
    assert!(!is_there(bench.pids(1).await[0]));
}

#[tokio::test]
async fn a_program_outlives_its_agent_and_the_next_one_goes_on_with_it() {
    let bench = Bench::with_successor(TIMEOUT);
    let script = "echo before; echo $PPID >> $OUTSIDE/pids; echo $$ >> $OUTSIDE/pids;
        while [ ! -e $OUTSIDE/go ]; do sleep 0.05; done; echo '{\"n\": 1}'";
    let attempt = Attempt { note: b"w7".to_vec(), ..bench.shell(script) };
    // Two agents end; the third one sees the end of the program.
    let pids = tokio::select! {
        finished = to_the_end(&attempt) => panic!("ended by itself: {finished:?}"),
        pids = bench.pids(2) => pids,
    };
    for had_another in [false, true] {
        let (mut next, had) = Successor::open(bench.root.path()).unwrap();
        assert_eq!(had, had_another);
        let returned = next.next().await;
        assert_eq!(returned.note, b"w7");
    }
    let (mut next, _) = Successor::open(bench.root.path()).unwrap();
    let returned = next.next().await;
    std::fs::write(bench.at("go"), "").unwrap();
    let finished = resume(&attempt, returned, never(), pending()).await;
    assert_eq!(
        (&finished.ending, finished.result().rounded()),
        (&Ending::Exited { code: 0 }, json!({ "n": 1 }))
    );
    assert_eq!(std::fs::read_to_string(bench.at("w1.log")).unwrap(), "before\n{\"n\": 1}\n");
    // Until the result is reported, its supervisor keeps it.
    assert!(is_there(pids[0]));
    drop(finished);
    wait_until(|| !pids.iter().any(|pid| is_there(*pid))).await;
}

#[tokio::test]
async fn the_next_agent_hears_of_a_program_that_ended_before_it_came() {
    let bench = Bench::with_successor(TIMEOUT);
    let attempt = bench.shell("echo $$ >> $OUTSIDE/pids; sleep 0.2; exit 3");
    let pids = tokio::select! {
        finished = to_the_end(&attempt) => panic!("too fast: {finished:?}"),
        pids = bench.pids(1) => pids,
    };
    wait_until(|| !is_there(pids[0])).await;
    let (mut next, _) = Successor::open(bench.root.path()).unwrap();
    let finished = resume(&attempt, next.next().await, never(), pending()).await;
    assert_eq!(finished.ending, Ending::Exited { code: 3 });
}

#[tokio::test]
async fn a_program_ends_when_no_next_agent_comes_in_time() {
    let patience = Duration::from_millis(500);
    let bench = Bench::with_successor(patience);
    let attempt =
        bench.shell("echo $PPID >> $OUTSIDE/pids; echo $$ >> $OUTSIDE/pids; exec sleep 600");
    let pids = tokio::select! {
        finished = to_the_end(&attempt) => panic!("ended by itself: {finished:?}"),
        pids = bench.pids(2) => pids,
    };
    let left = since_boot();
    wait_until(|| !pids.iter().any(|pid| is_there(*pid))).await;
    assert!(since_boot() >= left + patience - Duration::from_millis(100), "it was given its time");
}

/// A stop is an order of the agent: nobody else is asked.
#[tokio::test]
async fn a_program_that_was_stopped_does_not_look_for_the_next_agent() {
    let bench = Bench::with_successor(20 * TIMEOUT);
    let attempt =
        bench.shell("trap '' TERM; echo $PPID >> $OUTSIDE/pids; while :; do sleep 0.1; done");
    let stop = async {
        bench.pids(1).await;
        Duration::from_millis(100)
    };
    assert_eq!(run(&attempt, never(), stop).await.ending, Ending::Stopped);
    let supervisor = bench.pids(1).await[0];
    drop((bench, attempt));
    wait_until(|| !is_there(supervisor)).await;
}
