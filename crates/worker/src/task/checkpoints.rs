//! Moves the checkpoints of an attempt between its node and the cluster.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ringrift_spec::data::BlobId;
use ringrift_spec::id::WorkId;
use ringrift_wire::artifact::{CheckpointOutcome, KeepCheckpoint};
use ringrift_wire::work::WorkItem;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{ItemEnd, TaskContext, find_program, give_up};
use crate::data::{InputError, TaskData};
use crate::lease::{Cause, Holding};
use crate::note::Note;
use crate::process::{
    Attempt, CheckpointLink, Finished, NOT_SAFE_WARNING, NewCheckpoint, ONE_COPY_WARNING, Origin,
};
use crate::reply::ClusterReply;
use crate::report::Reporter;

/// A task's call stops waiting for a leader after this time, which is longer than an election.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(3);
/// Time between two checks of the claim while a checkpoint is on its way.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// The checkpoint of a stopped task waits for a leader for this time.
const LAST_WAIT_MAX: Duration = Duration::from_secs(10);

/// Lets tasks run `ringrift checkpoint` where the CLI is not installed: the agent has that command under that name.
pub(super) fn provide_command(spool: &Path, environment: &mut BTreeMap<String, String>) {
    let directory = spool.join("bin");
    let path = environment.entry("PATH".to_owned()).or_default();
    if find_program(Path::new("ringrift"), path).is_some() {
        return;
    }
    let link = || -> io::Result<()> {
        fs::create_dir_all(&directory)?;
        fs::set_permissions(&directory, Permissions::from_mode(0o755))?;
        let _usually_missing = fs::remove_file(directory.join("new"));
        std::os::unix::fs::symlink(std::env::current_exe()?, directory.join("new"))?;
        fs::rename(directory.join("new"), directory.join("ringrift"))
    };
    match link() {
        Ok(()) => *path = format!("{path}:{}", directory.display()),
        Err(error) => tracing::warn!(%error, "tasks on this node lack `ringrift checkpoint`"),
    }
}

