//! Adds the reports of nodes: the load of their tasks, and the cost of their stay.
//!
//! A node with a price reports at least once a minute. Each report shows that it has been there since its agent started, also
//! through an outage in which the cluster could count nothing.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Accounts, booked_name};
use crate::command::Refusal;
use crate::id::{NodeId, Token, WorkId};
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::queue::item::Item;
use crate::queue::pool;
use crate::queue::resources::DEVICE_MILLI;
use crate::time::Moment;
use crate::usage::{Books, Charge, NodeUsage, RunMeasurement, Usage, UsageReport, cost_of};

/// The last report of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NodeMeter {
    life: u64,
    number: u64,
    price: Option<u64>,
    /// Its devices, in thousandths.
    gpu_milli: u64,
    cpu_milli: u64,
    /// Its stay is booked up to this time.
    counted: Moment,
    /// False once it has left, or was lost.
    is_present: bool,
    /// The claims that leave their GPUs idle, and since when.
    idle: Vec<(WorkId, Token, Moment)>,
}

/// A running task that leaves its GPUs idle.
#[derive(Debug, Clone, Copy)]
pub struct IdleTask<'a> {
    /// Its item.
    pub item: &'a Item,
    /// Since when.
    pub since: Moment,
}

impl NodeMeter {
    /// Whether the node has been there from its last report until this time, as far as is known without another one.
    fn lasts_until(&self, time: Moment) -> bool {
        self.is_present && time.since(self.counted) <= limits::USAGE_SILENCE_MAX
    }
}

impl Accounts {
    /// The price of a node for an hour, as it has last reported.
    #[must_use]
    pub fn price(&self, node: &NodeId) -> Option<u64> {
        self.meters.get(node)?.price
    }

    fn book_stay(&mut self, node: &NodeId, meter: &NodeMeter, from: Moment, until: Moment) {
        let Some(price) = meter.price else { return };
        let name = booked_name(node);
        for (day, stay) in Books::pieces(from, until) {
            let offered = Charge {
                gpu_us: meter.gpu_milli.saturating_mul(stay.0),
                cpu_us: meter.cpu_milli.saturating_mul(stay.0),
                cost: cost_of(price, stay.0, 1),
            };
            self.books.add_stay(day, &name, &NodeUsage { tasks: Usage::default(), stay, offered });
        }
    }

    /// Ends the stay of a node that is lost.
    pub(in crate::machine) fn end_stay(&mut self, node: &NodeId, now: Moment) {
        let now = self.calendar.time(now);
        let Some(meter) = self.meters.get(node).filter(|meter| meter.lasts_until(now)) else {
            return;
        };
        let ended = NodeMeter { counted: now, is_present: false, ..NodeMeter::clone(meter) };
        self.book_stay(node, &ended, meter.counted, now);
        Arc::make_mut(&mut self.meters).insert(node.clone(), Arc::new(ended));
    }

    /// Lets no stay count before this time.
    pub(super) fn restart_stays(&mut self, now: Moment) {
        for meter in Arc::make_mut(&mut self.meters).values_mut() {
            Arc::make_mut(meter).counted = now;
        }
    }

    /// Lets the stays go on from this time if the calendar has gone back to it.
    pub(super) fn limit_stays(&mut self, now: Moment) {
        for meter in Arc::make_mut(&mut self.meters).values_mut() {
            Arc::make_mut(meter).counted = meter.counted.min(now);
        }
    }

    fn keep_meter(&mut self, node: &NodeId, meter: NodeMeter) {
        let meters = Arc::make_mut(&mut self.meters);
        meters.insert(node.clone(), Arc::new(meter));
        if meters.len() > limits::NODES_MAX
            && let Some((oldest, _)) = meters.iter().min_by_key(|(_, meter)| meter.counted)
        {
            let oldest = oldest.clone();
            meters.remove(&oldest);
        }
    }
}

impl Machine {
    /// The price of a node for an hour, as it has last reported.
    #[must_use]
    pub fn price(&self, node: &NodeId) -> Option<u64> {
        self.facts.accounts.price(node)
    }

