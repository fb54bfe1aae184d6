//! Facts about nodes, such as GPUs, load and version, which each agent can show for all others.
//!
//! Every few seconds an agent measures its node, and exchanges the facts that it has with one random member. People read
//! these facts; no decision rests on them. Work is placed by the capacities in the log.

mod encoding;
mod exchange;
mod skew;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use exchange::Exchange;
use futures::future::BoxFuture;
use ringrift_hardware::gpus::Found;
use ringrift_net::gossip::{Link, State};
use ringrift_net::peers::Peers;
use ringrift_system::disk;
use ringrift_wire::status::{NodeFacts, Role};
use ringrift_wire::version::{ProgramBuild, VERSION};
use tokio::sync::{OnceCell, watch};

use super::gpus::Cards;
use crate::requests::{Requests, convert};
use crate::settings::config::Config;

/// Time between two rounds.
const ROUND_PAUSE: Duration = Duration::from_secs(5);
/// Beyond so many members, only replicas are partners. News then needs few rounds, so clients can make them rarely.
const FEW_MEMBERS: usize = 16;
/// The replicas together get three rounds a second.
const CLIENT_PAUSE_PER_MEMBER: Duration = Duration::from_millis(333);
/// In larger clusters no facts are exchanged, since each message names all nodes.
const NODES_MAX: usize = 250;

/// The facts that this agent has.
pub struct SharedFacts {
    requests: Arc<Requests>,
    peers: Peers,
    gpus: Cards,
    slots: u32,
    has_slot_per_gpu: bool,
    settings_hash: String,
    data_dir: PathBuf,
    own: watch::Sender<Option<NodeFacts>>,
    /// Starts with the first exchange, so a single agent needs no memory for it.
    exchange: OnceCell<Exchange>,
}

impl SharedFacts {
    pub fn new(requests: Arc<Requests>, peers: Peers, config: &Config, gpus: Cards) -> Self {
        let slots = config.slots;
        let settings_hash = config.hash_of_shared_settings();
        let data_dir = config.data_dir.clone();
        Self {
            requests,
            peers,
            gpus,
            slots,
            has_slot_per_gpu: config.has_slot_per_gpu,
            settings_hash,
            data_dir,
            own: watch::Sender::new(None),
            exchange: OnceCell::new(),
        }
    }

