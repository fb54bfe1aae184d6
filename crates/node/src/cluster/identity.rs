//! The identity of an agent that joins with a join token and never gets the cluster's secret.
//!
//! Example: at its first start the agent draws a key, and gives the join token for a certificate of 24 hours. After 16 hours
//! it asks for the next one, with the present one as proof. The file `identity` holds all of that for the next start.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_client::{Client, ClientError, Network};
use ringrift_core::id::NodeId;
use ringrift_net::peers::Peers;
use ringrift_system::clock::Clock;
use ringrift_system::data_dir::write_durably;
use ringrift_trust::TrustError;
use ringrift_trust::identity::{Credentials, new_key, public_key};
use ringrift_trust::pin::{Pin, fixed_from_hex};
use ringrift_wire::access::{CertificateRequest, IssuedCertificate, KeysInForce};
use ringrift_wire::problem::Retry;
use serde::{Deserialize, Serialize};

use crate::requests::convert::unix_seconds;
use crate::settings::config::Config;

const FILE_NAME: &str = "identity";
/// A certificate is renewed when it has less than a third of its day left. So the leader may be away for eight hours.
const RENEW_SECONDS_LEFT: f64 = 8.0 * 3_600.0;
/// The log keeps an identity for a day. A certificate with more time left comes from a leader whose
/// clock was ahead, and waiting for its end would lose the identity. Clocks may differ by six hours.
const PLAUSIBLE_SECONDS_LEFT: f64 = 30.0 * 3_600.0;
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Tries to get the first certificate, and the pause between them: a minute, for agents that start together.
const TRIES_MAX: u32 = 30;
const PAUSE: Duration = Duration::from_secs(2);

/// Why an agent has no identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file cannot be used.
    #[error("cannot use {}: {source}; remove it, and start with a new --join-token", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The problem.
        source: io::Error,
    },
    /// The cluster gives no certificate.
    #[error("cannot join with --join-token: {0}; `ringrift ca invite` makes a new one")]
    Refused(#[from] ClientError),
    /// An operator has shut this agent out.
    #[error(
        "the cluster has revoked the identity of this agent; to join again, start it with an empty data directory and a new --join-token"
    )]
    Revoked,
    /// A key cannot be made or read.
    #[error(transparent)]
    Key(#[from] TrustError),
}

/// The content of the file. Bytes are hexadecimal text.
#[derive(Serialize, Deserialize)]
struct Stored {
    key: String,
    issued: Option<IssuedCertificate>,
    authorities: Vec<String>,
}

/// The key and the certificate of this agent.
pub struct OwnIdentity {
    data_dir: PathBuf,
    node_id: NodeId,
    stored: Stored,
}

