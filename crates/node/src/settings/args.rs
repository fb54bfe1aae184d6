//! The agent's flags and environment variables as given. [`super::config`] checks them together.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use clap::builder::BoolishValueParser;
use ringrift_telemetry::logging::Format;
use ringrift_wire::{HTTP_PORT, RAFT_PORT, SWIM_PORT};

/// RingRift's node agent.
///
/// Without flags it starts a new cluster on this machine. With --join it joins an existing cluster.
/// `ringrift-agent restore` starts a new cluster from a backup, or from the copy of the only agent that is left.
/// `ringrift-agent probe` shows the GPUs of this machine. `ringrift-agent runner` serves a pool in a pod.
#[derive(Debug, Clone, Parser)]
#[command(name = "ringrift-agent", version = ringrift_wire::version::text())]
pub struct Args {
    /// Name of this agent in the cluster [default: host name and four random digits, chosen once]
    #[arg(long, env = "RINGRIFT_NODE_ID", value_name = "NAME")]
    pub node_id: Option<String>,

    /// YAML file with the hosts of the cluster, their roles and their settings. Flags and
    /// environment variables override it
    #[arg(long, env = "RINGRIFT_CLUSTER_FILE", value_name = "PATH")]
    pub cluster_file: Option<PathBuf>,

    /// Directory for the log, the snapshots and the output of tasks; at least 300 MB [default:
    /// $XDG_STATE_HOME/ringrift, else ~/.local/state/ringrift]
    #[arg(long, env = "RINGRIFT_DATA_DIR", value_name = "PATH")]
    pub data_dir: Option<PathBuf>,

    /// For disk images: join as a new agent if the data directory was first used with another machine id,
    /// host name, advertised host or path. Its name and log move into a subdirectory. Needs --join
    #[arg(long, env = "RINGRIFT_RESET_IF_CLONED", value_parser = BoolishValueParser::new())]
    pub reset_if_cloned: bool,

