use std::io::Write as _;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::*;

/// White and the moves of each game.
fn read(bytes: &[u8]) -> Result<Vec<(String, String)>, String> {
    let mut games = Vec::new();
    for_each_text(bytes, |_, text| {
        for_each_game(text, |game| {
            let moves = Vec::from_iter(game.moves().map(|(_, it)| it)).join(" ");
            games.push((game.tag("White").unwrap_or_default().to_owned(), moves));
            Ok(())
        })
    })?;
    Ok(games)
}

fn encoded(text: &str, encoding: &str) -> Vec<u8> {
    match encoding {
        "utf-8" => text.into(),
        "bom" => format!("\u{feff}{text}").into(),
        "latin-1" => text.chars().map(|it| u8::try_from(it).unwrap()).collect(),
        "utf-16le" => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    }
}

fn packed(bytes: &[u8], packing: &str) -> Vec<u8> {
    match packing {
        "gzip" => {
            let mut file = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            file.write_all(bytes).unwrap();
            file.finish().unwrap()
        }
        "zip" => {
            let mut file = zip::ZipWriter::new(Cursor::new(Vec::new()));
            for (name, content) in
                [("README", &b"my games"[..]), ("a.PGN", bytes), ("__MACOSX/._a.pgn", b"x")]
            {
                file.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
                file.write_all(content).unwrap();
            }
            file.finish().unwrap().into_inner()
        }
        _ => bytes.to_vec(),
    }
}

const MOVES: &[&str] = &["e4", "Nxf3+", "0-0", "O-O-O", "e8=Q#", "g1f3"];
const NUMBERS: &[&str] = &["", "7.", "12. ", "3... "];
const GAPS: &[&str] = &[
    " ",
    "\n",
    "$1 ",
    " +- ",
    "{a (b; 1-0}",
    " {see\n[White \"X\"]\n} ",
    "(1. c4 {)} (1. d4 *))",
    " ; {e5\n",
    "\n% e5\n",
];

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_way_to_write_games_gives_the_same_games(
        games in prop::collection::vec(
            ("[a-zé{;\"\\\\]{1,6}", prop::collection::vec((select(NUMBERS), select(MOVES), select(GAPS)), 0..9), select(&["", "*", "1/2-1/2"][..])),
            1..5,
        ),
        between_tags in select(&["", " ", "\n", "\n\n"][..]),
        line_end in select(&["\n", "\r\n", "\r"][..]),
        encoding in select(&["utf-8", "bom", "latin-1", "utf-16le", "utf-16be"][..]),
        packing in select(&["plain", "gzip", "zip"][..]),
    ) {
        let (mut text, mut expected) = (String::new(), Vec::new());
        for (white, moves, result) in games {
            text += &format!("[Event \"?\"]{between_tags}[White {white:?}]{between_tags}");
            text.extend(moves.iter().flat_map(|&(number, played, gap)| [number, played, gap]).chain([result, "\n"]));
            expected.push((white, Vec::from_iter(moves.iter().map(|it| it.1)).join(" ")));
        }
        let bytes = encoded(&text.replace('\n', line_end), encoding);
        prop_assert_eq!(format_of(&bytes), TextFormat::Pgn);
        prop_assert_eq!(read(&packed(&bytes, packing)), Ok(expected));
    }
}

#[test]
fn games_without_tags_or_ends_stay_apart() {
    for text in [
        "1. e4\ne5\n1.d4",
        "e4 e5\nd4\n",
        "1. e4 1... e5 * 1. d4*",
        "1. e4 e5 {+0.3\n\n[Event \"a\"]\n1. d4 {cut",
    ] {
        let games = read(text.as_bytes()).unwrap();
        assert_eq!(Vec::from_iter(games.into_iter().map(|it| it.1)), ["e4 e5", "d4"], "{text}");
    }
}

#[test]
fn damage_that_would_hide_games_is_refused() {
    let refusal = read(b"\r\n1. e4 {\r\n[White \"a\"]\r\n1. d4 *").unwrap_err();
    assert_eq!(refusal, "line 2: a comment begins here and never ends");
    for packing in ["gzip", "zip"] {
        let file = packed(b"1. e4 *\n1. d4 *\n", packing);
        assert!(read(&file[..file.len() - 9]).is_err(), "{packing}");
    }
}

#[test]
fn fuzzed_files_are_read_or_refused() {
    let text = "[White \"Réti\"]\r\n\r\n1. e4 {best} e5 (1... c5) 2. Nf3 $1 1-0\n";
    let mut samples = ["plain", "gzip", "zip"].map(|it| packed(text.as_bytes(), it)).to_vec();
    samples.push(encoded(text, "utf-16le"));
    ringrift_support::fuzz::check(&samples, 20_000, |bytes| read(bytes).is_ok());
}
