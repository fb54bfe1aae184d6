//! The rules of the routes: who may call them, and what a client or an agent may do with a request.
//!
//! Agents and their clients share them: a request may be sent again, may wait, or finds a place at a full
//! agent. Example: a lost reply to `POST /work/complete` is no problem, since the request may be sent again.

mod rights;
mod table;

pub use rights::Right;
use ringrift_spec::access::Principal;
pub use table::ROUTES;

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
    /// A caller needs one of these.
    pub rights: &'static [Right],
    /// Whether a request may be sent again.
    pub repeat: Repeat,
    /// Whether a request may wait, when its `wait_seconds` says so.
    pub waits: bool,
    /// Whether it keeps or ends something and never waits. Each agent keeps places for such requests, as the
    /// log keeps room for their commands.
    pub settles: bool,
}

impl Route {
    /// Whether a caller may use this route.
    #[must_use]
    pub fn allows(&self, caller: &Principal) -> bool {
        rights::has_any(caller, self.rights)
    }

    /// Whether a request changes something and is rare enough for a line in the log.
    #[must_use]
    pub fn is_audited(&self) -> bool {
        let frequent = [Right::Sessions, Right::Locks, Right::Work, Right::Peer, Right::Runner];
        self.method != "GET"
            && self.repeat != Repeat::WithKeys
            && !["/pools", "/wanted/{owner}"].contains(&self.path)
            && !self.rights.iter().any(|right| frequent.contains(right))
    }
}

const fn route(
    method: &'static str,
    path: &'static str,
    rights: &'static [Right],
    repeat: Repeat,
) -> Route {
    Route { method, path, rights, repeat, waits: false, settles: false }
}

const fn waiting(
    method: &'static str,
    path: &'static str,
    rights: &'static [Right],
    repeat: Repeat,
) -> Route {
    Route { waits: true, ..route(method, path, rights, repeat) }
}

const fn settling(
    method: &'static str,
    path: &'static str,
    rights: &'static [Right],
    repeat: Repeat,
) -> Route {
    Route { settles: true, ..route(method, path, rights, repeat) }
}

/// The route with this method and this path of [`ROUTES`]. One that is missing there is for operators.
#[must_use]
pub fn by_template(method: &str, template: &str) -> Route {
    let known = ROUTES.iter().find(|route| route.path == template && route.method == method);
    known.copied().unwrap_or_else(|| unlisted(method))
}

fn unlisted(method: &str) -> Route {
    match method {
        "GET" | "HEAD" => route("GET", "", &[Right::Operate], Repeat::Harmless),
        _ => route("", "", &[Right::Operate], Repeat::Never),
    }
}

/// The rules of a route, by its path as a client writes it or as [`ROUTES`] does. A request that only reads
/// may be sent again; any other that is not in the table may not.
#[must_use]
pub fn rules(method: &str, path: &str) -> Route {
    let path = path.split('?').next().unwrap_or(path);
    let known = ROUTES.iter().find(|route| route.method == method && is_at(route.path, path));
    known.copied().unwrap_or_else(|| unlisted(method))
}

fn is_at(template: &str, path: &str) -> bool {
    let mut parts = template.split('/');
    let mut own = path.split('/');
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
    ["run_id", "job_id", "training_id", "optimization_id"].iter().any(|id| body[id].is_string())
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
            ("GET", "/work/claim", Repeat::Never),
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