    /// Measures and exchanges for ever.
    pub fn share(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // The role of an agent that has not joined would be wrong a moment later.
            let _ended = self.requests.joining.clone().wait_for(Option::is_none).await.is_err();
            loop {
                self.round().await;
                tokio::time::sleep(self.pause()).await;
            }
        })
    }

    fn pause(&self) -> Duration {
        let members = self.requests.gossip.count_living().min(NODES_MAX);
        match self.requests.consensus {
            Some(_) => ROUND_PAUSE,
            None => ROUND_PAUSE.max(CLIENT_PAUSE_PER_MEMBER * members.try_into().unwrap_or(0)),
        }
    }

    /// Measures this node, and exchanges facts with one member.
    pub fn round(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.own.send_replace(Some(self.measure().await));
            if let Some(address) = self.partner()
                && let Err(error) = self.exchange_with(&address).await
            {
                tracing::debug!(address, %error, "cannot exchange facts");
            }
        })
    }

    /// Returns the reply to a message of another agent.
    pub async fn reply_to(&self, message: &[u8]) -> anyhow::Result<Vec<u8>> {
        self.exchange().await?.reply_to(message).await
    }

    /// The newest facts of each node, this one included.
    pub async fn known(&self) -> BTreeMap<String, NodeFacts> {
        let mut known = match self.exchange.get() {
            Some(exchange) => exchange.known().await,
            None => BTreeMap::new(),
        };
        known.extend(self.own.borrow().clone().map(|own| (self.requests.node_id.to_string(), own)));
        let now = convert::unix_seconds(self.requests.clock.wall());
        let skew = |facts: &NodeFacts| facts.clock_skew_seconds.unwrap_or(0) as f64;
        let now = now - known.get(self.requests.node_id.as_str()).map_or(0.0, skew);
        for facts in known.values_mut() {
            facts.age_seconds = (now - facts.measured_at + skew(facts)).max(0.0).round();
        }
        known
    }

    fn partner(&self) -> Option<String> {
        // An agent that was started over SSH knows no members.
        if let Some(upstream) = &self.requests.upstream {
            return Some(upstream.clone());
        }
        // Suspected members count, or overload would start the exchange in a large cluster.
        let living = self.requests.gossip.count_living();
        if living > NODES_MAX {
            return None;
        }
        let mut members = match (living > FEW_MEMBERS, &self.requests.consensus) {
            (true, None) => return self.requests.any_replica(&self.peers),
            (true, Some(_)) => self.requests.replicas_alive(),
            (false, _) => self.requests.gossip.members(),
        };
        members.retain(|member| member.state == State::Alive);
        members
            .retain(|member| member.link != Link::Relay && member.node_id != self.requests.node_id);
        let at = usize::try_from(getrandom::u32().ok()?).ok()?.checked_rem(members.len())?;
        Some(members.swap_remove(at).http_address)
    }

    /// The first call fetches the facts that this agent lacks. The second sends those that the partner lacks.
    async fn exchange_with(&self, address: &str) -> anyhow::Result<()> {
        let exchange = self.exchange().await?;
        let calls = &self.requests.gossip.calls;
        let news = calls.call_shared(address, "/gossip/facts", &exchange.opening().await?).await?;
        calls.call_shared(address, "/gossip/facts", &exchange.reply_to(&news).await?).await?;
        Ok(())
    }

    async fn exchange(&self) -> anyhow::Result<&Exchange> {
        let generation = *self.requests.gossip.generation().borrow();
        let exchange = self
            .exchange
            .get_or_try_init(|| Exchange::start(&self.requests.node_id, generation))
            .await?;
        let own = self.own.borrow().clone();
        if let Some(own) = own {
            exchange.set_own(&own).await?;
        }
        Ok(exchange)
    }

    async fn measure(&self) -> NodeFacts {
        let data_dir = self.data_dir.clone();
        // Beside the runtime's threads, since a disk may hang.
        let measured = tokio::task::spawn_blocking(move || {
            (load(), memory_percent(), disk_percent(&data_dir))
        });
        let (load, memory_percent, disk_percent) = measured.await.unwrap_or_default();
        let clock_skew_seconds = skew::correct(&self.requests, &self.peers).await;
        let role = self
            .requests
            .consensus
            .as_ref()
            .map(|consensus| convert::role(consensus.leadership().borrow().role));
        // An agent without slots does not look for GPUs.
        let gpus = if self.slots > 0 { self.gpus.borrow().as_ref().map(models) } else { None };
        let gpu_count = gpus.iter().flat_map(BTreeMap::values).sum();
        NodeFacts {
            measured_at: convert::unix_seconds(self.requests.clock.wall()),
            age_seconds: 0.0,
            version: VERSION.to_owned(),
            build: Some(ProgramBuild::current()),
            settings_hash: self.settings_hash.clone(),
            wish: convert::mode::wish(self.requests.wish),
            role: role.unwrap_or(Role::Client),
            slots: if self.has_slot_per_gpu { self.slots.max(gpu_count) } else { self.slots },
            gpus,
            load,
            memory_percent,
            disk_percent,
            clock_skew_seconds,
        }
    }
}

fn models(found: &Found) -> BTreeMap<String, u32> {
    let mut models = BTreeMap::new();
    found.gpus.iter().for_each(|gpu| *models.entry(gpu.model.clone()).or_default() += 1);
    models
}

fn load() -> Option<f64> {
    fs::read_to_string("/proc/loadavg").ok()?.split_whitespace().next()?.parse().ok()
}

fn memory_percent() -> Option<u8> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let field =
        |name: &str| text.split_once(name)?.1.split_whitespace().next()?.parse::<u64>().ok();
    let all = field("MemTotal:")?;
    let available = field("MemAvailable:")?;
    (all.saturating_sub(available) * 100).checked_div(all)?.try_into().ok()
}

/// A disk with a data directory is not empty, so 0 means that it could not be measured.
fn disk_percent(data_dir: &Path) -> Option<u8> {
    Some(disk::used(data_dir)).filter(|percent| *percent > 0)
}