impl OwnIdentity {
    /// Reads the identity of an earlier start, or gets one for `token` from the agents of `--join`.
    pub fn open<'a>(
        data_dir: &'a Path,
        node_id: &'a NodeId,
        token: &'a str,
        config: &'a Config,
        clock: Clock,
    ) -> BoxFuture<'a, Result<Self, IdentityError>> {
        Box::pin(async move {
            let path = data_dir.join(FILE_NAME);
            let unusable = |source| IdentityError::File { path: path.clone(), source };
            let stored = match std::fs::read(&path) {
                Ok(bytes) => Some(
                    serde_json::from_slice::<Stored>(&bytes)
                        .map_err(|error| unusable(error.into()))?,
                ),
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                Err(error) => return Err(unusable(error)),
            };
            let now = unix_seconds(clock.wall());
            let is_unexpired = |stored: &Stored| {
                stored.issued.as_ref().is_none_or(|issued| now < issued.expires_at)
            };
            let stored = match stored.filter(is_unexpired) {
                Some(stored) => stored,
                None => {
                    Stored { key: hex::encode(new_key()?), issued: None, authorities: Vec::new() }
                }
            };
            let mut identity =
                Self { data_dir: data_dir.to_owned(), node_id: node_id.clone(), stored };
            if identity.stored.issued.is_none() {
                // The token is good for one key, so a crash must not lose that key.
                identity.save().map_err(unusable)?;
                let issued = identity.admission(token, config).await?;
                identity.stored.authorities = vec![issued.authority.clone()];
                identity.stored.issued = Some(issued);
                identity.save().map_err(unusable)?;
            }
            Ok(identity)
        })
    }

    async fn admission(
        &self,
        token: &str,
        config: &Config,
    ) -> Result<IssuedCertificate, IdentityError> {
        let network = Network { proxy: config.proxy.clone(), authorities: None };
        let client =
            Client::over(&network, config.join_addresses(), Some(token.to_owned()), CALL_TIMEOUT)?;
        let request = self.request()?;
        for _ in 1..TRIES_MAX {
            match client.post("/ca/identities", &request).await {
                Err(error) if may_pass(&error) => tracing::info!(%error, "no identity yet"),
                outcome => return Ok(outcome?),
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(client.post("/ca/identities", &request).await?)
    }

    fn request(&self) -> Result<CertificateRequest, TrustError> {
        let public_key = hex::encode(public_key(&self.credentials(&[]).key)?);
        Ok(CertificateRequest { node_id: self.node_id.to_string(), public_key })
    }

    fn save(&self) -> io::Result<()> {
        write_durably(&self.data_dir, FILE_NAME, &serde_json::to_vec(&self.stored)?)
    }

    /// Its credentials with these gossip keys. Damaged text gives bytes that TLS refuses.
    pub fn credentials(&self, gossip_keys: &[String]) -> Credentials {
        let Stored { key, issued, authorities } = &self.stored;
        Credentials {
            key: hex::decode(key).unwrap_or_default(),
            certificate: issued
                .as_ref()
                .and_then(|it| hex::decode(&it.certificate).ok())
                .unwrap_or_default(),
            authorities: authorities.iter().filter_map(|pin| Pin::parse(pin)).collect(),
            gossip_keys: gossip_keys.iter().filter_map(|key| fixed_from_hex(key)).collect(),
        }
    }

    /// Takes over the keys that the agent at `address` has told, and renews the certificate there if that is due.
    pub(crate) async fn keep_fresh(&mut self, keys: &KeysInForce, address: &str, peers: &Peers) {
        if let Err(error) = self.refresh(keys, address, peers).await {
            tracing::warn!(%error, "cannot renew the identity of this agent; trying again");
        }
    }

    async fn refresh(
        &mut self,
        keys: &KeysInForce,
        address: &str,
        peers: &Peers,
    ) -> anyhow::Result<()> {
        let authenticator = peers.authenticator();
        let mut has_changed = self.stored.authorities != keys.authorities;
        self.stored.authorities.clone_from(&keys.authorities);
        authenticator.trust().set_credentials(self.credentials(&keys.gossip_keys))?;
        let now = unix_seconds(authenticator.clock().wall());
        if self.stored.issued.as_ref().is_none_or(|issued| is_due(issued, keys, now)) {
            let client = Client::of_agent_behind(
                peers.proxy(),
                &[address.to_owned()],
                authenticator.trust(),
                CALL_TIMEOUT,
            )?;
            self.stored.issued = Some(client.post("/ca/renew", &self.request()?).await?);
            authenticator.trust().set_credentials(self.credentials(&keys.gossip_keys))?;
            tracing::info!("renewed the certificate of this agent");
            has_changed = true;
        }
        if has_changed {
            self.save()?;
        }
        Ok(())
    }
}

/// A certificate is also renewed when the cluster's secret changes, since its authority will go.
fn is_due(issued: &IssuedCertificate, keys: &KeysInForce, now: f64) -> bool {
    !(RENEW_SECONDS_LEFT..=PLAUSIBLE_SECONDS_LEFT).contains(&(issued.expires_at - now))
        || keys.authorities.first() != Some(&issued.authority)
}

fn may_pass(error: &ClientError) -> bool {
    error
        .problem()
        .is_none_or(|problem| problem.status != 401 && problem.code.retry() != Retry::Never)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_renewed_near_its_end_and_when_it_would_outlive_its_identity() {
        let keys = KeysInForce {
            log_index: 1,
            generations: Vec::new(),
            gossip_keys: Vec::new(),
            authorities: vec!["first".into()],
            revoked: Vec::new(),
        };
        for (hours_left, expected) in [(7.0, true), (9.0, false), (25.0, false), (31.0, true)] {
            let issued = IssuedCertificate {
                certificate: String::new(),
                authority: "first".into(),
                expires_at: hours_left * 3_600.0,
            };
            assert_eq!(is_due(&issued, &keys, 0.0), expected, "{hours_left} hours left");
        }
    }
}
