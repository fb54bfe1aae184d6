//! How an agent is reached: by which URL, with which TLS, and why it was not.

use std::error::Error;
use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_trust::tls::{is_other_secret, no_agent};
use ringrift_trust::{Secrets, Trust, TrustError};

/// An unused connection is closed by its client after this time. Agents close it a little later, so that
/// a request never meets a connection that is just being closed.
pub(crate) const IDLE_MAX: Duration = Duration::from_secs(8);
/// The same for an agent's connections to itself. They outlast the pauses between its periodic reports, each of
/// which would cost a TLS handshake.
pub(crate) const OWN_IDLE_MAX: Duration = Duration::from_secs(45);

/// The cause when an agent is there, and one side does not accept the other's certificate.
pub const OTHER_SECRET: &str = "it has another secret";

/// Stands in for the agent that a client calls, so that a benchmark can run thousands of workers without theirs.
pub trait Transport: std::fmt::Debug + Send + Sync {
    /// Returns the reply, or why there is none.
    fn send(&self, request: reqwest::Request) -> BoxFuture<'_, Result<reqwest::Response, String>>;
}

/// Creates a builder of HTTP clients. Over TLS they accept agents with the secret of `trust`; without
/// `trust` they accept none.
///
/// # Errors
/// [`TrustError`] when the TLS library refuses the settings.
pub fn http(trust: Option<&Trust>) -> Result<reqwest::ClientBuilder, TrustError> {
    Ok(with_tls(match trust {
        Some(trust) => (*trust.client()?).clone(),
        None => ringrift_trust::tls::trusts_nobody()?,
    }))
}

/// As [`http`], and the clients accept nodes with an identity too.
///
/// # Errors
/// As [`http`].
pub fn http_to_any_node(trust: &Trust) -> Result<reqwest::ClientBuilder, TrustError> {
    Ok(with_tls((*trust.client_of_any_node()?).clone()))
}

pub(crate) fn with_tls(tls: impl std::any::Any) -> reqwest::ClientBuilder {
    let builder = reqwest::Client::builder().tls_backend_preconfigured(tls);
    // No agent redirects. A node that did could have the caller ask another agent with its certificate.
    builder.redirect(reqwest::redirect::Policy::none()).no_proxy().pool_idle_timeout(IDLE_MAX)
}

/// Derives a client's certificates from the content of a token file; `None` without a token.
///
/// # Errors
/// [`TrustError`] when the text is no secret, or no certificate can be made from it.
pub(crate) fn trust(token: Option<&str>) -> Result<Option<Trust>, TrustError> {
    let secrets = token.map(Secrets::parse).transpose();
    let secrets = secrets.map_err(TrustError::of("anything"))?;
    secrets.map(|secrets| Trust::new(secrets, &[])).transpose()
}

/// Returns the URL of an agent. An address with a scheme stays unchanged. For a plain `host:port`, TLS is used if
/// there is a secret, also on this machine: another program may listen where an agent was.
pub(crate) fn url(address: &str, has_secret: bool) -> String {
    let address = address.trim_end_matches('/');
    match (address.contains("://"), has_secret) {
        (true, _) => address.to_owned(),
        (false, true) => format!("https://{}", ringrift_wire::with_default_port(address)),
        (false, false) => format!("http://{}", ringrift_wire::with_default_port(address)),
    }
}

/// The first cause of an error, without the layers around it, such as `Connection refused`.
#[must_use]
pub fn root_cause(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    loop {
        let of_system = cause.downcast_ref::<io::Error>();
        if of_system.is_some_and(is_other_secret) {
            return OTHER_SECRET.to_owned();
        }
        if let Some(reason) = of_system.and_then(no_agent) {
            return reason.to_string();
        }
        if let Some(reason) = fault_of_proxy(cause) {
            return reason;
        }
        match cause.source() {
            Some(deeper) => cause = deeper,
            None => return cause.to_string(),
        }
    }
}

/// The library does not export the type of these errors.
fn fault_of_proxy(error: &(dyn Error + 'static)) -> Option<String> {
    let text = error.to_string();
    Some(match (text.strip_prefix("tunnel error: ")?, error.source()) {
        (_, Some(cause)) => format!("cannot connect to the proxy: {}", root_cause(cause)),
        ("proxy authorization required", None) => {
            "the proxy asks for a valid login, as in http://USER:PASSWORD@HOST:PORT".to_owned()
        }
        (_, None) => "the proxy cannot reach that address, or refuses the tunnel or the login; many allow only \
                      port 443"
            .to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_secret_is_named_however_deep_it_lies() {
        let unknown = rustls::CertificateError::UnknownIssuer;
        let tls = io::Error::other(rustls::Error::InvalidCertificate(unknown));
        let nested = io::Error::other(io::Error::other(tls));
        assert!(root_cause(&nested).contains("another secret"), "{}", root_cause(&nested));
        assert_eq!(root_cause(&io::Error::other("refused")), "refused");
    }

    #[test]
    fn a_secret_is_sent_by_tls_unless_the_address_says_otherwise() {
        for (address, has_secret, expected) in [
            ("10.0.0.1:8770", true, "https://10.0.0.1:8770"),
            ("10.0.0.1:8770", false, "http://10.0.0.1:8770"),
            ("ringrift.default:8770/", true, "https://ringrift.default:8770"),
            ("127.0.0.1:8770", true, "https://127.0.0.1:8770"),
            ("http://127.0.0.1:8770/", true, "http://127.0.0.1:8770"),
            ("https://localhost:8770", false, "https://localhost:8770"),
        ] {
            assert_eq!(url(address, has_secret), expected);
        }
    }
}