    /// Address and port of the HTTP server; gossip and Raft listen on the same address
    #[arg(long, env = "RINGRIFT_LISTEN", value_name = "ADDRESS:PORT",
          default_value_t = format!("127.0.0.1:{HTTP_PORT}"))]
    pub listen: String,

    /// UDP port for gossip; 0 for any free port
    #[arg(long, env = "RINGRIFT_SWIM_PORT", value_name = "PORT", default_value_t = SWIM_PORT)]
    pub swim_port: u16,

    /// TCP port for Raft; 0 for any free port
    #[arg(long, env = "RINGRIFT_RAFT_PORT", value_name = "PORT", default_value_t = RAFT_PORT)]
    pub raft_port: u16,

    /// Host name or address at which other agents reach this one. Add a port if the HTTP port is
    /// mapped to another one [default: the address of --listen; for 0.0.0.0 or [::], that of the default route]
    #[expect(rustdoc::broken_intra_doc_links, reason = "this is help text, and [::] an address")]
    #[arg(long, env = "RINGRIFT_ADVERTISE", value_name = "HOST[:PORT]")]
    pub advertise: Option<String>,

    /// Outside TCP port that is mapped to --raft-port [default: that port]
    #[arg(long, env = "RINGRIFT_ADVERTISE_RAFT_PORT", value_name = "PORT")]
    pub advertise_raft_port: Option<std::num::NonZeroU16>,

    /// Outside UDP port that is mapped to --swim-port [default: the mapped port of --advertise, else
    /// --swim-port]
    #[arg(long, env = "RINGRIFT_ADVERTISE_SWIM_PORT", value_name = "PORT")]
    pub advertise_swim_port: Option<std::num::NonZeroU16>,

    /// HTTP address of an agent of the cluster to join, by default on port 8770; repeat the flag or separate addresses with commas
    #[arg(long, env = "RINGRIFT_JOIN", value_name = "HOST:PORT", value_delimiter = ',')]
    pub join: Vec<String>,

    /// With --join: start a new cluster if none of those agents belongs to one. Set it on one agent only
    #[arg(long, env = "RINGRIFT_BOOTSTRAP", value_parser = BoolishValueParser::new())]
    pub bootstrap: bool,

    /// Like --bootstrap, but only on the agent whose --advertise has this value. So agents that all have
    /// the same flags can start a cluster together
    #[arg(long, env = "RINGRIFT_BOOTSTRAP_HOST", value_name = "HOST", requires = "join")]
    pub bootstrap_host: Option<String>,

    /// Number of voters in the cluster: 1, 3 or 5. The leader's value applies, so use the same on all
    /// agents. A smaller value does not remove existing voters. Two more agents copy the log and can
    /// replace a dead voter; all others are clients
    #[arg(long, env = "RINGRIFT_VOTERS", value_name = "N", default_value_t = 3)]
    pub voters: u8,

    /// Seconds after which a learner replaces a silent voter; 0 for no automatic replacement. The leader's
    /// value applies
    #[arg(
        long,
        env = "RINGRIFT_REPLACE_VOTERS_AFTER",
        value_name = "SECONDS",
        default_value_t = 60
    )]
    pub replace_voters_after: u32,

    /// Zone of this agent: a group of machines that can fail together, such as a rack. The leader spreads
    /// new voters over the zones
    #[arg(long, env = "RINGRIFT_ZONE", value_name = "NAME")]
    pub zone: Option<String>,

    /// Do not take part in Raft: only run work and forward requests. Needs --join
    #[arg(long, env = "RINGRIFT_CLIENT", value_parser = BoolishValueParser::new())]
    pub client: bool,

    /// Number of tasks that this agent runs at the same time; 0 for none [default: the number of
    /// CPUs, or of GPUs if there are more]
    #[arg(long, env = "RINGRIFT_SLOTS", value_name = "N")]
    pub slots: Option<u32>,

    /// Seconds within which a service manager restarts an agent that has exited. For that time its
    /// tasks keep running and are not reassigned; the restarted agent adopts them. 0: tasks exit
    /// with their agent
    #[arg(long, env = "RINGRIFT_RESTARTS_WITHIN", value_name = "SECONDS", default_value_t = 0)]
    pub restarts_within: u32,

    /// Exit after this time without a task, such as `10m`. The agent first hands its vote and its blobs
    /// to others
    #[arg(long, env = "RINGRIFT_EXIT_WHEN_IDLE", value_name = "TIME")]
    pub exit_when_idle: Option<String>,

    /// Watch for the notice with which aws, gcp or azure reclaims this spot machine. The agent then evicts its
    /// tasks, hands its vote and its blobs to others, and exits
    #[arg(long, env = "RINGRIFT_SPOT_NOTICES", value_name = "PROVIDER")]
    pub spot_notices: Option<String>,

    /// The provider's metadata service, for --spot-notices
    #[arg(
        long,
        env = "RINGRIFT_SPOT_ENDPOINT",
        value_name = "URL",
        default_value = "http://169.254.169.254"
    )]
    pub spot_endpoint: String,

    /// Exit after this time, such as `2h`, if the agent is due to leave but cannot hand over its vote or its blobs.
    /// They are lost with its disk [default: stay]
    #[arg(long, env = "RINGRIFT_LEAVE_TIMEOUT", value_name = "TIME")]
    pub leave_timeout: Option<String>,

    /// Exit status after leaving for good (--until, --exit-when-idle, a spot notice, `ringrift drain --leave`), by
    /// which a service manager knows not to restart the agent
    #[arg(long, env = "RINGRIFT_LEAVE_EXIT_CODE", value_name = "N", default_value_t = 0)]
    pub leave_exit_code: u8,

    /// The resources that this machine offers
    #[command(flatten)]
    pub resources: ResourceArgs,

    /// Percent of the disk under --data-dir that may be in use. Above that, this agent takes no new tasks until there is
    /// free space again; 100 for no limit [default: all but 20 GiB, from 70 to 99; with --legacy-api 70]
    #[arg(long, env = "RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD", value_name = "PERCENT",
          value_parser = clap::value_parser!(u8).range(1..=100))]
    pub disk_limit: Option<u8>,

    /// Rate in MiB/s at which this agent fetches data from others, for all of its tasks together
    /// [default: no limit]
    #[arg(long, env = "RINGRIFT_DATA_RATE", value_name = "MIB")]
    pub data_rate: Option<std::num::NonZeroU32>,

    /// Machines without an agent
    #[command(flatten)]
    pub ssh: SshArgs,

    /// Run tasks as another user of this machine, by name or number. Only root can do this
    #[arg(long, env = "RINGRIFT_TASK_USER", value_name = "USER")]
    pub task_user: Option<String>,

    /// Capability of this agent, which work can require; repeat the flag or separate names with commas
    #[arg(long, env = "RINGRIFT_CAPABILITY", value_name = "NAME", value_delimiter = ',')]
    pub capability: Vec<String>,

    /// Label of this agent, which work can require; repeat the flag or separate labels with commas
    #[arg(long, env = "RINGRIFT_LABEL", value_name = "KEY=VALUE", value_delimiter = ',')]
    pub label: Vec<String>,

    /// Path of the game runner [default: ringrift-match next to this program, else on PATH]
    #[arg(long, env = "RINGRIFT_MATCH_PROGRAM", value_name = "PATH")]
    pub match_program: Option<PathBuf>,

    /// The cluster's secret. Prefer --token-file: other users of this machine can see this flag for a
    /// moment, until the agent hides it
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN", value_name = "TOKEN", hide_env_values = true)]
    pub token: Option<String>,

    /// File with the cluster's secret. To change the secret, put the new one on the first line and the old
    /// one on the second [default: the file `token` in the data directory, else in the default data
    /// directory, else a new secret]
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE", value_name = "PATH")]
    pub token_file: Option<PathBuf>,

    /// Join with a join token from `ringrift ca invite` instead of the cluster's secret. The agent
    /// is then a client, and its identity can be revoked. The token works once unless it was made
    /// with --reusable; keep the flag for later starts
    #[arg(long, env = "RINGRIFT_JOIN_TOKEN", value_name = "TOKEN", hide_env_values = true)]
    pub join_token: Option<String>,

    /// Run without a secret. Everybody who can reach a port of this agent can then run programs here, so
    /// use it only in closed networks, such as tests in their own namespace
    #[arg(long, env = "RINGRIFT_INSECURE_NO_TOKEN", value_parser = BoolishValueParser::new())]
    pub insecure_no_token: bool,

    /// Additional host name at which people and web pages may call this agent. Its addresses, localhost and
    /// --advertise are always allowed. Repeat the flag or separate names with commas
    #[arg(long, env = "RINGRIFT_ALLOW_HOST", value_name = "HOST", value_delimiter = ',')]
    pub allow_host: Vec<String>,

    /// How fast a silent leader is replaced: safe for busy or distant machines, fast for idle machines on
    /// one site. Use the same on all voters
    #[arg(
        long,
        env = "RINGRIFT_CONSENSUS_PROFILE",
        value_name = "PROFILE",
        default_value = "safe"
    )]
    pub consensus_profile: String,

    /// A git checkout that GET /git/status shows and POST /git/update fast-forwards. Without it,
    /// both are off
    #[arg(long, env = "RINGRIFT_ADMIN_CHECKOUT", value_name = "PATH")]
    pub admin_checkout: Option<PathBuf>,

    /// Serve the legacy orchestrator's workers and start requests. Their claims have no fencing token and no
    /// heartbeats. Set it on all agents
    #[arg(long, env = "RINGRIFT_LEGACY_API", value_parser = BoolishValueParser::new())]
    pub legacy_api: bool,

    /// A YAML file that maps the players and job types in legacy requests to commands. Needs --legacy-api
    #[arg(long, env = "RINGRIFT_LEGACY_PROGRAMS", value_name = "PATH")]
    pub legacy_programs: Option<PathBuf>,

    /// Print each setting with its source, validate the configuration, and exit
    #[arg(long)]
    pub check_config: bool,

    /// Format of the log on standard error: text or json
    #[arg(long, env = "RINGRIFT_LOG_FORMAT", value_name = "FORMAT", default_value_t)]
    pub log_format: Format,

    /// Log filter: a level for RingRift's log lines, such as debug, or directives such as
    /// info,openraft=debug
    #[arg(long, env = "RINGRIFT_LOG", value_name = "FILTER", default_value = "info")]
    pub log: String,

    /// `host:port` that leads to the agent that has started this one over SSH
    #[arg(skip)]
    pub upstream: Option<String>,

    /// Environment variables that are set and not read
    #[arg(skip)]
    pub ignored_variables: Vec<String>,

    // These are not paths, because clap refuses an empty path, while an empty variable should count as not
    // set.
    #[arg(long, env = "XDG_STATE_HOME", hide = true)]
    pub(crate) xdg_state_home: Option<OsString>,

    #[arg(long, env = "HOME", hide = true)]
    pub(crate) home: Option<OsString>,

    #[arg(long, env = "PATH", hide = true)]
    pub(crate) search_path: Option<OsString>,

    /// How agents find out which of them are alive
    #[command(flatten, next_help_heading = "Membership")]
    pub membership: MembershipArgs,

    /// How the voters elect a leader and keep the log
    #[command(flatten, next_help_heading = "Consensus")]
    pub consensus: ConsensusArgs,

    /// Notification targets
    #[command(flatten, next_help_heading = "Notifications")]
    pub notify: NotifyArgs,

    /// Blobs and backups that outlive all machines
    #[command(flatten, next_help_heading = "Object storage")]
    pub store: StoreArgs,
}

