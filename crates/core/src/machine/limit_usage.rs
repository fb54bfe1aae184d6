//! Measures the use of the [cluster's limits](crate::limit_usage), and finds their largest users.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::callers::is_kept_for;
use super::state::history::TaskKey;
use super::state::index::results;
use super::{Frozen, Machine};
use crate::command::session::Answer;
use crate::data::BlobId;
use crate::id::{QueueName, RunId};
use crate::limit_usage::{ClusterLimit, LimitUsage, USERS_NAMED_MAX};
use crate::queue::item::Item;
use crate::queue::pool;
use crate::{limits, ratings};

/// The users of blobs whose shares are counted exactly. The others are left out by an estimate that counts shared parts twice.
const EXACT_USERS_MAX: usize = 20;

fn usage(limit: ClusterLimit, used: usize, most: usize) -> LimitUsage {
    LimitUsage::new(limit, used as u64, most as u64)
}

impl Machine {
    /// The limits that are [near](LimitUsage::is_near), without their users.
    #[must_use]
    pub fn near_limits(&self) -> Vec<LimitUsage> {
        self.limit_usages().filter(LimitUsage::is_near).collect()
    }

    /// The use of all limits, without their users. Far below its limit, that of results also counts those of ended runs.
    pub fn limit_usages(&self) -> impl Iterator<Item = LimitUsage> {
        use ClusterLimit as L;
        let Self { facts, index, bounds } = self;
        let matchups = facts.ratings.values().map(|pool| pool.records()).sum();
        self.catalog_usages().into_iter().chain([
            usage(L::Checkpoints, self.tasks_with_checkpoints(), limits::CHECKPOINTS_MAX),
            LimitUsage::new(L::Items, self.records(), bounds.records),
            LimitUsage::new(L::ItemBytes, index.bytes, bounds.bytes),
            usage(L::ItemKinds, index.classes, limits::CLASSES_MAX),
            usage(L::Arrays, self.lasting_arrays(), bounds.arrays),
            // The other ended runs make room by themselves.
            usage(L::Runs, facts.runs.len().saturating_sub(index.ended.len()), bounds.runs),
            usage(L::WaitingRuns, facts.awaited_runs.len(), limits::RUNS_WAITING_MAX),
            self.result_usage(),
            usage(L::Trainings, facts.trainings.len(), limits::TRAININGS_MAX),
            usage(L::Optimizations, facts.optimizations.len(), limits::OPTIMIZATIONS_MAX),
            usage(L::Queues, facts.queues.len(), limits::QUEUES_MAX),
            usage(L::Nodes, facts.capacities.len(), limits::NODES_MAX),
            usage(L::DrainedNodes, facts.drains.len(), limits::NODES_MAX),
            usage(L::Sessions, facts.sessions.len(), limits::SESSIONS_MAX),
            usage(L::Replies, index.answers, limits::ANSWERS_MAX),
            usage(L::ReplyItems, index.answer_ids, limits::ANSWER_IDS_MAX),
            usage(L::Locks, facts.locks.len(), limits::LOCKS_MAX),
            usage(L::LockWaiters, index.waits_due.len(), limits::LOCK_WAITERS_IN_ALL_MAX),
            usage(L::Tokens, facts.access.tokens(facts.now).count(), limits::TOKENS_MAX),
            usage(L::Identities, facts.access.identities().len(), limits::IDENTITIES_MAX),
            usage(L::RemovedMembers, facts.members.retired(), limits::MEMBERS_RETIRED_MAX),
            usage(L::RatingPools, facts.ratings.len(), ratings::POOLS_MAX),
            usage(L::RatingMatchups, matchups, ratings::RECORDS_MAX),
        ])
    }

    /// Those of the blobs, and of their parts.
    pub(super) fn catalog_usages(&self) -> [LimitUsage; 2] {
        let catalog = &self.facts.catalog;
        let room = self.catalog_limits();
        [
            usage(ClusterLimit::Blobs, catalog.blobs().len(), room.blobs),
            usage(ClusterLimit::BlobParts, catalog.part_count(), room.parts),
        ]
    }

