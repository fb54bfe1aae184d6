//! A small API server with Jobs of one namespace, and small agents, both in this process. The API server
//! knows versions of objects, which is what claims rest on. `tests/product/tests/api.rs` has the real ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, patch, post};
use axum::{Json, Router};
use ringrift_client::Client as AgentsClient;
use ringrift_wire::run::{Phase, RunKind, RunStatus, Submit};
use serde_json::{Value, json};

use super::{LostRuns, seen, settings};
use crate::args::Settings;
use crate::clock::Clock;
use crate::context::{Context, Installation};
use crate::metrics::Metrics;
use crate::reconcile::Runs;

type Answer = (StatusCode, Json<Value>);

async fn serve(routes: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { axum::serve(listener, routes).await });
    address
}

/// The API server.
#[derive(Clone)]
pub(super) struct Server {
    jobs: Arc<Mutex<BTreeMap<String, Value>>>,
    address: String,
}

impl Server {
    pub(super) async fn start() -> Self {
        let jobs: Arc<Mutex<BTreeMap<String, Value>>> = Arc::default();
        let of_jobs = "/apis/ringrift.dev/v1alpha1/namespaces/lab/jobs/{name}";
        let none = || get(async || Json(json!({ "metadata": {}, "items": [] })));
        let routes = Router::new()
            .route(of_jobs, patch(change).get(one))
            .route(&format!("{of_jobs}/status"), patch(change))
            .route("/apis/ringrift.dev/v1alpha1/jobs", get(list))
            .route("/apis/ringrift.dev/v1alpha1/gauntlets", none())
            .route("/apis/ringrift.dev/v1alpha1/tournaments", none())
            .route("/apis/ringrift.dev/v1alpha1/trainings", none())
            .route("/apis/ringrift.dev/v1alpha1/optimizations", none())
            .route(
                "/apis/ringrift.dev/v1alpha1/workqueues/{name}",
                get(async || refused(StatusCode::NOT_FOUND, "NotFound")),
            )
            .route("/apis/ringrift.dev/v1alpha1/namespaces/lab/engines/{name}", get(engine))
            // Events.
            .fallback(async |body: String| body)
            .with_state(jobs.clone());
        Self { jobs, address: serve(routes).await }
    }

    pub(super) fn create(&self, name: &str, spec: Value) {
        let object = json!({
            "apiVersion": "ringrift.dev/v1alpha1",
            "kind": "Job",
            "metadata": {
                "name": name, "namespace": "lab", "uid": format!("uid-{name}"),
                "resourceVersion": "1", "generation": 1,
            },
            "spec": spec,
        });
        self.jobs.lock().unwrap().insert(name.to_owned(), object);
    }

    /// An object as it is now; null when it has gone.
    pub(super) fn read(&self, name: &str) -> Value {
        self.jobs.lock().unwrap().get(name).cloned().unwrap_or_default()
    }

    pub(super) fn edit(&self, name: &str, edit: impl FnOnce(&mut Value)) {
        edit(self.jobs.lock().unwrap().get_mut(name).unwrap());
    }

    /// Deletes an object that has finalizers.
    pub(super) fn delete(&self, name: &str) {
        let mut jobs = self.jobs.lock().unwrap();
        jobs.get_mut(name).unwrap()["metadata"]["deletionTimestamp"] =
            json!("2026-01-01T00:00:00Z");
    }

    /// A controller of the installation `name`, whose agents are these.
    pub(super) fn controller(&self, name: &str, agents: &Agents, lost_runs: LostRuns) -> Arc<Runs> {
        let config = kube::Config::new(format!("http://{}", self.address).parse().unwrap());
        let patience = std::time::Duration::from_secs(5);
        let context = Context {
            kube: crate::server::client(config).unwrap(),
            agents: AgentsClient::new(std::slice::from_ref(&agents.address), None, patience)
                .unwrap(),
            identity: "replica".to_owned(),
            installation: Installation { name: name.to_owned(), uid: name.into() },
            settings: Settings { lost_runs, ..settings("") },
            authorities: Vec::new(),
            trust: None,
            metrics: Metrics::new().unwrap(),
            clock: Clock::start(),
            outage: Default::default(),
            pool_has_work: Default::default(),
            reports: Default::default(),
            origins: tokio::sync::watch::Sender::new(Some(Default::default())),
            unconfirmed: Default::default(),
            large_object: tokio::sync::Mutex::default(),
        };
        Arc::new(Runs::new(Arc::new(context)))
    }
}

