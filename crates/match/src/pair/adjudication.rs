//! Ends games by the engines' scores, with the semantics of fastchess's `-draw` and `-resign`.

use cozy_chess::Board;
use ringrift_wire::rules::Rules;

use crate::engine::Evaluation;

/// The end of a game by its scores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Adjudication {
    Draw,
    /// The engine that has just moved loses.
    Loss,
}

/// The current streaks of one game.
#[derive(Debug, Default)]
pub(super) struct Adjudicator {
    /// Plies with a score near zero.
    level: u32,
    /// Plies with a score beyond that of resignation, for either side.
    decided: u32,
    /// Moves of each side that it scored as lost.
    lost: [u32; 2],
}

impl Adjudicator {
    /// Takes the score of the move that led to `board`. A move without a score ends the streaks.
    pub(super) fn after_move(
        &mut self,
        rules: &Rules,
        board: &Board,
        score: Option<Evaluation>,
    ) -> Option<Adjudication> {
        let score = score.map(|score| match score {
            Evaluation::Centipawns(score) => i64::from(score),
            Evaluation::Mate(moves) => {
                if moves <= 0 {
                    -i64::MAX
                } else {
                    i64::MAX
                }
            }
        });
        let extend = |streak: &mut u32, holds: bool| {
            *streak = if holds { *streak + 1 } else { 0 };
            *streak
        };
        if let Some(rule) = rules.resign {
            let bound = i64::from(rule.score);
            let moves = u32::from(rule.move_count);
            let is_due = if rule.two_sided {
                extend(&mut self.decided, score.is_some_and(|it| it.abs() >= bound)) >= 2 * moves
            } else {
                let mover = !board.side_to_move();
                extend(&mut self.lost[mover as usize], score.is_some_and(|it| it <= -bound))
                    >= moves
            };
            if is_due && score.is_some_and(|it| it < 0) {
                return Some(Adjudication::Loss);
            }
        }
        let rule = rules.draw?;
        if board.halfmove_clock() == 0 {
            self.level = 0;
        }
        let plies =
            extend(&mut self.level, score.is_some_and(|it| it.abs() <= i64::from(rule.score)));
        (plies >= 2 * u32::from(rule.move_count) && board.fullmove_number() > rule.move_number)
            .then_some(Adjudication::Draw)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chess::Game;

    /// The ply at which these scores end a game whose third ply is a pawn's move.
    fn end(rules: Rules, scores: &str) -> Option<usize> {
        let mut game = Game::default();
        let mut adjudicator = Adjudicator::default();
        let mut plies = "Nf3 Nf6 e3 Nc6 Nc3 Rb8 Rb1 Rg8".split(' ').zip(scores.split(' '));
        plies.find_map(|(text, score)| {
            game.play_lenient(text).unwrap();
            let score = score.parse().ok().map(Evaluation::Centipawns);
            adjudicator.after_move(&rules, game.board(), score).map(|_| game.plies())
        })
    }

    #[test]
    fn a_draw_needs_its_move_number_and_an_unbroken_streak() {
        let draw = |text: &str| Rules { draw: text.parse().ok(), ..Rules::default() };
        assert_eq!(end(draw("movecount=2,score=5"), "0 0 5 -5 0 0 0 0"), Some(6));
        assert_eq!(end(draw("movenumber=4,score=5"), "0 0 0 0 0 0 0 0"), Some(8));
        assert_eq!(end(draw("score=5"), "0 6 0 none 0 -6 0"), None);
    }

    #[test]
    fn a_two_sided_resignation_needs_the_winners_scores_too() {
        let resign = |text: &str| Rules { resign: text.parse().ok(), ..Rules::default() };
        let scores = "-9 0 -9 9 -9 9 -9 9";
        assert_eq!(end(resign("movecount=2,score=9"), scores), Some(3));
        assert_eq!(end(resign("movecount=2,score=9,twosided=true"), scores), Some(7));
        assert_eq!(end(resign("score=10"), scores), None);
    }
}
