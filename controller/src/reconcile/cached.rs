//! The copy of a Job, Gauntlet or Tournament that the controller keeps in memory, and the reading of the whole object.
//!
//! A Job with 100,000 rows has 1 MB as JSON, and 66 MiB as maps. Only its submission needs the rows, the commands and the
//! openings. So the copy lacks them, and the submission asks the API server for them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use kube::Resource;
use kube::api::ObjectMeta;
use kube::core::DeserializeGuard;
use ringrift_crds::condition::Reason;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::value::{RawValue, to_raw_value};
use tokio::sync::MutexGuard;

use super::{Kind, StageError};
use crate::context::Context;
use crate::server::{self, name_of, namespace_of};

/// Larger objects are submitted one after the other. One of this size takes about 2 MiB meanwhile.
const SMALL_BYTES_MAX: usize = 16 * 1024;

/// An object without its large fields, or the error and the metadata of one that cannot be read.
#[derive(Debug, Clone)]
pub(super) struct Cached<K>(pub(super) DeserializeGuard<K>);

impl<'de, K: Kind> Deserialize<'de> for Cached<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let whole = Box::<RawValue>::deserialize(deserializer)?;
        let text = without(&whole, &["spec", "template", "each"]).unwrap_or(whole);
        let mut object: DeserializeGuard<K> =
            serde_json::from_str(text.get()).map_err(D::Error::custom)?;
        if let Ok(readable) = &mut object.0 {
            readable.lighten();
        }
        Ok(Self(object))
    }
}

/// The JSON without the field at `path`, which is skipped and not decoded; `None` if there is no such field.
fn without(json: &RawValue, path: &[&str]) -> Option<Box<RawValue>> {
    let mut fields: BTreeMap<String, Box<RawValue>> = serde_json::from_str(json.get()).ok()?;
    let (name, rest) = path.split_first()?;
    let inner = fields.remove(*name)?;
    if !rest.is_empty() {
        fields.insert((*name).to_owned(), without(&inner, rest)?);
    }
    to_raw_value(&fields).ok()
}

impl<K: Kind> Resource for Cached<K> {
    type DynamicType = ();
    type Scope = K::Scope;

    fn kind((): &()) -> Cow<'_, str> {
        K::kind(&())
    }

    fn group((): &()) -> Cow<'_, str> {
        K::group(&())
    }

    fn version((): &()) -> Cow<'_, str> {
        K::version(&())
    }

    fn plural((): &()) -> Cow<'_, str> {
        K::plural(&())
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}

/// Reads the whole of an object. For a large one it returns a guard too, which keeps other large ones waiting.
pub(super) async fn whole<'a, K: Kind>(
    metadata: &ObjectMeta,
    context: &'a Context,
) -> Result<(K, Option<MutexGuard<'a, ()>>), StageError> {
    let text =
        server::text_of::<K>(&context.kube, namespace_of(metadata), name_of(metadata)).await?;
    let turn =
        if text.len() > SMALL_BYTES_MAX { Some(context.large_object.lock().await) } else { None };
    let object: K = serde_json::from_str(&text).map_err(|error| {
        StageError::Waits(Reason::SpecInvalid, format!("the object cannot be read: {error}"))
    })?;
    if object.meta().uid != metadata.uid {
        return Err(StageError::Waits(
            Reason::Submitting,
            "another object has taken its name".to_owned(),
        ));
    }
    Ok((object, turn))
}
