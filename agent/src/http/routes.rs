//! The routes: the router and the OpenAPI document both come from this list.
//!
//! Each line says who may call and where the request is carried out. Most take every caller, `guarded` only
//! those whose [role](super::rights) allows it. A plain line is served by this agent, `replica` by any agent that holds the log,
//! `leader` by the leader. Which requests may be sent again, and which may wait, stands in
//! [`ringrift_wire::routes`], which the clients read too.

use axum::middleware::{from_fn, from_fn_with_state, map_response};
use axum::routing::get;
use axum::{Extension, Router};
use utoipa::OpenApi as _;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter, UtoipaMethodRouterExt as _};
use utoipa_axum::routes;

use super::{
    Doors, abtests, access, admin, auth, backup, claims, cluster, data, election, elo, events,
    forward, gauntlet, gossip, health, jobs, locks, login, logs, loop_views, members, metrics,
    modes, notify, optimizations, pages, pools, queue, raft, relay, reports, runs, sessions,
    status, stream, swim, tasks, tenancy, tournament, trainings, work,
};

type Methods = UtoipaMethodRouter<Doors>;

/// Title and version of the document; paths and schemas come with the routes.
#[derive(utoipa::OpenApi)]
#[openapi(info(
    title = "RingRift agent",
    description = "Work queue, locks, runs and status of a RingRift cluster. Every agent serves \
                   every path; what needs the leader is passed on to it."
))]
struct Document;

struct RouteTable {
    doors: Doors,
}

impl RouteTable {
    fn replica(&self, methods: Methods) -> Methods {
        let doors = self.doors.clone();
        self.confined(methods)
            .map(|it| it.route_layer(from_fn_with_state(doors, forward::to_replica)))
    }

    fn leader(&self, methods: Methods) -> Methods {
        let doors = self.doors.clone();
        self.confined(methods)
            .map(|it| it.route_layer(from_fn_with_state(doors, forward::to_leader)))
    }

    fn confined(&self, methods: Methods) -> Methods {
        let doors = self.doors.clone();
        methods.map(|it| it.route_layer(from_fn_with_state(doors, auth::confine)))
    }

    /// Goes around the others, so that a token is asked for before anything else.
    fn guarded(&self, methods: Methods) -> Methods {
        let doors = self.doors.clone();
        methods.map(|it| it.route_layer(from_fn_with_state(doors, auth::demand)))
    }
}