/// Fetches the checkpoint that an attempt starts with. On an error, the cluster has been told.
pub(super) async fn restore(
    work_id: WorkId,
    item: &WorkItem,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Result<CheckpointLink, ItemEnd> {
    let fallback = item.fallback.as_ref().filter(|it| it.checkpoint == item.checkpoint);
    let notice = fallback.map(|it| format!("ringrift: this task {it}\n")).unwrap_or_default();
    let (Some(tree), Some(data), Some(root)) =
        (item.checkpoint, &context.runners.data, &context.runners.supervisors.checkpoints)
    else {
        return Ok(CheckpointLink { notice, ..CheckpointLink::default() });
    };
    // The unpacking cannot be interrupted, and its directory must be removed after it.
    let files = root.stage();
    let data = Arc::clone(data);
    let owner = root.owner;
    let unpacking =
        tokio::spawn(
            async move { data.unpack(tree, files.path.clone(), owner).await.map(|()| files) },
        );
    let unpacked = tokio::select! {
        unpacked = unpacking => unpacked.unwrap_or_else(|error| Err(InputError::Wrong(error.to_string()))),
        cause = holding.stopped() => {
            give_up(work_id, holding, cause, context.reporter).await;
            return Err(ItemEnd::Settled);
        }
    };
    match unpacked {
        Ok(files) => Ok(CheckpointLink {
            restored: Some(Arc::new(files)),
            notice,
            ..CheckpointLink::default()
        }),
        Err(InputError::Wrong(cause)) => {
            context
                .reporter
                .fail(work_id, holding, &format!("cannot restore the checkpoint: {cause}"), true)
                .await;
            Err(ItemEnd::Settled)
        }
        // If its holders stay away, the leader holds the task back, and at last chooses an older checkpoint.
        Err(InputError::Unavailable(cause) | InputError::NoRoom(cause)) => {
            tracing::warn!(%work_id, cause, "cannot restore a checkpoint; giving the item back");
            context.reporter.release(work_id, holding.token(), holding.until()).await;
            Err(ItemEnd::NodeExhausted)
        }
    }
}

/// The uploads of one attempt. Dropping it abandons them.
pub(super) struct Uploads(JoinSet<()>);

impl Uploads {
    pub(super) fn begin(
        note: &Note,
        attempt: &mut Attempt,
        holding: &Holding,
        context: TaskContext<'_>,
    ) -> Self {
        attempt.checkpoint.task = note.task();
        let mut task = JoinSet::new();
        if let Some(data) = context.runners.data.clone() {
            let (uploads, queue) = mpsc::channel(2);
            attempt.checkpoint.uploads = Some(uploads);
            task.spawn(
                Uploader {
                    work_id: note.work_id,
                    holding: holding.clone(),
                    data,
                    reporter: context.reporter.clone(),
                }
                .run(queue),
            );
        }
        Self(task)
    }

    /// Waits for the checkpoints that the next attempt needs. It must come before the report, which ends the claim.
    pub(super) async fn finish(mut self, attempt: &mut Attempt, finished: &Finished) {
        // This drops the sender, so the uploader ends once its queue is empty.
        attempt.checkpoint = CheckpointLink::default();
        let has_succeeded = finished.ending.has_failed() == Some(false);
        if !has_succeeded {
            let _abandoned = timeout(attempt.time_to_spare(), self.0.join_next()).await;
        }
    }
}

struct Uploader {
    work_id: WorkId,
    holding: Holding,
    data: Arc<dyn TaskData>,
    reporter: Reporter,
}

impl Uploader {
    async fn run(self, mut queue: mpsc::Receiver<NewCheckpoint>) {
        let work_id = self.work_id;
        let mut next = queue.recv().await;
        while let Some(mut checkpoint) = next {
            // These futures are large, and most tasks never get here.
            let outcome =
                Box::pin(self.store(&checkpoint)).await.unwrap_or_else(|not_stored| not_stored);
            tell(&mut checkpoint, outcome.clone());
            if !matches!(outcome, CheckpointOutcome::Stored { .. }) && !self.is_over() {
                tracing::warn!(%work_id, %outcome, "a checkpoint was not stored");
            }
            next = if outcome == CheckpointOutcome::Deferred {
                Box::pin(self.await_leader(checkpoint, &mut queue)).await
            } else {
                drop(checkpoint);
                queue.recv().await
            };
        }
    }

    /// Replies to further calls at once during an outage, and returns the latest checkpoint when it is over.
    async fn await_leader(
        &self,
        mut latest: NewCheckpoint,
        queue: &mut mpsc::Receiver<NewCheckpoint>,
    ) -> Option<NewCheckpoint> {
        let mut contact = pin!(async {
            while self.check_after_pause().await == Err(CheckpointOutcome::Deferred) {}
        });
        loop {
            let newer = tokio::select! {
                () = &mut contact => return Some(latest),
                newer = queue.recv() => newer,
            };
            let Some(mut newer) = newer else {
                // The report of a failure would wait for the leader too.
                tokio::select! {
                    () = &mut contact => return Some(latest),
                    _cause = self.holding.stopped() => {}
                }
                return timeout(LAST_WAIT_MAX, contact).await.ok().map(|()| latest);
            };
            tell(&mut newer, CheckpointOutcome::Deferred);
            if newer.origin != Origin::Signal {
                latest = newer;
            }
        }
    }

    async fn store(
        &self,
        checkpoint: &NewCheckpoint,
    ) -> Result<CheckpointOutcome, CheckpointOutcome> {
        self.check_claim().await?;
        let NewCheckpoint { files, selection, owner, origin, caller } = checkpoint;
        // The machine of an evicted task may have only seconds left.
        let is_urgent = caller.is_none();
        // The upload itself would wait for a leader for minutes.
        let interrupted = async {
            loop {
                if let Err(outcome) = self.check_after_pause().await {
                    return outcome;
                }
            }
        };
        let stored = tokio::select! {
            stored = self.data.store_directory(files.path.clone(), selection.clone(), *owner, is_urgent) => stored,
            outcome = interrupted => return Err(outcome),
        };
        let tree = match stored {
            Ok(summary) => summary.id,
            Err(error) => {
                // This tells whether an outage was the cause.
                self.check_claim().await?;
                return Err(CheckpointOutcome::Failed { error });
            }
        };
        match self.commit(Some(tree), *origin).await {
            // A leader of an older version does not know this origin, and trusts any exit.
            Err(CheckpointOutcome::Failed { .. }) if *origin == Origin::Error => {
                self.commit(Some(tree), Origin::Clean).await?;
            }
            committed => committed?,
        }
        let status = timeout(LEADER_WAIT_MAX, self.data.status(tree)).await.ok().flatten();
        let (copies, safe) = status.map(|status| (status.copies, status.safe)).unwrap_or_default();
        let warning = match (copies, safe) {
            (Some(..=1), _) => Some(ONE_COPY_WARNING),
            (_, Some(false)) => Some(NOT_SAFE_WARNING),
            _ => None,
        };
        Ok(CheckpointOutcome::Stored { copies, warning: warning.map(str::to_owned) })
    }

    async fn check_after_pause(&self) -> Result<(), CheckpointOutcome> {
        sleep(CHECK_PERIOD).await;
        self.check_claim().await
    }

    /// Fails if the attempt has lost its task, or if no leader replies.
    async fn check_claim(&self) -> Result<(), CheckpointOutcome> {
        self.commit(None, Origin::Clean).await
    }

    fn is_over(&self) -> bool {
        matches!(self.holding.cause(), Some(Cause::Lost | Cause::Cancelled | Cause::LeaseEnds))
    }

    /// Makes a stored directory the task's checkpoint, or only checks the claim.
    async fn commit(
        &self,
        digest: Option<BlobId>,
        origin: Origin,
    ) -> Result<(), CheckpointOutcome> {
        if self.is_over() {
            let error = "this attempt no longer holds its task".to_owned();
            return Err(CheckpointOutcome::Failed { error });
        }
        let body = KeepCheckpoint {
            work_id: self.work_id.to_string(),
            token: self.holding.token().to_owned(),
            digest,
            // The time since boot also grows across a restart of the agent.
            sequence: u64::try_from(self.reporter.now().as_micros()).unwrap_or(u64::MAX),
            whole: origin != Origin::Signal,
            after_error: origin == Origin::Error,
        };
        match timeout(
            LEADER_WAIT_MAX,
            self.reporter.insist("/work/checkpoint", &body, || Duration::MAX),
        )
        .await
        {
            Ok(ClusterReply::Accepted) => Ok(()),
            Ok(ClusterReply::Refused(problem)) => {
                Err(CheckpointOutcome::Failed { error: problem.error })
            }
            Ok(ClusterReply::Unknown(_)) | Err(_) => Err(CheckpointOutcome::Deferred),
        }
    }
}

fn tell(checkpoint: &mut NewCheckpoint, outcome: CheckpointOutcome) {
    if let Some(caller) = checkpoint.caller.take() {
        let _task_ended = caller.send(outcome);
    }
}
