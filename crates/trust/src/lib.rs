//! The cluster's secret, and what agents and their clients derive from it.
//!
//! All agents of a cluster hold one secret, such as `4f0c…` (64 hexadecimal digits, made by the first
//! agent). Four things come from it:
//!
//! - It is the bearer token of the HTTP interface.
//! - Gossip is sealed with keys that are derived from it ([`Trust::gossip_keys`]).
//! - Logins of browsers are signed with a key that is derived from it ([`Trust::sign`]).
//! - It is the seed of a certificate authority. Each agent signs a certificate of its own, and accepts
//!   as a peer only an agent with a certificate of the same authority ([`tls`]).
//!
//! While a secret is changed, two are valid at once: the first is used, both are accepted.
//!
//! People with a token ([`pin`]) and nodes with an [`identity`] do not hold the secret. They know only the public half of
//! the authority.

pub mod gateway;
pub mod identity;
mod material;
pub mod pin;
pub mod pod;
pub mod secret;
pub mod tls;

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use identity::{Credentials, NodePublicKey};
pub use material::provider;
use material::{Basis, Material};
use pin::Pin;
use rcgen::PublicKeyData as _;
pub use secret::{SecretError, Secrets};
use subtle::ConstantTimeEq as _;

/// Why certificates or keys could not be made from a secret.
#[derive(Debug, thiserror::Error)]
#[error("cannot make {what} from the cluster's secret: {cause}")]
pub struct TrustError {
    /// The thing that could not be created.
    pub what: &'static str,
    /// The error of the library.
    pub cause: String,
}

impl TrustError {
    /// Wraps the error of a library that was to make `what`.
    pub fn of<E: ToString>(what: &'static str) -> impl FnOnce(E) -> Self {
        move |cause| Self { what, cause: cause.to_string() }
    }
}

/// The part of trust that the cluster's log decides.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    /// The generations of the gossip key. The first seals, and all open.
    pub generations: Vec<u32>,
    /// The digests of the keys of revoked identities.
    pub revoked: BTreeSet<[u8; 32]>,
}

impl Default for Standing {
    fn default() -> Self {
        Self { generations: vec![0], revoked: BTreeSet::new() }
    }
}

/// The secrets in force with everything that was derived from them. Cheap to clone; all clones see a
/// change.
#[derive(Clone)]
pub struct Trust {
    names: Arc<[String]>,
    now: Arc<RwLock<Arc<Material>>>,
}

impl std::fmt::Debug for Trust {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Trust").field("names", &self.names).finish_non_exhaustive()
    }
}

impl Trust {
    /// Derives keys and certificates from `secrets`. `names` are the host names and addresses of this
    /// agent. They are in its certificate, so that `curl --cacert` accepts it. A client has none.
    ///
    /// # Errors
    /// [`TrustError`] when the cryptographic library refuses, for example for want of randomness.
    pub fn new(secrets: Secrets, names: &[String]) -> Result<Self, TrustError> {
        Self::of(Basis { secrets, credentials: None, standing: Standing::default() }, names)
    }

    /// The trust of a node with an identity. `chance` is random; it stands in for the secret, so that no caller has that.
    ///
    /// # Errors
    /// [`TrustError`] when the key or the certificate cannot be used.
    pub fn of_node(credentials: Credentials, chance: &[u8; 32]) -> Result<Self, TrustError> {
        let secrets = Secrets::of_chance(chance);
        let credentials = Some(credentials);
        Self::of(Basis { secrets, credentials, standing: Standing::default() }, &[])
    }

    /// The trust of a client that knows one or two authorities, and has no secret.
    ///
    /// # Errors
    /// [`TrustError`] when there is no authority, or there are more than two.
    pub fn of_authorities(pins: &[Pin]) -> Result<Self, TrustError> {
        let tokens: Vec<String> = pins.iter().map(|pin| pin.token(&[0; 24])).collect();
        Self::new(
            Secrets::parse(&tokens.join("\n"))
                .map_err(TrustError::of("a check of certificates"))?,
            &[],
        )
    }

    fn of(basis: Basis, names: &[String]) -> Result<Self, TrustError> {
        let material = Material::of(basis, names)?;
        Ok(Self { names: names.into(), now: Arc::new(RwLock::new(Arc::new(material))) })
    }

    /// Puts other secrets in force. They count for new connections; open ones are left to their owners.
    /// Returns whether the secrets differ from those before.
    ///
    /// # Errors
    /// As [`Trust::new`]. In that case the old secrets stay valid.
    pub fn replace(&self, secrets: Secrets) -> Result<bool, TrustError> {
        self.change(|basis| basis.secrets = secrets)
    }

