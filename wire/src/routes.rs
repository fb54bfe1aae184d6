//! The rules for routes that change something, and for those that may wait.
//!
//! Agents and their clients share them: a request may be sent again, may wait, or finds a place at a full
//! agent. Example: a lost reply to `POST /work/complete` is no problem, since the request may be sent again.
//! A route that is missing here only reads and never waits. A test of the agent compares this table with its
//! routes.

/// Whether a request whose reply got lost may be sent again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeat {
    /// Carrying it out twice is as good as once.
    Harmless,
    /// It may be when each item has an idempotency key, or in a session.
    WithKeys,
    /// It may be when its body names the run. Without a name, each request begins another run.
    WithRunId,
    /// It may be in a session, which clients open for it.
    InSession,
    /// It may be in a session, which the caller keeps: an ordinary client opens none for it.
    InOwnSession,
    /// It may not.
    Never,
}

impl Repeat {
    /// Whether this request may be sent again as it is.
    #[must_use]
    pub fn allows(self, is_in_session: bool, body: &[u8]) -> bool {
        match self {
            Self::Harmless => true,
            Self::WithKeys => is_in_session || has_keys(body),
            Self::WithRunId => names_run(body),
            Self::InSession | Self::InOwnSession => is_in_session,
            Self::Never => false,
        }
    }
}

/// The rules of one route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Route {
    /// The HTTP method.
    pub method: &'static str,
    /// The path, with parameters as `{name}`.
    pub path: &'static str,
    /// Whether a request may be sent again.
    pub repeat: Repeat,
    /// Whether a request may wait, when its `wait_seconds` says so.
    pub waits: bool,
    /// Whether it keeps or ends something and never waits. Each agent keeps places for such requests, as the
    /// log keeps room for their commands.
    pub settles: bool,
}

const fn route(method: &'static str, path: &'static str, repeat: Repeat) -> Route {
    Route { method, path, repeat, waits: false, settles: false }
}

const fn waiting(method: &'static str, path: &'static str, repeat: Repeat) -> Route {
    Route { waits: true, ..route(method, path, repeat) }
}

const fn settling(method: &'static str, path: &'static str, repeat: Repeat) -> Route {
    Route { settles: true, ..route(method, path, repeat) }
}

