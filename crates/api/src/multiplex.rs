//! Requests for the leader share one HTTP/2 connection from each agent.
//!
//! With HTTP/1.1, each concurrent request and each timeout costs a TLS handshake, so a slow leader gets more work.

mod client;
pub(crate) mod server;

pub use client::Multiplexer;

/// The name in the TLS handshake (ALPN). It is not `h2`, since browsers and other programs keep to HTTP/1.1.
const PROTOCOL: &[u8] = b"ringrift-h2";
