//! The flags for the limits at which a new run pauses.

use ringrift_client::Client;
use ringrift_wire::usage::Budget;

use crate::output;

/// They override the file.
#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub(crate) struct BudgetFlags {
    /// Pause the run when its tasks have reserved this many GPU hours. `ringrift budget` raises the limit.
    #[arg(long, value_name = "HOURS", value_parser = limit)]
    max_gpu_hours: Option<f64>,
    /// Pause the run when its tasks have cost this much, by the prices of their nodes.
    #[arg(long, value_name = "AMOUNT", value_parser = limit)]
    max_cost: Option<f64>,
}

impl BudgetFlags {
    /// The budget of the file, overridden by the flags.
    pub(crate) fn over(self, of_file: Option<Budget>) -> Option<Budget> {
        let flagged = Budget { gpu_hours: self.max_gpu_hours, cost: self.max_cost };
        let budget = flagged.or(of_file.unwrap_or_default());
        (budget != Budget::default()).then_some(budget)
    }
}

/// Says so if a run has not taken the budget that was given, since it had one.
pub(crate) async fn note_if_kept(client: &Client, run_id: &str, given: Option<Budget>) {
    if let Some(given) = given
        && let Ok(status) = client.run(run_id).await
        && !status.budget.is_some_and(|budget| are_alike(budget.limits, given))
    {
        output::note(&format!("{run_id} keeps its budget; `ringrift budget {run_id}` changes it"));
    }
}

/// The cluster rounds limits.
fn are_alike(one: Budget, other: Budget) -> bool {
    let rounded = |budget: Budget| {
        [budget.gpu_hours, budget.cost].map(|limit| limit.map(|limit| format!("{limit:.6}")))
    };
    rounded(one) == rounded(other)
}

/// Reads one limit of a budget.
pub(crate) fn limit(text: &str) -> Result<f64, String> {
    let number = text.parse().map_err(|_unreadable| "write a plain number, such as 12.5")?;
    let budget = Budget { gpu_hours: Some(number), cost: None };
    budget.check().map(|()| number).map_err(|error| format!("it {}", error.problem))
}
