//! The end of an attempt's output.

use ringrift_spec::limits;
use ringrift_supervisor::{TAIL_BYTES, Tail, Usage};
use ringrift_wire::ansi;

use super::checkpoint::{NOT_SAFE_WARNING, ONE_COPY_WARNING};
use super::torchrun;

const _: () = assert!(
    TAIL_BYTES == limits::RESULT_BYTES_MAX + 2,
    "the longest result fits, and one byte more shows"
);

/// The end of each stream, and the use of the machine.
#[derive(Debug, Default)]
pub(super) struct Captured {
    pub(super) stdout: Tail,
    pub(super) stderr: Tail,
    pub(super) usage: Option<Usage>,
}

impl Captured {
    #[cfg(test)]
    pub(super) fn of(stdout: &str, stderr: &str) -> Self {
        let mut captured = Self::default();
        captured.stdout.push(stdout.as_bytes());
        captured.stdout = captured.stdout.with_line_start();
        captured.stderr.push(stderr.as_bytes());
        captured
    }

    /// The last non-empty line of the standard output; `None` if its beginning is lost. A carriage return
    /// begins a line too, as after a progress bar.
    pub(super) fn last_line(&self) -> Option<&[u8]> {
        let text = self.stdout.bytes.trim_ascii_end();
        match text.iter().rposition(|byte| matches!(byte, b'\n' | b'\r')) {
            Some(before) => text.get(before + 1..),
            None if self.stdout.was_cut || text.is_empty() => None,
            None => Some(text),
        }
    }

    /// The end of the standard output, at most `bytes_max` bytes.
    pub(super) fn stdout_text(&self, bytes_max: usize) -> String {
        text_of_end(&self.stdout.bytes, bytes_max)
    }

    /// The ends of the standard output and the standard error for a message, at most `bytes_max` bytes each.
    pub(super) fn texts(&self, bytes_max: usize) -> [String; 2] {
        [&self.stdout, &self.stderr]
            .map(|stream| text_of_end(plain_text(stream).as_bytes(), bytes_max))
    }

    /// The last lines of the standard error, or of the standard output when the former is empty. Of a progress
    /// bar, only the last step is kept. A warning about a stored checkpoint explains no failure, and is left out.
    pub(super) fn last_lines(&self, lines: usize, bytes_max: usize) -> String {
        let stderr = without_checkpoint_warnings(&plain_text(&self.stderr));
        let text = if stderr.trim_ascii().is_empty() { plain_text(&self.stdout) } else { stderr };
        let text = torchrun::cause(&text).unwrap_or(text);
        let text = text.trim_ascii_end();
        let skipped = text.lines().count().saturating_sub(lines);
        let last_steps = text
            .lines()
            .skip(skipped)
            .map(|line| line.rsplit('\r').find(|step| !step.trim().is_empty()).unwrap_or_default());
        text_of_end(last_steps.collect::<Vec<_>>().join("\n").as_bytes(), bytes_max)
    }
}

/// Messages go to tables, chats and Kubernetes, which show no colours.
fn plain_text(stream: &Tail) -> String {
    ansi::without_styles(&String::from_utf8_lossy(&stream.bytes))
}

fn without_checkpoint_warnings(text: &str) -> String {
    let warnings = [ONE_COPY_WARNING, NOT_SAFE_WARNING];
    let is_warning = |line: &str| warnings.iter().any(|warning| line.trim_end().ends_with(warning));
    text.split_inclusive('\n').filter(|line| !is_warning(line)).collect()
}

fn text_of_end(bytes: &[u8], bytes_max: usize) -> String {
    let text = String::from_utf8_lossy(bytes);
    let from = text.ceil_char_boundary(text.len().saturating_sub(bytes_max));
    text[from..].to_owned()
}

/// The beginning of a text, at most `bytes_max` bytes.
pub(super) fn head(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn captured(stdout: &[u8], stderr: &[u8]) -> Captured {
        let mut captured = Captured::default();
        captured.stdout.push(stdout);
        captured.stderr.push(stderr);
        captured
    }

    #[test]
    fn the_last_line_is_whole_or_nothing() {
        assert_eq!(captured(b"a\n{\"b\":1}\n\n", b"").last_line(), Some(&b"{\"b\":1}"[..]));
        assert_eq!(captured(b"one", b"").last_line(), Some(&b"one"[..]));
        assert_eq!(captured(b"", b"").last_line(), None);
        assert_eq!(captured(b"\n \n", b"").last_line(), None);
        assert_eq!(
            captured(&[b'x'; TAIL_BYTES + 1], b"").last_line(),
            None,
            "its beginning is lost"
        );
        let long = [&[b'x'; TAIL_BYTES][..], b"\nend"].concat();
        assert_eq!(captured(&long, b"").last_line(), Some(&b"end"[..]));
    }

    #[test]
    fn the_output_in_a_message_has_no_colors() {
        let captured = captured(b"\x1b[32mok\x1b[0m", b"\x1b[1;31merror\x1b[0m: no\n\x1b[0m");
        assert_eq!(captured.last_lines(1, 99), "error: no");
        assert_eq!(captured.texts(99), ["ok", "error: no\n"]);
    }

    #[test]
    fn a_warning_about_a_checkpoint_is_not_taken_for_the_cause_of_a_failure() {
        let of_cli = "ringrift: warning: the checkpoint has only one copy\n";
        let of_python = "ringrift: the checkpoint is neither on a lasting node nor in a store\n";
        assert_eq!(captured(b"loss is NaN\n", of_cli.as_bytes()).last_lines(1, 99), "loss is NaN");
        let stderr = format!("{of_cli}out of memory\n{of_python}");
        assert_eq!(captured(b"step 7\n", stderr.as_bytes()).last_lines(3, 99), "out of memory");
    }

    #[test]
    fn texts_are_cut_between_characters() {
        assert_eq!(captured("aé".as_bytes(), b"").stdout_text(2), "é");
        assert_eq!(captured("aé".as_bytes(), b"").stdout_text(1), "");
        assert_eq!(head("é", 1), "");
        assert_eq!(captured(b"out", b" \n").last_lines(3, 99), "out");
        assert_eq!(captured(b"out", b"1\n2\n3\n4\n").last_lines(2, 99), "3\n4");
        assert_eq!(captured(b"", b"\xff").last_lines(2, 99), "\u{fffd}");
    }
}
