//! Access without the cluster's secret: tokens for people and programs, and identities for nodes.
//!
//! Example: an operator makes a token `anna` that may submit to the queue `vision`, and a join token. A rented machine gives
//! the join token for an identity, which it renews each day. The log holds digests of tokens and keys, and never a secret.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

pub use ringrift_spec::access::{Principal, Role, SECRET_HOLDER};
use serde::{Deserialize, Serialize};

use crate::id::{CallerName, NodeId};
use crate::limits::{IDENTITIES_MAX, IDENTITY_LIFE, POD_KEYS_BYTES_MAX, TOKENS_MAX};
use crate::queue::pool;
use crate::time::{Moment, Span};
/// Each step of a rotation of the gossip key takes this time. Agents ask for the keys more than twice as often.
const ROTATION_STEP: Span = Span::seconds(60);

/// The SHA-256 of a token or of a public key.
pub type Digest = [u8; 32];

/// A token as the log has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessToken {
    /// The caller that it stands for.
    pub principal: Principal,
    /// The digest of its text.
    pub digest: Digest,
    /// Its end; `None` if it lasts until it is withdrawn.
    pub expires: Option<Moment>,
    /// For a single-use join token: the key that got an identity for it.
    pub used_by: Option<Digest>,
}

/// The identity of a node that does not hold the secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    /// The node.
    pub node: NodeId,
    /// The end of its newest certificate.
    pub expires: Moment,
    /// Whether all agents refuse it.
    pub is_revoked: bool,
}

/// A change of the tokens, the identities or the gossip key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessChange {
    /// Makes a token.
    CreateToken {
        /// The caller that it stands for.
        principal: Principal,
        /// The digest of its text.
        digest: Digest,
        /// The time for which it is valid; `None` for ever.
        life: Option<Span>,
    },
    /// Ends a token.
    RevokeToken(CallerName),
    /// Gives a node an identity for a join token, and uses up a single-use one.
    Admit {
        /// The join token.
        token: CallerName,
        /// The node.
        node: NodeId,
        /// The digest of its key.
        key: Digest,
    },
    /// Lets the identity of a key last for another [`IDENTITY_LIFE`].
    Renew(Digest),
    /// Ends the identities of a node, and rotates the gossip key, which that node knows.
    Revoke(NodeId),
    /// Replaces the gossip key.
    RotateGossipKey,
    /// Replaces the public keys with which Kubernetes signs the tokens of pods. They are a JSON Web Key Set.
    TrustPods(String),
}

/// The generations of the gossip key that are in force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyGenerations {
    /// Agents seal with this one.
    pub sealing: u32,
    /// Agents open these.
    pub accepted: RangeInclusive<u32>,
}

/// The tokens, the identities, and the rotations of the gossip key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    tokens: BTreeMap<CallerName, AccessToken>,
    #[serde(with = "pairs")]
    identities: BTreeMap<Digest, NodeIdentity>,
    /// The number of rotations that have ended.
    rotated: u32,
    /// The beginnings of the later ones, which are at least one step apart. So there are four at most.
    rotations: Vec<Moment>,
    /// See [`AccessChange::TrustPods`]; empty before the first. Format 4 added them, so a snapshot has them apart.
    #[serde(skip)]
    pub(crate) pod_keys: String,
}

/// Encodes the identities as a list of pairs, since a digest cannot be a key in JSON.
mod pairs {
    use serde::{Deserialize as _, Deserializer, Serializer};

    use super::{BTreeMap, Digest, NodeIdentity, Vec};

    type Identities = BTreeMap<Digest, NodeIdentity>;

