//! The model's tokens, identities and gossip keys.

use ringrift_core::access::{AccessChange, AccessToken, Digest, NodeIdentity, Role};
use ringrift_core::event::Event;
use ringrift_core::id::{CallerName, NodeId};
use ringrift_core::time::Moment;

use super::{Answer, INVALID, Model};

const DAY: u64 = 86_400_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct Access {
    pub(crate) tokens: Vec<AccessToken>,
    pub(crate) identities: Vec<(Digest, NodeIdentity)>,
    /// The beginning of each.
    pub(crate) rotations: Vec<u64>,
    pub(crate) pod_keys: String,
}

impl Access {
    fn is_free(&self, name: &str) -> bool {
        let nodes =
            self.identities.iter().filter(|it| !it.1.is_revoked).map(|it| it.1.node.as_str());
        let tokens = self.tokens.iter().map(|it| it.principal.name.as_str());
        nodes.chain(tokens).chain(["secret"]).all(|it| it != name)
    }

    /// Whether it is news; `None` if it is refused.
    fn change(&mut self, change: &AccessChange, now: u64) -> Option<bool> {
        self.tokens.retain(|it| it.expires.is_none_or(|end| end.0 > now));
        self.identities.retain(|it| it.1.expires.0 > now);
        match change.clone() {
            AccessChange::CreateToken { principal, digest, life } => {
                if principal.queue.is_some()
                    && ![Role::Read, Role::Submit].contains(&principal.role)
                {
                    return None;
                }
                if !self.is_free(principal.name.as_str()) {
                    let known =
                        self.tokens.iter().find(|it| it.principal.name == principal.name)?;
                    return (known.digest == digest).then_some(false);
                }
                let expires = life.map(|life| Moment(now + life.0));
                self.tokens.push(AccessToken { principal, digest, expires, used_by: None });
            }
            AccessChange::RevokeToken(name) => {
                self.tokens.remove(self.tokens.iter().position(|it| it.principal.name == name)?);
            }
            AccessChange::Admit { token, node, key } => return self.admit(&token, node, key, now),
            AccessChange::Renew(key) => {
                let known =
                    self.identities.iter_mut().find(|it| it.0 == key && !it.1.is_revoked)?;
                known.1.expires = Moment(now + DAY);
                return Some(false);
            }
            AccessChange::Revoke(node) => {
                let own =
                    self.identities.iter_mut().map(|it| &mut it.1).filter(|it| it.node == node);
                // A node has one valid identity at most.
                if std::mem::replace(&mut own.min_by_key(|it| it.is_revoked)?.is_revoked, true) {
                    return Some(false);
                }
                return self.change(&AccessChange::RotateGossipKey, now);
            }
            AccessChange::RotateGossipKey => {
                let last = self.rotations.last().copied().unwrap_or(0);
                self.rotations.extend((last <= now).then_some(now.max(last + 60_000)));
            }
            AccessChange::TrustPods(keys) if keys == self.pod_keys => return Some(false),
            AccessChange::TrustPods(keys) => self.pod_keys = keys,
        }
        Some(true)
    }

    fn admit(&mut self, name: &CallerName, node: NodeId, key: Digest, now: u64) -> Option<bool> {
        let is_free = self.is_free(node.as_str());
        let token = self.tokens.iter_mut().find(|it| it.principal.name == *name)?;
        let role = token.principal.role;
        if let Some((_, known)) = self.identities.iter().find(|it| it.0 == key) {
            let is_repeat =
                token.used_by == Some(key) || role == Role::JoinMany && known.node == node;
            return (is_repeat && !known.is_revoked).then_some(false);
        }
        if !is_free || token.used_by.is_some() || ![Role::Join, Role::JoinMany].contains(&role) {
            return None;
        }
        token.used_by = (role == Role::Join).then_some(key);
        let identity = NodeIdentity { node, expires: Moment(now + DAY), is_revoked: false };
        self.identities.push((key, identity));
        Some(true)
    }
}

impl Model {
    pub(super) fn change_access(&mut self, change: &AccessChange) -> Answer {
        let Some(is_news) = self.access.change(change, self.now) else { return INVALID };
        if is_news {
            self.tell(Event::AccessChanged(change.clone()));
        }
        Answer::Done
    }
}
