//! Runners in pods, with tokens such as Kubernetes signs them.

mod container;
mod self_service;

use clap::Parser as _;
use reqwest::Method;
use ringrift_agent::pod_runner::{self, RunnerArgs};
use ringrift_support::issuer::Issuer;
use ringrift_system::clock::Clock;
use ringrift_trust::{Secrets, Trust};
use ringrift_wire::pool::audience;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_util::sync::CancellationToken;

use super::harness::{Running, launch_set, send, start, start_after_a_weekend, until};

const SECRET: &str = "a-secret-of-these-tests";
const NODE: &str = "pool:lab:gpu:pod-1";

/// A voter that knows the keys of an issuer, and the token of the pod `pod-1` for the pool `lab:gpu`.
async fn voter() -> (Running, Issuer, String) {
    let agent = start(&format!("--slots 1 --token {SECRET}")).await;
    let issuer = Issuer::generate();
    agent.put("/pools/keys", &issuer.keys()).await.ok();
    let cluster = agent.get("/pools").await.ok()["cluster_id"].as_str().unwrap().to_owned();
    let token = issuer.token("lab", "pod-1", &audience(&cluster, "gpu"));
    (agent, issuer, token)
}

async fn submit(agent: &Running, run: &str, pool: &str, script: &str) {
    agent.post("/runs", &json!({ "run_id": run, "pool": pool, "spec": { "job": { "argv": ["sh", "-c", script] } } })).await.ok();
}

