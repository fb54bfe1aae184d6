//! Records blobs at risk and overdue backups in the log, from which events, metrics and the web UI have them.

use ringrift_cluster::blobs::risk::{self, RiskWatch};
use ringrift_consensus::duty::leads;
use ringrift_consensus::{Consensus, aside};
use ringrift_core::data::{Alarm, DataChange};

use super::archiver::Archiver;
use crate::data::Data;
use crate::leader::{SearchInputs, change_data, facts_version, versioned_facts};

/// Returns when consensus has stopped.
pub(super) async fn watch(consensus: &Consensus, data: &Data, archiver: &Archiver) {
    while leads(consensus).await {
        let mut surveys = Surveys::default();
        while consensus.leadership().borrow().is_leader {
            if let Some(of_blobs) = surveys.look(consensus, data).await {
                let (recorded, is_backup_overdue) = consensus.read(|machine| {
                    (machine.catalog().alarm(), archiver.is_overdue(machine.catalog()))
                });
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

#[derive(Default)]
struct Surveys {
    watch: RiskWatch,
    /// The watch judges by two surveys, so only a third one with the same inputs is needless.
    last_inputs: [Option<SearchInputs>; 2],
    alarm: Option<Alarm>,
}

impl Surveys {
    async fn look(&mut self, consensus: &Consensus, data: &Data) -> Option<Alarm> {
        let inputs = SearchInputs::new(facts_version(consensus, data), consensus, data);
        if self.last_inputs.iter().any(|last| last.as_ref() != Some(&inputs)) {
            let (facts, version) = versioned_facts(consensus, data);
            let inputs = SearchInputs { version, ..inputs };
            let SearchInputs { alive, lasting, version: _ } = inputs.clone();
            let risks = aside(move || risk::survey(&facts, &alive, &lasting)).await.ok()?;
            self.alarm = self.watch.look(risks, inputs.alive.len() <= 1);
            self.last_inputs = [self.last_inputs[1].take(), Some(inputs)];
        }
        self.alarm
    }
}
