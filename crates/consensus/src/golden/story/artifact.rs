//! An evicted attempt that leaves a checkpoint and a log.

use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::queue::artifact::{Artifact, Checkpoint, LogCopy};
use ringrift_core::time::Span;

use super::{Story, item, name};

impl Story {
    pub(super) fn artifacts(&mut self) {
        let blob = BlobId([0xc7; 32]);
        self.act(Command::ChangeData(DataChange::Hold {
            node: name("node-a"),
            blobs: vec![(blob, 9)],
        }));
        self.add(item("evicted"));
        let (work_id, token) = self.claim("evicted");
        self.act(Command::Start { work_id, token });
        let checkpoint = Some(Checkpoint { tree: blob, sequence: 7, is_whole: true });
        let log = LogCopy { attempt: 1, log: blob, switches: Some(blob) };
        for artifact in [Artifact::Checkpoint { token, checkpoint }, Artifact::Log(log)] {
            self.act(Command::Keep { work_id, artifact });
        }
        self.act(Command::Release { work_id, token, delay: Span(0) });
    }
}
