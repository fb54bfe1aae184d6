//! The callers that service-account tokens stand for: runners, and the people of a namespace.

use std::time::Duration;

use ringrift_core::access::{Principal, Role};
use ringrift_core::queue::pool;
use ringrift_node::requests::Requests;
use ringrift_node::requests::failure::Failure;
use ringrift_trust::pod::{PodToken, PodTokenError};
use ringrift_wire::pool::{EDIT_ACCOUNT, PodKeys, USER_TOKEN_SECONDS_MAX, VIEW_ACCOUNT, audience};
use ringrift_wire::problem::Code;

pub(super) fn caller(requests: &Requests, token: &str) -> Result<Principal, Failure> {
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
        _ => return runner(&token, &of_pools).map_err(refuse),
    };
    let keys = if isolates { serde_json::from_str::<PodKeys>(&keys).ok() } else { None };
    person(&token, role, keys.and_then(|keys| keys.user_audience).as_deref()).map_err(refuse)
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
