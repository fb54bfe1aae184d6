//! The model's accounts. It adds up what is held whenever time passes, where the machine books each claim at its end.
//!
//! It has no costs, and the reports that it gets come from no runner.

use std::collections::BTreeMap;

use ringrift_core::event::Event;
use ringrift_core::id::RunId;
use ringrift_core::optimization::OptimizationChange;
use ringrift_core::run::change::RunChange;
use ringrift_core::training::TrainingChange;
use ringrift_core::usage::{Budget, Charge, UsageChange, UsageReport};

use super::tenants::Room;
use super::{Answer, INVALID, Model, Standing};

const SILENCE_MAX: u64 = 120_000;
const GAP_MAX: u64 = 30_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct Usage {
    pub(crate) reserved: Charge,
    pub(crate) gpu_busy_us: u64,
    stay: u64,
    /// When the lag was told, and its size then.
    lagged_at: u64,
    lag: u64,
    nodes: BTreeMap<String, Reporter>,
    pub(crate) runs: BTreeMap<RunId, Spending>,
    /// The items up to this number belong to an earlier run of that id.
    forgotten: BTreeMap<RunId, u64>,
    /// When the claims ended that can be taken up again, by item.
    lapsed_at: BTreeMap<u64, u64>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Spending {
    pub(crate) spent: Charge,
    pub(crate) budget: Budget,
    pub(crate) is_exhausted: bool,
}

#[derive(Debug, Clone)]
struct Reporter {
    last: UsageReport,
    heard: u64,
    is_present: bool,
}

impl Reporter {
    /// Its stay from its last report until this time; `None` if it has not lasted so long.
    fn stay_until(&self, time: u64) -> Option<u64> {
        let stay = time.saturating_sub(self.heard);
        (self.is_present && stay <= SILENCE_MAX).then_some(stay)
    }

    fn priced_stay_until(&self, time: u64) -> u64 {
        self.last.price.and(self.stay_until(time)).unwrap_or(0)
    }
}

impl Spending {
    fn is_reached(&self) -> bool {
        self.budget.cost == Some(0)
            || self.budget.gpu_us.is_some_and(|most| self.spent.gpu_us >= most)
    }
}

impl Model {
    /// The wall clock at a time of the cluster, which gains 1 ms in every 11.
    fn wall(&self, time: u64) -> u64 {
        time + self.usage.lag.saturating_sub(time.saturating_sub(self.usage.lagged_at) / 11)
    }

    /// The item, the share and the last moment of each claim that has a share.
    fn holders(&self) -> Vec<(u64, Room, u64)> {
        let held = self.rows.iter().filter_map(|row| match &row.standing {
            Standing::Held { deadline, room, .. } => Some((row.id, room.clone(), *deadline)),
            _ => None,
        });
        let stopping = self.stops.iter().filter(|stop| stop.is_booked);
        let stopping = stopping.map(|stop| (stop.id, stop.room.clone(), stop.until));
        held.chain(stopping).collect()
    }

    /// To be called before the time becomes `next`.
    pub(super) fn count_until(&mut self, next: u64) {
        for (id, room, until) in self.holders() {
            self.count(id, &room, self.wall(until.min(next)).saturating_sub(self.wall(self.now)));
        }
    }

    fn set_lag(&mut self, lag: u64) {
        let before = self.wall(self.now);
        let after = self.now + lag;
        self.usage.nodes.values_mut().for_each(|node| node.heard = node.heard.min(after));
        let gap = after.saturating_sub(before);
        if gap <= GAP_MAX {
            for (id, room, _until) in self.holders() {
                self.count(id, &room, gap);
            }
        }
        self.usage.lagged_at = self.now;
        self.usage.lag = lag;
    }

    fn count(&mut self, id: u64, room: &Room, time: u64) {
        if self.format < 12 {
            return;
        }
        let charge = Charge { gpu_us: room.gpu_milli() * time, cpu_us: room.cpu() * time, cost: 0 };
        self.usage.reserved.add(&charge);
        let origin = self.rows.iter().find(|row| row.id == id).and_then(|row| row.origin());
        if let Some(origin) = origin
            && self.usage.forgotten.get(&origin.run).is_none_or(|last| id > *last)
        {
            self.usage.runs.entry(origin.run).or_default().spent.add(&charge);
        }
    }

    pub(super) fn note_lapse(&mut self, id: u64, deadline: u64) {
        self.usage.lapsed_at.remove(&id);
        if self.format >= 12 {
            self.usage.lapsed_at.insert(id, self.wall(deadline.min(self.now)));
        }
    }

    /// The task of a claim that is taken up again has run in between.
    pub(super) fn count_lapse(&mut self, id: u64, room: &Room) {
        if let Some(ended) = self.usage.lapsed_at.remove(&id) {
            self.count(id, room, self.wall(self.now).saturating_sub(ended));
        }
    }

    pub(super) fn forget_spending(&mut self, id: &RunId) {
        self.usage.runs.remove(id);
        self.usage.forgotten.insert(id.clone(), self.rows.last().map_or(0, |row| row.id));
    }

    pub(super) fn end_stay(&mut self, node: &str) {
        let now = self.wall(self.now);
        if let Some(reporter) = self.usage.nodes.get_mut(node)
            && reporter.stay_until(now).is_some()
        {
            self.usage.stay += reporter.priced_stay_until(now);
            reporter.heard = now;
            reporter.is_present = false;
        }
    }

    /// The stays of all nodes with a price.
    pub(crate) fn stay(&self) -> u64 {
        let now = self.wall(self.now);
        let open = self.usage.nodes.values().map(|reporter| reporter.priced_stay_until(now));
        self.usage.stay + open.sum::<u64>()
    }

    pub(super) fn is_out_of_budget(&self, id: &RunId) -> bool {
        self.usage.runs.get(id).is_some_and(|spending| spending.is_exhausted)
    }

    pub(super) fn change_usage(&mut self, change: &UsageChange) -> Answer {
        match change {
            UsageChange::Report { node, report } => self.add_report(node.as_str(), report),
            UsageChange::SetBudget { run, budget } => {
                let is_run = self.runs.iter().any(|row| row.id == *run);
                if !is_run && !self.loops.iter().any(|row| row.is(run)) {
                    return Answer::Refused("UnknownRun");
                }
                let spending = self.usage.runs.entry(run.clone()).or_default();
                spending.budget = *budget;
                spending.is_exhausted &= spending.is_reached();
            }
            UsageChange::Exhaust(run) => self.exhaust(run),
            UsageChange::SetLag(lag) => self.set_lag(lag.0),
        }
        Answer::Done
    }

    fn add_report(&mut self, node: &str, report: &UsageReport) {
        let now = self.wall(self.now);
        let started = now.saturating_sub(report.uptime.0);
        let from = match self.usage.nodes.get(node) {
            Some(known) if known.last.life == report.life && known.last.number >= report.number => {
                self.reached.push("a repeated report");
                return;
            }
            Some(known) if known.stay_until(started).is_some() => known.heard,
            Some(known) => started.max(known.heard),
            None if report.number == 1 => started,
            None => now,
        };
        self.usage.stay += report.price.map_or(0, |_| now - from);
        self.usage.gpu_busy_us +=
            report.runs.iter().map(|run| run.measured.gpu_busy_us).sum::<u64>();
        let reporter = Reporter { last: report.clone(), heard: now, is_present: !report.is_last };
        self.usage.nodes.insert(node.to_owned(), reporter);
    }

    fn exhaust(&mut self, id: &RunId) {
        let Some(spending) = self.usage.runs.get(id).filter(|spending| spending.is_reached())
        else {
            return;
        };
        let Spending { spent, budget, is_exhausted } = spending.clone();
        let run = self.runs.iter().find(|row| row.id == *id && row.outcome.is_none());
        let of_loop = self.loops.iter().find(|row| row.is(id) && !row.is_complete);
        let is_paused = run.map(|row| row.suspended).or(of_loop.map(|row| row.is_paused));
        if is_paused.is_none_or(|is_paused| is_paused && is_exhausted) {
            return;
        }
        match of_loop.map(|row| row.is_training()) {
            Some(true) => self.change_training(id, &TrainingChange::Pause),
            Some(false) => self.change_optimization(id, &OptimizationChange::Pause),
            None => self.change_run(id, RunChange { suspended: Some(true), ..Default::default() }),
        };
        self.usage.runs.entry(id.clone()).or_default().is_exhausted = true;
        self.reached.extend((spent.gpu_us > 0).then_some("a budget that tasks have used up"));
        self.tell(Event::BudgetReached { run: id.clone(), budget, spent });
    }

    pub(super) fn refuse_to_resume(&mut self) -> Answer {
        self.reached.push("a resume without a budget");
        INVALID
    }
}
