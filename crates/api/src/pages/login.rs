//! Logins of browsers: a code that lets a browser in once, and the cookie that it then has.
//!
//! `ringrift ui` asks an agent for a code and opens `/ui/login#code=…`. The page posts the code. The agent takes each code once,
//! and gives the browser a cookie for twelve hours. Code and cookie are texts with their end, their caller and a signature,
//! such as `login.1766282602.7b22….3f2a…`. The key comes from the cluster's secret, so every agent accepts them, no agent keeps
//! a list of logins, and a login ends with the secret that has let it in.
//!
//! The cookie opens the pages with their actions, and nothing else. All other routes ask for the secret or a token.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use axum::Extension;
use axum::extract::{FromRequest as _, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse as _, Response};
use ringrift_core::access::{Digest, Principal};
use ringrift_node::requests::caller;
use ringrift_node::requests::failure::Failure;
use ringrift_trust::pin::{Pin, digest_of, fixed_from_hex};
use ringrift_web::Page;
use ringrift_web::pages::login;
use ringrift_wire::TOKEN_HEADER;
use ringrift_wire::problem::Code;
use ringrift_wire::routes;

use crate::AppState;
use crate::middleware::auth::{self, Caller};
use crate::middleware::body::{FormBody, UrlQuery};
use crate::middleware::forward::LOGIN_HEADER;
use crate::pages;
use crate::v1::reports;

/// The first page.
const DASHBOARD: &str = "/dashboard";
/// Seconds that a code may be used: enough to start a browser.
const CODE_SECONDS: u64 = 60;
/// Seconds that a login lasts: a day's work.
const LOGIN_SECONDS: u64 = 12 * 60 * 60;
/// Used codes that are remembered, each for its minute. People need few.
const USED_CODES_MAX: usize = 1_024;
/// Forms that are read at the same time. Strangers can send them slowly, so a further one replaces the oldest.
pub(crate) const LOGINS_MAX: usize = 16;
/// Digits of the cluster in the name of its cookie.
const CLUSTER_DIGITS: usize = 8;

/// Codes that were used here, each with its end in Unix seconds.
#[derive(Debug, Default)]
pub(crate) struct UsedCodes(Mutex<BTreeMap<String, u64>>);

impl UsedCodes {
    /// Uses a code that is valid until `end`. Returns whether this was its first time.
    fn take(&self, code: &str, end: u64, now: u64) -> bool {
        let mut used = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        used.retain(|_, end| *end > now);
        used.len() < USED_CODES_MAX && used.insert(code.to_owned(), end).is_none()
    }
}

/// The person behind a browser, and the digest of the token that has let it in. Last is the pin of that token or secret: while
/// the secret is changed, the new one signs the cookies of those who show the old one too.
#[derive(serde::Serialize, serde::Deserialize)]
struct Reader(Principal, Option<Digest>, Option<String>);

impl Reader {
    fn new(app: &AppState, caller: Option<Principal>, headers: &HeaderMap) -> Option<Self> {
        let caller = caller
            .or_else(Principal::secret_holder)
            .filter(|it| routes::by_template("GET", "/ui/code").allows(it))?;
        let (digest, pin) = if caller.holds_secret() {
            (
                None,
                auth::tokens(headers)
                    .find_map(|it| app.port.authenticator.trust().pin_of_secret(it)),
            )
        } else if let Some(token) = auth::tokens(headers).next() {
            (Some(digest_of(token)), str::from_utf8(token).ok().and_then(Pin::of_token))
        } else {
            (headers.get(LOGIN_HEADER).and_then(|it| fixed_from_hex(it.to_str().ok()?)), None)
        };
        Some(Self(caller, digest, pin.map(|it| it.to_string())))
    }

    fn is_in_force(&self, app: &AppState) -> bool {
        let authenticator = &app.port.authenticator;
        let pin = self.2.as_deref().and_then(Pin::parse);
        authenticator.lets_in(None)
            || pin.is_some_and(|pin| authenticator.trust().pins().contains(&pin))
    }

    /// A login ends with its token. For a page, the agent's own copy decides, since pages must outlive the leader. An agent
    /// without a copy passes the digest on, and the next one looks for that.
    async fn is_valid(&self, app: &AppState, method: &Method) -> bool {
        let Self(caller, digest, _) = self;
        match (digest, &app.requests.consensus) {
            _ if caller.holds_secret() => true,
            (Some(digest), _) if method == Method::POST => {
                auth::holder_of_digest(app, *digest).await.is_ok_and(|it| it == *caller)
            }
            (_, None) => true,
            (_, Some(replica)) => {
                let now = replica.next_moment();
                let is_own = |token: &Digest| digest.is_none_or(|own| own == *token);
                replica.read(|machine| {
                    machine
                        .access()
                        .tokens(now)
                        .any(|token| token.principal == *caller && is_own(&token.digest))
                })
            }
        }
    }
}

