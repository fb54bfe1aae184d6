//! The HTTP surface: one resource a file, one list of routes, one error shape.
//!
//! Handlers translate between the wire and the core and call [`Requests`]; they do not decide. The list of
//! routes says who may call and which agent carries the request out.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

mod compat;
mod middleware;
mod multiplex;
mod openapi;
mod pages;
mod routes;
pub mod serve;
mod stream;
pub mod v1;

use std::path::PathBuf;
use std::sync::{Arc, LazyLock, OnceLock};

use axum::Router;
use axum::extract::{FromRef, Request};
use axum::http::Method;
use axum::middleware::{from_fn, from_fn_with_state};
use ringrift_auth::Authenticator;
use ringrift_auth::places::Places;
use ringrift_blobs::data::{Connections, Data};
use ringrift_blobs::leader::Archiver;
use ringrift_client::Client;
use ringrift_net::peers::Peers;
use ringrift_net::relay::Relay;
use ringrift_node::cluster::notify::Notifier;
use ringrift_node::local::capacity::Offer;
use ringrift_node::local::checkout::Checkout;
use ringrift_node::local::facts::SharedFacts;
use ringrift_node::requests::Requests;
use ringrift_node::requests::failure::Failure;
use ringrift_node::settings::config::{Config, LegacyPrograms};
use ringrift_system::data_dir::DataDir;
use ringrift_wire::problem::Code;
use ringrift_wire::rows::RowFiles;
use tokio::sync::{Mutex, Semaphore};
use tower_http::catch_panic::CatchPanicLayer;

pub use crate::compat::claims::renew_legacy_claims;
use crate::middleware::shallow::shallow;
use crate::middleware::{auth, forward, observe, reply};
use crate::pages::login;
use crate::stream::Streams;

type MakeDocument = Box<dyn FnOnce() -> String + Send>;

/// The state that handlers get. Most of them ask for the [`Requests`] alone.
#[derive(Clone)]
pub struct AppState {
    pub requests: Arc<Requests>,
    pub port: Arc<HttpPort>,
}

/// The parts that only the HTTP port needs.
pub struct HttpPort {
    /// Decides which callers are let in.
    pub authenticator: Authenticator,
    /// The names by which people may call.
    pub(crate) hosts: auth::Hosts,
    /// For requests to other agents.
    pub peers: Peers,
    pub(crate) last_answerer: forward::LastAnswerer,
    /// For requests to agents behind NAT.
    pub relay: Arc<Relay>,
    /// For requests that this agent makes as any client would.
    pub own_client: Client,
    pub facts: SharedFacts,
    /// One request at a time uses it.
    pub(crate) checkout: Option<Mutex<Checkout>>,
    /// Present with `--legacy-api`.
    pub(crate) legacy: Option<Box<LegacyPrograms>>,
    /// Where the output of attempts lies.
    pub spool: PathBuf,
    pub data: Data,
    pub archiver: Archiver,
    pub match_program: Option<PathBuf>,
    /// Where the operator puts the programs for other architectures.
    foreign_programs: PathBuf,
    /// The binary streams that began here.
    pub streams: Arc<Streams>,
    /// Places for requests in progress.
    pub(crate) places: observe::Places,
    pub notifier: Notifier,
    /// The external URL of the pages.
    pages_url: Option<String>,
    /// The pages of the last seconds.
    pages: pages::Recent,
    known_outputs: v1::uploads::KnownOutputs,
    limit_users: v1::limit_usage::LimitUsers,
    unconfirmed: v1::namespaces::UnconfirmedAccounts,
    pod_cluster: v1::pod_cluster::PodCluster,
    row_files: RowFiles,
    pub(crate) surveys: v1::reports::jobs::Surveys,
    /// Codes that have logged a browser in.
    pub(crate) used_codes: login::UsedCodes,
    /// Places for login forms that are being read.
    pub(crate) logins: Places,
    /// The OpenAPI document, made from the list of routes. Most agents are never asked for it.
    pub(crate) openapi: OnceLock<LazyLock<String, MakeDocument>>,
}

