//! Checks the settings together, once at start. A contradiction is an error that names the setting, and no
//! later code reads the flags again.

mod advertised;
mod legacy;
mod modes;
pub mod receivers;
mod resources;
mod spot;
mod ssh;
mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

pub use advertised::Advertised;
pub use legacy::LegacyPrograms;
pub use resources::Given;
use ring::digest::{SHA256, digest};
use ringrift_auth::SecretSource;
use ringrift_blobs::data::DataSettings;
use ringrift_blobs::leader::StoreSettings;
use ringrift_client::Proxy;
use ringrift_cluster::bully::BullyTimes;
use ringrift_cluster::membership::{Mode, Profile as MembershipProfile};
use ringrift_cluster::voters::Rules;
use ringrift_consensus::{ModeSettings, Profile, VoterCount, VoterPolicy};
use ringrift_core::id::{NodeId, ZoneName};
use ringrift_core::limits;
use ringrift_core::queue::capability;
use ringrift_core::time::Span;
use ringrift_net::limits::WAITS_MAX;
use ringrift_trust::pin::Pin;
use ringrift_trust::{Secrets, secret};
use ringrift_worker::OtherUser;
pub use spot::{SpotProvider, SpotSettings};
pub use ssh::{Ssh, SshHost};

use super::args::Args;

/// Addresses to join: any one is enough, a few are for safety.
const JOIN_ADDRESSES_MAX: usize = 64;
/// A voter is not given up while gossip is still making sure that it failed: 5 s, twice.
const REPLACE_AFTER_SECONDS_MIN: u32 = 10;
/// Name of the game runner's program.
const MATCH_PROGRAM: &str = "ringrift-match";

/// Why the settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// One setting is at fault.
    #[error("{setting} {problem}")]
    Setting {
        /// The flag.
        setting: &'static str,
        /// The rule that it breaks, with the refused value.
        problem: String,
    },
    /// Two settings contradict each other.
    #[error("{setting} contradicts {other}: {problem}")]
    Contradiction {
        /// One flag.
        setting: &'static str,
        /// The other.
        other: &'static str,
        /// The remedy.
        problem: &'static str,
    },
}

/// How an agent without a membership on disk becomes part of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// It starts one of its own.
    Found,
    /// It asks these agents, `host:port` each.
    Join {
        /// HTTP addresses of any agents.
        addresses: Vec<String>,
        /// Start a new cluster when none of them has one.
        bootstrap: bool,
    },
    /// Another agent has started this one over SSH. This agent sends all requests to that agent.
    Tethered {
        /// `host:port` on this machine, from which the connection leads to that agent.
        upstream: String,
    },
}