/// All routes.
pub(crate) fn table(doors: &Doors) -> OpenApiRouter<Doors> {
    let t = RouteTable { doors: doors.clone() };
    OpenApiRouter::with_openapi(Document::openapi())
        .merge(open_to_all(&t))
        // Guarded: whatever changes something, or shows payloads, results or output.
        .routes(t.guarded(t.leader(routes!(locks::acquire, locks::show))))
        .routes(t.guarded(t.leader(routes!(locks::release))))
        .routes(t.guarded(t.leader(routes!(work::add))))
        .routes(t.guarded(t.leader(routes!(work::add_batch))))
        .routes(t.guarded(t.leader(routes!(claims::claim))))
        .routes(t.guarded(routes!(stream::open)))
        .routes(t.guarded(t.leader(routes!(work::start))))
        .routes(t.guarded(t.leader(routes!(claims::heartbeat))))
        .routes(t.guarded(t.leader(routes!(work::complete))))
        .routes(t.guarded(t.leader(routes!(work::complete_batch))))
        .routes(t.guarded(t.leader(routes!(work::fail))))
        .routes(t.guarded(t.leader(routes!(work::cancel))))
        .routes(t.guarded(t.leader(routes!(work::add_array))))
        .routes(t.guarded(t.leader(routes!(work::release))))
        .routes(t.guarded(t.leader(routes!(work::release_batch))))
        .routes(t.guarded(t.leader(routes!(work::cancel_array))))
        .routes(t.guarded(t.leader(routes!(work::redrive))))
        .routes(t.guarded(t.leader(routes!(work::redrive_dead))))
        .routes(t.guarded(t.leader(routes!(tenancy::queues))))
        .routes(t.guarded(t.leader(routes!(tenancy::set_queue, tenancy::remove_queue))))
        .routes(t.guarded(t.leader(routes!(tenancy::nodes))))
        .routes(t.guarded(t.leader(routes!(tenancy::set_capacity, tenancy::remove_capacity))))
        .routes(t.guarded(t.leader(routes!(tenancy::drain, tenancy::undrain))))
        .routes(t.guarded(t.replica(routes!(claims::stops))))
        .routes(t.guarded(t.leader(routes!(sessions::open))))
        .routes(t.guarded(t.leader(routes!(sessions::close))))
        .routes(t.guarded(t.replica(routes!(events::list))))
        .routes(t.guarded(routes!(events::schema)))
        .routes(t.guarded(t.leader(routes!(queue::why))))
        .routes(t.guarded(t.leader(routes!(queue::status))))
        .routes(t.guarded(t.leader(routes!(queue::history))))
        .routes(t.guarded(t.leader(routes!(queue::of_node))))
        .routes(t.guarded(t.leader(routes!(queue::array))))
        .routes(t.guarded(t.leader(routes!(queue::item))))
        .routes(t.guarded(t.leader(routes!(gauntlet::execute))))
        .routes(t.guarded(t.leader(routes!(runs::submit, runs::list))))
        .routes(t.guarded(t.leader(routes!(runs::get, runs::change))))
        .routes(t.guarded(t.leader(routes!(runs::ledger))))
        .routes(t.guarded(t.leader(routes!(tasks::list))))
        .routes(t.guarded(t.leader(routes!(tasks::results))))
        .routes(t.guarded(t.leader(routes!(tasks::retry))))
        .routes(t.guarded(t.leader(routes!(tasks::forget))))
        .routes(t.guarded(t.leader(routes!(runs::cancel))))
        .routes(t.guarded(t.leader(routes!(runs::disown))))
        .routes(t.guarded(t.leader(routes!(runs::owned))))
        .routes(t.guarded(t.leader(routes!(cluster::join))))
        .routes(t.guarded(t.leader(routes!(members::add))))
        .routes(t.guarded(t.leader(routes!(cluster::transfer))))
        .routes(t.guarded(t.leader(routes!(cluster::remove))))
        .routes(t.guarded(routes!(cluster::snapshot)))
        .routes(t.guarded(routes!(backup::take)))
        .merge(data_and_loops(&t))
        .merge(ratings_and_views_of_loops(&t))
        .merge(for_people(&t))
        .merge(files_of_attempts(&t))
        .merge(views_of_runs(&t))
        .merge(between_agents(&t))
        .merge(modes_and_elections(&t))
        .merge(tokens_and_identities(&t))
}

/// Health, and counts and addresses of the cluster.
fn open_to_all(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(routes!(health::index))
        .routes(routes!(health::health))
        .routes(routes!(metrics::metrics))
        .routes(routes!(health::openapi))
        .routes(routes!(status::status))
        .routes(routes!(swim::status))
        .routes(routes!(swim::members))
        .routes(routes!(gauntlet::status))
        .routes(t.replica(routes!(raft::status)))
        .routes(t.replica(routes!(raft::work)))
        .routes(t.replica(routes!(raft::jobs)))
        .routes(t.leader(routes!(queue::populator)))
        .routes(t.leader(routes!(members::list)))
}

/// The leader has the catalog, and each agent its own blobs.
fn data_and_loops(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(routes!(data::upload)))
        .routes(t.guarded(t.confined(routes!(data::output))))
        .routes(t.guarded(t.leader(routes!(data::list))))
        .routes(t.guarded(t.leader(routes!(data::show))))
        .routes(t.guarded(t.leader(routes!(data::name))))
        .routes(t.guarded(routes!(data::content)))
        .routes(t.guarded(routes!(data::sync)))
        .routes(t.guarded(routes!(data::blocks)))
        .routes(t.guarded(routes!(data::block)))
        .routes(t.guarded(t.leader(routes!(data::report))))
        .routes(t.guarded(t.leader(routes!(data::compare))))
        .routes(t.guarded(t.leader(routes!(trainings::start, trainings::list))))
        .routes(t.guarded(t.leader(routes!(trainings::show, trainings::forget))))
        .routes(t.guarded(t.leader(routes!(trainings::order))))
        .routes(t.guarded(t.leader(routes!(trainings::play_match))))
        .routes(t.guarded(t.leader(routes!(optimizations::start, optimizations::list))))
        .routes(t.guarded(t.leader(routes!(optimizations::show, optimizations::forget))))
        .routes(t.guarded(t.leader(routes!(optimizations::order))))
        .routes(t.guarded(t.leader(routes!(optimizations::start_cmaes))))
        .routes(t.guarded(t.leader(routes!(optimizations::of_cmaes))))
}