impl Args {
    /// Whether this agent starts a cluster if the agents of `--join` have none.
    pub(super) fn bootstraps(&self) -> bool {
        self.bootstrap || (self.bootstrap_host.is_some() && self.bootstrap_host == self.advertise)
    }
}

/// Blobs and backups that outlive all machines.
#[derive(Debug, Clone, clap::Args)]
pub struct StoreArgs {
    /// Keep blobs and backups in `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or a
    /// shared directory. Credentials come from the provider's environment variables. Use the same on all
    /// agents that can vote; `none` gives up an earlier store
    #[arg(long, env = "RINGRIFT_STORE", value_name = "URL")]
    pub store: Option<String>,

    /// Time between two backups to the store. A restore repeats the work since the last one
    #[arg(long, env = "RINGRIFT_BACKUP_EVERY", value_name = "TIME", default_value = "5m")]
    pub backup_every: String,

    /// Number of backups that stay in the store, with their blobs
    #[arg(long, env = "RINGRIFT_BACKUPS_KEPT", value_name = "N", default_value = "24")]
    pub backups_kept: std::num::NonZeroU16,

    /// Queues whose tokens may give a Training an archive in the store, and namespaces as `namespace:NAME`; `*` allows all.
    /// Use the same on all agents that can vote
    #[arg(long, env = "RINGRIFT_ARCHIVE_TENANTS", value_name = "QUEUE", value_delimiter = ',')]
    pub archive_tenants: Vec<String>,

