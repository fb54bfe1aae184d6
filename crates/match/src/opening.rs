//! The opening of a pair. Both games start from it.

use std::fs::File;
use std::io;

use cozy_chess::{Board, Piece};
use ringrift_spec::play::opening::{place, quiet};
use ringrift_wire::pair::{BookEntry, PairSpec};
use ringrift_wire::rules::Variant;

use crate::book::IndexedBook;
use crate::chess::{Game, NotLegal};
use crate::pgn::hash_of;
use crate::spec::SpecError;

const CHESS960_POSITIONS: u32 = 960;

/// The opening that a pair names: the position of a book, or the one that its seed and index give.
///
/// # Errors
/// The pair names a position in which no game can begin.
pub fn of(spec: &PairSpec) -> Result<Game, SpecError> {
    if let Some(entry) = &spec.book {
        return of_book(entry, spec).map_err(|error| SpecError::Shape {
            path: "book".to_owned(),
            reason: error.to_string(),
        });
    }
    let refused = |path: &str, reason: String| SpecError::Shape { path: path.to_owned(), reason };
    let start = match (&spec.position, spec.rules.variant) {
        (Some(position), variant) => Game::from_fen(position, variant).map_err(|it| it.to_string()),
        (None, variant) if !spec.moves.is_empty() => Ok(Game::new(variant)),
        (None, Variant::Standard) => {
            draw(spec.seed, spec.index, spec.opening_plies).map_err(|it| it.to_string())
        }
        (None, Variant::Chess960) => draw_chess960(spec.seed, spec.index, spec.opening_plies),
    };
    let mut game = start.map_err(|reason| refused("position", reason))?;
    if spec.moves.len() >= usize::from(spec.plies_max) {
        return Err(refused("moves", "must be fewer than plies_max".to_owned()));
    }
    for text in &spec.moves {
        game.play(text).map_err(|error| refused("moves", error.to_string()))?;
    }
    Ok(game)
}

/// Each 960 pairs go through all start positions. Random quiet moves follow, so later rounds have other openings.
fn draw_chess960(seed: u64, index: u32, plies: u16) -> Result<Game, String> {
    let number = place(seed, index % CHESS960_POSITIONS, CHESS960_POSITIONS.into());
    let board = Board::chess960_startpos(u32::try_from(number).unwrap_or(0));
    let mut game =
        Game::from_fen(&format!("{board:#}"), Variant::Chess960).map_err(|it| it.to_string())?;
    // Each pawn and knight moves at most once, so the sides stay in their halves.
    let movers = board.pieces(Piece::Pawn) | board.pieces(Piece::Knight);
    for ply in 0..plies {
        let mut quiet = Vec::new();
        game.board().generate_moves_for(movers, |mut moves| {
            moves.to &= !(board.occupied() | game.board().occupied());
            quiet.extend(moves.into_iter().map(|it| it.to_string()));
            false
        });
        quiet.sort_unstable();
        let chosen = place(hash_of(&format!("{seed} {index} {ply}")), 0, quiet.len().max(1) as u64);
        let Some(text) = quiet.get(usize::try_from(chosen).unwrap_or(0)) else { break };
        let mut next = game.clone();
        next.play(text).map_err(|it| it.to_string())?;
        if next.ending().is_none() {
            game = next;
        }
    }
    Ok(game)
}

fn of_book(BookEntry { file, place }: &BookEntry, spec: &PairSpec) -> io::Result<Game> {
    let game = IndexedBook::open(File::open(file)?)?.opening(*place, spec.rules.variant)?;
    if game.plies() >= usize::from(spec.plies_max) {
        return Err(io::Error::other("its openings must be shorter than plies_max"));
    }
    Ok(game)
}

/// Returns the opening of a pair with this number of quiet plies, as determined by the seed.
///
/// # Errors
/// None in practice: the tests play such openings of every length.
pub fn draw(seed: u64, index: u32, plies: u16) -> Result<Game, NotLegal> {
    let place = place(seed, index, quiet::available(plies));
    let mut game = Game::default();
    for text in quiet::moves(plies, place) {
        game.play(&text)?;
    }
    Ok(game)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ringrift_spec::limits;
    use serde_json::json;

    use super::*;

    fn spec(seed: u64, index: u32, opening_plies: u16) -> PairSpec {
        let contestant = json!({ "name": "a", "argv": ["own"], "limit": { "nodes": 1 } });
        let contestants = [&contestant; 2];
        serde_json::from_value(json!({
            "contestants": contestants, "seed": seed, "index": index, "opening_plies": opening_plies,
        }))
        .unwrap()
    }

    #[test]
    fn openings_never_change() {
        // After an update, a running run must continue with the same openings.
        let text = |index| of(&spec(1, index, 8)).unwrap().to_string();
        assert_eq!(text(0), "e2e4 c7c5 g2g4 d7d6 h2h4 e7e5 g1h3 g8f6");
        assert_eq!(text(1), "a2a4 b7b5 c2c3 d7d6 d2d4 h7h5 g2g3 b8c6");
    }

    #[test]
    fn every_opening_is_legal_and_a_position_of_its_own() {
        for plies in 0..=limits::OPENING_PLIES_MAX {
            let available = quiet::available(plies);
            let indices = 0..u32::try_from(available.min(60)).unwrap();
            let all: BTreeSet<String> = indices
                .map(|index| {
                    let game = of(&spec(20_261_217, index, plies)).unwrap();
                    assert_eq!((game.plies(), game.ending()), (usize::from(plies), None));
                    game.position()
                })
                .collect();
            assert_eq!(all.len() as u64, available.min(60), "{plies} plies");
        }
        // All there are, up to the last one.
        let all: BTreeSet<String> =
            (0..324).map(|index| of(&spec(3, index, 2)).unwrap().position()).collect();
        assert_eq!(all.len(), 324);
    }

    #[test]
    fn chess960_goes_through_all_start_positions_without_repeating_an_opening() {
        let games = Vec::from_iter((0..2_000).map(|index| draw_chess960(1, index, 8).unwrap()));
        assert_eq!(BTreeSet::from_iter(games[..960].iter().map(Game::start)).len(), 960);
        assert_eq!(BTreeSet::from_iter(games.iter().map(Game::position)).len(), games.len());
    }

    #[test]
    fn a_position_of_a_book_is_taken_as_it_is() {
        let text = "4k3/8/8/8/8/8/4P3/4K3 b - -";
        let of_book =
            |position: &str| of(&PairSpec { position: Some(position.to_owned()), ..spec(1, 0, 8) });
        let game = of_book(text).unwrap();
        assert_eq!((game.position().as_str(), game.plies()), (text, 0));
        let refused = of_book("4k3/8/8/8/8/8/8/4K3 w - -").unwrap_err().to_string();
        assert!(refused.starts_with("pair field position: ") && refused.contains("game is over"));
    }
}
