//! The pages for browsers: the parts that strangers see, how a browser logs in, and what its login is good for.

mod runs;

use reqwest::Method;
use reqwest::redirect::Policy;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::access::{leader_and_client, token, with};
use super::harness::{Reply, Running, send, start, until};

/// The types that browsers ask for.
const PAGE: &str = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";

/// A request of a browser. It follows no redirect.
async fn browse(agent: &Running, method: Method, path: &str, cookie: &str, form: &str) -> Reply {
    let http = ringrift_client::http(None).unwrap().redirect(Policy::none()).build().unwrap();
    let request = http.request(method, format!("http://{}{path}", agent.address));
    let request = request
        .header("accept", PAGE)
        .header("cookie", cookie)
        .header("origin", format!("http://{}", agent.address));
    let form_type = "application/x-www-form-urlencoded";
    send(request.header("content-type", form_type).body(form.to_owned())).await
}

async fn open(agent: &Running, path: &str, cookie: &str) -> Reply {
    browse(agent, Method::GET, path, cookie, "").await
}

/// The cookie that a login has brought.
fn cookie(reply: &Reply) -> String {
    assert_eq!(reply.status, 303, "{reply:?}");
    let cookie = reply.header("set-cookie").unwrap();
    for part in ["; HttpOnly", "; SameSite=Lax", "; Path=/", "; Max-Age=43200"] {
        assert!(cookie.contains(part), "{part} is missing in {cookie}");
    }
    cookie.split(';').next().unwrap().to_owned()
}

async fn submit(agent: &Running, run_id: &str) {
    let job = json!({ "job": { "argv": ["true"] } });
    agent.post("/runs", &json!({ "run_id": run_id, "spec": job })).await.ok();
}

async fn log_in(agent: &Running, secret: &str) -> Reply {
    browse(agent, Method::POST, "/ui/login", "", &format!("secret={secret}")).await
}

async fn code(agent: &Running) -> String {
    agent.get("/ui/code").await.text.strip_prefix("/ui/login#code=").unwrap().to_owned()
}

#[tokio::test]
async fn a_stranger_sees_no_name_and_a_page_has_a_strict_policy() {
    let agent = start("--slots 0 --token s3cret").await;
    submit(&agent, "secret-plan").await;
    let overview = open(&agent, "/dashboard", "").await;
    assert!(
        overview.status == 200
            && overview.text.contains("<h1>")
            && !overview.text.contains("secret-plan"),
        "{overview:?}"
    );
    let policy = overview.header("content-security-policy").unwrap();
    assert!(
        policy.starts_with("default-src 'none'; style-src 'self'; script-src 'self';")
            && !policy.contains("unsafe"),
        "{policy}"
    );
    assert_eq!(
        ["x-content-type-options", "referrer-policy", "cache-control"]
            .map(|name| overview.header(name)),
        ["nosniff", "same-origin", "no-store"].map(Some)
    );
    assert_eq!(
        open(&agent, "/ui/assets/app.css", "").await.header("content-type"),
        Some("text/css; charset=utf-8")
    );
    agent.stop().await;
}

#[tokio::test]
async fn a_browser_sees_runs_after_a_login_alone() {
    let agent = start("--slots 0 --token s3cret").await;
    submit(&agent, "secret-plan").await;
    let wrong = log_in(&agent, "guess").await;
    assert_eq!((wrong.status, wrong.header("set-cookie")), (401, None));
    for (next, page) in [
        ("/ui/runs/secret-plan", "../ui/runs/secret-plan"),
        ("//elsewhere", "../dashboard"),
        ("/ui/../..//elsewhere", "../dashboard"),
    ] {
        let right =
            browse(&agent, Method::POST, "/ui/login", "", &format!("secret=s3cret&next={next}"))
                .await;
        assert_eq!(right.header("location"), Some(page));
    }
    let cookie = cookie(&log_in(&agent, "s3cret").await);
    for path in [
        "/work_queue",
        "/ui/runs",
        "/ui/runs/secret-plan",
        "/ui/runs/secret-plan/report",
        "/ui/work/secret-plan/0",
        "/ui/events",
        "/ui/do/cancel/secret-plan",
    ] {
        let closed = open(&agent, path, "").await;
        assert!(
            closed.status == 401 && closed.text.contains("type=\"password\""),
            "{path}: {closed:?}"
        );
        until(path, || async {
            open(&agent, path, &cookie).await.text.contains("secret-plan").then_some(())
        })
        .await;
    }
    for (path, status) in [
        ("/ui/nodes", 200),
        ("/ui/nodes/none", 404),
        ("/ui/usage", 200),
        ("/ui/usage?by=none", 400),
        ("/ui/ratings", 200),
        ("/ui/trainings", 200),
        ("/ui/runs/none", 404),
        ("/ui/work/w99", 404),
    ] {
        assert_eq!(open(&agent, path, &cookie).await.status, status, "{path}");
    }
    // The login opens pages and nothing else.
    for (method, path) in [
        (Method::POST, "/runs"),
        (Method::GET, "/runs/secret-plan/tasks"),
        (Method::GET, "/ui/code"),
        (Method::GET, "/ui/claimers"),
    ] {
        assert_eq!(browse(&agent, method, path, &cookie, "").await.status, 401, "{path}");
    }
    agent.stop().await;
}

