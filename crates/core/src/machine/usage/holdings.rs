//! Charges each claim for the time in which it reserves CPUs or GPUs.
//!
//! A claim is booked once, when it has given its share back for good: a cancelled task still holds its share while it stops,
//! and a task that continues without contact may take its claim up again.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Accounts, Payer, booked_name};
use crate::command::FORMAT_12;
use crate::id::{NodeId, RunId, Token, WorkId};
use crate::machine::Machine;
use crate::queue::item::Lease;
use crate::queue::resources::DEVICE_MILLI;
use crate::time::{Moment, Span};
use crate::usage::{Books, Charge, Interrupted, RunUsage, Usage, cost_of, day_of};

/// How an attempt ended without a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) enum AttemptEnd {
    Failed,
    Evicted,
    Lost,
}

/// A claim that has yet to be booked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holding {
    token: Token,
    node: NodeId,
    pub(super) payer: Payer,
    since: Moment,
    /// Its work up to this time is in a checkpoint.
    saved: Moment,
    gpu_milli: u64,
    cpu_milli: u64,
    basis: PriceBasis,
    /// Its node's price, if that has changed since its agent got the claim.
    former_price: Option<u64>,
    end: Option<(AttemptEnd, Moment)>,
}

/// The devices among which the price of a node is divided, in thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum PriceBasis {
    Gpus(u64),
    /// On a node without GPUs.
    Cpus(u64),
}

impl Holding {
    /// Thousandths of a device for milliseconds are microseconds of a whole one.
    fn charge(&self, time: Span, price: u64) -> Charge {
        let gpu_us = self.gpu_milli.saturating_mul(time.0);
        let cpu_us = self.cpu_milli.saturating_mul(time.0);
        let cost = match self.basis {
            PriceBasis::Gpus(milli) => cost_of(price, gpu_us, milli),
            PriceBasis::Cpus(milli) => cost_of(price, cpu_us, milli),
        };
        Charge { gpu_us, cpu_us, cost }
    }

    /// Its use on each day, if it ends at this time.
    fn days(&self, until: Moment, price: u64) -> impl Iterator<Item = (u32, Usage)> {
        let last_day = day_of(until.max(self.since));
        Books::pieces(self.since, until).map(move |(day, time)| {
            let mut usage = Usage { reserved: self.charge(time, price), ..Usage::default() };
            let attempts = u64::from(day == last_day);
            let interrupted = Interrupted { attempts, reserved: usage.reserved };
            match self.end {
                Some((AttemptEnd::Lost, _)) => usage.lost = interrupted,
                Some((AttemptEnd::Evicted, _)) => usage.evicted = interrupted,
                Some((AttemptEnd::Failed, _)) | None => {}
            }
            (day, usage)
        })
    }

    fn add_to_run(&self, of_run: &mut RunUsage, until: Moment, price: u64) {
        let mut total = Usage::default();
        for (_day, usage) in self.days(until, price) {
            total.add(&usage);
        }
        of_run.total.add(&total);
        let Some((generation, activity)) = self.payer.stage else { return };
        of_run.add_to_generation(generation, &total.reserved);
        let of_activity = of_run.activities.entry(activity).or_default();
        of_activity.reserved_us = of_activity.reserved_us.saturating_add(total.reserved.gpu_us);
        if self.end.is_some() {
            let discarded = self.charge(until.since(self.saved), 0).gpu_us;
            of_activity.discarded_us = of_activity.discarded_us.saturating_add(discarded);
        }
    }

    /// Takes its end back. If the calendar has gone back since then, its time so far stays as long as it was.
    fn resume(&mut self, now: Moment) {
        let ahead = self.end.take().map_or(0, |(_, at)| at.since(now).0);
        self.since.0 = self.since.0.saturating_sub(ahead);
        self.saved.0 = self.saved.0.saturating_sub(ahead);
    }
}

impl Accounts {
    pub(super) fn all_holdings(&self) -> impl Iterator<Item = (WorkId, &Holding)> {
        let of_items = self.holdings.iter();
        of_items.flat_map(|(id, holdings)| holdings.iter().map(move |holding| (id, holding)))
    }

    pub(super) fn change_holdings(&mut self, change: impl Fn(&mut Holding)) {
        for id in Vec::from_iter(self.holdings.keys()) {
            self.holdings.get_mut(&id).into_iter().flatten().for_each(&change);
        }
    }

    /// Lets the claims that a node got before this time keep the price that it has now.
    pub(super) fn keep_price(&mut self, node: &NodeId, before: Moment) {
        let price = self.price(node).unwrap_or(0);
        self.change_holdings(|holding| {
            if holding.node == *node && holding.since < before {
                holding.former_price.get_or_insert(price);
            }
        });
    }

