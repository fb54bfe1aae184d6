//! `ringrift-match pairs`: engines stay from one pair to the next.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use ringrift_wire::pair::{Ending, PairReport, WARM_REPORT_FIELD};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::program::{PROGRAM, assert_has, calm, hashes, pair, report};
use crate::stockfish;

/// The replies of one runner. All pairs wait in its input, so it is never idle. It may end before the last one.
fn replies(pairs: &[Value]) -> Vec<Value> {
    let mut input = NamedTempFile::new().unwrap();
    for pair in pairs {
        writeln!(input, "{}", json!({"id": "w1", "payload": pair})).unwrap();
    }
    let output =
        Command::new(PROGRAM).arg("pairs").stdin(input.reopen().unwrap()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::Deserializer::from_slice(&output.stdout).into_iter().map(Result::unwrap).collect()
}

fn reports(pairs: &[Value]) -> Vec<PairReport> {
    let read = |reply: Value| serde_json::from_value(reply["result"][WARM_REPORT_FIELD].clone());
    replies(pairs).into_iter().map(|reply| read(reply).unwrap()).collect()
}

/// A contestant that writes a line into a file whenever it starts.
struct Counted {
    contestant: Value,
    starts: NamedTempFile,
}

impl Counted {
    fn new(name: &str, command: &str) -> Self {
        let starts = NamedTempFile::new().unwrap();
        let script = format!("echo >> {}; {command}", starts.path().display());
        let contestant =
            json!({"name": name, "argv": ["sh", "-c", script], "limit": {"nodes": 20}});
        Self { contestant, starts }
    }

    fn sound(name: &str) -> Self {
        Self::new(name, &format!("exec {PROGRAM} engine"))
    }

    fn against(&self, other: &Self) -> Value {
        let mut spec = pair(&[], &[], &Value::Null);
        spec["contestants"] = json!([self.contestant, other.contestant]);
        spec["plies_max"] = json!(14);
        spec
    }

    fn starts(&self) -> usize {
        std::fs::read_to_string(self.starts.path()).unwrap().lines().count()
    }
}

#[test]
fn engines_that_stay_play_the_same_games_as_new_ones() {
    for engine in ["own", stockfish::installed()] {
        let pairs = [0, 1, 2].map(|index| {
            let mut spec = pair(&[engine], &[engine], &json!({"nodes": 300}));
            spec["index"] = json!(index);
            spec["reply_timeout_ms"] = json!(30_000);
            spec
        });
        assert_eq!(hashes(&reports(&pairs)[2]), hashes(&report(&pairs[2])), "{engine}");
    }
}

#[test]
fn both_engines_start_again_when_either_contestant_changes() {
    let new = Counted::sound("new");
    let old = Counted::sound("old");
    let older = Counted::sound("older");
    let mut stronger = new.against(&older);
    stronger["contestants"][1]["limit"] = json!({"nodes": 21});
    let pairs = [new.against(&old), new.against(&old), new.against(&older), stronger];
    assert_eq!(reports(&pairs).len(), 4);
    assert_eq!([&new, &old, &older].map(Counted::starts), [3, 1, 2]);
}

#[test]
fn an_engine_that_died_between_two_pairs_loses_no_game() {
    // It ends at the first command after the last move of its second game.
    let script = format!(
        "moves=0; while read -r line; do [ $moves -lt 6 ] || break; echo \"$line\"; \
         case $line in go*) moves=$((moves + 1));; esac; done | {PROGRAM} engine"
    );
    let new = Counted::sound("new");
    let old = Counted::new("old", &script);
    let reports = reports(&[new.against(&old), new.against(&old)]);
    assert!(reports[0].games.iter().all(|game| game.ending == Ending::PlyLimit), "{reports:?}");
    assert_eq!(hashes(&reports[0]), hashes(&reports[1]));
    assert_eq!([new.starts(), old.starts()], [2, 2]);
}

#[test]
fn the_runner_ends_after_twenty_pairs() {
    let new = Counted::sound("new");
    let old = Counted::sound("old");
    assert_eq!(reports(&vec![new.against(&old); 21]).len(), 20);
    assert_eq!([new.starts(), old.starts()], [1, 1]);
}

#[test]
fn the_runner_ends_after_a_fault() {
    for kind in ["illegal", "killed", "exit-at-start"] {
        let old = Counted::new("old", &format!("exec {PROGRAM} engine --misbehave {kind}"));
        let new = Counted::sound("new");
        assert_eq!(reports(&vec![new.against(&old); 2]).len(), 1, "{kind}");
    }
}

#[test]
fn the_runner_ends_when_no_pair_comes() {
    let mut command = Command::new(PROGRAM);
    let mut runner =
        command.arg("pairs").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut input = runner.stdin.take().unwrap();
    let spec = pair(&["own"], &["own"], &json!({"nodes": 20}));
    writeln!(input, "{}", json!({"id": "w1", "payload": spec})).unwrap();
    assert_eq!(BufReader::new(runner.stdout.take().unwrap()).lines().count(), 1);
    assert!(runner.wait().unwrap().success());
}

#[test]
fn a_bad_pair_is_refused_for_good() {
    let mut spec = pair(&["own"], &["own"], &json!({"nodes": 20}));
    spec["reply_timeout_ms"] = json!(1);
    let reply = &replies(&[spec])[0];
    assert_eq!(reply["retry"], false, "{reply}");
    assert!(reply["error"].as_str().unwrap().contains("reply_timeout_ms"), "{reply}");
}

#[test]
fn timed_engines_stay_for_the_given_pairs() {
    let mut new = Counted::new("new", &slow("go", 0));
    let old = Counted::new("old", &slow("go", 0));
    // As with `scale_nps`.
    let pairs = [1_000, 1_100, 1_200, 1_300].map(|ms| {
        new.contestant["limit"] = json!({"movetime_ms": ms});
        let mut spec = new.against(&old);
        spec["rules"] = json!({"keep_engines": 3, "pgn_nodes": true});
        spec
    });
    let reports = reports(&pairs);
    assert_eq!([reports.len(), new.starts(), old.starts()], [3, 1, 1]);
    assert_has(&reports[2].games[0].pgn, &["1.2/move", "s, n="]);
}

/// The script of an engine that sleeps when it first gets a command, and then moves at once.
fn slow(command: &str, seconds: u32) -> String {
    format!(
        "while read -r line; do case $line in {command}*) sleep ${{rest:-{seconds}}}; rest=0;; esac; \
         case $line in go*) line='go nodes 200';; esac; echo \"$line\"; done | {PROGRAM} engine"
    )
}

#[test]
fn the_first_search_is_not_timed() {
    for limit in
        [json!({"movetime_ms": 1_000}), json!({"clock": {"base_ms": 1_000, "increment_ms": 500}})]
    {
        let mut old = Counted::new("old", &slow("go", 2));
        old.contestant["limit"] = limit;
        let report = calm(&Counted::sound("new").against(&old));
        assert!(report.games.iter().all(|game| game.ending == Ending::PlyLimit), "{report:?}");
    }
}

#[test]
fn a_slow_start_names_the_flag() {
    let report =
        report(&Counted::sound("new").against(&Counted::new("old", &slow("ucinewgame", 60))));
    assert_has(report.games[0].detail.as_ref().unwrap(), &["raise --reply-timeout"]);
}
