//! The client that all commands share.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_client::Client;
use ringrift_trust::Secrets;
use ringrift_trust::secret::{PEERS_FILE, TOKEN_FILE, default_directory};
use tokio::net::TcpStream;

use crate::output::Failure;

/// Longer than a leader election, so that one command outlives one.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(15);
/// Tries of a request through a forwarded port, which closes for a moment with each voter that restarts.
pub(crate) const TUNNEL_ROUNDS: usize = 30;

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
    /// knows of the same cluster are asked.
    #[arg(
        long = "agent",
        env = "RINGRIFT_AGENTS",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        default_value = DEFAULT_AGENT,
        global = true
    )]
    pub(crate) agents: Vec<String>,
    /// The cluster's secret, or a token. Prefer --token-file: other users of this machine can see this flag.
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN", hide_env_values = true, global = true)]
    pub(crate) token: Option<String>,
    /// File with the cluster's secret or a token [default: the file that an agent of this user made, if there is one].
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE", conflicts_with = "token", global = true)]
    pub(crate) token_file: Option<PathBuf>,
    #[arg(long, env = "XDG_STATE_HOME", hide = true, global = true)]
    pub(crate) xdg_state_home: Option<OsString>,
    #[arg(long, env = "HOME", hide = true, global = true)]
    pub(crate) home: Option<OsString>,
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
    Ok(Client::new(&agents, token, CALL_TIMEOUT)?)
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
    if let Some(token) = &connection.token {
        return Ok(Some(token.clone()));
    }
    if let Some(path) = &connection.token_file {
        return read(path).map(Some).map_err(|error| unreadable(path, &error));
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
