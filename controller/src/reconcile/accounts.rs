//! The service account by which the viewers of a namespace read its runs. They may not create it themselves.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::{Api, ObjectMeta, PostParams};
use ringrift_wire::pool::VIEW_ACCOUNT;
use tracing::warn;

use crate::context::Context;
use crate::server::in_time;

/// The account is looked for again after this time, since its namespace may be a new one.
const CHECK_PERIOD: Duration = Duration::from_secs(30);

/// The namespaces that were checked lately.
#[derive(Default)]
pub(super) struct Accounts(Mutex<BTreeMap<String, Duration>>);

impl Accounts {
    /// A failure must not keep work from running.
    pub(super) async fn provide(&self, namespace: &str, context: &Context) {
        if context.settings.self_service.is_none()
            || !self.is_due(namespace, context.clock.monotonic())
        {
            return;
        }
        let account = ServiceAccount {
            metadata: ObjectMeta { name: Some(VIEW_ACCOUNT.to_owned()), ..ObjectMeta::default() },
            automount_service_account_token: Some(false),
            ..ServiceAccount::default()
        };
        let accounts = Api::namespaced(context.kube.clone(), namespace);
        let provided = in_time(async {
            match accounts.get_opt(VIEW_ACCOUNT).await? {
                Some(found) => Ok(found),
                None => accounts.create(&PostParams::default(), &account).await,
            }
        });
        if let Err(error) = provided.await {
            warn!(namespace, %error, "cannot create the service account of viewers");
        }
    }

    fn is_due(&self, namespace: &str, now: Duration) -> bool {
        let mut checked = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        checked.retain(|_, at| now.saturating_sub(*at) < CHECK_PERIOD);
        !checked.contains_key(namespace) && checked.insert(namespace.to_owned(), now).is_none()
    }
}
