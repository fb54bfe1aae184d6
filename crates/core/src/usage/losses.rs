//! Divides the GPU time of a Training, and finds its largest loss.

use alloc::vec::Vec;

use super::{Activity, ActivityUsage, RunUsage};
use crate::training::TrainingSpec;

/// A loss of less than one part in this many is not worth a change.
const NOTABLE_PART: u64 = 50;

/// The reserved GPU time of a Training in microseconds. The parts add up to all of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GpuSplit {
    /// Playing games.
    pub self_play: u64,
    /// The first model, `prepare` and `train`.
    pub training: u64,
    /// Gates and rating matches.
    pub matches: u64,
    /// Starting programs.
    pub startup: u64,
    /// Fetching inputs and storing outputs.
    pub transfers: u64,
    /// Unsuccessful attempts after their last checkpoint, replays and checks.
    pub repeated: u64,
}

/// The ways in which a Training loses GPU time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossKind {
    /// See [`GpuSplit::startup`].
    Startup,
    /// See [`GpuSplit::transfers`].
    Transfers,
    /// See [`GpuSplit::repeated`].
    Repeated,
    /// The program of this activity runs, and its GPU does nothing.
    Idle(Activity),
}

/// GPU time that did no useful work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss {
    /// The cause.
    pub kind: LossKind,
    /// Microseconds.
    pub gpu_us: u64,
    /// A sentence that says what to change.
    pub remedy: &'static str,
}

impl ActivityUsage {
    /// Work, start-up, transfers and discarded time. A node's clock may differ a little from the leader's, so each part gets
    /// at most what is left.
    fn parts(&self) -> [u64; 4] {
        let mut left = self.reserved_us;
        let mut take = |wanted: u64| {
            let part = wanted.min(left);
            left -= part;
            part
        };
        let discarded = take(self.discarded_us);
        let startup = take(self.startup_us);
        let transfers = take(self.transfers_us);
        [left, startup, transfers, discarded]
    }

    /// The part of its work in which the GPUs did nothing.
    fn idle(&self) -> u64 {
        let [work, startup, transfers, _discarded] = self.parts();
        let idle = self.measured.gpu_known_us.saturating_sub(self.measured.gpu_busy_us);
        idle.saturating_sub(startup.saturating_add(transfers)).min(work)
    }
}

impl RunUsage {
    /// Divides the GPU time of a Training.
    #[must_use]
    pub fn split(&self) -> GpuSplit {
        let mut split = GpuSplit::default();
        for (activity, usage) in &self.activities {
            let [work, startup, transfers, discarded] = usage.parts();
            let own = match activity {
                Activity::SelfPlay => &mut split.self_play,
                Activity::Training => &mut split.training,
                Activity::Matches => &mut split.matches,
                Activity::Repeated => &mut split.repeated,
            };
            *own = own.saturating_add(work);
            split.startup = split.startup.saturating_add(startup);
            split.transfers = split.transfers.saturating_add(transfers);
            split.repeated = split.repeated.saturating_add(discarded);
        }
        split
    }

    /// The largest loss of a Training with this spec; `None` if all are small.
    #[must_use]
    pub fn largest_loss(&self, spec: &TrainingSpec) -> Option<Loss> {
        let split = self.split();
        let mut losses = Vec::from([
            (LossKind::Startup, split.startup),
            (LossKind::Transfers, split.transfers),
            (LossKind::Repeated, split.repeated),
        ]);
        let working =
            self.activities.iter().filter(|(activity, _)| **activity != Activity::Repeated);
        losses.extend(working.map(|(activity, usage)| (LossKind::Idle(*activity), usage.idle())));
        let (kind, gpu_us) = losses.into_iter().max_by_key(|(_, gpu_us)| *gpu_us)?;
        let is_notable = gpu_us > self.total.reserved.gpu_us / NOTABLE_PART;
        is_notable.then(|| Loss { kind, gpu_us, remedy: self.remedy(kind, spec) })
    }

    fn remedy(&self, kind: LossKind, spec: &TrainingSpec) -> &'static str {
        let with_most = |part: fn(&ActivityUsage) -> u64| {
            let most = self.activities.iter().max_by_key(|(_, usage)| part(usage));
            most.map_or(Activity::SelfPlay, |(activity, _)| *activity)
        };
        match kind {
            LossKind::Startup => match with_most(|usage| usage.startup_us) {
                Activity::SelfPlay if !spec.play.task.persistent => {
                    "set play.persistent, so that one process plays many shards"
                }
                Activity::Training if !spec.train.task.persistent => {
                    "set train.persistent, so that one process trains all generations"
                }
                _ if !spec.shares_gpus => {
                    "set share_gpus if all programs fit into one GPU, so that they stay loaded"
                }
                _ => "keep machines for longer, or let the programs load faster",
            },
            LossKind::Transfers => match with_most(|usage| usage.transfers_us) {
                Activity::Training if spec.prepare.is_none() => {
                    "add a prepare step, so that the trainer fetches only its samples"
                }
                Activity::SelfPlay if !spec.streams => {
                    "set play.stream, so that players go on while their shards are stored"
                }
                _ => "write smaller files, or use machines with faster links between them",
            },
            LossKind::Repeated => {
                let replayed = self.activities.get(&Activity::Repeated);
                let replayed = replayed.map_or(0, |usage| usage.reserved_us);
                match with_most(|usage| usage.discarded_us) {
                    _ if replayed > self.split().repeated / 2 => {
                        "lower react.audit_ppm, and add a store so that no shard is lost"
                    }
                    Activity::Training => "let the trainer store checkpoints more often",
                    _ => "use smaller shards, so that a lost or failed attempt costs fewer games",
                }
            }
            LossKind::Idle(Activity::SelfPlay) if !spec.streams => {
                "set play.stream, so that batches stay full to the end of each shard"
            }
            LossKind::Idle(Activity::Training) if spec.prepare.is_none() => {
                "move the reading and shuffling of games to a prepare step, which needs no GPU"
            }
            LossKind::Idle(Activity::Training) => {
                "use larger batches, or give the trainer more CPUs to load its data"
            }
            LossKind::Idle(Activity::Matches) => {
                "play several pairs at once with gate.batch_pairs, or let each reserve a part of a GPU"
            }
            LossKind::Idle(_) => {
                "play more games at once, or let each player reserve a part of a GPU"
            }
        }
    }
}
