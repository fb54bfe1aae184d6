//! The client that all commands share.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ArgMatches;
use clap::parser::ValueSource;
use ringrift_client::{Client, Network};
use ringrift_trust::gateway::certificates_in;
use ringrift_trust::secret::{PEERS_FILE, TOKEN_FILE, default_directory};
use ringrift_trust::{Secrets, Trust};
use tokio::net::TcpStream;

use crate::clusters::{self, Clusters, LOCAL, StoredCluster};
use crate::output::Failure;

/// Longer than a leader election, so that one command outlives one.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(15);
/// Tries of a request through a forwarded port, which closes for a moment with each voter that restarts.
pub(crate) const TUNNEL_ROUNDS: usize = 30;

/// A bundle of all public authorities has a quarter of a megabyte.
const AUTHORITIES_BYTES_MAX: u64 = 16 << 20;

/// Known agents that are asked when those of the flags do not reply.
const PEERS_MAX: usize = 4;

/// Looks for an agent on this machine that may just have been started, as in `ringrift-agent & ringrift status`, and the
/// pause between two of them. An agent listens after about a third of a second.
const LOOKS_MAX: u32 = 50;
const LOOK_PAUSE: Duration = Duration::from_millis(20);

/// The address of the first agent on this machine.
pub(crate) const DEFAULT_AGENT: &str = "127.0.0.1:8770";

/// How to reach the agents.
#[derive(Debug, clap::Args)]
pub(crate) struct Connection {
    /// Addresses of agents. The first one that replies is used. If none does, other agents that this machine
    /// knows of the same cluster are asked [default: those of the current cluster, else 127.0.0.1:8770].
    #[arg(
        long = "agent",
        env = "RINGRIFT_AGENTS",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        global = true
    )]
    pub(crate) agents: Vec<String>,
    /// A cluster that `ringrift login` has stored, or `local` for the agent on this machine [default: the current one].
    #[arg(long, env = "RINGRIFT_CLUSTER", value_name = "NAME", global = true)]
    pub(crate) cluster: Option<String>,
    /// The cluster's secret, or a token. Prefer --token-file: other users of this machine can see this flag.
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN", hide_env_values = true, global = true)]
    pub(crate) token: Option<String>,
    /// File with the cluster's secret or a token [default: the stored token, else the file that an agent of this user made].
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE", global = true)]
    pub(crate) token_file: Option<PathBuf>,
    /// PEM file with the authority of a reverse proxy at an https:// address [default: the public authorities].
    #[arg(long, env = "RINGRIFT_CA_FILE", value_name = "PATH", global = true)]
    pub(crate) ca_file: Option<PathBuf>,
    /// HTTP proxy for all requests, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`.
    #[arg(long, env = "RINGRIFT_PROXY", value_name = "URL", hide_env_values = true, global = true)]
    pub(crate) proxy: Option<String>,
    /// How long a command that waits for a run or for events goes on without a reply, such as `30m`, or `never` to give up
    /// [default: never on a terminal, else after a minute or more].
    #[arg(long, env = "RINGRIFT_RECONNECT_TIMEOUT", value_name = "TIME", value_parser = crate::output::outage::parse_timeout, global = true)]
    pub(crate) reconnect_timeout: Option<Duration>,
    /// The authority of the stored cluster.
    #[arg(skip)]
    stored_ca: Option<String>,
    #[arg(long, env = "HTTPS_PROXY", hide = true, global = true)]
    https_proxy: Option<OsString>,
    #[arg(long, env = "https_proxy", hide = true, global = true)]
    lowercase_https_proxy: Option<OsString>,
    #[arg(long, env = "XDG_CONFIG_HOME", hide = true, global = true)]
    xdg_config_home: Option<OsString>,
    #[arg(long, env = "XDG_STATE_HOME", hide = true, global = true)]
    pub(crate) xdg_state_home: Option<OsString>,
    #[arg(long, env = "HOME", hide = true, global = true)]
    pub(crate) home: Option<OsString>,
}

