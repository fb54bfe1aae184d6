//! The routes: the router and the OpenAPI document both come from this list.
//!
//! Each line says where a request is carried out: `local` and `confined` by this agent, `replica` by any agent that holds
//! the log, `leader` by the leader. Rights and retry rules stand in [`ringrift_wire::routes::ROUTES`].

use axum::middleware::{from_fn, from_fn_with_state, map_response};
use axum::routing::get;
use axum::{Extension, Router};
use ringrift_wire::routes::{Right, by_template};
use utoipa::OpenApi as _;
use utoipa::openapi::PathItem;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter, UtoipaMethodRouterExt as _};
use utoipa_axum::routes;

use crate::AppState;
use crate::compat::{
    self, abtests, election, evaluations, gauntlet, jobs, layer, loop_views, nodes, tournament,
};
use crate::middleware::shallow::shallow;
use crate::middleware::{auth, forward};
use crate::pages::{self, login};
use crate::v1::{
    self, access, admin, archives, artifacts, backup, claims, cluster, curves, data, elo, events,
    games, gossip, health, imports, isolation, join, limit_usage, locks, logs, members, metrics,
    modes, namespaces, notify, optimizations, pools, provenance, queue, queue_settings, raft,
    relay, reports, runs, sessions, stream, swim, tasks, trainings, uploads, usage, utilization,
    wanted, work,
};

type Methods = UtoipaMethodRouter<AppState>;

/// Title and version of the document; paths and schemas come with the routes.
#[derive(utoipa::OpenApi)]
#[openapi(info(
    title = "RingRift agent",
    description = "Work queue, locks, runs and status of a RingRift cluster. Every agent serves \
                   every path; what needs the leader is passed on to it."
))]
struct Document;

struct RouteTable {
    app: AppState,
}

impl RouteTable {
    fn replica(&self, methods: Methods) -> Methods {
        let forward = from_fn_with_state(self.app.clone(), forward::to_replica);
        self.local(self.confine(methods).map(|it| it.route_layer(forward)))
    }

    fn leader(&self, methods: Methods) -> Methods {
        let forward = shallow(from_fn_with_state(self.app.clone(), forward::to_leader));
        self.local(self.confine(methods).map(|it| it.route_layer(forward)))
    }

    /// The path also serves requests of the legacy orchestrator.
    fn legacy(&self, methods: Methods) -> Methods {
        methods.map(|it| it.route_layer(from_fn_with_state(self.app.clone(), layer::translate)))
    }

    /// As `leader`, for a path whose legacy callers wait for their games.
    fn evaluation(&self, methods: Methods) -> Methods {
        let forward = shallow(from_fn_with_state(self.app.clone(), forward::to_leader));
        let wait = from_fn_with_state(self.app.clone(), evaluations::until_played);
        let confined = self.confine(self.legacy(methods));
        self.local(confined.map(|it| it.route_layer(forward).route_layer(wait)))
    }

    fn confined(&self, methods: Methods) -> Methods {
        self.local(self.confine(methods))
    }

    fn confine(&self, methods: Methods) -> Methods {
        methods.map(|it| it.route_layer(from_fn_with_state(self.app.clone(), auth::confine)))
    }

    /// Goes around the others, so that a token is asked for before anything else.
    fn local(&self, methods: Methods) -> Methods {
        let (_schemas, paths, _router) = &methods;
        if paths.paths.iter().all(|(path, item)| is_open(path, item)) {
            return methods;
        }
        methods
            .map(|it| it.route_layer(shallow(from_fn_with_state(self.app.clone(), auth::demand))))
    }
}

/// Only views can be open to all.
fn is_open(path: &str, item: &PathItem) -> bool {
    [&item.post, &item.put, &item.patch, &item.delete].into_iter().all(Option::is_none)
        && by_template("GET", path).rights == [Right::Open]
}

