//! The identity of a node that does not hold the secret: its own key, and a certificate that the leader has signed.

use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;

use crate::TrustError;
use crate::pin::{Pin, digest_of};

/// The name that tells the certificate of an identity from one that a holder of the secret has signed for itself.
pub(super) const NODE_NAME: &str = "node.ringrift.internal";

/// A P-256 key as an uncompressed point.
pub type NodePublicKey = [u8; 65];

/// The credentials of such a node. Never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// Its private key, in PKCS #8.
    pub key: Vec<u8>,
    /// Its certificate, in DER.
    pub certificate: Vec<u8>,
    /// The authorities that it accepts.
    pub authorities: Vec<Pin>,
    /// The first seals gossip, and all open it.
    pub gossip_keys: Vec<[u8; 32]>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credentials(..)")
    }
}

/// Draws the private key of a node, in PKCS #8.
///
/// # Errors
/// When there is no randomness.
pub fn new_key() -> Result<Vec<u8>, TrustError> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(TrustError::of("a key"))?;
    Ok(key.serialize_der())
}

/// The public half of a key from [`new_key`].
///
/// # Errors
/// When the bytes are no such key.
pub fn public_key(key: &[u8]) -> Result<NodePublicKey, TrustError> {
    let key = KeyPair::try_from(key).map_err(TrustError::of("a public key"))?;
    key.der_bytes().try_into().map_err(TrustError::of("a public key"))
}

/// The digest by which the log knows the key of a node.
#[must_use]
pub fn digest_of_key(key: &NodePublicKey) -> [u8; 32] {
    digest_of(&BareKey(key, &PKCS_ECDSA_P256_SHA256).subject_public_key_info())
}

/// The digest of the key in the certificate of an identity; `None` for any other certificate.
#[must_use]
pub fn key_of_node(certificate: &CertificateDer<'_>) -> Option<[u8; 32]> {
    let parsed = ParsedCertificate::try_from(certificate).ok()?;
    verify_server_name(&parsed, &ServerName::try_from(NODE_NAME).ok()?).ok()?;
    Some(digest_of(&parsed.subject_public_key_info()))
}

/// A public key without its private half.
pub(super) struct BareKey<'a>(pub(super) &'a [u8], pub(super) &'static SignatureAlgorithm);

impl PublicKeyData for BareKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.1
    }
}
