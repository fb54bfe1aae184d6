//! The work of an engine team: tests that wait for verdicts, and games for training.

use std::collections::BTreeSet;

use super::any_game::{fixed_runner, typed};
use super::{json, one_agent, text};

#[tokio::test]
async fn a_run_that_requires_a_promotion_does_not_begin_after_a_rejection() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let runner =
        fixed_runner(dir.path(), "'result': {'games': [{'score': 'loss'}, {'score': 'draw'}]}");
    let test =
        format!("gauntlet run --detach {runner} --candidate a=a@nodes=1 --baseline b=b@nodes=1");
    for command in [
        "submit --run-id hold --label node=none -- true".to_owned(),
        format!("{test} --run-id stc --after hold"),
    ] {
        assert!(typed(&agent, &command).await.status.success(), "{command}");
    }
    let waiting =
        typed(&agent, &format!("{test} --run-id ltc --priority 40 --after stc=promote")).await;
    assert!(waiting.status.success() && waiting.stderr.is_empty(), "{waiting:?}");
    let ltc = json(&typed(&agent, "get ltc --json").await);
    assert_eq!(ltc["priority"], 40);
    assert_eq!(ltc["waits"][0]["message"], "it begins if run stc promotes its candidate");

    assert!(typed(&agent, &format!("{test} --run-id lost")).await.status.success());
    let report = typed(&agent, "submit --wait --after lost -- true").await;
    assert!(
        report.status.success() && format!("{report:?}").contains("any verdict of lost"),
        "{report:?}"
    );
    for (after, cause) in [
        ("lost=promote", "lost has the verdict reject"),
        ("hold=promote", "only of a gauntlet"),
        ("stc=reject", "must be RUN or RUN=promote"),
    ] {
        let refused = typed(&agent, &format!("submit --after {after} -- true")).await;
        assert!(!refused.status.success() && format!("{refused:?}").contains(cause), "{refused:?}");
    }
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_test_that_has_used_all_openings_is_not_told_to_extend() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let book = dir.path().join("book.epd");
    std::fs::write(&book, "r6k/8/8/8/8/8/P7/6RK w - -\nr6k/8/8/8/8/8/1P6/6RK w - -\n").unwrap();
    let run = format!(
        "gauntlet run --candidate a=own@nodes=20 --baseline b=own@nodes=10 --plies-max 6 --pairs-min 1 --openings {}",
        book.display()
    );

    let short = text(&typed(&agent, &format!("{run} --pairs-max 1")).await);
    assert!(short.contains("gauntlet extend") && !short.contains("1 pairs"), "{short}");
    let whole = text(&typed(&agent, &format!("{run} --pairs-max 2")).await);
    assert!(whole.contains("needs more openings") && !whole.contains("gauntlet extend"), "{whole}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn an_engine_plays_itself_once_from_each_position_of_genfens() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let ranks = ["P7", "1P6", "2P5", "3P4", "4P3", "5P2"];
    let positions = ranks.map(|rank| format!("r6k/8/8/8/8/8/{rank}/6RK w - - 0 1"));
    let book = dir.path().join("genfens");
    let lines = positions.iter().map(|position| format!("info string genfens {position}\n"));
    std::fs::write(&book, format!("Engine 1.0\n{}", String::from_iter(lines))).unwrap();
    let file = dir.path().join("games.pgn.gz");
    let run = format!(
        "tournament run --contestant net=own@nodes=20 --plies-max 6 --openings {}",
        book.display()
    );

    let refused = typed(&agent, &format!("{run} --pairs 4")).await;
    assert!(format!("{refused:?}").contains("4 pairs need 8 different openings"), "{refused:?}");
    let played =
        typed(&agent, &format!("{run} --pairs 3 --run-id data --pgn {}", file.display())).await;
    assert!(text(&played).contains("net has played 6 games against itself"), "{played:?}");
    assert!(text(&played).contains("openings: 6 of 6,"), "{played:?}");
    assert!(!text(&played).contains("net v net"), "it has no Elo against itself: {played:?}");
    let games = text(&typed(&agent, "games data").await);
    let starts = games.lines().filter_map(|line| line.strip_prefix("[FEN \"")?.strip_suffix("\"]"));
    assert_eq!(
        BTreeSet::from_iter(starts),
        BTreeSet::from_iter(positions.iter().map(String::as_str))
    );
    assert_eq!(games.matches("[Result ").count(), 6);

    let printed = dir.path().join("printed.gz");
    std::fs::write(&printed, typed(&agent, "games data --gzip").await.stdout).unwrap();
    for packed in [file, printed] {
        let unpacked = std::process::Command::new("zcat").arg(packed).output().unwrap();
        assert_eq!(text(&unpacked), games);
    }
    assert_eq!(json(&typed(&agent, "elo --json").await)["pools"], serde_json::json!([]));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
