//! Tells the agents which blobs the objects name, so that they keep the upload of an object that has no run yet.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use kube::runtime::reflector::Store;
use ringrift_client::ClientError;
use ringrift_spec::data::{BlobId, DigestRange};
use ringrift_wire::data::{Digests, WantedBlobs};
use tracing::{debug, warn};

use super::{Cached, Kind, Runs};
use crate::agents_error::are_older;
use crate::context::Context;

/// The kinds of objects that are runs.
const KINDS: usize = 5;
/// Time between two looks at all objects. An upload that nothing names lasts ten minutes.
const LOOK_PERIOD: Duration = Duration::from_secs(5);
/// An unchanged list is sent again after this time, since one of its blobs may have been uploaded since.
const REPEAT_PERIOD: Duration = Duration::from_secs(120);
/// The digests of one request, which then has 750 KB.
const SLICE_DIGESTS: usize = 10_000;

/// Adds the blobs that the objects of one kind name.
type Collector = Box<dyn Fn(&mut BTreeSet<BlobId>) + Send>;

/// The collectors of the kinds that have been listed.
#[derive(Default)]
pub(super) struct NamedBlobs(Mutex<Vec<Collector>>);

impl NamedBlobs {
    pub(super) async fn add_when_listed<K: Kind>(&self, store: Store<Cached<K>>) {
        if store.wait_until_ready().await.is_ok() {
            let collect = move |blobs: &mut BTreeSet<BlobId>| {
                blobs.extend(store.state().iter().flat_map(|object| &object.1.blobs));
            };
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push(Box::new(collect));
        }
    }

    /// The blobs of all objects, and whether that list is complete.
    fn collect(&self) -> (BTreeSet<BlobId>, bool) {
        let collectors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut blobs = BTreeSet::new();
        collectors.iter().for_each(|collect| collect(&mut blobs));
        (blobs, collectors.len() == KINDS)
    }
}

/// Never returns.
pub(crate) async fn keep_uploads(runs: &Runs) {
    let context = &runs.context;
    let mut told = None;
    let mut next_repeat = Duration::ZERO;
    loop {
        tokio::time::sleep(LOOK_PERIOD).await;
        let named = runs.named_blobs.collect();
        let now = context.clock.monotonic();
        if told.as_ref() == Some(&named) && now < next_repeat || context.outage.check().is_err() {
            continue;
        }
        match tell(&named.0, named.1, context).await {
            Ok(()) => {}
            Err(error) if are_older(&error) => {
                debug!(%error, "the agents keep no uploads for objects yet")
            }
            Err(error) => {
                warn!(%error, "cannot tell the agents which uploads the objects name");
                continue;
            }
        }
        told = Some(named);
        next_repeat = now + REPEAT_PERIOD;
    }
}

/// The agents release the other blobs only if the list `is_complete`.
async fn tell(
    blobs: &BTreeSet<BlobId>,
    is_complete: bool,
    context: &Context,
) -> Result<(), ClientError> {
    let path = format!("/wanted/{}", context.installation.uid);
    let blobs = Vec::from_iter(blobs.iter().copied());
    for (range, blobs) in DigestRange::split(&blobs, SLICE_DIGESTS) {
        let DigestRange { after, through } = if is_complete { range } else { DigestRange::EMPTY };
        let slice = WantedBlobs { blobs: blobs.to_vec(), after, through };
        context.agents.put::<_, Digests>(&path, &slice).await?;
    }
    Ok(())
}
