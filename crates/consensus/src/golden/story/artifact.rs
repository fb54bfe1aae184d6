//! An evicted attempt that leaves checkpoints and a log, and their loss.

use ringrift_core::command::{Command, FORMAT_12};
use ringrift_core::data::{Alarm, BlobId, DataChange};
use ringrift_core::event::{DamagePlace, Incident};
use ringrift_core::fixtures::job;
use ringrift_core::id::QueueName;
use ringrift_core::limit_usage::LimitUsage;
use ringrift_core::namespace::{NamespaceChange, Sighting};
use ringrift_core::queue::artifact::{Artifact, Checkpoint, LogCopy};
use ringrift_core::queue::pool;
use ringrift_core::run::RunSpec;
use ringrift_core::time::{Moment, Span};

use super::{Story, claimer, item, name};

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
        let node = || name("node-a");
        let tree = BlobId([0xc8; 32]);
        self.act(Command::ChangeData(DataChange::Hold { node: node(), blobs: vec![(tree, 9)] }));
        let checkpoint = Some(Checkpoint { tree, sequence: 8, is_whole: true });
        self.act(Command::Keep { work_id, artifact: Artifact::Checkpoint { token, checkpoint } });
        self.act(Command::Release { work_id, token, delay: Span(0) });
        self.act(Command::ChangeData(DataChange::Lose { node: node(), blobs: vec![tree] }));
        let (work_id, token) = self.claim("evicted");
        self.act(Command::Release { work_id, token, delay: Span(0) });
        for change in [
            DataChange::SetLasting { nodes: [node()].into() },
            DataChange::Isolate(true),
            DataChange::Grant { scope: "namespace:lab".parse().unwrap(), blobs: vec![blob] },
            DataChange::Unpin,
            DataChange::Pin { blobs: vec![blob] },
            DataChange::GiveUp { node: node(), blobs: vec![blob] },
            DataChange::SetAlarm(Alarm {
                lost: 1,
                one_copy: 2,
                exposed: 3,
                is_backup_overdue: true,
            }),
        ] {
            self.act(Command::ChangeData(change));
        }
        self.act(Command::Claim(claimer("evicted")));
    }

    pub(super) fn torn_checkpoint(&mut self) {
        if self.machine.format() < FORMAT_12 {
            return;
        }
        let tree = BlobId([0xc9; 32]);
        let hold = DataChange::Hold { node: name("node-a"), blobs: vec![(tree, 9)] };
        self.act(Command::ChangeData(hold));
        self.add(item("torn"));
        let (work_id, token) = self.claim("torn");
        let checkpoint = Checkpoint { tree, sequence: 7, is_whole: true };
        let artifact = Artifact::CheckpointAfterError { token, checkpoint };
        self.act(Command::Keep { work_id, artifact });
        self.act(Command::Release { work_id, token, delay: Span(0) });
        let (work_id, token) = self.claim("torn");
        self.act(Command::Fail { work_id, token, error: "EOFError".into(), retry: true });
    }

    pub(super) fn damage(&mut self) {
        for place in [DamagePlace::File, DamagePlace::Directory, DamagePlace::Store] {
            let incident = Incident::Damaged { place, blob: BlobId([0xc7; 32]), copies: 2 };
            self.act(Command::RecordIncident { node: name("node-a"), incident });
        }
        let change =
            DataChange::AnnounceBackup { created: Moment(1_700_000_000_000), kept_from: Moment(7) };
        self.act(Command::ChangeData(change));
    }

    pub(super) fn namespaces(&mut self) {
        let blob = BlobId([0xc8; 32]);
        self.act(Command::ChangeData(DataChange::Hold {
            node: name("node-a"),
            blobs: vec![(blob, 5)],
        }));
        self.act(Command::ChangeData(DataChange::Want {
            owner: "lease".parse().unwrap(),
            blobs: vec![blob],
            is_wanted: true,
        }));
        let mut known_uid = None;
        for uid in ["u1", "u2", "u3", "u4"] {
            let found = Sighting {
                uid: uid.to_owned(),
                created: 7,
                read: 8,
                accounts: vec!["account".to_owned()],
            };
            let change = NamespaceChange::Observe {
                known_uid: known_uid.replace(uid.to_owned()),
                found: Some(found),
            };
            self.act(Command::ChangeNamespace { scope: "namespace:old".parse().unwrap(), change });
            self.act(Command::ChangeData(DataChange::Charge {
                queue: "namespace:old".parse().unwrap(),
                blob,
            }));
            let RunSpec::Job(mut job) = job() else { panic!("a Job") };
            job.needs.capabilities.insert(pool::capability("old:gpu"));
            self.act(Command::SubmitRun {
                run: uid.parse().unwrap(),
                queue: QueueName::default(),
                spec: RunSpec::Job(job),
            });
        }
        for (scope, change) in [
            ("namespace:old:u1", NamespaceChange::HandOver),
            ("namespace:old:u2", NamespaceChange::Purge),
        ] {
            self.act(Command::ChangeNamespace { scope: scope.parse().unwrap(), change });
        }
    }

    pub(super) fn near_limits(&mut self) {
        let limits = Vec::from_iter(self.machine.limit_usages());
        for usage in limits {
            let users = vec![("queue default".to_owned(), 7)];
            let usage = LimitUsage { used: 8, most: 10, users, ..usage };
            let incident = Incident::NearLimit(Box::new(usage));
            self.act(Command::RecordIncident { node: name("node-a"), incident });
        }
    }
}