impl Connection {
    /// Variables may have been set for another cluster than the one that the command line names.
    pub(crate) fn prefer_flags(&mut self, given: &ArgMatches) {
        let is_flag = |id| given.value_source(id) == Some(ValueSource::CommandLine);
        if is_flag("cluster") && !is_flag("agents") {
            self.agents.clear();
        }
        let is_login = given.subcommand_name() == Some("login");
        if is_login || is_flag("cluster") || is_flag("token") || is_flag("token_file") {
            self.token.take_if(|_| !is_flag("token"));
            self.token_file.take_if(|_| !is_flag("token_file"));
        }
    }

    /// Fills in what the flags leave open: from a stored cluster, or else for the agent on this machine.
    pub(crate) fn complete(&mut self, needs_agent: bool) -> Result<(), Failure> {
        let has_token = self.token.is_some() || self.token_file.is_some();
        let is_complete = match self.cluster.as_deref() {
            Some(name) => name == LOCAL,
            None => has_token && !self.agents.is_empty(),
        };
        if needs_agent && !is_complete {
            // A pipe can be read only once.
            self.token = self.given_token()?;
            self.token_file = None;
            let stored = match self.config_directory() {
                Some(directory) => Clusters::read(&directory)?,
                None => Clusters::default(),
            };
            if let Some(cluster) = self.choose(&stored)? {
                self.adopt(cluster)?;
            }
        }
        if self.agents.is_empty() {
            self.agents = vec![DEFAULT_AGENT.to_owned()];
        }
        Ok(())
    }

    fn choose<'a>(&self, stored: &'a Clusters) -> Result<Option<&'a StoredCluster>, Failure> {
        if let Some(name) = &self.cluster {
            let cluster = stored.named(name)?;
            if self.token.as_deref().is_some_and(|token| !is_same_cluster(token, &cluster.token)) {
                return Err(Failure::usage(format!(
                    "the given token is not one of the cluster {name}; leave it out to use the stored one, or log in again"
                )));
            }
            return Ok(Some(cluster));
        }
        let current = stored.current.as_deref().map(|name| stored.named(name)).transpose()?;
        if self.agents.is_empty() {
            // A script that gives the secret of the agent on this machine still means that agent.
            return Ok(current.filter(|cluster| {
                self.token.as_deref().is_none_or(|token| is_same_cluster(token, &cluster.token))
            }));
        }
        let mut all = current.into_iter().chain(stored.clusters.values());
        Ok(all.find(|cluster| self.agents.iter().all(|address| cluster.has(address))))
    }

    fn adopt(&mut self, cluster: &StoredCluster) -> Result<(), Failure> {
        if self.agents.is_empty() {
            self.agents.clone_from(&cluster.agents);
        }
        if self.token.is_none() {
            // At HOST:PORT, only an agent of the token's cluster gets a request.
            let is_unknown_url =
                |address: &&String| address.contains("://") && !cluster.has(address);
            if let Some(url) = self.agents.iter().find(is_unknown_url) {
                return Err(Failure::usage(format!(
                    "the stored token is not sent to {url}; give HOST:PORT, or log in there"
                )));
            }
            self.token = Some(cluster.token.clone());
        }
        self.proxy = self.proxy.take().or_else(|| cluster.proxy.clone());
        self.stored_ca.clone_from(&cluster.ca);
        self.leave_this_machine();
        Ok(())
    }

    /// The secret and the peers of an agent on this machine belong to another cluster.
    pub(crate) fn leave_this_machine(&mut self) {
        self.home = None;
        self.xdg_state_home = None;
        self.xdg_config_home = None;
    }

    fn config_directory(&self) -> Option<PathBuf> {
        clusters::directory(self.xdg_config_home.as_deref(), self.home.as_deref())
    }

    pub(crate) fn required_config_directory(&self) -> Result<PathBuf, Failure> {
        let problem = "clusters are stored below XDG_CONFIG_HOME or HOME, and neither is set";
        self.config_directory().ok_or_else(|| Failure::usage(problem.to_owned()))
    }

    /// The secret or token of the flags.
    pub(crate) fn given_token(&self) -> Result<Option<String>, Failure> {
        match (&self.token, &self.token_file) {
            (None, Some(path)) => read(path).map(Some).map_err(|error| unreadable(path, &error)),
            (token, None) => Ok(token.clone()),
            (Some(_), Some(_)) => Err(Failure::usage(
                "--token cannot be used with --token-file, and neither can their variables"
                    .to_owned(),
            )),
        }
    }

    pub(crate) fn network(&self) -> Result<Network, Failure> {
        let proxy = self.proxy.as_deref().map(str::parse).transpose();
        let proxy = proxy.map_err(|rule| Failure::usage(format!("--proxy {rule}")))?;
        let authorities = match &self.ca_file {
            Some(path) => Some(read_authorities(path)?),
            None => self.stored_ca.clone(),
        };
        Ok(Network { proxy, authorities })
    }

    /// Whether other programs here use a proxy that this one does not.
    pub(crate) fn ignores_proxy(&self) -> bool {
        self.proxy.is_none() && (self.https_proxy.is_some() || self.lowercase_https_proxy.is_some())
    }
}

