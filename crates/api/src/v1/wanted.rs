//! The blobs that the objects of Kubernetes name.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange, DigestRange};
use ringrift_core::id::Owner;
use ringrift_core::limits;
use ringrift_core::time::Span;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::data::{Digests, WantedBlobs};
use ringrift_wire::problem::Problem;

use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// An unchanged list gets a log entry this often, which is far more often than it would end.
const RENEWAL_PERIOD: Span = Span::seconds(24 * 3_600);

/// Replaces the blobs that the objects of a controller name, within a range of digests; from the controller. The reply has those
/// that are kept now and were not before.
#[utoipa::path(
    put, path = "/wanted/{owner}", operation_id = "data_want", tag = "data",
    params(("owner" = String, Path, description = "The installation of the controller.")),
    request_body = WantedBlobs,
    responses((status = 200, body = Digests), (status = "default", body = Problem))
)]
pub(crate) async fn replace(
    State(requests): State<Arc<Requests>>,
    Path(owner): Path<String>,
    JsonBody(WantedBlobs { blobs, after, through }): JsonBody<WantedBlobs>,
) -> Answer<Digests> {
    let owner: Owner = convert::id("owner", &owner)?;
    let named = BTreeSet::from_iter(blobs);
    let catalog = requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let list = catalog.wanted().get(&owner).cloned().unwrap_or_default();
    let is_new = |id: &BlobId| catalog.blobs().contains_key(id) && !list.blobs.contains(id);
    let added = Vec::from_iter(named.iter().copied().filter(is_new));
    let range = DigestRange { after, through };
    let dropped = Vec::from_iter(
        list.blobs.iter().copied().filter(|id| range.contains(id) && !named.contains(id)),
    );
    let want = |blobs: &[BlobId], is_wanted| {
        requests.commit(Command::ChangeData(DataChange::Want {
            owner: owner.clone(),
            blobs: blobs.to_vec(),
            is_wanted,
        }))
    };
    for (blobs, is_wanted) in [(&added, true), (&dropped, false)] {
        for batch in blobs.chunks(limits::BATCH_ITEMS_MAX) {
            want(batch, is_wanted).await?;
        }
    }
    let now = requests.replica()?.next_moment();
    let is_due = !list.blobs.is_empty() && list.renewed.after(RENEWAL_PERIOD) < now;
    if is_due || catalog.wanted().values().any(|list| list.has_expired(now)) {
        want(&[], true).await?;
    }
    Ok(Json(Digests { blobs: added }))
}
