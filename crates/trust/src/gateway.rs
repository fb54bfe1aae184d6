//! Reverse proxies, such as nginx, that stand before the agents with a certificate of their own.

use std::sync::{Arc, OnceLock};

use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use crate::TrustError;
use crate::material::provider;

/// The authorities of the system or of `SSL_CERT_FILE`, and Mozilla's, since a container may have none.
#[must_use]
pub fn public_authorities() -> Vec<CertificateDer<'static>> {
    let mut all = rustls_native_certs::load_native_certs().certs;
    all.extend_from_slice(webpki_root_certs::TLS_SERVER_ROOT_CERTS);
    all
}

/// The hosts that a client accepts beside the agents of its cluster.
#[derive(Debug)]
pub struct Gateways {
    hosts: Vec<ServerName<'static>>,
    /// The public ones are read only when a gateway answers.
    authorities: OnceLock<Vec<CertificateDer<'static>>>,
}

impl Gateways {
    /// Accepts `hosts` with a certificate from the PEM text `authorities`, or else from a public authority.
    ///
    /// # Errors
    /// [`TrustError`] when the text has no certificate.
    pub fn new(hosts: &[String], authorities: Option<&str>) -> Result<Self, TrustError> {
        let hosts = hosts.iter().filter_map(|host| ServerName::try_from(host.clone()).ok());
        let authorities = match authorities {
            Some(text) => OnceLock::from(certificates_in(text).map_err(TrustError::of("a check"))?),
            None => OnceLock::new(),
        };
        Ok(Self { hosts: hosts.collect(), authorities })
    }

    pub(crate) fn includes(&self, host: &ServerName<'_>) -> bool {
        self.hosts.iter().any(|known| known == host)
    }

    pub(crate) fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let authorities = self.authorities.get_or_init(public_authorities);
        // `openssl req -x509` marks a self-signed certificate as an authority, which the verifier refuses for a server.
        if authorities.iter().any(|authority| authority == certificate) {
            return Ok(());
        }
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.iter().cloned());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider());
        let verifier =
            verifier.build().map_err(|error| rustls::Error::General(error.to_string()))?;
        verifier.verify_server_cert(certificate, intermediates, host, &[], now).map(drop)
    }
}

/// The certificates in a PEM text.
///
/// # Errors
/// The rule that the text breaks.
pub fn certificates_in(text: &str) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    let found = found.ok().filter(|certificates| !certificates.is_empty());
    found.ok_or("must hold certificates in PEM, which begin with -----BEGIN CERTIFICATE-----")
}
