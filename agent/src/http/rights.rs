//! The routes that each role may use. A guarded route that no list names is for operators.

use ringrift_core::access::{Principal, Role};

/// Views that show one run or item, or no payloads. A token of one queue may use them for its queue.
const VIEWS_IN_QUEUE: &[&str] = &[
    "GET /runs",
    "GET /runs/{run_id}",
    "GET /runs/{run_id}/ledger",
    "GET /runs/{run_id}/path",
    "GET /runs/{run_id}/plot",
    "GET /runs/{run_id}/report",
    "GET /runs/{run_id}/tasks",
    "GET /runs/{run_id}/results",
    "GET /work/{work_id}",
    "GET /work/{work_id}/why",
    "GET /work/{work_id}/logs",
    "GET /work/{work_id}/usage",
    "GET /queues",
    "GET /nodes",
];
/// Views across queues.
const VIEWS: &[&str] = &[
    "GET /events",
    "GET /events/schema",
    "GET /events/stream",
    "GET /notify",
    "GET /elo/table",
    "GET /elo/lead",
    "GET /elo/sync/status",
    "GET /elo/sync/db",
    "POST /elo/sync/trigger",
    "GET /training/status",
    "GET /training/metrics",
    "GET /training/trigger",
    "GET /training/priority",
    "GET /improvement/status",
    "GET /games/analytics",
    "GET /abtest/status",
    "GET /abtest/list",
    "GET /sync/status",
    "GET /data_manifest",
    "GET /cluster_data_manifest",
    "GET /work/status",
    "GET /work/history",
    "GET /work/node/{node_id}",
    "GET /work/arrays/{array_id}",
    "GET /owned_runs",
    "GET /pools",
    "GET /data",
    "GET /data/{digest}",
    "GET /data/{digest}/content",
    "GET /trainings",
    "GET /trainings/{training_id}",
    "GET /optimizations",
    "GET /optimizations/{optimization_id}",
    "GET /cmaes/status",
    "GET /api/jobs",
    "GET /api/jobs/{job_id}",
    "GET /tournament/status",
    "GET /tournament/ssh_status",
    "GET /raft/lock/{name}",
    "GET /relay/peers",
    "GET /relay/status",
    "GET /cluster/mode",
    "GET /cluster/mode/own",
    "GET /cluster/mode/plan",
    "GET /election/grant",
    "GET /ui/code",
];
/// The leader checks the commands of these against the queue of the token.
const SUBMITS_IN_QUEUE: &[&str] = &[
    "POST /runs",
    "PATCH /runs/{run_id}",
    "POST /runs/{run_id}/cancel",
    "POST /runs/{run_id}/retry",
    "POST /runs/{run_id}/forget",
    "POST /gauntlet/execute",
    "POST /work/add",
    "POST /work/add_batch",
    "POST /work/add_array",
    "POST /work/cancel",
    "POST /work/redrive",
];
const SUBMITS: &[&str] = &[
    "POST /runs/{run_id}/disown",
    "POST /notify",
    "POST /data",
    "PUT /data/{digest}/name",
    "POST /data/{digest}/sync",
    "POST /trainings",
    "DELETE /trainings/{training_id}",
    "POST /trainings/{training_id}/orders",
    "POST /trainings/{training_id}/match",
    "POST /optimizations",
    "DELETE /optimizations/{optimization_id}",
    "POST /optimizations/{optimization_id}/orders",
    "POST /cmaes/start",
    "POST /training/start",
    "POST /improvement/start",
    "POST /abtest/create",
    "POST /abtest/cancel",
    "POST /elo/sync/upload",
    "POST /work/cancel_array",
    "POST /work/redrive_dead",
    "POST /gauntlet/quick-eval",
    "POST /tournament/start",
    "POST /tournament/ssh_start",
    "POST /tournament/ssh_cancel",
    "POST /api/jobs/submit",
    "POST /api/jobs/{job_id}/cancel",
];
const SESSIONS: &[&str] = &["POST /sessions", "DELETE /sessions/{id}"];
const LOCKS: &[&str] =
    &["POST /raft/lock/{name}", "GET /raft/lock/{name}", "DELETE /raft/lock/{name}"];
