//! Pools: pods of one image in one namespace of Kubernetes. Each pod has a runner, which claims the items of its pool.
//!
//! Example: the pool `gpu` of the namespace `lab` is `lab:gpu`. Its items need the capability `pool lab:gpu`. The runner in
//! the pod `ringrift-gpu-5d9f8c7b6d-x2xkq` is the node `pool:lab:gpu:5d9f8c7b6d-x2xkq`. It has that capability, and so gets
//! no other items.

use std::collections::BTreeSet;
use std::ops::Bound;

use crate::id::{NodeId, QueueName};
use crate::limits;
use crate::time::Span;

const WORD: &str = "pool ";
const RUNNER: &str = "pool:";
const SCOPE: &str = "namespace:";
/// The longest name of a namespace.
const NAMESPACE_BYTES_MAX: usize = 63;
/// The end of a pod's name that tells it from the other pods of its Deployment.
const POD_END_BYTES: usize = 16;

const _: () = assert!(
    RUNNER.len() + NAMESPACE_BYTES_MAX + limits::POOL_NAME_BYTES_MAX + 2 + POD_END_BYTES
        <= limits::NAME_BYTES_MAX
);

/// Whether the text is the name of a pool with its namespace, such as `lab:gpu`.
#[must_use]
pub fn is_name(text: &str) -> bool {
    let is_label = |part: &str, most: usize| {
        (1..=most).contains(&part.len())
            && part.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    text.split_once(':').is_some_and(|(namespace, name)| {
        is_label(namespace, NAMESPACE_BYTES_MAX) && is_label(name, limits::POOL_NAME_BYTES_MAX)
    })
}

/// The capability of a pool.
#[must_use]
pub fn capability(pool: &str) -> String {
    format!("{WORD}{pool}")
}

/// The pool that some capabilities name.
#[must_use]
pub fn among(capabilities: &BTreeSet<String>) -> Option<&str> {
    all_among(capabilities).next()
}

/// All pools that capabilities name.
pub fn all_among(capabilities: &BTreeSet<String>) -> impl Iterator<Item = &str> {
    let from_first = capabilities.range::<str, _>((Bound::Included(WORD), Bound::Unbounded));
    from_first.map_while(|word| word.strip_prefix(WORD))
}

/// The node of the runner in a pod; `None` if Kubernetes would not accept the names.
#[must_use]
pub fn runner(pool: &str, pod: &str) -> Option<NodeId> {
    let end = pod.get(pod.len().saturating_sub(POD_END_BYTES)..)?.trim_start_matches('-');
    (is_name(pool) && !end.contains(':')).then(|| format!("{RUNNER}{pool}:{end}").parse().ok())?
}

/// The pool of a node; `None` if the node is no runner.
#[must_use]
pub fn of_runner(node: &str) -> Option<&str> {
    Some(node.strip_prefix(RUNNER)?.rsplit_once(':')?.0).filter(|pool| is_name(pool))
}

/// The namespace of a runner; `None` if the node is no runner.
#[must_use]
pub fn namespace_of(node: &str) -> Option<&str> {
    Some(of_runner(node)?.split_once(':')?.0)
}

/// The name that stands for a namespace wherever callers and blobs are confined to a queue, such as `namespace:lab`.
/// It takes a namespace, or one of its pools.
#[must_use]
pub fn scope(pool: &str) -> Option<QueueName> {
    scope_by_id(pool.split(':').next()?)
}

/// The same for a namespace, or for a deleted one such as `lab:5b1c09ae`.
#[must_use]
pub fn scope_by_id(id: &str) -> Option<QueueName> {
    format!("{SCOPE}{id}").parse().ok()
}

/// The namespace that a [`scope`] stands for; `None` for a queue.
#[must_use]
pub fn namespace_in(scope: &QueueName) -> Option<&str> {
    scope.as_str().strip_prefix(SCOPE)
}

/// Whether the pool is in the namespace that `scope` stands for.
#[must_use]
pub fn is_in(scope: &QueueName, pool: Option<&str>) -> bool {
    pool.is_some_and(|pool| pool.split(':').next() == namespace_in(scope))
}

/// The cause for which a pool has fewer runners than its work needs. Only the controller sees it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Obstacle {
    /// One word, such as `ImagePullFailed`.
    pub word: String,
    /// A sentence.
    pub message: String,
}

