//! Tasks that play several pairs. Each pair enters the ledger as if it were played alone, so batches change no verdict.

use ringrift_spec::play::batch::{BatchGame, BatchSummary, GameFault};

use crate::id::{NodeId, WorkId};
use crate::machine::Machine;
use crate::queue::item::Origin;
use crate::run::{Ending, Pair, ScoredGame};

impl Machine {
    /// `None` if the result is not that of the whole batch.
    pub(super) fn credit_batch(
        &mut self,
        work_id: WorkId,
        origin: &Origin,
        node: &NodeId,
        result: &str,
    ) -> Option<()> {
        let BatchSummary { blob, pairs } = BatchSummary::in_result(result)?;
        let at = self.facts.now;
        let run = self.facts.run_mut(&origin.run)?;
        let indexes = Some(run.spec.batch_at(origin.index)).filter(|it| it.len() == pairs.len())?;
        let accepted = run.ledger.pairs.get_mut(usize::from(origin.matchup))?;
        if !accepted.contains_key(&origin.index) {
            for (index, (_, games)) in indexes.clone().zip(&pairs) {
                accepted.insert(
                    index,
                    Pair { work_id, node: node.clone(), at, games: games.map(scored) },
                );
            }
            run.ledger.games.add_pack(
                origin.matchup,
                blob,
                indexes.zip(pairs.iter().map(|(bytes, _)| *bytes)),
            );
            run.version += 1;
        }
        Some(())
    }
}

const fn scored((score, fault, plies, moves_hash): BatchGame) -> ScoredGame {
    let ending = match fault {
        None => Ending::Rules,
        Some(GameFault::IllegalMove) => Ending::IllegalMove,
        Some(GameFault::TimeLoss) => Ending::TimeLoss,
        Some(GameFault::Crash) => Ending::Crash,
        Some(GameFault::Hang) => Ending::Hang,
    };
    ScoredGame { score, ending, plies, moves_hash }
}
