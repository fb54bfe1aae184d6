//! TLS 1.3 between agents, and from people to agents. The settings are made once; each new connection
//! looks up which secrets are in force.

use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::{TLS12, TLS13};
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName,
    OtherError, RootCertStore, ServerConfig, SignatureScheme,
};

use super::gateway::Gateways;
use super::identity::key_of_node;
use super::material::{AGENT_NAME, provider};
use super::{Trust, TrustError};

/// The protocol that our own clients offer in the handshake.
const OWN_PROTOCOL: &[u8] = b"ringrift";

/// The protocol that an agent offers when it calls the HTTP port for the log.
const LOG_PROTOCOL: &[u8] = b"ringrift-log";
/// The protocol of forwarded requests. It is not `h2`, since browsers and other programs keep to HTTP/1.1.
pub const MULTIPLEX_PROTOCOL: &[u8] = b"ringrift-h2";

/// A gateway refuses a handshake that offers only [`OWN_PROTOCOL`].
const GATEWAY_PROTOCOL: &[u8] = b"http/1.1";

/// Why a server that is no agent got no request.
#[derive(Debug, Clone, thiserror::Error)]
pub enum NoAgent {
    /// The caller accepts only agents there.
    #[error(
        "a web server or proxy with a certificate of its own answers there. People can use one by an address that they type with \
         https:// and an API token, never with the cluster's secret; agents need a way that passes TCP through"
    )]
    Unexpected,
    /// The caller would accept a gateway with a valid certificate.
    #[error(
        "its certificate is neither the cluster's nor a trusted one for that host: {0}. Name its authority with --ca-file"
    )]
    Untrusted(rustls::Error),
}

impl From<NoAgent> for rustls::Error {
    fn from(reason: NoAgent) -> Self {
        CertificateError::Other(OtherError(Arc::new(reason))).into()
    }
}

/// The callers that a port accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Callers {
    /// Agents with the cluster's secret alone.
    Agents,
    /// Everybody: nodes with an identity too, and people, who have no certificate and send a token.
    Anybody,
}

impl Trust {
    /// Settings for a port that `callers` may call.
    ///
    /// # Errors
    /// [`TrustError`] when the TLS library refuses them.
    pub fn server(&self, callers: Callers) -> Result<Arc<ServerConfig>, TrustError> {
        let verifier = Arc::new(Verifier { trust: self.clone(), callers, gateways: None });
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(TrustError::of("settings for TLS"))?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(Own(self.clone())));
        // A resumed session would outlive the secret that it began with.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    /// Settings for calling agents that hold the cluster's secret. A node with an identity accepts itself too.
    ///
    /// # Errors
    /// [`TrustError`] when the TLS library refuses them.
    pub fn client(&self) -> Result<Arc<ClientConfig>, TrustError> {
        self.client_of(Callers::Agents, None)
    }

    /// As [`Trust::client`], and it accepts nodes with an identity. No decision may rest on their replies.
    ///
    /// # Errors
    /// As [`Trust::client`].
    pub fn client_of_any_node(&self) -> Result<Arc<ClientConfig>, TrustError> {
        self.client_of(Callers::Anybody, None)
    }

    /// As [`Trust::client`], and it accepts gateways. They can read the requests, so the secret must not go this way.
    ///
    /// # Errors
    /// As [`Trust::client`].
    pub fn client_of_gateways(&self, gateways: Gateways) -> Result<Arc<ClientConfig>, TrustError> {
        self.client_of(Callers::Agents, Some(gateways))
    }

    fn client_of(
        &self,
        callers: Callers,
        gateways: Option<Gateways>,
    ) -> Result<Arc<ClientConfig>, TrustError> {
        let mut versions = vec![&TLS13];
        let mut protocols = vec![OWN_PROTOCOL.to_vec()];
        if gateways.is_some() {
            versions.push(&TLS12);
            protocols.push(GATEWAY_PROTOCOL.to_vec());
        }
        let verifier = Arc::new(Verifier { trust: self.clone(), callers, gateways });
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&versions)
            .map_err(TrustError::of("settings for TLS"))?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(Arc::new(Own(self.clone())));
        config.resumption = Resumption::disabled();
        config.alpn_protocols = protocols;
        Ok(Arc::new(config))
    }

    /// As [`Trust::client`], for the messages of the log. The HTTP port knows such a connection by its handshake.
    ///
    /// # Errors
    /// As [`Trust::client`].
    pub fn client_of_log(&self) -> Result<Arc<ClientConfig>, TrustError> {
        let mut config = ClientConfig::clone(&*self.client()?);
        config.alpn_protocols.push(LOG_PROTOCOL.to_vec());
        Ok(Arc::new(config))
    }
}

/// Settings for calling without a secret: no certificate is accepted.
///
/// # Errors
/// [`TrustError`] when the cryptographic library refuses.
pub fn trusts_nobody() -> Result<ClientConfig, TrustError> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(TrustError::of("settings for TLS"))?;
    Ok(builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth())
}

