//! Replies to `ringrift checkpoint`.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use ringrift_wire::artifact::CheckpointOutcome;
use tokio::io::AsyncWriteExt as _;
use tokio::net::UnixStream;
use tokio::sync::{Mutex, oneshot};

use super::{CheckpointDir, CheckpointLink, NewCheckpoint, Origin};

/// Calls of one task that are accepted at once, such as one of each of its processes.
const CALLS_MAX: usize = 16;
/// Time between two bytes that tell a caller to keep waiting.
const KEEPALIVE_PERIOD: Duration = Duration::from_secs(1);
/// Pause after a failed accept: the agent may have no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

impl CheckpointDir {
    /// Replies to the calls of the running task.
    pub(in crate::process) async fn serve(&self, link: &CheckpointLink) -> Infallible {
        let turn = Mutex::new(());
        let mut calls = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = self.listener.accept(), if calls.len() < CALLS_MAX => match accepted {
                    Ok((caller, _address)) => calls.push(self.answer(caller, link, &turn)),
                    Err(_exhausted) => tokio::time::sleep(ACCEPT_PAUSE).await,
                },
                Some(()) = calls.next() => {}
            }
        }
    }

    async fn answer(&self, mut caller: UnixStream, link: &CheckpointLink, turn: &Mutex<()>) {
        let outcome = {
            let mut storing = pin!(async {
                let _alone = turn.lock().await;
                self.store(&caller, link).await
            });
            loop {
                match tokio::time::timeout(KEEPALIVE_PERIOD, &mut storing).await {
                    Ok(outcome) => break outcome,
                    Err(_goes_on) => drop(keep_waiting(&caller).await),
                }
            }
        };
        let outcome =
            outcome.unwrap_or_else(|error| CheckpointOutcome::Failed { error: error.to_string() });
        let _caller_gone =
            caller.write_all(&serde_json::to_vec(&outcome).unwrap_or_default()).await;
    }

    async fn store(
        &self,
        caller: &UnixStream,
        link: &CheckpointLink,
    ) -> io::Result<CheckpointOutcome> {
        let uploads =
            link.uploads.as_ref().ok_or_else(|| io::Error::other("only tasks have checkpoints"))?;
        keep_waiting(caller).await?;
        self.reserve_for(link);
        let source = self.path.clone();
        let selection = self.selection();
        let files = self.root.stage();
        let owner = self.root.owner.map(|(uid, _gid)| uid);
        let copy = move || {
            ringrift_snapshot::copy(&source, &selection, &files.path, owner)
                .map(|()| (files, selection))
        };
        let (files, selection) = tokio::task::spawn_blocking(copy).await??;
        // A task that no longer waits may have begun its next checkpoint before the copy.
        keep_waiting(caller).await?;
        let (reply, outcome) = oneshot::channel();
        let new = NewCheckpoint {
            files,
            selection,
            owner: None,
            origin: Origin::Clean,
            caller: Some(reply),
        };
        uploads.send(new).await.map_err(io::Error::other)?;
        outcome.await.map_err(io::Error::other)
    }
}

/// Fails if the caller has gone.
async fn keep_waiting(caller: &UnixStream) -> io::Result<()> {
    caller.writable().await?;
    caller.try_write(b" ").map(drop)
}
