//! Finds the reply in the output of a persistent program.

/// Longest part of a reply that is kept: the longest result of a task, and what is written around it. The agent reads
/// a longer reply from its file.
const LINE_BYTES_MAX: usize = 128 * 1024;

/// A reply may begin with another of its fields, since many libraries choose the order themselves.
const OTHER_BEGINNINGS: [&[u8]; 3] = [b"{\"result\"", b"{\"error\"", b"{\"retry\""];

/// Looks at each line of the output.
pub(crate) struct Replies {
    /// How the reply begins, without blanks.
    prefix: Vec<u8>,
    /// A line that may become the reply.
    line: Vec<u8>,
    /// Whether the last line goes on, and is no reply.
    is_inside: bool,
}

impl Replies {
    pub(crate) fn new(prefix: Vec<u8>) -> Self {
        Self { prefix, line: Vec::new(), is_inside: false }
    }

    /// Takes the next bytes. Adds what is no reply to `output`, and returns the reply when it is whole.
    pub(crate) fn find(&mut self, bytes: &[u8], output: &mut Vec<u8>) -> Option<Vec<u8>> {
        let mut reply = None;
        for part in crate::long_line::lines(bytes) {
            let is_end = part.ends_with(b"\n");
            // A reply may follow the carriage return of a progress bar.
            let goes_on = !is_end && !part.ends_with(b"\r");
            if self.is_inside {
                output.extend_from_slice(part);
                self.is_inside = goes_on;
                continue;
            }
            let room = LINE_BYTES_MAX.saturating_sub(self.line.len());
            self.line.extend_from_slice(&part[..part.len().min(room)]);
            if reply.is_none() && is_end && self.is_reply() {
                reply = Some(std::mem::take(&mut self.line));
            } else if is_end || !self.may_be_reply() {
                output.append(&mut self.line);
                self.is_inside = goes_on;
            }
        }
        reply
    }

    /// The beginning of a line that will not be finished.
    pub(crate) fn rest(self) -> Vec<u8> {
        self.line
    }

    fn without_blanks(&self) -> impl Iterator<Item = &u8> {
        self.line.iter().filter(|byte| **byte != b' ')
    }

    fn is_reply(&self) -> bool {
        let begins_with = |start: &[u8]| self.without_blanks().take(start.len()).eq(start);
        if begins_with(&self.prefix) {
            return true;
        }
        // A field with the id, such as `,"id":"w7"`.
        OTHER_BEGINNINGS.into_iter().any(begins_with) && {
            let field = [b",", self.prefix.get(1..).unwrap_or_default()].concat();
            let line: Vec<u8> = self.without_blanks().copied().collect();
            // The id of an overlong reply is cut off.
            self.line.len() == LINE_BYTES_MAX || line.windows(field.len()).any(|part| part == field)
        }
    }

    fn may_be_reply(&self) -> bool {
        let may_begin_with =
            |start: &[u8]| self.without_blanks().zip(start).all(|(one, other)| one == other);
        may_begin_with(&self.prefix) || OTHER_BEGINNINGS.into_iter().any(may_begin_with)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_w7() -> Replies {
        Replies::new(b"{\"id\":\"w7\"".to_vec())
    }

    #[test]
    fn a_reply_is_a_line_of_its_own_and_everything_else_is_output() {
        let text = "step 1\n{\"id\": \"w71\"}\nstill {\"id\": \"w7\"}\n{ \"id\" : \"w7\", \"result\": 3}\nend";
        for size in [1, 2, 7, text.len()] {
            let mut replies = of_w7();
            let mut output = Vec::new();
            let mut found = Vec::new();
            for bytes in text.as_bytes().chunks(size) {
                found.extend(replies.find(bytes, &mut output));
            }
            output.extend(replies.rest());
            assert_eq!(found, [b"{ \"id\" : \"w7\", \"result\": 3}\n"], "in parts of {size} bytes");
            let output = String::from_utf8(output).unwrap();
            assert_eq!(output, "step 1\n{\"id\": \"w71\"}\nstill {\"id\": \"w7\"}\nend");
        }
    }

    #[test]
    fn the_fields_of_a_reply_may_have_any_order() {
        for (line, is_reply) in [
            (r#"{"result": {"a": 1}, "id": "w7"}"#, true),
            (r#"{"error":"no","id":"w7","retry":false}"#, true),
            (r#"{"result": 1, "id": "w71"}"#, false),
            (r#"{"result": {"id": "w7"}}"#, false),
            (r#"{"level": "info", "id": "w7"}"#, false),
        ] {
            let mut replies = of_w7();
            let mut output = Vec::new();
            let line = format!("{line}\n");
            let found =
                line.as_bytes().chunks(3).find_map(|bytes| replies.find(bytes, &mut output));
            assert_eq!(found.is_some(), is_reply, "{line}");
            assert_eq!(found.unwrap_or(output), line.as_bytes());
        }
    }

    #[test]
    fn a_reply_that_is_too_long_is_cut() {
        let line = [b"{\"id\":\"w7\",", &[b'x'; 2 * LINE_BYTES_MAX][..], b"}\n"].concat();
        let mut replies = of_w7();
        let mut output = Vec::new();
        let replies = line.chunks(1_000).filter_map(|bytes| replies.find(bytes, &mut output));
        let lengths: Vec<usize> = replies.map(|reply| reply.len()).collect();
        assert_eq!((lengths, output.len()), (vec![LINE_BYTES_MAX], 0));
    }

    #[test]
    fn a_reply_is_found_after_a_progress_bar_and_with_its_id_cut_off() {
        let mut output = Vec::new();
        let reply = of_w7().find(b"\r1\r2\r{\"id\":\"w7\"}\r\n", &mut output);
        assert_eq!(reply.unwrap(), b"{\"id\":\"w7\"}\r\n");
        assert_eq!(output, b"\r1\r2\r");
        let long = format!("{{\"result\":{},\"id\":\"w7\"}}\n", "1".repeat(LINE_BYTES_MAX));
        assert!(of_w7().find(long.as_bytes(), &mut output).is_some());
    }
}
