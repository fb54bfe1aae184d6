//! Flags of `ringrift token` and `ringrift ca`.

use std::time::Duration;

use clap::{Args as ClapArgs, Subcommand};

use super::NodeName;

/// Make, list and revoke tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum Token {
    /// Make a token and print it. Its holder uses it in place of the cluster's secret.
    Create(NewToken),
    /// List the valid tokens.
    Ls,
    /// End a token.
    Revoke {
        /// Its name.
        name: String,
    },
}

/// Example: `ringrift token create anna --role submit --queue vision > anna.token`.
#[derive(Debug, ClapArgs)]
pub(crate) struct NewToken {
    /// The name by which runs and events show its holder.
    pub(crate) name: String,
    /// read: see runs and output. submit: read, and submit and cancel work. work: claim items. operate: all commands.
    #[arg(long, value_parser = ["read", "submit", "work", "operate"])]
    pub(crate) role: String,
    /// The only queue that it may use; for the roles read and submit [default: all].
    #[arg(long)]
    pub(crate) queue: Option<String>,
    /// The time for which it is valid, such as `30d` [default: until it is revoked].
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) ttl: Option<Duration>,
}

/// Let nodes join without the cluster's secret, and shut them out.
#[derive(Debug, Subcommand)]
pub(crate) enum Authority {
    /// List the nodes that have an identity, and show the generation of the gossip key.
    Ls,
    /// Print the certificate of the cluster's authority, for `curl --cacert`.
    Certificate,
    /// Print a token with which one agent joins: `ringrift-agent --join HOST:PORT --join-token TOKEN`.
    Invite {
        /// The time within which the agent must join.
        #[arg(long, default_value = "1h", value_parser = humantime::parse_duration)]
        ttl: Duration,
    },
    /// End the identity of a node, and replace the gossip key.
    Revoke(NodeName),
    /// Replace the gossip key.
    Rotate,
}
