//! Records blobs at risk and overdue backups in the log, from which events, metrics and the web UI have them.

use ringrift_cluster::blobs::risk::{self, RiskWatch};
use ringrift_consensus::duty::leads;
use ringrift_consensus::{Consensus, aside};
use ringrift_core::data::{Alarm, DataChange};
use ringrift_core::machine::Machine;

use super::archiver::Archiver;
use super::copies::lasting_nodes;
use crate::data::Data;
use crate::leader::change_data;

/// Returns when consensus has stopped.
pub(super) async fn watch(consensus: &Consensus, data: &Data, archiver: &Archiver) {
    while leads(consensus).await {
        let mut watch = RiskWatch::default();
        while consensus.leadership().borrow().is_leader {
            let facts = consensus.read(Machine::freeze);
            let alive = data.alive();
            let lasting = lasting_nodes(consensus);
            let recorded = facts.catalog().alarm();
            let is_alone = alive.len() <= 1;
            let is_backup_overdue = archiver.is_overdue(facts.catalog());
            let risks = aside(move || risk::survey(&facts, &alive, &lasting)).await.ok();
            if let Some(risks) = risks
                && let Some(of_blobs) = watch.look(risks, is_alone)
            {
                let alarm = Alarm { is_backup_overdue, ..of_blobs };
                if alarm != recorded
                    && let Err(error) =
                        change_data(consensus, vec![DataChange::SetAlarm(alarm)]).await
                {
                    tracing::debug!(%error, "cannot record the data at risk");
                }
            }
            tokio::time::sleep(risk::LOOK_PERIOD).await;
        }
    }
}