/// The settings of an agent, checked against each other.
#[derive(Debug, Clone)]
pub struct Config {
    /// The name that the agent shall have; nothing leaves it to the data directory.
    pub node_id: Option<NodeId>,
    /// Where everything lies.
    pub data_dir: PathBuf,
    /// Whether a data directory from another machine gets a new identity.
    pub reset_if_cloned: bool,
    /// Where HTTP is served.
    pub listen: SocketAddr,
    /// UDP port of gossip, on the same address.
    pub swim_port: u16,
    /// TCP port of Raft, on the same address.
    pub raft_port: u16,
    /// Where others reach this agent.
    pub advertise: Advertised,
    /// How it becomes part of a cluster.
    pub entry: Entry,
    /// It takes no part in Raft.
    pub client: bool,
    /// Whether it acts as behind NAT if the leader cannot call it.
    pub detects_nat: bool,
    /// The HTTP proxy for its calls to other agents.
    pub proxy: Option<Proxy>,
    /// Tasks at once.
    pub slots: u32,
    /// Whether the slots grow to the number of GPUs that the drivers find.
    pub has_slot_per_gpu: bool,
    /// How soon agents are started again; zero if tasks end with their agent.
    pub restarts_within: Duration,
    /// Time without a task after which it leaves for good.
    pub exit_when_idle: Option<Duration>,
    /// Where it learns that its machine is being reclaimed.
    pub spot: Option<SpotSettings>,
    /// Time after which it leaves without a complete handover.
    pub leave_timeout: Option<Duration>,
    /// The capacity given by flags.
    pub given: Given,
    /// The price of the machine for an hour.
    pub price: Option<f64>,
    /// Percent of the disk that may be in use before this agent takes no new tasks.
    pub disk_limit: u8,
    /// Mebibytes a second at which it fetches data; `None` for no limit.
    pub data_rate: Option<std::num::NonZeroU32>,
    /// The object store and its backups.
    pub store: StoreSettings,
    /// The program that finds GPUs: this one again, or `None` to look for none.
    pub gpu_probe: Option<PathBuf>,
    /// The GPUs to offer, by number or UUID; empty for all.
    pub gpu_devices: Vec<String>,
    /// Machines without an agent that run tasks too.
    pub ssh: Ssh,
    /// The user that tasks run as; `None` for the one of this process.
    pub task_user: Option<OtherUser>,
    /// Capabilities that work may ask for.
    pub capabilities: BTreeSet<String>,
    /// Labels that work may ask for.
    pub labels: BTreeMap<String, String>,
    /// The game runner, when one was found.
    pub match_program: Option<PathBuf>,
    /// Requests that wait at once: half of all that are in progress, except in tests.
    pub waits_max: usize,
    /// Where the cluster's secret comes from.
    pub secret: SecretSource,
    /// The token for an identity. With it, the agent uses no secret.
    pub join_token: Option<String>,
    /// Host names under which people may call, beside the usual ones.
    pub allowed_hosts: Vec<String>,
    /// The external URL of the web UI, without a last slash.
    pub pages_url: Option<String>,
    /// The machines that fail together with this one.
    pub zone: Option<ZoneName>,
    /// How fast a silent leader is replaced.
    pub profile: Profile,
    /// How many voters there shall be, and when a dead one is replaced.
    pub voters: VoterPolicy,
    /// How failed agents are found.
    pub membership: MembershipProfile,
    /// The modes that this agent asks for, and the times of Bully.
    pub modes: ModeSettings,
    /// The git checkout that callers may update.
    pub checkout: Option<PathBuf>,
    /// Present with `--legacy-api`.
    pub legacy: Option<Box<LegacyPrograms>>,
    /// The receivers of notifications.
    pub receivers: Vec<receivers::Receiver>,
}

