//! The calls to the API server that several kinds need: watches, and writes of statuses and finalizers.

pub(crate) mod bare;

use std::fmt::Debug;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bare::Bare;
use futures::{Stream, StreamExt as _, TryStreamExt as _, stream};
use k8s_openapi::NamespaceResourceScope;
use kube::Resource;
use kube::api::GetParams;
use kube::api::{
    Api, DeleteParams, ObjectMeta, PartialObjectMeta, Patch, PatchParams, Preconditions,
};
use kube::core::Request;
use kube::runtime::reflector::{self, Store};
use kube::runtime::watcher::Event;
use kube::runtime::{WatchStreamExt as _, watcher};
use ringrift_crds::FINALIZER;
use ringrift_crds::pool::AUTOMATIC;
use ringrift_wire::pool::PodKeys;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tracing::warn;

/// Owns the fields that the controller writes.
pub(crate) const FIELD_MANAGER: &str = "ringrift-controller";
/// Longest time of one call. A slow API server must not hold up the looks at other objects.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The API server ends each watch after this time, and the controller continues it by a new request. The library's
/// 290 s would hide a dead connection for five minutes.
const WATCH_SECONDS: u32 = 60;
/// A connection that is silent for this time is dead. It is longer than a watch, and than the 60 s that a list may take.
const SILENCE_MAX: Duration = Duration::from_secs(WATCH_SECONDS as u64 + 10);
/// Objects that are read at once when the controller starts. One may have 1.5 MB, so a page has 38 MB, or six times as
/// much if JSON must escape every character.
const PAGE_OBJECTS: u32 = 25;

/// A kind of object that can be watched.
pub(crate) trait Stored:
    Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static
{
}

impl<K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static>
    Stored for K
{
}

/// An object of which only the metadata is decoded.
pub(crate) type Metadata<K> = Bare<PartialObjectMeta<K>>;

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServerError {
    #[error("the API server did not answer within {} s", CALL_TIMEOUT.as_secs())]
    Timeout,
    #[error("{0}")]
    Api(#[from] kube::Error),
}

impl ServerError {
    /// The server's words, if it has refused the call; `None` for a fault that may pass, such as a timeout or a 429.
    pub(crate) fn refusal(&self) -> Option<&str> {
        match self {
            Self::Api(kube::Error::Api(status)) if status.code < 500 && status.code != 429 => {
                Some(&status.message)
            }
            Self::Api(_) | Self::Timeout => None,
        }
    }

    /// Whether the object has changed or gone since it was read.
    pub(crate) fn is_outdated(&self) -> bool {
        matches!(self, Self::Api(kube::Error::Api(status)) if status.is_conflict() || status.is_not_found())
    }
}

/// Returns a client with a read timeout. The probes cannot see a list or a watch that hangs.
pub(crate) fn client(mut config: kube::Config) -> kube::Result<kube::Client> {
    // Retries are ours: the library's would hold a look for minutes.
    config.default_retry = false;
    config.read_timeout = Some(SILENCE_MAX);
    config.reset_reader_on_write = true;
    kube::Client::try_from(config)
}

/// Bounds the time of a call.
pub(crate) async fn in_time<T>(
    call: impl Future<Output = kube::Result<T>>,
) -> Result<T, ServerError> {
    Ok(tokio::time::timeout(CALL_TIMEOUT, call)
        .await
        .map_err(|_elapsed| ServerError::Timeout)??)
}

/// The public keys of the tokens of service accounts.
pub(crate) async fn signing_keys(client: &kube::Client) -> Result<PodKeys, ServerError> {
    let mut request = axum::http::Request::new(Vec::new());
    *request.uri_mut() = axum::http::Uri::from_static("/openid/v1/jwks");
    in_time(client.request(request)).await
}

/// Reads an object as JSON, so that the caller can check its size before it decodes it.
pub(crate) async fn text_of<K: Stored>(
    kube: &kube::Client,
    namespace: &str,
    name: &str,
) -> Result<String, ServerError> {
    let request = Request::new(K::url_path(&(), Some(namespace))).get(name, &GetParams::default());
    in_time(kube.request_text(request.map_err(kube::Error::BuildRequest)?)).await
}

/// The objects of one namespace, or of all.
pub(crate) fn within<K: Stored<Scope = NamespaceResourceScope>>(
    kube: &kube::Client,
    namespace: Option<&str>,
) -> Api<K> {
    match namespace {
        Some(namespace) => Api::namespaced(kube.clone(), namespace),
        None => Api::all(kube.clone()),
    }
}

/// The objects of the object's own namespace, by their metadata.
pub(crate) fn beside<K: Stored<Scope = NamespaceResourceScope>>(
    kube: &kube::Client,
    metadata: &ObjectMeta,
) -> Api<Metadata<K>> {
    Api::namespaced(kube.clone(), namespace_of(metadata))
}

pub(crate) fn namespace_of(metadata: &ObjectMeta) -> &str {
    metadata.namespace.as_deref().unwrap_or("default")
}

pub(crate) fn name_of(metadata: &ObjectMeta) -> &str {
    metadata.name.as_deref().unwrap_or_default()
}

/// A copy of the objects with a label, or of all, and the stream of changed objects that keeps it fresh. The copy leaves out the
/// large parts of the metadata. An object appears in the stream only when the copy has it.
pub(crate) fn watch<K: Stored>(
    api: Api<Bare<K>>,
    label: Option<&str>,
) -> (Store<K>, impl Stream<Item = Result<K, watcher::Error>> + Send + use<K>) {
    let (store, writer) = reflector::store();
    let config = watcher::Config { label_selector: label.map(str::to_owned), ..watch_config() };
    let lighten = |Bare(mut object): Bare<K>| {
        let metadata = object.meta_mut();
        metadata.annotations = None;
        metadata.owner_references = None;
        if let Some(labels) = &mut metadata.labels {
            labels.retain(|label, _| label == AUTOMATIC);
        }
        object
    };
    let events = watcher(api, config).default_backoff().map_ok(move |event| match event {
        Event::Apply(object) => Event::Apply(lighten(object)),
        Event::Delete(object) => Event::Delete(lighten(object)),
        Event::Init => Event::Init,
        Event::InitApply(object) => Event::InitApply(lighten(object)),
        Event::InitDone => Event::InitDone,
    });
    let listed = store.clone();
    let changes = events.reflect(writer).map_ok(move |event| {
        let changed = match event {
            Event::Apply(object) => vec![Arc::new(object)],
            // The store takes in a list only after its last page. Until then a reconciliation would read the old state.
            Event::InitDone => listed.state(),
            Event::Init | Event::InitApply(_) | Event::Delete(_) => Vec::new(),
        };
        stream::iter(changed).map(|object| Ok::<K, watcher::Error>(Arc::unwrap_or_clone(object)))
    });
    (store, changes.try_flatten())
}

/// The objects with these fields, and then each one that changes. No copy is kept. The stream does not pause after an error, so
/// the caller must drop it then.
pub(crate) fn changes<K: Stored>(
    api: Api<K>,
    fields: &str,
) -> impl Stream<Item = Result<K, watcher::Error>> + Send + use<K> {
    watcher(api, watch_config().fields(fields)).applied_objects()
}

fn watch_config() -> watcher::Config {
    watcher::Config::default().page_size(PAGE_OBJECTS).timeout(WATCH_SECONDS)
}

/// Drives a stream of [`watch`].
pub(crate) async fn follow<K: Stored>(changes: impl Stream<Item = Result<K, watcher::Error>>) {
    let errors = changes.filter_map(async |change| change.err());
    errors.for_each(async |error| warn!(kind = %K::kind(&()), %error, "watch interrupted")).await;
}

/// Writes a status by server-side apply, and only onto the version of the object that was read. So a replica that was paused does
/// not overwrite newer data.
pub(crate) async fn write_status<K: Stored>(
    api: &Api<Metadata<K>>,
    metadata: &ObjectMeta,
    field_manager: &str,
    status: &(impl Serialize + Sync),
) -> Result<(), ServerError> {
    let body = json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        "metadata": { "name": metadata.name, "resourceVersion": metadata.resource_version },
        "status": status,
    });
    let how = PatchParams::apply(field_manager).force();
    in_time(api.patch_status(name_of(metadata), &how, &Patch::Apply(&body))).await.map(drop)
}

