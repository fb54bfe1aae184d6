//! The model's record of code and environments. Its nodes are no runners, so they have no images.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::data::BlobId;
use ringrift_core::id::{QueueName, Token};
use ringrift_core::provenance::{AttemptReport, FailedOutputs, ProvenanceChange, SnapshotSource};
use ringrift_core::queue::item::Origin;
use ringrift_core::run::RunSpec;

use super::{Answer, INVALID, Model, RunRow, Standing};

pub(super) type Upload = (BlobId, Option<QueueName>, SnapshotSource);

#[derive(Debug, Clone, Default)]
pub(crate) struct Record {
    submitted: u64,
    /// Each with the number of items before it.
    pub(crate) code: Vec<(BlobId, Option<SnapshotSource>, u64)>,
    /// Node, Python and snapshot.
    pub(crate) nodes: BTreeSet<(String, Option<String>, Option<BlobId>)>,
    pub(crate) failed: BTreeMap<String, FailedOutputs>,
    setups: BTreeMap<String, Token>,
}

impl Record {
    pub(super) fn since(submitted: u64) -> Self {
        Self { submitted, ..Self::default() }
    }

    pub(super) fn blobs(&self) -> impl Iterator<Item = BlobId> {
        self.failed
            .values()
            .flat_map(|it| [it.matching, it.named])
            .flatten()
            .chain(self.code.iter().map(|it| it.0))
    }
}

impl RunRow {
    pub(super) fn path_of(&self, Origin { matchup, index, .. }: &Origin) -> String {
        if matches!(self.spec, RunSpec::Job(_)) {
            index.to_string()
        } else {
            format!("{matchup}/{index}")
        }
    }
}

impl Model {
    pub(super) fn change_provenance(&mut self, change: &ProvenanceChange) -> Answer {
        match change {
            ProvenanceChange::Describe { snapshot, queue, source } => {
                if !self.use_all([Some(*snapshot), source.times]) {
                    return INVALID;
                }
                self.uploads.retain(|it| it.0 != *snapshot || it.1 != *queue);
                self.uploads.push((*snapshot, queue.clone(), SnapshotSource::clone(source)));
                Answer::Done
            }
            ProvenanceChange::Report { work_id, node, report } => {
                self.report(work_id.0, node.to_string(), report)
            }
            ProvenanceChange::Image { .. } => Answer::Done,
        }
    }

    fn use_all(&mut self, blobs: [Option<BlobId>; 2]) -> bool {
        let known = self.data.ids(|_| true);
        let mut blobs = blobs.into_iter().flatten();
        blobs.clone().all(|it| known.contains(&it)) && blobs.all(|it| self.data.touch(it, self.now))
    }

    fn report(&mut self, id: u64, node: String, report: &AttemptReport) -> Answer {
        let Some(row) = self.rows.iter().find(|row| row.id == id).cloned() else {
            return Answer::Refused("UnknownWork");
        };
        if row.past.node.as_ref() != Some(&node) {
            return INVALID;
        }
        let Some(origin) = row.origin() else {
            return INVALID;
        };
        let Some(at) = self
            .runs
            .iter()
            .position(|run| run.id == origin.run && run.record.submitted <= row.created)
        else {
            return INVALID;
        };
        let path = self.runs[at].path_of(&origin);
        let record = &mut self.runs[at].record;
        match (report, &row.standing) {
            (AttemptReport::SettingUp, Standing::Held { token, .. }) => {
                record.setups.extend([(node, *token)])
            }
            (AttemptReport::SettingUp, _)
            | (AttemptReport::FailedOutputs(_), Standing::Done { .. }) => {}
            (AttemptReport::Environment(environment, _), _) => {
                record.setups.remove(&node);
                let code = record.code.iter().rfind(|(_, _, items_before)| *items_before < id);
                let snapshot = code.map(|(snapshot, _, _)| *snapshot);
                record.nodes.insert((node, environment.python.clone(), snapshot));
            }
            (AttemptReport::FailedOutputs(files), _) => {
                if !self.use_all([files.matching, files.named]) {
                    return INVALID;
                }
                self.runs[at].record.failed.insert(path, *files);
            }
        }
        Answer::Done
    }

    pub(crate) fn is_setting_up(&self, run: &RunRow) -> bool {
        let waits = |own: &Token| {
            self.rows.iter().any(|it| matches!(it.standing, Standing::Held { token, started: None, .. } if token == *own))
        };
        run.record.setups.values().any(waits)
    }

    pub(super) fn note_code(&mut self, at: usize) {
        if self.format < 11 {
            return;
        }
        let run = &self.runs[at];
        let Some(snapshot) = run.spec.program().workspace.upload else {
            return;
        };
        let is_of_run = |(blob, queue, _): &&Upload| {
            *blob == snapshot && queue.iter().all(|own| own.as_str() == run.queue)
        };
        let mut source = self.uploads.iter().rfind(is_of_run).map(|(_, _, source)| source.clone());
        if let Some(source) = &mut source {
            source.times = source.times.filter(|times| self.data.touch(*times, self.now));
        }
        self.runs[at].record.code.push((snapshot, source, self.rows.len() as u64));
    }

    pub(super) fn retry_with(&mut self, at: usize, only: Option<u32>, upload: BlobId) -> Answer {
        let run = &self.runs[at];
        let Some(old) = run.spec.program().workspace.upload else { return INVALID };
        if old != upload
            && (run.owned || run.outcome.is_none() || !self.data.touch(upload, self.now))
        {
            return INVALID;
        }
        let answer = self.retry(at, only, false);
        let run = &mut self.runs[at];
        if let (RunSpec::Job(job), None, true) = (&mut run.spec, &run.outcome, old != upload) {
            job.task.workspace.upload = Some(upload);
            run.job.input = Some(upload);
            run.record.code.extend(run.record.code.is_empty().then_some((old, None, 0)));
            self.note_code(at);
            self.reached.push("a retry with new code");
        }
        answer
    }

    /// The times of a snapshot are needed as long as it is.
    pub(super) fn with_times(&self, blobs: &BTreeSet<BlobId>) -> BTreeSet<BlobId> {
        let of_runs = self
            .runs
            .iter()
            .flat_map(|it| &it.record.code)
            .filter_map(|it| Some((it.0, it.1.as_ref()?)));
        let all = self.uploads.iter().map(|it| (it.0, &it.2)).chain(of_runs);
        let times =
            BTreeSet::from_iter(all.filter(|it| blobs.contains(&it.0)).filter_map(|it| it.1.times));
        self.data.ids(|it| blobs.contains(&it.id) || times.contains(&it.id))
    }
}
