//! The check of a generation's shards before it is closed.
//!
//! Example: the games of gpu-3 are half as long as all others. Another node plays four of its shards again, and gets other digests.
//! A third node plays all of them, and agrees with the second. Its shards take the place of those of gpu-3. If it
//! agrees with gpu-3 instead, the second node is wrong, and a further round replaces the shards of that one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::iter::once;

use ringrift_stats::chance::Chance;
use ringrift_stats::outlier::stands_out;

use super::results::{self, Printed, Shards};
use super::{Planner, Ruling};
use crate::command::FORMAT_11;
use crate::id::NodeId;
use crate::preference;
use crate::run::RunSpec;
use crate::training::{Finding, Findings, Played, Signal, Stage, TrainingSpec, TrainingStep};

/// Fewer shards of other nodes do not show what is usual.
const OTHERS_MIN: usize = 8;
/// Shards of a suspect that the first round plays. Chance makes suspects too.
const SAMPLE_MAX: usize = 4;
/// The Training pauses if more than one in so many shards of a generation were wrong.
const SHARDS_PER_WRONG_ONE: usize = 20;

/// The rounds play a sample of the doubted node's shards, all its shards, and all shards of a wrong witness.
const SAMPLE: u8 = 1;
const OF_DOUBTED: u8 = 2;
const OF_WITNESS: u8 = Stage::CHECK_ROUNDS;

/// The node whose shards are played again. A generation has one at most, so that all other nodes can play them.
struct Doubt {
    node: NodeId,
    signal: Option<Signal>,
    /// The shards of the first round.
    sample: Vec<u32>,
}

fn of_node<'a>(shards: &'a Shards, node: &'a NodeId) -> impl Iterator<Item = u32> + 'a {
    shards.iter().filter(move |(_, it)| it.node.as_ref() == Some(node)).map(|(index, _)| *index)
}

/// The replayed shards whose digests differ from the first ones.
fn differing<'a>(
    first: &'a Shards,
    again: &'a Shards,
) -> impl Iterator<Item = (&'a u32, &'a Printed)> {
    again
        .iter()
        .filter(|(index, shard)| first.get(index).is_none_or(|it| it.output != shard.output))
}

/// The number of nodes that have played these shards.
fn players(shards: &Shards) -> usize {
    shards.values().map(|shard| &shard.node).collect::<BTreeSet<_>>().len()
}

