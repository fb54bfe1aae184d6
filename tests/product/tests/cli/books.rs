//! Opening books, and lines of fastchess.

use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

use super::{json, one_agent, ringrift, text};

async fn run(agent: &str, line: &str) -> Output {
    ringrift(agent, &Vec::from_iter(line.split_whitespace())).await
}

/// More than a spec can list.
const POSITIONS: usize = 12_000;

/// The bits of a position's number are its pawns.
fn large_book() -> String {
    let rank = |bits: usize, pawn: &str| {
        let squares = format!("{bits:08b}").replace('1', pawn);
        (1..=8).rev().fold(squares, |rank, gap| rank.replace(&"0".repeat(gap), &gap.to_string()))
    };
    let line = |number: usize| {
        format!(
            "4k3/{}/8/8/8/8/{}/4K3 w - - 7 30\n",
            rank(number / 256, "p"),
            rank(number % 256, "P")
        )
    };
    (1..=POSITIONS).map(line).collect()
}

#[tokio::test]
async fn a_large_book_plays_the_same_games_by_path_address_and_digest() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let path = format!("{}/book.epd", dir.path().display());
    fs::write(&path, large_book().repeat(2)).unwrap();
    let address = text(&run(&agent, &format!("data book {path}")).await);
    let digest = text(&run(&agent, &format!("data put {path}")).await);
    let mut played = BTreeSet::new();
    for book in [&path, &address, &digest] {
        let line = format!(
            "tournament run --json --run-id t --again --seed 1 --pairs 4 --plies-max 6 --openings {book} \
             --contestant a=own@nodes=9 --contestant b=own@nodes=20"
        );
        assert_eq!(json(&run(&agent, &line).await)["openings"]["available"], POSITIONS);
        let games = text(&run(&agent, "games t").await);
        played.extend(games.lines().filter(|it| it.starts_with("[FEN")).map(str::to_owned));
        assert_eq!(played.len(), 4, "{games}");
    }
    assert!(played.iter().all(|it| it.ends_with(" 7 30\"]")), "{played:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn a_pasted_test_ends_with_its_small_book_and_its_games_can_be_rated() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let folder = dir.path().display();
    fs::write(
        dir.path().join("book.pgn"),
        b"[Event \"R\xe9ti\"] 1. Nf3 d5 *\r1. a3 h6 *\r1. b3 g6 *",
    )
    .unwrap();
    let line = format!(
        "fastchess -engine cmd=ringrift-match args=engine name=new dir={folder} -engine cmd=own name=old -each nodes=20 \
         -openings file={folder}/book.pgn format=pgn order=random -rounds 30000 -repeat -concurrency 2 -maxmoves 6 \
         -sprt elo0=0.5 elo1=2.5 alpha=0.05 beta=0.1 -pgnout file={folder}/out.pgn --json"
    );
    let refused = run(&agent, &format!("{line} -noswap")).await;
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    assert_eq!(refused.stderr, b"ringrift: -noswap is not supported\n");
    let status = json(&run(&agent, &line).await);
    assert_eq!((&status["verdict"], &status["done"]), (&"inconclusive".into(), &3.into()));
    let games = fs::read_to_string(dir.path().join("out.pgn")).unwrap();
    assert_eq!(
        ["\n1. Nf3 ", "\n1. a3 ", "\n1. b3 "].map(|it| games.matches(it).count()),
        [2; 3],
        "{games}"
    );
    assert!(
        std::process::Command::new("gzip")
            .arg(dir.path().join("out.pgn"))
            .status()
            .unwrap()
            .success()
    );
    let rated = run(&agent, &format!("elo --json --export --file {folder}/out.pgn.gz")).await;
    assert_eq!(json(&rated)["level"], 3);
    cluster.stop().await;
}

#[tokio::test]
async fn an_opening_that_is_longer_than_a_game_is_added_to_its_length() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let book = dir.path().join("book.pgn");
    fs::write(&book, "1. e4 e5 2. Nf3 Nc6 3. Bb5 a6 *").unwrap();
    let line = "tournament run --pairs 1 --plies-max 4 --contestant a=own@nodes=9 --contestant b=own@nodes=20";
    let played = run(&agent, &format!("{line} --openings {}", book.display())).await;
    assert!(
        played.status.success() && format!("{played:?}").contains("games end after 10"),
        "{played:?}"
    );
    cluster.stop().await;
}
