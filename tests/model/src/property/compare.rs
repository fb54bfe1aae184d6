//! Compares the visible state of locks, events and usage with the model.

use std::collections::BTreeSet;

use proptest::prelude::*;
use ringrift_core::event::{Event, Recorded};
use ringrift_core::queue::lock::{Notified, RequestId};
use ringrift_core::run::RunOutcome;
use ringrift_core::time::Moment;
use ringrift_core::usage::{NodeUsage, Usage};

use super::Pairing;
use crate::model::HeldLock;

pub(super) fn without_text(mut outcome: RunOutcome) -> RunOutcome {
    if let RunOutcome::Failed { message, .. } = &mut outcome {
        message.clear();
    }
    outcome
}

impl Pairing {
    pub(super) fn compare_events(&self) -> Result<(), TestCaseError> {
        let page = self.machine.events(0, usize::MAX, &BTreeSet::new());
        let told = (1..).zip(&self.model.events).map(|(seq, (at, event))| {
            let at = Moment(*at);
            let event = event.clone();
            Recorded { seq, at, event }
        });
        let mut recorded: Vec<_> = page.events.into_iter().cloned().collect();
        for it in &mut recorded {
            if let Event::RunEnded { outcome, .. } = &mut it.event {
                *outcome = without_text(outcome.clone());
            }
        }
        prop_assert_eq!(recorded, told.collect::<Vec<_>>());
        let last = self.model.events.len() as u64;
        prop_assert_eq!((page.first_kept, page.gap, page.next), (1, false, last));
        Ok(())
    }

    pub(super) fn compare_usage(&self) -> Result<(), TestCaseError> {
        let machine = &self.machine;
        let expected = &self.model.usage;
        let mut total = NodeUsage::default();
        let mut of_accounts = Usage::default();
        for (_, day) in machine.accounts_at(machine.now()).days() {
            day.nodes.values().for_each(|usage| total.add(usage));
            day.accounts.values().for_each(|usage| of_accounts.add(usage));
        }
        prop_assert_eq!(total.tasks, of_accounts);
        prop_assert_eq!(total.tasks.reserved, expected.reserved);
        prop_assert_eq!(total.tasks.measured.gpu_busy_us, expected.gpu_busy_us);
        prop_assert_eq!(total.stay.0, self.model.stay());
        for (id, spending) in &expected.runs {
            prop_assert_eq!(machine.spent_by(id, machine.now()), spending.spent, "spent by {}", id);
            prop_assert_eq!(machine.budget_of(id).unwrap_or_default(), spending.budget);
            prop_assert_eq!(machine.is_exhausted_run(id), spending.is_exhausted);
        }
        Ok(())
    }

    pub(super) fn compare_locks(&self) -> Result<(), TestCaseError> {
        let held = self.machine.locks().iter().map(|(name, lock)| HeldLock {
            name: name.to_string(),
            owner: lock.owner.clone(),
            token: lock.token,
            expires: lock.expires.0,
            // Compared below.
            told: BTreeSet::new(),
            line: lock.waiters.iter().map(|w| (w.owner.clone(), w.ttl.0, w.until.0)).collect(),
        });
        let mut expected = self.model.locks.clone();
        expected.sort_by(|one, other| one.name.cmp(&other.name));
        let told = expected.iter_mut().map(|lock| {
            match Vec::from_iter(std::mem::take(&mut lock.told))[..] {
                [] => Notified::Nobody,
                [one] => Notified::Only(RequestId(one)),
                _ => Notified::Several,
            }
        });
        let told: Vec<_> = told.collect();
        let held_told = self.machine.locks().values().map(|lock| lock.notified);
        prop_assert_eq!(held_told.collect::<Vec<_>>(), told);
        prop_assert_eq!(held.collect::<Vec<_>>(), expected);
        Ok(())
    }
}
