//! The totals of each day. When they grow too many, old rows lose the names of their runs and nodes, and keep their sums.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Account, NodeUsage, Usage};
use crate::cow_map::CowMap;
use crate::id::{NodeId, QueueName, RunId};
use crate::limits;
use crate::time::{Moment, Span};

const DAY: Span = Span::seconds(86_400);

/// The number of a day in UTC, counted from 1970-01-01.
#[must_use]
pub fn day_of(moment: Moment) -> u32 {
    u32::try_from(moment.0 / DAY.0).unwrap_or(u32::MAX)
}

/// The totals of one day. Each use is in one row of each map.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DayUsage {
    /// By account.
    #[serde(with = "rows")]
    pub accounts: BTreeMap<Account, Usage>,
    /// By node or pool; `None` for those without a row of their own.
    #[serde(with = "rows")]
    pub nodes: BTreeMap<Option<NodeId>, NodeUsage>,
}

/// A map as a list of pairs, since the keys of JSON must be texts.
mod rows {
    use alloc::collections::BTreeMap;
    use alloc::vec::Vec;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(super) fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        Vec::<(K, V)>::deserialize(deserializer).map(BTreeMap::from_iter)
    }
}

impl DayUsage {
    fn rows(&self) -> usize {
        self.accounts.len() + self.nodes.len()
    }

    fn of_account(&mut self, account: &Account) -> &mut Usage {
        let has_row = self.accounts.len() < limits::USAGE_ROWS_OF_DAY_MAX
            || self.accounts.contains_key(account);
        let run = account.run.clone().filter(|_| has_row);
        self.accounts.entry(Account { run, ..account.clone() }).or_default()
    }

    fn of_node(&mut self, node: &NodeId) -> &mut NodeUsage {
        let name = Some(node.clone());
        let has_row =
            self.nodes.len() < limits::USAGE_ROWS_OF_DAY_MAX || self.nodes.contains_key(&name);
        self.nodes.entry(name.filter(|_| has_row)).or_default()
    }

    fn has_names(&self) -> bool {
        let last_account = self.accounts.last_key_value();
        let last_node = self.nodes.last_key_value();
        last_account.is_some_and(|(account, _)| account.run.is_some())
            || last_node.is_some_and(|(node, _)| node.is_some())
    }

    fn drop_names(&mut self) {
        self.rename_accounts(|account| account.run = None);
        for usage in core::mem::take(&mut self.nodes).into_values() {
            self.nodes.entry(None).or_default().add(&usage);
        }
    }

    fn rename_accounts(&mut self, rename: impl Fn(&mut Account)) {
        for (mut account, usage) in core::mem::take(&mut self.accounts) {
            rename(&mut account);
            self.accounts.entry(account).or_default().add(&usage);
        }
    }
}

/// All days by their numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Books {
    pub(crate) days: CowMap<u32, DayUsage>,
}

impl Books {
    /// Divides a time at midnights. The last piece may be empty, so there always is one.
    pub(crate) fn pieces(from: Moment, until: Moment) -> impl Iterator<Item = (u32, Span)> {
        let until = until.max(from);
        (day_of(from)..=day_of(until)).map(move |day| {
            let midnight = Moment(u64::from(day) * DAY.0);
            (day, until.min(midnight.after(DAY)).since(from.max(midnight)))
        })
    }

    /// Adds the use by tasks.
    pub(crate) fn add(&mut self, day: u32, account: &Account, node: &NodeId, usage: &Usage) {
        if let Some(totals) = self.open(day) {
            totals.of_account(account).add(usage);
            totals.of_node(node).tasks.add(usage);
        }
    }

    /// Adds a part of a node's stay.
    pub(crate) fn add_stay(&mut self, day: u32, node: &NodeId, stay: &NodeUsage) {
        if let Some(totals) = self.open(day) {
            totals.of_node(node).add(stay);
        }
    }

    /// Gives an account a row, by which [`Self::account_of`] finds it.
    pub(crate) fn remember(&mut self, day: u32, account: &Account) {
        if let Some(totals) = self.open(day) {
            totals.of_account(account);
        }
    }

