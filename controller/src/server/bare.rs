//! Reads an object without the parts by which a tenant can make it unreadable.
//!
//! One object that cannot be read fails its whole list, and so stops the watch for all tenants. Example: Kubernetes stores the
//! time `9999-12-31T23:59:59Z` in `managedFields` or in a pod template, and the library's times end a day earlier.

use std::collections::BTreeMap;

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use serde_json::value::{RawValue, to_raw_value};

/// These are never decoded. The `managedFields` of a template can hold JSON that is deep enough to overflow the stack.
const UNUSED: [&[&str]; 2] =
    [&["metadata", "managedFields"], &["spec", "template", "metadata", "managedFields"]];
/// The parts to leave out of an object that cannot be read whole. The smaller one is tried first.
const DISPENSABLE: [&[&str]; 2] = [&["spec", "template"], &["spec"]];

/// An object without `managedFields`. If it still cannot be read, it lacks a [`DISPENSABLE`] part too.
#[derive(Debug, Clone)]
pub(crate) struct Bare<K>(pub(crate) K);

impl<'de, K: DeserializeOwned> Deserialize<'de> for Bare<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut text = Box::<RawValue>::deserialize(deserializer)?;
        for path in UNUSED {
            // The search is much faster than a copy.
            if text.get().contains("managedFields") {
                text = without(&text, path).unwrap_or(text);
            }
        }
        let read_without = |path| serde_json::from_str(without(&text, path)?.get()).ok();
        serde_json::from_str(text.get())
            .or_else(|error| DISPENSABLE.into_iter().find_map(read_without).ok_or(error))
            .map(Self)
            .map_err(D::Error::custom)
    }
}

/// The JSON without the field at `path`, which is skipped and not decoded; `None` if there is no such field.
pub(crate) fn without(json: &RawValue, path: &[&str]) -> Option<Box<RawValue>> {
    let mut fields: BTreeMap<String, Box<RawValue>> = serde_json::from_str(json.get()).ok()?;
    let (name, rest) = path.split_first()?;
    let inner = fields.remove(*name)?;
    if !rest.is_empty() {
        fields.insert((*name).to_owned(), without(&inner, rest)?);
    }
    to_raw_value(&fields).ok()
}

/// Makes a type with one field a resource of the same kind as that field.
macro_rules! forward_resource {
    ($wrapper:ident<K: $bound:path>) => {
        impl<K: $bound> kube::Resource for $wrapper<K> {
            type DynamicType = ();
            type Scope = K::Scope;

            fn kind((): &()) -> std::borrow::Cow<'_, str> {
                K::kind(&())
            }

            fn group((): &()) -> std::borrow::Cow<'_, str> {
                K::group(&())
            }

            fn version((): &()) -> std::borrow::Cow<'_, str> {
                K::version(&())
            }

            fn plural((): &()) -> std::borrow::Cow<'_, str> {
                K::plural(&())
            }

            fn metadata_api() -> bool {
                K::metadata_api()
            }

            fn meta(&self) -> &kube::api::ObjectMeta {
                self.0.meta()
            }

            fn meta_mut(&mut self) -> &mut kube::api::ObjectMeta {
                self.0.meta_mut()
            }
        }
    };
}
pub(crate) use forward_resource;

forward_resource!(Bare<K: kube::Resource<DynamicType = ()>>);

#[cfg(test)]
mod tests {
    use k8s_openapi::api::apps::v1::Deployment;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn an_object_loses_no_more_than_the_part_that_cannot_be_read() {
        let read = |replicas: Value, of_template: Value| {
            let spec = json!({ "replicas": replicas, "template": { "metadata": of_template } });
            let text = json!({ "metadata": { "name": "d" }, "spec": spec }).to_string();
            let Bare(deployment) = serde_json::from_str::<Bare<Deployment>>(&text).unwrap();
            assert_eq!(deployment.metadata.name.as_deref(), Some("d"));
            deployment.spec.map(|spec| (spec.replicas.unwrap(), json!(spec.template.metadata)))
        };
        let managed = json!({ "name": "t", "managedFields": [{ "manager": "x" }] });
        assert_eq!(read(json!(2), managed), Some((2, json!({ "name": "t" }))));
        let dated = json!({ "creationTimestamp": "9999-12-31T23:59:59Z" });
        assert_eq!(read(json!(2), dated), Some((2, Value::Null)));
        assert_eq!(read(json!("two"), json!({})), None);
    }
}
