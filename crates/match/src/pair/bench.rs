//! Runs `ENGINE bench`. Its node count identifies the search of a build, on any machine and with any compiler.

use std::collections::BTreeMap;
use std::io::{self, BufReader};
use std::process::Stdio;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use ringrift_wire::pair::{BENCH_FAILURE, PairSpec};

use crate::engine::output::next_line;
use crate::group::Group;
use crate::launcher::{self, ENGINE_NICE};

/// The timeout of OpenBench, which engines are written for. A longer reply timeout replaces it.
const TIMEOUT_MIN: Duration = Duration::from_secs(60);

/// The node counts that the pair asks for, by contestant. An error says why this node must not play.
pub(super) fn prove(spec: &PairSpec) -> Result<BTreeMap<String, u64>, String> {
    let timeout = Duration::from_millis(spec.reply_timeout_ms).max(TIMEOUT_MIN);
    let mut counts = BTreeMap::new();
    let mut by_command = BTreeMap::new();
    for contestant in spec.contestants.iter().chain(spec.trial.iter().flatten()) {
        let name = &contestant.name;
        let argv = &contestant.argv;
        let Some(expected) = spec.bench.get(name) else { continue };
        let found = by_command.entry(argv).or_insert_with(|| run(argv, timeout)).as_ref();
        let found = *found.map_err(|cause| format!("{BENCH_FAILURE}{name} failed: {cause}"))?;
        if let Some(expected) = expected.filter(|it| *it != found) {
            return Err(format!(
                "{BENCH_FAILURE}{name} has {found} nodes instead of {expected}: it is another build, or its search is not deterministic"
            ));
        }
        counts.insert(name.clone(), found);
    }
    Ok(counts)
}

fn run(argv: &[String], timeout: Duration) -> io::Result<u64> {
    let group = Group::open(ENGINE_NICE)?;
    let (output, input) = io::pipe()?;
    // Stockfish prints its total to standard error.
    let mut child = group
        .command(argv)
        .arg("bench")
        .stdin(Stdio::null())
        .stdout(input.try_clone()?)
        .stderr(input)
        .spawn()?;
    let (sender, receiver) = mpsc::sync_channel(1);
    let reader =
        thread::Builder::new().spawn(move || sender.send(last_count(BufReader::new(output))));
    let count = reader.map(|_| receiver.recv_timeout(timeout));
    drop(group);
    child.kill().and_then(|()| child.wait())?;
    count?.unwrap_or_else(|_| {
        Err(io::Error::other(format!(
            "it did not end within {} s; --reply-timeout allows more",
            timeout.as_secs()
        )))
    })
}

fn last_count(mut output: impl io::BufRead) -> io::Result<u64> {
    let mut count = None;
    let mut last = String::new();
    while let Some(line) = next_line(&mut output)? {
        if let Some(reason) = launcher::refusal(&line) {
            return Err(io::Error::other(reason));
        }
        count = count_in(&line).or(count);
        last = if line.is_empty() { last } else { format!("; its last output: {line:.200}") };
    }
    count.ok_or_else(|| {
        io::Error::other(format!(
            "with the argument `bench` it printed no line such as `4712710 nodes`{last}"
        ))
    })
}

/// The forms that OpenBench accepts: `7 nodes`, `nodes 7` and `nodes searched 7`, in any case and with any punctuation.
fn count_in(line: &str) -> Option<u64> {
    let line = line.to_ascii_lowercase();
    let words = Vec::from_iter(
        line.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty()),
    );
    (0..words.len()).find_map(|at| match words[at..] {
        ["nodes", "searched", count, ..] | ["nodes", count, ..] | [count, "nodes", ..] => {
            count.parse().ok()
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::last_count;

    #[test]
    fn the_last_node_count_is_the_total() {
        for output in [
            "info depth 9 nodes 80\nTotal time (ms) : 9\nNodes searched  : 4712710\nNodes/second    : 5\n",
            "[# 50] 80 nodes 7 nps\r\nOVERALL: 4712710 nodes 1323423 nps\r\n",
            "Nodes: 4712710\nNPS: 9\n\n",
        ] {
            assert_eq!(last_count(output.as_bytes()).unwrap(), 4_712_710, "{output}");
        }
        let error = last_count(&b"unknown argument\n\n"[..]).unwrap_err().to_string();
        assert!(error.ends_with("its last output: unknown argument"), "{error}");
    }
}
