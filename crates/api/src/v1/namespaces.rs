//! The UIDs of namespaces, and the data of deleted ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, FORMAT_12};
use ringrift_core::id::QueueName;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::namespace::{NamespaceChange, Remains, Sighting};
use ringrift_core::queue::pool;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::namespace::{DeletedNamespace, NamespaceReport, NamespaceUid, Namespaces};
use ringrift_wire::problem::{Code, Problem};

use crate::AppState;
use crate::middleware::auth::kubernetes::{CONFIRMATION_POLL, CONFIRMATION_TIMEOUT};
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// The accounts of one namespace that one round of the controller confirms. The others ask again.
const ACCOUNTS_ASKED_MAX: usize = 32;

/// A request for a reading travels like the UID of an account, with this beginning.
const READING: &str = "reading-";

/// On the leader: the service accounts whose tokens wait for the controller, by namespace.
#[derive(Debug, Default)]
pub(crate) struct UnconfirmedAccounts(Mutex<BTreeMap<String, BTreeSet<String>>>);

impl UnconfirmedAccounts {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, BTreeSet<String>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns false if too many wait.
    fn add(&self, namespace: &str, account: &str) -> bool {
        let mut all = self.lock();
        let accounts = all.entry(namespace.to_owned()).or_default();
        accounts.len() < ACCOUNTS_ASKED_MAX && accounts.insert(account.to_owned())
    }

    fn remove(&self, namespace: &str, answered: &[String]) {
        let mut all = self.lock();
        if let Some(accounts) = all.get_mut(namespace) {
            accounts.retain(|account| !answered.contains(account));
        }
        all.retain(|_, accounts| !accounts.is_empty());
    }

    /// Waits until the controller has read a namespace anew. Returns false if it has not done so in time.
    async fn await_reading(&self, namespace: &str) -> bool {
        let request = format!("{READING}{:x}", getrandom::u64().unwrap_or_default());
        let is_open = || self.lock().get(namespace).is_some_and(|open| open.contains(&request));
        let answered = async {
            while is_open() {
                tokio::time::sleep(CONFIRMATION_POLL).await;
            }
        };
        let is_read = self.add(namespace, &request)
            && tokio::time::timeout(CONFIRMATION_TIMEOUT, answered).await.is_ok();
        self.remove(namespace, std::slice::from_ref(&request));
        is_read
    }

    /// The namespaces that the controller must read, each with its accounts.
    pub(super) fn due(&self, machine: &Machine) -> BTreeMap<String, BTreeSet<String>> {
        let mut all = self.lock().clone();
        if machine.format() >= FORMAT_12 {
            for scope in machine.unrecorded_namespaces() {
                all.entry(name_of(&scope)).or_default();
            }
        }
        all
    }
}

/// Must precede a new API token of a scope, which would otherwise see the data of an earlier namespace of that name.
pub(super) async fn confirm(app: &AppState, scope: &QueueName) -> Result<(), Failure> {
    let is_recorded =
        app.requests.view(|machine| machine.namespaces().uid(scope).is_some()).await?;
    let name = name_of(scope);
    if is_recorded && !app.port.unconfirmed.await_reading(&name).await {
        let text =
            format!("the controller has yet to confirm the namespace {name}; check that it runs");
        return Err(Failure::problem(Code::Unavailable, text).retry_after(1));
    }
    Ok(())
}

fn name_of(scope: &QueueName) -> String {
    pool::namespace_in(scope).unwrap_or_default().to_owned()
}

fn scope_of(namespace: &str) -> Result<QueueName, Failure> {
    pool::scope_by_id(namespace)
        .ok_or_else(|| Failure::invalid("namespace", "is no name of a namespace"))
}

fn listing(machine: &Machine) -> Namespaces {
    let known = machine.namespaces();
    let current =
        known.scopes().filter_map(|scope| Some((name_of(scope), known.uid(scope)?.to_owned())));
    let deleted = machine.remains().into_iter().map(|remains| {
        let Remains { scope, since, runs, uploads, upload_bytes } = remains;
        DeletedNamespace {
            id: name_of(&scope),
            deleted_at: convert::unix_seconds(since),
            runs: runs as u64,
            uploads: uploads as u64,
            upload_bytes,
        }
    });
    Namespaces { current: current.collect(), deleted: deleted.collect() }
}

async fn uid_of(requests: &Requests, scope: &QueueName) -> Answer<NamespaceUid> {
    let uid = requests.view(|machine| machine.namespaces().uid(scope).map(str::to_owned)).await?;
    Ok(Json(NamespaceUid { uid }))
}

