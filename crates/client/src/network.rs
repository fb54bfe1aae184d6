//! The servers between a client and the agents: an HTTP proxy on its side, and a gateway such as nginx on theirs.

use std::str::FromStr;

use reqwest::{ClientBuilder, NoProxy, Url};
use ringrift_trust::gateway::Gateways;
use ringrift_trust::pin::Pin;
use ringrift_trust::{Trust, TrustError};

use crate::connect;

/// For a proxy, these addresses mean its own machine.
const LOOPBACK: &str = "localhost, 127.0.0.0/8, ::1";

/// An HTTP proxy. TLS passes through it by `CONNECT`, so it reads no request.
#[derive(Clone)]
pub struct Proxy(reqwest::Proxy);

impl FromStr for Proxy {
    /// It does not quote the text, which may have a password.
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let rule = "must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT";
        // curl takes such a proxy too.
        let whole = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
        let url = Url::parse(&whole).ok().filter(|url| url.scheme() == "http").ok_or(rule)?;
        let proxy = reqwest::Proxy::all(url).map_err(|_invalid| rule)?;
        Ok(Self(proxy.no_proxy(NoProxy::from_string(LOOPBACK))))
    }
}

impl std::fmt::Debug for Proxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Proxy(..)")
    }
}

/// Sends the connections of a client through the proxy, if there is one.
pub fn through(proxy: Option<&Proxy>, builder: ClientBuilder) -> ClientBuilder {
    match proxy {
        Some(Proxy(proxy)) => builder.proxy(proxy.clone()),
        None => builder,
    }
}

/// How a client reaches its addresses.
#[derive(Debug, Clone, Default)]
pub struct Network {
    /// The proxy for all that are not loopback.
    pub proxy: Option<Proxy>,
    /// The authorities of gateways as PEM, in place of the public ones.
    pub authorities: Option<String>,
}

impl Network {
    /// A gateway is accepted only at an address that was given as an `https://` URL, and only for an API token.
    pub(crate) fn http(
        &self,
        addresses: &[String],
        trust: Option<&Trust>,
    ) -> Result<ClientBuilder, TrustError> {
        let hosts: Vec<String> = addresses.iter().filter_map(|it| host_of_gateway(it)).collect();
        let has_api_token = |trust: &Trust| Pin::of_token(trust.secrets().token()).is_some();
        let builder = match trust {
            Some(trust) if has_api_token(trust) && !hosts.is_empty() => {
                let gateways = Gateways::new(&hosts, self.authorities.as_deref())?;
                connect::with_tls((*trust.client_of_gateways(gateways)?).clone())
            }
            Some(_) | None => connect::http(trust)?,
        };
        Ok(through(self.proxy.as_ref(), builder))
    }
}

fn host_of_gateway(address: &str) -> Option<String> {
    let url = Url::parse(address).ok().filter(|_| address.starts_with("https://"))?;
    Some(url.host_str()?.trim_matches(['[', ']']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_https_url_can_be_a_gateway() {
        for (address, expected) in [
            ("https://lab.example.org/ringrift", Some("lab.example.org")),
            ("https://[2001:db8::1]:8443", Some("2001:db8::1")),
            ("http://lab.example.org", None),
            ("lab.example.org:443", None),
            ("https:443", None),
        ] {
            assert_eq!(host_of_gateway(address).as_deref(), expected, "{address}");
        }
    }

    #[test]
    fn a_proxy_speaks_plain_http() {
        for text in ["http://proxy:3128", "proxy:3128", "http://anna:s3cret@10.0.0.1:3128/"] {
            assert!(text.parse::<Proxy>().is_ok(), "{text}");
        }
        for text in ["socks5://proxy:1080", "https://proxy", "http://", "proxy:port", ""] {
            assert!(text.parse::<Proxy>().is_err(), "{text}");
        }
    }
}