    /// Start from the newest backup in the store, unless the data directory has a log already
    #[arg(long, env = "RINGRIFT_RESTORE", value_parser = BoolishValueParser::new())]
    pub restore: bool,

    /// With --restore: a cluster id, or a backup from `ringrift-agent restore --store URL --list`
    #[arg(long, env = "RINGRIFT_BACKUP", value_name = "NAME")]
    pub backup: Option<String>,
}

/// The receivers of notifications. The leader sends them, so all voters and learners need the same.
#[derive(Debug, Clone, clap::Args)]
pub struct NotifyArgs {
    /// Incoming webhook of a Slack channel. Give all voters and learners the same notification
    /// targets, and use the environment variables: other users can read flags
    #[arg(long, env = "RINGRIFT_SLACK_WEBHOOK_URL", value_name = "URL", hide_env_values = true)]
    pub slack_webhook_url: Option<String>,

    /// Webhook of a Discord channel
    #[arg(long, env = "RINGRIFT_DISCORD_WEBHOOK_URL", value_name = "URL", hide_env_values = true)]
    pub discord_webhook_url: Option<String>,

    /// Generic webhook, which receives JSON
    #[arg(long, env = "RINGRIFT_WEBHOOK_URL", value_name = "URL", hide_env_values = true)]
    pub webhook_url: Option<String>,

    /// Signs the messages of --webhook-url: whsec_ and a key in base64. Two secrets separated by a
    /// space give two signatures
    #[arg(long, env = "RINGRIFT_WEBHOOK_SECRET", value_name = "SECRET", hide_env_values = true)]
    pub webhook_secret: Option<String>,

    /// Minimum severity for notification targets that do not set their own. Verdicts, promotions
    /// and manual notifications are always sent
    #[arg(long, env = "RINGRIFT_ALERT_LEVEL", value_name = "SEVERITY", default_value = "warning")]
    pub alert_level: String,

    /// YAML file with further notification targets, each with its own severity and quiet hours
    #[arg(long, env = "RINGRIFT_RECEIVERS_FILE", value_name = "PATH")]
    pub receivers_file: Option<PathBuf>,

    /// External URL of the web UI, such as `https://ringrift.example.com`. Messages and `ringrift ui` then link to it
    #[arg(long, env = "RINGRIFT_PAGES_URL", value_name = "URL")]
    pub pages_url: Option<String>,
}

