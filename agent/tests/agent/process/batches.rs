//! Several programs, or several tasks of a persistent program, by one message.

use std::sync::Arc;

use ringrift_worker::process::{Attempt, BatchResult, Ending, Successor, resume, run_batch};
use serde_json::json;

use super::{Bench, Duration, TIMEOUT, is_there, lines, never, pending, to_the_end, wait_until};

/// Notes each task in `begun`, prints it on both streams, and replies with its id. Some ids do more.
const SERVES: &str = r#"
while read -r task; do
  id=${task#*:\"} id=${id%%\"*}
  echo "$id" >> begun; echo "out $id"; echo "error $id" >&2
  case $id in
    dies) exit 3 ;;
    slow) echo $$ >> pids; until [ -e go ]; do sleep 0.02; done ;;
    stops) echo $$ >> pids; kill -STOP $PPID; sleep 600 ;;
    kills) kill -9 $PPID; sleep 600 ;;
  esac
  echo "{\"id\": \"$id\", \"result\": \"$id\"}"
  [ "$id" != last ] || exit 0
done"#;

/// Tasks for a program that has started, and waits for them.
async fn tasks<T: AsRef<str>>(bench: &Bench, ids: &[T]) -> Vec<Attempt> {
    assert_eq!(to_the_end(&bench.task("first", SERVES)).await.ending, done("first"));
    let task = |id: &T| Attempt { note: id.as_ref().into(), ..bench.task(id.as_ref(), SERVES) };
    ids.iter().map(task).collect()
}

fn done(id: &str) -> Ending {
    Ending::Done { result: json!(id).into() }
}

async fn batch(attempts: &[Attempt]) -> BatchResult {
    run_batch(attempts.iter().map(|attempt| (attempt, never())).collect(), pending()).await
}

/// Runs all attempts, in as few batches as this machine allows. Also returns the most that one batch has finished.
async fn all(attempts: &[Attempt]) -> (Vec<Ending>, usize) {
    let mut endings = Vec::new();
    let mut most = 0;
    while let rest @ [_, ..] = &attempts[endings.len()..] {
        let BatchResult { mut finished, underway } = batch(rest).await;
        most = most.max(finished.len());
        match underway {
            Some(it) => finished.push(it.finish(&rest[finished.len()], never(), pending()).await),
            None if finished.is_empty() => finished.push(to_the_end(&rest[0]).await),
            None => {}
        }
        endings.extend(finished.into_iter().map(|finished| finished.ending));
    }
    (endings, most)
}

#[tokio::test]
async fn each_task_of_a_batch_runs_once_and_has_its_own_result_and_output() {
    let bench = Bench::new();
    let ids: Vec<String> = (0..200).map(|number| format!("w{number}")).collect();
    let (endings, most) = all(&tasks(&bench, &ids).await).await;
    assert!(most > 1, "no batch had two tasks");
    assert_eq!(endings, ids.iter().map(|id| done(id)).collect::<Vec<_>>());
    assert_eq!(lines(&bench.at("begun"))[1..].concat(), ids.join("\n") + "\n");
    for id in &ids {
        let mut log = lines(&bench.at(&format!("{id}.log")));
        log.sort();
        assert_eq!(log, [format!("error {id}\n"), format!("out {id}\n")]);
    }
}

#[tokio::test]
async fn a_supervisor_has_the_policy_for_batches_during_a_batch_and_no_program_inherits_it() {
    // Field 41 is the policy: 0 is the usual one, and 3 is SCHED_BATCH.
    let script = r#"while read -r task; do id=${task#*:\"} id=${id%%\"*}
        [ "$id" != dies ] || exit 3
        read -r stat < /proc/$$/stat; set -- $stat; own=${41}
        read -r stat < /proc/$PPID/stat; set -- $stat
        echo "{\"id\": \"$id\", \"result\": \"$own ${41}\"}"
    done"#;
    let bench = Bench::new();
    assert_eq!(to_the_end(&bench.task("first", script)).await.ending, done("0 0"));
    let ids = (0..200).map(|number| format!("w{number}")).chain(["dies".to_owned()]);
    let (endings, _) = all(&Vec::from_iter(ids.map(|id| bench.task(&id, script)))).await;
    assert!(endings.contains(&done("0 3")), "{endings:?}");
    assert_eq!(to_the_end(&bench.task("next", script)).await.ending, done("0 0"));
}

