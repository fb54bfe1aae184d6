use std::io::Write as _;

use super::*;

const START: &str = "rnbqkbnr/pppppppp/8/8/8/8/PPPPPPPP/RNBQKBNR w KQkq -";
const KINGS_PAWN: &str = "rnbqkbnr/pppppppp/8/8/4P3/8/PPPP1PPP/RNBQKBNR b KQkq";

fn stored(bytes: &[u8]) -> std::io::Result<Vec<Game>> {
    let mut file = tempfile::tempfile()?;
    file.write_all(bytes)?;
    let book = IndexedBook::open(file)?;
    (0..book.count).map(|place| book.opening(place.into(), Variant::Standard)).collect()
}

fn openings(text: &str, plies: Option<usize>, shown: fn(&Game) -> String) -> Vec<String> {
    let book = prepare(text.as_bytes(), BookSettings { plies, ..BookSettings::default() }).unwrap();
    stored(&book.bytes).unwrap().iter().map(shown).collect()
}

#[test]
fn epd_keeps_its_counters_and_loses_its_duplicates() {
    // No piece can capture on e3, so the last two lines are one position.
    let text =
        format!("# mine\n{START} 96 120\n\n{KINGS_PAWN} -; id \"a\";\n{KINGS_PAWN} e3 0 1\n");
    assert_eq!(
        openings(&text, None, Game::fen),
        [format!("{START} 96 120"), format!("{KINGS_PAWN} - 0 1")]
    );
}

#[test]
fn pgn_keeps_its_moves_and_loses_its_transpositions() {
    let text = "1.d4 g8f6 2. c4! e6 1/2-1/2\n[Event \"c\"]\n\n1. c4 e6 2. d4 Nf6 *\n\
        [SetUp \"1\"] [FEN \"4k3/8/8/8/8/8/8/4K2R w K - 0 1\"]\n\n1. 0-0$1 *";
    assert_eq!(openings(text, None, Game::to_string), ["d2d4 g8f6 c2c4 e7e6", "e1g1"]);
    assert_eq!(openings(text, Some(1), Game::to_string), ["d2d4", "c2c4", "e1g1"]);
}

#[test]
fn the_output_of_genfens_is_a_book_and_a_rare_finished_position_is_skipped() {
    let lines = Game::default().legal_moves().into_iter().map(|first| {
        let mut game = Game::default();
        game.play(&first).unwrap();
        format!("info string genfens {}\n", game.fen())
    });
    let mate = "info string genfens 7k/6Q1/6K1/8/8/8/8/8 b - - 0 9\n";
    let text = format!("Engine 1.0 by me\n{}{mate}readyok\n", String::from_iter(lines));
    let book = prepare(text.as_bytes(), BookSettings::default()).unwrap();
    assert_eq!((book.count, book.finished), (20, 1));
    let refusal = prepare((text + mate).as_bytes(), BookSettings::default()).unwrap_err();
    assert_eq!(refusal, "line 22: the game is over (Checkmate)");
}

#[test]
fn no_position_of_genfens_is_skipped_for_the_text_before_it() {
    let position = "rnbqkbnr/pppppppp/8/8/4P3/8/PPPP1PPP/RNBQKBNR b KQkq - 0 1";
    for start in [
        "12:00:07 < info string genfens ",
        "\u{1b}[32minfo string genfens ",
        "info\u{a0}string  genfens\t",
    ] {
        let text = format!(
            "genfens 2 seed 1 book None\ninfo string genfens {START}\n{start}{position}\n# info string genfens x\n"
        );
        let book = prepare(text.as_bytes(), BookSettings::default()).unwrap();
        assert_eq!(book.count, 2, "{start}");
    }
}

#[test]
fn a_bad_book_is_refused_with_its_line() {
    let settings = BookSettings { text_bytes_max: Some(200), ..BookSettings::default() };
    for (text, expected) in [
        (format!("{START}\n\nrnbqkbnr w KQkq -\n").as_str(), "line 3: "),
        (format!("{START}\n").repeat(9).as_str(), "it has 200 bytes or more"),
        ("7k/5Q2/6K1/8/8/8/8/8 b - -", "line 1: "),
        ("[Event \"a\"]\n\n1. e4 e5\n2. Ke3 *", "line 4: \"Ke3\" is not a legal move"),
        ("\n1. f3 e5 2. g4 Qh4# 0-1", "line 2: the game is over"),
        ("[FEN \"nonsense\"]\n\n1. e4 *", "line 1: "),
        ("[Event \"a\"]\n[FEN \"4k3/8\n1. e4 *", "line 2: "),
        ("", "it has no position"),
    ] {
        let refusal = prepare(text.as_bytes(), settings).unwrap_err();
        assert!(refusal.starts_with(expected), "{text}: {refusal}");
    }
}

#[test]
fn the_stored_format_never_changes() {
    let book = prepare(&b"1. e4 e5 *"[..], BookSettings::default()).unwrap();
    assert_eq!(book.bytes, b"ringrift book 1\n;e2e4 e7e5\n\x10\0\0\0\x1b\0\0\0\x01\0\0\0");
    ringrift_support::fuzz::check(&[book.bytes], 1_000, |bytes| stored(bytes).is_ok());
}

#[test]
fn a_game_is_replayed_to_its_end() {
    let (moves, positions) = replay(
        "[White \"a\"]\n\n1. f3 e5 2. g4\n{-1.00/1 0.001s} Qh4# {+M1/1 0.001s}\n{checkmate} 0-1",
    );
    assert_eq!((moves.join(" "), positions.len()), ("f3 e5 g4 Qh4#".to_owned(), 5));
    assert!(positions[0] == START && positions[4].contains("/6Pq/"), "{positions:?}");
}

#[test]
fn fuzzed_books_are_read_or_refused() {
    let epd =
        format!("{KINGS_PAWN} - 0 1\nr3k2r/8/8/3pP3/8/8/8/R3K2R w KQkq d6 hmvc 0; id \"x\";\n");
    let pgn = "[Event \"a\"]\n\n1. e4 {best} e5 (1... c5) 2. Nf3 $1 Nc6 3. Bb5 a6 4. Bxc6 dxc6 5. O-O *\n";
    for variant in [Variant::Standard, Variant::Chess960] {
        let settings = BookSettings { variant, ..BookSettings::default() };
        ringrift_support::fuzz::check(&[epd.as_str(), pgn], 10_000, |bytes| {
            prepare(bytes, settings).is_ok()
        });
    }
}
