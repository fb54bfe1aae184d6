//! The note of an agent about a running attempt, for the next agent on this node.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_spec::program::failure::FailureKind;
use ringrift_wire::warm::TrainingPart;
use serde::{Deserialize, Serialize};

use crate::data::Outputs;
use crate::pins::WatchedFiles;
use crate::process::Interruption;
use crate::usage::TaskAccount;

/// Its supervisor keeps the note and gives it back. A later version may read it, so fields are only added.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Note {
    pub(super) work_id: WorkId,
    pub(super) token: String,
    pub(super) work_type: String,
    /// Whether the item belongs to a run.
    pub(super) is_of_run: bool,
    /// The index of its task, if that is a Job's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) index: Option<u32>,
    /// Its run, if the program may reply with bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) run_of_bytes: Option<String>,
    /// The number of the attempt, from 1.
    pub(super) attempt: u32,
    pub(super) timeout: Duration,
    /// When the attempt began, as time since boot.
    pub(super) begun: Duration,
    /// Its temporary folder; `None` if it runs in a folder of its own.
    pub(super) scratch: Option<PathBuf>,
    /// Whether the program is persistent, so that it must reply.
    #[serde(default)]
    pub(super) is_persistent: bool,
    /// The failures after which the task is tried again.
    #[serde(default)]
    pub(super) retry_on: BTreeSet<FailureKind>,
    #[serde(default)]
    pub(super) interruption: Interruption,
    /// The names of its secrets.
    #[serde(default)]
    pub(super) secrets: BTreeSet<String>,
    /// The files of its contestants, which must not change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) files: Option<WatchedFiles>,
    /// The files that it must write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) outputs: Option<Outputs>,
    /// The names of the cached directories that it needs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) workspaces: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) training: Option<Box<TrainingPart>>,
    /// The run that pays for it, and its reservation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) account: Option<Arc<TaskAccount>>,
    /// The seats that its game runner was told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seats: Option<[Vec<u8>; 2]>,
    /// The same for each pair, if it plays a batch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) batch: Vec<Option<[Vec<u8>; 2]>>,
}

impl Note {
    /// Names its task in all attempts. A retry gives the task of a Job another item.
    pub(super) fn task(&self) -> String {
        let run = self.account.as_ref().and_then(|account| account.run.as_ref());
        match run.zip(self.index) {
            Some((run, index)) => format!("{run}/{index}"),
            None => self.work_id.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_of_earlier_versions_are_read() {
        let text = r#"{"work_id":42,"token":"0.3.1042.7","work_type":"process","is_of_run":true,"attempt":1,
            "timeout":{"secs":600,"nanos":0},"begun":{"secs":9,"nanos":5},"scratch":"/spool/attempts/w42"}"#;
        let note = Note {
            index: None,
            run_of_bytes: None,
            work_id: WorkId(42),
            token: "0.3.1042.7".to_owned(),
            work_type: "process".to_owned(),
            is_of_run: true,
            attempt: 1,
            timeout: Duration::from_secs(600),
            begun: Duration::new(9, 5),
            scratch: Some("/spool/attempts/w42".into()),
            is_persistent: false,
            interruption: Interruption::default(),
            secrets: BTreeSet::new(),
            files: None,
            outputs: None,
            workspaces: Vec::new(),
            training: None,
            account: None,
            seats: None,
            batch: Vec::new(),
            retry_on: BTreeSet::new(),
        };
        assert_eq!(serde_json::from_str::<Note>(text).unwrap(), note);
        assert_eq!(
            serde_json::from_slice::<Note>(&serde_json::to_vec(&note).unwrap()).unwrap(),
            note
        );
        ringrift_support::fuzz::check(&[text], 20_000, |bytes| {
            serde_json::from_slice::<Note>(bytes).is_ok()
        });
    }
}
