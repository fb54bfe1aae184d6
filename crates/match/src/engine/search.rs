//! An engine's own account of a search: `info` in UCI, thinking output in XBoard.

use std::fmt;

/// XBoard writes a mate in N moves as this number plus N.
const XBOARD_MATE: i32 = 100_000;

/// A score from the side of the engine that moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evaluation {
    /// Hundredths of a pawn.
    Centipawns(i32),
    /// Moves to mate; negative if the engine is mated.
    Mate(i32),
}

/// As cutechess writes it, with mates in plies: `+0.31`, `-M4`.
impl fmt::Display for Evaluation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Centipawns(0) => f.write_str("0.00"),
            Self::Centipawns(score) => write!(f, "{:+.2}", f64::from(score) / 100.0),
            Self::Mate(moves @ 1..) => write!(f, "+M{}", 2 * i64::from(moves) - 1),
            Self::Mate(moves) => write!(f, "-M{}", -2 * i64::from(moves)),
        }
    }
}

/// The latest figures of a search.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SearchInfo {
    /// The score of the best line.
    pub score: Option<Evaluation>,
    /// The depth of that score.
    pub depth: Option<u32>,
    /// Nodes searched.
    pub nodes: Option<u64>,
    /// Milliseconds that these nodes took.
    pub millis: Option<u64>,
}

impl SearchInfo {
    /// Takes the figures of an `info` line. Returns whether it is one.
    pub(super) fn read_uci(&mut self, line: &str) -> bool {
        let Some(rest) = line.strip_prefix("info") else { return false };
        let words = Vec::from_iter(rest.split_ascii_whitespace().take_while(|it| *it != "string"));
        let after = |key: &str| words.iter().skip_while(|it| **it != key).nth(1).copied();
        if let Some(nodes) = after("nodes").and_then(|it| it.parse().ok()) {
            self.nodes = Some(nodes);
            self.millis = after("time").and_then(|it| it.parse().ok());
        }
        let number = |key: &str| after(key)?.parse::<i32>().ok();
        let score = number("cp")
            .map(Evaluation::Centipawns)
            .or_else(|| number("mate").map(Evaluation::Mate));
        let is_exact = !words.iter().any(|it| matches!(*it, "lowerbound" | "upperbound"));
        if score.is_some()
            && number("multipv").is_none_or(|rank| rank <= 1)
            && (is_exact || self.score.is_none())
        {
            self.score = score;
            self.depth = after("depth").and_then(|it| it.parse().ok()).or(self.depth);
        }
        true
    }

    /// Takes the figures of a line of depth, score, centiseconds and nodes. Returns whether it is one.
    pub(super) fn read_xboard(&mut self, line: &str) -> bool {
        Self::of_xboard(line).map(|read| *self = read).is_some()
    }

    fn of_xboard(line: &str) -> Option<Self> {
        let mut words = line.split_ascii_whitespace();
        // Some engines mark the depth, as in `9.` or `9&`.
        let depth =
            words.next()?.trim_end_matches(|it: char| it.is_ascii_punctuation()).parse().ok()?;
        let score = match words.next()?.parse::<i32>().ok()? {
            score if score > XBOARD_MATE => Evaluation::Mate(score - XBOARD_MATE),
            score if score < -XBOARD_MATE => Evaluation::Mate(score + XBOARD_MATE),
            score => Evaluation::Centipawns(score),
        };
        let millis = words.next()?.parse::<u64>().ok()?.checked_mul(10);
        Some(Self {
            score: Some(score),
            depth: Some(depth),
            nodes: words.next()?.parse().ok(),
            millis,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_exact_score_of_the_best_line_counts() {
        let mut info = SearchInfo::default();
        for line in [
            "info depth 7 seldepth 9 multipv 1 score cp -31 nodes 50 pv e2e4",
            "info depth 7 multipv 2 score cp -90",
            "info depth 8 score cp 5 lowerbound nodes 70 time 3",
            "info string score mate 1 nodes 9",
        ] {
            assert!(info.read_uci(line));
        }
        assert_eq!(info.score.unwrap().to_string(), "-0.31");
        assert_eq!((info.depth, info.nodes, info.millis), (Some(7), Some(70), Some(3)));
        assert!(info.read_xboard("9. -100002 108 48000 Nf3") && !info.read_xboard("1. ... e5"));
        assert_eq!((info.score.unwrap().to_string().as_str(), info.millis), ("-M4", Some(1_080)));
    }

    #[test]
    fn fuzzed_figures_are_read_or_refused() {
        let samples = ["info depth 7 score mate -3 nodes 50 time 2", "9 156 1084 48000 Nf3"];
        ringrift_support::fuzz::check(&samples, 20_000, |bytes| {
            let line = String::from_utf8_lossy(bytes);
            let mut info = SearchInfo::default();
            info.read_uci(&line) || info.read_xboard(&line)
        });
    }
}
