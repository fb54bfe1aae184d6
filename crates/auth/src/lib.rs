//! The secret of this agent's cluster: where it comes from, and which peers hold another one.
//!
//! [`Authenticator`] is what every port of the agent shares. It knows which token, certificate and gossip key are
//! accepted, and it remembers for a minute which addresses were turned away, so that `/health` can say
//! "10.0.0.7 holds another secret" on both sides.

pub mod places;
mod source;
mod token_file;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ringrift_system::clock::Clock;
use ringrift_trust::Trust;
pub use source::{SecretFileError, SecretSource};
use tokio_util::sync::CancellationToken;

/// How long an address that was turned away is shown, and between two lines about it in the log. Peers
/// try again every few seconds.
const SHOWN: Duration = Duration::from_secs(60);
/// Addresses that are remembered: a few tell what is wrong, and strangers must not fill the memory.
const TURNED_AWAY_MAX: usize = 8;
/// How often the file with the secret is looked at.
const REREAD_INTERVAL: Duration = Duration::from_secs(2);

/// Decides who may use the ports of this agent. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Authenticator {
    trust: Trust,
    clock: Clock,
    /// The file from which the secret is read again; `None` if it was given as a flag.
    file: Option<PathBuf>,
    /// Whether people must send the token.
    asks_for_token: bool,
    withdrawal: Arc<Mutex<CancellationToken>>,
    turned_away: Arc<Mutex<BTreeMap<IpAddr, Seen>>>,
}

#[derive(Debug, Clone, Copy)]
struct Seen {
    port: Port,
    at: Duration,
}

/// The port at which a peer with another secret was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    /// On the UDP port of gossip.
    Gossip,
    /// On the TCP port of Raft.
    Raft,
    /// On the HTTP port.
    Http,
}

impl Port {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Gossip => "gossip",
            Self::Raft => "raft",
            Self::Http => "http",
        }
    }
}

impl Authenticator {
    /// Finds or makes the secret, and derives keys and certificates from it. `names` are the host names
    /// and addresses under which others reach this agent.
    ///
    /// # Errors
    /// [`SecretFileError`] when there is no secret to join with, or a file cannot be read or written.
    pub fn start(
        source: &SecretSource,
        data_dir: &Path,
        names: &[String],
        clock: Clock,
    ) -> Result<Self, SecretFileError> {
        let (secrets, file) = source.find(data_dir)?;
        if let Some(path) = &file {
            token_file::warn_if_open(path);
        }
        if secrets.is_short() {
            tracing::warn!("the cluster's secret is short and can be guessed; use a random one");
        }
        let trust = Trust::new(secrets, names)?;
        source::write_authorities(data_dir, &trust)?;
        let asks_for_token = !matches!(source, SecretSource::Public);
        Ok(Self { asks_for_token, file, ..Self::of(trust, clock) })
    }

    /// An authenticator over what is known already; it reads no file.
    #[must_use]
    pub fn of(trust: Trust, clock: Clock) -> Self {
        let withdrawal = Arc::default();
        let turned_away = Arc::default();
        Self { trust, clock, file: None, asks_for_token: true, withdrawal, turned_away }
    }

    /// Keys and certificates in force.
    #[must_use]
    pub fn trust(&self) -> &Trust {
        &self.trust
    }

    /// The clock by which it remembers.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// Whether a caller with this token may use everything. Without a secret, every caller may.
    #[must_use]
    pub fn lets_in(&self, token: Option<&[u8]>) -> bool {
        !self.asks_for_token || token.is_some_and(|token| self.trust.accepts(token))
    }

    /// Cancelled when a secret is withdrawn that is in force now. Connections that rest on one end then.
    #[must_use]
    pub fn withdrawal(&self) -> CancellationToken {
        self.withdrawal.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Notes that the peer at `address` holds another secret.
    pub fn turn_away(&self, address: IpAddr, port: Port) {
        // A socket on `[::]` reports IPv4 peers as `::ffff:a.b.c.d`.
        let address = address.to_canonical();
        let now = self.clock.monotonic();
        let is_news = {
            let mut seen = self.turned_away.lock().unwrap_or_else(PoisonError::into_inner);
            seen.retain(|_, seen| now.saturating_sub(seen.at) < SHOWN);
            let is_news = !seen.contains_key(&address);
            if is_news && seen.len() < TURNED_AWAY_MAX {
                seen.insert(address, Seen { port, at: now });
            }
            is_news && seen.contains_key(&address)
        };
        if is_news {
            tracing::warn!(
                %address,
                door = port.as_str(),
                "a peer has another secret than this agent; compare their token files"
            );
        }
    }

    /// One sentence about peers that were refused in the last minute; `None` if there were none.
    #[must_use]
    pub fn notice(&self) -> Option<String> {
        let now = self.clock.monotonic();
        let seen = self.turned_away.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = seen.iter().filter(|(_, seen)| now.saturating_sub(seen.at) < SHOWN);
        let named: Vec<String> =
            recent.map(|(address, seen)| format!("{address} ({})", seen.port.as_str())).collect();
        (!named.is_empty()).then(|| {
            let named = named.join(", ");
            format!("another secret than this agent's is used by {named}; compare the token files")
        })
    }

    /// Reads the file with the secret again and again. Returns at once when there is none.
    pub async fn keep(&self, data_dir: &Path) {
        let Some(file) = &self.file else {
            return;
        };
        let mut was_bad = false;
        let mut owes_authorities = false;
        loop {
            tokio::time::sleep(REREAD_INTERVAL).await;
            match self.reread(file, data_dir, &mut owes_authorities) {
                Ok(changed) => {
                    was_bad = false;
                    if changed {
                        tracing::info!(file = %file.display(), "the cluster's secret has changed");
                    }
                }
                Err(error) if !std::mem::replace(&mut was_bad, true) => {
                    tracing::warn!(%error, "cannot read the changed secret; will try again");
                }
                Err(_said_already) => {}
            }
        }
    }

    /// `owes_authorities` is whether the certificates for people are older than the secret.
    fn reread(
        &self,
        file: &Path,
        data_dir: &Path,
        owes_authorities: &mut bool,
    ) -> Result<bool, SecretFileError> {
        let before = self.trust.secrets();
        let now = source::read(file)?;
        let withdraws = !now.keep(&before);
        let changed = self.trust.replace(now)?;
        if withdraws {
            // Connections that begin from now on rest on a secret that is in force.
            let next = CancellationToken::new();
            let mut withdrawal = self.withdrawal.lock().unwrap_or_else(PoisonError::into_inner);
            std::mem::replace(&mut *withdrawal, next).cancel();
        }
        *owes_authorities |= changed;
        if *owes_authorities {
            source::write_authorities(data_dir, &self.trust)?;
            *owes_authorities = false;
        }
        Ok(changed)
    }
}

#[cfg(test)]
mod tests;