/// The fields of the form.
#[derive(serde::Deserialize)]
struct Filled {
    /// The secret, a token or a code.
    secret: String,
    /// The page that is opened next.
    #[serde(default)]
    next: String,
}

#[derive(serde::Deserialize)]
pub(crate) struct CodeQuery {
    /// Whether the path follows the external URL of the pages, if there is one.
    #[serde(default)]
    external: bool,
}

/// The path that logs a browser in once, with the rights of the caller.
pub(crate) async fn code(
    State(app): State<AppState>,
    UrlQuery(CodeQuery { external }): UrlQuery<CodeQuery>,
    headers: HeaderMap,
) -> Result<String, Failure> {
    let mut chance = [0; 16];
    getrandom::fill(&mut chance)
        .map_err(|error| Failure::internal(format!("cannot draw a code: {error}")))?;
    let caller = Reader::new(&app, caller::current(), &headers)
        .ok_or_else(|| Failure::internal("the caller has no name"))?;
    let text = text_of("code", now(&app).saturating_add(CODE_SECONDS), &caller);
    let root = app.port.pages_url.as_deref().filter(|_| external).unwrap_or_default();
    Ok(format!("{root}/ui/login#code={}", signed(&app, &format!("{text}.{}", hex::encode(chance)))))
}

/// The page with the form.
pub(crate) async fn show(State(app): State<AppState>) -> Response {
    html(&app, &login::page(DASHBOARD, None))
}

/// Logs a browser in that posts the secret, a token or a code.
pub(crate) async fn enter(
    State(app): State<AppState>,
    Extension(connection): Extension<Caller>,
    request: Request,
) -> Result<Response, Failure> {
    let place = app.port.logins.enter().await;
    let entered = place.hold(async { Ok(let_in(app, &connection, request).await) }).await;
    entered.map_err(|_replaced| {
        Failure::problem(Code::Unavailable, "too many people log in at this moment; try again")
            .retry_after(1)
    })?
}

async fn let_in(app: AppState, connection: &Caller, request: Request) -> Result<Response, Failure> {
    // A reverse proxy may end the browser's TLS, or begin its own.
    let is_encrypted = match request.headers().get(header::ORIGIN) {
        Some(origin) => origin.as_bytes().starts_with(b"https://"),
        None => connection.is_encrypted,
    };
    let FormBody(Filled { secret, next }) = FormBody::from_request(request, &()).await?;
    let secret = secret.trim();
    let mut shown = Request::new(()).into_parts().0;
    shown.headers.extend(
        HeaderValue::from_str(secret)
            .map(|value| (header::HeaderName::from_static(TOKEN_HEADER), value)),
    );
    let reader = match opened(&app, "code", secret) {
        Some((end, reader)) => app.port.used_codes.take(secret, end, now(&app)).then_some(reader),
        None => by_token(&app, &shown).await,
    };
    let problem = if secret.starts_with("code.") {
        "This link was used already, or is older than a minute. “ringrift ui” makes a new one."
    } else {
        "That is neither the secret of this cluster, nor a token that may see all queues."
    };
    Ok(match reader {
        Some(reader) => welcome(&app, is_encrypted, &reader, &next),
        None => form(&app, &next, Some(problem)),
    })
}

async fn by_token(app: &AppState, parts: &Parts) -> Option<Reader> {
    Reader::new(app, auth::authenticate(app, parts).await.ok()?, &parts.headers)
}

/// Lets a request for a page pass if it has a login or a token, and names its reader.
pub(crate) async fn demand(State(app): State<AppState>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let by_cookie = cookies(&parts.headers, &cookie_names(&app))
        .find_map(|cookie| opened(&app, "login", cookie));
    let reader = match by_cookie {
        Some((_, reader)) => Some(reader),
        None => by_token(&app, &parts).await,
    };
    let is_valid = match &reader {
        Some(reader) => reader.is_valid(&app, &parts.method).await,
        None => false,
    };
    let valid_reader = if is_valid { reader } else { None };
    let Some(Reader(reader, digest, _)) = valid_reader else {
        return match parts.uri.path() {
            DASHBOARD => {
                html(&app, &pages::of_cluster::for_stranger(&app, pages::made(&app)).await)
            }
            _ => form(&app, parts.uri.path_and_query().map_or("", |target| target.as_str()), None),
        };
    };
    if let Some(connection) = parts.extensions.get::<Caller>() {
        connection.place.keep();
    }
    parts.extensions.insert(reader);
    if let Some(digest) = digest.and_then(|digest| HeaderValue::try_from(hex::encode(digest)).ok())
    {
        parts.headers.insert(LOGIN_HEADER, digest);
    }
    next.run(Request::from_parts(parts, body)).await
}