/// The name by which agents know each other, independent of their address.
#[must_use]
pub fn agent_name() -> ServerName<'static> {
    ServerName::try_from(AGENT_NAME)
        .unwrap_or(ServerName::IpAddress(std::net::IpAddr::from([127, 0, 0, 1]).into()))
}

/// Whether the caller is a program of RingRift, which knows agents by the secret. Others, such as `curl`,
/// know them by a file of certificates.
#[must_use]
pub fn is_own_client(hello: &ClientHello<'_>) -> bool {
    offers(hello, OWN_PROTOCOL)
}

/// Whether the caller uses the settings of [`Trust::client_of_log`].
#[must_use]
pub fn is_for_log(hello: &ClientHello<'_>) -> bool {
    offers(hello, LOG_PROTOCOL)
}

/// Whether a caller offers [`MULTIPLEX_PROTOCOL`].
#[must_use]
pub fn is_multiplexed(hello: &ClientHello<'_>) -> bool {
    offers(hello, MULTIPLEX_PROTOCOL)
}

fn offers(hello: &ClientHello<'_>, protocol: &[u8]) -> bool {
    hello.alpn().is_some_and(|mut offered| offered.any(|it| it == protocol))
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    let inner = error.get_ref()?;
    // HTTP clients put one such error into another.
    match inner.downcast_ref::<io::Error>() {
        Some(nested) => tls_error(nested),
        None => inner.downcast_ref(),
    }
}

/// The reason, if a connection failed because the other side is no agent.
#[must_use]
pub fn no_agent(error: &io::Error) -> Option<NoAgent> {
    match tls_error(error)? {
        rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(reason))) => {
            reason.downcast_ref().cloned()
        }
        rustls::Error::AlertReceived(
            AlertDescription::NoApplicationProtocol | AlertDescription::ProtocolVersion,
        ) => Some(NoAgent::Unexpected),
        _ => None,
    }
}

/// Whether a connection failed because the two sides hold different secrets.
#[must_use]
pub fn is_other_secret(error: &io::Error) -> bool {
    if no_agent(error).is_some() {
        return false;
    }
    match tls_error(error) {
        Some(rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented) => true,
        Some(rustls::Error::AlertReceived(alert)) => matches!(
            alert,
            AlertDescription::UnknownCA
                | AlertDescription::BadCertificate
                | AlertDescription::CertificateUnknown
                | AlertDescription::CertificateRequired
                | AlertDescription::DecryptError
        ),
        Some(_) | None => false,
    }
}

/// Shows the certificate of the secret in force.
#[derive(Debug)]
struct Own(Trust);

impl ResolvesServerCert for Own {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let now = self.0.now();
        // Browsers lack Ed25519, which is the only kind of key that `ring` derives from a seed.
        let knows_ed25519 = hello.signature_schemes().contains(&SignatureScheme::ED25519);
        match &now.pinned {
            Some(pinned) if knows_ed25519 => Some(Arc::clone(pinned)),
            Some(_) | None => now.own.clone(),
        }
    }
}

impl ResolvesClientCert for Own {
    fn resolve(&self, _hints: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.now().own.clone()
    }

    fn has_certs(&self) -> bool {
        self.0.now().own.is_some()
    }
}

/// Checks certificates against the secrets in force.
#[derive(Debug)]
struct Verifier {
    trust: Trust,
    callers: Callers,
    gateways: Option<Gateways>,
}

fn is_of_agent(certificate: &CertificateDer<'_>) -> bool {
    let parsed = ParsedCertificate::try_from(certificate);
    parsed.and_then(|parsed| verify_server_name(&parsed, &agent_name())).is_ok()
}

impl Verifier {
    /// Refuses the certificate of an identity that is revoked, or where only holders of the secret are accepted.
    fn check_identity(&self, certificate: &CertificateDer<'_>) -> Result<(), rustls::Error> {
        match key_of_node(certificate).filter(|key| self.trust.own_node_key() != Some(*key)) {
            Some(key) if self.trust.is_revoked(&key) => Err(CertificateError::Revoked.into()),
            Some(_) if self.callers == Callers::Agents => {
                Err(CertificateError::InvalidPurpose.into())
            }
            Some(_) | None => Ok(()),
        }
    }
}

impl ClientCertVerifier for Verifier {
    fn client_auth_mandatory(&self) -> bool {
        self.callers == Callers::Agents
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // An agent has one certificate; it needs no hint to choose.
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.check_identity(end_entity)?;
        self.trust.now().callers.verify_client_cert(end_entity, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.trust.now().callers.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.trust.now().callers.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.now().callers.supported_verify_schemes()
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if !is_of_agent(end_entity) {
            let gateways = self.gateways.as_ref().filter(|gateways| gateways.includes(host));
            let gateways = gateways.ok_or(NoAgent::Unexpected)?;
            gateways.verify(end_entity, intermediates, host, now).map_err(NoAgent::Untrusted)?;
            return Ok(ServerCertVerified::assertion());
        }
        self.check_identity(end_entity)?;
        let called = &self.trust.now().called;
        called.verify_server_cert(end_entity, intermediates, &agent_name(), ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.trust.now().called.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.trust.now().called.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.now().called.supported_verify_schemes()
    }
}
