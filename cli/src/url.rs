//! Parts of URLs.

use std::net::IpAddr;

/// An id as one part of a path: a task's name has a slash.
pub(crate) fn in_path(id: &str) -> String {
    id.replace('/', "%2F")
}

/// The host of a URL or of `host:port`, without brackets.
pub(crate) fn host(address: &str) -> &str {
    let rest = address.split_once("://").map_or(address, |(_scheme, rest)| rest);
    let host = match rest.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => rest.split([':', '/']).next(),
    };
    host.unwrap_or_default()
}

/// Whether a URL or `host:port` leads to this machine alone.
pub(crate) fn is_loopback(address: &str) -> bool {
    let host = host(address);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}
