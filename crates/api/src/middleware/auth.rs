//! Decides which callers are let in: other agents of the cluster, and people who send its secret or a token.
//!
//! Open to everyone are health, metrics, the index, the OpenAPI document, and the status views of the
//! cluster, which show counts and addresses. Guarded are all changes, and every view that shows payloads,
//! results or output, since those may hold secrets.
//!
//! A web page on another site must not read the open views either, nor use an agent that runs without a
//! secret. So who sends no secret must call the agent by a name that is its own ([`Hosts`]).

pub(crate) mod kubernetes;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use axum::extract::{FromRequestParts as _, MatchedPath, RawPathParams, Request, State};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_auth::places::Place;
use ringrift_core::access::{Digest, Principal, Role};
use ringrift_core::id::QueueName;
use ringrift_core::queue::pool;
use ringrift_net::peers::REVOKED_FIELD;
use ringrift_node::requests::admission::Share;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{caller, convert};
use ringrift_trust::pin::{Pin, digest_of, fixed_from_hex};
use ringrift_trust::pod;
use ringrift_wire::access::{CheckedToken, TokenCheck};
use ringrift_wire::problem::Code;
use ringrift_wire::routes;
use ringrift_wire::{CALLER_HEADER, TOKEN_HEADER};
use tokio_util::sync::CancellationToken;

use super::shares;
use crate::AppState;

/// The connection that a request came by.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    /// The certificate that the caller has shown.
    pub(crate) certificate: Certificate,
    /// Whether the connection uses TLS.
    pub(crate) is_encrypted: bool,
    /// Cancelled when a secret is withdrawn that the caller may have shown.
    pub(crate) withdrawn: CancellationToken,
    pub(crate) place: Arc<Place>,
    /// Its part of the connections that a namespace may have.
    pub(crate) share: Arc<OnceLock<Share>>,
}

/// The caller of a request, if the check of its host or of a browser's login has found that out.
#[derive(Debug, Clone)]
pub(crate) struct Authenticated(pub(crate) Option<Principal>);

/// The certificate of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Certificate {
    /// People and programs have none.
    None,
    /// That of an agent with the cluster's secret.
    OfSecret,
    /// That of a node with an identity, with the digest of its key.
    OfNode(Digest),
}

/// The names by which this agent may be called.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Hosts {
    names: BTreeSet<String>,
    /// Those of them that a flag allows: their web pages may call too.
    allowed: BTreeSet<String>,
}

impl Hosts {
    /// `own` names of the agent, and others that were `allowed` by a flag.
    pub(crate) fn new(own: &[String], allowed: &[String]) -> Self {
        let allowed: BTreeSet<String> =
            allowed.iter().map(|name| name.to_ascii_lowercase()).collect();
        let own = own.iter().map(|name| name.to_ascii_lowercase());
        Self { names: own.chain(allowed.iter().cloned()).collect(), allowed }
    }

    /// Whether a request that names this host and comes from this web page may pass. Any IP address is
    /// fine: a page can make its own name point to this agent, but no address.
    fn allow(&self, headers: &HeaderMap) -> bool {
        // Of two such headers this agent may read one, and a proxy before it the other.
        let is_single = |name| headers.get_all(name).iter().count() <= 1;
        if !is_single(header::HOST) || !is_single(header::ORIGIN) {
            return false;
        }
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let host = text(header::HOST);
        let from_itself = |origin: &str| {
            let page = origin.split_once("://").map(|(_scheme, authority)| authority);
            page.is_some() && (page == host || page.is_some_and(|page| self.allowed.contains(page)))
        };
        host.is_none_or(|host| self.knows(host)) && text(header::ORIGIN).is_none_or(from_itself)
    }

    fn knows(&self, host: &str) -> bool {
        let Ok(authority) = host.parse::<Authority>() else {
            return false;
        };
        let port = authority.as_str().strip_prefix(authority.host());
        let is_port =
            |text: &str| text.strip_prefix(':').is_some_and(|it| it.parse::<u16>().is_ok());
        if !port.is_some_and(|port| port.is_empty() || is_port(port)) {
            return false;
        }
        let name = authority.host().trim_start_matches('[').trim_end_matches(']');
        name.parse::<IpAddr>().is_ok() || self.names.contains(&name.to_ascii_lowercase())
    }
}