/// All routes that change something, and those that may wait.
pub const ROUTES: &[Route] = &[
    waiting("GET", "/events", Repeat::Harmless),
    waiting("GET", "/nodes/{node_id}/stops", Repeat::Harmless),
    waiting("GET", "/runs/{run_id}", Repeat::Harmless),
    // The same owner gets the same token again.
    waiting("POST", "/raft/lock/{name}", Repeat::Harmless),
    settling("DELETE", "/raft/lock/{name}", Repeat::Never),
    route("POST", "/work/add", Repeat::WithKeys),
    route("POST", "/work/add_batch", Repeat::WithKeys),
    route("POST", "/work/add_array", Repeat::WithKeys),
    waiting("POST", "/work/claim", Repeat::InOwnSession),
    // The token of the claim tells a repeat.
    settling("POST", "/work/start", Repeat::Harmless),
    settling("POST", "/work/heartbeat", Repeat::Harmless),
    settling("POST", "/work/complete", Repeat::Harmless),
    settling("POST", "/work/complete_batch", Repeat::Harmless),
    settling("POST", "/work/fail", Repeat::InSession),
    settling("POST", "/work/release", Repeat::InSession),
    settling("POST", "/work/release_batch", Repeat::Harmless),
    settling("POST", "/work/cancel", Repeat::Harmless),
    settling("POST", "/work/cancel_array", Repeat::Harmless),
    route("POST", "/work/redrive", Repeat::InSession),
    route("POST", "/work/redrive_dead", Repeat::Never),
    route("PUT", "/queues/{name}", Repeat::Harmless),
    route("DELETE", "/queues/{name}", Repeat::Harmless),
    route("PUT", "/nodes/{node_id}/capacity", Repeat::Harmless),
    route("DELETE", "/nodes/{node_id}/capacity", Repeat::Harmless),
    route("PUT", "/nodes/{node_id}/drain", Repeat::Harmless),
    route("DELETE", "/nodes/{node_id}/drain", Repeat::Harmless),
    // A session that no client knows of ends by itself.
    route("POST", "/sessions", Repeat::Harmless),
    settling("DELETE", "/sessions/{id}", Repeat::Harmless),
    route("POST", "/runs", Repeat::Harmless),
    settling("POST", "/runs/{run_id}/cancel", Repeat::Harmless),
    settling("POST", "/runs/{run_id}/disown", Repeat::Harmless),
    route("PATCH", "/runs/{run_id}", Repeat::InSession),
    route("POST", "/runs/{run_id}/retry", Repeat::InSession),
    route("POST", "/runs/{run_id}/forget", Repeat::InSession),
    route("POST", "/trainings", Repeat::Harmless),
    route("DELETE", "/trainings/{training_id}", Repeat::InSession),
    route("POST", "/trainings/{training_id}/orders", Repeat::InSession),
    route("POST", "/trainings/{training_id}/match", Repeat::Harmless),
    route("POST", "/optimizations", Repeat::Harmless),
    route("DELETE", "/optimizations/{optimization_id}", Repeat::InSession),
    route("POST", "/optimizations/{optimization_id}/orders", Repeat::InSession),
    route("POST", "/cmaes/start", Repeat::Harmless),
    route("POST", "/training/start", Repeat::Harmless),
    route("POST", "/improvement/start", Repeat::Harmless),
    route("POST", "/abtest/create", Repeat::Harmless),
    settling("POST", "/abtest/cancel", Repeat::Harmless),
    route("POST", "/elo/sync/trigger", Repeat::Harmless),
    route("POST", "/elo/sync/upload", Repeat::Harmless),
    route("DELETE", "/elo/pools/{pool}", Repeat::Harmless),
    route("POST", "/notify", Repeat::InSession),
    route("PUT", "/notify/quiet", Repeat::Harmless),
    route("POST", "/webhook/test", Repeat::Never),
    route("POST", "/nodes/{node_id}/outputs", Repeat::Harmless),
    route("POST", "/data", Repeat::Harmless),
    route("PUT", "/data/{digest}/name", Repeat::Harmless),
    route("POST", "/data/{digest}/sync", Repeat::Harmless),
    settling("POST", "/nodes/{node_id}/data", Repeat::Harmless),
    route("POST", "/nodes/{node_id}/data/compare", Repeat::Harmless),
    route("POST", "/gauntlet/execute", Repeat::Harmless),
    waiting("POST", "/gauntlet/quick-eval", Repeat::WithRunId),
    route("POST", "/tournament/start", Repeat::WithRunId),
    route("POST", "/tournament/ssh_start", Repeat::Never),
    settling("POST", "/tournament/ssh_cancel", Repeat::Harmless),
    route("POST", "/api/jobs/submit", Repeat::WithRunId),
    settling("POST", "/api/jobs/{job_id}/cancel", Repeat::Harmless),
    // A busy agent must still show that it is alive.
    settling("POST", "/swim/call", Repeat::Never),
    route("POST", "/gossip/facts", Repeat::Never),
    route("POST", "/gossip", Repeat::Harmless),
    route("POST", "/gossip/anti-entropy", Repeat::Harmless),
    route("POST", "/relay/enqueue", Repeat::Never),
    route("POST", "/git/update", Repeat::Never),
    route("POST", "/nodes/{node_id}/incidents", Repeat::InSession),
    route("POST", "/cluster/join", Repeat::Harmless),
    route("POST", "/cluster/members", Repeat::Harmless),
    route("DELETE", "/cluster/members/{node_id}", Repeat::Never),
    route("POST", "/cluster/transfer", Repeat::Harmless),
    route("POST", "/cluster/snapshot", Repeat::Harmless),
    route("POST", "/tokens", Repeat::Never),
    route("DELETE", "/tokens/{name}", Repeat::Never),
    route("POST", "/tokens/check", Repeat::Harmless),
    route("POST", "/ca/identities", Repeat::Harmless),
    route("DELETE", "/ca/identities/{node_id}", Repeat::Harmless),
    route("POST", "/ca/renew", Repeat::Harmless),
    route("POST", "/ca/rotate", Repeat::Harmless),
    route("PUT", "/pools", Repeat::Harmless),
    route("PUT", "/pools/keys", Repeat::Harmless),
    route("PUT", "/cluster/mode", Repeat::Harmless),
    route("POST", "/election", Repeat::Harmless),
    route("POST", "/election/lease", Repeat::Harmless),
    route("POST", "/election/reset", Repeat::Never),
    route("POST", "/election/force_leader", Repeat::Harmless),
];