/// How the voters elect a leader and keep the log.
#[derive(Debug, Clone, clap::Args)]
pub struct ConsensusArgs {
    /// raft: on the Raft port. bully: on the HTTP port, with the log in SQLite. hybrid: Raft, and
    /// Bully while its port is closed. The cluster switches when all living voters ask for the same
    /// [default: the cluster's current mode; raft in a new one]
    #[arg(long, env = "RINGRIFT_CONSENSUS_MODE", value_name = "MODE", value_parser = ["raft", "bully", "hybrid"])]
    pub consensus_mode: Option<String>,

    /// false means --consensus-mode bully
    #[arg(long, env = "RINGRIFT_RAFT_ENABLED", value_name = "BOOL", value_parser = BoolishValueParser::new())]
    pub raft_enabled: Option<bool>,

    /// Minimum time between two snapshots. The log grows meanwhile, up to 500,000 entries [default:
    /// none]
    #[arg(long, env = "RINGRIFT_RAFT_SNAPSHOT_INTERVAL", value_name = "SECONDS", value_parser = seconds)]
    pub raft_snapshot_interval: Option<Duration>,

    /// With bully: time without a message from the leader after which the voters elect another one
    /// [default: 3]
    #[arg(long, env = "RINGRIFT_P2P_ELECTION_TIMEOUT", value_name = "SECONDS", value_parser = seconds)]
    pub election_timeout: Option<Duration>,

    /// With bully: time without the replies of a majority after which a leader steps down [default:
    /// 90]
    #[arg(long, env = "RINGRIFT_P2P_LEADER_LEASE_DURATION", value_name = "SECONDS", value_parser = seconds)]
    pub leader_lease: Option<Duration>,

    /// With hybrid: time for which only the HTTP port reaches a majority before Bully takes over.
    /// Raft returns when its port has worked for twice this time [default: 30]
    #[arg(long, env = "RINGRIFT_RAFT_FALLBACK_AFTER", value_name = "SECONDS", value_parser = seconds)]
    pub raft_fallback_after: Option<Duration>,
}

/// How agents find out which of them are alive.
#[derive(Debug, Clone, clap::Args)]
pub struct MembershipArgs {
    /// swim: probes by UDP, which detect a failure within seconds. http: heartbeats to the voters.
    /// hybrid: both. The cluster switches when all living voters ask for the same [default: the cluster's
    /// current mode; swim in a new one]
    #[arg(long, env = "RINGRIFT_MEMBERSHIP_MODE", value_name = "MODE", value_parser = ["swim", "http", "hybrid"])]
    pub membership_mode: Option<String>,

    /// false means --membership-mode http
    #[arg(long, env = "RINGRIFT_SWIM_ENABLED", value_name = "BOOL", value_parser = BoolishValueParser::new())]
    pub swim_enabled: Option<bool>,

    /// Other agents cannot connect to this one. It is then a client that sends heartbeats and keeps a stream open to
    /// the voters. Needs --join. A client without --advertise finds this out by itself
    #[arg(long, env = "RINGRIFT_BEHIND_NAT", value_parser = BoolishValueParser::new())]
    pub behind_nat: bool,

    /// HTTP proxy through which this agent reaches the cluster of --join, as `http://HOST:PORT` or
    /// `http://USER:PASSWORD@HOST:PORT`. It implies --behind-nat, and has no effect without --join
    #[arg(long, env = "RINGRIFT_PROXY", value_name = "URL", hide_env_values = true)]
    pub proxy: Option<String>,

    /// Time within which all agents detect a failed one. The other SWIM timings are derived from it
    /// [default: 5, or as much as the other timings need]
    #[arg(long, env = "RINGRIFT_SWIM_FAILURE_TIMEOUT", value_name = "SECONDS", value_parser = seconds)]
    pub swim_failure_timeout: Option<Duration>,

    /// Time between two probes [default: 8 % of the failure timeout]
    #[arg(long, env = "RINGRIFT_SWIM_PING_INTERVAL", value_name = "SECONDS", value_parser = seconds)]
    pub swim_ping_interval: Option<Duration>,

    /// Time that a suspected agent has to prove that it is alive [default: 40 % of the failure timeout, and at least
    /// three ping intervals]
    #[arg(long, env = "RINGRIFT_SWIM_SUSPICION_TIMEOUT", value_name = "SECONDS", value_parser = seconds)]
    pub swim_suspicion_timeout: Option<Duration>,