    fn price_of(&self, holding: &Holding) -> u64 {
        holding.former_price.or_else(|| self.price(&holding.node)).unwrap_or(0)
    }

    fn holding_mut(&mut self, id: WorkId, token: Token) -> Option<&mut Holding> {
        self.holdings.get_mut(&id)?.iter_mut().find(|holding| holding.token == token)
    }

    /// The record of the run to which a claim belongs, unless that is forgotten.
    fn paying_for(&mut self, id: WorkId, holding: &Holding) -> Option<&mut RunUsage> {
        self.run_mut(holding.payer.account.run.as_ref()?).filter(|usage| usage.open.contains(&id))
    }

    /// Adds a claim that ends at this time to the totals.
    pub(super) fn book(&mut self, id: WorkId, holding: &Holding, until: Moment) {
        let price = self.price_of(holding);
        let node = booked_name(&holding.node);
        for (day, usage) in holding.days(until, price) {
            self.books.add(day, &holding.payer.account, &node, &usage);
        }
        if let Some(of_run) = self.paying_for(id, holding) {
            holding.add_to_run(of_run, until, price);
        }
    }

    fn holdings_of<'a>(
        &'a self,
        of_run: &'a RunUsage,
    ) -> impl Iterator<Item = (WorkId, &'a Holding)> {
        let of_items = of_run.open.iter().filter_map(|id| Some((*id, self.holdings.get(id)?)));
        of_items.flat_map(|(id, holdings)| holdings.iter().map(move |holding| (id, holding)))
    }
}

impl Machine {
    /// Begins to count the claim of a held item, if it reserves CPUs or GPUs.
    pub(in crate::machine) fn open_holding(&mut self, id: WorkId) {
        let Some(item) = self.item(id) else { return };
        let Some(Lease { node, token, share, .. }) = item.state.lease() else { return };
        if share.cpu_milli == 0 && share.gpus.is_empty() || self.facts.format < FORMAT_12 {
            return;
        }
        let Some(capacity) = self.capacity(node) else { return };
        let basis = match capacity.gpu_devices {
            0 => PriceBasis::Cpus(capacity.cpu_milli.into()),
            gpus => PriceBasis::Gpus(u64::from(gpus) * u64::from(DEVICE_MILLI)),
        };
        let now = self.time_of_accounts(self.facts.now);
        let holding = Holding {
            token: *token,
            node: node.clone(),
            payer: self.payer_of(&item.request.queue, item.origin().map(|origin| &origin.run)),
            since: now,
            saved: now,
            gpu_milli: share.gpu_milli(),
            cpu_milli: share.cpu_milli.into(),
            basis,
            former_price: None,
            end: None,
        };
        if let Some(run) = &holding.payer.account.run
            && let Some(of_run) = self.run_usage(run)
        {
            of_run.open.insert(id);
        }
        let holdings = &mut self.facts.accounts.holdings;
        match holdings.get_mut(&id) {
            Some(earlier) => earlier.push(holding),
            None => drop(holdings.insert(id, vec![holding])),
        }
    }

    /// Begins to count the claims that were granted in an older format.
    pub(in crate::machine) fn open_all_holdings(&mut self) {
        let held = self.index.nodes.values().flat_map(|of_node| &of_node.held);
        for id in Vec::from_iter(held.copied()) {
            self.open_holding(id);
        }
    }

    /// To be called before a claim ends without a result.
    pub(in crate::machine) fn note_attempt_end(
        &mut self,
        id: WorkId,
        lease: &Lease,
        end: AttemptEnd,
    ) {
        let at = self.time_of_accounts(self.facts.now.min(lease.deadline));
        if let Some(holding) = self.facts.accounts.holding_mut(id, lease.token) {
            holding.end = Some((end, at));
        }
    }

    /// The holder has taken a lapsed claim up again, so its task ran all the time.
    pub(in crate::machine) fn resume_holding(&mut self, id: WorkId, token: Token) {
        let now = self.time_of_accounts(self.facts.now);
        match self.facts.accounts.holding_mut(id, token) {
            Some(holding) => holding.resume(now),
            None => self.open_holding(id),
        }
    }

    /// The work of this claim so far will not be repeated.
    pub(in crate::machine) fn note_checkpoint(&mut self, id: WorkId, token: Token) {
        let now = self.time_of_accounts(self.facts.now);
        if let Some(holding) = self.facts.accounts.holding_mut(id, token) {
            holding.saved = now;
        }
    }

