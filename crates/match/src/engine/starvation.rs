//! Measures for how long an engine was ready to run but got no CPU.
//!
//! A late reply loses the game, and a busy machine makes replies late. The kernel knows which of
//! the two it was: it counts, for each thread, the time spent running and waiting for a CPU.

use std::collections::BTreeMap;
use std::time::Duration;
use std::{fs, process};

/// Threads that are looked at: the largest engines have one for each CPU.
const THREADS_MAX: usize = 1_024;

#[derive(Debug, Clone, Copy, Default)]
struct Times {
    running: Duration,
    waiting: Duration,
}

/// By thread id.
type Threads = BTreeMap<u32, Times>;

/// The kernel's counters at one moment. If it keeps none, a late reply has no excuse.
#[derive(Debug, Default)]
pub(super) struct Waits {
    engine: Threads,
    runner: Threads,
}

impl Waits {
    /// `engine` has the ids of its processes.
    pub(super) fn of(engine: &[u32]) -> Self {
        Self {
            engine: engine.iter().copied().flat_map(threads).take(THREADS_MAX).collect(),
            runner: threads(process::id()).collect(),
        }
    }

    /// The part of `elapsed` that is due to the machine.
    ///
    /// An engine's threads wait at the same time, and so does the runner's main thread, so these waits do not add up. The
    /// thread that reads the reply waits after them. Time in which the search ran is never excused.
    pub(super) fn since(&self, before: &Self, elapsed: Duration) -> Duration {
        let engine = growth(&self.engine, &before.engine);
        let mut readers = growth(&self.runner, &before.runner);
        let main = readers.remove(&process::id()).unwrap_or_default().waiting;
        let longest = |all: &Threads| all.values().map(|it| it.waiting).max().unwrap_or_default();
        let running = engine.values().map(|it| it.running);
        let busiest = running.clone().max().unwrap_or_default();
        // Of several search threads, the one that replies may have got the least.
        let search = running.filter(|it| *it >= busiest / 2).min().unwrap_or_default();
        (longest(&engine) + longest(&readers)).max(main).min(elapsed.saturating_sub(search))
    }
}

/// A process and all its descendants, such as a script and the engine that it starts.
pub(super) fn process_tree(root: u32) -> Vec<u32> {
    // Not every kernel has `/proc/PID/task/TID/children`.
    let mut children = BTreeMap::<u32, Vec<u32>>::new();
    for (parent, id) in ids_in("/proc").filter_map(|id| Some((parent(id)?, id))) {
        children.entry(parent).or_default().push(id);
    }
    let mut tree = Vec::new();
    let mut open = vec![root];
    while let Some(id) = open.pop() {
        tree.push(id);
        open.extend(children.remove(&id).unwrap_or_default());
    }
    tree
}

fn parent(process: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    stat.rsplit_once(") ")?.1.split(' ').nth(1)?.parse().ok()
}

fn threads(process: u32) -> impl Iterator<Item = (u32, Times)> {
    ids_in(&format!("/proc/{process}/task")).filter_map(move |thread| {
        let text = fs::read_to_string(format!("/proc/{process}/task/{thread}/schedstat")).ok()?;
        let mut times = text.split(' ').map_while(|it| it.parse().ok()).map(Duration::from_nanos);
        Some((thread, Times { running: times.next()?, waiting: times.next()? }))
    })
}

fn ids_in(directory: &str) -> impl Iterator<Item = u32> + use<> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
}

fn growth(now: &Threads, before: &Threads) -> Threads {
    let grown = |(id, now): (&u32, &Times)| {
        let Times { running, waiting } = before.get(id).copied().unwrap_or_default();
        (
            *id,
            Times {
                running: now.running.saturating_sub(running),
                waiting: now.waiting.saturating_sub(waiting),
            },
        )
    };
    now.iter().map(grown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Threads as milliseconds of running and waiting. The runner's first one is its main thread.
    fn excused_of_100(engine: &[[u64; 2]], runner: &[[u64; 2]]) -> u128 {
        let threads = |all: &[[u64; 2]]| -> Threads {
            let times = all.iter().map(|thread| thread.map(Duration::from_millis));
            (process::id()..)
                .zip(times.map(|[running, waiting]| Times { running, waiting }))
                .collect()
        };
        let waits = Waits { engine: threads(engine), runner: threads(runner) };
        waits.since(&Waits::default(), Duration::from_millis(100)).as_millis()
    }

    #[test]
    fn each_moment_is_excused_once() {
        assert_eq!(excused_of_100(&[[20, 80]], &[[0, 95], [0, 30]]), 80);
        assert_eq!(excused_of_100(&[[1, 30], [1, 25]], &[[0, 30]]), 30, "it waits for a GPU too");
        assert_eq!(excused_of_100(&[[20, 50]], &[[0, 0], [0, 30]]), 80);
        assert_eq!(excused_of_100(&[[0, 100], [100, 0]], &[]), 0, "only its script waits");
        assert_eq!(excused_of_100(&[[60, 40], [100, 0]], &[]), 40);
    }

    #[test]
    fn descendants_are_measured() {
        let tree = process_tree(std::os::unix::process::parent_id());
        assert!(Waits::of(&tree).engine.contains_key(&process::id()));
        assert!(Waits::of(&[0]).engine.is_empty());
    }
}