impl Config {
    /// Checks the settings and puts them together. Reads the token file, and looks for the game
    /// runner.
    ///
    /// # Errors
    /// [`ConfigError`] names the first setting that is wrong or contradicts another.
    pub fn from_args(args: Args) -> Result<Self, ConfigError> {
        let membership = modes::profile(&args)?;
        let modes = modes::settings(&args)?;
        let listen = listen_address(&args.listen, args.raft_port)?;
        let proxy = proxy(&args)?;
        let advertise = Advertised::of(&args, listen)?;
        let join_token = join_token(&args)?;
        let given = resources::given(&args.resources)?;
        let bootstrap = args.bootstraps();
        let store = store::settings(&args)?;
        let spot = spot::settings(&args)?;
        let entry = entry(args.join, bootstrap, args.upstream)?;
        let joins = matches!(entry, Entry::Join { addresses: _, bootstrap: false });
        let default = secret::default_directory(args.xdg_state_home, args.home);
        let secret = secret_source(
            args.token,
            args.token_file,
            args.insecure_no_token,
            default.clone(),
            joins,
        )?;
        let is_behind_nat = membership.mode == Mode::BehindNat;
        let client = args.client || is_behind_nat || join_token.is_some();
        check_client(client, &entry, bootstrap)?;
        let ssh = ssh::ssh(&args.ssh)?;
        // An agent on loopback that the leader cannot call could never get the log.
        let detects_nat = joins
            && (client || listen.ip().is_loopback())
            && args.advertise.is_none()
            && !is_behind_nat
            && ssh.hosts.is_empty();
        let data_dir = data_dir(args.data_dir.or(default))?;
        Ok(Self {
            node_id: args.node_id.map(|text| node_name(&text)).transpose()?,
            reset_if_cloned: reset_if_cloned(args.reset_if_cloned, &entry)?,
            listen,
            swim_port: args.swim_port,
            raft_port: args.raft_port,
            advertise,
            entry,
            client,
            detects_nat,
            proxy,
            slots: resources::slots(args.slots, given)?,
            has_slot_per_gpu: args.slots.is_none() && given.gpu_devices.is_none(),
            restarts_within: restarts_within_lease(args.restarts_within)?,
            exit_when_idle: resources::idle_time(args.exit_when_idle.as_deref(), &args.ssh)?,
            spot,
            leave_timeout: resources::time("--leave-timeout", args.leave_timeout.as_deref())?,
            given,
            price: resources::price(&args.resources)?,
            disk_limit: resources::disk_limit(args.disk_limit, args.legacy_api, &data_dir),
            data_dir,
            data_rate: args.data_rate,
            store,
            gpu_probe: None,
            gpu_devices: resources::gpu_devices(&args.resources)?,
            ssh,
            task_user: args.task_user.filter(|it| !it.is_empty()).map(other_user).transpose()?,
            capabilities: capabilities(args.capability)?,
            labels: labels(&args.label)?,
            match_program: find_match_program(args.match_program, args.search_path.as_deref())?,
            waits_max: WAITS_MAX,
            secret,
            join_token,
            allowed_hosts: args
                .allow_host
                .into_iter()
                .chain(receivers::hosts_of_pages(&args.notify))
                .collect(),
            pages_url: receivers::pages_url(&args.notify)
                .map(|url| url.as_str().trim_end_matches('/').to_owned()),
            zone: zone_name(args.zone)?,
            profile: profile(&args.consensus_profile)?,
            voters: voter_policy(args.voters, args.replace_voters_after)?,
            membership,
            modes,
            receivers: receivers::all(args.notify)?,
            legacy: legacy::programs(args.legacy_api, args.legacy_programs.as_deref())?,
            checkout: args.admin_checkout.map(checkout).transpose()?,
        })
    }

    /// A short hash of the settings that should be the same on all agents.
    #[must_use]
    pub fn hash_of_shared_settings(&self) -> String {
        let MembershipProfile { probe_period, suspicion, heartbeat_interval, peer_timeout, .. } =
            self.membership;
        let BullyTimes { election_timeout, lease, fallback_after } = self.modes.bully;
        let times = [
            probe_period,
            suspicion,
            heartbeat_interval,
            peer_timeout,
            // Agents before format 10 hash `--restarts-within` here, which may differ.
            Duration::ZERO,
            election_timeout,
            lease,
            fallback_after,
        ];
        let voters = (self.voters.wanted.get(), self.voters.rules.silence.map(|span| span.0));
        let text =
            format!("{:?} {voters:?} {:?}", times.map(|time| time.as_millis()), self.profile);
        digest(&SHA256, text.as_bytes())
            .as_ref()
            .iter()
            .take(4)
            .map(|byte| format!("{byte:02x}"))
            .collect()
    }

    /// Whether this agent expects to end.
    #[must_use]
    pub const fn is_temporary(&self) -> bool {
        self.given.until.is_some() || self.exit_when_idle.is_some() || self.spot.is_some()
    }

    /// The part of these settings that the node's blobs need.
    #[must_use]
    pub fn data_settings(&self) -> DataSettings {
        DataSettings {
            bucket: self.store.bucket.clone(),
            disk_limit: self.disk_limit,
            rate: self.data_rate,
            is_temporary: self.is_temporary(),
        }
    }

    /// The HTTP addresses of `--join`.
    #[must_use]
    pub fn join_addresses(&self) -> &[String] {
        match &self.entry {
            Entry::Join { addresses, bootstrap: _ } => addresses,
            Entry::Found | Entry::Tethered { .. } => &[],
        }
    }

    /// `host:port` of the agent that takes the requests of this one, if it hears of no others.
    #[must_use]
    pub fn upstream(&self) -> Option<&str> {
        match &self.entry {
            Entry::Tethered { upstream } => Some(upstream),
            Entry::Found | Entry::Join { .. } => None,
        }
    }
}