    /// As [`Trust::replace`], for the gossip keys and the revoked identities.
    ///
    /// # Errors
    /// As [`Trust::replace`].
    pub fn set_standing(&self, standing: Standing) -> Result<bool, TrustError> {
        self.change(|basis| basis.standing = standing)
    }

    /// As [`Trust::replace`], for the credentials of a node with an identity.
    ///
    /// # Errors
    /// As [`Trust::replace`].
    pub fn set_credentials(&self, credentials: Credentials) -> Result<bool, TrustError> {
        self.change(|basis| basis.credentials = Some(credentials))
    }

    fn change(&self, edit: impl FnOnce(&mut Basis)) -> Result<bool, TrustError> {
        let mut now = self.now.write().unwrap_or_else(PoisonError::into_inner);
        let mut basis = now.basis.clone();
        edit(&mut basis);
        if basis == now.basis {
            return Ok(false);
        }
        *now = Arc::new(Material::of(basis, &self.names)?);
        Ok(true)
    }

    /// The authorities in force. The first one signs.
    #[must_use]
    pub fn pins(&self) -> Vec<Pin> {
        self.now().pins.clone()
    }

    /// The key of all agents with the secret, as `curl --pinnedpubkey` takes it; `None` without the secret.
    #[must_use]
    pub fn key_for_curl(&self) -> Option<String> {
        let key = self.now().authorities.first()?.server_key.subject_public_key_info();
        Some(format!("sha256//{}", BASE64_STANDARD.encode(pin::digest_of(&key))))
    }

    /// The digest of this agent's key if it is a node with an identity.
    #[must_use]
    pub fn own_node_key(&self) -> Option<[u8; 32]> {
        self.now().own_node_key
    }

    /// Whether the identity with this digest of its key is revoked.
    #[must_use]
    pub fn is_revoked(&self, key: &[u8; 32]) -> bool {
        self.now().basis.standing.revoked.contains(key)
    }

    /// Signs the certificate of a node's identity, which ends at the Unix time `until`. Returns it in DER, and its authority.
    ///
    /// # Errors
    /// [`TrustError`] when this agent does not hold the secret.
    pub fn certify_node(
        &self,
        key: &NodePublicKey,
        until: Duration,
    ) -> Result<(Vec<u8>, Pin), TrustError> {
        let now = self.now();
        let authority = now.authorities.first().ok_or("this agent does not hold it");
        let authority = authority.map_err(TrustError::of("a certificate"))?;
        Ok((authority.certify_node(key, until)?, authority.pin))
    }

    /// The secrets in force.
    #[must_use]
    pub fn secrets(&self) -> Secrets {
        self.now().basis.secrets.clone()
    }

    /// Whether `token` is one of the secrets in force. Every guarded request asks this, so no secret is
    /// copied for it.
    #[must_use]
    pub fn accepts(&self, token: &[u8]) -> bool {
        self.now().basis.secrets.accept(token)
    }

    /// The authority of a secret; `None` unless the secret is in force.
    #[must_use]
    pub fn pin_of_secret(&self, secret: &[u8]) -> Option<Pin> {
        let now = self.now();
        now.pins.get(now.basis.secrets.position(secret)?).copied()
    }

    /// Keys for sealing gossip: the first seals, all open. They change when the secrets change.
    #[must_use]
    pub fn gossip_keys(&self) -> Vec<[u8; 32]> {
        self.now().gossip_keys.clone()
    }

    /// Signs a text for a browser, which brings it back. Returns 64 hexadecimal digits.
    #[must_use]
    pub fn sign(&self, text: &str) -> String {
        self.now().authorities.first().map(|authority| authority.sign(text)).unwrap_or_default()
    }

    /// Whether `signature` comes from [`Trust::sign`] for this text and a secret in force. It takes the same time
    /// wherever the first difference is.
    #[must_use]
    pub fn has_signed(&self, text: &str, signature: &str) -> bool {
        let now = self.now();
        let mut signatures = now.authorities.iter().map(|authority| authority.sign(text));
        signatures.any(|own| own.as_bytes().ct_eq(signature.as_bytes()).into())
    }

    /// The certificates of the authorities in force, as PEM: what `curl --cacert` wants.
    #[must_use]
    pub fn authorities_pem(&self) -> String {
        self.now().authorities.iter().map(|authority| authority.pem.as_str()).collect()
    }

    fn now(&self) -> Arc<Material> {
        Arc::clone(&self.now.read().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests;
