//! The people and the runners of a namespace, and the runs and blobs of another one.

use reqwest::Method;
use ringrift_support::issuer::Issuer;
use serde_json::{Value, json};

use super::{NODE, submit, voter};
use crate::http::harness::{Reply, Running, send, until};

const AUDIENCE: &str = "ringrift:ringrift/ringrift";

fn token(issuer: &Issuer, namespace: &str, role: &str, audience: &str, life: u32) -> String {
    let place =
        json!({ "namespace": namespace, "serviceaccount": { "name": format!("ringrift-{role}") } });
    issuer.sign(&json!({ "aud": [audience], "iat": u32::MAX - life, "exp": u32::MAX, "kubernetes.io": place }))
}

async fn turn_on(agent: &Running, issuer: &Issuer) {
    agent
        .put("/pools/keys", &json!({ "keys": issuer.keys()["keys"], "user_audience": AUDIENCE }))
        .await
        .ok();
}

async fn get(agent: &Running, token: &str, path: &str) -> Reply {
    send(agent.bare_request(Method::GET, path).bearer_auth(token)).await
}

async fn post(agent: &Running, token: &str, path: &str, body: Value) -> Reply {
    send(agent.bare_request(Method::POST, path).bearer_auth(token).json(&body)).await
}

fn digest(reply: &Reply) -> String {
    reply.ok()["digest"].as_str().unwrap().to_owned()
}

fn training(id: &str, pool: &str, initial: &Value) -> Value {
    let spec = json!({ "initial": initial, "play": { "argv": ["p"] }, "train": { "argv": ["t"] }, "generation": { "games": 1 } });
    json!({ "run_id": id, "pool": pool, "spec": { "training": spec } })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_person_has_the_runs_of_one_namespace_with_one_role() {
    let (agent, issuer, _) = voter().await;
    let edit = token(&issuer, "lab", "edit", AUDIENCE, 600);
    let view = token(&issuer, "lab", "view", AUDIENCE, 600);
    assert_eq!(get(&agent, &edit, "/runs").await.status, 401, "it is off");
    turn_on(&agent, &issuer).await;
    for (role, audience, life) in [
        ("edit", AUDIENCE, 601),
        ("edit", "ringrift:other/ringrift", 600),
        ("other", AUDIENCE, 600),
    ] {
        assert_eq!(
            get(&agent, &token(&issuer, "lab", role, audience, life), "/runs").await.status,
            401
        );
    }
    for (run, pool) in [("theirs", "lab2:gpu"), ("ours", "lab:gpu")] {
        submit(&agent, run, pool, "true").await;
        agent
            .post(
                "/runs",
                &training(&format!("{run}-loop"), pool, &json!({ "program": { "argv": ["i"] } })),
            )
            .await
            .ok();
    }
    for path in [
        "/runs",
        "/runs?loops=true",
        "/trainings",
        "/runs/ours",
        "/runs/ours-loop",
        "/trainings/ours-loop",
    ] {
        let text = get(&agent, &view, path).await.ok().to_string();
        assert!(text.contains("ours") && !text.contains("theirs"), "{path}: {text}");
        let theirs = path.replace("ours", "theirs");
        assert!(theirs == path || get(&agent, &edit, &theirs).await.status == 404, "{theirs}");
    }
    let orders = "/trainings/ours-loop/orders";
    for (path, body, status) in [
        ("/runs/ours/cancel", json!({}), 200),
        ("/data", json!(1), 200),
        (orders, json!({ "action": "update", "patch": { "generations": 5 } }), 200),
        (orders, json!({ "action": "update", "patch": {}, "pool": "lab2:gpu" }), 403),
        ("/runs/theirs/cancel", json!({}), 404),
        (
            "/runs",
            json!({ "run_id": "x", "queue": "namespace:lab", "spec": { "job": { "argv": ["x"] } } }),
            403,
        ),
    ] {
        assert_eq!(post(&agent, &view, path, body.clone()).await.status, 403, "{path}");
        let reply = post(&agent, &edit, path, body).await;
        assert_eq!(reply.status, status, "{path}: {reply:?}");
    }
    let fork = training("fork", "lab:gpu", &json!({ "fork": { "training": "theirs-loop" } }));
    assert!(agent.post("/runs", &fork).await.text.contains("of this namespace"));
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_digest_opens_no_blob_of_another_namespace() {
    let (agent, issuer, runner) = voter().await;
    let mut inputs = Vec::new();
    for namespace in ["lab", "lab2"] {
        let input = digest(&agent.post("/data", &json!(namespace)).await);
        submit(
            &agent,
            namespace,
            &format!("{namespace}:gpu"),
            &format!("cp ringrift-data:{input} ringrift-output:copy"),
        )
        .await;
        inputs.push(input);
    }
    let ours = &inputs[0];
    let theirs = &inputs[1];
    let person = token(&issuer, "lab", "edit", AUDIENCE, 600);
    let reads = async |blob: &str| {
        let path = format!("/data/{blob}/content");
        [get(&agent, &runner, &path).await.status, get(&agent, &person, &path).await.status]
    };
    assert_eq!(reads(theirs).await, [200, 401]);
    turn_on(&agent, &issuer).await;
    assert_eq!(
        [reads(ours).await, reads(theirs).await],
        [[200; 2], [404; 2]],
        "runs keep their inputs"
    );

    for job in [
        json!({ "argv": ["cat", format!("ringrift-data:{theirs}")] }),
        json!({ "argv": ["x"], "each_blobs": [theirs] }),
    ] {
        let reply = agent
            .post("/runs", &json!({ "run_id": "x", "pool": "lab:gpu", "spec": { "job": job } }))
            .await;
        assert!(reply.text.contains("not known in this namespace"), "{reply:?}");
    }
    let claimed = until("the task is claimed", || async {
        let claim = json!({ "node_id": NODE, "capabilities": ["pool lab:gpu"] });
        Some(post(&agent, &runner, "/work/claim", claim).await.ok())
            .filter(|reply| reply["work"].is_object())
    })
    .await;
    let output =
        digest(&post(&agent, &runner, &format!("/nodes/{NODE}/outputs"), json!("output")).await);
    let named = json!({ "blobs": [theirs] });
    assert_eq!(post(&agent, &runner, "/data/missing", named.clone()).await.ok(), named);
    assert_eq!(post(&agent, &runner, &format!("/data/{output}/parts"), named).await.status, 403);
    for (result, status) in [
        (json!({ "ringrift-result": format!("{theirs}:0:6") }), 403),
        (json!({ "copy": theirs }), 200),
    ] {
        let body = json!({ "work_id": claimed["work"]["work_id"], "token": claimed["work"]["token"], "result": result });
        let reply = post(&agent, &runner, "/work/complete", body).await;
        assert_eq!(reply.status, status, "{reply:?}");
    }
    assert_eq!([reads(&output).await, reads(theirs).await], [[200; 2], [404; 2]]);
    post(&agent, &person, "/data", json!("lab2")).await.ok();
    assert_eq!(reads(theirs).await, [200; 2], "it has sent the bytes");
    agent.stop().await;
}
