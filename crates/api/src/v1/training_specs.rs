//! Admits the spec of a Training: the data that it names, and its archive.

use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_core::limits;
use ringrift_core::queue::pool;
use ringrift_core::training::TrainingSpec as StoredSpec;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::training::{InitialModel, TrainingSpec};

use super::{books, isolation};
use crate::AppState;

/// A line with a digest, and room for its end.
const LIST_LINE_BYTES_MAX: u64 = 80;

/// The stored form of a new Training's spec, if the caller may use all that it names.
pub(super) async fn admitted(
    app: &AppState,
    id: &RunId,
    mut spec: TrainingSpec,
) -> Result<StoredSpec, Failure> {
    isolation::admit_training(&app.requests, &spec).await?;
    if spec.initial.games_list.is_some() {
        expand_games(app, "spec.initial.games_list", &mut spec.initial).await?;
        isolation::admit_training(&app.requests, &spec).await?;
    }
    books::index_gate(app, "spec.gate.", &mut spec).await?;
    let spec = convert::training::spec(id, spec)
        .map_err(|failure| failure.rename(|field| format!("spec.{field}")))?;
    admit_archive(app, "spec.archive", &spec)?;
    Ok(spec)
}

/// Replaces `games_list` by the digests that it lists. `field` is its path in the body.
pub(super) async fn expand_games(
    app: &AppState,
    field: &str,
    initial: &mut InitialModel,
) -> Result<(), Failure> {
    let Some(list) = initial.games_list.take() else { return Ok(()) };
    let list: BlobId = convert::id(field, &list)?;
    let bytes = app.requests.view(|it| it.catalog().blobs().get(&list).map(|blob| blob.bytes));
    let most = limits::WINDOW_SHARDS_MAX;
    let refuse = || {
        let problem = format!(
            "must stand without `games`, and name a blob with a line for each of 1 to {most} digests"
        );
        Failure::invalid(field, problem)
    };
    let fits =
        bytes.await?.is_some_and(|bytes| (1..=most as u64 * LIST_LINE_BYTES_MAX).contains(&bytes));
    if !fits || !initial.games.is_empty() {
        return Err(refuse());
    }
    for line in app.port.data.text(list).await?.lines() {
        // The error must not quote a blob that is something else.
        let shard: BlobId = line.trim().parse().map_err(|_quoting| refuse())?;
        initial.games.push(shard.to_string());
    }
    Ok(())
}

/// Refuses a spec with an archive if the cluster has no store, or if its tenant may not fill that.
pub(super) fn admit_archive(app: &AppState, field: &str, spec: &StoredSpec) -> Result<(), Failure> {
    let settings = app.port.archiver.settings();
    if !spec.archive {
        return Ok(());
    }
    if settings.bucket.is_none() {
        return Err(Failure::invalid(
            field,
            "needs an object store; start the agents with --store, or set the chart's store.url",
        ));
    }
    let tenant = spec.pools().next().and_then(pool::scope).or_else(isolation::own_queue);
    let is_allowed =
        |tenant: &str| settings.archive_tenants.iter().any(|name| name == tenant || name == "*");
    match tenant {
        Some(tenant) if !is_allowed(tenant.as_str()) => Err(Failure::invalid(
            field,
            format!(
                "is not allowed for {tenant}; an operator can allow it with the agents' --archive-tenants, or the chart's store.archiveNamespaces"
            ),
        )),
        Some(_) | None => Ok(()),
    }
}