#[tokio::test]
async fn a_program_that_ends_in_a_batch_fails_only_the_task_that_it_had() {
    let bench = Bench::new();
    let (endings, _) = all(&tasks(&bench, &["a", "dies", "b", "last", "c"]).await).await;
    assert_eq!(
        endings,
        [done("a"), Ending::Exited { code: 3 }, done("b"), done("last"), done("c")]
    );
    assert_eq!(lines(&bench.at("begun")).concat(), "first\na\ndies\nb\nlast\nc\n");
}

#[tokio::test]
async fn a_slow_task_ends_its_batch_and_the_tasks_behind_it_never_begin() {
    let bench = Bench::new();
    let attempts = tasks(&bench, &["slow", "behind"]).await;
    let BatchResult { finished, underway } = batch(&attempts).await;
    assert!(finished.is_empty());
    std::fs::write(bench.at("go"), "").unwrap();
    assert_eq!(
        underway.unwrap().finish(&attempts[0], never(), pending()).await.ending,
        done("slow")
    );
    assert_eq!(to_the_end(&bench.task("next", SERVES)).await.ending, done("next"));
    assert_eq!(lines(&bench.at("begun")).concat(), "first\nslow\nnext\n");
}

#[tokio::test]
async fn a_task_of_a_batch_is_stopped_when_its_time_is_over() {
    let bench = Bench::new();
    let attempts = tasks(&bench, &["slow", "behind"]).await;
    let short = Attempt { timeout: Duration::from_secs(1), ..attempts[0].clone() };
    let (endings, _) = all(&[short, attempts[1].clone()]).await;
    assert!(matches!(endings[0], Ending::TimedOut { .. }), "{endings:?}");
    assert_eq!(endings[1], done("behind"));
}

#[tokio::test]
async fn a_task_that_kills_its_supervisor_is_found_singly() {
    let bench = Bench::new();
    let (endings, _) = all(&tasks(&bench, &["a", "kills", "b"]).await).await;
    assert_eq!(endings, [done("a"), Ending::Lost, done("b")]);
}

#[tokio::test]
async fn a_supervisor_that_hangs_in_a_batch_is_killed_when_a_task_must_end() {
    for is_cancelled in [false, true] {
        let bench = Bench::new();
        let mut attempt = tasks(&bench, &["stops"]).await.remove(0);
        if !is_cancelled {
            attempt.timeout = Duration::from_secs(2);
        }
        let stop = async {
            let program = bench.pids(1).await[0];
            wait_until(|| is_cancelled || !is_there(program)).await;
        };
        // Without a reason to end, it would be given ten seconds.
        let ended = run_batch(vec![(&attempt, never())], stop);
        let result = tokio::time::timeout(Duration::from_secs(9), ended).await.unwrap();
        // On a busy machine the batch may be over before the program has stopped its supervisor.
        if let Some(underway) = result.underway {
            underway.finish(&attempt, never(), async { Duration::ZERO }).await;
        }
        let pids = lines(&bench.at("pids"));
        wait_until(|| !pids.iter().any(|pid| is_there(pid.trim().parse().unwrap()))).await;
    }
}

#[tokio::test]
async fn a_batch_has_only_tasks_of_one_program() {
    let bench = Bench::new();
    let mut attempts = tasks(&bench, &["a", "other"]).await;
    Arc::make_mut(&mut attempts[1].env).insert("OTHER".to_owned(), "1".to_owned());
    let BatchResult { finished, underway } = batch(&attempts).await;
    assert_eq!(finished.len() + usize::from(underway.is_some()), 1);
    let BatchResult { finished, underway } = batch(&attempts[1..]).await;
    assert!(finished.is_empty() && underway.is_none(), "its program does not run yet");
}

#[tokio::test]
async fn the_next_agent_goes_on_with_the_running_task_of_a_batch_and_with_no_other() {
    let bench = Bench::with_successor(TIMEOUT);
    let attempts = tasks(&bench, &["slow", "behind"]).await;
    drop(batch(&attempts).await);
    let program = bench.pids(1).await[0];
    let (mut next, _) = Successor::open(bench.root.path()).unwrap();
    let returned = next.next().await;
    assert_eq!(returned.note, b"slow");
    std::fs::write(bench.at("go"), "").unwrap();
    assert_eq!(resume(&attempts[0], returned, never(), pending()).await.ending, done("slow"));
    wait_until(|| !is_there(program)).await;
    assert_eq!(lines(&bench.at("begun")).concat(), "first\nslow\n");
}