#[tokio::test]
async fn a_browser_gets_the_page_of_a_route_and_a_program_its_json() {
    let agent = start("--slots 0 --token s3cret").await;
    submit(&agent, "r").await;
    for (route, page) in [
        ("/", "./dashboard"),
        ("/runs/r", "../ui/runs/r"),
        ("/nodes", "./ui/nodes"),
        ("/work/status", "../work_queue"),
    ] {
        assert_eq!(open(&agent, route, "").await.header("location"), Some(page));
        assert!(
            !send(agent.request(Method::GET, route).header("accept", PAGE))
                .await
                .text
                .contains("<html"),
            "{route}"
        );
    }
    agent.stop().await;
}

#[tokio::test]
async fn a_code_logs_one_browser_in() {
    let agent = start("--slots 0 --token s3cret").await;
    let other = start("--slots 0 --token another").await;
    assert_eq!(send(agent.bare_request(Method::GET, "/ui/code")).await.status, 401);
    let own = code(&agent).await;
    for refused in [
        code(&other).await,
        own.replace("code.", "code.9"),
        own.replace("code.", "login."),
        String::new(),
    ] {
        let reply = log_in(&agent, &refused).await;
        assert_eq!((reply.status, reply.header("set-cookie")), (401, None), "{refused}");
    }
    let cookie = cookie(&log_in(&agent, &own).await);
    assert_eq!(log_in(&agent, &own).await.status, 401);
    assert_eq!(open(&agent, "/ui/runs", &cookie).await.status, 200);

    // The code is no login, and neither is the cookie of another cluster.
    let name = cookie.split('=').next().unwrap();
    let foreign = self::cookie(&log_in(&other, "another").await);
    for wrong in [own.as_str(), foreign.split('=').next_back().unwrap()] {
        assert_eq!(
            open(&agent, "/ui/runs", &format!("{name}={wrong}")).await.status,
            401,
            "{wrong}"
        );
    }
    agent.stop().await;
    other.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_action_needs_the_right_and_a_form_of_our_own_and_ends_with_its_token() {
    let [leader, client] = leader_and_client().await;
    submit(&leader, "r").await;
    let reader = token(&leader, json!({ "name": "reader", "role": "read" })).await;
    let link = with(&reader, &client, "GET /ui/code", Value::Null).await.text;
    let reader = cookie(&log_in(&client, link.split('=').next_back().unwrap()).await);
    let anna = cookie(
        &log_in(&client, &token(&leader, json!({ "name": "anna", "role": "submit" })).await).await,
    );
    let confined =
        token(&leader, json!({ "name": "ben", "role": "submit", "queue": "default" })).await;
    assert_eq!(log_in(&client, &confined).await.status, 401, "pages show all queues");

    assert!(!open(&client, "/ui/runs/r", &reader).await.text.contains("/ui/do/"));
    assert!(open(&client, "/ui/runs/r", &anna).await.text.contains("/ui/do/cancel/r"));
    for (cookie, path) in
        [(&reader, "/ui/do/cancel/r"), (&reader, "/ui/do/rollback/r"), (&anna, "/ui/do/drain/b")]
    {
        assert_eq!(
            browse(&client, Method::POST, path, cookie, "reason=x").await.status,
            403,
            "{path}"
        );
    }
    let own = format!("http://{}", client.address);
    for headers in [
        vec![],
        vec![("origin", "http://127.0.0.1:1")],
        vec![("origin", "null")],
        vec![("origin", own.as_str()), ("sec-fetch-site", "same-site")],
    ] {
        let request = client
            .bare_request(Method::POST, "/ui/do/cancel/r")
            .header("cookie", &anna)
            .header("content-type", "application/x-www-form-urlencoded");
        assert_eq!(
            send(headers.iter().fold(request, |it, (name, value)| it.header(*name, *value)))
                .await
                .status,
            403,
            "{headers:?}"
        );
    }
    assert_eq!(leader.get("/runs/r").await.ok()["phase"], "active");

    let changed = browse(&client, Method::POST, "/ui/do/priority/r", &anna, "priority=77").await;
    assert_eq!(
        (changed.status, changed.header("location")),
        (303, Some("../../../ui/runs/r")),
        "{changed:?}"
    );
    let events = leader.get("/events?kinds=run_changed").await.ok();
    assert_eq!(
        (&events["events"][0]["by"], &events["events"][0]["data"]["priority"]),
        (&json!("anna"), &json!(77))
    );
    leader.delete("/tokens/anna", &json!({})).await.ok();
    assert_eq!(open(&client, "/ui/runs/r", &anna).await.status, 401);
    token(&leader, json!({ "name": "anna", "role": "submit" })).await;
    for agent in [&leader, &client] {
        assert_eq!(
            open(agent, "/ui/runs/r", &anna).await.status,
            401,
            "it is another token of the same name"
        );
    }
    assert_eq!(browse(&client, Method::POST, "/ui/do/cancel/r", &anna, "").await.status, 401);
    client.stop().await;
    leader.stop().await;
}

#[tokio::test]
async fn a_login_with_the_old_secret_or_its_token_ends_with_that_secret() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "old").unwrap();
    let agent = start(&format!("--slots 0 --token-file {}", file.path().display())).await;
    let change = async |secrets: &str, shown: &str, status: u16| {
        std::fs::write(&file, secrets).unwrap();
        let request = || agent.bare_request(Method::GET, "/ui/code").bearer_auth(shown).send();
        until(secrets, || async { (request().await.ok()?.status() == status).then_some(()) }).await;
    };
    let made =
        with("old", &agent, "POST /tokens", json!({ "name": "anna", "role": "read" })).await.ok();
    change("new\nold", "new", 200).await;
    let link = with("old", &agent, "GET /ui/code", Value::Null).await.text;
    let mut cookies = Vec::new();
    for shown in
        ["old", made["token"].as_str().unwrap(), link.split('=').next_back().unwrap(), "new"]
    {
        cookies.push(cookie(&log_in(&agent, shown).await));
    }
    for (secrets, status, wanted) in
        [("new\nold", 200, [200; 4]), ("new", 401, [401, 401, 401, 200])]
    {
        change(secrets, "old", status).await;
        for (cookie, wanted) in cookies.iter().zip(wanted) {
            assert_eq!(open(&agent, "/ui/runs", cookie).await.status, wanted, "{secrets:?}");
        }
    }
}