/// Lets a request of a guarded route pass when its caller may use the route, and serves it on behalf of that caller.
pub(crate) async fn demand(
    State(app): State<AppState>,
    path: MatchedPath,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    let (mut parts, body) = request.into_parts();
    let shown = match parts.extensions.remove::<Authenticated>() {
        Some(Authenticated(shown)) => shown,
        None => authenticate(&app, &parts).await?,
    };
    let Some(shown) = shown else {
        return Ok(next.run(Request::from_parts(parts, body)).await);
    };
    let method = if parts.method == Method::HEAD { &Method::GET } else { &parts.method };
    let route = routes::by_template(method.as_str(), path.as_str());
    let caller = named(&app, shown.clone())?;
    if !route.allows(&caller) {
        let name = &caller.name;
        let role = convert::access::role(caller.role);
        let queue =
            caller.queue.map(|queue| format!(" in {}", in_words(&queue))).unwrap_or_default();
        let text = format!(
            "{name} has the role {role}{queue}, which does not allow {method} {}",
            path.as_str()
        );
        return Err(Failure::problem(Code::Forbidden, text));
    }
    let (body, _shares) = shares::take(&app.requests, &caller, &parts, body).await?;
    // Only the first agent writes the line.
    let is_first =
        parts.extensions.get::<Caller>().is_none_or(|it| it.certificate == Certificate::None);
    let audit = (is_first && route.is_audited())
        .then(|| (caller.name.clone(), parts.method.clone(), parts.uri.path().to_owned()));
    parts.extensions.insert(shown);
    let response = caller::on_behalf_of(caller, next.run(Request::from_parts(parts, body))).await;
    if let Some((by, method, path)) = audit {
        tracing::info!(%by, %method, path, status = response.status().as_u16(), "request");
    }
    Ok(response)
}

/// Runs on the agent that carries a request out. It checks the node, the run or the item in the path against the caller.
pub(crate) async fn confine(
    State(app): State<AppState>,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    let Some(caller) = caller::current().filter(|it| it.role.is_node() || it.queue.is_some())
    else {
        return Ok(next.run(request).await);
    };
    let (mut parts, body) = request.into_parts();
    let params = RawPathParams::from_request_parts(&mut parts, &()).await;
    for (name, text) in &params.map_err(|error| Failure::invalid("path", error.body_text()))? {
        match (name, &caller.queue) {
            ("node_id", _) => caller::must_be(text)?,
            ("run_id" | "training_id" | "optimization_id" | "work_id", Some(queue)) => {
                let run = text.split('/').next().and_then(|run| run.parse().ok());
                let is_own = app.requests.view(|machine| match text.parse() {
                    Ok(item) if name == "work_id" => machine.has_item_in(queue, item),
                    Ok(_) | Err(_) => run.is_some_and(|run| machine.has_run_in(queue, &run)),
                });
                if !is_own.await? {
                    let code = if name == "work_id" { Code::WorkUnknown } else { Code::RunUnknown };
                    return Err(Failure::problem(
                        code,
                        format!("{} has no {text}", in_words(queue)),
                    )
                    .at(name));
                }
            }
            _ => {}
        }
    }
    Ok(next.run(Request::from_parts(parts, body)).await)
}

fn in_words(scope: &QueueName) -> String {
    pool::namespace_in(scope)
        .map_or_else(|| format!("the queue {scope}"), |it| format!("the namespace {it}"))
}

/// The header that tells the next agent the caller of a request.
pub(crate) fn caller_header(caller: &Principal) -> (HeaderName, HeaderValue) {
    let text = convert::access::header(caller);
    // Names have letters, digits and a few signs. An empty value would be refused, and never count as an agent.
    let value = HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static(""));
    (HeaderName::from_static(CALLER_HEADER), value)
}

/// Finds out who calls. `None` for an agent with the secret that calls for itself, and in a cluster without a secret. The name
/// of a node is the digest of its key here.
pub(crate) async fn authenticate(
    app: &AppState,
    parts: &Parts,
) -> Result<Option<Principal>, Failure> {
    let authenticator = &app.port.authenticator;
    let connection = parts.extensions.get::<Caller>();
    let caller = match connection.map_or(Certificate::None, |it| it.certificate) {
        Certificate::OfSecret => {
            let passed_on = parts.headers.get(CALLER_HEADER);
            passed_on.map(|value| convert::access::of_header(value.as_bytes())).transpose()?
        }
        // The worker of a node with an identity calls its own agent.
        Certificate::OfNode(key) if authenticator.trust().own_node_key() == Some(key) => None,
        Certificate::OfNode(key) if authenticator.trust().is_revoked(&key) => return Err(revoked()),
        Certificate::OfNode(key) => Some(Principal {
            name: convert::id("key", &hex::encode(key))?,
            role: Role::Node,
            queue: None,
        }),
        Certificate::None if authenticator.lets_in(None) => None,
        Certificate::None
            if tokens(&parts.headers).any(|token| authenticator.lets_in(Some(token))) =>
        {
            Principal::secret_holder()
        }
        Certificate::None => Some(match token_of_pod(&parts.headers) {
            Some(token) => kubernetes::caller(app, token).await?,
            None => holder_of_token(app, &parts.headers).await?,
        }),
    };
    if let Some(connection) = connection {
        if connection.share.get().is_none() {
            let share = app.requests.connection_shares.take(caller.as_ref(), 1)?;
            connection.share.get_or_init(|| share);
        }
        connection.place.keep();
    }
    Ok(caller)
}

