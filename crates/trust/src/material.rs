//! Everything that is derived from the secrets, made once for each change of them.

use std::sync::Arc;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PKCS_ED25519, PublicKeyData as _,
    date_time_ymd,
};
use ring::{hkdf, hmac};
use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;

use super::identity::{BareKey, Credentials, NODE_NAME, NodePublicKey, key_of_node};
use super::pin::Pin;
use super::{Secrets, Standing, TrustError};

/// The name in the certificate of every agent. Agents have changing addresses, so peers check this name and
/// the authority, not the address.
pub(super) const AGENT_NAME: &str = "agent.ringrift.internal";
/// Keeps keys of other programs that use the same secret apart from ours.
const SALT: &[u8] = b"ringrift secret v1";
/// An Ed25519 key in PKCS #8 (RFC 8410) is these bytes and its seed of 32.
const PKCS8_OF_ED25519: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Everything from which the material is made.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Basis {
    pub(super) secrets: Secrets,
    /// Those of a node with an identity.
    pub(super) credentials: Option<Credentials>,
    pub(super) standing: Standing,
}

/// The secrets and their derivatives.
pub(super) struct Material {
    pub(super) basis: Basis,
    /// One for each secret, in the same order; none for a token or an identity.
    pub(super) authorities: Vec<Authority>,
    pub(super) pins: Vec<Pin>,
    pub(super) gossip_keys: Vec<[u8; 32]>,
    pub(super) own_node_key: Option<[u8; 32]>,
    /// Accepts agents that call, and people without a certificate.
    pub(super) callers: Arc<dyn ClientCertVerifier>,
    /// Accepts agents that are called.
    pub(super) called: Arc<dyn ServerCertVerifier>,
    /// The certificate that this agent shows. `None` for a client that is no agent.
    pub(super) own: Option<Arc<CertifiedKey>>,
    /// The one that it shows as a server, with the key that curl pins. `None` unless it is an agent with the secret.
    pub(super) pinned: Option<Arc<CertifiedKey>>,
}

/// The keys and certificates that are derived from one secret.
pub(super) struct Authority {
    pub(super) pin: Pin,
    derived: hkdf::Prk,
    /// Signs texts for browsers.
    login_key: hmac::Key,
    pub(super) pem: String,
    /// All agents with the secret serve under it, so a pin of it outlasts restarts and leaders.
    pub(super) server_key: KeyPair,
    issuer: Issuer<'static, KeyPair>,
}

impl Material {
    pub(super) fn of(basis: Basis, names: &[String]) -> Result<Self, TrustError> {
        let (authorities, pins) = authorities(&basis, names)?;
        let mut roots = RootCertStore::empty();
        for pin in &pins {
            roots.add(anchor(pin)?).map_err(TrustError::of("a certificate authority"))?;
        }
        let roots = Arc::new(roots);
        let provider = provider();
        let builder =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let callers = builder
            .allow_unauthenticated()
            .build()
            .map_err(TrustError::of("a check of certificates"))?;
        let called = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider))
            .build()
            .map_err(TrustError::of("a check of certificates"))?;
        let own = match (&basis.credentials, authorities.first()) {
            (Some(node), _) => {
                Some(certified(node.certificate.clone().into(), node.key.clone(), &provider)?)
            }
            (None, Some(authority)) if !names.is_empty() => {
                let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
                let key = key.map_err(TrustError::of("this agent's key"))?;
                Some(authority.certify(names, &key, &provider)?)
            }
            (None, Some(_) | None) => None,
        };
        let pinned = match authorities.first() {
            Some(authority) if !names.is_empty() => {
                Some(authority.certify(names, &authority.server_key, &provider)?)
            }
            Some(_) | None => None,
        };
        let own_node_key = own.as_ref().and_then(|own| key_of_node(own.cert.first()?));
        let mut gossip_keys =
            basis.credentials.as_ref().map_or_else(Vec::new, |node| node.gossip_keys.clone());
        for generation in &basis.standing.generations {
            for authority in &authorities {
                gossip_keys.push(authority.gossip_key(*generation)?);
            }
        }
        Ok(Self {
            basis,
            authorities,
            pins,
            gossip_keys,
            own_node_key,
            callers,
            called,
            own,
            pinned,
        })
    }
}

/// The authorities whose secrets are known, and the public halves of all that are accepted.
fn authorities(basis: &Basis, names: &[String]) -> Result<(Vec<Authority>, Vec<Pin>), TrustError> {
    match (&basis.credentials, Pin::of_token(basis.secrets.token())) {
        (Some(node), _) => Ok((Vec::new(), node.authorities.clone())),
        (None, Some(_)) if names.is_empty() => {
            Ok((Vec::new(), basis.secrets.all().filter_map(Pin::of_token).collect()))
        }
        (None, Some(_)) => {
            let cause = "this is a token, and not the secret; give a join token with --join-token";
            Err(TrustError { what: "keys", cause: cause.to_owned() })
        }
        (None, None) => {
            let authorities =
                basis.secrets.all().map(Authority::of).collect::<Result<Vec<_>, _>>()?;
            let pins = authorities.iter().map(|authority| authority.pin).collect();
            Ok((authorities, pins))
        }
    }
}