#[tokio::test]
async fn a_follower_shows_pages_with_and_without_a_leader() {
    let leader = start("--slots 0 --token s3cret --node-id n1").await;
    let join = format!("--slots 0 --token s3cret --node-id n2 --join {}", leader.address);
    let follower = start(&join).await;
    leader.post("/cluster/members", &json!({ "node_id": "n2" })).await.ok();
    until("both vote", || async {
        let status = follower.get("/status").await.ok();
        (status["voter_node_ids"].as_array()?.len() == 2).then_some(())
    })
    .await;
    submit(&leader, "nightly").await;
    leader.post("/work/claim", &json!({ "node_id": "x", "work_types": ["other"] })).await.ok();
    let cookie = cookie(&log_in(&follower, "s3cret").await);
    let page = until("the follower knows what only the leader was told", || async {
        Some(open(&follower, "/ui/runs", &cookie).await)
            .filter(|page| page.text.contains("▲ stuck"))
    })
    .await;
    assert_eq!(page.header("x-node-id"), Some("n2"));

    leader.stop().await;
    let page = until("the follower misses its leader", || async {
        Some(open(&follower, "/dashboard", &cookie).await)
            .filter(|page| page.text.contains("✕ no leader"))
    })
    .await;
    assert!(page.text.contains("nightly"), "its own copy is shown: {page:?}");
    assert_eq!(open(&follower, "/ui/runs/nightly", &cookie).await.status, 200);
    follower.stop().await;
}

#[tokio::test]
async fn slow_logins_give_way_to_others() {
    let agent = start("--slots 0 --token s3cret").await;
    let half = format!(
        "POST /ui/login HTTP/1.1\r\nHost: {}\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Content-Length: 13\r\n\r\ns",
        agent.address
    );
    let mut held = Vec::new();
    for _ in 0..20 {
        let mut stranger = TcpStream::connect(&agent.address).await.unwrap();
        stranger.write_all(half.as_bytes()).await.unwrap();
        held.push(stranger);
    }
    let replies =
        held.iter_mut().map(|it| Box::pin(async { BufReader::new(it).lines().next_line().await }));
    let first = futures::future::select_all(replies).await.0.unwrap().unwrap();
    assert!(first.contains(" 503 "), "{first}");
    assert_eq!(log_in(&agent, "s3cret").await.status, 303);
    assert_eq!(open(&agent, "/health", "").await.status, 200);
}

#[tokio::test]
async fn the_late_failure_of_an_old_run_needs_somebody() {
    let agent = start("--slots 0").await;
    let job = |id: String| json!({ "run_id": id, "spec": { "job": { "argv": ["true"], "max_attempts": 1 } } });
    agent.post("/runs", &job("long".to_owned())).await.ok();
    let claim = json!({ "node_id": "x", "wait_seconds": 30 });
    let item = &agent.post("/work/claim", &claim).await.ok()["work"];
    for number in 0..101 {
        agent.post("/runs", &job(format!("short-{number}"))).await.ok();
        agent.post(&format!("/runs/short-{number}/cancel"), &json!({})).await.ok();
    }
    let end = json!({ "work_id": item["work_id"], "token": item["token"], "error": "too late", "retry": false });
    agent.post("/work/fail", &end).await.ok();
    until("the overview tells of it", || async {
        open(&agent, "/dashboard", "").await.text.contains("too late").then_some(())
    })
    .await;
    agent.stop().await;
}
