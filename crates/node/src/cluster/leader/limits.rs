//! Records an event when the cluster comes near one of its [limits](ringrift_core::limit_usage), and when it reaches one.

use std::time::Duration;

use ringrift_cluster::limit_watch::LimitWatch;
use ringrift_consensus::duty::{leads, record_incident};
use ringrift_consensus::{Consensus, aside};
use ringrift_core::command::FORMAT_12;
use ringrift_core::event::Incident;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;

/// Time between two looks. The last fifth of most limits lasts for days.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// Watches while this agent leads. Returns when consensus has stopped.
pub(super) async fn watch(consensus: &Consensus, node: &NodeId) {
    while leads(consensus).await {
        let mut watch = LimitWatch::default();
        while consensus.leadership().borrow().is_leader {
            let mut usages = consensus.read(|machine| Vec::from_iter(machine.limit_usages()));
            // The event waits for the end of an upgrade, which also raises some limits.
            let has_event = consensus.read(Machine::format) >= FORMAT_12;
            usages.retain(|usage| has_event && watch.is_news(usage));
            for mut usage in usages {
                let facts = consensus.read(Machine::freeze);
                let limit = usage.limit;
                usage.users = aside(move || facts.largest_users(limit)).await.unwrap_or_default();
                tracing::warn!(remedy = limit.words().remedy, "{}", usage.in_words());
                record_incident(consensus, node, Incident::NearLimit(Box::new(usage))).await;
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }
}