fn authority_params(mark: &[u8; 8]) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(&format!("RingRift cluster {}", hex::encode(mark)));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// A certificate with the name and the key of an authority. TLS reads only these two from it, so any key may sign it.
fn anchor(pin: &Pin) -> Result<CertificateDer<'static>, TrustError> {
    let params = authority_params(&pin.mark);
    let any_key = ed25519(&[0; 32])?;
    let signed =
        params.signed_by(&BareKey(&pin.key, &PKCS_ED25519), &Issuer::from_params(&params, any_key));
    Ok(signed.map_err(TrustError::of("a certificate authority"))?.into())
}

fn ed25519(seed: &[u8; 32]) -> Result<KeyPair, TrustError> {
    let pkcs8 = PrivatePkcs8KeyDer::from([&PKCS8_OF_ED25519[..], &seed[..]].concat());
    KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8, &PKCS_ED25519)
        .map_err(TrustError::of("a certificate authority"))
}

fn agent_params(names: &[String]) -> Result<CertificateParams, rcgen::Error> {
    let others = names.iter().filter(|name| name.as_str() != AGENT_NAME).cloned();
    let mut params = CertificateParams::new(
        std::iter::once(AGENT_NAME.to_owned()).chain(others).collect::<Vec<_>>(),
    )?;
    params.distinguished_name = common_name("RingRift agent");
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn certified(
    certificate: CertificateDer<'static>,
    key: Vec<u8>,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, TrustError> {
    let key = provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(key.into()));
    Ok(Arc::new(CertifiedKey::new(
        vec![certificate],
        key.map_err(TrustError::of("this agent's key"))?,
    )))
}

impl Authority {
    fn of(secret: &str) -> Result<Self, TrustError> {
        let failed = "a certificate authority";
        let derived = hkdf::Salt::new(hkdf::HKDF_SHA256, SALT).extract(secret.as_bytes());
        let key = ed25519(&derive(&derived, b"certificate authority")?)?;
        // A peer with another secret is then told apart by its issuer's name, before any signature.
        let mark = derive(&derived, b"name")?.first_chunk().copied().unwrap_or_default();
        let pin = Pin { mark, key: key.der_bytes().try_into().map_err(TrustError::of(failed))? };
        let params = authority_params(&mark);
        let certificate = params.self_signed(&key).map_err(TrustError::of(failed))?;
        Ok(Self {
            pin,
            login_key: hmac::Key::new(hmac::HMAC_SHA256, &derive(&derived, b"login")?),
            server_key: ed25519(&derive(&derived, b"server")?)?,
            derived,
            pem: certificate.pem(),
            issuer: Issuer::new(params, key),
        })
    }

    fn gossip_key(&self, generation: u32) -> Result<[u8; 32], TrustError> {
        match generation {
            0 => derive(&self.derived, b"gossip"),
            _ => derive(&self.derived, format!("gossip {generation}").as_bytes()),
        }
    }

    /// The certificate names no host, so `curl` and Python never take the node for one that may get the secret.
    pub(super) fn certify_node(
        &self,
        key: &NodePublicKey,
        until: Duration,
    ) -> Result<Vec<u8>, TrustError> {
        let signed = agent_params(&[NODE_NAME.to_owned()]).and_then(|mut params| {
            params.not_after = date_time_ymd(1970, 1, 1) + until;
            params.signed_by(&BareKey(key, &PKCS_ECDSA_P256_SHA256), &self.issuer)
        });
        Ok(signed.map_err(TrustError::of("the certificate of a node"))?.der().to_vec())
    }

    /// The signature of a text, 64 hexadecimal digits.
    pub(super) fn sign(&self, text: &str) -> String {
        hex::encode(hmac::sign(&self.login_key, text.as_bytes()))
    }

    /// A certificate for a key of this agent.
    fn certify(
        &self,
        names: &[String],
        key: &KeyPair,
        provider: &CryptoProvider,
    ) -> Result<Arc<CertifiedKey>, TrustError> {
        let failed = "this agent's certificate";
        let signed = agent_params(names).and_then(|params| params.signed_by(key, &self.issuer));
        certified(signed.map_err(TrustError::of(failed))?.into(), key.serialize_der(), provider)
    }
}

fn common_name(name: &str) -> DistinguishedName {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    subject
}

fn derive(from: &hkdf::Prk, purpose: &[u8]) -> Result<[u8; 32], TrustError> {
    let mut key = [0; 32];
    from.expand(&[purpose], hkdf::HKDF_SHA256)
        .and_then(|derived| derived.fill(&mut key))
        .map_err(|_unspecified| TrustError { what: "a key", cause: "HKDF failed".to_owned() })?;
    Ok(key)
}

/// The one provider of cryptography in the product.
#[must_use]
#[expect(deprecated, reason = "its successor, AWS-LC, would add a large C library to every build")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