/// Whether the object has our finalizer.
pub(crate) fn is_held(metadata: &ObjectMeta) -> bool {
    metadata.finalizers.iter().flatten().any(|one| one == FINALIZER)
}

/// Sets our finalizer, or removes it. An object that has gone is no error.
pub(crate) async fn hold<K: Stored>(
    api: &Api<Metadata<K>>,
    metadata: &ObjectMeta,
    holds: bool,
) -> Result<(), ServerError> {
    let others =
        metadata.finalizers.iter().flatten().map(String::as_str).filter(|one| *one != FINALIZER);
    let finalizers: Vec<&str> = others.chain(holds.then_some(FINALIZER)).collect();
    // With the version that was read: a list is replaced whole, and another finalizer may have come.
    let patch = Patch::Merge(
        json!({ "metadata": { "finalizers": finalizers, "resourceVersion": metadata.resource_version } }),
    );
    unless_gone(
        in_time(api.patch(name_of(metadata), &PatchParams::default(), &patch)).await.map(drop),
    )
}

/// Deletes the version of the object that was read.
pub(crate) async fn delete<K: Stored>(
    api: &Api<Metadata<K>>,
    metadata: &ObjectMeta,
) -> Result<(), ServerError> {
    let same = Preconditions {
        uid: metadata.uid.clone(),
        resource_version: metadata.resource_version.clone(),
    };
    unless_gone(
        in_time(api.delete(name_of(metadata), &DeleteParams::default().preconditions(same)))
            .await
            .map(drop),
    )
}

fn unless_gone(outcome: Result<(), ServerError>) -> Result<(), ServerError> {
    match outcome {
        Err(ServerError::Api(kube::Error::Api(status))) if status.is_not_found() => Ok(()),
        outcome => outcome,
    }
}

#[cfg(test)]
mod tests {
    use ringrift_crds::WorkQueue;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_watch_does_not_hang_on_a_list_that_gets_no_reply() {
        // The kernel accepts the connection, and no program reads from it.
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", silent.local_addr().unwrap()).parse().unwrap();
        let mut config = kube::Config::new(url);
        config.connect_timeout = None;
        let (_store, changes) = watch::<WorkQueue>(Api::all(client(config).unwrap()), None);
        let mut changes = std::pin::pin!(changes);
        let first = tokio::time::timeout(SILENCE_MAX + CALL_TIMEOUT, changes.next()).await;
        assert!(matches!(first, Ok(Some(Err(watcher::Error::InitialListFailed(_))))), "{first:?}");
    }
}
