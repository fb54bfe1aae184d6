//! Health, ratings, and a pair that is played twice.

use ringrift_core::command::{Claim, Command, PairResult, Reply, WorkResult};
use ringrift_core::health::Absence;
use ringrift_core::id::RunId;
use ringrift_core::ratings::{Counted, RatingsChange};
use ringrift_core::run::{
    Ending, GameResult, Limit, Openings, Play, RunSpec, Score, TournamentSpec,
};

use super::{Story, claimer, contestant, game, name, play};

impl Story {
    pub(super) fn reactions(&mut self) {
        self.pair_of("once", false);
        // Its pool gets all players that it may have, so the next tournament finds no room.
        let pool = self.machine.ratings().keys().next().unwrap().clone();
        let row = |at: u32, counted| ([2 * at, 2 * at + 1].map(|it| it.to_string()), counted);
        let rows = (0..999).map(|at| row(at, Counted::Games([0, 0, 1]))).collect();
        self.act(Command::ChangeRatings {
            pool: pool.clone(),
            change: RatingsChange::Import { source: None, rows },
        });
        self.pair_of("twice", true);
        let rows = [Counted::Games([1, 2, 3]), Counted::Pairs([1, 2, 3, 4, 5])]
            .map(|it| row(0, it))
            .into();
        for change in
            [RatingsChange::Forget, RatingsChange::Import { source: Some("file".to_owned()), rows }]
        {
            self.act(Command::ChangeRatings { pool: pool.clone(), change });
        }
        self.act(Command::SetHealth(Some(Absence { voters: 1, lost: 2, nodes: 9 })));
    }

    /// A whole tournament of one pair.
    fn pair_of(&mut self, id: &str, is_copied: bool) {
        let run: RunId = id.parse().unwrap();
        let spec = RunSpec::Tournament(TournamentSpec {
            has_duels: false,
            is_gauntlet: false,
            contestants: ["a", "b"]
                .map(|side| contestant(&format!("{id}-{side}"), Limit::Nodes(32)))
                .into(),
            play: Play {
                runner: vec!["hexzero".to_owned()],
                demand: Default::default(),
                ..play(Openings::Numbered(1_000))
            },
            pairs: 1,
        });
        self.act(Command::SubmitRun { run: run.clone(), queue: Default::default(), spec });
        while self.machine.run(&run).unwrap().ledger.pairs[0].is_empty() {
            self.step(&run);
            self.play_on("node-f", Score::Win);
        }
        if is_copied {
            self.act(Command::CopyPair { run: run.clone(), matchup: 0, index: 0 });
            self.play_on("node-g", Score::Loss);
        }
        self.step(&run);
    }

    /// The node has reported no capacity, so it gets no pair of the other runs.
    fn play_on(&mut self, node: &str, score: Score) {
        let Reply::Claimed(items) =
            self.act(Command::Claim(Claim { node: name(node), ..claimer("pair") }))
        else {
            panic!("no claim")
        };
        let work_id = items[0].id;
        let token = items[0].state.lease().unwrap().token;
        let games =
            [score, Score::Draw].map(|score| GameResult { ending: Ending::Rules, ..game(score) });
        let result = WorkResult { text: "{}".to_owned(), pair: Some(PairResult { games }) };
        self.act(Command::Complete { work_id, token, result, then: Vec::new() });
    }
}
