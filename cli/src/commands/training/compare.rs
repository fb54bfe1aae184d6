//! `ringrift training compare`: the champions that two Trainings had at the same cost play a fixed number of pairs.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::run::{Phase, Submitted};
use ringrift_wire::training::{GenerationStatus, TrainingMatch, TrainingStatus};
use serde_json::json;

use super::status;
use crate::commands::training::Cost;
use crate::commands::{submit, wait};
use crate::output::{self, Failure, crosstable, watch};

/// The settled generations, each with the cost of the Training up to it.
fn costs(training: &TrainingStatus, at: Cost) -> impl Iterator<Item = (f64, &GenerationStatus)> {
    let settled =
        training.generations.iter().filter(|it| it.generation <= training.summary.settled);
    settled.scan(0.0, move |sum, it| {
        *sum += match at {
            Cost::Seconds => it.task_seconds,
            Cost::Games => it.games as f64,
        };
        Some((*sum, it))
    })
}

pub(super) async fn run(
    client: &Client,
    first: RunId,
    second: RunId,
    at: Cost,
    pairs: u32,
    json: bool,
) -> Result<ExitCode, Failure> {
    let trainings =
        [status(client, &first, usize::MAX).await?, status(client, &second, usize::MAX).await?];
    let cost = trainings
        .iter()
        .map(|training| costs(training, at).last().map_or(0.0, |(cost, _)| cost))
        .fold(f64::MAX, f64::min);
    let [(own_cost, model), (other_cost, other_model)] = trainings.each_ref().map(|training| {
        let nearest = costs(training, at)
            .min_by(|one, other| (one.0 - cost).abs().total_cmp(&(other.0 - cost).abs()));
        let (cost, generation) =
            nearest.map_or((0.0, 0), |(cost, nearest)| (cost, nearest.generation));
        (
            cost,
            training
                .history
                .iter()
                .rfind(|reign| reign.after <= generation)
                .map_or(0, |reign| reign.model),
        )
    });
    let unit = match at {
        Cost::Seconds => "seconds of play and training",
        Cost::Games => "games",
    };
    output::note(&format!(
        "the champions were g{model} of {first} after {own_cost:.0} {unit}, and g{other_model} of {second} after {other_cost:.0}"
    ));
    if matches!(at, Cost::Seconds) {
        output::note("seconds also depend on the machines and their load");
    }
    let asked = TrainingMatch {
        run_id: submit::fresh_id("compare"),
        model,
        other: second.to_string(),
        other_model,
        pairs,
    };
    let Submitted { run_id, .. } =
        client.post(&format!("/trainings/{first}/match"), &asked).await?;
    let run = watch::to_the_end(client, &run_id, json).await?;
    let result = if run.phase == Phase::Succeeded { run.matchups.first() } else { None };
    let Some(result) = result else {
        return wait::run(client, &run_id, json).await;
    };
    let stronger = match (result.elo_lower, result.elo_upper) {
        (Some(lower), _) if lower > 0.0 => Some(&first),
        (_, Some(upper)) if upper < 0.0 => Some(&second),
        _ => None,
    };
    if json {
        output::json(
            &json!({ "costs": [own_cost, other_cost], "models": [model, other_model], "stronger": stronger, "run": run }),
        )?;
        return Ok(ExitCode::SUCCESS);
    }
    crosstable::show(client, &run).await;
    output::line(&match stronger {
        Some(id) => format!(
            "verdict: the model of {id} is stronger (95 %). Two seeds of one spec can differ too, so compare those before you credit a setting"
        ),
        None => format!("verdict: {pairs} pairs show no difference between the two models"),
    });
    Ok(ExitCode::SUCCESS)
}
