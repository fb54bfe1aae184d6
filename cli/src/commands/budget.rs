//! `ringrift budget`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::run::{ChangeRun, Phase, RunStatus};
use ringrift_wire::usage::{Budget, UsageOfRun};

use crate::input::budget::limit;
use crate::output::{self, Failure, print};

/// Show or change the limits at which a run pauses.
#[derive(Debug, clap::Args)]
pub(crate) struct BudgetChange {
    /// Id of the run, the Training or the Optimization.
    run_id: String,
    /// GPU hours that its tasks may reserve, including those that they have used.
    #[arg(long, value_name = "HOURS", value_parser = limit)]
    gpu_hours: Option<f64>,
    /// The most that its tasks may cost, including their cost so far.
    #[arg(long, value_name = "AMOUNT", value_parser = limit)]
    cost: Option<f64>,
    /// Remove the limits that the other flags do not set.
    #[arg(long)]
    none: bool,
}

pub(crate) async fn run(
    client: &Client,
    BudgetChange { run_id, gpu_hours, cost, none }: BudgetChange,
    json: bool,
) -> Result<ExitCode, Failure> {
    let before = client.run(&run_id).await?;
    let flagged = Budget { gpu_hours, cost };
    if flagged == Budget::default() && !none {
        // A status has the use up to the last entry of the log only.
        let usage: UsageOfRun = client.get(&format!("/runs/{run_id}/usage")).await?;
        return print(json, &RunStatus { budget: usage.budget, ..before }, show);
    }
    let kept = before.budget.filter(|_| !none).map(|budget| budget.limits).unwrap_or_default();
    let after: RunStatus = client.put(&format!("/runs/{run_id}/budget"), &flagged.or(kept)).await?;
    if !before.is_exhausted() || after.is_exhausted() || after.phase != Phase::Active {
        return print(json, &after, show);
    }
    let change = ChangeRun { suspended: Some(false), ..ChangeRun::default() };
    let resumed = client.patch(&format!("/runs/{run_id}"), &change).await?;
    print(json, &resumed, |status| {
        show(status);
        output::line(&format!("{run_id} is resumed"));
    })
}

fn show(status: &RunStatus) {
    let run_id = &status.run_id;
    output::line(&match status.budget {
        None => format!("{run_id} has no budget"),
        Some(budget) if status.is_exhausted() => {
            format!("{run_id} is paused at its budget: {budget}")
        }
        Some(budget) => format!("{run_id} has used {budget}"),
    });
}