    /// The running tasks that their nodes have reported as idle.
    pub fn idle_tasks(&self) -> impl Iterator<Item = IdleTask<'_>> {
        let reported = self.facts.accounts.meters.values().flat_map(|meter| &meter.idle);
        reported.filter_map(|(id, token, since)| {
            self.lease_under(*id, *token)?;
            Some(IdleTask { item: self.item(*id)?, since: *since })
        })
    }

    pub(super) fn add_report(
        &mut self,
        node: &NodeId,
        report: &UsageReport,
    ) -> Result<(), Refusal> {
        let UsageReport { life, number, uptime, price, is_last, runs, idle_tasks } = report;
        for (field, count) in [("runs", runs.len()), ("idle_tasks", idle_tasks.len())] {
            if count > limits::USAGE_REPORT_ROWS_MAX {
                let most = limits::USAGE_REPORT_ROWS_MAX;
                return Err(invalid(field, format!("has {count} of at most {most} entries")));
            }
        }
        let known = self.facts.accounts.meters.get(node).cloned();
        if known.as_ref().is_some_and(|known| known.life == *life && known.number >= *number) {
            return Ok(());
        }
        let now = self.time_of_accounts(self.facts.now);
        let started = Moment(now.0.saturating_sub((*uptime).min(limits::USAGE_OUTAGE_MAX).0));
        if known.as_ref().is_some_and(|known| known.price != *price) {
            self.facts.accounts.keep_price(node, started);
        }
        let from = match &known {
            Some(known) if known.lasts_until(started) => known.counted,
            Some(known) => started.max(known.counted),
            // The earlier reports of this life were counted by a record that is gone.
            None if *number > 1 => now,
            None => started,
        };
        let offered = self.capacity(node).map(|capacity| {
            (u64::from(capacity.gpu_devices) * u64::from(DEVICE_MILLI), capacity.cpu_milli.into())
        });
        let offered_before = known.map(|known| (known.gpu_milli, known.cpu_milli));
        let (gpu_milli, cpu_milli) = offered.or(offered_before).unwrap_or_default();
        let idle = idle_tasks.iter().filter_map(|(id, time)| {
            let lease = self.item(*id)?.state.lease().filter(|lease| lease.node == *node)?;
            Some((*id, lease.token, Moment(self.facts.now.0.saturating_sub(time.0))))
        });
        let meter = NodeMeter {
            life: *life,
            number: *number,
            price: *price,
            gpu_milli,
            cpu_milli,
            counted: now.max(from),
            is_present: !is_last,
            idle: idle.collect(),
        };
        self.facts.accounts.book_stay(node, &meter, from, now);
        for measurement in runs {
            self.add_measurement(node, &meter, measurement);
        }
        self.facts.accounts.keep_meter(node, meter);
        Ok(())
    }

    fn add_measurement(&mut self, node: &NodeId, meter: &NodeMeter, measurement: &RunMeasurement) {
        let RunMeasurement { run, queue, measured, unreserved_cpu_us, startup_us, transfers_us } =
            measurement;
        let payer = self.payer_of(queue, run.as_ref());
        // A tenant controls its runners, so they speak only for its own runs.
        if pool::of_runner(node.as_str()).and_then(pool::scope) != payer.account.scope {
            return;
        }
        let mut usage = Usage { measured: *measured, ..Usage::default() };
        if meter.gpu_milli == 0 {
            let price = meter.price.unwrap_or(0);
            usage.reserved.cost = cost_of(price, *unreserved_cpu_us, meter.cpu_milli);
        }
        let today = self.today();
        self.facts.accounts.books.add(today, &payer.account, &booked_name(node), &usage);
        let Some(of_run) = payer.account.run.and_then(|run| self.run_usage(&run)) else { return };
        of_run.total.add(&usage);
        let Some((generation, activity)) = payer.stage else { return };
        of_run.add_to_generation(generation, &usage.reserved);
        let of_activity = of_run.activities.entry(activity).or_default();
        of_activity.measured.add(measured);
        of_activity.startup_us = of_activity.startup_us.saturating_add(*startup_us);
        of_activity.transfers_us = of_activity.transfers_us.saturating_add(*transfers_us);
    }
}