fn setting(setting: &'static str, problem: impl Into<String>) -> ConfigError {
    ConfigError::Setting { setting, problem: problem.into() }
}

const fn contradiction(
    setting: &'static str,
    other: &'static str,
    problem: &'static str,
) -> ConfigError {
    ConfigError::Contradiction { setting, other, problem }
}

fn join_token(args: &Args) -> Result<Option<String>, ConfigError> {
    let Some(token) = args.join_token.as_deref().map(str::trim).filter(|token| !token.is_empty())
    else {
        return Ok(None);
    };
    let refuse = |other, problem| Err(contradiction("--join-token", other, problem));
    if Pin::of_token(token).is_none() {
        Err(setting("--join-token", "is no token of `ringrift ca invite`, which begins with rrt_"))
    } else if args.join.is_empty() {
        refuse("the missing --join", "give an agent to join")
    } else if args.token.is_some() || args.token_file.is_some() || args.insecure_no_token {
        refuse("--token", "an agent with the secret needs no join token; remove one of the two")
    } else if args.ssh.ssh_hosts.iter().any(|host| !host.trim().is_empty()) {
        refuse("--ssh", "those machines need the secret, which this agent does not get")
    } else {
        Ok(Some(token.to_owned()))
    }
}

fn proxy(args: &Args) -> Result<Option<Proxy>, ConfigError> {
    let text = args.membership.proxy.as_deref().filter(|_| !args.join.is_empty());
    text.map(str::parse).transpose().map_err(|rule| setting("--proxy", rule))
}

fn restarts_within_lease(seconds: u32) -> Result<Duration, ConfigError> {
    let given = Span::seconds(seconds.into());
    let most = limits::RESTARTS_WITHIN_MAX.0;
    if given.0 > most {
        let problem = format!("is {seconds}, and must be at most {}", most / 1_000);
        return Err(setting("--restarts-within", problem));
    }
    Ok(Duration::from_millis(given.0))
}

fn checkout(path: PathBuf) -> Result<PathBuf, ConfigError> {
    let found = path.canonicalize().ok().filter(|path| path.join(".git").exists());
    found.ok_or_else(|| {
        setting("--admin-checkout", format!("is {}, which has no .git", path.display()))
    })
}

fn data_dir(path: Option<PathBuf>) -> Result<PathBuf, ConfigError> {
    path.ok_or_else(|| {
        setting("--data-dir", "is missing, and neither XDG_STATE_HOME nor HOME is set")
    })
}

fn node_name(text: &str) -> Result<NodeId, ConfigError> {
    text.parse().map_err(|error| setting("--node-id", format!("cannot be used: {error}")))
}

fn reset_if_cloned(reset: bool, entry: &Entry) -> Result<bool, ConfigError> {
    if reset && *entry == Entry::Found {
        let problem = "each clone would start a cluster of its own; give an agent to join";
        return Err(contradiction("--reset-if-cloned", "the missing --join", problem));
    }
    Ok(reset)
}

fn check_client(client: bool, entry: &Entry, bootstrap: bool) -> Result<(), ConfigError> {
    if client && *entry == Entry::Found {
        let problem = "a client cannot start a cluster of its own; give an agent to join";
        return Err(contradiction("--client", "the missing --join", problem));
    }
    if client && bootstrap {
        let problem = "a client cannot start a cluster";
        return Err(contradiction("--client", "--bootstrap", problem));
    }
    Ok(())
}

/// Set but empty is as good as not set: charts and unit files write variables so.
fn zone_name(text: Option<String>) -> Result<Option<ZoneName>, ConfigError> {
    let given = text.filter(|text| !text.is_empty());
    let parsed = given.map(|text| text.parse()).transpose();
    parsed.map_err(|error| setting("--zone", format!("cannot be used: {error}")))
}

fn listen_address(text: &str, raft_port: u16) -> Result<SocketAddr, ConfigError> {
    let text = text.replace("localhost:", "127.0.0.1:");
    let listen: SocketAddr = text.parse().map_err(|error| {
        setting("--listen", format!("is {text:?}, not an IP address and a port: {error}"))
    })?;
    if raft_port == listen.port() && raft_port != 0 {
        let problem = format!("is {raft_port}, the HTTP port too; choose another");
        return Err(setting("--raft-port", problem));
    }
    Ok(or_ipv4(listen, || std::net::UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).is_ok()))
}

