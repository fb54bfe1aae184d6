//! Reads and changes the tasks and replies of persistent ranks. A JSON parser would refuse the `NaN` of a diverged trainer.

/// An error that begins so gives the task back, so it must keep its beginning.
const DECLINED: &[u8] = b"cannot run on this node: ";

/// The agent writes the id first, without blanks.
pub(super) fn start_of_reply(task: &[u8]) -> Vec<u8> {
    task.split(|byte| matches!(byte, b',' | b'}')).next().unwrap_or_default().to_vec()
}

pub(super) fn with_port(task: &[u8], port: u16) -> Vec<u8> {
    let open = task.strip_suffix(b"}\n").unwrap_or(task);
    [open, format!(",\"env\":{{\"MASTER_PORT\":\"{port}\"}}}}\n").as_bytes()].concat()
}

pub(super) fn has_error(reply: &[u8]) -> bool {
    start_of_error(reply).is_some()
}

pub(super) fn with_rank_in_error(reply: &[u8], rank: usize) -> Vec<u8> {
    match start_of_error(reply).map(|start| reply.split_at(start)) {
        Some((before, error)) if !error.starts_with(DECLINED) => {
            [before, format!("rank {rank}: ").as_bytes(), error].concat()
        }
        Some(_) | None => reply.to_vec(),
    }
}

/// The position of the text in the outermost field `error`.
fn start_of_error(reply: &[u8]) -> Option<usize> {
    let mut depth = 0_usize;
    let mut is_in_text = false;
    let mut is_escaped = false;
    for (position, byte) in reply.iter().enumerate() {
        if is_in_text {
            is_in_text = is_escaped || *byte != b'"';
            is_escaped = !is_escaped && *byte == b'\\';
            continue;
        }
        match byte {
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            b'"' if depth == 1 && ends_with_key(&reply[..position]) => return Some(position + 1),
            b'"' => is_in_text = true,
            _ => {}
        }
    }
    None
}

fn ends_with_key(text: &[u8]) -> bool {
    let before_colon = text.trim_ascii_end().strip_suffix(b":");
    before_colon.is_some_and(|key| key.trim_ascii_end().ends_with(b"\"error\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_outermost_error_gets_its_rank() {
        let marked =
            |reply: &str| String::from_utf8(with_rank_in_error(reply.as_bytes(), 1)).unwrap();
        assert_eq!(
            marked(r#"{"id": "w7", "error" : "no"}"#),
            r#"{"id": "w7", "error" : "rank 1: no"}"#
        );
        assert_eq!(
            marked(r#"{"result":["\"]\\"],"error":"no"}"#),
            r#"{"result":["\"]\\"],"error":"rank 1: no"}"#
        );
        for reply in [
            r#"{"id": "w7", "result": {"loss": NaN, "error": "small"}, "error": null}"#,
            r#"{"id": "w7", "result": "\"error\": \"no\""}"#,
            r#"{"id": "w7", "error": "cannot run on this node: no torch"}"#,
        ] {
            assert_eq!(marked(reply), reply);
        }
    }
}
