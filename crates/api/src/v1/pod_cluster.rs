//! Decides whether a report about a namespace is from the Kubernetes cluster whose pods the agents trust.
//!
//! Agents may serve several Kubernetes clusters, but the pods of only one. In the others, a namespace is missing or has another UID,
//! and their reports would cancel its runs.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringrift_node::requests::failure::Failure;
use ringrift_wire::pool::PodKeys;
use serde_json::Value;

/// Controllers send their keys once a minute, so two that compete change them within this time.
const SETTLING_TIME: Duration = Duration::from_secs(150);

/// On the leader: the monotonic time at which the keys of another Kubernetes cluster last replaced those in force.
#[derive(Debug, Default)]
pub(crate) struct PodCluster(Mutex<Option<Duration>>);

impl PodCluster {
    /// `in_force` is the text of the keys that these replace.
    pub(super) fn note_keys(&self, in_force: &str, keys: &[Value], now: Duration) {
        if is_other(in_force, keys) {
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
        }
    }

    /// Refuses a report from a Kubernetes cluster with these keys, unless it is the one.
    pub(super) fn check(
        &self,
        in_force: &str,
        keys: &[Value],
        now: Duration,
    ) -> Result<(), Failure> {
        if is_other(in_force, keys) {
            return Err(Failure::conflict(
                "the agents trust the pods of another Kubernetes cluster",
            ));
        }
        let changed = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if changed.is_some_and(|changed| now < changed + SETTLING_TIME) {
            return Err(Failure::conflict(
                "the agents have just trusted the pods of another Kubernetes cluster; if this lasts five minutes, two of them have pools",
            ));
        }
        Ok(())
    }
}

/// A rotation keeps an old key beside the new one.
fn is_other(in_force: &str, keys: &[Value]) -> bool {
    let in_force = serde_json::from_str::<PodKeys>(in_force);
    in_force.is_ok_and(|in_force| in_force.keys.iter().all(|key| !keys.contains(key)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_cluster_counts_once_its_keys_have_stayed_in_force() {
        let text = |keys: &[Value]| json!({ "keys": keys }).to_string();
        let old = [json!({ "kid": "old" })];
        let rotated = [json!({ "kid": "next" }), old[0].clone()];
        let new = [json!({ "kid": "new" })];
        let now = Duration::from_secs(1);
        let cluster = PodCluster::default();
        cluster.note_keys("", &old, now);
        cluster.note_keys(&text(&old), &rotated, now);
        assert!(cluster.check("", &new, now).is_ok());
        assert!(cluster.check(&text(&rotated), &old, now).is_ok());
        assert!(cluster.check(&text(&rotated), &new, now).is_err());

        cluster.note_keys(&text(&rotated), &new, now);
        assert!(cluster.check(&text(&new), &new, SETTLING_TIME).is_err());
        assert!(cluster.check(&text(&new), &new, now + SETTLING_TIME).is_ok());
        assert!(cluster.check(&text(&new), &old, now + SETTLING_TIME).is_err());
    }
}
