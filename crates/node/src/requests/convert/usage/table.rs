//! Groups the totals of the days as a caller asks.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::{Duration, UNIX_EPOCH};

use ringrift_core::id::{QueueName, RunId};
use ringrift_core::machine::Accounts;
use ringrift_core::queue::pool;
use ringrift_core::usage::{Account, Usage};
use ringrift_wire::usage::{TotalsQuery, UsageKey, UsageRow, UsageTable};

use super::{amounts, money};
use crate::requests::convert::id;
use crate::requests::failure::Failure;

const DAY_SECONDS: u64 = 86_400;
const KEYS: &str = "day, queue, namespace, submitter, run or node";

/// The rows that a caller wants, and their grouping.
#[derive(Debug, Clone)]
pub struct Selection {
    by: Vec<UsageKey>,
    days: RangeInclusive<u32>,
    queue: Option<QueueName>,
    run: Option<RunId>,
    /// The queue or namespace that the caller is confined to.
    scope: Option<QueueName>,
}

impl Selection {
    /// `scope` is the queue or namespace that the caller is confined to.
    pub fn of(query: &TotalsQuery, scope: Option<QueueName>) -> Result<Self, Failure> {
        let TotalsQuery { by, since, until, queue, run } = query;
        let mut keys = Vec::new();
        for word in by.as_deref().unwrap_or("run").split(',').map(str::trim) {
            match UsageKey::from(word.to_owned()) {
                UsageKey::Unknown(_) => {
                    return Err(Failure::invalid(
                        "by",
                        format!("has {word:?}, which is not {KEYS}"),
                    ));
                }
                key if keys.contains(&key) => {}
                key => keys.push(key),
            }
        }
        let first = since.as_deref().map(|text| day("since", text)).transpose()?.unwrap_or(0);
        let last = until.as_deref().map(|text| day("until", text)).transpose()?.unwrap_or(u32::MAX);
        if last < first {
            return Err(Failure::invalid("until", "must not be before the first day"));
        }
        let selection = Self {
            by: keys,
            days: first..=last,
            queue: queue.as_deref().map(|text| id("queue", text)).transpose()?,
            run: run.as_deref().map(|text| id("run", text)).transpose()?,
            scope,
        };
        let is_of_nodes = |key: &UsageKey| matches!(key, UsageKey::Node | UsageKey::Day);
        if selection.has(&UsageKey::Node)
            && !(selection.is_whole() && selection.by.iter().all(is_of_nodes))
        {
            let problem = "has node, which goes only with day, and only for the whole cluster";
            return Err(Failure::invalid("by", problem));
        }
        Ok(selection)
    }

    fn has(&self, key: &UsageKey) -> bool {
        self.by.contains(key)
    }

    const fn is_whole(&self) -> bool {
        self.queue.is_none() && self.run.is_none() && self.scope.is_none()
    }

    fn wants(&self, account: &Account) -> bool {
        let is_own = |own: &QueueName| account.queue == *own || account.scope.as_ref() == Some(own);
        self.scope.as_ref().is_none_or(is_own)
            && self.queue.as_ref().is_none_or(|queue| account.queue == *queue)
            && (self.run.is_none() || account.run == self.run)
    }

    fn group_of<'a>(&self, day: u32, account: &'a Account) -> Group<'a> {
        let Account { run, queue, scope, submitter } = account;
        let kept = |key, name: Option<&'a str>| name.filter(|_| self.has(&key));
        Group {
            queue: kept(UsageKey::Queue, Some(queue.as_str())),
            namespace: kept(UsageKey::Namespace, scope.as_ref().and_then(pool::namespace_in)),
            submitter: kept(UsageKey::Submitter, submitter.as_ref().map(|name| name.as_str())),
            run: kept(UsageKey::Run, run.as_ref().map(RunId::as_str)),
            ..self.group_of_day(day)
        }
    }

    fn group_of_day(&self, day: u32) -> Group<'static> {
        Group { day: self.has(&UsageKey::Day).then_some(day), ..Group::default() }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Group<'a> {
    day: Option<u32>,
    is_idle: bool,
    queue: Option<&'a str>,
    namespace: Option<&'a str>,
    submitter: Option<&'a str>,
    run: Option<&'a str>,
    node: Option<&'a str>,
}

fn day(field: &str, text: &str) -> Result<u32, Failure> {
    let midnight = humantime::parse_rfc3339(&format!("{}T00:00:00Z", text.trim())).ok();
    let seconds = midnight.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let number = seconds.and_then(|since| u32::try_from(since.as_secs() / DAY_SECONDS).ok());
    number.ok_or_else(|| {
        Failure::invalid(field, format!("is {text:?}, not a day such as 2027-01-31"))
    })
}

/// A day by its number, such as `2027-01-31`.
#[must_use]
pub fn day_in_words(day: u32) -> String {
    let midnight = UNIX_EPOCH + Duration::from_secs(u64::from(day) * DAY_SECONDS);
    let time = humantime::format_rfc3339_seconds(midnight).to_string();
    time.split('T').next().unwrap_or_default().to_owned()
}

#[must_use]
pub fn table(accounts: &Accounts, selection: &Selection) -> UsageTable {
    let by_node = selection.has(&UsageKey::Node);
    let mut groups: BTreeMap<Group<'_>, Usage> = BTreeMap::new();
    for (day, totals) in accounts.days().filter(|(day, _)| selection.days.contains(day)) {
        for (account, usage) in &totals.accounts {
            if !by_node && selection.wants(account) {
                groups.entry(selection.group_of(day, account)).or_default().add(usage);
            }
        }
        for (node, usage) in totals.nodes.iter().filter(|_| selection.is_whole()) {
            let node = node.as_ref().filter(|_| by_node).map(|node| node.as_str());
            let group = Group { node, ..selection.group_of_day(day) };
            if by_node {
                groups.entry(group).or_default().add(&usage.tasks);
            }
            groups.entry(Group { is_idle: true, ..group }).or_default().reserved.add(&usage.idle());
        }
    }
    groups.retain(|_, usage| *usage != Usage::default());
    let mut tasks = Usage::default();
    let mut cost: u64 = 0;
    for (group, usage) in &groups {
        cost = cost.saturating_add(usage.reserved.cost);
        if !group.is_idle {
            tasks.add(usage);
        }
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(group, Usage { reserved, measured, .. })| {
        let size = std::cmp::Reverse((reserved.cost, reserved.gpu_us, measured.cpu_busy_us));
        (group.day, group.node, group.is_idle, size)
    });
    let rows = groups.iter().map(|(group, usage)| row(group, usage)).collect();
    UsageTable { by: selection.by.clone(), rows, tasks: amounts(&tasks), cost: money(cost) }
}

fn row(group: &Group<'_>, usage: &Usage) -> UsageRow {
    let Group { day, is_idle, queue, namespace, submitter, run, node } = *group;
    UsageRow {
        day: day.map(day_in_words),
        queue: queue.map(str::to_owned),
        namespace: namespace.map(str::to_owned),
        submitter: submitter.map(str::to_owned),
        run: run.map(str::to_owned),
        node: node.map(str::to_owned),
        idle: is_idle,
        amounts: amounts(usage),
    }
}