/// The namespaces of Kubernetes that use the cluster, and the deleted ones of which data is left.
#[utoipa::path(
    get, path = "/namespaces", operation_id = "namespace_list", tag = "access",
    responses((status = 200, body = Namespaces), (status = "default", body = Problem))
)]
pub(crate) async fn list(State(requests): State<Arc<Requests>>) -> Answer<Namespaces> {
    Ok(Json(requests.view(listing).await?))
}

/// The UID that the data of a namespace belongs to.
#[utoipa::path(
    get, path = "/namespaces/{namespace}", operation_id = "namespace_get", tag = "access",
    params(("namespace" = String, Path, description = "Its name.")),
    responses((status = 200, body = NamespaceUid), (status = "default", body = Problem))
)]
pub(crate) async fn get(
    State(requests): State<Arc<Requests>>,
    Path(namespace): Path<String>,
) -> Answer<NamespaceUid> {
    uid_of(&requests, &scope_of(&namespace)?).await
}

/// Tells which namespace has a name now; from the controller. The data of an earlier one is set aside.
#[utoipa::path(
    put, path = "/namespaces/{namespace}", operation_id = "namespace_report", tag = "access",
    params(("namespace" = String, Path, description = "Its name.")),
    request_body = NamespaceReport,
    responses((status = 200, body = NamespaceUid), (status = "default", body = Problem))
)]
pub(crate) async fn report(
    State(app): State<AppState>,
    Path(namespace): Path<String>,
    JsonBody(report): JsonBody<NamespaceReport>,
) -> Answer<NamespaceUid> {
    let NamespaceReport { known_uid, uid, created_at, read_at, accounts: answered, keys } = report;
    let requests = &app.requests;
    let scope = scope_of(&namespace)?;
    if uid.as_ref().is_some_and(|uid| uid.len() > limits::NAME_BYTES_MAX) {
        return Err(Failure::invalid("uid", format!("may have {} bytes", limits::NAME_BYTES_MAX)));
    }
    let in_force = requests.view(|machine| machine.access().pod_keys().to_owned()).await?;
    app.port.pod_cluster.check(&in_force, &keys, requests.clock.monotonic())?;
    let accounts =
        answered.iter().filter(|account| !account.starts_with(READING)).cloned().collect();
    let found = uid.map(|uid| Sighting { uid, created: created_at, read: read_at, accounts });
    let change = NamespaceChange::Observe { known_uid, found };
    requests.commit(Command::ChangeNamespace { scope: scope.clone(), change }).await?;
    app.port.unconfirmed.remove(&namespace, &answered);
    uid_of(requests, &scope).await
}

/// Deletes the runs, Trainings, uploads and ratings of a deleted namespace.
#[utoipa::path(
    delete, path = "/namespaces/{namespace}", operation_id = "namespace_purge", tag = "access",
    params(("namespace" = String, Path, description = "The id of a deleted namespace, such as `lab:5b1c09ae`.")),
    responses((status = 200, body = Namespaces), (status = "default", body = Problem))
)]
pub(crate) async fn purge(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
) -> Answer<Namespaces> {
    requests
        .commit(Command::ChangeNamespace { scope: scope_of(&id)?, change: NamespaceChange::Purge })
        .await?;
    list(State(requests)).await
}

/// Gives the data of a deleted namespace to the one that has its name now.
#[utoipa::path(
    post, path = "/namespaces/{namespace}/hand_over", operation_id = "namespace_hand_over", tag = "access",
    params(("namespace" = String, Path, description = "The id of a deleted namespace, such as `lab:5b1c09ae`.")),
    responses((status = 200, body = Namespaces), (status = "default", body = Problem))
)]
pub(crate) async fn hand_over(
    State(app): State<AppState>,
    Path(id): Path<String>,
) -> Answer<Namespaces> {
    let scope = scope_of(&id)?;
    if let Some((heir, _uid)) = id.split_once(':') {
        // Without an answer, the data goes to the recorded namespace, and is set aside again if that has gone.
        let _is_read = app.port.unconfirmed.await_reading(heir).await;
    }
    app.requests
        .commit(Command::ChangeNamespace { scope, change: NamespaceChange::HandOver })
        .await?;
    list(State(app.requests)).await
}

/// For agents: a token of this service account waits until the controller has read its namespace.
#[utoipa::path(
    post, path = "/namespaces/{namespace}/accounts/{uid}", operation_id = "namespace_ask", tag = "access",
    params(("namespace" = String, Path, description = "Its name."), ("uid" = String, Path, description = "The UID of the account.")),
    responses((status = 200, body = NamespaceUid), (status = "default", body = Problem))
)]
pub(crate) async fn ask(
    State(app): State<AppState>,
    Path((namespace, account)): Path<(String, String)>,
) -> Answer<NamespaceUid> {
    let known = uid_of(&app.requests, &scope_of(&namespace)?).await?;
    app.port.unconfirmed.add(&namespace, &account);
    Ok(known)
}