    /// Books the claims of an item that have ended for good. None of them has lasted beyond `latest`.
    pub(in crate::machine) fn close_holdings(&mut self, id: WorkId, latest: Moment) {
        let Some(holdings) = self.facts.accounts.holdings.get(&id) else { return };
        if holdings.iter().all(|holding| self.may_go_on(id, holding.token)) {
            return;
        }
        let holdings = self.facts.accounts.holdings.remove(&id).unwrap_or_default();
        let (open, ended): (Vec<_>, Vec<_>) =
            holdings.into_iter().partition(|holding| self.may_go_on(id, holding.token));
        let latest = self.time_of_accounts(latest.min(self.facts.now));
        let accounts = &mut self.facts.accounts;
        for holding in &ended {
            let until = holding.end.map_or(latest, |(_, at)| at);
            accounts.book(id, holding, until);
        }
        if !open.is_empty() {
            accounts.holdings.insert(id, open);
        } else if let Some(of_run) = ended.first().and_then(|first| accounts.paying_for(id, first))
        {
            of_run.open.remove(&id);
        }
    }

    fn may_go_on(&self, id: WorkId, token: Token) -> bool {
        self.lease_under(id, token).is_some()
            || self.facts.stops.get(&id).is_some_and(|stop| stop.token == token)
            || self.facts.lapsed.get(&id).is_some_and(|lapsed| lapsed.lease.token == token)
    }

    /// Books the running claims until now, and lets them count again from a later time of the calendar.
    pub(super) fn interrupt_holdings(&mut self, later: Moment) {
        let all = self.facts.accounts.all_holdings();
        let running = all.filter(|(_, holding)| holding.end.is_none());
        for (id, holding) in Vec::from_iter(running.map(|(id, holding)| (id, holding.clone()))) {
            let until = self.held_until(id, &holding, self.facts.now);
            self.facts.accounts.book(id, &holding, until);
            if let Some(holding) = self.facts.accounts.holding_mut(id, holding.token) {
                holding.since = later;
                holding.saved = later;
            }
        }
    }

    /// The time of the calendar until which an open claim counts `now`.
    pub(super) fn held_until(&self, id: WorkId, holding: &Holding, now: Moment) -> Moment {
        if let Some((_, at)) = holding.end {
            return at;
        }
        let leased = self.lease_under(id, holding.token).map(|lease| lease.deadline);
        let until = leased.or_else(|| self.facts.stops.get(&id).map(|stop| stop.until));
        until.map_or(holding.since, |until| self.time_of_accounts(until.min(now)))
    }

    /// All that a run, a Training or an Optimization has reserved until `now`.
    #[must_use]
    pub fn spent_by(&self, run: &RunId, now: Moment) -> Charge {
        let accounts = &self.facts.accounts;
        let Some(usage) = accounts.of_run(run) else { return Charge::default() };
        let mut spent = usage.total.reserved;
        for (id, holding) in accounts.holdings_of(usage) {
            let time = self.held_until(id, holding, now).since(holding.since);
            spent.add(&holding.charge(time, accounts.price_of(holding)));
        }
        spent
    }

    /// The use by a run, a Training or an Optimization, as it would be if its claims ended `now`.
    #[must_use]
    pub fn usage_of_run(&self, run: &RunId, now: Moment) -> RunUsage {
        let accounts = &self.facts.accounts;
        let Some(booked) = accounts.of_run(run) else { return RunUsage::default() };
        let mut usage = booked.clone();
        for (id, holding) in accounts.holdings_of(booked) {
            let until = self.held_until(id, holding, now.max(self.facts.now));
            holding.add_to_run(&mut usage, until, accounts.price_of(holding));
        }
        usage
    }

    /// The claims that are counted although they have ended, and the other way round.
    pub(in crate::machine) fn miscounted_claims(&self) -> Vec<String> {
        let accounts = &self.facts.accounts;
        let ended = accounts.all_holdings().filter(|(id, open)| !self.may_go_on(*id, open.token));
        let mut found = Vec::from_iter(ended.map(|(id, _)| format!("{id} has ended")));
        for item in self.facts.items.values().filter(|_| self.facts.format >= FORMAT_12) {
            let Some(Lease { token, share, .. }) = item.state.lease() else { continue };
            let holdings = accounts.holdings.get(&item.id).into_iter().flatten();
            let count = holdings.filter(|holding| holding.token == *token).count();
            if count != usize::from(share.cpu_milli > 0 || !share.gpus.is_empty()) {
                found.push(format!("{} counts {count} times", item.id));
            }
        }
        found
    }
}