/// Gives a node its name, on an agent that has the log.
pub(crate) fn named(app: &AppState, caller: Principal) -> Result<Principal, Failure> {
    if caller.role != Role::Node {
        return Ok(caller);
    }
    let Some(replica) = app.requests.consensus.as_ref() else { return Ok(caller) };
    let key = fixed_from_hex(caller.name.as_str()).ok_or_else(unauthorized)?;
    let identity = replica.read(|machine| machine.access().identities().get(&key).cloned());
    let identity = identity
        .filter(|identity| replica.next_moment() < identity.expires)
        .ok_or_else(unauthorized)?;
    if identity.is_revoked {
        return Err(revoked());
    }
    Ok(Principal { name: convert::id("node_id", identity.node.as_str())?, ..caller })
}

fn token_of_pod(headers: &HeaderMap) -> Option<&str> {
    tokens(headers)
        .filter_map(|token| str::from_utf8(token).ok())
        .find(|token| pod::has_form(token))
}

fn has_form_of_token(text: &[u8]) -> bool {
    str::from_utf8(text).is_ok_and(|text| pod::has_form(text) || Pin::of_token(text).is_some())
}

fn revoked() -> Failure {
    Failure::problem(Code::Unauthorized, "the identity of this node was revoked").at(REVOKED_FIELD)
}

/// A replica that hears its leader knows the tokens itself. Other agents ask the leader, and so does a replica for a token
/// that may just have been made.
async fn holder_of_token(app: &AppState, headers: &HeaderMap) -> Result<Principal, Failure> {
    let trust = app.port.authenticator.trust();
    if trust.own_node_key().is_some() {
        let text =
            "this agent does not hold the cluster's secret, and serves no people; ask a voter";
        return Err(Failure::problem(Code::Unauthorized, text));
    }
    // A new secret ends the tokens of the old one.
    let is_ours = |token: &&[u8]| {
        str::from_utf8(token)
            .ok()
            .and_then(Pin::of_token)
            .is_some_and(|pin| trust.pins().contains(&pin))
    };
    holder_of_digest(app, digest_of(tokens(headers).find(is_ours).ok_or_else(unauthorized)?)).await
}

/// The caller that the token with this digest stands for at this moment.
pub(crate) async fn holder_of_digest(app: &AppState, digest: Digest) -> Result<Principal, Failure> {
    if let Some(replica) = app.requests.consensus.as_ref().filter(|it| it.out_of_touch().is_none())
    {
        let now = replica.next_moment();
        if let Some(known) =
            replica.read(|machine| machine.access().principal(&digest, now).cloned())
        {
            return Ok(known);
        }
    }
    let check = TokenCheck { digest: hex::encode(digest) };
    let checked = app.port.own_client.post::<_, CheckedToken>("/tokens/check", &check).await;
    let unchecked = |error| {
        Failure::problem(Code::Unavailable, format!("cannot check the token: {error}"))
            .retry_after(1)
    };
    let ended = || {
        Failure::problem(
            Code::Unauthorized,
            "the token has expired or was revoked; ask for a new one",
        )
    };
    convert::access::of_header(checked.map_err(unchecked)?.caller.ok_or_else(ended)?.as_bytes())
}

fn unauthorized() -> Failure {
    Failure::problem(Code::Unauthorized, "unauthorized")
}

