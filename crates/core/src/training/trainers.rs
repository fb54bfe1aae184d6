//! The choice of the node that trains.
//!
//! Example: an H100 without the games scores 990 + 125, and an A100 with them 312 + 125 + 200. The H100 may claim the training at
//! once, and the A100 two seconds later.

use alloc::string::String;
use alloc::vec::Vec;

use crate::id::NodeId;
use crate::preference;

/// Dense tensor TFLOPS at 16 bits, by a part of the model's name. L40S stands before L40 and L4. No digit
/// may follow the part: an A1000 is no A100. The kernel names an MI250 by its chip, Aldebaran.
const GPU_SCORES: [(&str, u16); 18] = [
    ("B200", 2_250),
    ("MI300", 1_307),
    ("H200", 990),
    ("H100", 990),
    ("MI250", 383),
    ("ALDEBARAN", 383),
    ("L40S", 362),
    ("A100", 312),
    ("5090", 210),
    ("L40", 181),
    ("4090", 165),
    ("A6000", 155),
    ("A40", 150),
    ("V100", 125),
    ("A10", 125),
    ("L4", 121),
    ("3090", 71),
    ("T4", 65),
];
const SCORE_OF_OTHER_GPU: u16 = 50;
/// Memory counts in units of this size, up to two of them.
const MEMORY_UNIT_GB: f64 = 64.0;
/// Nodes whose priorities are closer than this have the same rank.
const POINTS_OF_RANK: f64 = 100.0;
/// The ranks that are named, and the nodes. All other nodes come after them.
const RANKS: u8 = 3;
const NAMED_MAX: usize = 8;

/// The priority of a node for a training. `gpu` is the name of its model, or empty. `load` is in percent.
#[must_use]
pub fn training_priority(gpu: &str, memory_gb: f64, load: f64, has_games: bool) -> f64 {
    let name = gpu.to_ascii_uppercase();
    let has = |part: &str| {
        name.split_once(part).is_some_and(|(_, rest)| !rest.starts_with(char::is_numeric))
    };
    let known = GPU_SCORES.iter().find(|(part, _)| has(part)).map(|(_, score)| *score);
    let score = known.unwrap_or(if gpu.is_empty() { 0 } else { SCORE_OF_OTHER_GPU });
    let memory = (memory_gb / MEMORY_UNIT_GB).min(2.0) * 100.0;
    (f64::from(score) + memory - 2.0 * load + if has_games { 200.0 } else { 0.0 }).max(0.0)
}

/// The preferences of a training, by the priority of each node that could run it. Equal nodes give none.
pub(crate) fn preferences(mut nodes: Vec<(f64, &NodeId)>) -> Vec<String> {
    nodes.sort_by(|one, other| other.0.total_cmp(&one.0));
    let best = nodes.first().map_or(0.0, |(priority, _)| *priority);
    let rank = |priority: f64| {
        (0..RANKS)
            .find(|rank| best - priority < f64::from(rank + 1) * POINTS_OF_RANK)
            .unwrap_or(RANKS)
    };
    let last = nodes.last().map_or(0, |(priority, _)| rank(*priority));
    let better = nodes.iter().take(NAMED_MAX).filter(|(priority, _)| rank(*priority) < last);
    better.map(|(priority, node)| preference::on(node, rank(*priority))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_card_does_not_get_the_score_of_a_large_one_with_a_similar_name() {
        for (gpu, score) in [
            ("NVIDIA A100-SXM4-80GB", 312.0),
            ("NVIDIA A10G", 125.0),
            ("NVIDIA L40S", 362.0),
            ("AMD aldebaran", 383.0),
            ("NVIDIA RTX A1000", 50.0),
            ("NVIDIA RTX A4000", 50.0),
            ("NVIDIA T400", 50.0),
        ] {
            assert!((training_priority(gpu, 0.0, 0.0, false) - score).abs() < 0.5, "{gpu}");
        }
    }
}