fn html(app: &AppState, page: &Page) -> Response {
    page.html(pages::made(app)).map(Html).map_err(reports::unwritten).into_response()
}

/// The page with the form, for a caller that may not see what it asked for.
fn form(app: &AppState, next: &str, problem: Option<&str>) -> Response {
    let asks = [(header::WWW_AUTHENTICATE, "Bearer")];
    (StatusCode::UNAUTHORIZED, asks, html(app, &login::page(next, problem))).into_response()
}

/// Gives a browser its cookie, and leads it to the page that it asked for.
fn welcome(app: &AppState, is_encrypted: bool, reader: &Reader, next: &str) -> Response {
    let value = signed(app, &text_of("login", now(app).saturating_add(LOGIN_SECONDS), reader));
    let [plain, encrypted] = cookie_names(app);
    let (name, secure) = if is_encrypted { (encrypted, "; Secure") } else { (plain, "") };
    // People open pages by links from a chat. With `Strict` the browser would send no cookie there. `Lax` gives other sites no
    // more power: they cannot read the pages, and an action needs a form of our own.
    let cookie =
        format!("{name}={value}; HttpOnly; SameSite=Lax; Path=/; Max-Age={LOGIN_SECONDS}{secure}");
    let is_page = (next.starts_with("/ui/") || next == "/work_queue")
        && !next.contains("..")
        && next.bytes().all(|it| it.is_ascii_graphic());
    let headers = [
        (header::SET_COOKIE, cookie.as_str()),
        (header::LOCATION, if is_page { next } else { DASHBOARD }),
    ];
    (StatusCode::SEE_OTHER, headers).into_response()
}

fn text_of(kind: &str, end: u64, reader: &Reader) -> String {
    format!("{kind}.{end}.{}", hex::encode(serde_json::to_vec(reader).unwrap_or_default()))
}

fn now(app: &AppState) -> u64 {
    app.requests.clock.wall().0 / 1_000
}

/// The text with its signature behind it.
fn signed(app: &AppState, text: &str) -> String {
    format!("{text}.{}", app.port.authenticator.trust().sign(text))
}

/// The end of a signed text of this kind in Unix seconds, and its caller. `None` if it is over, if its secret is withdrawn, or if this
/// cluster has not signed it.
fn opened(app: &AppState, kind: &str, signed: &str) -> Option<(u64, Reader)> {
    let (text, _) = signed
        .rsplit_once('.')
        .filter(|(text, signature)| app.port.authenticator.trust().has_signed(text, signature))?;
    let mut parts = text.strip_prefix(kind)?.strip_prefix('.')?.split('.');
    let end = parts.next()?.parse().ok().filter(|end| *end > now(app))?;
    let reader: Reader = serde_json::from_slice(&hex::decode(parts.next()?).ok()?).ok()?;
    reader.is_in_force(app).then_some((end, reader))
}

/// The name of the cookie over plain HTTP, and over TLS. A browser lets no plain page replace the second one, so each
/// has its own. Cookies ignore ports, so each cluster on a machine has its own names too.
fn cookie_names(app: &AppState) -> [String; 2] {
    let cluster: String =
        app.port.authenticator.trust().sign("cookie").chars().take(CLUSTER_DIGITS).collect();
    [format!("ringrift-{cluster}"), format!("__Host-ringrift-{cluster}")]
}

/// The contents of the cookies with these names.
fn cookies<'a>(headers: &'a HeaderMap, names: &'a [String; 2]) -> impl Iterator<Item = &'a str> {
    let sent = headers.get_all(header::COOKIE).into_iter().filter_map(|value| value.to_str().ok());
    let pairs =
        sent.flat_map(|line| line.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.filter(|(name, _)| names.iter().any(|one| one == name)).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_used_once_and_the_list_stays_short() {
        let used = UsedCodes::default();
        assert!(used.take("a", 160, 100));
        assert!(!used.take("a", 160, 159));
        for number in 1..USED_CODES_MAX {
            assert!(used.take(&number.to_string(), 160, 100));
        }
        assert!(!used.take("b", 200, 159), "the list is full");
        assert!(used.take("b", 220, 160), "the others are over");
    }

    #[test]
    fn our_cookies_are_found_among_others() {
        let mut headers = HeaderMap::new();
        headers.insert(header::COOKIE, "theme=dark; ringrift=login.1.a; x".parse().unwrap());
        headers.append(header::COOKIE, "__Host-ringrift=login.2.b".parse().unwrap());
        headers.append(header::COOKIE, "ringrift2=login.3.c".parse().unwrap());
        let names = ["ringrift", "__Host-ringrift"].map(str::to_owned);
        assert_eq!(cookies(&headers, &names).collect::<Vec<_>>(), ["login.1.a", "login.2.b"]);
    }
}
