//! Tells the agents which namespace has a name, so that a new one inherits nothing from a deleted one.
//!
//! A namespace is read before each submission to its pools, when the agents see a new service account of it, and with each search
//! for orphans. The agents refuse the reports of a Kubernetes cluster whose pods they do not trust.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::api::Api;
use ringrift_client::ClientError;
use ringrift_wire::namespace::{NamespaceReport, NamespaceUid, Namespaces};
use tracing::{debug, info, warn};

use crate::agents_error::are_older;
use crate::context::Context;
use crate::server::bare::Bare;
use crate::server::{self, ServerError, in_time};

/// The pause after a failure. Without it, a role that forbids reading namespaces would cause a call each second.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Why the agents were not told.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfirmError {
    #[error("the request to the agents failed: {0}")]
    Agents(#[from] ClientError),
    #[error("cannot read the namespace: {0}")]
    Server(#[from] ServerError),
}

/// Confirms the namespaces that each round of the pools brings, and from time to time all. Returns when the rounds have ended.
pub(crate) async fn keep(context: &Context) {
    let mut rounds = context.unconfirmed.subscribe();
    let period = Duration::from_secs(context.settings.orphans_every.into());
    let mut next_check = Duration::ZERO;
    let mut unchecked = BTreeSet::new();
    let mut pauses = BTreeMap::<String, Duration>::new();
    while rounds.changed().await.is_ok() {
        let due = rounds.borrow_and_update().clone();
        let now = context.clock.monotonic();
        if now >= next_check {
            next_check = now + period;
            match context.agents.get::<Namespaces>("/namespaces").await {
                Ok(known) => unchecked.extend(known.current.into_keys()),
                Err(error) => debug!(%error, "cannot list the namespaces of the agents"),
            }
        }
        pauses.retain(|_, until| now < *until);
        let watched = context.settings.watch_namespace.as_ref();
        let mut check = async |namespace: String, accounts: Vec<String>| {
            let is_due =
                !pauses.contains_key(&namespace) && watched.is_none_or(|own| *own == namespace);
            if is_due && let Err(error) = confirm(&namespace, accounts, context).await {
                warn!(namespace, %error, "cannot tell the agents the UID of a namespace");
                pauses.insert(namespace, now + RETRY_PAUSE);
            }
        };
        for (namespace, accounts) in due {
            if accounts.is_empty() {
                unchecked.insert(namespace);
            } else {
                check(namespace, Vec::from_iter(accounts)).await;
            }
        }
        // Callers wait for new accounts, so the next round goes before the rest.
        while let Some(namespace) = unchecked.pop_first() {
            check(namespace, Vec::new()).await;
            if rounds.has_changed().unwrap_or(true) {
                break;
            }
        }
    }
}

/// Tells the agents the UID of a namespace, and that these accounts are not of a later one.
pub(crate) async fn confirm(
    name: &str,
    accounts: Vec<String>,
    context: &Context,
) -> Result<(), ConfirmError> {
    let path = format!("/namespaces/{name}");
    // In this order, so that the agents can refuse a reading that another one has overtaken.
    let known_uid = match context.agents.get::<NamespaceUid>(&path).await {
        Err(error) if are_older(&error) => return Ok(()),
        known => known?.uid,
    };
    let read_at = context.clock.wall().as_second().unsigned_abs();
    let namespaces = Api::<server::Metadata<Namespace>>::all(context.kube.clone());
    let found = in_time(namespaces.get_opt(name))
        .await?
        .map(|Bare(found)| found.metadata)
        .unwrap_or_default();
    if known_uid.is_some() && known_uid == found.uid && accounts.is_empty() {
        return Ok(());
    }
    let is_gone = known_uid.is_some() && known_uid != found.uid;
    let created = found.creation_timestamp.map_or(0, |time| time.0.as_second());
    let keys = server::signing_keys(&context.kube).await?.keys;
    let report = NamespaceReport {
        known_uid,
        uid: found.uid,
        created_at: created.unsigned_abs(),
        read_at,
        accounts,
        keys,
    };
    match context.agents.put::<_, NamespaceUid>(&path, &report).await {
        Err(error) if are_older(&error) => {}
        Err(error) => return Err(error.into()),
        Ok(_) if is_gone => info!(namespace = name, "the data of a deleted namespace is set aside"),
        Ok(_) => {}
    }
    Ok(())
}
