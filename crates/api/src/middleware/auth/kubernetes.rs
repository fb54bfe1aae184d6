//! The callers that service-account tokens stand for: runners, and the people of a namespace.

use std::time::Duration;

use ringrift_core::access::{Principal, Role};
use ringrift_core::namespace::TokenOrigin;
use ringrift_core::queue::pool;
use ringrift_node::requests::Requests;
use ringrift_node::requests::failure::Failure;
use ringrift_trust::pod::{PodToken, PodTokenError};
use ringrift_wire::namespace::NamespaceUid;
use ringrift_wire::pool::{EDIT_ACCOUNT, PodKeys, USER_TOKEN_SECONDS_MAX, VIEW_ACCOUNT, audience};
use ringrift_wire::problem::Code;

use crate::AppState;

/// A caller waits this long for the controller, which comes once a second. Clients wait five seconds.
pub(crate) const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const CONFIRMATION_POLL: Duration = Duration::from_millis(50);

pub(super) async fn caller(app: &AppState, token: &str) -> Result<Principal, Failure> {
    let (token, caller) = check(&app.requests, token)?;
    confirm_namespace(app, &token).await?;
    Ok(caller)
}

/// A token has only the name of its namespace, which an earlier or a later one may have too.
async fn confirm_namespace(app: &AppState, token: &PodToken) -> Result<(), Failure> {
    let PodToken { namespace, account_uid, issued, .. } = token;
    let scope = pool::scope(namespace)
        .ok_or_else(|| Failure::problem(Code::Unauthorized, PodTokenError::Content.to_string()))?;
    let replica = app.requests.replica()?;
    // This replica must have applied the confirmation itself, since it serves blobs by its own copy.
    let origin =
        || replica.read(|machine| machine.namespaces().origin_of(&scope, account_uid, *issued));
    if origin() == TokenOrigin::Unconfirmed {
        let confirmed = async {
            let path = format!("/namespaces/{namespace}/accounts/{account_uid}");
            if let Err(error) = app.port.own_client.post::<_, NamespaceUid>(&path, &()).await {
                tracing::debug!(%error, "cannot ask for the confirmation of a service account");
            }
            while origin() == TokenOrigin::Unconfirmed {
                tokio::time::sleep(CONFIRMATION_POLL).await;
            }
        };
        let _is_confirmed = tokio::time::timeout(CONFIRMATION_TIMEOUT, confirmed).await;
    }
    match origin() {
        TokenOrigin::Current => Ok(()),
        TokenOrigin::Deleted => {
            let text =
                format!("the token is of an earlier namespace {namespace}, which was deleted");
            Err(Failure::problem(Code::Unauthorized, text))
        }
        TokenOrigin::Unconfirmed => {
            let text = format!(
                "the controller has yet to confirm a new service account of the namespace {namespace}; check that it runs, and that the namespace exists"
            );
            Err(Failure::problem(Code::Unavailable, text).retry_after(1))
        }
    }
}

fn check(requests: &Requests, token: &str) -> Result<(PodToken, Principal), Failure> {
    let refuse = |text: String| Failure::problem(Code::Unauthorized, text);
    let replica = requests.consensus.as_ref();
    let replica = replica.ok_or_else(|| {
        refuse("this agent has no log, and serves no pods; ask a voter".to_owned())
    })?;
    let (keys, of_pools, isolates) = replica.read(|machine| {
        (
            machine.access().pod_keys().to_owned(),
            audience(machine.cluster_id(), ""),
            machine.catalog().isolates(),
        )
    });
    // Kubernetes dates its tokens by the wall clock, and replicated time may be days behind that.
    let now = Duration::from_millis(requests.clock.wall().0);
    let token = PodToken::check(token, &keys, now).map_err(|error| refuse(error.to_string()))?;
    // A viewer could bind its token to a pod, so these accounts are never runners.
    let role = match token.account.as_deref() {
        Some(EDIT_ACCOUNT) => Role::Submit,
        Some(VIEW_ACCOUNT) => Role::Read,
        _ => return runner(&token, &of_pools).map(|runner| (token, runner)).map_err(refuse),
    };
    let keys = if isolates { serde_json::from_str::<PodKeys>(&keys).ok() } else { None };
    let person = person(&token, role, keys.and_then(|keys| keys.user_audience).as_deref());
    Ok((token, person.map_err(refuse)?))
}

/// The token names the namespace and the pod, and its audience the pool.
fn runner(
    PodToken { namespace, pod, audience, .. }: &PodToken,
    ours: &str,
) -> Result<Principal, String> {
    let pod = pod.as_ref().ok_or_else(|| PodTokenError::Content.to_string())?;
    let node = audience
        .strip_prefix(ours)
        .and_then(|name| pool::runner(&format!("{namespace}:{name}"), pod));
    let name = node.and_then(|it| it.as_str().parse().ok());
    let name = name.ok_or_else(|| {
        format!("the audience of the token is {audience:?}, not {ours} and a pool")
    })?;
    Ok(Principal { name, role: Role::Runner, queue: None })
}

fn person(
    PodToken { namespace, account, life, audience, .. }: &PodToken,
    role: Role,
    ours: Option<&str>,
) -> Result<Principal, String> {
    let ours = ours.ok_or("self-service is off, or begins when all voters have been upgraded")?;
    if audience != ours || life.as_secs() > USER_TOKEN_SECONDS_MAX {
        return Err(format!(
            "the token must have the audience {ours}, and last at most {USER_TOKEN_SECONDS_MAX} s"
        ));
    }
    let principal = || {
        let name = format!("{}:{namespace}", account.as_ref()?).parse().ok()?;
        Some(Principal { name, role, queue: Some(pool::scope(namespace)?) })
    };
    principal().ok_or_else(|| PodTokenError::Content.to_string())
}
