//! Tokens, and the certificate authority that gives identities to nodes.

use axum::extract::{Path, State};
use axum::{Extension, Json};
use ringrift_core::access::{AccessChange, AccessToken, Principal, Role};
use ringrift_core::command::Command;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_net::gossip::State as MemberState;
use ringrift_node::cluster::keys;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{caller, convert};
use ringrift_trust::identity::{NodePublicKey, digest_of_key};
use ringrift_trust::pin::{digest_of, fixed_from_hex};
use ringrift_wire::access::{
    AuthorityPins, AuthorityStatus, CertificateRequest, CheckedToken, IdentityStatus,
    IssuedCertificate, KeysInForce, MadeToken, NewToken, TokenCheck, Tokens,
};
use ringrift_wire::problem::{Code, Problem};

use crate::AppState;
use crate::middleware::auth;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

async fn change(app: &AppState, change: AccessChange) -> Result<(), Failure> {
    app.requests.commit(Command::ChangeAccess(change)).await.map(drop)
}

/// The valid tokens.
#[utoipa::path(
    get, path = "/tokens", operation_id = "token_list", tag = "access",
    responses((status = 200, body = Tokens), (status = "default", body = Problem))
)]
pub(crate) async fn tokens(State(app): State<AppState>) -> Answer<Tokens> {
    let replica = app.requests.replica()?;
    let now = replica.next_moment();
    let valid: Vec<_> = app.requests.view(|it| it.access().tokens(now).cloned().collect()).await?;
    let status = |token: AccessToken| {
        let expires = token.expires.map(|end| replica.on_wall_clock(end));
        convert::access::token(&AccessToken { expires, ..token })
    };
    Ok(Json(Tokens { tokens: valid.into_iter().map(status).collect() }))
}

/// Makes a token. Only this reply shows it.
#[utoipa::path(
    post, path = "/tokens", operation_id = "token_create", tag = "access",
    request_body = NewToken,
    responses((status = 200, body = MadeToken), (status = "default", body = Problem))
)]
pub(crate) async fn create_token(
    State(app): State<AppState>,
    JsonBody(NewToken { name, role, queue, ttl_seconds, reusable }): JsonBody<NewToken>,
) -> Answer<MadeToken> {
    if app.port.authenticator.lets_in(None) {
        return Err(Failure::conflict(
            "this cluster runs without a secret, so a token would protect nothing",
        ));
    }
    let mut chance = [0; 24];
    getrandom::fill(&mut chance)
        .map_err(|error| Failure::internal(format!("cannot draw a token: {error}")))?;
    let pin = app.port.authenticator.trust().pins().first().copied();
    let token = pin.ok_or_else(|| Failure::internal("this agent has no authority"))?.token(&chance);
    let digest = digest_of(token.as_bytes());
    let name = name.unwrap_or_else(|| format!("{role}-{}", hex::encode(&digest[..4])));
    let queue = queue.map(|queue| convert::id("queue", &queue)).transpose()?;
    let role = match (convert::access::role_of(&role)?, reusable) {
        (role, false) => role,
        (Role::Join, true) => Role::JoinMany,
        (_, true) => return Err(Failure::invalid("reusable", "is for the role join only")),
    };
    let principal = Principal { name: convert::id("name", &name)?, role, queue };
    let life = ttl_seconds.map(|seconds| convert::span("ttl_seconds", seconds)).transpose()?;
    let life = life.or((principal.role == Role::Join).then_some(limits::JOIN_TOKEN_LIFE));
    if let Some(scope) = &principal.queue {
        super::namespaces::confirm(&app, scope).await?;
    }
    let pinned_key = if matches!(principal.role, Role::Join | Role::JoinMany) {
        app.port.authenticator.trust().key_for_curl()
    } else {
        None
    };
    change(&app, AccessChange::CreateToken { principal, digest, life }).await?;
    Ok(Json(MadeToken { name, token, pinned_key }))
}

/// Ends a token, and returns the others.
#[utoipa::path(
    delete, path = "/tokens/{name}", operation_id = "token_revoke", tag = "access",
    params(("name" = String, Path, description = "The token.")),
    responses((status = 200, body = Tokens), (status = "default", body = Problem))
)]
pub(crate) async fn revoke_token(
    State(app): State<AppState>,
    Path(name): Path<String>,
) -> Answer<Tokens> {
    change(&app, AccessChange::RevokeToken(convert::id("name", &name)?)).await?;
    tokens(State(app)).await
}

