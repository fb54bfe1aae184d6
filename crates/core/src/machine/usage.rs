//! Keeps the [accounts](crate::usage): from the claims of tasks, the reports of nodes, and the budgets of runs.

mod budgets;
mod holdings;
mod reports;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub(super) use holdings::AttemptEnd;
use holdings::Holding;
pub use reports::IdleTask;
use reports::NodeMeter;
use serde::{Deserialize, Serialize};

use super::Machine;
use crate::command::{FORMAT_12, Refusal, Reply};
use crate::cow_map::CowMap;
use crate::id::{NodeId, QueueName, RunId, WorkId};
use crate::limits;
use crate::queue::pool;
use crate::time::{Moment, Span};
use crate::usage::{Account, Activity, Books, Calendar, DayUsage, RunUsage, UsageChange, day_of};

/// The accounts, and what has yet to enter them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accounts {
    /// The books, the holdings and the stays have its times.
    calendar: Calendar,
    books: Books,
    /// Of the runs, Trainings and Optimizations that are kept.
    runs: Arc<BTreeMap<RunId, Arc<RunUsage>>>,
    /// The claims that reserve CPUs or GPUs, by item. An item has two while its first claim may be taken up again.
    holdings: CowMap<WorkId, Vec<Holding>>,
    /// The nodes that have reported.
    meters: Arc<BTreeMap<NodeId, Arc<NodeMeter>>>,
}

/// The account of a task, and its place in a Training.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Payer {
    account: Account,
    /// The generation and the activity.
    stage: Option<(u32, Activity)>,
}

impl Accounts {
    /// The totals of all days by their [numbers](day_of), oldest first.
    pub fn days(&self) -> impl Iterator<Item = (u32, &DayUsage)> {
        self.books.days.iter()
    }

    /// The use by a run, a Training or an Optimization; `None` if it has neither use nor a budget.
    #[must_use]
    pub fn of_run(&self, id: &RunId) -> Option<&RunUsage> {
        self.runs.get(id).map(Arc::as_ref)
    }

    fn run_mut(&mut self, id: &RunId) -> Option<&mut RunUsage> {
        Arc::make_mut(&mut self.runs).get_mut(id).map(Arc::make_mut)
    }

    /// Gives the use by one namespace to another.
    pub(super) fn move_scope(&mut self, from: &QueueName, to: &QueueName) {
        self.books.move_scope(from, to);
        self.change_holdings(|holding| {
            let scope = &mut holding.payer.account.scope;
            if scope.as_ref() == Some(from) {
                *scope = Some(to.clone());
            }
        });
    }
}

/// The name under which a node is booked. The runners of a pool share one, since pods come and go.
#[must_use]
pub fn booked_name(node: &NodeId) -> NodeId {
    let of_pool =
        pool::of_runner(node.as_str()).and_then(|name| format!("pool:{name}").parse().ok());
    of_pool.unwrap_or_else(|| node.clone())
}

impl Machine {
    /// The accounts as they would be if all claims and stays ended `now`. It costs a pass over the claims.
    #[must_use]
    pub fn accounts_at(&self, now: Moment) -> Accounts {
        let now = now.max(self.facts.now);
        let mut accounts = self.facts.accounts.clone();
        for (id, holding) in self.facts.accounts.all_holdings() {
            accounts.book(id, holding, self.held_until(id, holding, now));
        }
        for node in self.facts.accounts.meters.keys() {
            accounts.end_stay(node, now);
        }
        accounts
    }

    /// The time on the wall clock that the accounts assume for a moment of cluster time.
    #[must_use]
    pub fn time_of_accounts(&self, moment: Moment) -> Moment {
        self.facts.accounts.calendar.time(moment)
    }

    fn today(&self) -> u32 {
        day_of(self.time_of_accounts(self.facts.now))
    }

    /// A stay goes on if the node's next report shows that its agent has lived through the gap.
    fn set_lag(&mut self, lag: Span) {
        let now = self.facts.now;
        let before = self.time_of_accounts(now);
        let after = now.after(lag);
        if after < before || after.since(before) > limits::USAGE_GAP_MAX {
            self.interrupt_holdings(after);
        }
        self.facts.accounts.limit_stays(after);
        self.facts.accounts.calendar = Calendar { at: now, lag };
    }

