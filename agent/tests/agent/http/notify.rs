//! Notifications against a trial server that replies 429, 500, slowly or never; and events as a stream.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use axum::{Json, Router};
use reqwest::Method;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::access::leader_and_client;
use super::harness::{http, send, start, until};
use super::killed::three_voters_with;

type Request = (HeaderMap, Value);

/// The requests that have come, by their path.
#[derive(Clone, Default)]
struct Trial(Arc<Mutex<BTreeMap<String, Vec<Request>>>>);

impl Trial {
    /// The path says how the first request to it is treated. Later ones succeed. Returns the address too.
    async fn start() -> (Self, String) {
        let trial = Self::default();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let seen = trial.clone();
        let take = move |Path(way): Path<String>, headers: HeaderMap, Json(body): Json<Value>| async move {
            let is_first = seen.of(&way).is_empty();
            seen.0.lock().unwrap().entry(way.clone()).or_default().push((headers, body));
            match way.as_str() {
                "never" if is_first => std::future::pending().await,
                "slowly" => tokio::time::sleep(Duration::from_secs(3)).await,
                _ => {}
            }
            let status = if is_first && let Ok(code) = way.parse() {
                StatusCode::from_u16(code).unwrap()
            } else {
                StatusCode::OK
            };
            (status, [("retry-after", "0.5")])
        };
        tokio::spawn(async {
            axum::serve(listener, Router::new().route("/{way}", post(take))).await
        });
        (trial, address)
    }

    fn of(&self, way: &str) -> Vec<Request> {
        self.0.lock().unwrap().get(way).cloned().unwrap_or_default()
    }