/// Each replica has the ratings. The other routes are those of the original for Trainings, matches and data.
fn ratings_and_views_of_loops(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(t.replica(routes!(elo::status))))
        .routes(t.guarded(t.replica(routes!(elo::catch_up))))
        .routes(t.guarded(t.replica(routes!(elo::table))))
        .routes(t.guarded(t.replica(routes!(elo::lead))))
        .routes(t.guarded(t.replica(routes!(elo::rows))))
        .routes(t.guarded(t.leader(routes!(elo::upload))))
        .routes(t.guarded(t.leader(routes!(elo::forget))))
        .routes(t.guarded(t.leader(routes!(loop_views::start_training))))
        .routes(t.guarded(t.leader(routes!(loop_views::start_improvement))))
        .routes(t.guarded(t.leader(routes!(loop_views::trainings))))
        .routes(t.guarded(t.leader(routes!(loop_views::improvements))))
        .routes(t.guarded(t.leader(routes!(loop_views::metrics))))
        .routes(t.guarded(t.leader(routes!(loop_views::analytics))))
        .routes(t.guarded(t.leader(routes!(loop_views::sync_status))))
        .routes(t.guarded(t.leader(routes!(loop_views::cluster_manifest))))
        .routes(t.guarded(t.replica(routes!(loop_views::own_manifest))))
        .routes(t.guarded(routes!(loop_views::trigger)))
        .routes(t.guarded(routes!(loop_views::priority)))
        .routes(t.guarded(t.leader(routes!(abtests::create))))
        .routes(t.guarded(t.leader(routes!(abtests::status))))
        .routes(t.guarded(t.leader(routes!(abtests::list))))
        .routes(t.guarded(t.leader(routes!(abtests::cancel))))
}

/// Reports, plots and notifications.
fn for_people(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(t.leader(routes!(reports::path))))
        .routes(t.guarded(t.leader(routes!(reports::report))))
        .routes(t.guarded(t.leader(routes!(reports::plot))))
        .routes(t.guarded(routes!(events::follow)))
        .routes(t.guarded(t.leader(routes!(notify::receivers, notify::send))))
        .routes(t.guarded(t.leader(routes!(notify::quiet))))
        .routes(t.guarded(t.leader(routes!(notify::test))))
}

fn modes_and_elections(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(routes!(modes::own)))
        .routes(t.guarded(t.leader(routes!(modes::show, modes::set))))
        .routes(t.guarded(t.leader(routes!(modes::plan))))
        .routes(t.guarded(routes!(election::challenge)))
        .routes(t.guarded(routes!(election::grant)))
        .routes(t.guarded(routes!(election::lease)))
        .routes(t.guarded(t.leader(routes!(election::reset))))
        .routes(t.guarded(t.leader(routes!(election::force_leader))))
}

fn tokens_and_identities(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(t.leader(routes!(access::tokens, access::create_token))))
        .routes(t.guarded(t.leader(routes!(access::revoke_token))))
        .routes(t.guarded(t.leader(routes!(access::check_token))))
        .routes(t.guarded(t.leader(routes!(access::authority))))
        .routes(t.guarded(t.leader(routes!(access::rotate))))
        .routes(t.guarded(t.leader(routes!(access::admit))))
        .routes(t.guarded(t.leader(routes!(access::revoke))))
        .routes(t.guarded(t.leader(routes!(access::renew))))
        .routes(t.guarded(t.replica(routes!(access::keys_in_force))))
        .routes(t.guarded(t.leader(routes!(pools::list, pools::report))))
        .routes(t.guarded(t.leader(routes!(pools::trust))))
}

