//! A run whose trial has pinned a file.

use ringrift_core::command::{Command, WorkResult};
use ringrift_core::data::BlobId;
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::run::book::StoredBook;
use ringrift_core::run::{Contestant, Limit, Openings, Play, RunSpec, TournamentSpec};

use super::{Story, contestant, play};

impl Story {
    pub(super) fn pins(&mut self) {
        let run: RunId = "pinned".parse().unwrap();
        let book =
            StoredBook { blob: *self.machine.catalog().blobs().keys().next().unwrap(), count: 9 };
        let engine = |name| Contestant {
            argv: vec!["./dev".to_owned()],
            ..contestant(name, Limit::Nodes(32))
        };
        let spec = RunSpec::Tournament(TournamentSpec {
            has_duels: false,
            is_gauntlet: true,
            contestants: ["a", "b"].map(engine).into(),
            play: Play {
                priority: 100,
                bench: Some([("a".to_owned(), 7)].into()),
                unpinned: vec!["learnt.bin".to_owned()],
                ..play(Openings::Stored(book))
            },
            pairs: 1,
        });
        self.act(Command::SubmitRun { run: run.clone(), queue: QueueName::default(), spec });
        self.step(&run);
        let (work_id, token) = self.claim("pair");
        let text = format!(
            r#"{{"bench":{{"a":7,"b":8}},"pinned_files":[{{"name":"./dev","digest":"{}","architecture":"x86_64"}}]}}"#,
            BlobId([7; 32])
        );
        self.act(Command::Complete {
            work_id,
            token,
            result: WorkResult { text, pair: None },
            then: Vec::new(),
        });
        assert!(self.machine.pins_of(&run).is_some());
        self.act(Command::ReduceCpus { run, cpu_milli: 1 });
    }
}
