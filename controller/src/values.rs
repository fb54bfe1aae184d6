//! Reads the contents of Secrets and ConfigMaps, and keeps only their digests.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use ringrift_trust::pin::digest_of;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tracing::debug;

use crate::context::Context;
use crate::origin::Source;
use crate::server::{self, ServerError};

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Contents {
    data: BTreeMap<String, String>,
    binary_data: BTreeMap<String, String>,
}

/// The digests of sources of one namespace; `None` for one that the controller may not read.
#[derive(Debug, Clone, Default)]
pub(crate) struct Values(BTreeMap<Source, Option<String>>);

impl Values {
    /// Reads these sources again. After a fault that may pass, the rest keep their last readings.
    pub(crate) async fn read(
        &mut self,
        namespace: &str,
        sources: BTreeSet<&Source>,
        context: &Context,
    ) -> Result<(), ServerError> {
        for source in sources {
            self.0.insert(source.clone(), digest(namespace, source, context).await?);
        }
        Ok(())
    }

    /// One digest of these sources; `None` unless all of them were read. It stands on pods, so it has a secret key: viewers could
    /// guess a password from a plain one.
    pub(crate) fn digest(&self, sources: &BTreeSet<Source>, context: &Context) -> Option<u64> {
        let parts: Option<Vec<&String>> =
            sources.iter().map(|source| self.0.get(source)?.as_ref()).collect();
        let text = json!({ "values of a pod": parts? }).to_string();
        let keyed = context.trust.as_ref().map_or(text.clone(), |trust| trust.sign(&text));
        digest_of(keyed.as_bytes()).first_chunk().map(|bytes| u64::from_be_bytes(*bytes))
    }
}

async fn digest(
    namespace: &str,
    source: &Source,
    context: &Context,
) -> Result<Option<String>, ServerError> {
    let text = match source {
        Source::Secret(name) => server::text_of::<Secret>(&context.kube, namespace, name).await,
        Source::ConfigMap(name) => {
            server::text_of::<ConfigMap>(&context.kube, namespace, name).await
        }
    };
    let contents: Option<Option<Contents>> = match text {
        Ok(text) => serde_json::from_str(&text).ok(),
        // A pod starts without an optional one.
        Err(ServerError::Api(kube::Error::Api(status))) if status.is_not_found() => Some(None),
        Err(error) if error.refusal().is_none() => return Err(error),
        Err(error) => {
            debug!(namespace, ?source, %error, "cannot read the values of a pod");
            None
        }
    };
    Ok(contents.map(|contents| hex::encode(digest_of(json!(contents).to_string().as_bytes()))))
}
