//! The addresses at which others reach this agent. A provider may map its ports to other ones.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::num::NonZeroU16;

use super::{ConfigError, host_and_port, is_host_and_port, setting};
use crate::settings::args::Args;

/// Addresses that are reserved for documentation, so that only a default route leads there.
const ELSEWHERE: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(198, 51, 100, 1)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1)),
];

/// The host and the ports that an agent tells others. `None` stands for the port that it listens on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advertised {
    /// A name or an address, without brackets.
    pub host: String,
    pub http_port: Option<u16>,
    pub raft_port: Option<u16>,
    pub swim_port: Option<u16>,
}

impl Advertised {
    pub(super) fn of(args: &Args, listen: SocketAddr) -> Result<Self, ConfigError> {
        let (host, http_port) = match &args.advertise {
            Some(text) => split(text).ok_or_else(|| {
                setting("--advertise", format!("is {text:?}, not HOST or HOST:PORT"))
            })?,
            None if listen.ip().is_unspecified() => {
                let own = address_of_default_route(listen.ip()).ok_or_else(|| {
                    let problem = format!(
                        "is missing: other agents cannot reach {listen}, and this machine has no default route; give the \
                         host that they should use"
                    );
                    setting("--advertise", problem)
                })?;
                (own.to_string(), None)
            }
            None => (listen.ip().to_string(), None),
        };
        // Gossip tells members apart by their UDP addresses, and containers may share one outside host.
        let mapped = http_port.filter(|port| *port != listen.port());
        let swim_port = args.advertise_swim_port.map(NonZeroU16::get).or(mapped);
        let raft_port = args.advertise_raft_port.map(NonZeroU16::get);
        if raft_port == http_port.or(Some(listen.port())) {
            return Err(setting("--advertise-raft-port", "is the HTTP port too; choose another"));
        }
        Ok(Self { host, http_port, raft_port, swim_port })
    }

    /// `host:port` of an HTTP server that listens on the port `bound`.
    #[must_use]
    pub fn http_address(&self, bound: u16) -> String {
        host_and_port(&self.host, self.http_port.unwrap_or(bound))
    }

    /// The same for Raft.
    #[must_use]
    pub fn raft_address(&self, bound: u16) -> String {
        host_and_port(&self.host, self.raft_port.unwrap_or(bound))
    }
}

/// Connecting a UDP socket chooses its source address, and sends no packet.
fn address_of_default_route(wildcard: IpAddr) -> Option<IpAddr> {
    ELSEWHERE.into_iter().find_map(|elsewhere| {
        let socket = UdpSocket::bind((wildcard, 0)).ok()?;
        socket.connect((elsewhere, ringrift_wire::HTTP_PORT)).ok()?;
        Some(socket.local_addr().ok()?.ip().to_canonical())
    })
}

fn split(text: &str) -> Option<(String, Option<u16>)> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if is_host_and_port(text) => (host, port.parse().ok()),
        Some(_) | None => (text, None),
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    is_host_and_port(&host_and_port(host, 1)).then(|| (host.to_owned(), port))
}