/// All routes.
pub(crate) fn table(app: &AppState) -> OpenApiRouter<AppState> {
    let t = RouteTable { app: app.clone() };
    OpenApiRouter::with_openapi(Document::openapi())
        .merge(open_to_all(&t))
        .routes(t.leader(routes!(locks::acquire, locks::show)))
        .routes(t.leader(routes!(locks::release)))
        .routes(t.leader(t.legacy(routes!(work::add))))
        .routes(t.leader(t.legacy(routes!(work::add_batch))))
        .routes(t.leader(t.legacy(routes!(claims::claim))))
        .routes(t.leader(routes!(compat::claims::by_get)))
        .routes(t.local(routes!(stream::open)))
        .routes(t.leader(t.legacy(routes!(work::start))))
        .routes(t.leader(routes!(claims::heartbeat)))
        .routes(t.leader(t.legacy(routes!(work::complete))))
        .routes(t.leader(routes!(work::complete_batch)))
        .routes(t.leader(t.legacy(routes!(work::fail))))
        .routes(t.leader(routes!(work::cancel)))
        .routes(t.leader(routes!(work::add_array)))
        .routes(t.leader(routes!(work::release)))
        .routes(t.leader(routes!(work::decline)))
        .routes(t.leader(routes!(work::release_batch)))
        .routes(t.leader(routes!(work::cancel_array)))
        .routes(t.leader(routes!(work::redrive)))
        .routes(t.leader(routes!(work::redrive_dead)))
        .routes(t.leader(routes!(queue_settings::queues)))
        .routes(t.leader(routes!(queue_settings::set_queue, queue_settings::remove_queue)))
        .routes(t.leader(routes!(v1::nodes::nodes)))
        .routes(t.leader(routes!(v1::nodes::set_capacity, v1::nodes::remove_capacity)))
        .routes(t.leader(routes!(v1::nodes::drain, v1::nodes::undrain)))
        .routes(t.replica(routes!(claims::stops)))
        .routes(t.leader(routes!(sessions::open)))
        .routes(t.leader(routes!(sessions::close)))
        .routes(t.replica(routes!(events::list)))
        .routes(t.local(routes!(events::schema)))
        .routes(t.leader(routes!(queue::why)))
        .routes(t.leader(routes!(queue::status)))
        .routes(t.leader(routes!(queue::history)))
        .routes(t.leader(t.legacy(routes!(queue::of_node))))
        .routes(t.leader(routes!(queue::array)))
        .routes(t.leader(routes!(queue::item)))
        .routes(t.evaluation(routes!(gauntlet::execute)))
        .routes(t.leader(routes!(runs::submit, runs::list)))
        .routes(t.leader(routes!(runs::get, runs::change)))
        .routes(t.leader(routes!(runs::replace)))
        .routes(t.leader(routes!(runs::ledger)))
        .routes(t.leader(routes!(games::list)))
        .routes(t.leader(routes!(games::extend)))
        .routes(t.leader(routes!(tasks::list)))
        .routes(t.leader(routes!(tasks::results)))
        .routes(t.leader(routes!(tasks::outputs)))
        .routes(t.leader(routes!(provenance::get)))
        .routes(t.leader(routes!(provenance::describe)))
        .routes(t.leader(routes!(tasks::retry)))
        .routes(t.leader(routes!(tasks::forget)))
        .routes(t.leader(routes!(runs::cancel)))
        .routes(t.leader(routes!(runs::disown)))
        .routes(t.leader(routes!(runs::owned)))
        .routes(t.leader(routes!(cluster::join)))
        .routes(t.leader(routes!(cluster::reach)))
        .routes(t.leader(routes!(members::tenure)))
        .routes(t.leader(routes!(members::add)))
        .routes(t.leader(routes!(cluster::transfer)))
        .routes(t.leader(routes!(cluster::remove)))
        .routes(t.replica(routes!(limit_usage::list)))
        .routes(t.local(routes!(cluster::snapshot)))
        .routes(t.local(routes!(backup::take)))
        .merge(data_and_loops(&t))
        .merge(ratings_and_views_of_loops(&t))
        .merge(for_people(&t))
        .merge(files_of_attempts(&t))
        .merge(usage_and_budgets(&t))
        .merge(views_of_runs(&t))
        .merge(between_agents(&t))
        .merge(modes_and_elections(&t))
        .merge(tokens_and_identities(&t))
}