async fn list(State(jobs): State<Arc<Mutex<BTreeMap<String, Value>>>>) -> Json<Value> {
    let items: Vec<Value> = jobs.lock().unwrap().values().cloned().collect();
    Json(json!({ "metadata": {}, "items": items }))
}

async fn one(
    State(jobs): State<Arc<Mutex<BTreeMap<String, Value>>>>,
    Path(name): Path<String>,
) -> Json<Value> {
    Json(jobs.lock().unwrap()[&name].clone())
}

/// The name of an Engine is the length of its command. Other names do not exist.
async fn engine(Path(name): Path<String>) -> Answer {
    let Ok(bytes) = name.parse() else { return refused(StatusCode::NOT_FOUND, "NotFound") };
    let spec = json!({ "command": ["x".repeat(bytes)] });
    (StatusCode::OK, Json(json!({ "metadata": { "name": name }, "spec": spec })))
}

fn refused(code: StatusCode, reason: &str) -> Answer {
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure",
        "message": reason, "reason": reason, "code": code.as_u16(),
    });
    (code, Json(status))
}

/// A patch of finalizers or of the status, as the controller sends them.
async fn change(
    State(jobs): State<Arc<Mutex<BTreeMap<String, Value>>>>,
    Path(name): Path<String>,
    headers: HeaderMap,
    body: String,
) -> Answer {
    let mut jobs = jobs.lock().unwrap();
    let Some(object) = jobs.get_mut(&name) else {
        return refused(StatusCode::NOT_FOUND, "NotFound");
    };
    let body: Value = serde_json::from_str(&body).unwrap();
    let kind = headers["content-type"].to_str().unwrap();
    let metadata = &mut object["metadata"];
    if body["metadata"]["resourceVersion"] != metadata["resourceVersion"] {
        return refused(StatusCode::CONFLICT, "Conflict");
    }
    if kind.contains("merge-patch") {
        metadata["finalizers"] = body["metadata"]["finalizers"].clone();
    }
    let version: u64 = metadata["resourceVersion"].as_str().unwrap().parse().unwrap();
    metadata["resourceVersion"] = json!((version + 1).to_string());
    let is_held = metadata["finalizers"].as_array().is_some_and(|held| !held.is_empty());
    let goes = metadata["deletionTimestamp"].is_string() && !is_held;
    if kind.contains("apply-patch") {
        object["status"] = body["status"].clone();
    }
    let answer = object.clone();
    if goes {
        jobs.remove(&name);
    }
    (StatusCode::OK, Json(answer))
}

/// The state of the agents.
#[derive(Default)]
pub(super) struct Known {
    pub(super) cluster_id: String,
    pub(super) runs: BTreeMap<String, RunStatus>,
    pub(super) owners: BTreeMap<String, String>,
    /// Each submission that began a run.
    pub(super) begun: Vec<String>,
    pub(super) disowned: BTreeSet<String>,
}

/// Agents that run no work.
#[derive(Clone)]
pub(super) struct Agents {
    pub(super) known: Arc<Mutex<Known>>,
    address: String,
}

impl Agents {
    pub(super) async fn start(cluster_id: &str) -> Self {
        let known = Known { cluster_id: cluster_id.to_owned(), ..Known::default() };
        let known = Arc::new(Mutex::new(known));
        let routes = Router::new()
            .route("/cluster/members", get(members))
            .route("/runs", post(submit))
            .route("/runs/{run_id}", get(run))
            .route("/runs/{run_id}/disown", post(disown))
            .route("/owned_runs", get(owned))
            .route("/events", get(ends))
            .fallback(async || problem(StatusCode::NOT_FOUND, "NOT_FOUND"))
            .with_state(known.clone());
        Self { known, address: serve(routes).await }
    }