    /// Time between two rounds of gossip [default: half of the ping interval]
    #[arg(long, env = "RINGRIFT_SWIM_GOSSIP_INTERVAL", value_name = "SECONDS", value_parser = seconds)]
    pub swim_gossip_interval: Option<Duration>,

    /// Number of agents that are asked to repeat a probe without a reply [default: 3]
    #[arg(long, env = "RINGRIFT_SWIM_INDIRECT_PING_COUNT", value_name = "N")]
    pub swim_indirect_ping_count: Option<usize>,

    /// Time between two heartbeats over HTTP [default: 15]
    #[arg(long, env = "RINGRIFT_P2P_HEARTBEAT_INTERVAL", value_name = "SECONDS", value_parser = seconds)]
    pub heartbeat_interval: Option<Duration>,

    /// Time without a heartbeat after which an agent counts as failed [default: four heartbeat intervals]
    #[arg(long, env = "RINGRIFT_P2P_PEER_TIMEOUT", value_name = "SECONDS", value_parser = seconds)]
    pub peer_timeout: Option<Duration>,
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let time = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    time.ok_or("give seconds as a number, such as 5 or 0.4")
}

/// The resources that a machine offers.
#[derive(Debug, Clone, clap::Args)]
pub struct ResourceArgs {
    /// CPUs that work can reserve, such as 3.5; auto uses all that this process may use. With
    /// --slots 0 the agent offers none
    #[arg(long, env = "RINGRIFT_CPUS", value_name = "N", default_value = "auto")]
    pub cpus: String,

    /// Mebibytes of memory that work can reserve; auto uses the machine's memory, or the cgroup's
    /// limit if that is lower
    #[arg(long, env = "RINGRIFT_MEMORY_MIB", value_name = "N", default_value = "auto")]
    pub memory_mib: String,

    /// Number of GPU devices that work can reserve; auto means all that `ringrift-agent probe` finds
    #[arg(long, env = "RINGRIFT_GPUS", value_name = "N", default_value = "auto")]
    pub gpus: String,

    /// Offer only these GPUs, by number or UUID as `nvidia-smi -L` lists them, such as 2,3 [default: all that
    /// `CUDA_VISIBLE_DEVICES` or `ROCR_VISIBLE_DEVICES` allows]
    #[arg(long, env = "RINGRIFT_GPU_DEVICES", value_name = "LIST", value_delimiter = ',')]
    pub gpu_devices: Vec<String>,

    /// When this machine shuts down, such as a rented one: `2026-12-24T18:00:00Z`. 60 to 90 seconds before,
    /// this agent takes no new tasks. Running ones are evicted so that their grace ends 20 seconds before. Tasks
    /// that need more time (`ringrift submit --stay 2h`) do not start here. The agent hands its
    /// vote and its blobs to others, and exits at that time
    #[arg(long, env = "RINGRIFT_UNTIL", value_name = "TIME")]
    pub until: Option<String>,

    /// The price of this machine for an hour, such as 1.25. `ringrift usage` then shows the cost of its tasks and of its idle
    /// time. Use one currency for all machines
    #[arg(long, env = "RINGRIFT_PRICE", value_name = "AMOUNT")]
    pub price: Option<String>,
}

impl ResourceArgs {
    /// An empty `--until` usually comes from a script whose variable is unset.
    #[must_use]
    pub fn warning(&self) -> Option<&'static str> {
        (self.until.as_deref() == Some(""))
            .then_some("--until is empty, so tasks get no notice before this machine ends")
    }
}

/// Machines without an agent.
#[derive(Debug, Clone, clap::Args)]
pub struct SshArgs {
    /// Also run tasks on a machine without an agent, over SSH: this agent copies itself there. In the same quotes, flags
    /// for the agent there can follow: --ssh 'anna@box --slots 4'. Repeat the flag for more machines
    #[arg(long = "ssh", env = "RINGRIFT_SSH", value_name = "USER@HOST", value_delimiter = ';')]
    pub ssh_hosts: Vec<String>,

    /// The command for --ssh, with options
    #[arg(long, env = "RINGRIFT_SSH_COMMAND", value_name = "COMMAND", default_value = "ssh")]
    pub ssh_command: String,
}
