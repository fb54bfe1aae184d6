//! Records on each pod which values it has started with.
//!
//! The kubelet does not tell what it has read. So the controller reads a pod's Secrets and ConfigMaps before the pod is made, when
//! it appears, and after each start of a container. If they were the same each time, the pod has these values.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::{Patch, PatchParams};
use serde_json::json;
use tracing::debug;

use super::plan::Sight;
use super::seen::{SeenPod, uid};
use crate::context::Context;
use crate::origin::{Source, VALUES, ValuesRecord};
use crate::server::{self, in_time, name_of, namespace_of};
use crate::values::Values;

/// The memory of one pool.
#[derive(Debug, Default)]
pub(super) struct Recorder {
    /// The last reading of each source.
    values: Values,
    /// By the uids of pods. The watch brings an annotation later, and never one that was refused.
    written: BTreeMap<String, ValuesRecord>,
}

impl Recorder {
    /// Must precede a call that makes Kubernetes create pods with these sources.
    pub(super) async fn prepare(
        &mut self,
        sight: &Sight,
        sources: &BTreeSet<Source>,
        context: &Context,
    ) {
        let namespace = namespace_of(&sight.pool.metadata);
        if let Err(error) = self.values.read(namespace, sources.iter().collect(), context).await {
            debug!(namespace, %error, "cannot read the values of new pods");
        }
    }

    /// Annotates the pods that have appeared, or have started a container.
    pub(super) async fn record(&mut self, sight: &Sight, context: &Context) {
        let present = BTreeSet::from_iter(sight.pods.iter().map(|pod| uid(pod)));
        self.written.retain(|uid, _| present.contains(uid.as_str()));
        let due = Vec::from_iter(sight.pods.iter().filter(|pod| {
            !pod.origin.sources.is_empty()
                && self.last_record(pod).is_none_or(|record| record.starts != pod.origin.starts)
        }));
        if due.is_empty() {
            return;
        }
        let earlier = self.values.clone();
        let sources = due.iter().flat_map(|pod| &pod.origin.sources).collect();
        let namespace = namespace_of(&sight.pool.metadata);
        if let Err(error) = self.values.read(namespace, sources, context).await {
            debug!(namespace, %error, "cannot read the values of pods; the next look tries again");
            self.values = earlier;
            return;
        }
        let pods = server::beside::<SeenPod>(&context.kube, &sight.pool.metadata);
        for pod in due {
            let sources = &pod.origin.sources;
            let before = match self.last_record(pod) {
                Some(record) => record.digest,
                None => earlier.digest(sources, context),
            };
            let now = self.values.digest(sources, context);
            let record =
                ValuesRecord { starts: pod.origin.starts, digest: now.filter(|_| now == before) };
            let metadata =
                json!({ "uid": uid(pod), "annotations": { VALUES: record.to_string() } });
            let patch = Patch::Merge(json!({ "metadata": metadata }));
            let name = name_of(&pod.metadata);
            if let Err(error) = in_time(pods.patch(name, &PatchParams::default(), &patch)).await {
                debug!(pod = name, %error, "cannot record the values of a pod");
                // The next look tries again. More timeouts would only delay the scaling.
                if error.refusal().is_none() {
                    self.values = earlier;
                    return;
                }
            }
            self.written.insert(uid(pod).to_owned(), record);
        }
    }

    fn last_record(&self, pod: &SeenPod) -> Option<ValuesRecord> {
        self.written.get(uid(pod)).copied().or(pod.origin.values)
    }
}