    pub(super) fn begun(&self) -> usize {
        self.known.lock().unwrap().begun.len()
    }

    /// Every run ends well.
    pub(super) fn finish(&self) {
        for run in self.known.lock().unwrap().runs.values_mut() {
            let run_id = run.run_id.clone();
            let kind = run.kind.clone();
            *run = RunStatus { run_id, kind, ..seen(Phase::Succeeded) };
        }
    }
}

type Shared = State<Arc<Mutex<Known>>>;

fn problem(status: StatusCode, code: &str) -> Answer {
    (status, Json(json!({ "error": code, "status": status.as_u16(), "code": code })))
}

async fn members(State(known): Shared) -> Json<Value> {
    Json(json!({
        "cluster_id": known.lock().unwrap().cluster_id, "leader_id": "a", "term": 1,
        "last_log_index": 1, "voters_wanted": 1, "voters_outlook": "", "retired": 0, "members": [],
    }))
}

async fn submit(State(known): Shared, Json(submit): Json<Submit>) -> Answer {
    let mut known = known.lock().unwrap();
    if submit.cluster_id.as_ref() != Some(&known.cluster_id) {
        return problem(StatusCode::CONFLICT, "OTHER_CLUSTER");
    }
    let run_id = submit.run_id;
    if known.disowned.contains(&run_id) {
        return problem(StatusCode::CONFLICT, "RUN_ENDED");
    }
    let can_end_well =
        |awaited: &String| known.runs.get(awaited).is_some_and(|run| run.phase != Phase::Failed);
    if !submit.after.iter().all(can_end_well) {
        let (status, mut refusal) = problem(StatusCode::BAD_REQUEST, "INVALID_VALUE");
        refusal["field"] = json!("after");
        return (status, refusal);
    }
    known.begun.push(run_id.clone());
    known.owners.insert(run_id.clone(), submit.owner.unwrap());
    let run = RunStatus { run_id: run_id.clone(), kind: RunKind::Job, ..seen(Phase::Active) };
    known.runs.insert(run_id.clone(), run);
    let submitted =
        json!({ "success": true, "node_id": "a", "run_id": run_id, "status": "accepted" });
    (StatusCode::OK, Json(submitted))
}

async fn run(State(known): Shared, Path(run_id): Path<String>) -> Answer {
    match known.lock().unwrap().runs.get(&run_id) {
        Some(run) => (StatusCode::OK, Json(serde_json::to_value(run).unwrap())),
        None => problem(StatusCode::NOT_FOUND, "RUN_UNKNOWN"),
    }
}

async fn disown(State(known): Shared, Path(run_id): Path<String>) -> Json<Value> {
    let mut known = known.lock().unwrap();
    known.owners.remove(&run_id);
    known.disowned.insert(run_id.clone());
    Json(json!({ "run_id": run_id }))
}

async fn owned(State(known): Shared) -> Json<Value> {
    let known = known.lock().unwrap();
    let line = |(run_id, owner): (&String, &String)| json!({ "run_id": run_id, "owner": owner });
    Json(json!({ "runs": known.owners.iter().map(line).collect::<Vec<_>>() }))
}

async fn ends(State(known): Shared) -> Json<Value> {
    let known = known.lock().unwrap();
    let event = |run: &RunStatus| json!({ "seq": 1, "id": "1", "time": 0, "kind": "run_ended", "version": 1, "data": { "run_id": run.run_id } });
    let events: Vec<_> =
        known.runs.values().filter(|run| run.phase != Phase::Active).map(event).collect();
    Json(json!({
        "events": events, "next": 1, "first_kept": 1, "gap": false,
        "cluster_id": known.cluster_id, "applied_index": 1,
    }))
}
