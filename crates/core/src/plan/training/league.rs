//! Gives the shards of a generation their opponents.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::{Planner, Ruling};
use crate::data::DataWord;
use crate::run::JobSpec;
use crate::training::{Generation, Opponent, Order, Stage, TrainingSpec, TrainingStep};

impl Planner<'_> {
    /// In lockstep, the choice of opponents must not depend on which matches were quick.
    pub(super) fn waits_for_scores(&self, spec: &TrainingSpec) -> bool {
        spec.league.as_ref().is_some_and(|it| it.prioritized)
            && matches!(self.training.spec.order, Order::Lockstep(_))
    }

    /// Leads to the opponents of a generation; `None` if it can be played. `meetings` are the open rating matches.
    pub(super) fn matchmaking(
        &self,
        number: u32,
        generation: &Generation,
        meetings: &[(u32, Ruling)],
    ) -> Option<Ruling> {
        let spec =
            Some(self.training.spec_of(Stage::Play, number)).filter(|it| it.league.is_some())?;
        let player = generation.player;
        if !generation.opponents.is_empty() {
            // Its tasks would fail for ever.
            let lacks_one = !self.has_players(generation) && !self.is_lost(player);
            let has_failed = || {
                self.run_of(Stage::Play, number)
                    .is_none_or(|run| !run.ledger.tasks.failed.is_empty())
            };
            return (lacks_one && has_failed())
                .then_some(Ruling::Go(number, TrainingStep::Revise(Stage::Play)));
        }
        if self.waits_for_scores(spec)
            && meetings.iter().any(|(model, it)| *model <= player && !self.has_failed(it))
        {
            return Some(Ruling::Wait(format!(
                "g{number} gets its opponents after the rating of g{player}"
            )));
        }
        let opponents = self.training.draw_opponents(number, |model| self.is_lost(model))?;
        Some(Ruling::Go(number, TrainingStep::Matched(opponents)))
    }

    /// Adds two columns before the others, the last of which is the shard.
    pub(super) fn add_opponents(&self, job: &mut JobSpec, generation: &Generation) -> Option<()> {
        if generation.opponents.is_empty() {
            return Some(());
        }
        let with_opponent = |row: &Vec<String>| {
            let opponent = generation.opponent_of(row.last()?.parse().ok()?)?;
            let word = match opponent {
                Opponent::Model(model) => {
                    DataWord::Input(self.training.digest(*model)?).to_string()
                }
                Opponent::Baseline(name) => name.clone(),
            };
            Some([&[word, opponent.to_string()], row.as_slice()].concat())
        };
        let task = &mut job.task;
        task.each.rows = task.each.rows.iter().map(with_opponent).collect::<Option<_>>()?;
        for column in ["ringrift_opponent_name", "ringrift_opponent"] {
            task.each.names.insert(0, column.into());
            task.env.insert(column.to_ascii_uppercase(), format!("{{{column}}}"));
        }
        Some(())
    }
}
