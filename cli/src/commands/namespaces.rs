//! `ringrift namespaces`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::namespace::{DeletedNamespace, Namespaces};

use crate::output::{self, Failure};

/// Decide about the data of deleted namespaces.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum NamespacesCommand {
    /// Give the data of deleted namespaces to those that have their names now.
    HandOver(Deleted),
    /// Delete the runs, Trainings, uploads and ratings of deleted namespaces.
    Purge(Deleted),
}

/// Deleted namespaces.
#[derive(Debug, clap::Args)]
pub(crate) struct Deleted {
    /// Their ids, such as lab:5b1c09ae.
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
}

pub(crate) async fn run(
    client: &Client,
    command: Option<NamespacesCommand>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let mut all: Namespaces = client.get("/namespaces").await?;
    let Some(command) = command else { return output::print(json, &all, print) };
    let (NamespacesCommand::HandOver(Deleted { ids }) | NamespacesCommand::Purge(Deleted { ids })) =
        &command;
    if let Some(unknown) =
        ids.iter().find(|id| all.deleted.iter().all(|deleted| deleted.id != **id))
    {
        return Err(Failure::usage(format!(
            "{unknown} is no deleted namespace with data; `ringrift namespaces` lists their ids"
        )));
    }
    for id in ids {
        let name = id.split(':').next().unwrap_or_default();
        let outcome = match command {
            NamespacesCommand::HandOver(_) => {
                all = client.post(&format!("/namespaces/{id}/hand_over"), &()).await?;
                let is_left = all.deleted.iter().any(|deleted| deleted.id == *id);
                let rest =
                    ", except the ratings of games for which it has its own; `purge` deletes those";
                format!(
                    "the data of {id} belongs to the namespace {name}{}",
                    if is_left { rest } else { "" }
                )
            }
            NamespacesCommand::Purge(_) => {
                all = client.delete(&format!("/namespaces/{id}"), &()).await?;
                format!(
                    "{id} is purged; its blobs are deleted within 15 minutes, unless others need them"
                )
            }
        };
        if !json {
            output::line(&outcome);
        }
    }
    output::print(json, &all, |_| ())
}

fn print(Namespaces { current, deleted }: &Namespaces) {
    let mut table = output::table(&["namespace", "uid"]);
    for (name, uid) in current {
        table.add_row([name, uid]);
    }
    output::print_table(&table);
    if deleted.is_empty() {
        return;
    }
    let mut table = output::table(&["deleted", "since", "runs", "uploads", "bytes"]);
    for DeletedNamespace { id, deleted_at, runs, uploads, upload_bytes } in deleted {
        let counts = [runs, uploads, upload_bytes].map(ToString::to_string);
        table.add_row([id.clone(), output::moment(*deleted_at)].into_iter().chain(counts));
    }
    output::line("");
    output::print_table(&table);
}
