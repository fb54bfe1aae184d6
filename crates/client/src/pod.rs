//! The client of a runner in a pod: its token changes, and agents call it back over connections that it opens.

use std::sync::PoisonError;
use std::time::Duration;

use reqwest::header::{CONNECTION, UPGRADE};
use ringrift_trust::Trust;

use crate::{Client, ClientError, connect, root_cause};

impl Client {
    /// A client that accepts the agents of `trust`, and shows a token of Kubernetes. Without `trust` it calls a cluster that has
    /// no secret.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub fn of_pod(
        addresses: &[String],
        trust: Option<&Trust>,
        token: String,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let urls = addresses.iter().map(|address| connect::url(address, trust.is_some())).collect();
        Self::of(
            urls,
            connect::http(trust),
            trust.map(|_| token),
            timeout,
            crate::connect::IDLE_MAX,
        )
    }

    /// Shows another token from now on, as all its copies do.
    pub fn replace_token(&self, token: String) {
        if let Some(shown) = &self.token {
            *shown.write().unwrap_or_else(PoisonError::into_inner) = token;
        }
    }

    /// Turns a connection to the address with this index into a stream of another protocol.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] when that agent does not reply, or refuses.
    pub async fn upgrade(
        &self,
        at: usize,
        path: &str,
        protocol: &str,
    ) -> Result<reqwest::Upgraded, ClientError> {
        let address = self.addresses.get(at).cloned().unwrap_or_default();
        let mut request = self
            .http
            .get(format!("{address}{path}"))
            .header(CONNECTION, "upgrade")
            .header(UPGRADE, protocol);
        if let Some(token) = &self.token {
            request = request.bearer_auth(token.read().unwrap_or_else(PoisonError::into_inner));
        }
        let upgraded = async { request.send().await?.error_for_status()?.upgrade().await };
        upgraded
            .await
            .map_err(|error| ClientError::Unreachable { tried: address, cause: root_cause(&error) })
    }
}
