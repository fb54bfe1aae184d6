//! Decides when an object is looked at again. A look writes at most one status, so this bounds the writes of progress for all
//! objects together.
//!
//! Example: with 10 active objects, each has its turn every 2 s. With 1,000 it is every 50 s, so there are still only 20 looks a
//! second. An object does not wait for its turn if its spec has changed, its run has ended, or its pool has new trouble.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use kube::api::ObjectMeta;
use ringrift_crds::condition::Reason;

use crate::context::PoolReports;

/// The shortest time between two turns of one object.
const PERIOD_MIN: Duration = Duration::from_secs(2);
/// The mean time between two turns of any objects, at least.
const SPACING: Duration = Duration::from_millis(50);
/// The shortest time between two new messages of a run that waits for the same reason. Its forecast changes each second.
const REWORDING_PERIOD_MIN: Duration = Duration::from_secs(60);
/// The looks that a pool may cause at one object between two of its turns. A pod that crashes changes the obstacle every few
/// seconds. With this bound, such pools at most triple the looks.
const POOL_WAKES_MAX: u8 = 2;
/// Objects that are remembered. Beyond it all are forgotten, which costs one look each.
const OBJECTS_MAX: usize = 100_000;

/// The pool of a run, and the reasons of its troubles when a look began.
#[derive(Debug)]
pub(super) struct PoolSeen {
    name: String,
    obstacle: Option<String>,
    impairment: Option<Reason>,
}

impl PoolSeen {
    pub(super) fn new(name: &str, reports: &PoolReports) -> Self {
        let report = reports.get(name);
        let obstacle = report.and_then(|it| it.obstacle.clone());
        Self {
            name: name.to_owned(),
            obstacle,
            impairment: report.and_then(|it| Some(it.impairment.as_ref()?.0)),
        }
    }

    fn has_news(&self, reports: &PoolReports) -> bool {
        reports.get(&self.name).is_some_and(|now| {
            now.obstacle.is_some() && now.obstacle != self.obstacle
                || now
                    .impairment
                    .as_ref()
                    .is_some_and(|(reason, _)| self.impairment != Some(*reason))
        })
    }
}

#[derive(Debug, Default)]
struct Turn {
    /// The namespace and the name of the object.
    object: (String, String),
    /// The generation that the last look saw, and the time of the next one.
    booked: Option<(Option<i64>, Duration)>,
    pool: Option<PoolSeen>,
    /// Whether there has been news since the last look began.
    is_woken: bool,
    /// The looks that its pool has caused since its last turn.
    pool_wakes: u8,
    reworded: Option<Duration>,
}

/// The turns of all active objects, by the ids of their runs.
#[derive(Debug, Default)]
pub(crate) struct Turns(Mutex<HashMap<String, Turn>>);

impl Turns {
    /// Begins a look, or returns the time until the object's turn.
    pub(super) fn begin(
        &self,
        run_id: &str,
        metadata: &ObjectMeta,
        now: Duration,
    ) -> Result<(), Duration> {
        let mut turns = self.turns();
        if turns.len() >= OBJECTS_MAX {
            turns.clear();
        }
        let turn = turns.entry(run_id.to_owned()).or_default();
        match turn.booked {
            Some((generation, due))
                if generation == metadata.generation && now < due && !turn.is_woken =>
            {
                Err(due - now)
            }
            Some(_) | None => {
                let object = (
                    metadata.namespace.clone().unwrap_or_default(),
                    metadata.name.clone().unwrap_or_default(),
                );
                let pool_wakes = if turn.is_woken { turn.pool_wakes } else { 0 };
                *turn = Turn { object, pool_wakes, reworded: turn.reworded, ..Turn::default() };
                Ok(())
            }
        }
    }

    /// Ends a look, and returns the time until the next turn.
    pub(super) fn book(
        &self,
        run_id: &str,
        generation: Option<i64>,
        pool: Option<PoolSeen>,
        now: Duration,
    ) -> Duration {
        let mut turns = self.turns();
        let period =
            SPACING.saturating_mul(u32::try_from(turns.len()).unwrap_or(u32::MAX)).max(PERIOD_MIN);
        if let Some(turn) = turns.get_mut(run_id) {
            turn.booked = Some((generation, now.saturating_add(period)));
            turn.pool = pool;
        }
        period
    }

    /// Lets the next look at the object of a run begin at once. Returns its namespace and its name.
    pub(super) fn wake(&self, run_id: &str) -> Option<(String, String)> {
        let mut turns = self.turns();
        let turn = turns.get_mut(run_id)?;
        turn.is_woken = true;
        Some(turn.object.clone())
    }

