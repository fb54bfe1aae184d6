//! Agents in this process, each with its own directory and ports, and a plain HTTP caller.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::Parser as _;
use reqwest::Method;
use ringrift_agent::startup::{Agent, Exit, RunError};
use ringrift_node::settings::args::Args;
use ringrift_node::settings::config::Config;
use ringrift_system::clock::Clock;
use serde_json::Value;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Looks at a condition, 25 ms apart: 30 s on a machine that is busy with other tests.
const LOOKS_MAX: u32 = 1_200;
const LOOK_PAUSE: Duration = Duration::from_millis(25);

/// An agent that runs in this process.
pub(crate) struct Running {
    pub(crate) address: String,
    pub(crate) node_id: String,
    stop: CancellationToken,
    task: JoinHandle<Result<Exit, RunError>>,
    http: reqwest::Client,
    token: Option<String>,
    directory: Option<TempDir>,
}

/// A reply, read to its end.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) headers: reqwest::header::HeaderMap,
    pub(crate) text: String,
}

impl Reply {
    async fn read(response: reqwest::Response) -> Self {
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        Self { status, headers, text: response.text().await.unwrap() }
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The body of a success.
    pub(crate) fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{self:?}");
        self.json()
    }

    /// Status, code and field of a failure, whose body must be a problem.
    pub(crate) fn problem(&self) -> (u16, String, Option<String>) {
        let body = self.json();
        assert_eq!(body["status"], self.status, "{self:?}");
        assert!(body["error"].as_str().is_some_and(|error| !error.is_empty()), "{self:?}");
        let text = |key: &str| body[key].as_str().map(str::to_owned);
        (self.status, text("code").unwrap_or_else(|| panic!("no code: {self:?}")), text("field"))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

/// A plain HTTP client.
pub(crate) fn http() -> reqwest::Client {
    ringrift_client::http(None).unwrap().build().unwrap()
}

/// Starts an agent on free ports and waits until it serves a cluster.
pub(crate) async fn start(flags: &str) -> Running {
    let agent = launch(flags, TempDir::new().unwrap()).await;
    agent.until_healthy().await;
    agent
}

/// Starts an agent, on free ports where `flags` name none, in a directory that may have been used
/// before.
pub(crate) async fn launch(flags: &str, directory: TempDir) -> Running {
    launch_set(flags, directory, |_| {}).await
}

/// The same, with settings that have no flag.
pub(crate) async fn launch_set(
    flags: &str,
    directory: TempDir,
    set: impl FnOnce(&mut Config),
) -> Running {
    launch_with(flags, directory, set, Clock::start()).await
}

/// Starts an agent whose replicated time is 60 hours behind the wall clock, as after a weekend without power.
pub(crate) async fn start_after_a_weekend(flags: &str) -> Running {
    let now = Clock::start().wall().0;
    let wall = Box::leak(Box::new(AtomicU64::new(now - 60 * 3_600_000)));
    let agent = launch_with(flags, TempDir::new().unwrap(), |_| {}, Clock::simulated(wall)).await;
    agent.until_healthy().await;
    agent.put("/queues/friday", &serde_json::json!({})).await.ok();
    wall.store(now, Ordering::Relaxed);
    agent
}

pub(crate) async fn launch_with(
    flags: &str,
    directory: TempDir,
    set: impl FnOnce(&mut Config),
    clock: Clock,
) -> Running {
    let path = directory.path().display().to_string();
    let mut line = format!("ringrift-agent --data-dir {path} {flags}");
    for (flag, free) in [("--listen", "127.0.0.1:0"), ("--swim-port", "0"), ("--raft-port", "0")] {
        if !flags.contains(flag) {
            line.extend([" ", flag, " ", free]);
        }
    }
    // Most tests are about something else than who may call.
    if !flags.contains("--token") && !flags.contains("--join-token") {
        line.push_str(" --insecure-no-token");
    }
    let args = Args::try_parse_from(line.split_whitespace()).unwrap();
    let token = args.token.clone();
    let mut config = Config::from_args(args).unwrap();
    set(&mut config);
    let agent = Agent::start(config, clock).await.unwrap();
    let address = agent.http_address().to_string();
    let node_id = agent.node_id().to_string();
    let stop = CancellationToken::new();
    let task = tokio::spawn(agent.run(stop.clone()));
    let http = http();
    Running { address, node_id, stop, task, http, token, directory: Some(directory) }
}

impl Running {
    pub(crate) async fn until_healthy(&self) {
        until("the agent is healthy", || async {
            (self.get("/health").await.status == 200).then_some(())
        })
        .await;
    }

    /// The method and the path of each route, as the OpenAPI document lists them.
    pub(crate) async fn routes(&self) -> BTreeSet<(String, String)> {
        let document = self.get("/openapi.json").await.ok();
        let mut routes = BTreeSet::new();
        for (path, methods) in document["paths"].as_object().unwrap() {
            let methods = methods.as_object().unwrap().keys();
            routes.extend(methods.map(|method| (method.to_uppercase(), path.clone())));
        }
        routes
    }

    /// An agent closes its idle connections when it changes between client and learner. A request that crosses
    /// that gets no reply, and is sent once more, as our clients and curl do.
    pub(crate) async fn get(&self, path: &str) -> Reply {
        match self.request(Method::GET, path).send().await {
            Ok(response) => Reply::read(response).await,
            Err(_) => self.call(Method::GET, path, None).await,
        }
    }

    pub(crate) async fn post(&self, path: &str, body: &Value) -> Reply {
        self.call(Method::POST, path, Some(body)).await
    }

    pub(crate) async fn put(&self, path: &str, body: &Value) -> Reply {
        self.call(Method::PUT, path, Some(body)).await
    }

    pub(crate) async fn delete(&self, path: &str, body: &Value) -> Reply {
        self.call(Method::DELETE, path, Some(body)).await
    }

    pub(crate) async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Reply {
        let mut request = self.request(method, path);
        if let Some(body) = body {
            request = request.json(body);
        }
        send(request).await
    }

    /// A request with the agent's token, if it has one.
    pub(crate) fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        let request = self.http.request(method, format!("http://{}{path}", self.address));
        match &self.token {
            Some(token) => request.bearer_auth(token),
            None => request,
        }
    }

    /// The same without the token.
    pub(crate) fn bare_request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.http.request(method, format!("http://{}{path}", self.address))
    }

