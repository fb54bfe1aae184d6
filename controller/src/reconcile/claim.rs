//! Decides which installation handles an object, and with which agents.
//!
//! An installation writes its own name and the id of its agents' cluster into the status before it
//! submits the run. The write names the version of the object that was read. So when two installations
//! want one object, one of them gets a conflict, reads the object again, and leaves it alone. No run is
//! ever given to other agents than those in the status.

use ringrift_client::ClientError;

use super::{Kind, run_id};
use crate::context::{Context, Installation};

/// The installation that handles an object, according to the status.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Claim<'a> {
    /// No installation does yet.
    Free,
    /// This one does.
    Ours(Ours<'a>),
    /// Another one does, of this name.
    Theirs(&'a str),
}

/// A claim of this installation.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Ours<'a> {
    /// The agents' cluster that the run belongs to.
    pub(super) cluster_id: &'a str,
    /// Whether these agents have accepted the run.
    pub(super) submitted: bool,
}

/// Finds the installation that handles an object. A status that was copied from another object does not
/// count.
pub(super) fn claim_of<'a, K: Kind>(object: &'a K, installation: &Installation) -> Claim<'a> {
    let own = run_id::<K>(object.meta());
    let status = object.status().filter(|status| status.run_id.as_ref() == Some(&own));
    let Some(status) = status else { return Claim::Free };
    match (status.summary.controller.as_deref(), status.cluster_id.as_deref()) {
        (Some(controller), _) if controller != installation.name => Claim::Theirs(controller),
        (Some(_), Some(cluster_id)) => {
            Claim::Ours(Ours { cluster_id, submitted: status.start_time.is_some() })
        }
        (Some(_), None) | (None, _) => Claim::Free,
    }
}

/// A claim to be written.
#[derive(Debug)]
pub(super) struct Claimed {
    /// This installation.
    pub(super) controller: String,
    /// The agents' cluster that gets the run next.
    pub(super) cluster_id: String,
    /// Both in a sentence.
    pub(super) message: String,
    /// Why the previous run of this object was lost, if there was one. Its figures are removed.
    pub(super) lost: Option<String>,
}

/// Claims an object for this installation and the agents that reply now.
///
/// # Errors
/// [`ClientError`] when no agent replies.
pub(super) async fn claim(context: &Context, lost: Option<String>) -> Result<Claimed, ClientError> {
    let cluster_id = context.agents.members().await?.cluster_id;
    let message = format!("the run will be submitted to cluster {cluster_id}");
    Ok(Claimed { controller: context.installation.name.clone(), cluster_id, message, lost })
}