/// Health, and counts and addresses of the cluster.
fn open_to_all(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.local(routes!(health::index)))
        .routes(t.local(routes!(health::health)))
        .routes(t.local(routes!(metrics::metrics)))
        .routes(t.local(routes!(health::openapi)))
        .routes(t.local(routes!(nodes::agent)))
        .routes(t.local(routes!(nodes::cluster)))
        .routes(t.local(routes!(swim::status)))
        .routes(t.local(routes!(swim::members)))
        .routes(t.local(routes!(gauntlet::status)))
        .routes(t.replica(routes!(raft::status)))
        .routes(t.replica(routes!(raft::work)))
        .routes(t.replica(routes!(raft::jobs)))
        .routes(t.leader(routes!(queue::populator)))
        .routes(t.leader(routes!(members::list)))
}

/// The leader has the catalog, and each agent its own blobs.
fn data_and_loops(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.local(routes!(data::upload)))
        .routes(t.confined(routes!(data::output)))
        .routes(t.leader(routes!(backup::store)))
        .routes(t.leader(routes!(backup::request)))
        .routes(t.leader(routes!(data::list)))
        .routes(t.leader(routes!(data::show)))
        .routes(t.leader(routes!(data::name)))
        .routes(t.leader(routes!(data::missing)))
        .routes(t.leader(routes!(data::parts, data::retain)))
        .routes(t.leader(routes!(uploads::usage, uploads::set_quota)))
        .routes(t.leader(routes!(uploads::check, uploads::charge)))
        .routes(t.leader(routes!(isolation::grant_output)))
        .routes(t.local(routes!(data::content)))
        .routes(t.local(routes!(data::sync)))
        .routes(t.local(routes!(data::store)))
        .routes(t.local(routes!(data::blocks)))
        .routes(t.local(routes!(data::block)))
        .routes(t.local(routes!(data::feeder)))
        .routes(t.leader(routes!(data::report)))
        .routes(t.leader(routes!(data::compare)))
        .routes(t.leader(routes!(data::release)))
        .routes(t.leader(routes!(trainings::start, trainings::list)))
        .routes(t.leader(routes!(trainings::show, trainings::forget)))
        .routes(t.leader(routes!(claims::programs)))
        .routes(t.leader(routes!(imports::check)))
        .routes(t.leader(routes!(trainings::order)))
        .routes(t.leader(routes!(trainings::spec)))
        .routes(t.leader(routes!(archives::files)))
        .routes(t.local(routes!(archives::object)))
        .routes(t.leader(routes!(trainings::metrics)))
        .routes(t.leader(routes!(curves::show)))
        .routes(t.leader(routes!(trainings::play_match)))
        .routes(t.leader(routes!(optimizations::start, optimizations::list)))
        .routes(t.leader(routes!(optimizations::show, optimizations::forget)))
        .routes(t.leader(routes!(optimizations::order)))
        .routes(t.leader(t.legacy(routes!(optimizations::start_cmaes))))
        .routes(t.leader(t.legacy(routes!(optimizations::of_cmaes))))
}

/// Each replica has the ratings. The other routes are those of the original for Trainings, matches and data.
fn ratings_and_views_of_loops(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.replica(routes!(elo::status)))
        .routes(t.replica(routes!(elo::catch_up)))
        .routes(t.replica(routes!(elo::table)))
        .routes(t.replica(routes!(elo::lead)))
        .routes(t.replica(routes!(elo::rows)))
        .routes(t.leader(routes!(elo::upload)))
        .routes(t.leader(routes!(elo::forget)))
        .routes(t.leader(t.legacy(routes!(loop_views::start_training))))
        .routes(t.leader(t.legacy(routes!(loop_views::start_improvement))))
        .routes(t.leader(t.legacy(routes!(loop_views::trainings))))
        .routes(t.leader(t.legacy(routes!(loop_views::improvements))))
        .routes(t.leader(routes!(loop_views::metrics)))
        .routes(t.leader(routes!(loop_views::analytics)))
        .routes(t.leader(routes!(loop_views::sync_status)))
        .routes(t.leader(routes!(loop_views::cluster_manifest)))
        .routes(t.replica(routes!(loop_views::own_manifest)))
        .routes(t.local(routes!(loop_views::trigger)))
        .routes(t.local(routes!(loop_views::priority)))
        .routes(t.leader(t.legacy(routes!(abtests::create))))
        .routes(t.leader(t.legacy(routes!(abtests::status))))
        .routes(t.leader(t.legacy(routes!(abtests::list))))
        .routes(t.leader(routes!(abtests::play)))
        .routes(t.leader(routes!(abtests::cancel)))
}

