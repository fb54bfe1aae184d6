//! Results in `RINGRIFT_RESULT`, and outputs that a task has not written.

use serde_json::Value;

use super::{one_agent, ringrift, text};

async fn submit(agent: &str, flags: &[&str], script: &str) -> std::process::Output {
    let cwd = tempfile::tempdir().unwrap();
    ringrift(
        agent,
        &[
            &["submit", "--wait", "--cwd", cwd.path().to_str().unwrap()][..],
            flags,
            &["--", "sh", "-c", script],
        ]
        .concat(),
    )
    .await
}

#[tokio::test]
async fn a_result_file_wins_over_the_output_and_keeps_non_finite_numbers() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    // Many short tasks run in batches, and a long result becomes a blob.
    for (count, digits) in [(60, 1), (1, 100_000)] {
        let script = format!(
            r#"printf '{{"own": %s,\n "loss": NaN, "low": -Infinity, "pad": "%0{digits}d"}}' $RINGRIFT_INDEX 0 >"$RINGRIFT_RESULT"
            echo '{{"loss": 1}}'"#
        );
        let ran = submit(&agent, &["--count", &count.to_string()], &script).await;
        assert!(ran.status.success(), "{ran:?}");
        let rows = text(&ringrift(&agent, &["results", "last", "--json"]).await);
        assert_eq!(rows.lines().count(), count);
        for (index, row) in rows.lines().enumerate() {
            let row: Value = serde_json::from_str(row).unwrap();
            assert_eq!(row["own"], index);
            assert_eq!([&row["loss"], &row["low"]], ["NaN", "-Infinity"]);
            assert_eq!(row["pad"].as_str().unwrap().len(), digits);
        }
    }
    for bad in [
        "true >",
        "echo [1] >",
        "echo {broken >",
        "printf {%0100000d 0 >",
        "echo {} >own; ln -s $PWD/own",
    ] {
        let ran = submit(&agent, &[], &format!("{bad} $RINGRIFT_RESULT")).await;
        assert!(
            format!("{ran:?}").contains("RINGRIFT_RESULT must hold one JSON object"),
            "{ran:?}"
        );
    }
    let failed = submit(&agent, &["--attempts", "1"], "echo {} >$RINGRIFT_RESULT; exit 3").await;
    assert!(format!("{failed:?}").contains("exited with code 3"), "{failed:?}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_missing_output_names_the_files_that_were_found() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let flags = ["--attempts", "1", "--env", "ROWS=ringrift-output:rows"];
    let said = format!("{:?}", submit(&agent, &flags, "touch $ROWS.npy").await);
    assert!(said.contains("exact path in ROWS") && said.contains("rows.npy"), "{said}");

    let ran =
        submit(&agent, &["--output", "*.png", "--output", "*.csv"], "touch a.csv b.svg").await;
    assert!(ran.status.success(), "{ran:?}");
    let log = text(&ringrift(&agent, &["logs", "last/0"]).await);
    assert!(
        log.contains(r#"patterns ["*.png"]; the working directory has "a.csv", "b.svg""#),
        "{log}"
    );
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
