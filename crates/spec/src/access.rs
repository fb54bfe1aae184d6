//! Callers and their roles.

use serde::{Deserialize, Serialize};

use crate::id::{CallerName, QueueName};

/// The name under which events show a person with the cluster's secret. No token has it.
pub const SECRET_HOLDER: &str = "secret";

/// The rights of a caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// It sees runs, items, output and events.
    Read,
    /// It reads, and it submits, changes and cancels work.
    Submit,
    /// It claims items and reports their ends.
    Work,
    /// It uses all routes for people, but not the binary stream or the routes between agents.
    Operate,
    /// It asks for one identity.
    Join,
    /// An agent with an identity: it works, gossips, and reports about its own node.
    Node,
    /// A pod of a pool: it claims the items of that pool, and reports about itself.
    Runner,
    /// It asks for any number of identities, as the machines of one template do.
    JoinMany,
}

impl Role {
    /// Whether the caller is a node, which speaks for itself only.
    #[must_use]
    pub const fn is_node(self) -> bool {
        matches!(self, Self::Node | Self::Runner)
    }
}

/// A caller whose token or identity was checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Principal {
    /// The name of its token or node.
    pub name: CallerName,
    /// Its rights.
    pub role: Role,
    /// The only queue or [namespace](crate::resources::pool::scope) that it may use; `None` for all.
    pub queue: Option<QueueName>,
}

impl Principal {
    /// A person with the cluster's secret.
    #[must_use]
    pub fn secret_holder() -> Option<Self> {
        Some(Self { name: SECRET_HOLDER.parse().ok()?, role: Role::Operate, queue: None })
    }

    /// Whether it is [`Principal::secret_holder`].
    #[must_use]
    pub fn holds_secret(&self) -> bool {
        self.role == Role::Operate && self.name.as_str() == SECRET_HOLDER
    }
}
