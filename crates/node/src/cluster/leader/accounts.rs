//! Keeps the time of the accounts at the wall clock, and pauses the runs that have used up their budgets.

use std::time::Duration;

use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;
use ringrift_core::command::{Command, FORMAT_12};
use ringrift_core::time::Span;
use ringrift_core::usage::UsageChange;

/// Time between two looks. Running tasks learn of the pause with their next heartbeat, which takes longer.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// A smaller error of the accounts' time is left to cluster time, which makes up for it within a minute.
const LAG_ERROR_MAX: Span = Span::seconds(5);

/// Watches while this agent leads. Returns when consensus has stopped.
pub(super) async fn keep(consensus: &Consensus) {
    while leads(consensus).await {
        correct_lag(consensus).await;
        let now = consensus.next_moment();
        for run in consensus.read(|machine| machine.runs_over_budget(now)) {
            let command = Command::ChangeUsage(UsageChange::Exhaust(run.clone()));
            if let Err(error) = consensus.propose(vec![command]).await {
                tracing::debug!(%run, %error, "cannot pause a run at its budget; will try again");
            }
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

async fn correct_lag(consensus: &Consensus) {
    let now = consensus.next_moment();
    let lag = consensus.lag();
    let is_wrong = consensus.read(|machine| {
        let assumed = machine.time_of_accounts(now).since(now);
        machine.format() >= FORMAT_12 && assumed.0.abs_diff(lag.0) > LAG_ERROR_MAX.0
    });
    if is_wrong
        && let Err(error) =
            consensus.propose(vec![Command::ChangeUsage(UsageChange::SetLag(lag))]).await
    {
        tracing::debug!(%error, "cannot correct the time of the accounts; will try again");
    }
}
