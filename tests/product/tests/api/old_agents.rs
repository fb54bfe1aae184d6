//! Agents of an earlier version, as far as a controller can tell: they know no run, and refuse one with a
//! field that is new.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use crate::api::world::Checked;

/// A request comes at once or not at all.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Until it is stopped, it answers at one port.
pub(crate) struct OldAgents(JoinHandle<()>);

impl OldAgents {
    /// `members` is what they answer to `GET /cluster/members`.
    pub(crate) async fn start(port: u16, members: String) -> Checked<Self> {
        let listener = TcpListener::bind(("127.0.0.1", port)).await?;
        Ok(Self(tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                // A caller that goes away is none of the test's business.
                let _ = tokio::time::timeout(TIMEOUT, answer(connection, &members)).await;
            }
        })))
    }

    /// Frees the port.
    pub(crate) async fn stop(self) {
        self.0.abort();
        let _aborted = self.0.await;
    }
}

async fn answer(mut connection: TcpStream, members: &str) -> std::io::Result<()> {
    let mut request = Vec::new();
    let mut piece = [0; 4_096];
    let line = loop {
        let read = connection.read(&mut piece).await?;
        request.extend_from_slice(&piece[..read]);
        let text = String::from_utf8_lossy(&request);
        if read == 0 || is_complete(&text) {
            break text.lines().next().unwrap_or_default().to_owned();
        }
    };
    let problem = |status: u16, code: &str, error: &str| {
        (status, format!(r#"{{"error":"{error}","status":{status},"code":"{code}"}}"#))
    };
    let (status, body) = match line.split(' ').take(2).collect::<Vec<_>>()[..] {
        ["GET", "/cluster/members"] => (200, members.to_owned()),
        ["GET", path] if path.starts_with("/runs/") => problem(404, "RUN_UNKNOWN", "not known"),
        ["POST", "/runs"] => problem(400, "UNKNOWN_FIELD", "owner: unknown field `owner`"),
        _ => problem(404, "NOT_FOUND", "there is nothing"),
    };
    let length = body.len();
    let reply = format!(
        "HTTP/1.1 {status} x\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\
         connection: close\r\n\r\n{body}"
    );
    connection.write_all(reply.as_bytes()).await?;
    connection.shutdown().await
}

/// Whether the head and as much of a body as it names are there.
fn is_complete(request: &str) -> bool {
    let Some((head, body)) = request.split_once("\r\n\r\n") else { return false };
    let length = head.to_ascii_lowercase();
    let length = length.lines().find_map(|line| line.strip_prefix("content-length: "));
    length.and_then(|length| length.parse().ok()).is_none_or(|length: usize| body.len() >= length)
}