    pub(super) fn serialize<S: Serializer>(map: &Identities, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(map)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Identities, D::Error> {
        Vec::deserialize(from).map(Identities::from_iter)
    }
}

/// The field at fault in a refused change, and its problem.
pub(crate) type Denial = (&'static str, String);

impl Access {
    /// The tokens that are valid at `now`, by name.
    pub fn tokens(&self, now: Moment) -> impl Iterator<Item = &AccessToken> {
        self.tokens.values().filter(move |token| token.expires.is_none_or(|end| now < end))
    }

    /// The caller that the token with this digest stands for at `now`.
    #[must_use]
    pub fn principal(&self, digest: &Digest, now: Moment) -> Option<&Principal> {
        self.tokens(now).find(|token| token.digest == *digest).map(|token| &token.principal)
    }

    /// The identities by the digests of their keys. Some of them may have expired.
    #[must_use]
    pub const fn identities(&self) -> &BTreeMap<Digest, NodeIdentity> {
        &self.identities
    }

    /// The public keys with which Kubernetes signs the tokens of pods; empty if none are known.
    #[must_use]
    pub fn pod_keys(&self) -> &str {
        &self.pod_keys
    }

    /// Agents accept a new key from the beginning of its rotation, seal with it after one step, and refuse the old key after
    /// two. So no agent seals with a key that another one does not know yet.
    #[must_use]
    pub fn generations(&self, now: Moment) -> KeyGenerations {
        let after = |steps: u64| {
            let passed =
                self.rotations.iter().filter(|at| at.after(Span(ROTATION_STEP.0 * steps)) <= now);
            passed.fold(self.rotated, |generation, _| generation.saturating_add(1))
        };
        KeyGenerations { sealing: after(1), accepted: after(2)..=after(0) }
    }

    /// Whether the generations will change after `now` without a further change here.
    #[must_use]
    pub fn is_rotating(&self, now: Moment) -> bool {
        self.rotations.last().is_some_and(|at| now < at.after(Span(ROTATION_STEP.0 * 2)))
    }

    /// Carries out a change. Returns whether it was new, and not a repeat or a renewal.
    pub(crate) fn apply(&mut self, change: &AccessChange, now: Moment) -> Result<bool, Denial> {
        self.tokens.retain(|_, token| token.expires.is_none_or(|end| now < end));
        self.identities.retain(|_, identity| now < identity.expires);
        match change {
            AccessChange::CreateToken { principal, digest, life } => {
                let expires = life.map(|life| now.after(life));
                self.create(AccessToken {
                    principal: principal.clone(),
                    digest: *digest,
                    expires,
                    used_by: None,
                })
            }
            AccessChange::RevokeToken(name) => {
                let unknown = || ("name", format!("is {name}, and no token has that name"));
                self.tokens.remove(name).map(|_| true).ok_or_else(unknown)
            }
            AccessChange::Admit { token, node, key } => self.admit(token, node, key, now),
            AccessChange::Renew(key) => {
                let identity = self.identities.get_mut(key).filter(|identity| !identity.is_revoked);
                let ended =
                    || ("key", "has no identity any more; join again with a new join token".into());
                identity.ok_or_else(ended)?.expires = now.after(IDENTITY_LIFE);
                Ok(false)
            }
            AccessChange::Revoke(node) => self.revoke(node, now),
            AccessChange::RotateGossipKey => {
                self.rotate(now);
                Ok(true)
            }
            AccessChange::TrustPods(keys) if keys.len() > POD_KEYS_BYTES_MAX => {
                Err(("keys", format!("have {} of at most {POD_KEYS_BYTES_MAX} bytes", keys.len())))
            }
            AccessChange::TrustPods(keys) => {
                Ok(core::mem::replace(&mut self.pod_keys, keys.clone()) != *keys)
            }
        }
    }

    /// Sessions, runs and events know a caller by its name alone, so tokens and nodes share no name.
    fn is_taken(&self, name: &str) -> bool {
        name == SECRET_HOLDER
            || pool::of_runner(name).is_some()
            || self.tokens.keys().any(|token| token.as_str() == name)
            || self.identities.values().any(|it| it.node.as_str() == name && !it.is_revoked)
    }

    fn create(&mut self, token: AccessToken) -> Result<bool, Denial> {
        let Principal { name, role, queue } = &token.principal;
        if queue.is_some() && !matches!(role, Role::Read | Role::Submit) {
            return Err(("queue", "is for the roles read and submit only".into()));
        }
        match self.tokens.get(name) {
            Some(known) if known.digest == token.digest => return Ok(false),
            None if !self.is_taken(name.as_str()) => {}
            Some(_) | None => {
                return Err((
                    "name",
                    format!("is {name}, which is taken; choose another, or revoke that token"),
                ));
            }
        }
        if self.tokens.len() >= TOKENS_MAX {
            return Err((
                "name",
                format!("would be one more than {TOKENS_MAX} tokens; revoke some"),
            ));
        }
        self.tokens.insert(name.clone(), token);
        Ok(true)
    }

    fn admit(
        &mut self,
        name: &CallerName,
        node: &NodeId,
        key: &Digest,
        now: Moment,
    ) -> Result<bool, Denial> {
        let is_taken = self.is_taken(node.as_str());
        let token = self.tokens.get_mut(name);
        let token = token.filter(|it| matches!(it.principal.role, Role::Join | Role::JoinMany));
        let token = token.ok_or_else(|| ("token", "is no valid join token".into()))?;
        let is_reusable = token.principal.role == Role::JoinMany;
        match (token.used_by, self.identities.get(key)) {
            // The reply to the first request was lost.
            (Some(used), Some(known)) if used == *key && !known.is_revoked => Ok(false),
            (None, Some(known)) if is_reusable && known.node == *node && !known.is_revoked => {
                Ok(false)
            }
            (Some(_), _) => Err(("token", "was used already; ask for a new join token".into())),
            (None, Some(_)) => {
                Err(("key", "has had an identity; join with an empty data directory".into()))
            }
            (None, None) if is_taken => Err((
                "node_id",
                format!(
                    "is {node}, the name of another node or of a token; choose another, or revoke that one"
                ),
            )),
            (None, None) if self.identities.len() >= IDENTITIES_MAX => Err((
                "node_id",
                format!("would be one more than {IDENTITIES_MAX} identities; try again later"),
            )),
            (None, None) => {
                token.used_by = (!is_reusable).then_some(*key);
                let expires = now.after(IDENTITY_LIFE);
                self.identities
                    .insert(*key, NodeIdentity { node: node.clone(), expires, is_revoked: false });
                Ok(true)
            }
        }
    }

    fn revoke(&mut self, node: &NodeId, now: Moment) -> Result<bool, Denial> {
        let named = self.identities.values_mut().filter(|identity| identity.node == *node);
        let were_revoked: Vec<bool> =
            named.map(|it| core::mem::replace(&mut it.is_revoked, true)).collect();
        if were_revoked.is_empty() {
            let problem = format!(
                "is {node}, which has no identity. If that has expired, rotate the gossip key; if the node holds the secret, change the secret"
            );
            return Err(("node_id", problem));
        }
        let is_new = were_revoked.contains(&false);
        if is_new {
            self.rotate(now);
        }
        Ok(is_new)
    }

    fn rotate(&mut self, now: Moment) {
        self.rotated = *self.generations(now).accepted.start();
        self.rotations.retain(|at| now < at.after(Span(ROTATION_STEP.0 * 2)));
        match self.rotations.last() {
            // No agent has been given the key of that rotation yet.
            Some(last) if now < *last => {}
            last => {
                self.rotations.push(last.map_or(now, |last| last.after(ROTATION_STEP).max(now)))
            }
        }
    }
}

#[cfg(test)]
mod tests;