/// The work of a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Active runs.
    pub runs: u64,
    /// Slots that the work could use now: items that are held, and those that could be claimed.
    pub slots: u64,
    /// Of these, the slots of runs whose tasks take an unknown time.
    pub slots_untimed: u64,
    /// The time that one slot would need for all remaining tasks of the other runs.
    pub work: Span,
}

/// The settings that decide about the size of a pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizing {
    /// The fewest runners.
    pub min: u32,
    /// The most runners.
    pub max: u32,
    /// Slots of each runner.
    pub slots: u32,
    /// The pool grows if its work would take longer.
    pub target_wait: Span,
    /// The most pods that may wait for their start.
    pub start_together: u32,
}

impl Sizing {
    /// The runners that a pool needs, of which `ready` are there and `busy` hold items.
    ///
    /// Example: runners have 4 slots, and work may wait for a minute. 10,000 tasks of 10 ms need one runner. Ten tasks of an
    /// hour need three, and so do ten tasks of unknown length.
    #[must_use]
    pub fn runners(&self, backlog: &Backlog, ready: u32, busy: u32) -> u32 {
        let slots = u64::from(self.slots.max(1));
        let timed = backlog.slots.saturating_sub(backlog.slots_untimed);
        let in_time = backlog.work.0.div_ceil(self.target_wait.0.max(1)).max(1).min(timed);
        let needed = backlog.slots_untimed.saturating_add(in_time).div_ceil(slots);
        let needed = u32::try_from(needed).unwrap_or(u32::MAX).max(busy).max(self.min);
        needed.min(self.max).min(ready.saturating_add(self.start_together))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_runner_holds_its_pool() {
        let node = runner("lab:gpu", "ringrift-gpu-5d9f8c7b6d-x2xkq").unwrap();
        assert_eq!(
            (node.as_str(), of_runner(node.as_str())),
            ("pool:lab:gpu:5d9f8c7b6d-x2xkq", Some("lab:gpu"))
        );
        let longest = format!("{}:{}", "n".repeat(63), "p".repeat(40));
        assert!(runner(&longest, &"x".repeat(253)).is_some());
        for (pool, pod) in [("lab", "p"), ("lab:a:b", "p"), ("lab:gpu", "other:p"), (":gpu", "p")] {
            assert_eq!(runner(pool, pod), None, "{pool} {pod}");
        }
        assert_eq!((of_runner("gpu-7"), of_runner("pool:a:b")), (None, None));
    }

    #[test]
    fn a_pool_grows_with_the_time_that_its_work_takes() {
        let sizing =
            Sizing { min: 0, max: 16, slots: 4, target_wait: Span::seconds(60), start_together: 8 };
        let timed = |slots, each_ms: u64| Backlog {
            runs: 1,
            slots,
            slots_untimed: 0,
            work: Span(slots * each_ms),
        };
        let untimed = |slots| Backlog { slots_untimed: slots, ..timed(slots, 0) };
        assert_eq!(sizing.runners(&Backlog::default(), 3, 0), 0);
        assert_eq!(sizing.runners(&timed(10_000, 10), 0, 0), 1);
        assert_eq!(sizing.runners(&timed(5, 0), 0, 0), 1, "tasks may take less than a millisecond");
        assert_eq!(sizing.runners(&timed(10, 3_600_000), 0, 0), 3);
        assert_eq!(sizing.runners(&untimed(10), 0, 0), 3);
        assert_eq!(sizing.runners(&untimed(10_000), 2, 2), 10, "at most eight pods wait");
        assert_eq!(sizing.runners(&untimed(10_000), 12, 12), 16);
        assert_eq!(sizing.runners(&timed(5, 10), 5, 5), 5, "busy runners stay");
        assert_eq!(Sizing { min: 2, ..sizing }.runners(&Backlog::default(), 0, 0), 2);
    }
}