    /// That of the cluster or of a namespace, whichever is closer to its limit.
    fn result_usage(&self) -> LimitUsage {
        let of_bytes = |(used, most)| LimitUsage::new(ClusterLimit::ResultBytes, used, most);
        let kept = &self.index.results;
        let most = self.bounds.task_bytes;
        let rough = of_bytes((kept.total(), most));
        // No namespace is near its share then, and the ended runs need not be read.
        if kept.total() < most / 2 {
            return rough;
        }
        let usages = kept.usages(most, |id| self.run(id).map_or(0, results::bytes_of));
        usages
            .into_iter()
            .map(of_bytes)
            .max_by_key(|usage| (usage.is_reached(), usage.percent()))
            .unwrap_or(rough)
    }
}

/// Sums amounts by their users, and keeps the largest.
fn largest<K: Ord>(amounts: impl IntoIterator<Item = (K, u64)>, most: usize) -> Vec<(K, u64)> {
    let mut sums = BTreeMap::<K, u64>::new();
    for (user, amount) in amounts {
        *sums.entry(user).or_default() += amount;
    }
    let mut sorted = Vec::from_iter(sums.into_iter().filter(|(_, amount)| *amount > 0));
    sorted.sort_by_key(|(_, amount)| Reverse(*amount));
    sorted.truncate(most);
    sorted
}

fn of_queue(queue: &QueueName) -> String {
    format!("queue {queue}")
}

impl Frozen {
    /// The largest users of a limit, with their amounts. It may read all items or blobs.
    #[must_use]
    pub fn largest_users(&self, limit: ClusterLimit) -> Vec<(String, u64)> {
        use ClusterLimit as L;
        let facts = &self.facts;
        let one_each =
            |users: &mut dyn Iterator<Item = String>| Vec::from_iter(users.map(|user| (user, 1)));
        let lasting_runs = facts
            .runs
            .values()
            .filter(|run| run.ended.is_none() || facts.owners.contains_key(&run.id));
        let amounts = match limit {
            L::Blobs | L::BlobParts => self.users_of_blobs(limit),
            L::Checkpoints => {
                let tasks = facts.history.checkpoints.keys().chain(facts.history.kept.keys());
                one_each(&mut tasks.filter_map(|task| self.user_of_task(task)))
            }
            L::Items => self.users_of_items(|_| 1),
            L::ItemBytes => self.users_of_items(|item| item.request.bytes()),
            L::ItemKinds => {
                let requests = self.unfinished_items().map(|item| &item.request);
                let kinds = BTreeSet::from_iter(
                    requests.map(|request| (&request.queue, &request.work_type, &request.needs)),
                );
                one_each(&mut kinds.into_iter().map(|(queue, _, _)| of_queue(queue)))
            }
            L::Arrays => {
                let unfinished = facts.arrays.values().filter(|array| {
                    array.ended.completed + array.ended.dead + array.ended.cancelled < array.count
                });
                one_each(&mut unfinished.map(|array| of_queue(&array.request.queue)))
            }
            L::Runs => one_each(&mut lasting_runs.map(|run| of_queue(&run.queue))),
            L::WaitingRuns => {
                let runs = facts.awaited_runs.keys().filter_map(|id| facts.runs.get(id));
                one_each(&mut runs.map(|run| of_queue(&run.queue)))
            }
            L::ResultBytes => lasting_runs
                .map(|run| (self.user_of_run(&run.id), results::bytes_of(run)))
                .collect(),
            L::Trainings => {
                one_each(&mut facts.trainings.values().map(|training| of_queue(&training.queue)))
            }
            L::Optimizations => {
                one_each(&mut facts.optimizations.values().map(|search| of_queue(&search.queue)))
            }
            L::Nodes => {
                let pools = facts.capacities.keys().map(|node| pool::of_runner(node.as_str()));
                one_each(
                    &mut pools.map(|pool| {
                        pool.map_or("agents".to_string(), |name| format!("pool {name}"))
                    }),
                )
            }
            L::Sessions => one_each(
                &mut facts.authors.sessions.values().map(|caller| format!("caller {caller}")),
            ),
            L::Replies => self.users_of_replies(|_| 1),
            L::ReplyItems => self.users_of_replies(Answer::ids),
            L::Locks => {
                one_each(&mut facts.locks.values().map(|lock| format!("owner {}", lock.owner)))
            }
            L::LockWaiters => {
                let locks = facts.locks.iter();
                locks
                    .map(|(name, lock)| (format!("lock {name}"), lock.waiters.len() as u64))
                    .collect()
            }
            L::Tokens => {
                let queues =
                    facts.access.tokens(facts.now).map(|token| token.principal.queue.as_ref());
                one_each(
                    &mut queues
                        .map(|queue| queue.map_or("tokens without a queue".to_string(), of_queue)),
                )
            }
            L::RatingMatchups => {
                let pools = facts.ratings.iter();
                pools.map(|(name, pool)| (format!("pool {name}"), pool.records() as u64)).collect()
            }
            // Each user has one.
            L::Queues | L::DrainedNodes | L::Identities | L::RemovedMembers | L::RatingPools => {
                Vec::new()
            }
        };
        largest(amounts, USERS_NAMED_MAX)
    }