    /// Stops it as SIGTERM would, and gives its directory back.
    pub(crate) async fn stop(mut self) -> TempDir {
        self.stop.cancel();
        let ended = tokio::time::timeout(Duration::from_secs(40), &mut self.task).await;
        ended.expect("an agent must stop").unwrap().unwrap();
        self.directory.take().unwrap()
    }

    /// Waits until the agent has left for good, and returns its directory.
    pub(crate) async fn left(mut self) -> TempDir {
        let ended = tokio::time::timeout(Duration::from_secs(120), &mut self.task).await;
        assert_eq!(ended.expect("the agent must leave").unwrap().unwrap(), Exit::Left);
        self.directory.take().unwrap()
    }

    /// Waits until the agent stops by itself, and returns its error and its directory.
    pub(crate) async fn failure(mut self) -> (String, TempDir) {
        let ended = tokio::time::timeout(Duration::from_secs(60), &mut self.task).await;
        let error = ended.expect("the agent must stop by itself").unwrap().unwrap_err();
        (error.to_string(), self.directory.take().unwrap())
    }
}

pub(crate) async fn send(request: reqwest::RequestBuilder) -> Reply {
    Reply::read(request.send().await.unwrap()).await
}

/// Waits until `look` finds something.
pub(crate) async fn until<T, F: Future<Output = Option<T>>>(
    what: &str,
    look: impl FnMut() -> F,
) -> T {
    until_within(LOOK_PAUSE * LOOKS_MAX, what, look).await
}

/// The same with another limit, which counts only the pauses.
pub(crate) async fn until_within<T, F: Future<Output = Option<T>>>(
    limit: Duration,
    what: &str,
    mut look: impl FnMut() -> F,
) -> T {
    for _ in 0..limit.as_millis() / LOOK_PAUSE.as_millis() {
        if let Some(found) = look().await {
            return found;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
    panic!("it did not come to be that {what}");
}