    /// Like [`Self::wake`], for the objects of one kind whose pool has trouble that their last look did not see.
    pub(super) fn wake_by_pools(&self, kind: &str, reports: &PoolReports) -> Vec<(String, String)> {
        let mut turns = self.turns();
        let due = turns.iter_mut().filter(|(run_id, turn)| {
            run_id.starts_with(kind)
                && !turn.is_woken
                && turn.pool_wakes < POOL_WAKES_MAX
                && turn.pool.as_ref().is_some_and(|pool| pool.has_news(reports))
        });
        due.map(|(_, turn)| {
            turn.is_woken = true;
            turn.pool_wakes += 1;
            turn.object.clone()
        })
        .collect()
    }

    /// Returns whether a new message may be written now, and records that.
    pub(super) fn may_reword(&self, run_id: &str, now: Duration) -> bool {
        let mut turns = self.turns();
        let is_due = |turn: &&mut Turn| {
            turn.reworded.is_none_or(|last| now.saturating_sub(last) >= REWORDING_PERIOD_MIN)
        };
        turns.get_mut(run_id).filter(is_due).map(|turn| turn.reworded = Some(now)).is_some()
    }

    /// The object has ended, or was deleted.
    pub(super) fn forget(&self, run_id: &str) {
        self.turns().remove(run_id);
    }

    /// The number of active objects.
    pub(super) fn len(&self) -> usize {
        self.turns().len()
    }

    fn turns(&self) -> MutexGuard<'_, HashMap<String, Turn>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::PoolReport;

    const AT: fn(u64) -> Duration = Duration::from_millis;

    fn object(generation: i64) -> ObjectMeta {
        ObjectMeta { generation: Some(generation), ..ObjectMeta::default() }
    }

    #[test]
    fn an_object_waits_for_its_turn_unless_it_changed_or_its_run_ended() {
        let turns = Turns::default();
        turns.begin("a", &object(1), AT(0)).unwrap();
        turns.book("a", Some(1), None, AT(0));
        assert_eq!(turns.begin("a", &object(1), AT(300)), Err(AT(1_700)));
        assert_eq!(turns.begin("a", &object(2), AT(300)), Ok(()));
        assert!(turns.wake("a").is_some(), "the run ends during the look");
        turns.book("a", Some(2), None, AT(300));
        assert_eq!(turns.begin("a", &object(2), AT(301)), Ok(()));
    }

    fn with_obstacle(pool: &str, reason: &str) -> PoolReports {
        [(pool.to_owned(), PoolReport { obstacle: Some(reason.to_owned()), impairment: None })]
            .into()
    }

    #[test]
    fn a_kill_wakes_the_objects_of_its_pool_once_although_the_obstacle_is_the_same() {
        let turns = Turns::default();
        let mut reports = with_obstacle("lab:gpu", "PodsUnschedulable");
        for woken in [1, 0] {
            turns.begin("job-a", &object(1), AT(0)).unwrap();
            turns.book("job-a", Some(1), Some(PoolSeen::new("lab:gpu", &reports)), AT(0));
            reports.get_mut("lab:gpu").unwrap().impairment =
                Some((Reason::RunnerEvicted, String::new()));
            assert_eq!(turns.wake_by_pools("job", &reports).len(), woken);
        }
    }

    #[test]
    fn a_new_obstacle_wakes_the_objects_of_its_pool_at_most_twice_between_their_turns() {
        let turns = Turns::default();
        let look = |obstacles, at| {
            turns.begin("job-a", &object(1), AT(at)).unwrap();
            turns.book("job-a", Some(1), Some(PoolSeen::new("lab:gpu", obstacles)), AT(at));
        };
        let woken = |obstacles: &_| turns.wake_by_pools("job", obstacles).len();
        let typo = with_obstacle("lab:gpu", "ImagePullFailed");
        let full = with_obstacle("lab:gpu", "PodsUnschedulable");
        look(&typo, 0);
        assert_eq!([&typo, &with_obstacle("lab:cpu", "PodsRefused")].map(woken), [0, 0]);
        assert_eq!(turns.wake_by_pools("gauntlet", &full), []);
        for obstacles in [&full, &typo] {
            assert_eq!([obstacles, obstacles].map(woken), [1, 0]);
            look(obstacles, 100);
        }
        assert_eq!(woken(&full), 0);
        look(&typo, 2_100);
        assert_eq!(woken(&full), 1);
    }

    #[test]
    fn a_thousand_objects_get_twenty_turns_a_second() {
        let turns = Turns::default();
        let mut looks = 0;
        // Each of them changes every second, for ten minutes.
        for second in 0..600 {
            let now = Duration::from_secs(second);
            for id in (0..1_000).map(|number: u32| number.to_string()) {
                if turns.begin(&id, &object(1), now).is_ok() {
                    turns.book(&id, Some(1), None, now);
                    looks += u32::from(now >= AT(100_000));
                }
            }
        }
        assert_eq!(looks, 20 * 500);
    }
}
