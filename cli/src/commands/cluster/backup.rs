//! `ringrift cluster backup`: writes a complete, checked backup, or no file at all.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::backup::{BackupError, Head, Omissions, Reader};
use ringrift_wire::store::{BackupRequest, StoreStatus};
use serde::Serialize;

use crate::output::{self, Failure, download};

const POLL_PAUSE: Duration = Duration::from_millis(500);
/// Replies in a row with a problem: 20 s, in which the leader tries again.
const PROBLEMS_MAX: u32 = 40;

/// The output with `--json`.
#[derive(Serialize)]
struct Taken<'a> {
    file: &'a Path,
    bytes: u64,
    blobs: u64,
    #[serde(flatten)]
    omissions: Option<Omissions>,
    #[serde(flatten)]
    head: Head,
}

fn check(file: File, path: &Path) -> Result<Taken<'_>, BackupError> {
    let mut reader = Reader::open(BufReader::new(file))?;
    let mut blobs = 0;
    while reader.next_blob()?.is_some() {
        blobs += 1;
    }
    let omissions = reader.omissions();
    reader.verify().map(|(head, bytes)| Taken { file: path, bytes, blobs, omissions, head })
}

pub(super) async fn to_file(
    client: &Client,
    path: &Path,
    blobs: &str,
    json: bool,
) -> Result<(), Failure> {
    let check = |file| check(file, path).map_err(|error| error.to_string());
    let taken =
        download::into_file(client, &format!("/cluster/backup?blobs={blobs}"), path, check).await?;
    let Omissions { left_out, missing } = taken.omissions.unwrap_or_default();
    if missing > 0 {
        let missing = output::amount(missing as u64, "blob");
        output::note(&format!(
            "warning: the backup lacks {missing} that no node could deliver; `ringrift data ls --all` shows the holders"
        ));
    }
    if json {
        return output::json(&taken);
    }
    let Taken { bytes, blobs, head, .. } = taken;
    output::line(&format!(
        "{}: {bytes} bytes, cluster {} at {}.{}, from {}, with {}",
        path.display(),
        head.cluster_id,
        head.term,
        head.index,
        head.node_id,
        output::amount(blobs, "blob")
    ));
    if left_out > 0 {
        let left_out = output::amount(left_out as u64, "blob");
        output::note(&format!(
            "left out: {left_out}, such as games and the outputs of ended runs; --blobs all includes them"
        ));
    }
    Ok(())
}

pub(super) async fn to_store(client: &Client, json: bool) -> Result<(), Failure> {
    let since = client.get::<StoreStatus>("/cluster/store").await?.now_ms;
    let request = BackupRequest { since_ms: Some(since) };
    let mut problems = 0;
    loop {
        // Repeating the request passes it on to a new leader.
        let status: StoreStatus = client.post("/cluster/store/backups", &request).await?;
        if let Some(backup) = status.last_backup.filter(|backup| backup.created_ms >= since) {
            if status.backups_continue
                && let Some(problem) = &status.problem
            {
                output::note(&format!("the store has a problem: {problem}"));
            }
            let text =
                format!("backup {} is in {}", backup.name, status.location.unwrap_or_default());
            return super::say(&backup, &text, json);
        }
        let is_held_up = status.problem.is_some() && !status.backups_continue;
        problems = if is_held_up { problems + 1 } else { 0 };
        if problems > PROBLEMS_MAX
            && let Some(problem) = status.problem
        {
            return Err(Failure::failed(format!(
                "no backup yet, and the leader keeps trying: {problem}"
            )));
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}
