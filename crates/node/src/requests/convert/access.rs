//! Tokens and callers between the wire and the core.

use ringrift_core::access::{AccessChange, AccessToken, Principal, Role};
use ringrift_wire::access::{TokenRole, TokenStatus};
use serde_json::{Value, json};

use crate::requests::failure::Failure;

pub fn role(role: Role) -> TokenRole {
    match role {
        Role::Read => TokenRole::Read,
        Role::Submit => TokenRole::Submit,
        Role::Work => TokenRole::Work,
        Role::Operate => TokenRole::Operate,
        Role::Join | Role::JoinMany => TokenRole::Join,
        Role::Node => TokenRole::Unknown("node".to_owned()),
        Role::Runner => TokenRole::Unknown("runner".to_owned()),
    }
}

pub fn role_of(word: &TokenRole) -> Result<Role, Failure> {
    match word {
        TokenRole::Read => Ok(Role::Read),
        TokenRole::Submit => Ok(Role::Submit),
        TokenRole::Work => Ok(Role::Work),
        TokenRole::Operate => Ok(Role::Operate),
        TokenRole::Join => Ok(Role::Join),
        TokenRole::Unknown(word) => Err(Failure::invalid(
            "role",
            format!("is {word:?}, not read, submit, work, operate or join"),
        )),
    }
}

pub fn token(token: &AccessToken) -> TokenStatus {
    let Principal { name, role: rights, queue } = &token.principal;
    TokenStatus {
        name: name.to_string(),
        role: role(*rights),
        queue: queue.as_ref().map(ToString::to_string),
        expires_at: token.expires.map(super::unix_seconds),
        used: token.used_by.is_some(),
        reusable: *rights == Role::JoinMany,
    }
}

/// A caller as agents pass it on to each other.
pub fn header(caller: &Principal) -> String {
    serde_json::to_string(caller).unwrap_or_default()
}

/// Reads what [`header`] wrote.
pub fn of_header(text: &[u8]) -> Result<Principal, Failure> {
    let refuse = |error| {
        Failure::internal(format!("cannot read the caller that another agent names: {error}"))
    };
    serde_json::from_slice(text).map_err(refuse)
}

/// The data of the event of a change. It shows no digest.
pub(super) fn event(change: &AccessChange) -> Value {
    let (action, name) = match change {
        AccessChange::CreateToken { principal, .. } => {
            ("token_created", Some(principal.name.as_str()))
        }
        AccessChange::RevokeToken(name) => ("token_revoked", Some(name.as_str())),
        AccessChange::Admit { node, .. } => ("node_admitted", Some(node.as_str())),
        AccessChange::Renew(_) => ("node_renewed", None),
        AccessChange::Revoke(node) => ("node_revoked", Some(node.as_str())),
        AccessChange::RotateGossipKey => ("gossip_key_rotated", None),
        AccessChange::TrustPods(_) => ("pod_keys_set", None),
    };
    json!({ "action": action, "name": name })
}