    fn unfinished_items(&self) -> impl Iterator<Item = &Item> {
        self.facts.items.values().filter(|item| item.state.ended().is_none())
    }

    fn users_of_items(&self, amount: impl Fn(&Item) -> u64) -> Vec<(String, u64)> {
        let amounts = self.unfinished_items().map(|item| {
            ((item.origin().map(|origin| &origin.run), &item.request.queue), amount(item))
        });
        let sums = largest(amounts, usize::MAX).into_iter();
        sums.map(|((run, queue), sum)| {
            (run.map_or_else(|| of_queue(queue), |id| self.user_of_run(id)), sum)
        })
        .collect()
    }

    fn users_of_replies(&self, amount: impl Fn(&Answer) -> usize) -> Vec<(String, u64)> {
        let of_session = |(id, caller)| {
            let used: usize = self.facts.sessions.get(id)?.answers.values().map(&amount).sum();
            Some((format!("replies to {caller}"), used as u64))
        };
        self.facts.authors.sessions.iter().filter_map(of_session).collect()
    }

    /// The runs of a Training or an Optimization count for it, since forgetting one of them frees little.
    fn user_of_run(&self, id: &RunId) -> String {
        let is_user = |parent: &&RunId| *parent == id || is_kept_for(parent, id);
        if let Some(training) = self.facts.trainings.keys().find(is_user) {
            format!("Training {training}")
        } else if let Some(optimization) = self.facts.optimizations.keys().find(is_user) {
            format!("Optimization {optimization}")
        } else {
            format!("run {id}")
        }
    }

    fn user_of_task(&self, task: &TaskKey) -> Option<String> {
        match task {
            TaskKey::OfJob(run, _) => Some(self.user_of_run(run)),
            TaskKey::Item(id) => Some(of_queue(&self.facts.items.get(id)?.request.queue)),
        }
    }

    /// A blob counts for each of its users.
    fn users_of_blobs(&self, limit: ClusterLimit) -> Vec<(String, u64)> {
        let facts = &self.facts;
        let catalog = self.catalog();
        let mut roots = BTreeMap::<String, Vec<BlobId>>::new();
        for id in facts.runs.keys().chain(facts.trainings.keys()).chain(facts.optimizations.keys())
        {
            let of_user = roots.entry(self.user_of_run(id)).or_default();
            of_user.extend(self.products_of(id));
            of_user.extend(facts.runs.get(id).into_iter().flat_map(|run| run.inputs()));
        }
        for (task, history) in facts.history.kept.iter() {
            let Some(user) = self.user_of_task(task) else { continue };
            roots.entry(user).or_default().extend(history.kept().iter().map(|kept| kept.tree));
        }
        roots.insert("named data".to_string(), catalog.named().collect());

        let parts = |id: &BlobId| catalog.parts(id).len() as u64;
        let estimates =
            roots.iter().map(|(user, blobs)| (user, blobs.iter().map(|id| 1 + parts(id)).sum()));
        let exact = largest(estimates, EXACT_USERS_MAX).into_iter().map(|(user, _)| {
            let blobs = catalog.with_parts(roots[user].iter().copied());
            let known = blobs.iter().filter(|id| catalog.blobs().contains_key(id));
            let amount = if limit == ClusterLimit::Blobs {
                known.count() as u64
            } else {
                known.map(parts).sum()
            };
            (user.clone(), amount)
        });
        exact.collect()
    }
}
