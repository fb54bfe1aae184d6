//! A pair's report from the runner, as the ledger keeps it.

use ringrift_core::command::PairResult;
use ringrift_core::run::{Ending, GameResult, Score};
use ringrift_match::pgn;
use ringrift_wire::any_game::{REPORT_FIELD, RunnerReport};
use ringrift_wire::pair::{self, GameReport, PairReport};
use serde_json::Value;

use crate::requests::failure::Failure;

/// The two games of a report on pair `index`.
pub fn result(report: &PairReport, index: u32) -> Result<PairResult, Failure> {
    let PairReport {
        index: reported,
        position: _,
        opening: _,
        games,
        wall_ms: _,
        warnings: _,
        bench: _,
    } = report;
    if *reported != index {
        let problem = format!("is {reported}, but the item is pair {index}");
        return Err(Failure::invalid("result.index", problem));
    }
    let [first, second] = games.as_slice() else {
        let problem = format!("must hold the pair's two games, not {}", games.len());
        return Err(Failure::invalid("result.games", problem));
    };
    Ok(PairResult { games: [game(0, first)?, game(1, second)?] })
}

/// The two games of a report from the user's own runner.
pub(crate) fn of_own_runner(report: &Value) -> Result<PairResult, Failure> {
    let refuse = |problem| Failure::invalid(format!("result.{REPORT_FIELD}"), problem);
    let games = RunnerReport::read(report).map_err(refuse)?.games.map(|game| GameResult {
        score: Ok(score_of(game.score)),
        ending: stored_ending(game.ending()),
        plies: u16::try_from(game.moves.len()).unwrap_or(u16::MAX),
        moves_hash: pgn::hash_of(&game.moves.join(" ")),
    });
    Ok(PairResult { games })
}

const fn score_of(score: pair::Score) -> Score {
    match score {
        pair::Score::Win => Score::Win,
        pair::Score::Draw => Score::Draw,
        pair::Score::Loss => Score::Loss,
    }
}

/// The games of a report on the trial of the engines: it has none if all got ready.
pub(crate) fn of_trial(report: &PairReport) -> Result<Option<PairResult>, Failure> {
    (!report.games.is_empty()).then(|| result(report, 0)).transpose()
}

fn game(at: usize, report: &GameReport) -> Result<GameResult, Failure> {
    let GameReport { score, ending, at_fault, detail, plies, moves_hash, pgn: _ } = report;
    let ending = stored_ending(*ending);
    if let Some(problem) = score.and_then(|score| contradiction(score, ending, *at_fault)) {
        return Err(Failure::invalid(format!("result.games[{at}].score"), problem));
    }
    let score = score
        .map(score_of)
        .ok_or_else(|| detail.clone().unwrap_or_else(|| format!("ended by {ending:?}")));
    let moves_hash = u64::from_str_radix(moves_hash, 16).map_err(|error| {
        let problem = format!("is {moves_hash:?}, not 16 hexadecimal digits: {error}");
        Failure::invalid(format!("result.games[{at}].moves_hash"), problem)
    })?;
    Ok(GameResult { score, ending, plies: *plies, moves_hash })
}

/// The reason why a score cannot be. A fault is the loss of the contestant at fault.
fn contradiction(score: pair::Score, ending: Ending, at_fault: Option<u8>) -> Option<String> {
    let loser = match score {
        pair::Score::Loss => Some(0),
        pair::Score::Draw => None,
        pair::Score::Win => Some(1),
    };
    match ending {
        Ending::Infrastructure => Some("must be absent, since no player was at fault".to_owned()),
        Ending::IllegalMove | Ending::TimeLoss | Ending::Crash | Ending::Hang => {
            let is_the_culprits_loss = loser.is_some() && loser == at_fault;
            (!is_the_culprits_loss).then(|| {
                let culprit =
                    at_fault.map_or("nobody".to_owned(), |one| format!("contestant {one}"));
                format!("is {score:?}, but {culprit} was at fault by {ending:?}")
            })
        }
        Ending::Checkmate
        | Ending::Stalemate
        | Ending::Repetition
        | Ending::FiftyMoves
        | Ending::InsufficientMaterial
        | Ending::PlyLimit
        | Ending::Rules => None,
    }
}

const fn stored_ending(ending: ringrift_wire::pair::Ending) -> ringrift_core::run::Ending {
    use ringrift_core::run::Ending as Stored;
    use ringrift_wire::pair::Ending as Sent;
    match ending {
        Sent::Checkmate => Stored::Checkmate,
        Sent::Stalemate => Stored::Stalemate,
        Sent::Repetition => Stored::Repetition,
        Sent::FiftyMoves => Stored::FiftyMoves,
        Sent::InsufficientMaterial => Stored::InsufficientMaterial,
        Sent::PlyLimit => Stored::PlyLimit,
        Sent::IllegalMove => Stored::IllegalMove,
        Sent::TimeLoss => Stored::TimeLoss,
        Sent::Crash => Stored::Crash,
        Sent::Hang => Stored::Hang,
        Sent::Infrastructure => Stored::Infrastructure,
        Sent::Rules => Stored::Rules,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(score: Option<pair::Score>, ending: pair::Ending) -> PairReport {
        let game = GameReport {
            score,
            ending,
            at_fault: None,
            detail: None,
            plies: 80,
            moves_hash: "00000000000000ff".to_owned(),
            pgn: String::new(),
        };
        let games = vec![game.clone(), game];
        PairReport {
            bench: [].into(),
            index: 7,
            position: None,
            opening: vec![],
            games,
            wall_ms: 1,
            warnings: vec![],
        }
    }

    #[test]
    fn scores_and_hashes_pass() {
        let report = report(Some(pair::Score::Draw), pair::Ending::Repetition);
        let result = result(&report, 7).unwrap();
        assert_eq!(result.games[0].score, Ok(Score::Draw));
        assert_eq!(result.games[1].moves_hash, 255);
    }

    #[test]
    fn a_game_without_a_score_keeps_its_reason() {
        let report = report(None, pair::Ending::Infrastructure);
        let reason = "ended by Infrastructure".to_owned();
        assert_eq!(result(&report, 7).unwrap().games[0].score, Err(reason));
    }

    #[test]
    fn a_crash_is_the_loss_of_whoever_crashed() {
        let mut crashed = report(Some(pair::Score::Loss), pair::Ending::Crash);
        assert!(result(&crashed, 7).is_err(), "nobody is at fault");
        for (at_fault, sound) in [(0, true), (1, false)] {
            crashed.games.iter_mut().for_each(|game| game.at_fault = Some(at_fault));
            assert_eq!(result(&crashed, 7).is_ok(), sound);
        }
    }

    #[test]
    fn a_report_that_contradicts_itself_or_its_item_is_refused() {
        let unplayed_and_won = report(Some(pair::Score::Win), pair::Ending::Infrastructure);
        assert!(result(&unplayed_and_won, 7).is_err());
        let fine = report(Some(pair::Score::Win), pair::Ending::Checkmate);
        assert!(result(&fine, 8).is_err(), "another pair's report");
        let mut half = fine;
        half.games.pop();
        assert!(result(&half, 7).is_err(), "one game is no pair");
    }
}