    pub(super) fn change_usage(&mut self, change: &UsageChange) -> Result<Reply, Refusal> {
        match change {
            UsageChange::Report { node, report } => self.add_report(node, report)?,
            UsageChange::SetBudget { run, budget } => self.set_budget(run, *budget)?,
            UsageChange::Exhaust(run) => self.exhaust(run)?,
            UsageChange::SetLag(lag) => self.set_lag(*lag),
        }
        Ok(Reply::Done)
    }

    /// The run itself, or the Training or Optimization that has submitted it.
    #[must_use]
    pub fn paying_run<'a>(&'a self, run: &'a RunId) -> &'a RunId {
        self.parent_of(run).unwrap_or(run)
    }

    /// The payer of an item in this queue and run.
    fn payer_of(&self, queue: &QueueName, run: Option<&RunId>) -> Payer {
        let nobody = Account { run: None, queue: queue.clone(), scope: None, submitter: None };
        let Some(run) = run else { return Payer { account: nobody, stage: None } };
        let paying = self.paying_run(run);
        let account = match self.queue_and_pool(paying) {
            Some((queue, _pool)) => Account {
                run: Some(paying.clone()),
                queue: queue.clone(),
                scope: self.scope_of(paying),
                submitter: self.author_of_run(paying).cloned(),
            },
            None => self.account_of_forgotten(queue, run).cloned().unwrap_or(nobody),
        };
        let is_training = self.facts.trainings.contains_key(paying);
        Payer { account, stage: Activity::of_run(paying, run).filter(|_| is_training) }
    }

    /// The runs of a forgotten loop have ids such as `hex.g7.play`.
    fn account_of_forgotten(&self, queue: &QueueName, run: &RunId) -> Option<&Account> {
        let text = run.as_str();
        let parents = text.match_indices(".g").filter_map(|(at, _)| text[..at].parse().ok());
        let today = self.today();
        let mut ids = [run.clone()].into_iter().chain(parents);
        ids.find_map(|id| self.facts.accounts.books.account_of(today, &id, queue))
    }

    /// The record of a run that is kept. It begins with its first use.
    fn run_usage(&mut self, id: &RunId) -> Option<&mut RunUsage> {
        if !self.facts.accounts.runs.contains_key(id) && self.queue_and_pool(id).is_some() {
            Arc::make_mut(&mut self.facts.accounts.runs).insert(id.clone(), Arc::default());
        }
        self.facts.accounts.run_mut(id)
    }

    /// To be called before a run, a Training or an Optimization is removed. The last reports of its nodes may be on their
    /// way, and find its account by its row.
    pub(super) fn forget_run_usage(&mut self, id: &RunId) {
        if self.facts.format < FORMAT_12 || self.parent_of(id).is_some() {
            return;
        }
        let now = self.facts.now;
        let ended = self.run(id).and_then(|run| run.ended);
        let is_recent = ended.is_none_or(|ended| now.since(ended) <= limits::USAGE_SILENCE_MAX);
        if is_recent && let Some((queue, _pool)) = self.queue_and_pool(id) {
            let account = self.payer_of(queue, Some(id)).account;
            let today = self.today();
            self.facts.accounts.books.remember(today, &account);
        }
        if self.facts.accounts.runs.contains_key(id) {
            Arc::make_mut(&mut self.facts.accounts.runs).remove(id);
        }
        self.facts.authors.runs.remove(id);
    }

    /// Closes the accounts at the time of a backup, and goes on `later`. Nobody knows what happened in between.
    pub(super) fn pass_over_usage(&mut self, later: Moment) {
        let later = later.max(self.facts.now);
        self.interrupt_holdings(later);
        let accounts = &mut self.facts.accounts;
        for node in Arc::clone(&accounts.meters).keys() {
            accounts.end_stay(node, self.facts.now);
        }
        accounts.restart_stays(later);
        accounts.calendar = Calendar::default();
    }
}