/// Refuses what a web page of another site sends through somebody's browser.
pub(crate) async fn check_host(
    State(app): State<AppState>,
    request: Request,
    next: Next,
) -> Response {
    if leads_elsewhere(request.uri().path()) {
        let text = "the path must not have backslashes, `.` or `..` between its slashes";
        return Failure::problem(Code::NotFound, text).into_response();
    }
    // Without a secret everybody is let in, and a page can send whatever header it likes.
    let is_open = app.port.authenticator.lets_in(None);
    // A URI may name a host too, and counts more than the header.
    let in_uri = request.uri().authority().is_none_or(|host| app.port.hosts.knows(host.as_str()));
    let is_own = in_uri && app.port.hosts.allow(request.headers());
    // A new machine calls by any name, and the script tells it only what the TLS handshake does.
    if is_own || request.uri().path() == "/join" {
        return next.run(request).await;
    }
    let (mut parts, body) = request.into_parts();
    if !is_open {
        match authenticate(&app, &parts).await {
            Ok(shown) => {
                parts.extensions.insert(Authenticated(shown));
                return next.run(Request::from_parts(parts, body)).await;
            }
            // Runners and laptops call by names of their own, and must learn what is wrong with their tokens.
            Err(failure) if tokens(&parts.headers).any(has_form_of_token) => {
                return failure.into_response();
            }
            Err(_) => {}
        }
    }
    let text = "this agent is not called by that Host, or the request comes from a web page of another \
                site; call it by its address, or start it with --allow-host NAME";
    Failure::problem(Code::ForeignHost, text).into_response()
}

/// Whether the URL of a forwarded request would have another path than this: there `/a/x\..\..` is `/`.
fn leads_elsewhere(path: &str) -> bool {
    let path = path.to_ascii_lowercase().replace("%2e", ".");
    path.contains('\\') || path.split('/').any(|part| part == "." || part == "..")
}

/// The contents of the two headers that may carry the secret.
pub(crate) fn tokens(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    let bearer = headers.get(header::AUTHORIZATION).map(|value| value.as_bytes());
    let bearer = bearer.and_then(|value| {
        let (scheme, rest) = value.split_at_checked("Bearer ".len())?;
        scheme.eq_ignore_ascii_case(b"Bearer ").then_some(rest)
    });
    let own = headers.get(TOKEN_HEADER).map(|value| value.as_bytes());
    [bearer, own].into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(sent: &[(&'static str, &str)]) -> HeaderMap {
        sent.iter()
            .map(|(name, value)| ((*name).parse().unwrap(), value.parse().unwrap()))
            .collect()
    }

    #[test]
    fn either_header_carries_the_secret_and_no_other_form_does() {
        let carries = |name, value| tokens(&headers(&[(name, value)])).any(|it| it == b"s3cret");
        assert!(carries("authorization", "Bearer s3cret"));
        assert!(carries("authorization", "bearer s3cret"));
        assert!(carries("x-ringrift-auth", "s3cret"));
        for (name, value) in [
            ("authorization", "s3cret"),
            ("authorization", "Basic s3cret"),
            ("authorization", "Bearer s3cret2"),
            ("x-ringrift-auth", "s3cre"),
            ("x-ringrift-auth", ""),
        ] {
            assert!(!carries(name, value), "{name}: {value}");
        }
    }

    #[test]
    fn a_path_that_changes_on_its_way_is_found() {
        for path in ["/runs/x\\..\\..\\cluster", "/runs/%2E%2e/raft", "/runs/../raft", "/./raft"] {
            assert!(leads_elsewhere(path), "{path}");
        }
        for path in ["/", "/work/sweep..1%2F13", "/runs/.../tasks"] {
            assert!(!leads_elsewhere(path), "{path}");
        }
    }

    #[test]
    fn pages_of_other_sites_are_refused() {
        let own = ["gpu-7".to_owned(), "localhost".to_owned()];
        let hosts = Hosts::new(&own, &["Queue.Example".to_owned()]);
        let allow = |sent: &[(&'static str, &str)]| hosts.allow(&headers(sent));
        for host in ["127.0.0.1:8770", "10.0.0.7", "[::1]:8770", "GPU-7:8770", "localhost:1"] {
            assert!(allow(&[("host", host)]), "{host}");
            assert!(allow(&[("host", host), ("origin", &format!("http://{host}"))]), "{host}");
            assert!(!allow(&[("host", host), ("origin", "http://page.example")]), "{host}");
            assert!(!allow(&[("host", host), ("origin", "null")]), "{host}");
        }
        assert!(allow(&[]), "a probe that speaks HTTP/1.0");
        assert!(allow(&[("host", "queue.example:8770")]));
        assert!(allow(&[("host", "10.0.0.7:8770"), ("origin", "https://queue.example")]));
        assert!(
            !allow(&[("host", "localhost:8770"), ("origin", "http://localhost")]),
            "another port"
        );
        let twice = [("host", "localhost"), ("host", "page.example")];
        let mut sent = headers(&twice[..1]);
        sent.append("host", twice[1].1.parse().unwrap());
        assert!(!hosts.allow(&sent), "two hosts");
        for host in [
            "page.example:8770",
            "localhost.page.example",
            "127.0.0.1.page.example",
            "[::1].page.example",
            "localhost@page.example",
            "",
        ] {
            assert!(!allow(&[("host", host)]), "{host}");
        }
    }
}