async fn until_run(agent: &Running, run: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    until(run, || async { Some(agent.get(&format!("/runs/{run}")).await.ok()).filter(&is_so) })
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_runner_runs_its_pool_shows_output_and_gives_back_what_it_holds() {
    let (agent, _, token) = voter().await;
    submit(&agent, "theirs", "other:gpu", "true").await;
    submit(&agent, "ours", "lab:gpu", "echo $CARGO_PKG_NAME").await;
    let obstacles = json!({ "obstacles": { "other:gpu": { "reason": "ImagePullFailed", "message": "no such image" } } });
    assert_eq!(agent.put("/pools", &obstacles).await.ok()["pools"]["lab:gpu"]["slots"], 1);

    let folder = TempDir::new().unwrap();
    std::fs::write(folder.path().join("token"), token).unwrap();
    let authority = Trust::new(Secrets::parse(SECRET).unwrap(), &[]).unwrap().pins()[0];
    let address = &agent.address;
    let path = folder.path().display();
    let line = format!(
        "serve --pool lab:gpu --pod pod-1 --agents {address} --authority {authority} --token-file {path}/token --data-dir {path}"
    );
    let stop = CancellationToken::new();
    let serving = pod_runner::serve(RunnerArgs::parse_from(line.split(' ')), None, stop.clone());
    let watching = async {
        until_run(&agent, "ours", |run| run["phase"] == "succeeded").await;
        let output = until("the output is there", || async {
            Some(agent.get("/work/ours%2F0/logs").await).filter(|it| it.status == 200)
        })
        .await;
        assert_eq!(
            output.text.trim(),
            std::env::var_os("CARGO_PKG_NAME").unwrap_or_default(),
            "a task gets the variables of its pod"
        );
        submit(&agent, "long", "lab:gpu", "sleep 600").await;
        until_run(&agent, "long", |run| run["running"] == 1).await;
        assert_eq!(
            agent.get("/pools").await.ok()["pools"]["lab:gpu"]["runners"],
            json!({ NODE: 1 })
        );
        stop.cancel();
    };
    tokio::join!(serving, watching).0.unwrap();

    let long = until_run(&agent, "long", |run| run["waits"][0]["reason"] == "runners").await;
    assert_eq!(
        (&long["phase"], &long["failed"]),
        (&json!("active"), &json!(0)),
        "its only attempt is not used up"
    );
    let theirs = agent.get("/runs/theirs").await.ok();
    assert_eq!(
        (&theirs["done"], &theirs["waits"][0]["about"]),
        (&json!(0), &json!("ImagePullFailed"))
    );
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_of_a_pod_expires_while_the_cluster_is_stopped() {
    let agent = start_after_a_weekend(&format!("--slots 0 --token {SECRET}")).await;
    let issuer = Issuer::generate();
    agent.put("/pools/keys", &issuer.keys()).await.ok();
    let cluster = agent.get("/pools").await.ok()["cluster_id"].as_str().unwrap().to_owned();
    let now = Clock::start().wall().0 / 1_000;
    for (exp, status) in [(now + 3_600, 200), (now - 3_600, 401)] {
        let place = json!({ "namespace": "lab", "pod": { "name": "pod-1" } });
        let claims =
            json!({ "aud": [audience(&cluster, "gpu")], "exp": exp, "kubernetes.io": place });
        let request =
            agent.bare_request(Method::POST, "/work/claim").bearer_auth(issuer.sign(&claims));
        let claim = json!({ "node_id": NODE, "capabilities": ["pool lab:gpu"] });
        assert_eq!(send(request.json(&claim)).await.status, status);
    }
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_of_a_pod_serves_its_own_pool_and_nothing_else() {
    let (agent, issuer, token) = voter().await;
    let ask = async |token: &str, method: Method, path: &str, body: Value| {
        send(agent.bare_request(method, path).bearer_auth(token).json(&body)).await
    };
    let claim = |node: &str, pool: &str| json!({ "node_id": node, "capabilities": [format!("pool {pool}")] });
    let claims =
        async |token: &str, body| ask(token, Method::POST, "/work/claim", body).await.status;
    assert_eq!(claims(&token, claim(NODE, "lab:gpu")).await, 200);
    for body in [
        claim(NODE, "other:gpu"),
        claim(NODE, "lab:cpu"),
        claim("pool:lab:gpu:pod-2", "lab:gpu"),
        json!({ "node_id": NODE }),
    ] {
        assert_eq!(claims(&token, body.clone()).await, 403, "{body}");
    }
    for audience in
        ["https://kubernetes.default.svc".to_owned(), audience("another-cluster", "gpu")]
    {
        assert_eq!(
            claims(&issuer.token("lab", "pod-1", &audience), claim(NODE, "lab:gpu")).await,
            401,
            "{audience}"
        );
    }
    for (method, path) in [
        (Method::GET, "/runs"),
        (Method::POST, "/runs"),
        (Method::GET, "/pools"),
        (Method::PUT, "/pools/keys"),
        (Method::GET, "/ca/keys"),
        (Method::PUT, "/nodes/other/drain"),
    ] {
        assert_eq!(ask(&token, method, path, json!({})).await.status, 403, "{path}");
    }
    assert_eq!(
        ask(&token, Method::GET, "/nodes", json!({})).await.ok()["nodes"],
        json!([]),
        "it sees no other node"
    );
    let many = json!({ "node_id": NODE, "capabilities": ["pool lab:gpu"], "work_types": (0..999).map(|it| it.to_string()).collect::<Value>() });
    assert_eq!(claims(&token, many).await, 400, "a claim that finds no work has bounds too");
    submit(&agent, "ours", "lab:gpu", "true").await;
    let mut patient = claim(NODE, "lab:gpu");
    patient["wait_seconds"] = json!(20);
    assert_eq!(ask(&token, Method::POST, "/work/claim", patient).await.ok()["status"], "claimed");
    assert!(!agent.get("/raft/jobs").await.text.contains("lab"), "an open route names no tenant");
    agent.put("/pools/keys", &Issuer::generate().keys()).await.ok();
    assert_eq!(claims(&token, claim(NODE, "lab:gpu")).await, 401, "its key was replaced");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_leaves_places_to_wait_for_the_others() {
    let agent =
        launch_set(&format!("--slots 0 --token {SECRET}"), TempDir::new().unwrap(), |config| {
            config.waits_max = 4
        })
        .await;
    agent.until_healthy().await;
    let issuer = Issuer::generate();
    agent.put("/pools/keys", &issuer.keys()).await.ok();
    let audience = audience(agent.get("/pools").await.ok()["cluster_id"].as_str().unwrap(), "gpu");
    let wait = |namespace: &str, seconds: u32| {
        let path = format!("/nodes/pool:{namespace}:gpu:p/stops?wait_seconds={seconds}");
        Box::pin(send(
            agent
                .bare_request(Method::GET, &path)
                .bearer_auth(issuer.token(namespace, "p", &audience)),
        ))
    };
    let (refused, _, waiting) = futures::future::select_all((0..5).map(|_| wait("lab", 25))).await;
    assert!(refused.text.contains("namespace lab have 2 waiting requests"), "{}", refused.text);
    assert_eq!(wait("other", 1).await.status, 200);
    drop(waiting);
    agent.stop().await;
}

/// Sends this text on so many connections. Returns the beginning of the first reply, and the other connections.
async fn unfinished(agent: &Running, count: usize, text: &str) -> (String, impl Sized + use<>) {
    let mut replies = Vec::new();
    for _ in 0..count {
        let mut connection = tokio::net::TcpStream::connect(&agent.address).await.unwrap();
        connection.write_all(text.as_bytes()).await.unwrap();
        replies.push(Box::pin(async move {
            let mut status = [0; 12];
            connection.read_exact(&mut status).await.unwrap();
            String::from_utf8_lossy(&status).into_owned()
        }));
    }
    let (first, _, others) = futures::future::select_all(replies).await;
    (first, others)
}

fn head_of_upload(token: &str, bytes: usize) -> String {
    format!(
        "POST /work/complete_batch HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\
         content-type: application/json\r\ncontent-length: {bytes}\r\n\r\n"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn small_uploads_of_a_namespace_and_heads_of_strangers_are_bounded() {
    let flags = format!("--slots 0 --token {SECRET}");
    let agent = launch_set(&flags, TempDir::new().unwrap(), |config| config.waits_max = 4).await;
    agent.until_healthy().await;
    let issuer = Issuer::generate();
    agent.put("/pools/keys", &issuer.keys()).await.ok();
    let audience = audience(agent.get("/pools").await.ok()["cluster_id"].as_str().unwrap(), "gpu");
    let head = head_of_upload(&issuer.token("lab", "p", &audience), 100);
    assert_eq!(unfinished(&agent, 5, &head).await.0, "HTTP/1.1 503");
    let endless = format!("GET /health HTTP/1.1\r\nx: {}", "x".repeat(16 * 1024));
    assert_eq!(unfinished(&agent, 1, &endless).await.0, "HTTP/1.1 431");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn uploads_of_a_namespace_take_a_bounded_share_of_memory() {
    let (agent, issuer, token) = voter().await;
    let maps = json!({ "items": [{ "work_id": "w1", "result": vec![json!({ "": 0 }); 100_000] }] });
    let request = agent.bare_request(Method::POST, "/work/complete_batch").bearer_auth(&token);
    assert_eq!(send(request.json(&maps)).await.status, 413);

    let (first_reply, unfinished) =
        unfinished(&agent, 9, &head_of_upload(&token, 8 * 1024 * 1024)).await;
    assert_eq!(first_reply, "HTTP/1.1 503");
    let post = |token: &str, spaces: usize| {
        let request = agent.bare_request(Method::POST, "/work/complete_batch").bearer_auth(token);
        // The agent may close a connection whose body it has refused to read, so none is used twice.
        let request = request.header("connection", "close");
        let body = format!("{{\"items\":[]}}{}", " ".repeat(spaces));
        send(request.header("content-type", "application/json").body(body))
    };
    let refused = post(&token, 33_000).await;
    assert!(refused.text.contains("namespace lab have 65536 KiB of uploads"), "{}", refused.text);
    assert_ne!(post(&token, 0).await.status, 503, "a small request needs no share");
    let cluster = agent.get("/pools").await.ok()["cluster_id"].as_str().unwrap().to_owned();
    let other = issuer.token("other", "pod-1", &audience(&cluster, "gpu"));
    assert_ne!(post(&other, 33_000).await.status, 503);
    drop(unfinished);
    until("the share is free again", || async {
        (post(&token, 33_000).await.status != 503).then_some(())
    })
    .await;
    agent.stop().await;
}
