//! `--again` replaces an ended run.

use super::{json, one_agent, ringrift, text};

#[tokio::test]
async fn a_refused_run_leaves_the_results_of_the_one_that_it_should_replace() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let agent = agent.as_str();
    let call = |line: String| async move {
        let words: Vec<&str> = line.split(' ').collect();
        ringrift(agent, &words).await
    };
    let submit =
        |rest: &str| call(format!("submit --run-id study --again --wait --scratch {rest}"));
    let results = || call("results study --csv".to_owned());

    let first = submit(r#"-- echo {"loss":"first"}"#).await;
    assert!(first.status.success(), "{first:?}");
    let unknown_blob = format!("-- cat ringrift-data:blake3:{}", "a".repeat(64));
    for (rest, cause) in [
        ("--queue mistyped -- true", "queue mistyped is not known"),
        ("--attempts 0 -- true", "max_attempts"),
        ("--after unknown -- true", "unknown"),
        ("--after study -- true", "which this run replaces"),
        (unknown_blob.as_str(), "is not known"),
    ] {
        let refused = submit(rest).await;
        let error = String::from_utf8_lossy(&refused.stderr);
        assert!(!refused.status.success() && error.contains(cause), "{rest}: {refused:?}");
        assert!(text(&results().await).contains("first"), "{rest} has deleted the results");
    }

    let second = submit(r#"-- echo {"loss":"second"}"#).await;
    assert!(second.status.success(), "{second:?}");
    assert!(text(&results().await).contains("second"));
    let listed = json(&ringrift(agent, &["ls", "--all", "--json"]).await);
    assert_eq!(listed["runs"].as_array().unwrap().len(), 1, "{listed}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
