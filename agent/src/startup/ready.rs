//! Finds the way to the cluster after joining, and says that work can begin.

use std::net::SocketAddr;

use ringrift_api::AppState;
use ringrift_net::contacts::Contacts;
use ringrift_net::gossip::Mode;
use ringrift_net::reachability;
use ringrift_node::local::capacity::Offer;
use ringrift_node::settings::config::{Advertised, Config};

/// Announces the node. A client goes on to look after its ways to the replicas.
pub(super) async fn settle(app: AppState, config: Config, offer: Offer, listen: SocketAddr) {
    let addresses = config.join_addresses();
    if !config.client || addresses.is_empty() {
        return announce(&app, &config, offer, listen).await;
    }
    let contacts = Contacts::new(addresses, &app.requests.gossip, &app.port.peers);
    contacts.first_look().await;
    tokio::join!(announce(&app, &config, offer, listen), contacts.follow());
}

/// Says what the node offers and which commands to try, once it can reach the leader.
async fn announce(app: &AppState, config: &Config, mut offer: Offer, listen: SocketAddr) {
    let peers = &app.port.peers;
    let own = &app.requests.node_id;
    reachability::wait_for_leader(peers, own, config.join_addresses()).await;
    let offers = offer.in_words().await;
    if app.requests.gossip.profile().mode == Mode::BehindNat {
        return tracing::info!("ready: offers {offers}");
    }
    let more = how_to_grow(&config.advertise, listen);
    tracing::info!("ready: offers {offers}. Try: ringrift submit --wait -- echo hello; {more}");
}

const fn how_to_grow(advertised: &Advertised, listen: SocketAddr) -> &'static str {
    if listen.ip().is_loopback() && advertised.http_port.is_none() {
        "to add machines, start this agent with --listen 0.0.0.0:8770"
    } else {
        "`ringrift ca invite` prints the line that adds a machine"
    }
}
