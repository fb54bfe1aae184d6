//! The copy of an object that the controller keeps in memory, and the reading of the whole object.
//!
//! A Job with 100,000 rows has 1 MB as JSON, and 66 MiB as maps. Only its submission needs the rows, the commands and the
//! openings. So the copy lacks them, and the submission asks the API server for them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use kube::api::ObjectMeta;
use kube::core::DeserializeGuard;
use ringrift_crds::condition::Reason;
use ringrift_spec::data::BlobId;
use ringrift_trust::pin::digest_of;
use ringrift_wire::manifest::Spelling;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::MutexGuard;

use super::{Kind, StageError};
use crate::context::Context;
use crate::server::bare::{forward_resource, without};
use crate::server::{self, ServerError, Stored, name_of, namespace_of};

/// Larger submissions are made one after the other. One of this size takes about 2 MiB meanwhile.
const SMALL_BYTES_MAX: usize = 16 * 1024;
/// The JSON of an object and of the Engine of each contestant: twice what the agents take as one run.
const SUBMISSION_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The fields whose changes still have an effect when an object has finished.
const AFTER_THE_END: [&str; 3] =
    ["ttlSecondsAfterSucceeded", "ttlSecondsAfterFailed", "deleteChampion"];

/// An object without its large fields, or the error and the metadata of one that cannot be read.
#[derive(Debug, Clone)]
pub(super) struct Cached<K>(pub(super) DeserializeGuard<K>, pub(super) SpecSummary);

/// The things about a spec that its copy no longer shows.
#[derive(Debug, Clone, Default)]
pub(super) struct SpecSummary {
    /// The blobs that it names.
    pub(super) blobs: Box<[BlobId]>,
    /// The digest of all but the fields [`AFTER_THE_END`].
    pub(super) work: [u8; 32],
}

impl SpecSummary {
    fn of(object: &RawValue) -> Option<Self> {
        let fields: BTreeMap<String, &RawValue> = serde_json::from_str(object.get()).ok()?;
        let spec = fields.get("spec")?.get();
        let mut work: BTreeMap<String, &RawValue> = serde_json::from_str(spec).ok()?;
        work.retain(|field, _| !AFTER_THE_END.contains(&field.as_str()));
        let work = digest_of(&serde_json::to_vec(&work).ok()?);
        Some(Self { blobs: BlobId::all_in(spec).collect(), work })
    }
}

impl<'de, K: Kind> Deserialize<'de> for Cached<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let whole = Box::<RawValue>::deserialize(deserializer)?;
        let summary = SpecSummary::of(&whole).unwrap_or_default();
        let text = without(&whole, &["spec", "template", "each"]).unwrap_or(whole);
        let mut object: DeserializeGuard<K> =
            serde_json::from_str(&upgrade::<K>(text.get()).0).map_err(D::Error::custom)?;
        if let Ok(readable) = &mut object.0 {
            readable.lighten();
        }
        Ok(Self(object, summary))
    }
}

forward_resource!(Cached<K: Kind>);

/// The JSON of an object with the current fields in place of deprecated ones.
fn upgrade<K: Stored>(text: &str) -> (Cow<'_, str>, Spelling) {
    let mut object: Value = serde_json::from_str(text).unwrap_or_default();
    // The API server fills in the current default, which would hide that of an older Job.
    if object["spec"]["command"].is_array()
        && object["spec"]["taskTimeoutSeconds"] == ringrift_spec::job::http::timeout_seconds()
    {
        object["spec"]["taskTimeoutSeconds"] = Value::Null;
    }
    let spelling = object.get_mut("spec").map(|spec| Spelling::upgrade(&K::kind(&()), spec));
    let spelling = spelling.unwrap_or_default();
    (if spelling.deprecated.is_empty() { text.into() } else { object.to_string().into() }, spelling)
}

/// Reads whole objects for one submission. Once they are large together, other large submissions wait until this is dropped.
pub(super) struct Reader<'a> {
    context: &'a Context,
    bytes: usize,
    turn: Option<MutexGuard<'a, ()>>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(context: &'a Context) -> Self {
        Self { context, bytes: 0, turn: None }
    }

    /// Returns `None` if there is no such object.
    pub(super) async fn read<K: Stored>(
        &mut self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<(K, Spelling)>, StageError> {
        let text = match server::text_of::<K>(&self.context.kube, namespace, name).await {
            Err(ServerError::Api(kube::Error::Api(status))) if status.is_not_found() => {
                return Ok(None);
            }
            text => text?,
        };
        let invalid = |why| {
            StageError::Waits(Reason::SpecInvalid, format!("the {} {name} {why}", K::kind(&())))
        };
        self.bytes = self.bytes.saturating_add(text.len());
        if self.bytes > SUBMISSION_BYTES_MAX {
            return Err(invalid(format!(
                "is too large: an object and the Engine of each contestant may have {SUBMISSION_BYTES_MAX} bytes together"
            )));
        }
        if self.bytes > SMALL_BYTES_MAX && self.turn.is_none() {
            self.turn = Some(self.context.large_object.lock().await);
        }
        let (text, spelling) = upgrade::<K>(&text);
        serde_json::from_str(&text)
            .map(|object| Some((object, spelling)))
            .map_err(|error| invalid(format!("cannot be read: {error}")))
    }

    /// Reads the whole of a cached object.
    pub(super) async fn whole<K: Kind>(
        &mut self,
        metadata: &ObjectMeta,
    ) -> Result<(K, Spelling), StageError> {
        let object = self.read::<K>(namespace_of(metadata), name_of(metadata)).await?;
        object.filter(|(object, _)| object.meta().uid == metadata.uid).ok_or_else(|| {
            StageError::Waits(Reason::Submitting, "it was deleted meanwhile".to_owned())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_job_keeps_its_default_timeout() {
        for (stored, expected) in [(ringrift_spec::job::http::timeout_seconds(), 3_600), (9, 9)] {
            let text = format!(r#"{{"spec":{{"command":["x"],"taskTimeoutSeconds":{stored}}}}}"#);
            let job: Value = serde_json::from_str(&upgrade::<ringrift_crds::Job>(&text).0).unwrap();
            assert_eq!(job["spec"]["taskTimeoutSeconds"], expected);
        }
    }
}
