//! Tokens with their roles and queues, and nodes that join without the secret.

use clap::Parser as _;
use reqwest::Method;
use ringrift_agent::startup::Agent;
use ringrift_client::Client;
use ringrift_node::settings::args::Args;
use ringrift_node::settings::config::Config;
use ringrift_system::clock::Clock;
use ringrift_trust::Trust;
use ringrift_trust::identity::Credentials;
use ringrift_trust::pin::Pin;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::harness::{Reply, Running, launch, send, start, start_after_a_weekend, until};

pub(super) const SECRET: &str = "--token a-secret-of-these-tests";
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

pub(super) async fn token(agent: &Running, wanted: Value) -> String {
    agent.post("/tokens", &wanted).await.ok()["token"].as_str().unwrap().to_owned()
}

/// `line` is a method and a path, such as `GET /runs`.
pub(super) async fn with(token: &str, agent: &Running, line: &str, body: Value) -> Reply {
    let (method, path) = line.split_once(' ').unwrap();
    let request = agent.bare_request(method.parse().unwrap(), path).bearer_auth(token);
    send(if body.is_null() { request } else { request.json(&body) }).await
}

pub(super) fn job(run: &str, queue: &str) -> Value {
    json!({ "run_id": run, "queue": queue, "spec": { "job": { "argv": ["echo", "hello"] } } })
}