/// One program for each script, with a temporary folder and a log of its own. Each notes its number in `begun`.
fn programs(bench: &Bench, scripts: &[&str]) -> Vec<Attempt> {
    let program = |(number, script)| Attempt {
        directory: bench.at(&format!("folder{number}")),
        log: bench.at(&format!("{number}.log")),
        note: format!("{number}").into(),
        ..bench.shell(&format!("echo {number} >> $OUTSIDE/begun; {script}"))
    };
    scripts.iter().enumerate().map(program).collect()
}

const WAITS: &str =
    "echo $$ >> $OUTSIDE/pids; until [ -e $OUTSIDE/go ]; do sleep 0.02; done; touch file";
const WELL: Ending = Ending::Exited { code: 0 };

#[tokio::test]
async fn each_program_of_a_batch_runs_once_and_has_its_own_end_output_and_folder() {
    let bench = Bench::new();
    let scripts: Vec<String> =
        (0..60).map(|code| format!("echo *; : > file; exit {code}")).collect();
    let attempts = programs(&bench, &scripts.iter().map(String::as_str).collect::<Vec<_>>());
    let (endings, most) = all(&attempts).await;
    assert!(most > 1, "no batch had two programs");
    assert_eq!(endings, (0..60).map(|code| Ending::Exited { code }).collect::<Vec<_>>());
    assert_eq!(lines(&bench.at("begun")), (0..60).map(|it| format!("{it}\n")).collect::<Vec<_>>());
    for attempt in attempts {
        assert_eq!(lines(&attempt.log), ["*\n"], "its folder was empty");
        assert!(!attempt.directory.exists());
    }
}

#[tokio::test]
async fn a_slow_program_keeps_its_folder_and_the_programs_behind_it_never_begin() {
    let bench = Bench::new();
    let attempts = programs(&bench, &[WAITS, "true"]);
    let BatchResult { finished, underway } = batch(&attempts).await;
    assert!(finished.is_empty() && !attempts[1].directory.exists());
    std::fs::write(bench.at("go"), "").unwrap();
    assert_eq!(underway.unwrap().finish(&attempts[0], never(), pending()).await.ending, WELL);
    assert_eq!(lines(&bench.at("begun")), ["0\n"]);
}

#[tokio::test]
async fn a_program_of_a_batch_that_cannot_start_fails_alone() {
    let bench = Bench::new();
    let mut attempts = programs(&bench, &["true"; 3]);
    attempts[1].argv = vec!["/nonexistent".to_owned()];
    let (endings, _) = all(&attempts).await;
    assert!(
        matches!(
            &endings[..],
            [Ending::Exited { code: 0 }, Ending::NotStarted { .. }, Ending::Exited { code: 0 }]
        ),
        "{endings:?}"
    );
    assert_eq!(lines(&bench.at("begun")), ["0\n", "2\n"]);
}

#[tokio::test]
async fn a_program_that_kills_its_supervisor_in_a_batch_is_killed_too() {
    let bench = Bench::new();
    // Its name is not UTF-8, and it is alone in its group.
    let script = r"echo $$ >> $OUTSIDE/pids; printf '\320' > /proc/$$/comm; mkfifo $OUTSIDE/$$; kill -9 $PPID; read x < $OUTSIDE/$$";
    let attempts = programs(&bench, &[script]);
    assert_eq!(all(&attempts).await.0, [Ending::Lost]);
    // The orphan may stay a zombie, which has no command line.
    let runs = |pid: &String| {
        std::fs::read(format!("/proc/{}/cmdline", pid.trim())).is_ok_and(|it| !it.is_empty())
    };
    wait_until(|| !lines(&bench.at("pids")).iter().any(runs)).await;
}

#[tokio::test]
async fn the_next_agent_goes_on_with_the_running_program_of_a_batch() {
    let bench = Bench::with_successor(TIMEOUT);
    let attempts = programs(&bench, &[WAITS, "true"]);
    drop(batch(&attempts).await);
    let (mut next, _) = Successor::open(bench.root.path()).unwrap();
    let returned = next.next().await;
    assert_eq!(returned.note, b"0");
    std::fs::write(bench.at("go"), "").unwrap();
    assert_eq!(resume(&attempts[0], returned, never(), pending()).await.ending, WELL);
    assert_eq!(lines(&bench.at("begun")), ["0\n"]);
}
