//! The games that a Training begins with: imported ones, or those of another Training, whose blobs both then share.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::command::{FORMAT_12, Refusal};
use crate::id::QueueName;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::training::{
    ForkPoint, GateMode, Generation, Initial, Model, Played, Training, TrainingSpec,
};

impl Machine {
    pub(super) fn first_generation(
        &self,
        queue: &QueueName,
        spec: &TrainingSpec,
    ) -> Result<Generation, Refusal> {
        let Some(ForkPoint { training, generation, plays_on }) = &spec.fork else {
            let played = spec.imported.as_ref().map(|it| Played {
                positions: it.positions.unwrap_or(0),
                shards: Arc::clone(&it.shards),
                ..Played::default()
            });
            return Ok(Generation { played, ..Generation::default() });
        };
        if *plays_on && spec.gate_mode() == GateMode::None {
            let problem =
                "needs a gate that tests the candidates, or the first one would replace it";
            return Err(invalid("initial.fork.play_on", problem));
        }
        // Another queue may be another tenant's.
        let source =
            self.facts.trainings.get(training).filter(|it| it.queue == *queue).ok_or_else(
                || {
                    invalid(
                        "initial.fork.training",
                        format!("must be a Training of the queue {queue}, and {training} is none"),
                    )
                },
            )?;
        let refuse = |problem| invalid("initial.fork.generation", problem);
        let number = generation.or(source.champion()).unwrap_or(0);
        let forked = source
            .generation(number)
            .ok_or_else(|| refuse(format!("is g{number}, which has not begun")))?;
        let is_kept = |blob| {
            self.facts.catalog.blobs().contains_key(&blob) && self.facts.catalog.is_available(blob)
        };
        let model = match forked.model {
            _ if spec.initial != Initial::Forked && !plays_on => None,
            _ if number == 0 && source.new_network.is_some() && !plays_on => {
                return Err(refuse(format!(
                    "is g0, the old network of {training}; to go on with the new one, give its newest model and state with --model, --state and --play-on"
                )));
            }
            _ if forked.has_diverged() => {
                return Err(refuse(format!("is g{number}, which has diverged")));
            }
            Some(Model { digest, state, .. }) if is_kept(digest) => {
                Some(Model::given(digest, state.filter(|it| is_kept(*it))))
            }
            _ => return Err(refuse(format!("is g{number}, of which {training} has no model"))),
        };
        let played = self.games_up_to(source, generation.unwrap_or(u32::MAX));
        Ok(Generation { played, model, ..Generation::default() })
    }

    /// The positions of a fork's source that are not among its first games.
    pub(super) fn inherited_positions(&self, spec: &TrainingSpec, first: &Generation) -> u64 {
        let Some(fork) = spec.fork.as_ref().filter(|_| self.facts.format >= FORMAT_12) else {
            return 0;
        };
        let last = fork.generation.unwrap_or(u32::MAX);
        let source = self.facts.trainings.get(&fork.training);
        source.map_or(0, |source| source.total_positions(last)).saturating_sub(first.positions())
    }

    /// The newest shards that a Training still has.
    fn games_up_to(&self, source: &Training, last: u32) -> Option<Played> {
        let all = source.games_until(last).flat_map(|(_, generation, played)| {
            generation.shards().map(|(index, shard)| (shard, played.size_of(index as usize)))
        });
        let kept = Vec::from_iter(all.filter(|(shard, _)| self.facts.catalog.is_available(*shard)));
        let newest = kept.rchunks(limits::WINDOW_SHARDS_MAX).next()?;
        Some(Played {
            positions: newest.iter().map(|(_, [_, positions])| u64::from(*positions)).sum(),
            shards: newest.iter().map(|(shard, _)| *shard).collect(),
            sizes: newest.iter().map(|(_, size)| *size).collect(),
            ..Played::default()
        })
    }
}
