//! Notices an engine that ignores its limit of nodes or depth, by the figures that it reports.

use ringrift_wire::pair::Limit;

use super::search::{Evaluation, SearchInfo};

/// Searches before a warning. A single one may be short because its move is forced.
const SEARCHES_MIN: usize = 4;
/// The factor by which nodes may miss their limit. Many engines report, or stop, only after whole iterations.
const NODES_FACTOR: u64 = 10;
/// Engines look at their limit only every few thousand nodes.
const NODES_SLACK: u64 = 10_000;
/// The factor beyond that tolerance at which a search is taken for endless.
const RUNAWAY_FACTOR: u64 = 100;
/// Plies by which a depth may miss its limit. Engines count them in different ways.
const DEPTH_SLACK: u64 = 2;
/// A search of this depth may have ended early because the position is solved.
const SOLVED_DEPTH: u32 = 30;

/// The nodes or depths of the searches of a game.
#[derive(Debug, Default)]
pub(super) struct Effort {
    figures: Vec<u64>,
}

impl Effort {
    pub(super) fn add(&mut self, limit: Limit, info: &SearchInfo) {
        let figure = match limit {
            Limit::Nodes(_) => info.nodes,
            Limit::Depth(_) => info.depth.map(u64::from),
            Limit::MovetimeMs(_) | Limit::Clock { .. } => None,
        };
        let is_solved =
            matches!(info.score, Some(Evaluation::Mate(_))) || info.depth >= Some(SOLVED_DEPTH);
        if !is_solved {
            self.figures.extend(figure);
        }
    }

    /// How three quarters of the searches have missed the limit. The text has no figures, so that repeats can be recognized.
    pub(super) fn deviation(mut self, limit: Limit) -> Option<&'static str> {
        let count = Some(self.figures.len()).filter(|count| *count >= SEARCHES_MIN)?;
        self.figures.sort_unstable();
        let least = self.figures[count / 4];
        let most = self.figures[count * 3 / 4];
        match limit {
            Limit::Nodes(nodes) if most < nodes / NODES_FACTOR => Some("far fewer nodes"),
            Limit::Nodes(nodes) if least > tolerated(nodes) => Some("far more nodes"),
            Limit::Depth(depth) if most + DEPTH_SLACK < u64::from(depth) => Some("a lower depth"),
            Limit::Depth(depth) if least > u64::from(depth) + DEPTH_SLACK => Some("a higher depth"),
            Limit::Nodes(_) | Limit::Depth(_) | Limit::MovetimeMs(_) | Limit::Clock { .. } => None,
        }
    }
}

/// Whether a search is so far beyond its nodes that it will not stop.
pub(super) fn is_runaway(limit: Limit, info: &SearchInfo) -> bool {
    matches!(limit, Limit::Nodes(nodes) if info.nodes > Some(tolerated(nodes).saturating_mul(RUNAWAY_FACTOR)))
}

fn tolerated(nodes: u64) -> u64 {
    nodes.saturating_mul(NODES_FACTOR).saturating_add(NODES_SLACK)
}
