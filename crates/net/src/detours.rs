//! Other ways to agents whose advertised addresses do not work from here.
//!
//! Example: a head in a cloud advertises its private address, and a rented machine has joined by the public one. Calls to the
//! private address then go to the public one.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use tokio::sync::watch;

/// The address to call for each advertised one; cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Detours {
    calls: watch::Sender<BTreeMap<String, String>>,
    datagrams: watch::Sender<BTreeMap<SocketAddr, SocketAddr>>,
}

impl Detours {
    /// Calls to `advertised` go to `via` from now on. No other address leads there any more.
    pub fn add(&self, advertised: &str, via: &str) {
        self.calls.send_modify(|all| {
            all.retain(|_, known| known != via);
            all.insert(advertised.to_owned(), via.to_owned());
        });
    }

    pub fn remove(&self, advertised: &str) {
        self.calls.send_if_modified(|all| all.remove(advertised).is_some());
    }

    /// The address to call.
    pub fn resolve(&self, advertised: &str) -> String {
        self.calls.borrow().get(advertised).map_or(advertised, String::as_str).to_owned()
    }

    /// As [`Detours::add`], for gossip by UDP.
    pub fn add_for_datagrams(&self, advertised: SocketAddr, via: SocketAddr) {
        self.datagrams.send_modify(|all| {
            all.insert(advertised, via);
        });
    }

    pub fn remove_for_datagrams(&self, advertised: SocketAddr) {
        self.datagrams.send_if_modified(|all| all.remove(&advertised).is_some());
    }

    pub(crate) fn resolve_for_datagrams(&self, advertised: SocketAddr) -> SocketAddr {
        self.datagrams.borrow().get(&advertised).copied().unwrap_or(advertised)
    }

    /// Waits until calls to this address go another way.
    pub async fn changed(&self, advertised: &str) {
        let mut all = self.calls.subscribe();
        let present = all.borrow().get(advertised).cloned();
        let _self_is_a_sender = all.wait_for(|all| all.get(advertised) != present.as_ref()).await;
    }
}
