//! The identity of a member, which survives restarts.

use alloc::string::String;
use alloc::sync::Arc;
use core::cmp::Ordering;
use core::net::{IpAddr, SocketAddr};

use ringrift_core::id::NodeId;

/// Longest HTTP or Raft address. Three identities must fit one packet, so a DNS name may not have
/// its full 253 bytes here.
pub const ADDRESS_BYTES_MAX: usize = 128;

/// A member of the cluster. Of two identities with one gossip address the greater is believed: the
/// later generation, so that a restarted agent displaces its own past at once.
///
/// foca searches its whole list for each packet. So an identity is small, and has a number that tells it from others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// A hash of the gossip address. Among 20,000 addresses, two have the same one with a chance of 1 in 10^11.
    key: u64,
    details: Arc<Details>,
}

/// The order of the fields is the order of comparison.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Details {
    generation: u64,
    node_id: NodeId,
    swim_address: SocketAddr,
    http_address: String,
    raft_address: Option<String>,
}

/// Why something is not an identity.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// An address is empty, too long, or more than a host and a port.
    #[error(
        "{which} address {address:?} must be a host and a port of 1 to {ADDRESS_BYTES_MAX} bytes"
    )]
    Address {
        /// `http` or `raft`.
        which: &'static str,
        /// The refused address.
        address: String,
    },
    /// Other members cannot send to this gossip address.
    #[error("{address} is no address that other members can reach; name one to advertise")]
    Unreachable {
        /// The refused address.
        address: SocketAddr,
    },
}

impl Identity {
    /// An identity. `generation` must grow with every start of the agent, also when the wall clock
    /// went back: the greater of the kept one plus 1 and the wall clock's milliseconds.
    ///
    /// # Errors
    /// As [`IdentityError`] says.
    pub fn new(
        node_id: NodeId,
        generation: u64,
        swim_address: SocketAddr,
        http_address: String,
        raft_address: Option<String>,
    ) -> Result<Self, IdentityError> {
        if swim_address.ip().is_unspecified() || swim_address.port() == 0 {
            return Err(IdentityError::Unreachable { address: swim_address });
        }
        check("http", &http_address)?;
        if let Some(address) = &raft_address {
            check("raft", address)?;
        }
        Ok(Self::of(Details { generation, node_id, swim_address, http_address, raft_address }))
    }

    fn of(details: Details) -> Self {
        let ip = match details.swim_address.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        let parts = ip.segments().into_iter().chain([details.swim_address.port()]);
        Self { key: parts.map(u64::from).fold(0, mix), details: Arc::new(details) }
    }

    /// The same for all identities with one gossip address.
    pub(super) fn key(&self) -> u64 {
        self.key
    }

    /// A hash of the address, the generation and a number that stands for a state.
    pub(super) fn digest(&self, state: u64) -> u64 {
        mix(mix(self.key, self.generation()), state)
    }

    /// The agent.
    #[must_use]
    pub fn node_id(&self) -> &NodeId {
        &self.details.node_id
    }

    /// Grows with every start of the agent.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.details.generation
    }

    /// The gossip address.
    #[must_use]
    pub fn swim_address(&self) -> SocketAddr {
        self.details.swim_address
    }

    /// The HTTP address, as `host:port`.
    #[must_use]
    pub fn http_address(&self) -> &str {
        &self.details.http_address
    }

    /// The Raft address, as `host:port`; `None` for a client.
    #[must_use]
    pub fn raft_address(&self) -> Option<&str> {
        self.details.raft_address.as_deref()
    }

    pub(super) fn next_generation(&self) -> Self {
        Self::of(Details {
            generation: self.generation().saturating_add(1),
            ..Details::clone(&self.details)
        })
    }

    /// An identity for an unknown agent at an address.
    pub(super) fn placeholder_at(&self, swim_address: SocketAddr) -> Self {
        Self::of(Details { generation: 0, swim_address, ..Details::clone(&self.details) })
    }
}

impl Ord for Identity {
    fn cmp(&self, other: &Self) -> Ordering {
        self.details.cmp(&other.details)
    }
}

impl PartialOrd for Identity {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl foca::Identity for Identity {
    /// The hash of the address.
    type Addr = u64;

    fn renew(&self) -> Option<Self> {
        Some(self.next_generation())
    }

    #[inline]
    fn addr(&self) -> u64 {
        self.key
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        self > adversary
    }
}

/// Adds a number to a hash. Agents compare these hashes, so all versions must compute the same.
fn mix(hash: u64, number: u64) -> u64 {
    let stir =
        |bits: u64| (bits ^ (bits >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    stir(stir(hash.wrapping_add(1) ^ number))
}

fn check(which: &'static str, address: &str) -> Result<(), IdentityError> {
    // An address becomes part of URLs, so it must not bring a path or a user along.
    let is_plain =
        address.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
    if address.is_empty() || address.len() > ADDRESS_BYTES_MAX || !is_plain {
        let address = address.chars().take(ADDRESS_BYTES_MAX).collect();
        return Err(IdentityError::Address { which, address });
    }
    Ok(())
}