    /// The account of a run that has a row on this day or the one before.
    pub(crate) fn account_of(&self, day: u32, run: &RunId, queue: &QueueName) -> Option<&Account> {
        let first =
            Account { run: Some(run.clone()), queue: queue.clone(), scope: None, submitter: None };
        let days = [day, day.saturating_sub(1)].into_iter().filter_map(|day| self.days.get(&day));
        let mut found = days.filter_map(|totals| Some(totals.accounts.range(&first..).next()?.0));
        found.find(|account| account.run == first.run && account.queue == *queue)
    }

    /// Gives the rows of one namespace to another.
    pub(crate) fn move_scope(&mut self, from: &QueueName, to: &QueueName) {
        let is_meant = |account: &Account| account.scope.as_ref() == Some(from);
        let days = self.days.iter().filter(|(_, totals)| totals.accounts.keys().any(is_meant));
        for day in Vec::from_iter(days.map(|(day, _)| day)) {
            let Some(totals) = self.days.get_mut(&day) else { continue };
            totals.rename_accounts(|account| {
                if is_meant(account) {
                    account.scope = Some(to.clone());
                }
            });
        }
    }

    fn open(&mut self, day: u32) -> Option<&mut DayUsage> {
        if !self.days.contains_key(&day) {
            self.make_room();
            self.days.insert(day, DayUsage::default());
        }
        self.days.get_mut(&day)
    }

    /// The oldest days lose their names first. Only if that is not enough are they dropped.
    fn make_room(&mut self) {
        let mut rows: usize = self.days.values().map(DayUsage::rows).sum();
        let named = self.days.iter().filter(|(_, totals)| totals.has_names());
        for day in Vec::from_iter(named.map(|(day, _)| day)) {
            if rows <= limits::USAGE_ROWS_MAX {
                return;
            }
            let Some(totals) = self.days.get_mut(&day) else { continue };
            rows -= totals.rows();
            totals.drop_names();
            rows += totals.rows();
        }
        while rows > limits::USAGE_ROWS_MAX
            && let Some((_, oldest)) = self.days.pop_first()
        {
            rows -= oldest.rows();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::usage::Charge;

    fn account(run: usize) -> Account {
        let run = Some(format!("run-{run}").parse().unwrap());
        Account { run, queue: QueueName::default(), scope: None, submitter: None }
    }

    #[test]
    fn a_time_is_divided_at_midnights() {
        let pieces = |from, until| Vec::from_iter(Books::pieces(Moment(from), Moment(until)));
        assert_eq!(pieces(5, 9), [(0, Span(4))]);
        assert_eq!(pieces(DAY.0 - 1, 2 * DAY.0 + 3), [(0, Span(1)), (1, DAY), (2, Span(3))]);
        assert_eq!(pieces(9, 5), [(0, Span(0))]);
    }

    #[test]
    fn full_books_lose_old_names_and_no_sum() {
        let one = Usage { reserved: Charge { gpu_us: 1, cpu_us: 0, cost: 0 }, ..Usage::default() };
        let runs = limits::USAGE_ROWS_OF_DAY_MAX + 10;
        let days =
            u32::try_from(limits::USAGE_ROWS_MAX / limits::USAGE_ROWS_OF_DAY_MAX).unwrap() + 3;
        let mut books = Books::default();
        for day in 0..days {
            for run in 0..runs {
                books.add(day, &account(run), &format!("node-{}", run % 7).parse().unwrap(), &one);
            }
        }
        for totals in books.days.values() {
            let of_accounts: u64 =
                totals.accounts.values().map(|usage| usage.reserved.gpu_us).sum();
            let of_nodes: u64 = totals.nodes.values().map(|node| node.tasks.reserved.gpu_us).sum();
            assert_eq!([of_accounts, of_nodes], [runs as u64; 2]);
        }
        let rows = Vec::from_iter(books.days.values().map(DayUsage::rows));
        assert_eq!((rows.len(), rows[0]), (days as usize, 2));
        assert_eq!(rows.last(), Some(&(limits::USAGE_ROWS_OF_DAY_MAX + 1 + 7)));
        assert!(rows[..rows.len() - 1].iter().sum::<usize>() <= limits::USAGE_ROWS_MAX);
    }
}
