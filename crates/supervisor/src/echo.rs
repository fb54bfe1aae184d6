//! Copies the lines of a task to the log of its container.

use std::io::Write;
use std::mem::take;
use std::time::Duration;

use ringrift_supervisor::Echo;

/// Bytes a second that one slot of a pod may copy to the container's log, so that log collectors keep up.
const ECHO_RATE_BYTES_MAX: u128 = 256 * 1024;
/// Bytes that it may copy at once after a quiet time. The kubelet rotates a log at 10 MiB.
const ECHO_BURST_BYTES_MAX: u128 = 4 * 1024 * 1024;
/// Longer lines are split. All slots share one pipe, which keeps only writes of up to 4 KiB whole.
const RECORD_BYTES: usize = 4_000;
/// Output without a line end is written at this length.
const PENDING_BYTES: usize = 64 * 1024;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pipe {
    Stdout,
    Stderr,
}

pub(crate) struct ContainerLog<W> {
    target: W,
    task: Option<Echo>,
    /// The unfinished line of each pipe.
    pending: [Vec<u8>; 2],
    /// The part of the burst that was in use at the time `measured`, in millionths of a byte.
    used: u128,
    measured: Duration,
    dropped: u64,
}

const MILLION: u128 = 1_000_000;

impl<W: Write> ContainerLog<W> {
    pub(crate) fn new(target: W) -> Self {
        Self {
            target,
            task: None,
            pending: Default::default(),
            used: 0,
            measured: Duration::ZERO,
            dropped: 0,
        }
    }

    /// Writes the rest of the task before.
    pub(crate) fn switch_to(&mut self, task: Option<Echo>) {
        self.end_line(Pipe::Stdout);
        self.end_line(Pipe::Stderr);
        if self.used < ECHO_BURST_BYTES_MAX * MILLION {
            self.report_dropped();
        }
        self.task = task;
    }

    /// Each step of a progress bar is a line.
    pub(crate) fn add(&mut self, pipe: Pipe, bytes: &[u8], now: Duration) {
        let passed = now.saturating_sub(std::mem::replace(&mut self.measured, now));
        self.used =
            self.used.saturating_sub(passed.as_micros().saturating_mul(ECHO_RATE_BYTES_MAX));
        for (at, part) in bytes.split(|byte| matches!(byte, b'\n' | b'\r')).enumerate() {
            if at > 0 || self.pending[pipe as usize].len() >= PENDING_BYTES {
                self.end_line(pipe);
            }
            self.pending[pipe as usize].extend_from_slice(part);
        }
    }

    fn end_line(&mut self, pipe: Pipe) {
        let line = take(&mut self.pending[pipe as usize]);
        // One reserve is for the report of a gap. The second makes gaps few and long.
        let reserve = ECHO_RATE_BYTES_MAX * if self.dropped > 0 { 2 } else { 1 };
        if self.used > (ECHO_BURST_BYTES_MAX - reserve) * MILLION {
            self.dropped += u64::from(!line.is_empty());
        } else if !line.is_empty() {
            self.report_dropped();
            self.write(pipe, &String::from_utf8_lossy(&line));
        }
    }

    fn report_dropped(&mut self) {
        if let lines @ 1.. = take(&mut self.dropped) {
            self.write(Pipe::Stderr, &format!("[ringrift: {lines} lines came too fast for this log; see `kubectl ringrift logs`]"));
        }
    }

    fn write(&mut self, pipe: Pipe, line: &str) {
        let Some(Echo { prefix, is_json, .. }) = &self.task else { return };
        let name = if pipe == Pipe::Stdout { "stdout" } else { "stderr" };
        let mut letters = line.chars().peekable();
        while letters.peek().is_some() {
            let mut record = if *is_json {
                format!("{prefix}\"{name}\":\"")
            } else {
                format!("{prefix}{name}: ")
            };
            for letter in letters.by_ref() {
                match letter {
                    '"' | '\\' if *is_json => record.extend(['\\', letter]),
                    _ if letter.is_control() && (*is_json || letter != '\t') => {
                        record.push_str(&format!("\\u{:04x}", u32::from(letter)))
                    }
                    _ => record.push(letter),
                }
                if record.len() >= RECORD_BYTES {
                    break;
                }
            }
            record.push_str(if *is_json { "\"}\n" } else { "\n" });
            self.used += record.len() as u128 * MILLION;
            let _nobody_reads = self.target.write_all(record.as_bytes());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(prefix: &str) -> ContainerLog<Vec<u8>> {
        let mut log = ContainerLog::new(Vec::new());
        log.switch_to(Some(Echo {
            prefix: prefix.into(),
            is_json: prefix == "{",
            has_stdout: true,
        }));
        log
    }

    fn written(log: &mut ContainerLog<Vec<u8>>) -> String {
        String::from_utf8(take(&mut log.target)).unwrap()
    }

    #[test]
    fn a_line_is_written_when_it_ends_and_stays_text() {
        let mut log = log("{");
        log.add(Pipe::Stdout, b"\"a\\\x1b\r\nb\xc3", Duration::ZERO);
        assert_eq!(written(&mut log), "{\"stdout\":\"\\\"a\\\\\\u001b\"}\n");
        log.add(Pipe::Stderr, b"\xff\n", Duration::ZERO);
        log.add(Pipe::Stdout, b"\xa4", Duration::ZERO);
        log.switch_to(None);
        assert_eq!(written(&mut log), "{\"stderr\":\"\u{fffd}\"}\n{\"stdout\":\"b\u{e4}\"}\n");
    }

    #[test]
    fn a_long_line_is_split_into_writes_that_a_pipe_keeps_whole() {
        let mut log = log("w1 ");
        log.add(Pipe::Stdout, format!("{}\n", "x\0".repeat(5_000)).as_bytes(), Duration::ZERO);
        let text = written(&mut log);
        assert!(text.lines().all(|line| line.starts_with("w1 stdout: ") && line.len() < 4_096));
        assert_eq!(text.matches('x').count(), 5_000);
    }

    #[test]
    fn a_flood_keeps_to_the_rate_and_its_gaps_are_counted() {
        let mut log = log("");
        let chunk = format!("{}\n", "x".repeat(1_000)).repeat(100);
        for tenth in 0..=100 {
            log.add(Pipe::Stdout, chunk.as_bytes(), Duration::from_millis(tenth * 100));
        }
        log.switch_to(None);
        let text = written(&mut log);
        let most = ECHO_BURST_BYTES_MAX + 10 * ECHO_RATE_BYTES_MAX;
        assert!((most * 9 / 10..most).contains(&(text.len() as u128)), "{}", text.len());
        let lines =
            text.lines().map(|line| line.split(' ').nth(2).map_or(1, |gap| gap.parse().unwrap()));
        assert_eq!(lines.sum::<u32>(), 10_100);
    }
}
