//! `--again`: a run replaces the ended one with its id, and a refusal leaves that one as it is.

use ringrift_client::{Client, ClientError};
use ringrift_wire::problem::Code;
use ringrift_wire::run::{IF_PROMOTED, Phase, Submit, SubmitOutcome, Submitted};
use ringrift_wire::tenancy::Queues;

use super::fresh_id;
use crate::commands::forget::forget;
use crate::output::{self, Failure};

/// Returns `None` if there is no run to replace and the new one is yet to be submitted.
pub(super) async fn replace(
    client: &Client,
    submit: &Submit,
) -> Result<Option<Submitted>, Failure> {
    let run_id = &submit.run_id;
    match client.replace(submit).await {
        // A run that was deleted for its age may still block the id.
        Err(error) if has_code(&error, &[Code::RunUnknown]) => {}
        // Below format 12, the replacement takes two requests.
        Err(error) if has_code(&error, &[Code::NotFound, Code::Unsupported]) => {
            if let Some(submitted) = submit_if_free(client, submit).await? {
                return Ok(Some(submitted));
            }
            check_queue(client, &submit.queue).await?;
            check_awaited(client, submit).await?;
            check_data(client, submit).await?;
        }
        replaced => return Ok(Some(replaced?)),
    }
    match forget(client, run_id).await {
        Ok(_) => {}
        Err(error) if has_code(&error, &[Code::RunUnknown]) => return Ok(None),
        Err(error) => return Err(error.into()),
    }
    let submitted = client.submit(submit).await;
    if submitted.is_err() {
        output::note(&format!("the earlier run {run_id} is deleted"));
    }
    Ok(Some(submitted?))
}

fn has_code(error: &ClientError, codes: &[Code]) -> bool {
    error.problem().is_some_and(|problem| codes.contains(&problem.code))
}

/// Returns `None` if the id is taken. The leader finds that out only after it has checked the spec, the caller's rights and its
/// own load.
async fn submit_if_free(
    client: &Client,
    submit: &Submit,
) -> Result<Option<Submitted>, ClientError> {
    match client.submit(submit).await {
        Ok(submitted) if submitted.status == SubmitOutcome::Accepted => Ok(Some(submitted)),
        Err(error) if !has_code(&error, &[Code::RunConflict, Code::RunEnded]) => Err(error),
        Ok(_) | Err(_) => Ok(None),
    }
}

async fn check_queue(client: &Client, name: &str) -> Result<(), Failure> {
    let Queues { queues } = client.get::<Queues>("/queues").await?;
    if queues.iter().any(|queue| queue.name == name) {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "queue {name} is not known; create it first: ringrift queues set {name}"
    )))
}

async fn check_awaited(client: &Client, submit: &Submit) -> Result<(), Failure> {
    for word in &submit.after {
        let id = word.strip_suffix(IF_PROMOTED).unwrap_or(word);
        if id == submit.run_id {
            return Err(Failure::failed(format!(
                "--after must not name {id}, which this run replaces"
            )));
        }
        let phase = client.run(id).await?.phase;
        if !matches!(phase, Phase::Active | Phase::Succeeded) {
            return Err(Failure::failed(format!(
                "--after must name runs that can end well, but {id} has ended as {phase}"
            )));
        }
    }
    Ok(())
}

/// The leader checks a run's blobs before its queue, so a run for a queue that does not exist tests them and starts no task. A
/// token of one queue may neither do this nor see the blobs of others, so its blobs stay unchecked.
async fn check_data(client: &Client, submit: &Submit) -> Result<(), ClientError> {
    let unused = fresh_id("check");
    let trial = Submit { run_id: unused.clone(), queue: unused, ..submit.clone() };
    match client.submit(&trial).await {
        Err(error) if !has_code(&error, &[Code::QueueUnknown, Code::Forbidden]) => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}