/// The rules of a route, by its path as a client writes it or as [`ROUTES`] does. A request that only reads
/// may be sent again; any other that is not in the table may not.
#[must_use]
pub fn rules(method: &str, path: &str) -> Route {
    let path = path.split('?').next().unwrap_or(path);
    let known = ROUTES.iter().find(|route| route.method == method && is_at(route.path, path));
    known.copied().unwrap_or_else(|| match method {
        "GET" | "HEAD" => route("GET", "", Repeat::Harmless),
        _ => route("", "", Repeat::Never),
    })
}

fn is_at(template: &str, path: &str) -> bool {
    let (mut parts, mut own) = (template.split('/'), path.split('/'));
    loop {
        match (parts.next(), own.next()) {
            (None, None) => return true,
            (Some(part), Some(word)) if part.starts_with('{') || part == word => {}
            _ => return false,
        }
    }
}

/// Whether the body is an item, an array or a batch of items, with a key each.
fn has_keys(body: &[u8]) -> bool {
    let Ok(body) = serde_json::from_slice::<serde_json::Value>(body) else { return false };
    let is_keyed = |item: &serde_json::Value| item["key"].is_string();
    match body["items"].as_array() {
        Some(items) => items.iter().all(is_keyed),
        None => is_keyed(&body) || is_keyed(&body["item"]),
    }
}

/// Whether the body has the id of a run.
fn names_run(body: &[u8]) -> bool {
    let Ok(body) = serde_json::from_slice::<serde_json::Value>(body) else { return false };
    body["run_id"].is_string() || body["job_id"].is_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_without_a_name_is_not_submitted_again() {
        let allows = |body: &str| Repeat::WithRunId.allows(true, body.as_bytes());
        assert!(allows(r#"{"job_id":"a"}"#) && allows(r#"{"run_id":"a"}"#));
        for body in ["", "{", "{}", r#"{"job_id":null}"#] {
            assert!(!allows(body), "{body:?} would begin another run");
        }
    }

    #[test]
    fn only_items_with_keys_are_sent_again_without_a_session() {
        let allows = |body: &str| Repeat::WithKeys.allows(false, body.as_bytes());
        for body in [
            r#"{"key":"a"}"#,
            r#"{"items":[{"key":"a"},{"key":"b"}]}"#,
            r#"{"item":{"key":"a"},"count":3}"#,
        ] {
            assert!(allows(body), "{body}");
        }
        for body in ["", "{", "{}", r#"{"key":null}"#, r#"{"items":[{"key":"a"},{}]}"#] {
            assert!(!allows(body), "{body:?} must not be sent again");
            assert!(Repeat::WithKeys.allows(true, body.as_bytes()));
        }
    }

    #[test]
    fn a_route_is_found_by_its_path_and_by_its_template() {
        for path in ["/raft/lock/deploy", "/raft/lock/{name}", "/raft/lock/deploy?x=1"] {
            assert!(rules("POST", path).waits, "{path}");
            assert_eq!(rules("DELETE", path).repeat, Repeat::Never, "{path}");
        }
        for (method, path, repeat) in [
            ("GET", "/work/claim", Repeat::Harmless),
            ("POST", "/work/claim", Repeat::InOwnSession),
            ("POST", "/runs/a/cancel", Repeat::Harmless),
            ("POST", "/runs/a", Repeat::Never),
            ("POST", "/what/comes/later", Repeat::Never),
            ("DELETE", "/cluster/members/a", Repeat::Never),
        ] {
            assert_eq!(rules(method, path).repeat, repeat, "{method} {path}");
        }
    }
}
