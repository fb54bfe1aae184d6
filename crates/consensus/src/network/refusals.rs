//! Refused greetings, which repeat many times a second, and the second cluster that they may reveal.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Shortest time between two log lines of one kind.
const LOG_PAUSE: Duration = Duration::from_secs(60);
/// A second cluster is reported for this time after the last contact. The calls end when the
/// member is replaced, but the split does not.
const REPORTED_FOR: Duration = Duration::from_secs(3_600);
/// Precedes the cluster of the called agent in its refusal. All versions write it.
pub(crate) const BEFORE_OWN_CLUSTER: &str = ", this agent to ";

/// Times are from the monotonic clock.
#[derive(Default)]
pub(crate) struct Refusals {
    logged_at: Mutex<Option<Duration>>,
    other_cluster: Mutex<Option<(String, Duration)>>,
}

impl Refusals {
    /// Whether a refusal is to be logged now.
    pub(crate) fn take_log_turn(&self, now: Duration) -> bool {
        let mut logged_at = self.logged_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = logged_at.is_none_or(|at| now.saturating_sub(at) >= LOG_PAUSE);
        if is_due {
            *logged_at = Some(now);
        }
        is_due
    }

    /// `evidence` continues a sentence about that cluster.
    pub(crate) fn note_other_cluster(&self, cluster_id: &str, evidence: &str, now: Duration) {
        let warning = format!(
            "another cluster with the same secret, {cluster_id}, {evidence}. Stop the agents of the \
             unwanted cluster, and start them with empty data directories and --join"
        );
        let mut known = self.other_cluster.lock().unwrap_or_else(PoisonError::into_inner);
        if known.as_ref().is_none_or(|(_, at)| now.saturating_sub(*at) >= LOG_PAUSE) {
            tracing::error!(warning, "there are two clusters");
        }
        *known = Some((warning, now));
    }

    pub(crate) fn other_cluster(&self, now: Duration) -> Option<String> {
        let known = self.other_cluster.lock().unwrap_or_else(PoisonError::into_inner);
        let (warning, at) = known.as_ref()?;
        let age = now.saturating_sub(*at);
        (age < REPORTED_FOR)
            .then(|| format!("{warning} (last seen {} min ago)", age.as_secs() / 60))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_logged_once_a_minute_and_a_second_cluster_is_shown_for_an_hour() {
        let refusals = Refusals::default();
        let at = Duration::from_secs;
        let turns = [0, 59, 60, 61].map(|second| refusals.take_log_turn(at(second)));
        assert_eq!(turns, [true, false, true, false]);
        refusals.note_other_cluster("old", "calls", at(0));
        assert!(refusals.other_cluster(at(3_599)).unwrap().ends_with("59 min ago)"));
        assert_eq!(refusals.other_cluster(at(3_600)), None);
    }
}