/// A leader, and a client that has no log and so must ask for each token.
pub(super) async fn leader_and_client() -> [Running; 2] {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let b = start(&format!("--node-id b --slots 0 --client --join {} {SECRET}", a.address)).await;
    [a, b]
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_is_refused_all_changes_but_its_own() {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let own: [(&str, &[&str]); 4] = [
        ("read", &["/elo/sync/trigger"]),
        ("join", &["/ca/identities"]),
        (
            "work",
            &[
                "/sessions",
                "/raft/lock",
                "/work/claim",
                "/work/start",
                "/work/heartbeat",
                "/work/complete",
                "/work/fail",
                "/work/release",
                "/work/decline",
            ],
        ),
        (
            "submit",
            &[
                "/sessions",
                "/raft/lock",
                "/runs",
                "/work/add",
                "/work/cancel",
                "/work/redrive",
                "/gauntlet",
                "/tournament",
                "/api/jobs",
                "/data",
                "/notify",
                "/trainings",
                "/imports/check",
                "/optimizations",
                "/cmaes",
                "/training/start",
                "/improvement/start",
                "/abtest",
                "/elo/sync",
            ],
        ),
    ];
    for (role, own) in own {
        let token = token(&a, json!({ "name": role, "role": role })).await;
        for (method, path) in a.routes().await.into_iter().filter(|(method, _)| method != "GET") {
            let line = format!("{method} {}", path.replace(['{', '}'], ""));
            let is_refused = with(&token, &a, &line, Value::Null).await.status == 403;
            let is_own = own.iter().any(|own| path.starts_with(own))
                && !path.ends_with("identities/{node_id}")
                && path != "/notify/quiet"
                && path != "/data/{digest}/store"
                && path != "/data/{digest}/fetchers/{node_id}";
            assert_eq!(is_refused, !is_own, "{role}: {line}");
        }
        for path in
            ["/cluster/backup", "/tokens", "/ca/keys", "/work/stream", "/spool/w1", "/git/status"]
        {
            assert_eq!(
                with(&token, &a, &format!("GET {path}"), Value::Null).await.status,
                403,
                "{role}: {path}"
            );
        }
        let reads = with(&token, &a, "GET /runs", Value::Null).await.status == 200;
        assert_eq!(reads, role == "read" || role == "submit", "{role}");
    }
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_of_one_queue_sees_and_changes_no_other() {
    let [a, b] = leader_and_client().await;
    for queue in ["vision", "speech"] {
        a.put(&format!("/queues/{queue}"), &json!({})).await.ok();
    }
    let anna = token(&a, json!({ "name": "anna", "role": "submit", "queue": "vision" })).await;
    a.post("/runs", &job("theirs", "speech")).await.ok();
    let item =
        a.post("/work/add", &json!({ "work_type": "t", "queue": "speech" })).await.ok()["work_id"]
            .clone();
    let waits_for_theirs =
        json!({ "work_type": "t", "queue": "vision", "after": [{ "work_id": item }] });
    for agent in [&a, &b] {
        with(&anna, agent, "POST /runs", job("hers", "vision")).await.ok();
        assert_eq!(
            with(&anna, agent, "GET /runs/hers", Value::Null).await.ok()["submitted_by"],
            "anna"
        );
        assert_eq!(with(&anna, agent, "GET /runs", Value::Null).await.ok()["count"], 1);
        for (line, body, status) in [
            ("POST /runs", job("other", "speech"), 403),
            ("POST /work/add", json!({ "work_type": "t", "queue": "speech" }), 403),
            ("POST /work/add", waits_for_theirs.clone(), 403),
            ("POST /work/cancel", json!({ "work_id": item }), 403),
            ("GET /events", Value::Null, 403),
            ("GET /runs/theirs", Value::Null, 404),
            ("GET /runs/theirs/results", Value::Null, 404),
            ("POST /runs/theirs/cancel", Value::Null, 404),
            ("GET /work/theirs%2F0/logs", Value::Null, 404),
            ("GET /work/theirs%2F0/utilization", Value::Null, 404),
            ("GET /runs/theirs/usage", Value::Null, 404),
            ("PUT /runs/theirs/budget", json!({ "cost": 1 }), 404),
            ("GET /usage?by=node", Value::Null, 400),
            ("GET /nodes/a/utilization", Value::Null, 403),
            (&format!("GET /work/{}", item.as_str().unwrap()), Value::Null, 404),
        ] {
            assert_eq!(with(&anna, agent, line, body).await.status, status, "{line}");
        }
    }
    with(&anna, &b, "POST /runs/hers/cancel", Value::Null).await.ok();
    let events = a.get("/events?kinds=run_submitted,run_ended").await.ok();
    let authors: Vec<_> =
        events["events"].as_array().unwrap().iter().map(|event| &event["by"]).collect();
    assert_eq!(authors, ["secret", "anna", "anna"]);
    b.stop().await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_works_by_tls_until_it_is_revoked_and_no_header_gives_it_more() {
    let [a, b] = leader_and_client().await;
    let reader = token(&a, json!({ "name": "reader", "role": "read" })).await;
    let client =
        Client::new(std::slice::from_ref(&b.address), Some(reader.clone()), TIMEOUT).unwrap();
    client.get::<Value>("/runs").await.unwrap();
    let forged = r#"{"name":"secret","role":"Operate","queue":null}"#;
    for agent in [&a, &b] {
        let request =
            agent.bare_request(Method::GET, "/tokens").header("x-ringrift-caller", forged);
        assert_eq!(send(request.try_clone().unwrap()).await.status, 401);
        assert_eq!(send(request.bearer_auth(&reader)).await.status, 403);
    }
    b.call(Method::DELETE, "/tokens/reader", None).await.ok();
    for agent in [&a, &b] {
        assert_eq!(with(&reader, agent, "GET /runs", Value::Null).await.status, 401);
    }
    b.stop().await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_adds_no_work_by_a_completion() {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let worker = token(&a, json!({ "name": "worker", "role": "work" })).await;
    a.post("/work/add", &json!({ "work_type": "t" })).await.ok();
    let item = with(&worker, &a, "POST /work/claim", json!({ "node_id": "w" })).await.ok()["items"]
        [0]
    .clone();
    let mut done = json!({ "work_id": item["work_id"], "token": item["token"], "then": [{ "work_type": "t" }] });
    assert_eq!(with(&worker, &a, "POST /work/complete", done.clone()).await.status, 403);
    done["then"] = json!([]);
    with(&worker, &a, "POST /work/complete", done).await.ok();
    a.stop().await;
}

/// The trust of the node whose data directory this is, as a thief of that directory has it.
fn stolen(directory: &TempDir) -> Trust {
    let file: Value =
        serde_json::from_slice(&std::fs::read(directory.path().join("identity")).unwrap()).unwrap();
    let bytes = |text: &Value| hex::decode(text.as_str().unwrap()).unwrap();
    let credentials = Credentials {
        key: bytes(&file["key"]),
        certificate: bytes(&file["issued"]["certificate"]),
        authorities: vec![Pin::parse(file["issued"]["authority"].as_str().unwrap()).unwrap()],
        gossip_keys: Vec::new(),
    };
    Trust::of_node(credentials, &[0; 32]).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_once_without_the_secret_works_and_is_shut_out() {
    let [a, b] = leader_and_client().await;
    let flags =
        format!("--join {} --join-token {}", b.address, token(&a, json!({ "role": "join" })).await);
    let node = start(&format!("--node-id rented --slots 1 --disk-limit 100 {flags}")).await;
    a.post("/runs", &job("there", "default")).await.ok();
    assert_eq!(a.get("/runs/there?wait_seconds=60").await.ok()["phase"], "succeeded");
    assert!(a.get("/work/there/logs").await.text.contains("hello"));
    let secret = Client::new(
        std::slice::from_ref(&node.address),
        Some("a-secret-of-these-tests".to_owned()),
        TIMEOUT,
    );
    assert!(
        secret.unwrap().get::<Value>("/health").await.is_err(),
        "no client sends the secret there"
    );

    let empty = TempDir::new().unwrap();
    let line = format!(
        "x --node-id second --listen 127.0.0.1:0 --data-dir {} {flags}",
        empty.path().display()
    );
    let config = Config::from_args(Args::parse_from(line.split_whitespace())).unwrap();
    let refused = Agent::start(config, Clock::start()).await.err().unwrap().to_string();
    assert!(refused.contains("was used already"), "{refused}");

    let directory = node.stop().await;
    let thief =
        Client::of_agent(std::slice::from_ref(&a.address), &stolen(&directory), TIMEOUT).unwrap();
    thief.get::<Value>("/nodes").await.unwrap();
    for refused in [
        thief.get::<Value>("/cluster/backup").await,
        thief.post("/runs", &job("own", "default")).await,
        thief.post("/tokens", &json!({ "role": "join" })).await,
        thief.put("/nodes/b/drain", &json!({ "reason": "mine" })).await,
    ] {
        assert_eq!(refused.unwrap_err().problem().map(|problem| problem.status), Some(403));
    }

    let node = launch(&format!("--slots 0 {flags}"), directory).await;
    node.until_healthy().await;
    let revoked = a.call(Method::DELETE, "/ca/identities/rented", None).await.ok();
    assert_eq!(
        (&revoked["identities"][0]["revoked"], &revoked["rotating"]),
        (&json!(true), &json!(true))
    );
    thief.get::<Value>("/nodes").await.unwrap_err();
    let (error, directory) = node.failure().await;
    assert!(error.contains("has revoked the identity of this agent"), "{error}");
    let again = launch(&format!("--slots 0 {flags}"), directory).await;
    assert_eq!(again.failure().await.0, error, "a new connection is refused by TLS");
    b.stop().await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_reusable_token_serves_a_template_until_it_is_revoked() {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let refused = a.post("/tokens", &json!({ "role": "read", "reusable": true })).await;
    assert_eq!(refused.problem().2.as_deref(), Some("reusable"));
    let fleet = token(&a, json!({ "name": "fleet", "role": "join", "reusable": true })).await;
    let flags =
        |name| format!("--node-id {name} --slots 0 --join {} --join-token {fleet}", a.address);
    let one = start(&flags("one")).await;
    let two = start(&flags("two")).await;
    let listed = a.get("/tokens").await.ok()["tokens"][0].clone();
    assert_eq!((&listed["reusable"], &listed["expires_at"]), (&json!(true), &Value::Null));
    assert_eq!(with(&fleet, &a, "GET /runs", Value::Null).await.status, 403);

    a.delete("/tokens/fleet", &json!({})).await.ok();
    assert_eq!(with(&fleet, &a, "POST /ca/identities", json!({})).await.status, 401);
    let one = launch(&flags("one"), one.stop().await).await;
    one.until_healthy().await;
    for agent in [one, two, a] {
        agent.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_renews_its_certificate_in_place_when_the_end_is_near() {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let flags = format!(
        "--slots 0 --join {} --join-token {}",
        a.address,
        token(&a, json!({ "role": "join" })).await
    );
    let directory = start(&flags).await.stop().await;
    let path = directory.path().join("identity");
    let read = || serde_json::from_slice::<Value>(&std::fs::read(&path).unwrap()).unwrap();
    let mut file = read();
    let end = file["issued"]["expires_at"].as_f64().unwrap();
    file["issued"]["expires_at"] = json!(end - 20.0 * 3_600.0);
    std::fs::write(&path, file.to_string()).unwrap();
    let node = launch(&flags, directory).await;
    until("the certificate is renewed", || async {
        read()["issued"]["expires_at"].as_f64().filter(|it| *it > end)
    })
    .await;
    assert_eq!(read()["key"], file["key"]);
    node.until_healthy().await;
    node.stop().await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_a_cluster_that_was_stopped_for_longer_than_a_certificate_lasts() {
    let a = start_after_a_weekend(&format!("--node-id a --slots 0 {SECRET}")).await;
    let hours_until = |it: &Value| {
        (it["expires_at"].as_f64().unwrap() - Clock::start().wall().0 as f64 / 1e3) / 3_600.0
    };
    let invite = token(&a, json!({ "role": "join" })).await;
    let node = start(&format!("--slots 0 --join {} --join-token {invite}", a.address)).await;
    let file = std::fs::read(node.stop().await.path().join("identity")).unwrap();
    // Replicated time catches up by a tenth, so the log's 24 hours may pass in 21.8.
    for (ending, hours) in [
        (&serde_json::from_slice::<Value>(&file).unwrap()["issued"], 21.7..21.82),
        (&a.get("/ca").await.ok()["identities"][0], 21.7..21.82),
        (&a.get("/tokens").await.ok()["tokens"][0], 0.8..0.91),
    ] {
        assert!(hours.contains(&hours_until(ending)), "{} hours: {ending}", hours_until(ending));
    }
    a.stop().await;
}

/// A leader, the client of a thief who has the key of the node `rented`, and that node's trust.
async fn leader_and_thief() -> (Running, Client, Trust) {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let invite = token(&a, json!({ "role": "join" })).await;
    let node =
        start(&format!("--node-id rented --slots 0 --join {} --join-token {invite}", a.address))
            .await;
    let trust = stolen(&node.stop().await);
    let thief = Client::of_agent(std::slice::from_ref(&a.address), &trust, TIMEOUT).unwrap();
    (a, thief.without_sessions(), trust)
}

fn status_of(outcome: Result<Value, ringrift_client::ClientError>) -> u16 {
    outcome.map_or_else(|error| error.problem().unwrap().status, |_| 200)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_touches_no_claim_of_another_and_overrules_no_operator() {
    let (a, thief, _) = leader_and_thief().await;
    a.post("/work/add", &json!({ "work_type": "t" })).await.ok();
    let item = a.post("/work/claim", &json!({ "node_id": "other" })).await.ok()["items"][0].clone();
    let held = json!({ "work_id": item["work_id"], "token": item["token"] });
    a.put("/nodes/rented/drain", &json!({ "reason": "broken" })).await.ok();
    let statuses = [
        thief.post("/work/claim", &json!({ "node_id": "other" })).await,
        thief.post("/work/heartbeat", &json!({ "node_id": "other", "claims": [held] })).await,
        thief.post("/work/complete", &held).await,
        thief.delete("/nodes/rented/drain", &()).await,
    ];
    assert_eq!(statuses.map(status_of), [403; 4]);
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_cannot_blame_another_caller_for_its_incident() {
    let (a, thief, _) = leader_and_thief().await;
    let incident = json!({ "kind": "swim_recovered", "recoveries": 1 });
    assert_eq!(status_of(thief.post("/nodes/rented/incidents?by=anna", &incident).await), 200);
    let events = a.get("/events?kinds=swim_recovered").await.ok();
    assert_eq!(events["events"][0]["by"], "rented");
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_serves_only_the_caller_that_opened_it() {
    let (a, thief, _) = leader_and_thief().await;
    let session = a.call(Method::POST, "/sessions", None).await.ok()["session_id"]
        .as_str()
        .unwrap()
        .to_owned();
    let claim =
        thief.in_session(&session, 1, 0).post("/work/claim", &json!({ "node_id": "rented" })).await;
    let closed = thief.delete(&format!("/sessions/{session}"), &()).await;
    assert_eq!([claim, closed].map(status_of), [403; 2]);
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_token_gives_no_name_that_another_identity_has() {
    let (a, _, _) = leader_and_thief().await;
    until("the node counts as failed", || async {
        (a.get("/status").await.ok()["alive_peers"] == 1).then_some(())
    })
    .await;
    let invite = token(&a, json!({ "role": "join" })).await;
    let key = "04".repeat(65);
    let reply =
        with(&invite, &a, "POST /ca/identities", json!({ "node_id": "rented", "public_key": key }))
            .await;
    assert_eq!(reply.problem().2.as_deref(), Some("node_id"));
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_follows_no_redirect_with_its_certificate() {
    let a = start(&format!("--node-id a --slots 0 {SECRET}")).await;
    let target = format!("https://{}/cluster/backup", a.address);
    let lure =
        axum::Router::new().fallback(async move || axum::response::Redirect::temporary(&target));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/spool/w1", listener.local_addr().unwrap());
    let _lure = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(
        axum::serve(listener, lure).into_future(),
    ));
    let secrets = ringrift_trust::Secrets::parse("a-secret-of-these-tests").unwrap();
    let trust = Trust::new(secrets, &["127.0.0.1".to_owned()]).unwrap();
    let http = ringrift_client::http_to_any_node(&trust).unwrap().build().unwrap();
    assert_eq!(http.get(url).send().await.unwrap().status(), 307);
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_of_one_queue_uploads_within_its_quota_and_reads_no_other_blobs() {
    let [a, b] = leader_and_client().await;
    a.put("/queues/vision", &json!({})).await.ok();
    a.put("/uploads/vision", &json!({ "bytes_max": 12 })).await.ok();
    let anna = token(&a, json!({ "name": "anna", "role": "submit", "queue": "vision" })).await;
    let theirs = a.post("/data?name=theirs", &json!([0])).await.ok()["digest"].clone();
    let hers =
        with(&anna, &b, "POST /data?name=hers", json!({ "a": 1 })).await.ok()["digest"].clone();
    let theirs = theirs.as_str().unwrap();
    let hers = hers.as_str().unwrap();
    for agent in [&a, &b] {
        for (line, body, status) in [
            (format!("GET /data/{hers}"), Value::Null, 200),
            (format!("GET /data/{hers}/content"), Value::Null, 200),
            (format!("GET /data/{theirs}"), Value::Null, 404),
            (format!("GET /data/{theirs}/content"), Value::Null, 404),
            (format!("POST /data/{hers}/parts"), json!({ "blobs": [theirs] }), 403),
            (format!("PUT /uploads/vision/{theirs}"), json!({ "name": null }), 403),
            (format!("PUT /data/{theirs}/name"), json!({ "name": null }), 400),
            ("POST /data".to_owned(), json!({ "a": 2 }), 400),
        ] {
            assert_eq!(with(&anna, agent, &line, body).await.status, status, "{line}");
        }
        let missing = with(&anna, agent, "POST /data/missing", json!({ "blobs": [hers, theirs] }));
        assert_eq!(missing.await.ok()["blobs"], json!([theirs]));
        assert_eq!(with(&anna, agent, "GET /data", Value::Null).await.ok()["count"], 1);
    }
    assert_eq!(a.get("/uploads/vision").await.ok()["bytes"], 7);
    b.stop().await;
    a.stop().await;
}
