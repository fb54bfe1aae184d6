//! A reply whose result is bytes: `{"id":"w7"=`, the bytes, and a newline.
//!
//! It is still one line, so the supervisor keeps it like any other. As in HDLC, a line end or [`ESCAPE`] becomes
//! [`ESCAPE`] and that byte with one bit flipped. This makes random data 1 % longer.

use std::io::{self, BufRead, Write};

const ESCAPE: u8 = 0x1b;
const FLIPPED_BIT: u8 = 0x40;
/// Room for the start of such a reply.
pub(crate) const HEADER_BYTES_MAX: u64 = 64;

pub(crate) fn is_reply(line: &[u8]) -> bool {
    let after_id =
        line.strip_prefix(b"{\"id\":\"").and_then(|it| it.splitn(2, |byte| *byte == b'"').nth(1));
    after_id.is_some_and(|rest| rest.starts_with(b"="))
}

/// Writes the bytes of a reply, and returns their number.
pub(crate) fn decode(mut line: impl BufRead, into: &mut impl Write) -> io::Result<u64> {
    line.skip_until(b'=')?;
    let mut written = 0;
    let mut is_escaped = false;
    let mut plain = Vec::new();
    loop {
        let block = line.fill_buf()?;
        let length = block.len();
        let last = block.strip_suffix(b"\n");
        if length == 0 {
            return Err(io::Error::other("the reply is incomplete"));
        }
        let mut rest = last.unwrap_or(block);
        while !rest.is_empty() {
            let start = plain.len();
            rest.read_until(ESCAPE, &mut plain)?;
            let was_escaped = is_escaped;
            is_escaped = plain.pop_if(|last| *last == ESCAPE).is_some();
            if was_escaped && let Some(first) = plain.get_mut(start) {
                *first ^= FLIPPED_BIT;
            }
        }
        into.write_all(&plain)?;
        written += plain.len() as u64;
        if last.is_some() {
            return Ok(written);
        }
        plain.clear();
        line.consume(length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_come_back_wherever_a_block_ends() {
        let line = b"{\"id\":\"w7\"=\x1bJ=\x1b[\x1b[J\xff\x1bM\x1b[\n";
        assert!(is_reply(line) && !is_reply(br#"{"id":"w7","result":"="}"#));
        for size in 1..=line.len() {
            let mut plain = Vec::new();
            assert_eq!(
                decode(io::BufReader::with_capacity(size, &line[..]), &mut plain).unwrap(),
                8
            );
            assert_eq!(plain, b"\n=\x1b\x1bJ\xff\r\x1b");
            assert!(decode(&line[..size - 1], &mut plain).is_err());
        }
    }
}
