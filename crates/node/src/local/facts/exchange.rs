//! The crate `chitchat` as a function from a message to its reply.
//!
//! chitchat finds out which facts another agent lacks. It would also choose partners and judge who is alive, which is the
//! work of membership here. So its socket leads to this module, and all that it sends by its own choice is dropped.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, Result};
use async_trait::async_trait;
use chitchat::transport::{RecvOutcome, SendOutcome, Socket, Transport};
use chitchat::{
    ChitchatConfig, ChitchatEnvelope, ChitchatHandle, ChitchatId, FailureDetectorConfig,
    ProtocolVersion, spawn_chitchat,
};
use ringrift_core::id::NodeId;
use ringrift_net::gossip::Profile;
use ringrift_wire::status::NodeFacts;
use tokio::sync::{mpsc, oneshot, watch};

use super::encoding::{decode, encode};

/// Stand-ins for addresses: that of every node, of the sender of the present message, and of the next partner.
const NOWHERE: SocketAddr = stand_in(1);
const SENDER: SocketAddr = stand_in(2);
const PARTNER: SocketAddr = stand_in(3);
/// All facts of a node are one value, since they are measured together.
const KEY: &str = "facts";
/// How often chitchat looks for nodes to forget.
const UPKEEP_PAUSE: Duration = Duration::from_secs(30);
/// Messages that wait for chitchat. Further callers wait for room.
const WAITING_MAX: usize = 4;

const fn stand_in(port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), port)
}

type Incoming = (RecvOutcome, oneshot::Sender<Vec<u8>>);

/// A running chitchat. It ends when this is dropped.
pub(super) struct Exchange {
    handle: ChitchatHandle,
    incoming: mpsc::Sender<Incoming>,
    openings: watch::Receiver<Vec<u8>>,
}

impl Exchange {
    pub(super) async fn start(node: &NodeId, generation: u64) -> Result<Self> {
        let config = ChitchatConfig {
            chitchat_id: ChitchatId::new(node.as_str(), generation, NOWHERE),
            // The seal of a message names the cluster.
            cluster_id: String::new(),
            gossip_interval: UPKEEP_PAUSE,
            listen_addr: NOWHERE,
            seed_nodes: Vec::new(),
            // Its verdict only makes it forget a node, after an hour.
            failure_detector_config: FailureDetectorConfig {
                sampling_window_size: 16,
                max_interval: 10 * UPKEEP_PAUSE,
                initial_interval: UPKEEP_PAUSE,
                dead_node_grace_period: Profile::FAILED_REMEMBERED,
                ..FailureDetectorConfig::default()
            },
            marked_for_deletion_grace_period: Profile::FAILED_REMEMBERED,
            catchup_callback: None,
            extra_liveness_predicate: None,
            protocol_version: ProtocolVersion::V1,
        };
        let (incoming, messages) = mpsc::channel(WAITING_MAX);
        let (opening, openings) = watch::channel(Vec::new());
        let transport =
            OneSocket(Mutex::new(Some(ChannelSocket { messages, reply: None, opening })));
        Ok(Self {
            handle: spawn_chitchat(config, Vec::new(), &transport).await?,
            incoming,
            openings,
        })
    }

    /// The first message of an exchange.
    pub(super) async fn opening(&self) -> Result<Vec<u8>> {
        let mut openings = self.openings.clone();
        openings.mark_unchanged();
        self.handle.gossip(PARTNER)?;
        openings.changed().await?;
        Ok(openings.borrow().clone())
    }

    /// The reply to a message; it is empty after the last one of an exchange.
    pub(super) async fn reply_to(&self, message: &[u8]) -> Result<Vec<u8>> {
        let num_bytes_received = message.len();
        let envelope = decode(message).await?;
        let (reply, replied) = oneshot::channel();
        self.incoming
            .send((RecvOutcome { from_addr: SENDER, envelope, num_bytes_received }, reply))
            .await?;
        Ok(replied.await.unwrap_or_default())
    }

    pub(super) async fn set_own(&self, facts: &NodeFacts) -> Result<()> {
        let text = serde_json::to_string(facts)?;
        self.handle.with_chitchat(|chitchat| chitchat.self_node_state().set(KEY, &text)).await;
        Ok(())
    }

    /// The facts of each node. chitchat sorts by node and generation, so those of its last start count.
    pub(super) async fn known(&self) -> BTreeMap<String, NodeFacts> {
        let chitchat = self.handle.chitchat();
        let chitchat = chitchat.lock().await;
        let states = chitchat.node_states().iter();
        states
            .filter_map(|(id, state)| {
                Some((id.node_id.to_string(), serde_json::from_str(state.get(KEY)?).ok()?))
            })
            .collect()
    }
}

struct OneSocket(Mutex<Option<ChannelSocket>>);

#[async_trait]
impl Transport for OneSocket {
    async fn open(&self, _listen: SocketAddr) -> Result<Box<dyn Socket>> {
        let socket = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        Ok(Box::new(socket.context("the socket is open already")?))
    }
}

struct ChannelSocket {
    messages: mpsc::Receiver<Incoming>,
    /// The way back for the present message. chitchat replies to it before it reads the next one.
    reply: Option<oneshot::Sender<Vec<u8>>>,
    opening: watch::Sender<Vec<u8>>,
}

#[async_trait]
impl Socket for ChannelSocket {
    fn local_addr(&self) -> Result<SocketAddr> {
        Ok(NOWHERE)
    }

    async fn send(&mut self, to: SocketAddr, envelope: ChitchatEnvelope) -> Result<SendOutcome> {
        if to == NOWHERE {
            return Ok(SendOutcome { num_bytes_sent: 0 });
        }
        // The caller waits for some message. An empty one ends the exchange with an error.
        let message = encode(envelope)
            .await
            .inspect_err(|error| tracing::debug!(%error, "cannot encode facts"));
        let message = message.unwrap_or_default();
        let num_bytes_sent = message.len();
        if to == PARTNER {
            self.opening.send_replace(message);
        } else if let Some(reply) = self.reply.take() {
            let _caller_gone = reply.send(message);
        }
        Ok(SendOutcome { num_bytes_sent })
    }

    async fn recv(&mut self) -> Result<RecvOutcome> {
        self.reply = None;
        // Without a sender, chitchat is about to end by its handle. An error would be a warning in the log.
        let Some((message, reply)) = self.messages.recv().await else {
            return std::future::pending().await;
        };
        self.reply = Some(reply);
        Ok(message)
    }
}