/// The caller that a token stands for; from agent to agent.
#[utoipa::path(
    post, path = "/tokens/check", operation_id = "token_check", tag = "access",
    request_body = TokenCheck,
    responses((status = 200, body = CheckedToken), (status = "default", body = Problem))
)]
pub(crate) async fn check_token(
    State(app): State<AppState>,
    JsonBody(TokenCheck { digest }): JsonBody<TokenCheck>,
) -> Answer<CheckedToken> {
    let digest = fixed_from_hex(&digest)
        .ok_or_else(|| Failure::invalid("digest", "must be 64 hexadecimal digits"))?;
    let now = app.requests.replica()?.next_moment();
    let caller =
        app.requests.view(|it| it.access().principal(&digest, now).map(convert::access::header));
    Ok(Json(CheckedToken { caller: caller.await? }))
}

/// The certificate authority of the cluster, the identities that it has given, and the gossip key.
#[utoipa::path(
    get, path = "/ca", operation_id = "ca_show", tag = "access",
    responses((status = 200, body = AuthorityStatus), (status = "default", body = Problem))
)]
pub(crate) async fn authority(State(app): State<AppState>) -> Answer<AuthorityStatus> {
    let replica = app.requests.replica()?;
    let now = replica.next_moment();
    let seen = app.requests.view(|machine| {
        let valid =
            machine.access().identities().values().filter(|identity| now < identity.expires);
        (
            valid.cloned().collect::<Vec<_>>(),
            machine.access().generations(now),
            machine.access().is_rotating(now),
        )
    });
    let (valid, generations, rotating) = seen.await?;
    let identities = valid.iter().map(|identity| IdentityStatus {
        node_id: identity.node.to_string(),
        expires_at: convert::unix_seconds(replica.on_wall_clock(identity.expires)),
        revoked: identity.is_revoked,
    });
    let mut identities: Vec<_> = identities.collect();
    identities.sort_by(|one, other| one.node_id.cmp(&other.node_id));
    Ok(Json(AuthorityStatus {
        certificates: app.port.authenticator.trust().authorities_pem(),
        identities,
        gossip_generation: generations.sealing,
        rotating,
    }))
}

/// The public keys of the authority. Trust them only if the way to this agent is authenticated, as a port-forward is.
#[utoipa::path(
    get, path = "/ca/pins", operation_id = "ca_pins", tag = "access",
    responses((status = 200, body = AuthorityPins), (status = "default", body = Problem))
)]
pub(crate) async fn pins(State(app): State<AppState>) -> Answer<AuthorityPins> {
    Ok(Json(AuthorityPins {
        pins: app.port.authenticator.trust().pins().iter().map(ToString::to_string).collect(),
    }))
}

/// Replaces the gossip key. After at most three minutes no agent accepts the old one.
#[utoipa::path(
    post, path = "/ca/rotate", operation_id = "ca_rotate", tag = "access",
    responses((status = 200, body = AuthorityStatus), (status = "default", body = Problem))
)]
pub(crate) async fn rotate(
    State(app): State<AppState>,
    session: SessionSlot,
) -> Answer<AuthorityStatus> {
    app.requests.commit_in(session, Command::ChangeAccess(AccessChange::RotateGossipKey)).await?;
    authority(State(app)).await
}

/// Ends the identity of a node, and replaces the gossip key.
#[utoipa::path(
    delete, path = "/ca/identities/{node_id}", operation_id = "ca_revoke", tag = "access",
    params(("node_id" = String, Path, description = "The node.")),
    responses((status = 200, body = AuthorityStatus), (status = "default", body = Problem))
)]
pub(crate) async fn revoke(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
) -> Answer<AuthorityStatus> {
    change(&app, AccessChange::Revoke(convert::id("node_id", &node_id)?)).await?;
    authority(State(app)).await
}

