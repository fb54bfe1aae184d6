//! Large tables and results become blobs, and read back exactly.

use std::process::Output;

use serde_json::{Value, json};

use super::{agents, one_agent, ringrift, text};

/// Replies with its payload.
const ECHO: &str = r#"exec sed -u 's/"attempt":[0-9]*,"payload"/"result"/'"#;

async fn submit(agent: &str, run: &str, flags: &[&str], script: &str) -> Output {
    ringrift(agent, &[&["submit", "--run-id", run], flags, &["--", "sh", "-c", script]].concat())
        .await
}

async fn lines(agent: &str, command: &str, run: &str) -> Vec<Value> {
    let output = ringrift(agent, &[command, run, "--json"]).await;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    text(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test]
async fn rows_in_several_blobs_reach_their_tasks_also_in_a_retry() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 3, 1, &[]).await;
    let table = dir.path().join("rows.csv").display().to_string();
    let model = dir.path().join("model").display().to_string();
    let flag = dir.path().join("flag").display().to_string();
    std::fs::write(&model, "weights").unwrap();
    let digest = text(&ringrift(&agent, &["data", "put", &model]).await);
    let reference = format!("ringrift-data:{}", digest.trim());
    let wide = "é".repeat(50_000);
    let row = |n| format!("{n}.10,{},{wide}\n", if n % 9 == 0 { &reference } else { &model });
    std::fs::write(&table, "v,file,wide\n".to_owned() + &String::from_iter((0..50).map(row)))
        .unwrap();
    let script = format!("[ {{v}} != 45.10 -o -e {flag} ] && ")
        + r#"echo "{\"got\": \"{v} {{v}} $(cat {file})\"}""#;
    let run = submit(&agent, "a", &["--wait", "--each", &table], &script).await;
    assert_eq!(run.status.code(), Some(4), "{}", String::from_utf8_lossy(&run.stderr));
    let tasks = lines(&agent, "tasks", "a").await;
    assert_eq!((tasks.len(), &tasks[45]["status"]), (50, &json!("failed")));
    assert!(tasks[45]["parameters"] == json!({ "v": "45.10", "file": reference, "wide": wide }));
    std::fs::write(&flag, "").unwrap();
    ringrift(&agent, &["retry", "a"]).await;
    assert!(ringrift(&agent, &["wait", "a"]).await.status.success());
    let results = lines(&agent, "results", "a").await;
    assert_eq!(results.len(), 50);
    for (n, result) in results.iter().enumerate() {
        assert_eq!(result["got"], format!("{n}.10 {{v}} weights"));
        assert!(result["v"] == format!("{n}.10") && result["wide"] == wide);
    }
    let refused = submit(&agent, "b", &["--each", &table], "echo {wide}").await;
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("of at most 65536 bytes"),
        "{refused:?}"
    );
    cluster.stop().await;
}

#[tokio::test]
async fn the_leader_stores_a_table_that_fits_a_request_but_no_run() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let table = dir.path().join("paths").display().to_string();
    std::fs::write(&table, String::from_iter((0..600).map(|n| format!("/{n:01000}\n")))).unwrap();
    for _the_same_run in 0..2 {
        let run =
            submit(&agent, "a", &["--wait", "--persistent", "--each-line", &table], ECHO).await;
        assert!(run.status.success(), "{run:?}");
    }
    let expected =
        (0..600).map(|n| json!({ "task": n, "index": n, "line": format!("/{n:01000}") }));
    assert!(lines(&agent, "results", "a").await.into_iter().eq(expected));
    std::fs::write(&table, format!("a\n{}", "b".repeat(600_000))).unwrap();
    let refused = submit(&agent, "b", &["--persistent", "--each-line", &table], ECHO).await;
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("line 2: a row has at most 524288 bytes"),
        "{refused:?}"
    );
    cluster.stop().await;
}

#[tokio::test]
async fn results_of_any_size_come_back_whole() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 3, 1, &[]).await;
    let sizes = [1, 62_000, 65_530, 91_000, 200_000, 5_000_000];
    let grid = format!("n={}", sizes.map(|it| it.to_string()).join(","));
    let command = r#"printf 'step\r{"loss": NaN, "n": "%0{n}d"}\n\n' 0"#;
    let persistent = r#"while IFS='"' read -r _ _ _ id _ _ _ _ _ _ _ _ _ n _; do
        printf '{"result": {"loss": NaN, "n": "%0*d"}, "id": "%s"}\n' $n 0 $id; done"#;
    for (run, flags, script) in [("a", &[][..], command), ("b", &["--persistent"], persistent)] {
        let ended =
            submit(&agent, run, &[&["--wait", "--grid", &grid], flags].concat(), script).await;
        assert!(ended.status.success(), "{ended:?}");
        let expected = sizes.iter().enumerate().map(|(task, n)| json!({ "task": task, "loss": null, "parameter.n": n, "n": "0".repeat(*n) }));
        assert!(lines(&agent, "results", run).await.into_iter().eq(expected), "{run}");
    }
    let table = text(&ringrift(&agent, &["results", "a"]).await);
    assert!(table.len() < 2_000 && table.contains("(5000000 bytes; see --json)"));
    submit(&agent, "c", &["--wait"], r#"printf '{"a": "%091000d", and so on}' 1"#).await;
    assert_eq!(
        lines(&agent, "results", "c").await[0]["exit_code"],
        0,
        "the line is ordinary output"
    );
    cluster.stop().await;
}
