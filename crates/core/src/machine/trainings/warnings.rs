//! Signs that a Training does not do what its owner expects, although it goes on.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use ringrift_stats::Score;

use super::repairs::STRAGGLER_FACTOR;
use crate::limit_usage::NEAR_PERCENT;
use crate::limits;
use crate::machine::Machine;
use crate::queue::pool;
use crate::run::Run;
use crate::run::tasks::in_one_line;
use crate::time::{Moment, Span};
use crate::training::{Finding, Stage, Training, for_training};

/// So many equal pairs are hardly chance between models of a similar strength.
const EQUAL_PAIRS_MIN: usize = 10;
/// The archive usually has a generation within seconds.
const ARCHIVE_DELAY_MAX: Span = Span::seconds(300);

impl Machine {
    /// One sentence for each such sign.
    #[must_use]
    pub fn training_warnings(&self, training: &Training, now: Moment) -> Vec<String> {
        let active = self.runs_of(training).filter(|run| run.ended.is_none());
        let own = [
            impassable_gate(training),
            self.unused_gpus(training),
            interrupted_streams(training),
            missing_positions(training),
            missing_metrics(training),
            divergence(training),
            empty_fork(training),
            cut_window(training),
            lost_shards(training),
            missing_state(training),
            few_generations_left(training),
            late_archive(training, now),
            self.equal_pairs(training),
        ];
        let of_runs = active.flat_map(|run| {
            [self.failing_attempt(run), unplayed_match(run), self.hang(training, run, now)]
        });
        own.into_iter().chain(of_runs).flatten().map(for_training).collect()
    }

    /// It has no times, since watchers print each new text.
    fn hang(&self, training: &Training, run: &Run, now: Moment) -> Option<String> {
        let item = self.straggler(training, run, now)?;
        let index = item.origin()?.index;
        let node = item.last_node.as_ref()?;
        let id = &training.id;
        let (task, role) = match run.spec.play() {
            Some(_) => (format!("pair {index} of {} ({})", run.id, item.id), "gate"),
            None if Stage::Prepare.is_of(run.id.as_str()) => (run.id.to_string(), "prepare"),
            None if Stage::Train.is_of(run.id.as_str()) => (run.id.to_string(), "train"),
            None => (format!("{}/{index}", run.id), "play"),
        };
        Some(format!(
            "{task} on {node} takes over {STRAGGLER_FACTOR} times the usual time; if it hangs, end it with `ringrift training update {id} {role}.timeout_seconds=N`, and add --code or --upload to send a fix"
        ))
    }

    /// Looks at the newest gate, or else the newest match of two champions. Pairs with moves count once, so they do no harm.
    fn equal_pairs(&self, training: &Training) -> Option<String> {
        let recent = training.numbered().rev().take(limits::GENERATIONS_RECENT as usize);
        let mut runs = recent.filter_map(|(number, it)| {
            let stage = it.gate.map(|_| Stage::Gate).or(it
                .meetings
                .keys()
                .last()
                .copied()
                .map(Stage::Rate))?;
            Some((self.run(&stage.run(&training.id, number)?)?, it.gate.is_some()))
        });
        let (run, is_gate) = runs.next()?;
        let pairs = run.ledger.pairs.first().filter(|it| it.len() >= EQUAL_PAIRS_MIN)?;
        let first = pairs.iter().next()?.1.games;
        // Early champions often win every game against each other, and only a gate decides anything by that.
        let is_sweep = first[0].score == first[1].score && first[0].score != Score::Draw;
        if is_sweep && !is_gate {
            return None;
        }
        let are_equal = first.iter().all(|game| game.plies == 0)
            && pairs.iter().all(|(_, it)| it.games == first);
        are_equal.then(|| format!(
            "all {} pairs of {} have the same result, and may be one pair repeated; let the games depend on their seed, and report their moves",
            pairs.len(), run.id
        ))
    }

    fn unused_gpus(&self, Training { spec, .. }: &Training) -> Option<String> {
        let of_gate = spec.gate.as_ref().map(|gate| gate.play.demand);
        let mut demands =
            [spec.play.needs.demand, spec.train.needs.demand].into_iter().chain(of_gate);
        if demands.any(|it| it.gpus_wanted_milli() > 0) {
            return None;
        }
        let pool = pool::among(&spec.train.needs.capabilities);
        let (node, ..) = self.capacities().find(|(node, stated, _)| {
            stated.capacity.gpu_devices > 0 && pool::of_runner(node.as_str()) == pool
        })?;
        Some(format!(
            "{node} has a GPU, but no program asks for one, so none sees it; set train.resources.gpus, and likewise for play and gate"
        ))
    }

    pub(super) fn failing_attempt(&self, run: &Run) -> Option<String> {
        let retried = self.oldest_items(run).find_map(|item| item.last_error.as_deref());
        let error =
            retried.or_else(|| run.ledger.tasks.failed.values().next().map(|end| &*end.text))?;
        Some(format!("an attempt of {} failed: {}", run.id, in_one_line(error)))
    }
}

/// Each try may take minutes, and the match fails only after several.
fn unplayed_match(run: &Run) -> Option<String> {
    let has_no_pair = run.spec.play().is_some() && run.ledger.pairs.iter().all(|it| it.is_empty());
    let first = run.failures.first().filter(|_| has_no_pair)?;
    Some(format!("a pair of {} failed: {}", run.id, first.error))
}

