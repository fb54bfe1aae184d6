//! The git checkout of a node, and the reports of agents about themselves.

use ringrift_spec::data::BlobId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::store::DamagePlace;

/// Reply of `GET /git/status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckoutStatus {
    /// The directory of the checkout.
    pub ringrift_path: String,
    /// The branch that is checked out.
    pub local_branch: String,
    /// Its commit.
    pub local_commit: String,
    /// The commit of its upstream branch.
    pub remote_commit: String,
    /// Number of commits that only the upstream branch has.
    pub commits_behind: u32,
    /// Whether there are any.
    pub has_updates: bool,
    /// Whether tracked files were changed and not committed.
    pub has_local_changes: bool,
}

/// Reply of `POST /git/update`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckoutUpdated {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The commit before the request.
    pub old_commit: String,
    /// The commit now; the same if there was no update.
    pub new_commit: String,
}

/// Body and reply of `POST /nodes/{node_id}/incidents`, from agent to agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum NodeIncident {
    /// The failure detector was broken and runs again.
    SwimRecovered {
        /// How often that has happened since the agent started.
        recoveries: u32,
    },
    /// The agent is about to update its checkout.
    CheckoutUpdateBegan {
        /// The commit now.
        old_commit: String,
        /// The commit afterwards.
        new_commit: String,
    },
    /// A GPU has been below 10 % for a minute.
    GpuIdle {
        /// Its id.
        gpu: String,
    },
    /// Copies did not match their digests.
    DataDamaged {
        /// Their place.
        place: DamagePlace,
        /// The first of them.
        #[schema(value_type = String)]
        digest: BlobId,
        /// Their number.
        copies: u32,
    },
}
