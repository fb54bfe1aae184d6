//! Watches the events of each namespace in which a pod of a pool starts slowly.
//!
//! The API server scans all events of a namespace for each list. So the controller lists them once and then watches them.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::TryStreamExt as _;
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::{ObjectRef, Store};
use tokio_util::task::AbortOnDropHandle;
use tracing::warn;

use super::preparation::{Preparations, SELECTOR, namespaces_in_doubt};
use super::rota::Rota;
use super::seen::SeenPod;
use crate::context::Context;
use crate::server;
use crate::server::bare::Bare;

/// The watches of events, and what they have found.
#[derive(Default)]
pub(super) struct EventWatches {
    pub(super) preparations: Arc<Preparations>,
    rota: Rota,
    /// By their namespaces.
    watches: BTreeMap<String, AbortOnDropHandle<()>>,
}

impl EventWatches {
    /// Begins the watches that the `served` pods need, and ends the others.
    pub(super) fn adjust(&mut self, context: &Context, all: &Store<SeenPod>, served: &[&SeenPod]) {
        let now = context.clock.monotonic();
        self.preparations.keep_only(served);
        for (namespace, _) in self.watches.extract_if(.., |_, watch| watch.is_finished()) {
            self.rota.fail(&namespace, now);
        }
        self.rota.advance(&namespaces_in_doubt(served, context.clock.wall()), now);
        let running = self.rota.running();
        self.watches.retain(|namespace, _| running.contains(namespace.as_str()));
        for namespace in running {
            self.watches.entry(namespace.to_owned()).or_insert_with(|| {
                let kube = context.kube.clone();
                let found = Arc::clone(&self.preparations);
                let watch = follow(kube, namespace.to_owned(), all.clone(), found);
                AbortOnDropHandle::new(tokio::spawn(watch))
            });
        }
        context.metrics.event_watches_seen(self.rota.states());
    }
}

/// Reads the events of one namespace until the first error. An event that cannot be decoded is left out.
async fn follow(
    kube: kube::Client,
    namespace: String,
    pods: Store<SeenPod>,
    preparations: Arc<Preparations>,
) {
    let pod_of = |event: &Event| {
        let name = event.regarding.as_ref()?.name.as_ref()?;
        // This uses the event's own namespace, since `regarding` can name a pod of another tenant.
        pods.get(&ObjectRef::new(name).within(&namespace))
    };
    let learn = |Bare(event): Bare<DeserializeGuard<Event>>| {
        if let Ok(event) = &event.0
            && let Some(pod) = pod_of(event)
        {
            preparations.learn(&pod, event);
        }
        std::future::ready(Ok(()))
    };
    let events = server::changes(Api::namespaced(kube, &namespace), SELECTOR);
    if let Err(error) = events.try_for_each(learn).await {
        warn!(namespace, %error, "cannot watch events; the cause of a slow start may be named late");
    }
}
