//! Publishes Kubernetes events. A failure is logged, and has no other effect.

use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Resource as _;
use kube::api::{Api, ObjectMeta, PartialObjectMetaExt as _, PostParams};
use tracing::warn;

use crate::context::Context;
use crate::server::{Stored, in_time, name_of, namespace_of};
use crate::summary::cut;

const CONTROLLER: &str = "ringrift.dev/controller";
/// Kubernetes refuses a longer note.
const NOTE_BYTES_MAX: usize = 1_000;
/// An object's name may be as long as that of an event, which needs room for a time.
const STEM_CHARS_MAX: usize = 200;

/// The two types of events.
pub(crate) const NORMAL: &str = "Normal";
pub(crate) const WARNING: &str = "Warning";

pub(crate) async fn publish<K: Stored>(
    context: &Context,
    about: &ObjectMeta,
    type_: &str,
    reason: &str,
    action: &str,
    note: &str,
) {
    let stem = String::from_iter(name_of(about).chars().take(STEM_CHARS_MAX));
    let now = context.clock.wall();
    let name = format!("{}.{:x}", stem.trim_end_matches(['.', '-']), now.as_nanosecond());
    let event = Event {
        metadata: ObjectMeta { name: Some(name), ..ObjectMeta::default() },
        regarding: Some(about.clone().into_response_partial::<K>().object_ref(&())),
        event_time: Some(MicroTime(now)),
        type_: Some(type_.to_owned()),
        reason: Some(reason.to_owned()),
        action: Some(action.to_owned()),
        note: Some(cut(note, NOTE_BYTES_MAX)),
        reporting_controller: Some(CONTROLLER.to_owned()),
        reporting_instance: Some(context.identity.clone()),
        ..Event::default()
    };
    let events = Api::namespaced(context.kube.clone(), namespace_of(about));
    if let Err(error) = in_time(events.create(&PostParams::default(), &event)).await {
        warn!(%error, "event could not be published");
    }
}