/// Reports, plots and notifications.
fn for_people(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.leader(routes!(reports::path)))
        .routes(t.leader(routes!(reports::report)))
        .routes(t.leader(routes!(reports::plot)))
        .routes(t.local(routes!(events::follow)))
        .routes(t.leader(routes!(notify::receivers, notify::send)))
        .routes(t.leader(routes!(notify::quiet)))
        .routes(t.leader(routes!(notify::test)))
}

fn modes_and_elections(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.local(routes!(modes::own)))
        .routes(t.leader(routes!(modes::show, modes::set)))
        .routes(t.leader(routes!(modes::plan)))
        .routes(t.local(routes!(election::challenge)))
        .routes(t.local(routes!(election::grant)))
        .routes(t.local(t.legacy(routes!(election::lease))))
        .routes(t.leader(routes!(election::reset)))
        .routes(t.leader(routes!(election::force_leader)))
}

fn tokens_and_identities(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.leader(routes!(access::tokens, access::create_token)))
        .routes(t.leader(routes!(access::revoke_token)))
        .routes(t.leader(routes!(access::check_token)))
        .routes(t.leader(routes!(access::authority)))
        .routes(t.local(routes!(access::pins)))
        .routes(t.leader(routes!(access::rotate)))
        .routes(t.local(routes!(join::script)))
        .routes(t.local(routes!(join::program)))
        .routes(t.leader(routes!(access::admit)))
        .routes(t.leader(routes!(access::revoke)))
        .routes(t.leader(routes!(access::renew)))
        .routes(t.replica(routes!(access::keys_in_force)))
        .routes(t.leader(routes!(pools::list, pools::report)))
        .routes(t.leader(routes!(pools::trust)))
        .routes(t.leader(routes!(namespaces::list)))
        .routes(t.leader(routes!(namespaces::get, namespaces::report, namespaces::purge)))
        .routes(t.leader(routes!(namespaces::hand_over)))
        .routes(t.leader(routes!(namespaces::ask)))
        .routes(t.leader(routes!(wanted::replace)))
        .routes(t.leader(routes!(provenance::images)))
}

/// Gossip, the relay, and commands for one agent.
fn between_agents(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.local(routes!(gossip::membership)))
        .routes(t.local(routes!(gossip::facts)))
        .routes(t.local(routes!(gossip::known)))
        .routes(t.local(routes!(gossip::refresh)))
        .routes(t.confined(routes!(relay::open)))
        .routes(t.replica(routes!(relay::peers)))
        .routes(t.leader(routes!(relay::status)))
        .routes(t.leader(t.legacy(routes!(relay::enqueue))))
        .routes(t.local(routes!(admin::status)))
        .routes(t.local(routes!(admin::update)))
        .routes(t.leader(routes!(admin::record)))
}

/// Output and usage: the leader knows the node, and the node has the file.
fn files_of_attempts(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.leader(routes!(artifacts::checkpoint)))
        .routes(t.leader(routes!(artifacts::log)))
        .routes(t.leader(routes!(provenance::report)))
        .routes(t.leader(routes!(logs::of_item)))
        .routes(t.leader(routes!(logs::usage)))
        .routes(t.local(routes!(logs::here)))
        .routes(t.local(routes!(logs::usage_here)))
        .routes(t.local(routes!(logs::curves_here)))
}