fn impassable_gate(training: &Training) -> Option<String> {
    let gate = training.spec.gate.as_ref()?;
    let needed = gate.pairs_lacking()?;
    let most = gate.stop.pairs_max;
    Some(format!(
        "no model can pass the gate: one that wins every game needs {needed} pairs, but gate.stop.pairs_max is {most}; raise it, or set gate.mode to not_worse"
    ))
}

fn interrupted_streams(Training { spec, .. }: &Training) -> Option<String> {
    (spec.streams && spec.competes_with_players(&spec.train)).then(|| {
        "the trainer ends the streaming player on its GPU, whose games in flight are then lost; set share_gpus if both fit into one GPU's memory".to_string()
    })
}

fn missing_positions(training: &Training) -> Option<String> {
    let (number, played) =
        training.numbered().rev().find_map(|(number, it)| Some((number, it.played.as_ref()?)))?;
    played.lacks_positions.then(|| format!("a player of g{number} reported no positions, so each of its games counts as one; put {{\"positions\": N}} into its result: the file RINGRIFT_RESULT, a reply, or step.log in Python"))
}

fn missing_metrics(training: &Training) -> Option<String> {
    let (number, it) = training.numbered().rev().find(|(_, it)| it.model.is_some())?;
    let is_partial =
        it.metrics.is_partial || it.played.as_ref().is_some_and(|it| it.metrics.is_partial);
    is_partial.then(|| format!(
        "some metrics of g{number} were not kept: a result may have {} KiB and {} numbers with names of {} bytes, and a Training {} numbers",
        limits::RESULT_BYTES_MAX / 1_024, limits::METRICS_MAX, limits::NAME_BYTES_MAX, limits::TRAINING_METRICS_MAX))
}

fn divergence(training: &Training) -> Option<String> {
    let (number, generation) =
        training.numbered().rev().find(|(_, generation)| generation.model.is_some())?;
    if let Some(count) = generation.metrics.get("loss_overflows")
        && count > 0.0
        && !generation.has_diverged()
    {
        return Some(format!(
            "the loss of g{number} was not finite in {count} of its steps, and has recovered"
        ));
    }
    // A pause has its own sentence.
    if training.diverged().is_some() {
        return None;
    }
    let (name, value) = generation.metrics.iter().find(|(_, value)| !value.is_finite())?;
    let diverged =
        generation.findings.iter().find(|finding| matches!(finding, Finding::Diverged { .. }));
    let advice = match diverged {
        Some(finding) => finding.to_string(),
        None if generation.has_diverged() => training.cure(),
        None => "if it has diverged, go back with `ringrift training retrain --drop-games`".into(),
    };
    Some(format!("the trainer of g{number} reported {value} as {name:?}; {advice}"))
}

fn empty_fork(training: &Training) -> Option<String> {
    let fork = training
        .spec
        .fork
        .as_ref()
        .filter(|it| it.generation != Some(0) && training.settled == 0)?;
    training.generation(0)?.played.is_none().then(|| {
        format!(
            "it begins without games: the replay buffer of {} has none up to that generation",
            fork.training
        )
    })
}

fn cut_window(training: &Training) -> Option<String> {
    let (number, lesson) = training.newest_lesson().filter(|(_, lesson)| lesson.is_cut)?;
    Some(format!(
        "the replay buffer of g{number} has only {} positions, since it may have at most {} older shards; raise generation.games_per_shard, or lower window.positions_max",
        lesson.positions,
        limits::WINDOW_SHARDS_MAX
    ))
}

fn lost_shards(training: &Training) -> Option<String> {
    let (number, lesson) = training.newest_lesson().filter(|(_, lesson)| lesson.lost > 0)?;
    Some(format!(
        "the replay buffer of g{number} lacks {} of its shards, which are lost and cannot be played again; a store would keep them",
        lesson.lost
    ))
}

fn missing_state(training: &Training) -> Option<String> {
    let mut recent = training.numbered().rev().take(limits::GENERATIONS_RECENT as usize);
    recent.find_map(|(number, generation)| {
        let lesson = generation.lesson?;
        let finding = Finding::NoState { model: lesson.lacks_state?, parent: lesson.parent };
        Some(format!("in g{number}, {finding}"))
    })
}

fn few_generations_left(training: &Training) -> Option<String> {
    let most = limits::GENERATIONS_MAX;
    let is_near = u64::from(training.settled) * 100 >= u64::from(most) * NEAR_PERCENT;
    let id = &training.id;
    (is_near && training.spec.generations == most).then(|| format!(
        "it ends at g{most}, which is the limit; raise generation.games to get there later, or pause it and go on with `ringrift training start --fork {id} --id NEW`"
    ))
}

fn late_archive(training: &Training, now: Moment) -> Option<String> {
    let oldest = training.unarchived.batches.first()?;
    (now.since(oldest.id) >= ARCHIVE_DELAY_MAX).then(|| format!(
        "data of g{} has not reached the archive yet, and stays in the cluster until it has; `ringrift status` shows whether the store is away or a blob is lost",
        oldest.generation
    ))
}