const WORK: &[&str] = &[
    "POST /work/claim",
    "POST /work/start",
    "POST /work/heartbeat",
    "POST /work/complete",
    "POST /work/complete_batch",
    "POST /work/fail",
    "POST /work/release",
    "POST /work/release_batch",
    "GET /nodes/{node_id}/stops",
];
/// A node uses those with `{node_id}` for itself only.
const OF_NODES: &[&str] = &[
    "GET /nodes",
    "PUT /nodes/{node_id}/capacity",
    "DELETE /nodes/{node_id}/capacity",
    "PUT /nodes/{node_id}/drain",
    "DELETE /nodes/{node_id}/drain",
    "GET /cluster/mode/own",
];
/// A runner in a pod offers its logs by a stream, and has its blobs from the voters.
const OF_RUNNERS: &[&str] = &[
    "GET /relay/stream/{node_id}",
    "GET /data/{digest}/content",
    "POST /nodes/{node_id}/outputs",
    "POST /nodes/{node_id}/data/compare",
];
/// Agents with an identity use these too, and tokens do not.
const BETWEEN_AGENTS: &[&str] = &[
    "POST /cluster/join",
    "POST /swim/call",
    "POST /gossip/facts",
    "GET /relay/stream/{node_id}",
    "POST /nodes/{node_id}/incidents",
    "GET /data/{digest}/blocks",
    "GET /data/{digest}/blocks/{number}",
    "POST /nodes/{node_id}/data",
    "POST /nodes/{node_id}/data/compare",
    "GET /ca/keys",
    "POST /ca/renew",
];
/// Nodes use these, as people do.
const DATA_OF_NODES: &[&str] = &["GET /data/{digest}", "POST /data/{digest}/sync"];
/// A stream would outlive the token that opened it.
const OF_SECRET: &[&str] = &["GET /work/stream", "POST /tokens/check"];
const JOINS: &[&str] = &["POST /ca/identities"];

/// Whether a caller may use a route, such as `POST /runs/{run_id}/cancel`.
pub(super) fn allows(caller: &Principal, route: &str) -> bool {
    let lists: &[&[&str]] = match (caller.role, &caller.queue) {
        (Role::Read, Some(_)) => &[VIEWS_IN_QUEUE],
        (Role::Read, None) => &[VIEWS_IN_QUEUE, VIEWS],
        (Role::Submit, Some(_)) => &[VIEWS_IN_QUEUE, SUBMITS_IN_QUEUE, SESSIONS],
        (Role::Submit, None) => {
            &[VIEWS_IN_QUEUE, VIEWS, SUBMITS_IN_QUEUE, SUBMITS, SESSIONS, LOCKS]
        }
        (Role::Work, _) => &[WORK, SESSIONS, LOCKS],
        (Role::Node, _) => &[WORK, SESSIONS, OF_NODES, BETWEEN_AGENTS, DATA_OF_NODES],
        (Role::Runner, _) => &[WORK, SESSIONS, OF_NODES, OF_RUNNERS],
        (Role::Join, _) => &[JOINS],
        (Role::Operate, _) => {
            return caller.holds_secret() || !is_in(&[BETWEEN_AGENTS, OF_SECRET, JOINS], route);
        }
    };
    is_in(lists, route)
}

/// Whether a request changes something and is rare enough for a line in the log.
pub(super) fn is_audited(route: &str) -> bool {
    !route.starts_with("GET ")
        && !route.starts_with("POST /work/add")
        && route != "PUT /pools"
        && route != "POST /nodes/{node_id}/outputs"
        && !is_in(&[SESSIONS, LOCKS, WORK, BETWEEN_AGENTS], route)
}

fn is_in(lists: &[&[&str]], route: &str) -> bool {
    lists.iter().any(|list| list.contains(&route))
}