/// Gossip, the relay, and commands for one agent.
fn between_agents(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(routes!(gossip::membership)))
        .routes(t.guarded(routes!(gossip::facts)))
        .routes(t.guarded(routes!(gossip::known)))
        .routes(t.guarded(routes!(gossip::refresh)))
        .routes(t.guarded(t.confined(routes!(relay::open))))
        .routes(t.guarded(t.replica(routes!(relay::peers))))
        .routes(t.guarded(t.leader(routes!(relay::status))))
        .routes(t.guarded(t.leader(routes!(relay::enqueue))))
        .routes(t.guarded(routes!(admin::status)))
        .routes(t.guarded(routes!(admin::update)))
        .routes(t.guarded(t.leader(routes!(admin::record))))
}

/// Output and usage: the leader knows the node, and the node has the file.
fn files_of_attempts(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(t.leader(routes!(logs::of_item))))
        .routes(t.guarded(t.leader(routes!(logs::usage))))
        .routes(t.guarded(routes!(logs::here)))
        .routes(t.guarded(routes!(logs::usage_here)))
}

/// Runs as jobs, tournaments and quick evaluations.
fn views_of_runs(t: &RouteTable) -> OpenApiRouter<Doors> {
    OpenApiRouter::new()
        .routes(t.guarded(t.leader(routes!(jobs::list))))
        .routes(t.guarded(t.leader(routes!(jobs::submit))))
        .routes(t.guarded(t.leader(routes!(jobs::get))))
        .routes(t.guarded(t.leader(routes!(jobs::cancel))))
        .routes(t.guarded(t.leader(routes!(tournament::start))))
        .routes(t.guarded(t.leader(routes!(tournament::status))))
        .routes(t.guarded(t.leader(routes!(tournament::ssh_start))))
        .routes(t.guarded(t.leader(routes!(tournament::ssh_status))))
        .routes(t.guarded(t.leader(routes!(tournament::ssh_cancel))))
        .routes(t.guarded(t.leader(routes!(gauntlet::quick_eval))))
}

/// The pages for browsers. Programs have no use for them, so they are not in the OpenAPI document. `routes` are those of
/// programs, which carry the actions out.
pub(crate) fn pages(doors: &Doors, routes: Router) -> Router<Doors> {
    use pages::{actions, of_cluster, of_runs};
    let for_readers = |pages: Router<Doors>| {
        pages
            .route_layer(from_fn_with_state(doors.clone(), pages::show))
            .route_layer(from_fn_with_state(doors.clone(), forward::to_replica))
            .route_layer(from_fn_with_state(doors.clone(), login::demand))
    };
    let views = Router::new()
        .route("/dashboard", get(of_cluster::dashboard))
        .route("/work_queue", get(of_cluster::queues))
        .route("/ui/events", get(of_cluster::events))
        .route("/ui/nodes", get(of_cluster::nodes))
        .route("/ui/ratings", get(of_cluster::ratings))
        .route("/ui/trainings", get(of_cluster::trainings))
        .route("/ui/runs", get(of_runs::list))
        .route("/ui/runs/{run_id}", get(of_runs::run))
        .route("/ui/runs/{run_id}/pairs/{matchup}/{index}", get(of_runs::pair))
        .route("/ui/work/{*name}", get(of_runs::item));
    let report = Router::new().route("/ui/runs/{run_id}/report", get(of_runs::report));
    let act = get(actions::ask).post(actions::carry_out).route_layer(Extension(routes));
    let demand = from_fn_with_state(doors.clone(), auth::demand);
    for_readers(views)
        .merge(for_readers(report).route_layer(map_response(of_runs::as_file)))
        .merge(
            for_readers(Router::new().route("/ui/do/{action}/{name}", act))
                .route_layer(from_fn(actions::from_own_page)),
        )
        .route("/ui/login", get(login::show).post(login::enter))
        .route("/ui/code", get(login::code).route_layer(demand.clone()))
        .route("/ui/claimers", get(pages::claimers).route_layer(demand))
        .route("/ui/assets/{name}", get(pages::asset))
        .layer(map_response(pages::protected))
}
