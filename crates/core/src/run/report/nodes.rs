//! The results of a match-up on each node.

use alloc::vec::Vec;

use ringrift_stats::Estimate;
use ringrift_stats::homogeneity::outliers;

use crate::id::NodeId;
use crate::run::{Pairs, Tally};

/// All accepted pairs that one node has played in a match-up.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeFigures {
    /// The node.
    pub node: NodeId,
    /// Their totals.
    pub tally: Tally,
    /// The difference in Elo, and the ends of its anytime-valid interval.
    pub elo: [Option<f64>; 3],
    /// Whether its scores differ from those of the other nodes by more than chance.
    pub unusual_scores: bool,
    /// The same for its share of pairs with a fault.
    pub unusual_faults: bool,
}

/// Outliers first, then by name.
pub(super) fn figures(pairs: &Pairs) -> Vec<NodeFigures> {
    let tallies = || pairs.by_node().values();
    let scores: Vec<[u32; 5]> = tallies().map(|it| it.pairs.into()).collect();
    let faults: Vec<[u32; 2]> =
        tallies().map(|it| [it.faulty_pairs, it.count() - it.faulty_pairs]).collect();
    let by_scores = outliers(&scores);
    let by_faults = outliers(&faults);
    let nodes = pairs.by_node().iter().enumerate().map(|(at, (node, tally))| NodeFigures {
        node: node.clone(),
        tally: *tally,
        elo: Estimate::live(&tally.pairs).map_or([None; 3], |it| [it.elo, it.lower, it.upper]),
        unusual_scores: by_scores.contains(&at),
        unusual_faults: by_faults.contains(&at),
    });
    let mut nodes = Vec::from_iter(nodes);
    nodes.sort_by_key(|it| !(it.unusual_scores || it.unusual_faults));
    nodes
}
