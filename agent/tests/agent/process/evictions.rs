//! SIGTERM from the agent, and from outside to the program and its supervisor.

use ringrift_wire::process::Sigterm;

use super::*;

const WAITS: &str = "echo $PPID >> $OUTSIDE/pids; echo $$ >> $OUTSIDE/pids; sleep 600 & wait";

/// Returns when the program has ended.
async fn signal_all(bench: &Bench) {
    let pids = bench.pids(2).await;
    for pid in &pids {
        kill_process(Pid::from_raw(*pid).unwrap(), Signal::TERM).unwrap();
    }
    wait_until(|| !is_there(pids[1])).await;
}

#[tokio::test]
async fn an_outcome_waits_for_the_agent_that_gets_its_signal_last() {
    for (trap, reply) in [("-", None), ("'exit 0'", None), ("'echo {}; exit'", Some(b"{".to_vec()))]
    {
        let bench = Bench::new();
        let attempt = Attempt { reply, ..bench.shell(&format!("trap {trap} TERM; {WAITS}")) };
        let stop = async {
            signal_all(&bench).await;
            tokio::time::sleep(Duration::from_millis(300)).await;
            TIMEOUT
        };
        assert_eq!(run(&attempt, never(), stop).await.ending, Ending::Stopped, "{trap}");
    }
}

#[tokio::test]
async fn the_next_agent_gets_no_result() {
    let bench = Bench::with_successor(TIMEOUT);
    let attempt = bench.shell(&format!("trap 'exit 0' TERM; {WAITS}"));
    tokio::select! {
        finished = to_the_end(&attempt) => panic!("reported: {finished:?}"),
        () = signal_all(&bench) => {}
    }
    let returned = Successor::open(bench.root.path()).unwrap().0.next().await;
    assert_eq!(resume(&attempt, returned, never(), pending()).await.ending, Ending::LeaseEnded);
}

#[tokio::test]
async fn the_child_of_a_terminated_shell_gets_its_grace() {
    let bench = Bench::new();
    let saves = "trap '' TERM; echo $PPID >> $OUTSIDE/pids; echo $$ >> $OUTSIDE/pids
        until [ -e $OUTSIDE/go ]; do sleep 0.05; done; touch $OUTSIDE/saved";
    let stop = async {
        signal_all(&bench).await;
        std::fs::write(bench.at("go"), "").unwrap();
        TIMEOUT
    };
    let finished = run(&bench.shell(&format!("({saves}) & wait")), never(), stop).await;
    assert_eq!((finished.ending, bench.at("saved").exists()), (Ending::Stopped, true));
}

#[tokio::test]
async fn a_signal_for_the_program_alone_is_a_failure_and_leaves_no_process() {
    let bench = Bench::new();
    let finished = to_the_end(&bench.shell("sleep 600 & echo $! > $OUTSIDE/pids; kill $$")).await;
    assert_eq!(finished.ending, Ending::Signalled { signal: 15 });
    assert!(!is_there(bench.pids(1).await[0]));
}

#[tokio::test]
async fn the_other_processes_can_get_sigterm_after_the_main_one() {
    let script = r#"
        (trap 'echo worker >> $OUTSIDE/order; exit' TERM; echo $$ >> $OUTSIDE/pids; sleep 600 & wait) &
        trap 'sleep 1; echo main >> $OUTSIDE/order; exit' TERM; echo $$ >> $OUTSIDE/pids; wait"#;
    for (sigterm, order) in [(Sigterm::All, "worker\nmain\n"), (Sigterm::Main, "main\nworker\n")] {
        let bench = Bench::new();
        let mut attempt = bench.shell(script);
        attempt.interruption.sigterm = sigterm;
        let stop = async {
            bench.pids(2).await;
            TIMEOUT
        };
        assert_eq!(run(&attempt, never(), stop).await.ending, Ending::Stopped);
        assert_eq!(lines(&bench.at("order")).concat(), order);
    }
}