/// Gives a node its first certificate for a join token; from agent to agent.
#[utoipa::path(
    post, path = "/ca/identities", operation_id = "ca_admit", tag = "access",
    request_body = CertificateRequest,
    responses((status = 200, body = IssuedCertificate), (status = "default", body = Problem))
)]
pub(crate) async fn admit(
    State(app): State<AppState>,
    JsonBody(CertificateRequest { node_id, public_key }): JsonBody<CertificateRequest>,
) -> Answer<IssuedCertificate> {
    let node: NodeId = convert::id("node_id", &node_id)?;
    let key = key_of(&public_key)?;
    let token = caller::current()
        .ok_or_else(|| Failure::problem(Code::Forbidden, "this needs a join token"))?;
    let status = app.requests.replica()?.status();
    let is_member =
        status.voters.iter().chain(&status.learners).any(|member| member.node_id == node);
    let members = app.requests.gossip.members();
    if is_member || members.iter().any(|it| it.node_id == node && it.state != MemberState::Failed) {
        let text = format!(
            "node_id {node} is the name of another agent; start this one with another --node-id"
        );
        return Err(Failure::conflict(text).at("node_id"));
    }
    change(&app, AccessChange::Admit { token: token.name, node, key: digest_of_key(&key) }).await?;
    certify(&app, &key)
}

/// Gives a node a certificate for another day; from agent to agent.
#[utoipa::path(
    post, path = "/ca/renew", operation_id = "ca_renew", tag = "access",
    request_body = CertificateRequest,
    responses((status = 200, body = IssuedCertificate), (status = "default", body = Problem))
)]
pub(crate) async fn renew(
    State(app): State<AppState>,
    JsonBody(CertificateRequest { node_id, public_key }): JsonBody<CertificateRequest>,
) -> Answer<IssuedCertificate> {
    let key = key_of(&public_key)?;
    let digest = digest_of_key(&key);
    let owner =
        app.requests.view(|it| Some(it.access().identities().get(&digest)?.node.to_string()));
    caller::must_be(&owner.await?.unwrap_or(node_id))?;
    change(&app, AccessChange::Renew(digest)).await?;
    certify(&app, &key)
}

fn key_of(text: &str) -> Result<NodePublicKey, Failure> {
    fixed_from_hex(text)
        .ok_or_else(|| Failure::invalid("public_key", "must be 130 hexadecimal digits"))
}

/// If the leader's wall clock is right, the certificate ends no later than the identity in the log.
/// So the log remembers a revoked key for as long as it could be used.
fn certify(app: &AppState, key: &NodePublicKey) -> Answer<IssuedCertificate> {
    let replica = app.requests.replica()?;
    let expires =
        replica.read(|it| Some(it.access().identities().get(&digest_of_key(key))?.expires));
    let expires = expires.ok_or_else(|| Failure::internal("the identity is not in the log"))?;
    // TLS reads the wall clock.
    let expires = replica.on_wall_clock(expires);
    let signed = app
        .port
        .authenticator
        .trust()
        .certify_node(key, std::time::Duration::from_millis(expires.0));
    let (certificate, pin) = signed.map_err(|error| Failure::internal(error.to_string()))?;
    let certificate = hex::encode(certificate);
    let authority = pin.to_string();
    Ok(Json(IssuedCertificate {
        certificate,
        authority,
        expires_at: convert::unix_seconds(expires),
    }))
}

/// The gossip keys and the revoked identities, as this replica has them; from agent to agent.
#[utoipa::path(
    get, path = "/ca/keys", operation_id = "ca_keys", tag = "access",
    responses((status = 200, body = KeysInForce), (status = "default", body = Problem))
)]
pub(crate) async fn keys_in_force(
    State(app): State<AppState>,
    shown: Option<Extension<Principal>>,
) -> Answer<KeysInForce> {
    let replica = app.requests.replica()?;
    if let Some(silence) = replica.out_of_touch() {
        let text = format!(
            "this agent has not heard its cluster for {} s; ask another one",
            silence.as_secs()
        );
        return Err(Failure::problem(Code::Unavailable, text).retry_after(1));
    }
    let keys = keys::in_force(replica, app.port.authenticator.trust());
    // The newest key may be the one that shuts this caller out, since it was revoked a moment ago.
    shown.map(|Extension(shown)| auth::named(&app, shown)).transpose()?;
    Ok(Json(keys))
}