impl Planner<'_> {
    /// Closes a generation whose shards are all there and checked.
    pub(super) fn close(&self, number: u32) -> Result<TrainingStep, Ruling> {
        let spec = self.training.spec_of(Stage::Play, number);
        let mut shards = self.result(number, Stage::Play, results::shards)?;
        let Some(Doubt { node, signal, sample: _ }) = self.doubt(number, &shards) else {
            return Ok(TrainingStep::Close(self.played(&shards, spec).into()));
        };
        let second = self.replays(number, SAMPLE, &node)?;
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let other = differing(&shards, &second).count();
        let same = count(second.len() - other);
        let other = count(other);
        let mut findings = Findings::default();
        let first = differing(&shards, &second).next();
        // Two nodes cannot outvote each other, so only a signal can decide between them.
        if let Some((index, witness)) = first
            && (signal.is_some() || players(&shards) > 2)
        {
            let third = self.replays(number, OF_DOUBTED, &node)?;
            let judge = third
                .get(index)
                .filter(|shard| shard.node != witness.node)
                .map(|shard| shard.output);
            let wrong = if judge.is_some() && judge == shards.get(index).map(|shard| shard.output) {
                witness.node.clone().map(|node| (node, None, OF_WITNESS))
            } else {
                // Three different digests come from a program that is not deterministic. Only its signal then speaks against the node.
                (judge == Some(witness.output) || signal.is_some())
                    .then_some((node, signal, OF_DOUBTED))
            };
            if let Some((node, signal, round)) = wrong {
                let has_shards = of_node(&shards, &node).next().is_some();
                let right =
                    if has_shards { self.replays(number, round, &node)? } else { Shards::new() };
                let replaced = differing(&shards, &right).count();
                // The node may have taken some of its own checks. Those shards stay as they are.
                let left =
                    of_node(&shards, &node).filter(|index| !right.contains_key(index)).count();
                findings.pauses = (replaced + left) * SHARDS_PER_WRONG_ONE > shards.len();
                findings.all.push(Finding::WrongNode { node, signal, replaced: count(replaced) });
                shards.extend(right);
            }
        }
        Ok(TrainingStep::Checked {
            played: self.played(&shards, spec).into(),
            same,
            other,
            findings,
        })
    }

    fn played(&self, shards: &Shards, spec: &TrainingSpec) -> Played {
        let played = results::played(shards.values(), spec, self.room_for_metrics());
        if self.format >= FORMAT_11 { played } else { Played { sizes: [].into(), ..played } }
    }

    /// The results of one round. If the other nodes were busy for long, the doubted one has played some, and those show nothing.
    fn replays(&self, number: u32, round: u8, doubted: &NodeId) -> Result<Shards, Ruling> {
        let mut shards = self.result(number, Stage::Check(round), results::shards)?;
        shards.retain(|_, shard| shard.node.as_ref() != Some(doubted));
        Ok(shards)
    }

    /// The Job of one round.
    pub(super) fn check_job(&self, number: u32, round: u8) -> Option<RunSpec> {
        let shards = self.result(number, Stage::Play, results::shards).ok()?;
        let Doubt { node, sample, signal: _ } = self.doubt(number, &shards)?;
        let witness = || {
            let second = self.replays(number, SAMPLE, &node).ok()?;
            differing(&shards, &second).next()?.1.node.clone()
        };
        let (indexes, avoided) = match round {
            SAMPLE => (sample, [Some(node), None]),
            OF_DOUBTED => {
                let avoided_witness = if players(&shards) > 2 { witness() } else { None };
                (of_node(&shards, &node).collect(), [avoided_witness, Some(node)])
            }
            _ => (of_node(&shards, &witness()?).collect(), [witness(), None]),
        };
        let avoided = avoided.iter().flatten().map(preference::not_on).collect();
        self.play_job(Stage::Check(round), number, indexes.into_iter(), avoided)
    }

    fn doubt(&self, number: u32, shards: &Shards) -> Option<Doubt> {
        self.training.generation(number).filter(|generation| self.has_players(generation))?;
        let spec = self.training.spec_of(Stage::Play, number);
        if spec.streams {
            return None;
        }
        if spec.react.quality
            && let Some(suspect) = Self::suspect(spec, shards)
        {
            return Some(suspect);
        }
        let audited = self.audited(number, shards)?;
        if players(shards) > 1 { Some(audited) } else { None }
    }

    /// The node that stands out from all others. Of several, it is the one whose mean is furthest off.
    fn suspect(spec: &TrainingSpec, shards: &Shards) -> Option<Doubt> {
        [Signal::Length, Signal::FirstWins, Signal::Repeats].into_iter().find_map(|signal| {
            let mut by_node = BTreeMap::<&NodeId, Vec<f64>>::new();
            for shard in shards.values() {
                let value = results::signal(&results::played(once(shard), spec, None), signal)?;
                by_node.entry(shard.node.as_ref()?).or_default().push(value);
            }
            let mean = by_node.values().flatten().sum::<f64>() / shards.len() as f64;
            // The sum of a node's distances has a variance that grows with its shards, and with those of the others.
            let distance = |values: &[f64]| {
                let sum = values.iter().map(|value| value - mean).sum::<f64>();
                let own = values.len();
                sum * sum / (own * (shards.len() - own).max(1)) as f64
            };
            let (node, own) = by_node
                .iter()
                .max_by(|one, other| distance(one.1).total_cmp(&distance(other.1)))?;
            let others = by_node.iter().filter(|(other, _)| *other != node);
            let others: Vec<f64> = others.flat_map(|(_, values)| values).copied().collect();
            (others.len() >= OTHERS_MIN
                && stands_out(&others, own, 1.0 / f64::from(spec.games_per_shard)))
            .then(|| Doubt {
                node: (*node).clone(),
                signal: Some(signal),
                sample: of_node(shards, node).take(SAMPLE_MAX).collect(),
            })
        })
    }

    /// Draws shards by the seed. If it draws three, it takes the node of one of them, and three shards of that node.
    fn audited(&self, number: u32, shards: &Shards) -> Option<Doubt> {
        let spec = self.training.spec_of(Stage::Play, number);
        let is_drawn = |index: &&u32| {
            let bits = Chance::new(spec.seed_of(Stage::Play, number, **index)).bits();
            bits % 1_000_000 < u64::from(spec.react.audit_ppm)
        };
        let drawn = Vec::from_iter(shards.keys().filter(is_drawn));
        let first = **drawn.get(number as usize % drawn.len().max(1))?;
        let node = shards.get(&first)?.node.clone()?;
        let others = of_node(shards, &node).filter(|index| *index != first);
        let sample = once(first).chain(others).take(drawn.len()).collect();
        Some(Doubt { node, signal: None, sample })
    }
}
