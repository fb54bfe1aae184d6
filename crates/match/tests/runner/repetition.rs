//! Compares repetitions with those of python-chess, in random games around en passant and castling.

use std::fmt::Write as _;

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use ringrift_match::chess::Game;
use ringrift_wire::pair::Ending;
use ringrift_wire::rules::Variant;

use crate::debian::with_python_chess;

const GAMES: usize = 3_000;
const PLIES_MAX: usize = 16;

/// Black is to move, and has a pawn that can step beside White's pieces. Other pieces may pin those, or give check.
fn random_start(random: &mut TestRng, variant: Variant) -> Option<Game> {
    let mut ranks = [['1'; 8]; 8];
    let mut rights = String::new();
    for (rank, king, rook) in [(7, 'K', 'R'), (0, 'k', 'r')] {
        if random.random_bool(0.5) {
            ranks[random.random_range(0..8)][random.random_range(0..8)] = king;
            continue;
        }
        let files = match variant {
            Variant::Standard => [0, 4, 7],
            Variant::Chess960 => [0..3, 3..5, 5..8].map(|files| random.random_range(files)),
        };
        for (file, piece) in files.into_iter().zip([rook, king, rook]) {
            ranks[rank][file] = piece;
        }
        rights += if king == 'K' { "KQ" } else { "kq" };
    }
    let file = random.random_range(1..7);
    ranks[1][file] = 'p';
    for beside in [file - 1, file + 1] {
        ranks[3][beside] = one_of(random, "PPPPBQRN11");
    }
    for _ in 0..3 {
        ranks[random.random_range(1..7)][random.random_range(0..8)] = one_of(random, "brqBR1");
    }
    let pieces = ranks.map(|rank| {
        let squares = String::from_iter(rank);
        (2..=8)
            .rev()
            .fold(squares, |text, empty| text.replace(&"1".repeat(empty), &empty.to_string()))
    });
    let rights = if rights.is_empty() { "-" } else { &rights };
    let mut game = Game::from_fen(&format!("{} b {rights} -", pieces.join("/")), variant).ok()?;
    let letter = "abcdefgh".chars().nth(file)?;
    game.play(&format!("{letter}7{letter}5")).ok()?;
    Some(game)
}

fn one_of(random: &mut TestRng, pieces: &str) -> char {
    pieces.chars().nth(random.random_range(0..pieces.len())).unwrap()
}

/// Mostly takes its last move back, so that positions repeat.
fn next_move(random: &mut TestRng, game: &Game) -> String {
    let mut legal = game.legal_moves();
    if let [.., own, _other] = game.played() {
        let back = format!("{}{}", &own.uci[2..4], &own.uci[..2]);
        if legal.contains(&back) && random.random_bool(0.9) {
            return back;
        }
    }
    legal.swap_remove(random.random_range(0..legal.len()))
}

#[test]
fn python_chess_finds_the_same_repetitions_and_en_passant_squares() {
    let mut random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut lines = String::new();
    let mut games = 0;
    let mut repetitions = 0;
    while games < GAMES {
        let variant = if games % 3 == 0 { Variant::Chess960 } else { Variant::Standard };
        let Some(mut game) = random_start(&mut random, variant) else { continue };
        let position = game.position();
        while game.ending().is_none() && game.plies() < PLIES_MAX {
            game.play(&next_move(&mut random, &game)).unwrap();
        }
        let is_repetition = game.ending() == Some(Ending::Repetition);
        let square = position.rsplit(' ').next().unwrap();
        let is_chess960 = variant == Variant::Chess960;
        let start = game.start().unwrap();
        writeln!(lines, "{is_chess960};{start};{game};{square};{is_repetition}").unwrap();
        games += 1;
        repetitions += usize::from(is_repetition);
    }
    assert!(repetitions > GAMES / 4, "{repetitions}");
    assert_eq!(with_python_chess("check_repetitions.py", &lines), format!("{GAMES} games\n"));
}
