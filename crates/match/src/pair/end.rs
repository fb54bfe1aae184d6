//! The end of a game, and the score that follows from it.

use ringrift_wire::pair::{Ending, Score};

use super::adjudication::Adjudication;
use crate::chess::{Game, cannot_mate};
use crate::engine::Fault;

/// Characters of a detail: it is for people, and engines may write much.
const DETAIL_CHARS_MAX: usize = 1_000;

/// How a game ended, and the contestant at fault: 0 or 1.
#[derive(Debug)]
pub(super) struct End {
    pub(super) ending: Ending,
    pub(super) at_fault: Option<u8>,
    pub(super) detail: Option<String>,
    pub(super) adjudication: Option<Adjudication>,
    /// Whether an engine has ended or no longer replies.
    pub(super) is_engine_lost: bool,
}

impl End {
    pub(super) fn by_rule(ending: Ending) -> Self {
        Self { ending, at_fault: None, detail: None, adjudication: None, is_engine_lost: false }
    }

    pub(super) fn blameless(ending: Ending, detail: &str) -> Self {
        Self {
            detail: Some(detail.chars().take(DETAIL_CHARS_MAX).collect()),
            ..Self::by_rule(ending)
        }
    }

    pub(super) fn not_played() -> Self {
        Self::blameless(
            Ending::Infrastructure,
            "not played, since the first game of the pair gave no score",
        )
    }

    pub(super) fn by(at_fault: u8, ending: Ending, detail: &str) -> Self {
        Self { at_fault: Some(at_fault), ..Self::blameless(ending, detail) }
    }

    pub(super) fn by_fault(at_fault: u8, fault: &Fault) -> Self {
        Self { is_engine_lost: true, ..Self::by(at_fault, fault.ending(), &fault.to_string()) }
    }

    /// A fault during a search. Silence under a limit of nodes or depth may be the limit's doing.
    pub(super) fn in_search(at_fault: u8, fault: &Fault, is_timed: bool) -> Self {
        let mut end = Self::by_fault(at_fault, fault);
        let is_silent = matches!(fault, Fault::Hang { .. } | Fault::Starved { .. });
        if let Some(detail) = &mut end.detail
            && is_silent
            && !is_timed
        {
            detail.push_str("; it may ignore its limit, or need a longer --reply-timeout");
        }
        end
    }

    /// The side to move does not lose on time if its opponent cannot mate.
    pub(super) fn unless_unwinnable(self, game: &Game) -> Self {
        if self.ending == Ending::TimeLoss && cannot_mate(game.board(), !game.side_to_move()) {
            return Self { ending: Ending::InsufficientMaterial, at_fault: None, ..self };
        }
        self
    }

    /// The score from the first contestant's side; `None` if the machine was at fault. A contestant loses if it
    /// is at fault. If a crash were played again, a contestant that crashes in lost games would escape exactly
    /// those losses.
    pub(super) fn score(&self, to_move: u8) -> Option<Score> {
        let loser = match self.ending {
            Ending::Checkmate | Ending::Rules => match self.adjudication {
                None => to_move,
                Some(Adjudication::Loss) => 1 - to_move,
                Some(Adjudication::Draw) => return Some(Score::Draw),
            },
            Ending::IllegalMove | Ending::TimeLoss | Ending::Crash | Ending::Hang => {
                self.at_fault?
            }
            Ending::Stalemate
            | Ending::Repetition
            | Ending::FiftyMoves
            | Ending::InsufficientMaterial
            | Ending::PlyLimit => return Some(Score::Draw),
            Ending::Infrastructure => return None,
        };
        Some(if loser == 0 { Score::Loss } else { Score::Win })
    }

    /// An engine did not get ready for game `number`.
    ///
    /// Before the first game it is unknown whether the engine can play on this machine at all: a file or a
    /// driver may be missing. If this counted as a loss, a baseline whose network was deleted would promote
    /// every candidate. Once the engine has played here, it is at fault as during a game.
    pub(super) fn not_ready(player: u8, fault: &Fault, number: u8) -> Self {
        let ending = if number == 0 { Ending::Infrastructure } else { fault.ending() };
        Self { ending, is_engine_lost: false, ..Self::at_start(player, fault) }
    }

    /// A fault before a game's first search.
    pub(super) fn at_start(player: u8, fault: &Fault) -> Self {
        let mut end = Self::by_fault(player, fault);
        end.detail.iter_mut().for_each(|it| it.push_str(fault.hint_at_start()));
        end
    }
}
