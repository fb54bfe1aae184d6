//! `ringrift get --provenance`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::provenance::{Labelled, Provenance};
use ringrift_wire::task::TaskPage;

use crate::output::{self, Failure};
use crate::staleness;
use crate::url::in_path;

pub(crate) async fn run(client: &Client, id: &str, json: bool) -> Result<ExitCode, Failure> {
    let (run_id, index) = id.split_once('/').map_or((id, None), |(run, index)| (run, Some(index)));
    let mut record = staleness::provenance(client, run_id).await?;
    if let Some(index) = index {
        narrow_to_task(client, &mut record, index).await?;
    }
    if json {
        return output::json(&record).map(|()| ExitCode::SUCCESS);
    }
    let status = client.run(run_id).await?;
    let head = [
        ("run", Some(id.to_owned())),
        ("command", status.command),
        ("directory", status.cwd),
        ("setup", status.setup),
    ];
    print(head.into_iter().filter_map(|(title, value)| Some((title, value?))));
    print(
        status
            .builds
            .iter()
            .flat_map(|builds| &builds.contestants)
            .flat_map(|contestant| &contestant.files)
            .map(|file| ("file", file.to_string())),
    );
    print(record.code.iter().flat_map(|code| code.facts()));
    for nodes in &record.environments {
        output::line("");
        print([("nodes", nodes.nodes_in_words())]);
        if record.code.len() > 1
            && let Some(snapshot) = nodes.snapshot
        {
            print([("snapshot", snapshot.to_string())]);
        }
        print(nodes.facts());
        print(std::iter::once("packages").chain(std::iter::repeat("")).zip(nodes.requirements()));
    }
    if record.environments.is_empty() {
        output::note(
            "no node has reported its environment; a node does that before its first task",
        );
    }
    status.warnings.iter().for_each(|warning| output::note(&format!("{run_id}: {warning}")));
    Ok(ExitCode::SUCCESS)
}

async fn narrow_to_task(
    client: &Client,
    record: &mut Provenance,
    index: &str,
) -> Result<(), Failure> {
    let Provenance { run_id, code, environments, spec: _ } = record;
    let mut page: TaskPage =
        client.get(&format!("/runs/{run_id}/tasks?limit=1&offset={}", in_path(index))).await?;
    let task = page
        .tasks
        .pop()
        .ok_or_else(|| Failure::failed(format!("run {run_id} has no task {index}")))?;
    code.retain(|it| task.upload.as_ref().is_none_or(|own| *own == it.snapshot.to_string()));
    environments.retain_mut(|it| {
        it.nodes.retain(|node| Some(node) == task.node_id.as_ref());
        !it.nodes.is_empty() && it.snapshot.is_none_or(|id| code.iter().any(|it| it.snapshot == id))
    });
    Ok(())
}

fn print(facts: impl IntoIterator<Item = Labelled>) {
    facts.into_iter().for_each(|(title, value)| output::line(&format!("{title:<10} {value}")));
}
