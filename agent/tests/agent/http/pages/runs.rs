//! The content of the pages of runs.

use super::*;

/// Ends the next task of a Job with a result or an error.
async fn end_task(agent: &Running, end: Result<Value, &str>) {
    let claimed =
        agent.post("/work/claim", &json!({ "node_id": "x", "wait_seconds": 30 })).await.ok();
    let id = &claimed["work"]["work_id"];
    let token = &claimed["work"]["token"];
    let (path, body) = match end {
        Ok(result) => {
            ("/work/complete", json!({ "work_id": id, "token": token, "result": result }))
        }
        Err(error) => {
            ("/work/fail", json!({ "work_id": id, "token": token, "error": error, "retry": false }))
        }
    };
    agent.post(path, &body).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_is_sorted_and_downloaded_whole_as_it_grows() {
    let [leader, client] = leader_and_client().await;
    let reader = token(&leader, json!({ "name": "reader", "role": "read" })).await;
    let cookie = cookie(&log_in(&client, &reader).await);
    let job = json!({ "argv": ["true"], "completions": 62 });
    leader.post("/runs", &json!({ "run_id": "sweep", "spec": { "job": job } })).await.ok();
    // Large enough for the agent to cache its survey.
    let padding = "x".repeat(8_000);
    for score in 0..60 {
        end_task(&leader, Ok(json!({ "score": score, "text": padding }))).await;
    }
    let best = async || {
        let page = open(&client, "/ui/runs/sweep?sort=score&order=desc", &cookie).await.text;
        page.split("/ui/work/sweep/").nth(1).expect(&page).split('"').next().unwrap().to_owned()
    };
    assert_eq!(best().await, "59");
    assert!(open(&client, "/ui/runs/sweep?page=2", &cookie).await.text.contains("51 to 60 of 60"));

    end_task(&leader, Ok(json!({ "score": 99.123_456_789, "=late": "=1,2" }))).await;
    let file = open(&client, "/ui/runs/sweep/results.csv", &cookie).await;
    assert_eq!(file.header("content-disposition"), Some("attachment; filename=\"sweep.csv\""));
    let lines = Vec::from_iter(file.text.lines());
    assert_eq!(
        (lines.len(), lines[0], lines[61]),
        (62, "task,'=late,score,text", "60,\"'=1,2\",99.123456789,")
    );
    assert_eq!(open(&client, "/ui/runs/sweep/results.csv", "").await.status, 401);
    until("the page catches up", || async { (best().await == "60").then_some(()) }).await;

    end_task(&leader, Err("CUDA out of memory")).await;
    assert!(leader.get("/runs/sweep/report").await.text.contains("CUDA out of memory"));
    let events = open(&client, "/ui/events", &cookie).await.text;
    assert!(events.contains("sweep/61 failed permanently: a retry cannot help"), "{events}");
    client.stop().await;
    leader.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_parameters_are_on_the_pages_and_in_the_download() {
    let [leader, client] = leader_and_client().await;
    let reader = token(&leader, json!({ "name": "reader", "role": "read" })).await;
    let cookie = cookie(&log_in(&client, &reader).await);
    let each = Vec::from_iter((0..10_000).map(|n| json!({ "f": format!("f{n:055}") })));
    let job = json!({ "argv": ["cat", "{f}.wav"], "each": each });
    client.post("/runs", &json!({ "run_id": "sweep", "spec": { "job": job } })).await.ok();
    end_task(&leader, Ok(json!({ "score": 7 }))).await;
    end_task(&leader, Err("no such file")).await;
    let file = open(&client, "/ui/runs/sweep/results.csv", &cookie).await.text;
    assert_eq!(file, format!("task,f,score\n0,f{:055},7\n", 0));
    for path in ["/ui/runs/sweep?error=1", "/ui/work/sweep/1"] {
        let page = open(&client, path, &cookie).await.text;
        assert!(page.contains(&format!("f{:055}", 1)), "{page}");
    }
    client.stop().await;
    leader.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_results_are_on_every_page_and_a_lost_one_hides_no_other() {
    let agent = start("--slots 0").await;
    let job = json!({ "argv": ["true"], "completions": 62 });
    agent.post("/runs", &json!({ "run_id": "sweep", "spec": { "job": job } })).await.ok();
    let stored = |blob: &str, bytes| json!({ "ringrift-result": format!("{blob}:0:{bytes}") });
    for score in 0..60 {
        let result = json!({ "score": score, "text": format!("text{score:02}") });
        let blob = agent.post("/data", &result).await.ok();
        let record = stored(blob["digest"].as_str().unwrap(), result.to_string().len());
        end_task(&agent, Ok(record)).await;
    }
    let shown = async |path: &str| {
        let page = open(&agent, path, "").await.text;
        let scores = (0..100).filter(|score| page.contains(&format!("text{score:02}")));
        (Vec::from_iter(scores), page.contains("or unavailable"))
    };
    let best = "/ui/runs/sweep?sort=score&order=desc";
    assert_eq!(shown(best).await, (Vec::from_iter(10..60), false));
    assert_eq!(shown(&format!("{best}&page=2")).await, (Vec::from_iter(0..10), false));
    assert_eq!(shown("/ui/runs/sweep/report").await, (Vec::from_iter(0..60), false));
    assert_eq!(shown("/ui/runs/sweep/results.csv").await, (Vec::from_iter(0..60), false));

    end_task(&agent, Ok(stored(&format!("blake3:{:064}", 0), 2))).await;
    end_task(&agent, Ok(json!({ "score": 99, "text": "text99" }))).await;
    let expected = (Vec::from_iter((11..60).chain([99])), true);
    until("the page catches up", || async { (shown(best).await == expected).then_some(()) }).await;
    assert_eq!(open(&agent, "/ui/runs/sweep/results.csv", "").await.status, 400);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_result_is_noted_on_the_page_and_stops_the_download() {
    let agent = start("--slots 0").await;
    agent
        .post("/runs", &json!({ "run_id": "r", "spec": { "job": { "argv": ["true"] } } }))
        .await
        .ok();
    let blob = agent.post("/data", &json!(7)).await.ok();
    let beyond_its_end = format!("{}:0:99", blob["digest"].as_str().unwrap());
    end_task(&agent, Ok(json!({ "ringrift-result": beyond_its_end }))).await;
    assert_eq!(open(&agent, "/ui/runs/r/results.csv", "").await.status, 400);
    assert!(open(&agent, "/ui/runs/r", "").await.text.contains("or unavailable"));
    agent.stop().await;
}

#[tokio::test]
async fn a_gauntlet_names_its_limits_and_options() {
    let agent = start("--slots 0").await;
    let gauntlet = json!({
        "candidate": { "name": "new", "argv": ["engine", "a b"], "limit": { "nodes": 777 }, "options": { "Hash": "16" } },
        "baselines": [{ "name": "old", "argv": ["own"], "limit": { "clock": { "base_ms": 10_000, "increment_ms": 100 } } }],
    });
    agent.post("/runs", &json!({ "run_id": "g", "spec": { "gauntlet": gauntlet } })).await.ok();
    assert_eq!(
        agent.get("/runs/g").await.ok()["command"],
        "new: engine 'a b' (nodes=777, Hash=16); old: own (tc=10+0.1)"
    );
    let report = agent.get("/runs/g/report").await.text;
    for fact in ["<code>engine ", "nodes=777", "Hash=16", "tc=10+0.1"] {
        assert!(report.contains(fact), "{fact} is missing in {report}");
    }
    agent.stop().await;
}

#[tokio::test]
async fn an_optimization_is_listed_and_shows_its_parameters() {
    let agent = start("--slots 0").await;
    let spec = json!({
        "engine": { "argv": ["engine"], "limit": { "nodes": 1 } }, "pairs": 1_000,
        "parameters": [{ "name": "Knight", "start": 250, "min": 0, "max": 900 }],
    });
    agent.post("/optimizations", &json!({ "optimization_id": "tune", "spec": spec })).await.ok();
    assert!(open(&agent, "/ui/runs", "").await.text.contains("\"../ui/runs/tune\""));
    let page = open(&agent, "/ui/runs/tune", "").await.text;
    assert!(page.contains("Knight") && page.matches(">250<").count() == 2, "{page}");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_output_of_a_task_is_an_attachment_whatever_it_holds() {
    let agent = start("--slots 1 --disk-limit 100 --token s3cret").await;
    let argv = ["sh", "-c", "echo '<script>alert(1)</script>' > page.html"];
    let job = json!({ "argv": argv, "output": ["page.html"] });
    agent.post("/runs", &json!({ "run_id": "r", "spec": { "job": job } })).await.ok();
    assert_eq!(agent.get("/runs/r?wait_seconds=60").await.ok()["phase"], "succeeded");
    let cookie = cookie(&log_in(&agent, "s3cret").await);
    let page = open(&agent, "/ui/work/r/0", &cookie).await.text;
    let link = page.split("/ui/files/").nth(1).expect(&page).split('"').next().unwrap();
    let path = format!("/ui/files/{link}");
    let file = open(&agent, &path, &cookie).await;
    assert!(file.text.contains("<script>alert(1)</script>"), "{file:?}");
    assert_eq!(
        ["content-type", "x-content-type-options"].map(|name| file.header(name)),
        ["application/octet-stream", "nosniff"].map(Some)
    );
    assert!(file.header("content-disposition").unwrap().starts_with("attachment; "), "{file:?}");
    assert_eq!(open(&agent, &path, "").await.status, 401);
    agent.stop().await;
}
