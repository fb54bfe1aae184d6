//! The tasks and the replies of a persistent program, as lines of JSON. `docs/reference/runner-contracts.md` has the protocol.

use std::io::{self, BufRead as _, BufReader, StdinLock, Write as _};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use serde_json::{Value, json};

/// The tasks of the standard input. A task is read only when it is asked for, so a program may end after any reply: the
/// agent gives an unread task to a new program.
#[derive(Debug)]
pub struct Tasks {
    input: BufReader<StdinLock<'static>>,
    /// The id of the last task.
    id: Value,
}

impl Tasks {
    /// Locks the standard input.
    #[must_use]
    pub fn of_standard_input() -> Self {
        Self { input: BufReader::new(io::stdin().lock()), id: Value::Null }
    }

    /// Whether another task, or the end of the input, arrives within this time.
    #[must_use]
    pub fn has_more_within(&self, time: Duration) -> bool {
        let mut sources = [PollFd::new(self.input.get_ref(), PollFlags::IN)];
        !self.input.buffer().is_empty()
            || poll(&mut sources, time.try_into().ok().as_ref()).is_ok_and(|ready| ready > 0)
    }

    /// Waits for the next task, and returns its payload; `None` at the end of the input.
    ///
    /// # Errors
    /// The line is no JSON.
    pub fn next_payload(&mut self) -> io::Result<Option<Value>> {
        let mut line = String::new();
        // The agent bounds its lines.
        if self.input.read_line(&mut line)? == 0 {
            return Ok(None);
        }
        let mut task: Value = serde_json::from_str(&line)?;
        let mut take = |field| task.get_mut(field).map(Value::take).unwrap_or_default();
        self.id = take("id");
        Ok(Some(take("payload")))
    }

    /// Replies to the last task. An error tells the cluster that another attempt would fail too.
    ///
    /// # Errors
    /// The agent has gone.
    pub fn reply(&self, outcome: Result<Value, String>) -> io::Result<()> {
        let reply = match outcome {
            Ok(result) => json!({ "id": self.id, "result": result }),
            Err(error) => json!({ "id": self.id, "error": error, "retry": false }),
        };
        writeln!(io::stdout(), "{reply}")
    }
}
