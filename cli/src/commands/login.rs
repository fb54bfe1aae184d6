//! `ringrift login`, `ringrift logout` and `ringrift clusters`.

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;

use ringrift_client::{Client, ClientError};
use ringrift_trust::Secrets;
use ringrift_wire::problem::Code;
use ringrift_wire::status::ClusterMembers;
use serde::Serialize;
use serde::de::IgnoredAny;

use crate::clusters::{Clusters, LOCAL, StoredCluster, normalized};
use crate::connection::{CALL_TIMEOUT, Connection, DEFAULT_AGENT};
use crate::output::{self, Failure};

/// The commands that change the stored clusters, and use none of them.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Logins {
    /// Store a cluster's addresses and a token, and make it the current cluster.
    ///
    /// The token comes from --token or --token-file, or else from standard input, and never from a variable.
    /// --ca-file and --proxy are stored too.
    Login(LoginFlags),
    /// Forget a stored cluster and its token.
    Logout {
        /// Its name [default: the current cluster].
        name: Option<String>,
    },
    /// List the stored clusters, and choose the current one.
    Clusters {
        #[command(subcommand)]
        command: Option<ClustersCommand>,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct LoginFlags {
    /// Addresses of agents as HOST:PORT, or the https:// URL of a reverse proxy.
    #[arg(required = true, value_name = "ADDRESS", value_delimiter = ',')]
    addresses: Vec<String>,
    /// The name under which the cluster is stored [default: the host of its first address].
    #[arg(long, value_parser = parse_name)]
    name: Option<String>,
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ClustersCommand {
    /// Make a stored cluster the current one.
    Use {
        /// Its name; `local` stands for the agent on this machine.
        name: String,
    },
}

/// A cluster with `--json`. It has no token.
#[derive(Serialize)]
struct Listed {
    name: String,
    agents: Vec<String>,
    current: bool,
}

fn parse_name(text: &str) -> Result<String, String> {
    let is_plain = |sign: char| sign.is_alphanumeric() || "-_.:".contains(sign);
    if text == LOCAL {
        Err(format!("{LOCAL} stands for the agent on this machine"))
    } else if text.is_empty() || !text.chars().all(is_plain) {
        Err("a name has letters, digits and the signs - _ . :".to_owned())
    } else {
        Ok(text.to_owned())
    }
}

pub(crate) async fn run(
    connection: &Connection,
    command: Logins,
    json: bool,
) -> Result<ExitCode, Failure> {
    match command {
        Logins::Login(flags) => login(connection, flags, json).await,
        Logins::Logout { name } => logout(connection, name),
        Logins::Clusters { command } => clusters(connection, command, json),
    }
}

async fn login(
    connection: &Connection,
    LoginFlags { addresses, name }: LoginFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let directory = connection.required_config_directory()?;
    let mut agents: Vec<String> = addresses.iter().map(|address| normalized(address)).collect();
    let hosts = agents.iter().map(|address| host_of(address)).collect::<Result<Vec<_>, _>>()?;
    let token = match connection.given_token()? {
        Some(token) => token,
        None => ask_for_token()?,
    };
    let secrets = Secrets::parse(&token);
    let token = secrets.map_err(|error| Failure::usage(format!("the token {error}")))?.lines();
    let network = connection.network()?;
    let client = Client::over(&network, &agents, Some(token.clone()), CALL_TIMEOUT)?;
    check_token(&client).await?;
    add_other_voters(&client, &mut agents).await?;
    let cluster =
        StoredCluster { agents, token, ca: network.authorities, proxy: connection.proxy.clone() };
    let listed = Clusters::change(&directory, |stored| {
        let name = name.unwrap_or_else(|| free_name(stored, &cluster, &hosts[0]));
        let listed = Listed { name: name.clone(), agents: cluster.agents.clone(), current: true };
        stored.current = Some(name.clone());
        stored.clusters.insert(name, cluster);
        Ok(listed)
    })?;
    if json {
        output::json(&listed)?;
    } else {
        output::line(&format!("logged in to {}, which is now the current cluster", listed.name));
    }
    warn_of_variables(connection);
    Ok(ExitCode::SUCCESS)
}

/// Refuses an address at which another server could get the token.
fn host_of(address: &str) -> Result<String, Failure> {
    let rest = address.strip_prefix("https://").unwrap_or(address);
    if rest.contains("://") {
        return Err(Failure::usage(format!(
            "{address} would get the token without TLS; give HOST:PORT, or an https:// URL"
        )));
    }
    let host = crate::url::host(rest);
    if host.is_empty() {
        return Err(Failure::usage(format!("{address:?} is neither HOST:PORT nor a URL")));
    }
    Ok(host.to_owned())
}

fn ask_for_token() -> Result<String, Failure> {
    if io::stdin().is_terminal() {
        output::note("paste a token of `ringrift token create`, and press Enter");
    }
    let mut token = String::new();
    let read = io::stdin().read_line(&mut token);
    read.map_err(|error| Failure::usage(format!("cannot read the token: {error}")))?;
    if token.trim().is_empty() {
        let text =
            "give a token of `ringrift token create` with --token-file, or on standard input";
        return Err(Failure::usage(text.to_owned()));
    }
    Ok(token)
}

/// Every role that can use this program may list the nodes.
async fn check_token(client: &Client) -> Result<(), Failure> {
    match client.get::<IgnoredAny>("/nodes").await {
        Err(ClientError::Refused(problem)) if problem.code == Code::Forbidden => {
            let text =
                "this token is for agents or workers; `ringrift token create` makes one for people";
            Err(Failure::failed(text.to_owned()))
        }
        outcome => Ok(outcome.map(drop)?),
    }
}

/// Where one advertised address works, the others will too, and the login outlasts that agent.
async fn add_other_voters(client: &Client, agents: &mut Vec<String>) -> Result<(), Failure> {
    let ClusterMembers { members, .. } = client.get("/cluster/members").await?;
    if members.iter().any(|member| agents.contains(&member.http_address)) {
        for member in members {
            if !agents.contains(&member.http_address) {
                agents.push(member.http_address);
            }
        }
    }
    Ok(())
}

/// A new login at a known address replaces the old one. Another cluster on the same host gets a number.
fn free_name(stored: &Clusters, new: &StoredCluster, host: &str) -> String {
    let same = stored.clusters.iter().find(|(_, known)| known.has(&new.agents[0]));
    if let Some((name, _)) = same {
        return name.clone();
    }
    let mut name = host.to_owned();
    let mut number = 1;
    while name == LOCAL || stored.clusters.contains_key(&name) {
        number += 1;
        name = format!("{host}-{number}");
    }
    name
}

fn warn_of_variables(connection: &Connection) {
    if !connection.agents.is_empty() || connection.cluster.is_some() {
        output::note(
            "RINGRIFT_AGENTS and RINGRIFT_CLUSTER win over the current cluster; unset them",
        );
    }
}

fn logout(connection: &Connection, name: Option<String>) -> Result<ExitCode, Failure> {
    let name = Clusters::change(&connection.required_config_directory()?, |stored| {
        let name = name.or_else(|| connection.cluster.clone()).or_else(|| stored.current.clone());
        let name = name.filter(|name| name != LOCAL).ok_or_else(|| {
            Failure::usage("name a stored cluster; `ringrift clusters` lists them".to_owned())
        })?;
        stored.named(&name)?;
        stored.clusters.remove(&name);
        stored.current.take_if(|current| *current == name);
        Ok(name)
    })?;
    output::note(&format!(
        "{name} is forgotten here; its token stays valid until `ringrift token revoke`"
    ));
    Ok(ExitCode::SUCCESS)
}

fn clusters(
    connection: &Connection,
    command: Option<ClustersCommand>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let directory = connection.required_config_directory()?;
    if let Some(ClustersCommand::Use { name }) = command {
        Clusters::change(&directory, |stored| {
            if name == LOCAL {
                stored.current = None;
            } else {
                stored.named(&name)?;
                stored.current = Some(name);
            }
            Ok(())
        })?;
        warn_of_variables(connection);
    }
    let Clusters { current, clusters } = Clusters::read(&directory)?;
    let current = current.unwrap_or_else(|| LOCAL.to_owned());
    let stored = clusters.into_iter().map(|(name, cluster)| (name, cluster.agents));
    let all = stored.chain([(LOCAL.to_owned(), vec![DEFAULT_AGENT.to_owned()])]);
    let listed: Vec<Listed> =
        all.map(|(name, agents)| Listed { current: name == current, name, agents }).collect();
    if json {
        output::json(&serde_json::json!({ "clusters": listed }))?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut table = output::table(&["cluster", "current", "addresses"]);
    for Listed { name, agents, current } in listed {
        let mark = if current { "*" } else { "" };
        table.add_row([name, mark.to_owned(), agents.join(", ")]);
    }
    output::print_table(&table);
    Ok(ExitCode::SUCCESS)
}