    /// Waits until a request has this text. Then returns for each request the titles of its notes, and whether it is marked.
    async fn notes(&self, way: &str, last: &str) -> Vec<(String, bool)> {
        until(last, || async {
            self.of(way).iter().any(|(_, body)| body.to_string().contains(last)).then_some(())
        })
        .await;
        let one = |(_, body): &(HeaderMap, Value)| {
            let titles = body["data"]["events"]
                .as_array()
                .unwrap()
                .iter()
                .filter_map(|it| it["data"]["title"].as_str());
            (titles.collect(), body["data"]["again"] == true)
        };
        self.of(way).iter().map(one).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_message_is_lost_and_none_is_doubled_without_a_mark() {
    let (trial, address) = Trial::start().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let ways = ["429", "500", "never", "slowly"];
    std::fs::write(
        &file,
        ways.map(|way| format!("r{way}: {{kind: webhook, url: '{address}/{way}'}}\n")).concat(),
    )
    .unwrap();
    let agent = start(&format!("--slots 0 --receivers-file {}", file.path().display())).await;
    agent.post("/notify", &json!({ "title": "first" })).await.ok();
    until("each was tried", || async {
        ways.iter().all(|way| !trial.of(way).is_empty()).then_some(())
    })
    .await;
    agent.post("/notify", &json!({ "title": "second" })).await.ok();
    for (way, repeat) in
        [("429", Some(false)), ("500", Some(true)), ("slowly", None), ("never", Some(true))]
    {
        let wanted = [
            Some(("first", false)),
            repeat.map(|is_marked| ("first", is_marked)),
            Some(("second", false)),
        ];
        let wanted = Vec::from_iter(
            wanted.into_iter().flatten().map(|(title, is_marked)| (title.to_owned(), is_marked)),
        );
        assert_eq!(trial.notes(way, "second").await, wanted, "{way}");
        let ids =
            Vec::from_iter(trial.of(way).iter().map(|(headers, _)| headers["webhook-id"].clone()));
        assert_eq!(ids[0] == ids[1], repeat.is_some(), "a repeat has the same id: {ids:?}");
    }
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_leader_sends_the_open_message_again_with_its_mark() {
    let (trial, address) = Trial::start().await;
    let [leader, second, _third] =
        three_voters_with(&format!("--webhook-url {address}/never")).await;
    let note = async |title: &str| {
        let request = || {
            http()
                .post(format!("http://{}/notify", second.address))
                .json(&json!({ "title": title }))
        };
        assert_eq!(send(request()).await.status, 200);
    };
    note("first").await;
    trial.notes("never", "first").await;
    note("second").await;
    leader.signal(Signal::KILL);
    let wanted = [("first", false), ("first", true), ("second", false)]
        .map(|(title, is_marked)| (title.to_owned(), is_marked));
    assert_eq!(trial.notes("never", "second").await, wanted);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_gets_its_form_and_names_wake_nobody() {
    let (trial, address) = Trial::start().await;
    let flags = format!(
        "--slots 0 --slack-webhook-url {address}/slack --discord-webhook-url {address}/discord --webhook-url {address}/404 \
         --webhook-secret whsec_a2V5 --pages-url https://pages.invalid"
    );
    let agent = start(&flags).await;
    let test = agent.post("/webhook/test?receiver=webhook", &json!({})).await;
    assert!(
        test.ok()["success"] == false
            && test.text.contains("make a new one")
            && !test.text.contains(&address),
        "{test:?}"
    );

    agent.put("/notify/quiet", &json!({ "seconds": 600 })).await.ok();
    agent
        .post("/notify", &json!({ "title": "<!channel>", "details": { "elo": 15.3, "empty": "" } }))
        .await
        .ok();
    for number in 0..12 {
        agent
            .post(
                "/work/add",
                &json!({ "work_type": "t", "max_attempts": 1, "key": number.to_string() }),
            )
            .await
            .ok();
        let item = &agent.post("/work/claim", &json!({ "node_id": "x" })).await.ok()["work"];
        agent.post("/work/fail", &json!({ "work_id": item["work_id"], "token": item["token"], "error": "x", "retry": false })).await.ok();
    }
    assert_eq!(agent.get("/notify").await.ok()["receivers"][0]["waiting"], 13);
    agent.post("/notify", &json!({ "title": "fire", "severity": "critical" })).await.ok();
    let first =
        async |way: &str, at: usize| until(way, || async { trial.of(way).get(at).cloned() }).await;
    let slack = first("slack", 0).await.1;
    let discord = first("discord", 0).await.1;
    let (headers, own) = first("404", 1).await;
    assert_eq!(
        (&slack["text"], &slack["attachments"][0]["title"]),
        (&json!("RingRift critical: fire"), &json!("&lt;!channel&gt;"))
    );
    assert!(
        slack["attachments"][2]["text"]
            .as_str()
            .unwrap()
            .contains("failed permanently: a retry cannot help (and 2 more)"),
        "{slack}"
    );
    assert!(
        slack["attachments"][2]["title"].as_str().unwrap().contains("failed permanently"),
        "{slack}"
    );
    assert_eq!(discord["allowed_mentions"], json!({ "parse": [] }));
    let fields = json!([{ "name": "elo", "value": "15.3", "inline": true }, { "name": "empty", "value": "-", "inline": true }]);
    assert_eq!(
        discord["embeds"][0],
        json!({ "color": 0x12_57_a0, "title": "<!channel>", "url": "https://pages.invalid/ui/events#0", "fields": fields })
    );
    assert_eq!(own["data"]["counts"], json!({ "item_died": 12, "note": 2 }));
    assert!(headers["webhook-signature"].to_str().unwrap().starts_with("v1,"));
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_goes_on_after_its_last_event_at_any_agent() {
    let agents = leader_and_client().await;
    for title in ["one", "two"] {
        agents[0].post("/notify", &json!({ "title": title })).await.ok();
    }
    let batch = send(
        agents[0]
            .request(Method::GET, "/events?kinds=note")
            .header("accept", "application/cloudevents-batch+json"),
    )
    .await
    .ok();
    assert_eq!(
        (&batch[0]["specversion"], &batch[0]["type"], &batch[0]["severitynumber"]),
        (&json!("1.0"), &json!("dev.ringrift.note.v1"), &json!(9))
    );
    let first: u64 = batch[0]["sequence"].as_str().unwrap().parse().unwrap();
    for agent in &agents {
        let request =
            agent.request(Method::GET, "/events/stream?kinds=note").header("last-event-id", first);
        let mut stream = request.timeout(Duration::from_secs(30)).send().await.unwrap();
        let mut text = String::new();
        agents[0]
            .post("/notify", &json!({ "title": format!("later at {}", agent.node_id) }))
            .await
            .ok();
        while !text.contains(&format!("later at {}", agent.node_id)) {
            text.push_str(str::from_utf8(&stream.chunk().await.unwrap().unwrap()).unwrap());
        }
        assert!(
            text.contains("event: note\n") && text.contains("\"two\"") && !text.contains("\"one\""),
            "{text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn parallel_notes_do_not_pass_their_limit() {
    let agent = start("--slots 0").await;
    let note = json!({ "title": "one of many" });
    let replies = futures::future::join_all((0..120).map(|_| agent.post("/notify", &note))).await;
    assert_eq!(replies.iter().filter(|reply| reply.status == 200).count(), 100);
    agent.stop().await;
}

#[tokio::test]
async fn a_note_has_one_of_four_severities() {
    let agent = start("--slots 0").await;
    let words = ["info", "warning", "error", "critical"];
    for severity in words {
        agent.post("/notify", &json!({ "title": "t", "severity": severity })).await.ok();
    }
    assert_eq!(
        agent.post("/notify", &json!({ "title": "t", "severity": "fatal" })).await.status,
        400
    );
    let events = agent.get("/events?kinds=note").await.ok();
    assert_eq!(
        Vec::from_iter(
            events["events"].as_array().unwrap().iter().map(|it| it["severity"].as_str().unwrap())
        ),
        words
    );
    agent.stop().await;
}
