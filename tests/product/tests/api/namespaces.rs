//! A namespace that is deleted and created again. No controller of Kubernetes runs here, so the test finalizes it.

use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_harness::agents::wait_for;
use ringrift_wire::problem::Code;
use serde_json::{Value, json};

use crate::api::admission::install_definitions;
use crate::api::control::ours;
use crate::api::world::{AUDIENCE, Checked, SOON, World};

pub(crate) async fn with_self_service(world: &mut World) -> Checked<()> {
    install_definitions(world).await?;
    world.has_self_service = true;
    world.start_controller("first").await
}

/// Creates the namespace `lab`, and returns a client of its editors.
async fn create(world: &World) -> Checked<Client> {
    world.api.kubectl(&["create", "namespace", "lab"]).await?;
    world.api.kubectl(&["create", "serviceaccount", "ringrift-edit", "--namespace=lab"]).await?;
    let audience = format!("--audience={AUDIENCE}");
    let request =
        ["create", "token", "ringrift-edit", "--namespace=lab", "--duration=10m", &audience];
    let token = world.api.kubectl(&request).await?.trim().to_owned();
    let address = format!("http://127.0.0.1:{}", world.agent.port);
    Ok(Client::new(&[address], Some(token), Duration::from_secs(10))?)
}

async fn delete(world: &World) -> Checked<()> {
    let issued = std::time::Instant::now();
    world.api.kubectl(&["delete", "serviceaccount", "ringrift-edit", "--namespace=lab"]).await?;
    world.api.kubectl(&["delete", "namespace", "lab", "--wait=false"]).await?;
    let mut namespace: Value = serde_json::from_str(
        &world.api.kubectl(&["get", "namespace", "lab", "--output=json"]).await?,
    )?;
    namespace["spec"]["finalizers"] = json!([]);
    // Kubernetes' own controller waits five seconds, and the times of tokens have whole ones.
    tokio::time::sleep(Duration::from_secs(1).saturating_sub(issued.elapsed())).await;
    let finalize = ["replace", "--raw=/api/v1/namespaces/lab/finalize", "--filename=-"];
    world.api.kubectl_with(&finalize, Some(&namespace.to_string())).await?;
    Ok(())
}

/// Whether the client can see the run, and the blob.
async fn sees(client: &Client, run: &str, blob: &str) -> Checked<[bool; 2]> {
    let runs: Value = wait_for("the token is accepted", SOON, async || {
        client.get("/runs").await.map(Some).map_err(|error| error.to_string())
    })
    .await?;
    let has_run = runs.to_string().contains(run);
    assert_eq!(client.run(run).await.is_ok(), has_run);
    Ok([has_run, client.get::<Value>(&format!("/data/{blob}")).await.is_ok()])
}

fn code(outcome: Result<Value, ClientError>) -> Option<Code> {
    outcome.err()?.problem().map(|problem| problem.code)
}

pub(crate) async fn a_new_namespace_gets_the_old_data_only_from_an_administrator(
    world: &mut World,
) -> Checked<()> {
    let first = create(world).await?;
    sees(&first, "none", "none").await?;
    let stored: Value = first.upload_from("/data?name=code", || Ok(&b"private"[..])).await?;
    let blob = stored["digest"].as_str().ok_or("no digest")?;
    let job = ours("Job", "old", &json!({ "template": { "image": "selfplay", "command": ["x"] } }));
    world
        .api
        .kubectl_with(&["create", "--namespace=lab", "--filename=-"], Some(&job.to_string()))
        .await?;
    world.api.kubectl(&["wait", "--namespace=lab", "--for=condition=Accepted", "rrj/old"]).await?;
    let run = world
        .api
        .kubectl(&["get", "--namespace=lab", "rrj/old", "--output=jsonpath={.status.runId}"])
        .await?;
    assert_eq!(sees(&first, &run, blob).await?, [true, true]);
    world.api.kubectl(&["delete", "--namespace=lab", "rrj,rrp", "--all"]).await?;

    // A known account works without the controller, and a new one must wait for it.
    world.controller("first")?.kill().await?;
    assert_eq!(sees(&first, &run, blob).await?, [true, true]);
    delete(world).await?;
    let second = create(world).await?;
    assert_eq!(code(second.get("/runs").await), Some(Code::Unavailable));
    let token = json!({ "role": "read", "queue": "namespace:lab" });
    assert_eq!(code(world.agent.client.post("/tokens", &token).await), Some(Code::Unavailable));
    world.start_controller("first").await?;
    world.agent.client.post::<_, Value>("/tokens", &token).await?;
    assert_eq!(sees(&second, &run, blob).await?, [false, false]);
    assert_eq!(code(first.get("/runs").await), Some(Code::Unauthorized));

    let administrator = &world.agent.client;
    let deleted = async || -> Checked<String> {
        let listed = wait_for("a deleted namespace is listed", SOON, async || {
            let all: Value =
                administrator.get("/namespaces").await.map_err(|error| error.to_string())?;
            Ok(all["deleted"].get(0).cloned())
        });
        let listed = listed.await?;
        assert_eq!([&listed["runs"], &listed["uploads"], &listed["upload_bytes"]], [1, 1, 7]);
        Ok(format!("/namespaces/{}", listed["id"].as_str().ok_or("no id")?))
    };
    let hand_over = format!("{}/hand_over", deleted().await?);
    assert_eq!(code(second.post(&hand_over, &()).await), Some(Code::Forbidden));
    administrator.post::<_, Value>(&hand_over, &()).await?;
    assert_eq!(sees(&second, &run, blob).await?, [true, true]);

    // The periodic check finds a namespace that does not come back.
    delete(world).await?;
    let without_heir = administrator.post(&format!("{}/hand_over", deleted().await?), &()).await;
    assert_eq!(code(without_heir), Some(Code::InvalidValue));
    let left: Value = administrator.delete(&deleted().await?, &()).await?;
    assert_eq!(left, json!({ "current": {}, "deleted": [] }));
    assert_eq!(code(second.get("/runs").await), Some(Code::Unavailable));
    assert_eq!(code(administrator.get(&format!("/runs/{run}")).await), Some(Code::RunUnknown));
    assert_eq!(administrator.get::<Value>("/data").await?["blobs"], json!([]));
    Ok(())
}