impl AppState {
    /// `names` are those by which people may call, and `data` is that of the agent's previous role.
    pub fn new(
        requests: Requests,
        config: &Config,
        names: &[String],
        data_dir: &DataDir,
        peers: Peers,
        offer: &Offer,
        data: Option<&Data>,
    ) -> Self {
        let own_client = offer.client.clone();
        let gpus = offer.gpus.clone();
        let requests = Arc::new(requests);
        let relay = Arc::<Relay>::default();
        let connections = Connections {
            node_id: requests.node_id.clone(),
            clock: requests.clock,
            consensus: requests.consensus.clone(),
            gossip: requests.gossip.clone(),
            upstream: requests.upstream.clone(),
            peers: peers.clone(),
            relay: Arc::clone(&relay),
            own_client: own_client.clone(),
        };
        let port = HttpPort {
            authenticator: peers.authenticator().clone(),
            hosts: auth::Hosts::new(names, &config.allowed_hosts),
            peers: peers.clone(),
            last_answerer: forward::LastAnswerer::default(),
            relay,
            own_client,
            facts: SharedFacts::new(Arc::clone(&requests), peers, config, gpus),
            checkout: config.checkout.clone().map(Checkout).map(Mutex::new),
            legacy: config.legacy.clone(),
            spool: data_dir.spool(),
            data: match data {
                Some(data) => data.reconnect(connections),
                None => Data::new(connections, data_dir.data(), &config.data_settings()),
            },
            archiver: Archiver::new(config.store.clone(), data_dir.path(), requests.clock),
            match_program: config.match_program.clone(),
            foreign_programs: data_dir.path().join("programs"),
            streams: Arc::new(Streams::new()),
            places: observe::Places::new(),
            logins: Places::new(Semaphore::MAX_PERMITS, login::LOGINS_MAX),
            notifier: Notifier::new(config.receivers.clone()),
            pages_url: config.pages_url.clone(),
            pages: pages::Recent::default(),
            row_files: RowFiles::default(),
            known_outputs: v1::uploads::KnownOutputs::default(),
            limit_users: v1::limit_usage::LimitUsers::default(),
            unconfirmed: v1::namespaces::UnconfirmedAccounts::default(),
            pod_cluster: v1::pod_cluster::PodCluster::default(),
            surveys: v1::reports::jobs::Surveys::default(),
            used_codes: login::UsedCodes::default(),
            openapi: OnceLock::new(),
        };
        Self { requests, port: Arc::new(port) }
    }
}

impl FromRef<AppState> for Arc<Requests> {
    fn from_ref(app: &AppState) -> Self {
        Self::clone(&app.requests)
    }
}

/// The whole service.
pub fn service(app: &AppState) -> Router {
    let (router, openapi) = routes::table(app).split_for_parts();
    let derived = openapi.to_json();
    let complete: MakeDocument = Box::new(move || {
        derived.and_then(|json| openapi::complete(&json)).unwrap_or_else(|error| {
            tracing::error!(%error, "openapi document cannot be written");
            "{}".to_owned()
        })
    });
    // Set once: a port has one service.
    let _ = app.port.openapi.set(LazyLock::new(complete));
    let pages = routes::pages(app, router.clone().with_state(app.clone()));
    router
        .route_layer(shallow(from_fn(pages::instead)))
        .merge(pages)
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(CatchPanicLayer::custom(reply::of_panic))
        .layer(shallow(from_fn_with_state(app.clone(), auth::check_host)))
        .layer(shallow(from_fn_with_state(app.clone(), observe::request)))
        .with_state(app.clone())
}

async fn unknown_path(request: Request) -> Failure {
    let text = format!("there is nothing at {}; GET / lists what there is", request.uri().path());
    Failure::problem(Code::NotFound, text)
}

async fn wrong_method(method: Method, request: Request) -> Failure {
    let path = request.uri().path();
    let text =
        format!("{path} does not answer to {method}; GET /openapi.json says to what it does");
    Failure::problem(Code::MethodNotAllowed, text)
}
