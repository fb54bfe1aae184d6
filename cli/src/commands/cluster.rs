//! `ringrift cluster ...`: members of the log, and backups.

mod backup;

use std::path::PathBuf;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::status::{
    AddMember, AddedMember, ClusterMembers, Part, Removed, Snapshotted, Transfer, Transferred,
};
use serde::Serialize;

use crate::input::names::NodeName;
use crate::output::{self, Failure};

/// Show and change the members of the log; take backups.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Cluster {
    /// List voters and learners with their lag and last contact, and the leader's plan for them.
    Members,
    /// Add an agent: as a voter if there are too few, else as a learner.
    Add(NodeName),
    /// Remove an agent permanently. It can only return with an empty data directory.
    #[command(visible_alias = "rm")]
    Remove(Remove),
    /// Move leadership to a voter.
    Transfer(NodeName),
    /// Write a snapshot on the agent that gets this request, and delete the older log.
    Snapshot,
    /// Write a consistent backup of the whole cluster into a file, or to the object store.
    ///
    /// `ringrift-agent restore --from FILE --data-dir DIR` starts a new cluster from it.
    Backup(Backup),
}

/// Remove an agent for good.
#[derive(Debug, clap::Args)]
pub(crate) struct Remove {
    /// The agent's name.
    pub(crate) node_id: String,
    /// Remove it even if too few of the remaining voters are healthy. No change is committed until enough
    /// of them are.
    #[arg(long)]
    pub(crate) force: bool,
}

/// Write a consistent backup of the whole cluster into a file.
#[derive(Debug, clap::Args)]
pub(crate) struct Backup {
    /// The file; it must not exist yet.
    #[arg(required_unless_present = "store")]
    pub(crate) file: Option<PathBuf>,
    /// The blobs in the file. Essential are named blobs, champions, recent models, checkpoints, the games of pairs, and the blobs of unfinished runs.
    #[arg(long, value_name = "WHICH", default_value = "essential", value_parser = ["essential", "all", "none"])]
    pub(crate) blobs: String,
    /// Back up to the agents' object store, with all blobs, and wait until that is complete.
    #[arg(long, conflicts_with_all = ["file", "blobs"])]
    pub(crate) store: bool,
}

pub(crate) async fn run(
    client: &Client,
    command: Cluster,
    json: bool,
) -> Result<ExitCode, Failure> {
    match command {
        Cluster::Members => members(client, json).await?,
        Cluster::Add(node) => {
            let body = AddMember { node_id: node.node_id };
            let added: AddedMember = client.post("/cluster/members", &body).await?;
            let text = match &added.part {
                Part::Client => {
                    "remains a client, because there are enough voters and learners".to_owned()
                }
                part @ (Part::Leader | Part::Voter | Part::Learner | Part::Unknown(_)) => {
                    format!("is a {part}")
                }
            };
            say(&added, &format!("{} {text}", added.node_id), json)?;
        }
        Cluster::Remove(Remove { node_id, force }) => {
            let query = if force { "?force=true" } else { "" };
            let path = format!("/cluster/members/{node_id}{query}");
            let removed: Removed = client.delete(&path, &serde_json::json!({})).await?;
            let voters = removed.voters.join(", ");
            say(&removed, &format!("{} is removed; voters: {voters}", removed.node_id), json)?;
        }
        Cluster::Transfer(node) => {
            let body = Transfer { to: node.node_id };
            let moved: Transferred = client.post("/cluster/transfer", &body).await?;
            say(&moved, &format!("{} is the leader now", moved.leader_id), json)?;
        }
        Cluster::Snapshot => {
            let body = serde_json::json!({});
            let written: Snapshotted = client.post("/cluster/snapshot", &body).await?;
            let Snapshotted { node_id, index } = &written;
            say(&written, &format!("{node_id} has a snapshot up to index {index}"), json)?;
        }
        Cluster::Backup(Backup { file: Some(file), blobs, store: false }) => {
            backup::to_file(client, &file, &blobs, json).await?
        }
        Cluster::Backup(_) => backup::to_store(client, json).await?,
    }
    Ok(ExitCode::SUCCESS)
}

fn say<T: Serialize>(value: &T, text: &str, json: bool) -> Result<(), Failure> {
    if json {
        return output::json(value);
    }
    output::line(text);
    Ok(())
}

async fn members(client: &Client, json: bool) -> Result<(), Failure> {
    let seen: ClusterMembers = client.get("/cluster/members").await?;
    if json {
        return output::json(&seen);
    }
    let ago = |seconds: Option<f64>| {
        seconds.map_or_else(|| "never".to_owned(), |it| format!("{} ago", output::age(it)))
    };
    output::line(&format!(
        "cluster {}, led by {} in term {}, log up to {}",
        seen.cluster_id, seen.leader_id, seen.term, seen.last_log_index
    ));
    let voters = seen.members.iter().filter(|member| member.part != Part::Learner).count();
    output::line(&format!(
        "{voters} of {} voters, last change {}; {}",
        seen.voters_wanted,
        ago(seen.last_change_seconds),
        seen.voters_outlook
    ));
    if voters == 1 && seen.voters_wanted > 1 && seen.members.len() == 2 {
        output::line(
            "the learner votes once a third agent can, since two voters stop if either fails",
        );
    } else if voters == 2 {
        output::line("with two voters the queue stops if either fails; start a third agent");
    }
    let header =
        ["agent", "part", "state", "zone", "behind", "last contact", "raft id", "raft", "http"];
    let mut table = output::table(&header);
    for member in &seen.members {
        let contact = member.last_contact_seconds;
        table.add_row([
            member.node_id.clone(),
            member.part.to_string(),
            member.state.to_string(),
            member.zone.clone().unwrap_or_else(|| "-".to_owned()),
            member.behind.map_or_else(|| "-".to_owned(), |behind| behind.to_string()),
            contact.map_or_else(|| "-".to_owned(), |seconds| format!("{seconds:.1}s")),
            member.raft_id.clone(),
            member.raft_address.clone(),
            member.http_address.clone(),
        ]);
    }
    output::print_table(&table);
    Ok(())
}
