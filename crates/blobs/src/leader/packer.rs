//! Moves the results of large Jobs and the games of pairs from the replicated state into blobs.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use ringrift_consensus::duty::leads;
use ringrift_consensus::{Consensus, aside};
use ringrift_core::command::{Command, FORMAT_10, Refusal};
use ringrift_core::data::{BlobId, Catalog};
use ringrift_core::id::RunId;
use ringrift_core::limits::{COPIES_MIN, RESULTS_PACKED_FROM_BYTES};
use ringrift_core::machine::Machine;
use ringrift_core::run::games::KeptReport;
use ringrift_core::run::stored::StoredResult;
use ringrift_core::run::tasks::Tasks;

use crate::data::{Data, DataError, Source};
use crate::games;

/// Time between two looks. The log cannot fill the room for results that fast.
const LOOK_PERIOD: Duration = Duration::from_secs(1);
/// The pause after a failure, such as a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

type PackError = Box<dyn Error + Send + Sync>;

/// Returns when consensus has stopped.
pub(super) async fn run(consensus: &Consensus, data: &Data) {
    let mut searched = BTreeMap::new();
    while leads(consensus).await {
        let before = std::mem::take(&mut searched);
        for (run, bytes) in consensus.read(large_jobs) {
            if before.get(&run) != Some(&bytes)
                && let Err(error) = pack(consensus, data, &run).await
            {
                tracing::warn!(%run, %error, "cannot move results into a blob; they stay in memory");
                tokio::time::sleep(RETRY_PAUSE).await;
            } else {
                searched.insert(run, bytes);
            }
        }
        let now = consensus.next_moment();
        let mut pause = LOOK_PERIOD;
        for run in consensus.read(|machine| machine.games_to_pack(now)) {
            match pack_games(consensus, data, &run).await {
                // More may be due.
                Ok(()) => pause = Duration::ZERO,
                Err(error) => {
                    tracing::warn!(%run, %error, "cannot move games into a blob; they stay in memory");
                    // The other runs would fail for the same cause.
                    pause = RETRY_PAUSE;
                    break;
                }
            }
        }
        tokio::time::sleep(pause).await;
    }
}

fn large_jobs(machine: &Machine) -> Vec<(RunId, u64)> {
    if machine.format() < FORMAT_10 {
        return Vec::new();
    }
    let large = machine.runs().filter(|run| run.ledger.tasks.bytes >= RESULTS_PACKED_FROM_BYTES);
    large.map(|run| (run.id.clone(), run.ledger.tasks.bytes)).collect()
}

async fn pack(consensus: &Consensus, data: &Data, run: &RunId) -> Result<(), PackError> {
    let ended = consensus.read(|machine| Some(machine.run(run)?.ledger.tasks.clone()));
    let ended: Arc<Tasks> = Arc::new(ended.unwrap_or_default());
    let mut from = 0;
    // Each round begins after the tasks of the one before.
    loop {
        let ended = Arc::clone(&ended);
        let Some((content, tasks)) = aside(move || ended.next_pack(from)).await? else {
            return Ok(());
        };
        from = tasks.last().map_or(u32::MAX, |task| task.index + 1);
        let blob = store(consensus, data, content.as_bytes()).await?;
        consensus.propose(vec![Command::PackResults { run: run.clone(), blob, tasks }]).await?;
    }
}

async fn pack_games(consensus: &Consensus, data: &Data, run: &RunId) -> Result<(), PackError> {
    let (known, catalog) = consensus.read(|it| (it.shared_run(run), Arc::clone(it.catalog())));
    let Some((packed, reports)) = known.and_then(|it| it.ledger.games.next_pack(&catalog)) else {
        return Ok(());
    };
    let blob = match reports.first().and_then(|report| report.lost_blob(&catalog)) {
        Some(own) => own,
        None => store(consensus, data, &join(data, &catalog, reports).await?).await?,
    };
    let command = Command::PackGames { run: run.clone(), blob, games: packed };
    match consensus.propose(vec![command]).await?.replies.pop() {
        Some(Ok(_) | Err(Refusal::UnknownRun(_))) | None => Ok(()),
        Some(Err(refusal)) => Err(refusal.to_string().into()),
    }
}

async fn join(
    data: &Data,
    catalog: &Catalog,
    reports: Vec<KeptReport>,
) -> Result<Vec<u8>, PackError> {
    let mut content = Vec::new();
    for (text, report) in games::read(data, reports.clone()).await?.into_iter().zip(reports) {
        match (text, &report) {
            (Some(text), _) => content.extend(text),
            (None, KeptReport::Stored(StoredResult { blob, at: 0, bytes }))
                if catalog.blobs().get(blob).is_some_and(|it| it.bytes >= *bytes) =>
            {
                return Err(DataError::Lost(*blob).into());
            }
            // It keeps its range, so that it does not hold up those after it.
            (None, _) => {
                tracing::warn!(?report, "a pair has reported a wrong address for its games");
                content.extend(vec![b' '; usize::try_from(report.bytes())?]);
            }
        }
    }
    Ok(content)
}

/// The content leaves the replicated state afterwards, so one copy is not enough.
async fn store(consensus: &Consensus, data: &Data, content: &[u8]) -> Result<BlobId, PackError> {
    let blob = data.store(content, Source::Upload(None)).await?;
    let copies = consensus
        .read(|machine| machine.catalog().blobs().get(&blob).map_or(0, |it| it.holders.len()));
    if copies < data.alive().len().min(COPIES_MIN) {
        return Err("no other node has taken a copy".into());
    }
    Ok(blob)
}
