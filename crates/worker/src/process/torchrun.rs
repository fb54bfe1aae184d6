//! Finds the cause in the output of a failed `torchrun`, which ends with a summary that has no exception.

use std::collections::BTreeMap;

use ringrift_supervisor::peers::has_lost_peer;

/// torchrun logs this when a rank has failed, before its own traceback.
const FAILED: &str = "failed (exitcode: ";
const SUMMARY: &str = "errors.ChildFailedError";
const TRACEBACK: &str = "Traceback (most recent call last):";

/// The traceback of the rank that failed first, or else torchrun's line about it. `None` for other output.
pub(super) fn cause(stderr: &str) -> Option<String> {
    let (before_summary, _summary) = stderr.rsplit_once(SUMMARY)?;
    let (of_ranks, report) = before_summary.rsplit_once(FAILED)?;
    // A rank that a signal has ended printed nothing, and any traceback is about something else.
    let is_signalled = report.starts_with('-');
    if !is_signalled && let Some(traceback) = first_failure(of_ranks) {
        return Some(traceback);
    }
    let line = report.lines().next()?;
    let facts = line.split_once(" (pid: ").map_or(line, |(facts, _binary)| facts);
    Some(format!("a rank of torchrun {FAILED}{facts}"))
}

/// The last traceback of one rank.
#[derive(Default)]
struct Traceback<'a> {
    lines: Vec<&'a str>,
    /// The number of the line that names its exception.
    end: Option<usize>,
}

fn first_failure(output: &str) -> Option<String> {
    let mut tracebacks = BTreeMap::<&str, Traceback<'_>>::new();
    for (number, line) in output.lines().enumerate() {
        let (rank, text) = split_rank(line);
        if text.ends_with(TRACEBACK) {
            tracebacks.insert(rank, Traceback::default());
        } else if let Some(traceback) = tracebacks.get_mut(rank)
            && traceback.end.is_none()
        {
            traceback.lines.push(line);
            if !text.is_empty() && !text.starts_with(' ') {
                traceback.end = Some(number);
            }
        }
    }
    let complete = tracebacks.into_iter().filter(|(_, traceback)| traceback.end.is_some());
    let (_rank, first) = complete.min_by_key(|(rank, traceback)| {
        let is_effect = traceback.lines.last().is_some_and(|exception| has_lost_peer(exception));
        // A program may also log an exception that it has caught, but that gets no prefix.
        (is_effect, rank.is_empty(), traceback.end)
    })?;
    Some(first.lines.join("\n"))
}

/// Once a rank has joined its group, the lines of its tracebacks begin like `[rank1]: `.
fn split_rank(line: &str) -> (&str, &str) {
    let prefixed = line.rsplit_once("[rank").and_then(|(_progress, rest)| rest.split_once("]: "));
    prefixed.unwrap_or(("", line))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOST: &str = "[rank0]: Traceback (most recent call last):
[rank0]:   File \"f.py\", line 9, in <module>
[rank0]: RuntimeError: [pair.cc:553] Connection closed by peer [127.0.0.1]:46317.
";

    fn failed(of_ranks: &str, code: i32) -> Option<String> {
        cause(&format!(
            "{of_ranks}W0108 09:57:28.284000 30258 api.py:1028] Sending process 30260 closing signal SIGTERM
E0108 09:57:28.317000 30258 api.py:1002] failed (exitcode: {code}) local_rank: 1 (pid: 30261) of binary: python
Traceback (most recent call last):
  File \"api.py\", line 383, in launch_agent
torch.distributed.elastic.multiprocessing.errors.ChildFailedError:
========
f.py FAILED
========
"
        ))
    }

    #[test]
    fn the_cause_is_the_last_exception_of_the_rank_that_did_not_just_lose_its_peer() {
        let chained = "[rank1]: Traceback (most recent call last):
[rank1]: KeyError: 'x'

[rank1]: The above exception was the direct cause of the following exception:

[rank1]: Traceback (most recent call last):
[rank1]:   File \"f.py\", line 7, in <module>
[rank1]: ValueError: no shard
";
        let expected =
            "[rank1]:   File \"f.py\", line 7, in <module>\n[rank1]: ValueError: no shard";
        for output in [format!("{chained}{LOST}"), format!("{LOST}{chained}")] {
            assert_eq!(failed(&output, 1).unwrap(), expected);
        }
    }

    #[test]
    fn a_rank_may_fail_before_it_joins_or_without_an_exception() {
        let early = "Traceback (most recent call last):\n  File \"f.py\"\nImportError: no zero\n";
        assert_eq!(failed(early, 1).unwrap(), "  File \"f.py\"\nImportError: no zero");
        let killed = "a rank of torchrun failed (exitcode: -9) local_rank: 1";
        assert_eq!(failed(LOST, -9).unwrap(), killed);
        assert_eq!(failed("", 3).unwrap(), killed.replace("-9", "3"));
        assert_eq!(cause(early), None);
    }
}