/// `[::]` stands for all addresses, also where IPv6 is absent or switched off.
fn or_ipv4(listen: SocketAddr, has_ipv6: impl FnOnce() -> bool) -> SocketAddr {
    let falls_back = listen.ip() == Ipv6Addr::UNSPECIFIED && !has_ipv6();
    if falls_back { (Ipv4Addr::UNSPECIFIED, listen.port()).into() } else { listen }
}

/// Where the secret comes from. An agent that joins others needs theirs and makes none.
fn secret_source(
    token: Option<String>,
    file: Option<PathBuf>,
    insecure: bool,
    default: Option<PathBuf>,
    joins: bool,
) -> Result<SecretSource, ConfigError> {
    match (token, file, insecure) {
        (Some(_), Some(_), _) => {
            let problem = "both give the secret; remove one of the two";
            Err(contradiction("--token", "--token-file", problem))
        }
        (Some(_), None, true) | (None, Some(_), true) => {
            let problem = "a secret is given; remove one of the two";
            Err(contradiction("--insecure-no-token", "--token", problem))
        }
        (Some(text), None, false) => {
            let secrets = Secrets::parse(&text);
            let secrets = secrets.map_err(|error| setting("--token", error.to_string()))?;
            Ok(SecretSource::Given(secrets))
        }
        (None, Some(path), false) => Ok(SecretSource::File(path)),
        (None, None, true) => Ok(SecretSource::Public),
        (None, None, false) => Ok(SecretSource::Found { default, makes: !joins }),
    }
}

fn entry(
    join: Vec<String>,
    bootstrap: bool,
    upstream: Option<String>,
) -> Result<Entry, ConfigError> {
    if let Some(upstream) = upstream {
        return Ok(Entry::Tethered { upstream });
    }
    let mut addresses = Vec::new();
    for text in join.iter().map(|text| text.trim()).filter(|text| !text.is_empty()) {
        addresses.push(join_address(text)?);
    }
    if addresses.len() > JOIN_ADDRESSES_MAX {
        let problem = format!("names {} agents of at most {JOIN_ADDRESSES_MAX}", addresses.len());
        return Err(setting("--join", problem));
    }
    match (addresses.is_empty(), bootstrap) {
        (true, true) => {
            let problem = "without --join the agent starts a new cluster anyway; remove it, or give agents to join";
            Err(contradiction("--bootstrap", "the missing --join", problem))
        }
        (true, false) => Ok(Entry::Found),
        (false, bootstrap) => Ok(Entry::Join { addresses, bootstrap }),
    }
}

fn other_user(name: String) -> Result<OtherUser, ConfigError> {
    if !rustix::process::geteuid().is_root() {
        let problem = format!("is {name:?}, and only an agent of root can run tasks as others");
        return Err(setting("--task-user", problem));
    }
    OtherUser::find(&name)
        .map_err(|error| setting("--task-user", format!("cannot be used: {error}")))
}

/// `host:port`, with or without a scheme before it. Agents talk by TLS in any case.
fn join_address(text: &str) -> Result<String, ConfigError> {
    let bare = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    let bare = ringrift_wire::with_default_port(bare.unwrap_or(text).trim_end_matches('/'));
    if is_host_and_port(&bare) {
        Ok(bare)
    } else {
        Err(setting("--join", format!("is {text:?}, not HOST:PORT")))
    }
}

/// Whether the text is a host name or address, a colon, and a port other than 0.
#[must_use]
pub fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else {
        return false;
    };
    let bracketed = host.starts_with('[') && host.ends_with(']');
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
    let host_fits = if bracketed {
        host[1..host.len() - 1].parse::<std::net::Ipv6Addr>().is_ok()
    } else {
        !host.is_empty() && host.len() <= 253 && host.chars().all(plain)
    };
    host_fits && port.parse::<u16>().is_ok_and(|port| port != 0)
}