/// The log has the totals, and each node its own samples.
fn usage_and_budgets(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.leader(routes!(usage::totals)))
        .routes(t.leader(routes!(usage::show)))
        .routes(t.leader(routes!(usage::set_budget)))
        .routes(t.replica(routes!(usage::idle_tasks)))
        .routes(t.leader(routes!(usage::report)))
        .routes(t.leader(routes!(utilization::of_node)))
        .routes(t.leader(routes!(utilization::of_item)))
        .routes(t.local(routes!(utilization::of_node_here)))
        .routes(t.local(routes!(utilization::of_item_here)))
}

/// Runs as jobs, tournaments and quick evaluations.
fn views_of_runs(t: &RouteTable) -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(t.leader(t.legacy(routes!(jobs::list))))
        .routes(t.leader(t.legacy(routes!(jobs::submit))))
        .routes(t.leader(routes!(jobs::get)))
        .routes(t.leader(routes!(jobs::cancel)))
        .routes(t.leader(t.legacy(routes!(tournament::start))))
        .routes(t.leader(t.legacy(routes!(tournament::status))))
        .routes(t.leader(t.legacy(routes!(tournament::ssh_start))))
        .routes(t.leader(t.legacy(routes!(tournament::ssh_status))))
        .routes(t.leader(routes!(tournament::ssh_cancel)))
        .routes(t.evaluation(routes!(gauntlet::quick_eval)))
}

/// The pages for browsers. Programs have no use for them, so they are not in the OpenAPI document. `routes` are those of
/// programs, which carry the actions out.
pub(crate) fn pages(app: &AppState, routes: Router) -> Router<AppState> {
    use pages::{actions, of_cluster, of_nodes, of_runs};
    let for_readers = |pages: Router<AppState>| {
        pages
            .route_layer(from_fn_with_state(app.clone(), pages::show))
            .route_layer(from_fn_with_state(app.clone(), forward::to_replica))
            .route_layer(from_fn_with_state(app.clone(), login::demand))
    };
    let views = Router::new()
        .route("/dashboard", get(of_cluster::dashboard))
        .route("/work_queue", get(of_cluster::queues))
        .route("/ui/events", get(of_cluster::events))
        .route("/ui/nodes", get(of_cluster::nodes))
        .route("/ui/nodes/{node_id}", get(of_nodes::node))
        .route("/ui/usage", get(of_nodes::usage))
        .route("/ui/ratings", get(of_cluster::ratings))
        .route("/ui/trainings", get(of_cluster::trainings))
        .route("/ui/runs", get(of_runs::list))
        .route("/ui/runs/{run_id}", get(of_runs::run))
        .route("/ui/runs/{run_id}/pairs/{matchup}/{index}", get(of_runs::pair))
        .route("/ui/work/{*name}", get(of_runs::item));
    let files = Router::new()
        .route("/ui/runs/{run_id}/report", get(of_runs::report))
        .route("/ui/runs/{run_id}/results.csv", get(of_runs::csv));
    // Any agent can fetch a blob, and a replica would have to hold the whole file to pass it on.
    let download =
        get(pages::files::download).route_layer(from_fn_with_state(app.clone(), login::demand));
    let act = get(actions::ask).post(actions::carry_out).route_layer(Extension(routes));
    let demand = from_fn_with_state(app.clone(), auth::demand);
    for_readers(views)
        .merge(for_readers(files).route_layer(map_response(of_runs::as_file)))
        .merge(
            for_readers(Router::new().route("/ui/do/{action}/{name}", act))
                .route_layer(from_fn(actions::from_own_page)),
        )
        .route("/ui/files/{digest}/{name}", download)
        .route("/ui/login", get(login::show).post(login::enter))
        .route("/ui/code", get(login::code).route_layer(demand.clone()))
        .route("/ui/claimers", get(pages::claimers).route_layer(demand))
        .route("/ui/assets/{name}", get(pages::asset))
        .layer(map_response(pages::protected))
        .layer(from_fn(pages::relative::links))
}
