//! The legal moves of Go. Engines cannot judge them: KataGo accepts a ko capture in `play`.

use std::collections::BTreeSet;

use clap::ValueEnum;

/// The rule sets, by KataGo's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum RuleSet {
    /// Simple ko, no suicide
    Chinese,
    /// Positional superko, no suicide
    ChineseOgs,
    /// Simple ko, no suicide
    Japanese,
    /// Situational superko, no suicide
    Aga,
    /// Situational superko, suicide of several stones
    NewZealand,
    /// Positional superko, suicide of several stones
    TrompTaylor,
}

impl RuleSet {
    pub(super) fn name(self) -> String {
        self.to_possible_value().map(|it| it.get_name().to_owned()).unwrap_or_default()
    }
}

/// The colour of the stone on each point, row by row. Black is 0.
type Stones = Vec<Option<u8>>;

/// A game in which the colours alternate, Black first.
pub(super) struct GoPosition {
    size: usize,
    /// With `None` only simple ko is checked, which all rule sets forbid.
    rules: Option<RuleSet>,
    stones: Stones,
    /// The stones before each move.
    history: Vec<Stones>,
}

impl GoPosition {
    pub(super) fn new(size: u8, rules: Option<RuleSet>) -> Self {
        let size = usize::from(size);
        Self { size, rules, stones: vec![None; size * size], history: Vec::new() }
    }

    /// Plays on a point, or passes. An error names the broken rule, and changes nothing.
    pub(super) fn play(&mut self, point: Option<usize>) -> Result<(), &'static str> {
        let next = point.map_or_else(|| Ok(self.stones.clone()), |point| self.after(point))?;
        self.history.push(std::mem::replace(&mut self.stones, next));
        Ok(())
    }

    fn after(&self, point: usize) -> Result<Stones, &'static str> {
        use RuleSet::{Aga, Chinese, ChineseOgs, Japanese, NewZealand, TrompTaylor};
        let mut next = self.stones.clone();
        let colour = u8::from(self.history.len() % 2 == 1);
        if next[point].replace(colour).is_some() {
            return Err("the point is occupied");
        }
        let opponents = self.neighbours(point).filter(|it| self.stones[*it] == Some(1 - colour));
        let captured: usize = opponents.map(|it| self.capture(&mut next, it)).sum();
        match (self.capture(&mut next, point), self.rules) {
            (0, _) | (_, None) | (2.., Some(NewZealand | TrompTaylor)) => {}
            (_, Some(_)) => return Err("suicide"),
        }
        if captured > 0 && self.history.last() == Some(&next) {
            return Err("ko");
        }
        let is_repeated = match self.rules {
            None | Some(Chinese | Japanese) => false,
            Some(ChineseOgs | TrompTaylor) => self.history.contains(&next),
            Some(Aga | NewZealand) => self.history.iter().rev().step_by(2).any(|it| *it == next),
        };
        if is_repeated { Err("superko") } else { Ok(next) }
    }

    /// Removes the group on a point if it has no liberty, and counts the removed stones.
    fn capture(&self, stones: &mut Stones, point: usize) -> usize {
        let mut group = BTreeSet::new();
        let mut open = vec![point];
        while let Some(at) = open.pop() {
            if stones[at].is_none() {
                return 0;
            }
            if stones[at] == stones[point] && group.insert(at) {
                open.extend(self.neighbours(at));
            }
        }
        group.iter().for_each(|at| stones[*at] = None);
        group.len()
    }

    fn neighbours(&self, point: usize) -> impl Iterator<Item = usize> + use<> {
        let size = self.size;
        let column = point % self.size;
        let above = Some(point + size).filter(|it| *it < size * size);
        [
            (column > 0).then(|| point - 1),
            (column + 1 < size).then_some(point + 1),
            point.checked_sub(size),
            above,
        ]
        .into_iter()
        .flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::RuleSet::{Aga, Chinese, ChineseOgs, NewZealand, TrompTaylor};
    use super::*;

    /// The objection to the last move, without rules and under five rule sets.
    fn objections(moves: &str) -> [&'static str; 6] {
        [None, Some(Chinese), Some(ChineseOgs), Some(Aga), Some(NewZealand), Some(TrompTaylor)].map(
            |rules| {
                let mut position = GoPosition::new(9, rules);
                let mut outcomes = Vec::from_iter(
                    moves.split(' ').map(|it| position.play(crate::gtp::point(9, it))),
                );
                let last = outcomes.pop().unwrap();
                assert!(outcomes.iter().all(Result::is_ok), "{rules:?}: {outcomes:?}");
                last.err().unwrap_or_default()
            },
        )
    }

    #[test]
    fn a_ko_is_retaken_only_after_a_threat() {
        assert_eq!(objections("D5 E5 E4 F4 E6 F6 A1 G5 F5 E5"), ["ko"; 6]);
        assert_eq!(objections("D5 E5 E4 F4 E6 F6 A1 G5 F5 J9 J8 E5"), [""; 6]);
        assert_eq!(objections("D5 D5"), ["the point is occupied"; 6]);
    }

    #[test]
    fn suicide_depends_on_the_rules() {
        assert_eq!(
            objections("A2 PASS B1 A1"),
            ["", "suicide", "suicide", "suicide", "suicide", "suicide"]
        );
        assert_eq!(
            objections("A2 A1 B2 PASS C1 B1"),
            ["", "suicide", "suicide", "suicide", "", ""]
        );
    }

    #[test]
    fn superko_depends_on_the_rules_and_on_the_side_to_move() {
        // Black sends two stones, White takes them, and Black takes one back.
        const SETUP: &str = "B1 B2 A2 C2 PASS D1";
        assert_eq!(
            objections(&format!("{SETUP} C1 A1 B1")),
            ["", "", "superko", "", "", "superko"]
        );
        assert_eq!(
            objections(&format!("{SETUP} PASS PASS C1 A1 B1")),
            ["", "", "superko", "superko", "superko", "superko"]
        );
    }
}
