//! The choice of the node that trains.
//!
//! Example: an H100 without the games scores 990 + 125, and an A100 with them 312 + 125 + 200. The H100 may claim the training at
//! once, and the A100 two seconds later. Of two A100s, the one without the games waits as long as it would take to fetch them.

use alloc::string::String;
use alloc::vec::Vec;

use crate::id::NodeId;
use crate::preference;
use crate::time::Span;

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
/// A node that has the games is as good as one whose hardware has this many more points.
const POINTS_OF_GAMES: f64 = 200.0;
/// A move that is quicker than this is not worth a wait.
const MOVE_MIN: Span = Span::seconds(1);
/// The start of a trainer until one has been seen: about that of PyTorch with CUDA.
const START_USUAL: Span = Span::seconds(10);

/// A node that could run a training.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TrainerNode<'a> {
    pub(crate) id: &'a NodeId,
    /// Its [`training_priority`].
    pub(crate) priority: f64,
    /// The same if it were idle and had no games.
    pub(crate) hardware: f64,
    /// The time to fetch the inputs that it lacks, and to start the program unless it has that.
    pub(crate) move_time: Span,
    /// The time until its shards are expected to have made room.
    pub(crate) busy_for: Span,
    /// False if it may lack a label or a directory, so that a wait for it could be in vain.
    pub(crate) is_sure_to_fit: bool,
}

/// A training step that has ended well.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PastStep<'a> {
    pub(crate) generation: u32,
    pub(crate) node: &'a NodeId,
    pub(crate) took: Span,
    /// Whether it is known to be the first one on its node.
    pub(crate) is_first: bool,
}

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
    (f64::from(score) + memory - 2.0 * load + if has_games { POINTS_OF_GAMES } else { 0.0 })
        .max(0.0)
}

/// The time that a trainer needs to start: by so much the first step on a node takes longer than later ones.
pub(crate) fn start_time(steps: &[PastStep<'_>]) -> Span {
    let firsts = steps.iter().filter(|step| step.is_first);
    let Some(first) = firsts.map(|step| step.took).min() else { return START_USUAL };
    let mut later =
        Vec::from_iter(steps.iter().filter(|step| !step.is_first).map(|step| step.took));
    later.sort_unstable();
    match later.get(later.len() / 2) {
        Some(median) => Span(first.0.saturating_sub(median.0)),
        None => first.min(START_USUAL),
    }
}

/// The preferences of a training. Equal nodes give none. Only if it `may_wait` do they last longer than a few seconds.
pub(crate) fn preferences(mut nodes: Vec<TrainerNode<'_>>, may_wait: bool) -> Vec<String> {
    nodes.sort_by(|one, other| other.priority.total_cmp(&one.priority));
    let best = nodes.first().map_or(0.0, |node| node.priority);
    let rank = |node: &TrainerNode<'_>| {
        (0..RANKS)
            .find(|rank| best - node.priority < f64::from(rank + 1) * POINTS_OF_RANK)
            .unwrap_or(RANKS)
    };
    if may_wait && let Some(words) = waits_for_home(&nodes, rank) {
        return words;
    }
    let last = nodes.last().map_or(0, rank);
    let better = nodes.iter().take(NAMED_MAX).filter(|node| rank(node) < last);
    better.map(|node| preference::on(node.id, rank(node))).collect()
}

/// The home of a training is the node that is ready soonest, among those whose hardware is good enough. Each other node waits
/// as much longer as its move would take. `None` if no node would.
fn waits_for_home(
    nodes: &[TrainerNode<'_>],
    rank: impl Fn(&TrainerNode<'_>) -> u8,
) -> Option<Vec<String>> {
    let fitting = nodes.iter().filter(|node| node.is_sure_to_fit);
    let best = fitting.clone().map(|node| node.hardware).fold(0.0, f64::max);
    let good = fitting.filter(|node| best - node.hardware < POINTS_OF_GAMES + POINTS_OF_RANK);
    let home = good.min_by_key(|node| node.move_time.0.saturating_add(node.busy_for.0))?;
    let longer = |node: &TrainerNode<'_>| Span(node.move_time.0.saturating_sub(home.move_time.0));
    if nodes.iter().all(|node| longer(node) < MOVE_MIN) {
        return None;
    }
    let mut delays = Vec::from_iter(nodes.iter().map(|node| {
        let is_like_home =
            longer(node) < MOVE_MIN && home.hardware - node.hardware < POINTS_OF_RANK;
        let of_rank = preference::delay_of_rank(if is_like_home { 0 } else { rank(node) });
        (longer(node).max(of_rank), node.id)
    }));
    delays.sort_unstable();
    let (of_others, _) = *delays.get(NAMED_MAX).or(delays.last())?;
    let sooner = delays.iter().take_while(|(delay, _)| *delay < of_others);
    let mut words =
        Vec::from_iter(sooner.map(|(delay, node)| preference::after(Some(node), *delay)));
    // It is last, so that needs without room for all words delay no node that was to be named.
    words.push(preference::after(None, of_others));
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::Catalog;

    /// The seconds for which each node waits, from its GPU, its load and the seconds of its move. One more node joins later.
    fn delays(nodes: &[(&str, f64, u64)]) -> Vec<u64> {
        let ids = Vec::from_iter((0..=nodes.len()).map(|at| format!("n{at}").parse().unwrap()));
        let nodes = nodes.iter().zip(&ids).map(|(&(gpu, load, seconds), id)| TrainerNode {
            id,
            priority: training_priority(gpu, 0.0, load, seconds < 5),
            hardware: training_priority(gpu, 0.0, 0.0, false),
            move_time: Span::seconds(seconds),
            busy_for: Span(0),
            is_sure_to_fit: true,
        });
        let needs = preferences(nodes.collect(), true).into_iter().collect();
        ids.iter().map(|id| preference::delay(&needs, id, &Catalog::default()).0 / 1_000).collect()
    }

    #[test]
    fn other_nodes_wait_as_long_as_their_move_would_take() {
        let busy_home = [("A100", 0.0, 90), ("A100", 100.0, 2), ("A100", 0.0, 40)];
        assert_eq!(delays(&busy_home), [88, 0, 38, 88]);
        assert_eq!(delays(&[("A100", 0.0, 0), ("A100", 0.0, 9_999)]), [0, 600, 600]);
        assert_eq!(delays(&[("A100", 0.0, 3), ("A100", 0.0, 3)]), [0, 0, 0]);
    }

    #[test]
    fn a_much_faster_gpu_is_worth_a_move() {
        assert_eq!(delays(&[("A100", 0.0, 0), ("H100", 0.0, 90)])[..2], [2, 0]);
    }

    #[test]
    fn a_start_takes_as_long_as_first_steps_exceed_later_ones() {
        let node = "n".parse().unwrap();
        let seconds = |steps: &[(bool, u64)]| {
            let steps = Vec::from_iter(steps.iter().map(|&(is_first, seconds)| PastStep {
                generation: 1,
                node: &node,
                took: Span::seconds(seconds),
                is_first,
            }));
            start_time(&steps).0 / 1_000
        };
        assert_eq!(seconds(&[(true, 150), (false, 29), (false, 30), (false, 99)]), 120);
        assert_eq!([seconds(&[(true, 4)]), seconds(&[(true, 150)])], [4, 10]);
        assert_eq!(seconds(&[(false, 1)]), 10);
    }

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
