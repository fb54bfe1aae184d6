//! `ringrift token` and `ringrift ca`.

mod invitation;

use std::process::ExitCode;
use std::time::Duration;

use invitation::{InvitationFlags, create};
use ringrift_client::Client;
use ringrift_wire::access::{AuthorityStatus, NewToken, TokenRole, Tokens};

use crate::connection::Connection;
use crate::input::names::NodeName;
use crate::output::{self, Failure};

/// Make, list and revoke tokens.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Token {
    /// Create an API token, and print it with the line that logs a laptop in. Its holder needs no secret.
    Create(NewTokenFlags),
    /// List the valid tokens.
    Ls,
    /// Revoke an API token or a join token.
    Revoke {
        /// Name of the token.
        name: String,
    },
}

/// Example: `ringrift token create anna --role submit --queue vision > anna.token`.
#[derive(Debug, clap::Args)]
pub(crate) struct NewTokenFlags {
    /// The name by which runs and events show its holder.
    pub(crate) name: String,
    /// read: see runs and output. submit: read, and submit and cancel work. work: claim items. operate: all commands.
    #[arg(long, value_parser = ["read", "submit", "work", "operate"])]
    pub(crate) role: String,
    /// The only queue that it may use; for the roles read and submit [default: all].
    #[arg(long)]
    pub(crate) queue: Option<String>,
    /// Lifetime of the token, such as `30d` [default: until it is revoked].
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) ttl: Option<Duration>,
    #[command(flatten)]
    invitation: InvitationFlags,
}

/// Let nodes join without the cluster's secret, and shut them out.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Authority {
    /// List the nodes that have an identity, and show the generation of the gossip key.
    Ls,
    /// Print the cluster's CA certificate, for `curl --cacert`.
    Certificate,
    /// Create a join token, and print it with the line that adds a machine. That needs only a shell and curl.
    Invite {
        /// Let any number of agents join with it, such as all machines of one template.
        #[arg(long)]
        reusable: bool,
        /// Its name, for `ringrift token revoke` [default: join- and random digits].
        #[arg(long)]
        name: Option<String>,
        /// Lifetime of the join token [default: 1h; with --reusable, until it is revoked].
        #[arg(long, value_parser = humantime::parse_duration)]
        ttl: Option<Duration>,
        #[command(flatten)]
        invitation: InvitationFlags,
    },
    /// Revoke a node's identity and rotate the gossip key.
    Revoke(NodeName),
    /// Rotate the gossip key.
    Rotate,
}

pub(crate) async fn token(
    client: &Client,
    connection: &Connection,
    command: Token,
    json: bool,
) -> Result<ExitCode, Failure> {
    let tokens: Tokens = match command {
        Token::Create(NewTokenFlags { name, role, queue, ttl, invitation }) => {
            let ttl_seconds = ttl.map(|ttl| ttl.as_secs_f64());
            let in_queue = queue
                .as_ref()
                .map(|queue| format!(" Each submission needs --queue {queue}."))
                .unwrap_or_default();
            let role = role.into();
            let warning = if role == TokenRole::Submit {
                " Its tasks can read the cluster's secret, unless the agents run with --task-user."
            } else {
                ""
            };
            let usage = format!(
                "Its holder gives it with --token-file, or as `Authorization: Bearer`.{in_queue}{warning}"
            );
            let wanted = NewToken { name: Some(name), role, queue, ttl_seconds, reusable: false };
            create(client, connection, &wanted, invitation, &usage, json).await?;
            return Ok(ExitCode::SUCCESS);
        }
        Token::Ls => client.get("/tokens").await?,
        Token::Revoke { name } => {
            let left = client.delete(&format!("/tokens/{name}"), &()).await?;
            output::note(&format!("the token {name} is revoked"));
            left
        }
    };
    if json {
        return output::json(&tokens).map(|()| ExitCode::SUCCESS);
    }
    let mut table = output::table(&["token", "role", "queue", "ends"]);
    for token in tokens.tokens {
        let role = if token.reusable {
            format!("{} (reusable)", token.role)
        } else if token.used {
            format!("{} (used)", token.role)
        } else {
            token.role.to_string()
        };
        let ends = token.expires_at.map_or_else(|| "never".to_owned(), output::moment);
        table.add_row([token.name, role, token.queue.unwrap_or_else(|| "all".to_owned()), ends]);
    }
    output::print_table(&table);
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn authority(
    client: &Client,
    connection: &Connection,
    command: Authority,
    json: bool,
) -> Result<ExitCode, Failure> {
    let wants_certificate = matches!(command, Authority::Certificate);
    let status: AuthorityStatus = match command {
        Authority::Invite { reusable, name, ttl, invitation } => {
            let wanted = NewToken {
                name,
                role: TokenRole::Join,
                queue: None,
                ttl_seconds: ttl.map(|ttl| ttl.as_secs_f64()),
                reusable,
            };
            let usage = if reusable {
                "It admits any number of machines, until `ringrift token revoke`."
            } else {
                "It admits one machine."
            };
            create(client, connection, &wanted, invitation, usage, json).await?;
            return Ok(ExitCode::SUCCESS);
        }
        Authority::Ls | Authority::Certificate => client.get("/ca").await?,
        Authority::Revoke(node) => {
            client.delete(&format!("/ca/identities/{}", node.node_id), &()).await?
        }
        Authority::Rotate => client.post("/ca/rotate", &()).await?,
    };
    if json {
        return output::json(&status).map(|()| ExitCode::SUCCESS);
    }
    if wants_certificate {
        output::line(status.certificates.trim_end());
        return Ok(ExitCode::SUCCESS);
    }
    let rotating =
        if status.rotating { "; a new key replaces it within three minutes" } else { "" };
    output::line(&format!("gossip key: generation {}{rotating}", status.gossip_generation));
    let mut table = output::table(&["node", "identity", "certificate ends"]);
    for identity in status.identities {
        let state = if identity.revoked { "revoked" } else { "valid" };
        table.add_row([identity.node_id, state.to_owned(), output::moment(identity.expires_at)]);
    }
    output::print_table(&table);
    Ok(ExitCode::SUCCESS)
}