/// `host:port`, with brackets around an IPv6 address.
#[must_use]
pub fn host_and_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// The address at which this machine itself reaches an agent that listens there.
#[must_use]
pub fn own_address(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, listen.port())
}

/// Duplicates count once.
fn capabilities(names: Vec<String>) -> Result<BTreeSet<String>, ConfigError> {
    let capabilities: BTreeSet<String> =
        names.into_iter().filter(|name| !name.is_empty()).collect();
    let most = limits::NAME_BYTES_MAX;
    if let Some(name) = capabilities.iter().find(|name| name.len() > most) {
        return Err(setting("--capability", format!("is {name:?}; a name has 1 to {most} bytes")));
    }
    if let Some(name) = capabilities.iter().find(|name| name.starts_with(capability::WITHOUT)) {
        let problem = format!("is {name:?}; only an item's needs begin with '!'");
        return Err(setting("--capability", problem));
    }
    let most = limits::NEEDS_MAX;
    if capabilities.len() > most {
        let given = capabilities.len();
        return Err(setting("--capability", format!("is given {given} times, at most {most}")));
    }
    Ok(capabilities)
}

fn labels(texts: &[String]) -> Result<BTreeMap<String, String>, ConfigError> {
    let mut labels = BTreeMap::new();
    for text in texts.iter().filter(|text| !text.is_empty()) {
        let Some((key, value)) = text.split_once('=') else {
            return Err(setting("--label", format!("is {text:?}, not KEY=VALUE")));
        };
        if key.is_empty() || key.len().max(value.len()) > limits::NAME_BYTES_MAX {
            let problem = format!(
                "is {text:?}; a key has 1 to {max} bytes, a value at most {max}",
                max = limits::NAME_BYTES_MAX
            );
            return Err(setting("--label", problem));
        }
        if labels.insert(key.to_owned(), value.to_owned()).is_some() {
            return Err(setting("--label", format!("names {key:?} twice")));
        }
    }
    if labels.len() > limits::NEEDS_MAX {
        let problem = format!("is given {} times, at most {}", labels.len(), limits::NEEDS_MAX);
        return Err(setting("--label", problem));
    }
    Ok(labels)
}

/// The named program, which must be there; else one beside this program, else one on the path.
fn find_match_program(
    given: Option<PathBuf>,
    search_path: Option<&OsStr>,
) -> Result<Option<PathBuf>, ConfigError> {
    if let Some(path) = given {
        let path = path.canonicalize().map_err(|error| {
            setting("--match-program", format!("{} cannot be found: {error}", path.display()))
        })?;
        return Ok(Some(path));
    }
    let beside = std::env::current_exe().ok().and_then(|own| Some(own.parent()?.to_owned()));
    let on_path = search_path.into_iter().flat_map(std::env::split_paths);
    Ok(beside.into_iter().chain(on_path).map(|dir| dir.join(MATCH_PROGRAM)).find(|it| it.is_file()))
}

fn voter_policy(voters: u8, replace_after: u32) -> Result<VoterPolicy, ConfigError> {
    let wanted = VoterCount::new(voters).ok_or_else(|| {
        let problem = format!(
            "is {voters}; 1, 3 or 5 can be meant: an even number survives no more losses than the odd \
             one below it, and more than five cost more than they protect"
        );
        setting("--voters", problem)
    })?;
    if replace_after != 0 && replace_after < REPLACE_AFTER_SECONDS_MIN {
        let problem = format!(
            "is {replace_after}; a restart takes longer, so give at least \
             {REPLACE_AFTER_SECONDS_MIN}, or 0 to leave it to operators"
        );
        return Err(setting("--replace-voters-after", problem));
    }
    let silence = (replace_after != 0).then(|| Span::seconds(u64::from(replace_after)));
    Ok(VoterPolicy { wanted, rules: Rules { silence, ..Rules::default() } })
}

fn profile(text: &str) -> Result<Profile, ConfigError> {
    Profile::named(text).ok_or_else(|| {
        setting("--consensus-profile", format!("is {text:?}, neither safe nor fast"))
    })
}

#[cfg(test)]
mod tests;
