//! A free TCP port for each program, such as for the rendezvous of its ranks.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::net::TcpSocket;

pub(super) const VARIABLE: &str = "RINGRIFT_FREE_PORT";
/// The kernel chooses among thousands, so a second try nearly always succeeds.
const TRIES_MAX: usize = 16;

/// The ports that the programs of this node have got. The kernel takes them for free until they are used.
#[derive(Debug, Clone, Default)]
pub(super) struct Ports(Arc<Mutex<BTreeSet<u16>>>);

/// No other program gets this port until it is dropped.
#[derive(Debug)]
pub(super) struct Port {
    pub(super) number: u16,
    ports: Ports,
}

impl Ports {
    /// `None` if the machine has no port left, or forbids sockets.
    pub(super) fn reserve(&self) -> Option<Port> {
        for _ in 0..TRIES_MAX {
            let socket = TcpSocket::new_v4().ok()?;
            socket.bind((Ipv4Addr::UNSPECIFIED, 0).into()).ok()?;
            let number = socket.local_addr().ok()?.port();
            if self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(number) {
                return Some(Port { number, ports: self.clone() });
            }
        }
        None
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.ports.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_programs_have_the_same_port() {
        let ports = Ports::default();
        // Among so many, the kernel alone would repeat some.
        let held = Vec::from_iter((0..1_000).map(|_| ports.reserve().unwrap()));
        assert_eq!(BTreeSet::from_iter(held.iter().map(|port| port.number)).len(), 1_000);
        drop(held);
        assert!(ports.0.lock().unwrap().is_empty());
    }
}