fn is_same_cluster(one: &str, other: &str) -> bool {
    let pins = |token| Some(Trust::new(Secrets::parse(token).ok()?, &[]).ok()?.pins());
    let others = pins(other).unwrap_or_default();
    pins(one).unwrap_or_default().iter().any(|pin| others.contains(pin))
}

fn read_authorities(path: &Path) -> Result<String, Failure> {
    let refuse = |problem: &str| Failure::usage(format!("--ca-file {} {problem}", path.display()));
    let text = crate::input::text::read(path, AUTHORITIES_BYTES_MAX);
    let text = text.map_err(|error| refuse(&format!("cannot be read: {error}")))?;
    certificates_in(&text).map_err(refuse)?;
    Ok(text)
}

/// A client of the agents that the flags name.
pub(crate) fn open(connection: &Connection) -> Result<Client, Failure> {
    let known = peers(connection);
    let token = secret(connection)?;
    if let Some(Err(error)) = token.as_deref().map(Secrets::parse) {
        return Err(Failure::usage(format!("the cluster's secret cannot be used: it {error}")));
    }
    let mut agents = connection.agents.clone();
    // An agent of another cluster must not reply for those that the flags name.
    if agents == [DEFAULT_AGENT] || agents.iter().all(|agent| known.contains(agent)) {
        let others = known.into_iter().filter(|address| !connection.agents.contains(address));
        agents.extend(others.take(PEERS_MAX));
    }
    Ok(Client::over(&connection.network()?, &agents, token, CALL_TIMEOUT)?)
}

/// Waits until an agent listens at the default address, if no other one is known. It has written its secret before that.
pub(crate) async fn await_start(connection: &Connection) {
    if connection.agents != [DEFAULT_AGENT] || !peers(connection).is_empty() {
        return;
    }
    for _ in 0..LOOKS_MAX {
        if TcpStream::connect(DEFAULT_AGENT).await.is_ok() {
            return;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
}

/// The agents in the cluster of the first agent that this user started, as that agent knew them.
fn peers(connection: &Connection) -> Vec<String> {
    let Some(directory) = directory(connection) else { return Vec::new() };
    let text = read(&directory.join(PEERS_FILE)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// The data directory of the first agent that this user started.
fn directory(connection: &Connection) -> Option<PathBuf> {
    default_directory(connection.xdg_state_home.clone(), connection.home.clone())
}

/// The secret from the flags, else the one that the first agent of this user made. `None` if there is
/// neither, since some views need no secret.
fn secret(connection: &Connection) -> Result<Option<String>, Failure> {
    if let Some(token) = connection.given_token()? {
        return Ok(Some(token));
    }
    let Some(directory) = directory(connection) else { return Ok(None) };
    let path = directory.join(TOKEN_FILE);
    match read(&path) {
        Ok(token) => Ok(Some(token)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unreadable(&path, &error)),
    }
}

fn read(path: &Path) -> io::Result<String> {
    std::fs::read_to_string(path)
}

fn unreadable(path: &Path, error: &io::Error) -> Failure {
    Failure::usage(format!("cannot read the token file {}: {error}", path.display()))
}
