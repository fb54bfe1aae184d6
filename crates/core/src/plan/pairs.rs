//! The common part of gauntlets and tournaments: adds pairs to the queue within a window, and repeats pairs
//! that gave no score.
//!
//! Example: the window is 8, and a match-up has the accepted pairs 0, 1, 3 and 4. With four accepted pairs,
//! 12 may have been added in all, so the planner adds pairs up to index 11. Pair 2 is slow, and the test
//! cannot go past it. The planner therefore stops at index 33, which is four windows after pair 2. If pair
//! 2 ends without a score, it is added again before any new pair.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use ringrift_spec::play::stored::{clock_time, game_time};

use super::job::key;
use crate::limits;
use crate::queue::item::{NewItem, Origin, Payload};
use crate::queue::{process, work_type};
use crate::run::{Advance, Contestant, Play, Run, RunOutcome, copies, trial};
use crate::time::Span;

/// An engine may break down or lose on time once, or once in so many games. That gives its opponent about 7 Elo.
pub(super) const GAMES_PER_BREAKDOWN_MIN: u32 = 50;
/// Number of windows that a match-up may be ahead of its first missing pair. While that pair is slow, other
/// pairs use the machines. But the test may end with the next pairs, and then all later ones are wasted.
const LEAD_WINDOWS_MAX: u32 = 4;

/// A match-up counts as broken only if so many of its first pairs have failed. Failures come sooner than scores, so five
/// of them prove little while an earlier pair is still played on a good node.
const FIRST_PAIRS: u32 = 4;

/// The user's runner may repeat two pairs, or one in so many. That makes the true error about 5 % larger than the shown one.
const PAIRS_PER_REPEAT_MIN: usize = 20;

/// The end of the message of a run whose engines cannot play.
pub(super) const SUBMIT_AGAIN: &str =
    ". Correct the run, and submit it with --again or under another id";

/// The step that adds the [trial](crate::run::trial) of the engines; `None` for a Job.
pub(super) fn trial(run: &Run) -> Option<Advance> {
    let mut step = Step::new(run, run.spec.play()?, 0, 1);
    let item =
        step.item(Origin { run: run.id.clone(), matchup: 0, index: trial::INDEX, replay: 0 });
    step.advance.enqueue.push(item);
    step.advance.plan.add_trial();
    Some(step.advance)
}

/// The work item of a pair; `None` for a Job.
pub(crate) fn pair_item(run: &Run, origin: Origin) -> Option<NewItem> {
    Some(Step::new(run, run.spec.play()?, 0, 1).item(origin))
}

/// An unfinished step of the planner.
pub(super) struct Step<'a> {
    run: &'a Run,
    play: &'a Play,
    /// Largest number of pairs of each match-up.
    pub(super) pairs_max: u32,
    items_max: usize,
    /// The decisions so far.
    pub(super) advance: Advance,
}

impl<'a> Step<'a> {
    /// An empty step. `play` and `pairs_max` come from the run's spec. The step may add `items_max` pairs.
    pub(super) fn new(run: &'a Run, play: &'a Play, pairs_max: u32, items_max: usize) -> Self {
        let mut plan = run.plan.clone();
        let matchups = run.spec.matchups();
        plan.next.resize(matchups, 0);
        plan.decided.resize(matchups, None);
        let enqueue = Vec::new();
        let close = Vec::new();
        let advance = Advance { plan, enqueue, fallen_handled: 0, close, outcome: None };
        Self { run, play, pairs_max, items_max, advance }
    }

    /// Returns the number of accepted pairs of a match-up.
    pub(super) fn accepted(&self, matchup: usize) -> u32 {
        let pairs = self.run.ledger.pairs.get(matchup);
        pairs.map_or(0, |pairs| u32::try_from(pairs.len()).unwrap_or(u32::MAX))
    }

    /// Adds pairs again that gave no score, as often as needed, since no contestant was at fault. They come
    /// before new pairs, because the test waits for them.
    pub(super) fn replay_fallen(&mut self) {
        for fallen in &self.run.fallen {
            let needed = self.is_needed(&fallen.origin);
            if needed && self.is_full() {
                return;
            }
            self.advance.fallen_handled = self.advance.fallen_handled.saturating_add(1);
            if needed {
                let replay = fallen.origin.replay.saturating_add(1);
                let again = Origin { replay, ..fallen.origin.clone() };
                self.advance.enqueue.push(self.item(again));
            }
        }
    }

    /// Ends a run of which an engine has failed its trial, or in which too many pairs failed because of the machines: more than
    /// [`limits::SCORELESS_PLAYS_FREE`], plus one for every [`limits::SCORELESS_PLAYS_SHARE`] accepted
    /// pairs. A run whose first plays all give the same error ends after [`limits::SAME_ERROR_PLAYS_MAX`].
    pub(super) fn lost_to_machines(&self) -> Option<RunOutcome> {
        let accepted: u64 = self.run.ledger.pairs.iter().map(|pairs| pairs.len() as u64).sum();
        let scoreless = self.run.failures_count;
        let last = self.run.fallen.last().or(self.run.failures.last())?;
        if last.origin.is_trial() {
            return Some(unplayable(&last.error, "no game was played"));
        }
        // The test cannot go past this pair, and the user's runner may fail in one opening only.
        if self.run.spec.has_own_runner()
            && u64::from(last.origin.replay) >= limits::SAME_ERROR_PLAYS_MAX
        {
            let index = last.origin.index;
            let plays = u32::from(last.origin.replay) + 1;
            return Some(unplayable(
                &last.error,
                &format!("pair {index} has failed {plays} times"),
            ));
        }
        let cause = cause(&last.error);
        let is_same = self.run.failures.iter().all(|failure| self::cause(&failure.error) == cause);
        let is_broken = accepted == 0 && is_same;
        let allowed = if is_broken {
            limits::SAME_ERROR_PLAYS_MAX
        } else {
            limits::SCORELESS_PLAYS_FREE + accepted / limits::SCORELESS_PLAYS_SHARE
        };
        // The number of a replay has 16 bits.
        if scoreless <= allowed.min(u64::from(copies::REPLAY - 1)) {
            return self.broken_matchup(last.origin.matchup);
        }
        if is_broken {
            return Some(unplayable(
                cause,
                &format!("all {scoreless} pairs failed with this error"),
            ));
        }
        let [first, second] = match self.run.spec.contestants(last.origin.matchup) {
            Some(contestants) => contestants.map(|contestant| contestant.name.as_str()),
            None => ["?", "?"],
        };
        let message = format!(
            "{scoreless} pairs ended without a score and {accepted} with one; check the machines and the \
             programs on them. The last one was pair {} of {first} against {second}: {}",
            last.origin.index, last.error
        );
        Some(RunOutcome::Failed { reason: "PairUnplayable".to_string(), message })
    }

    /// Ends a run of which one match-up has no score and always the same error, however well the others go.
    fn broken_matchup(&self, matchup: u16) -> Option<RunOutcome> {
        let failures = self.run.failures.iter().filter(|it| it.origin.matchup == matchup);
        let has_failed = |index| failures.clone().any(|it| it.origin.index == index);
        let causes: Vec<_> = failures.clone().map(|it| cause(&it.error)).collect();
        let cause = causes.first()?;
        let plays = causes.len() as u64;
        let is_broken = self.accepted(matchup.into()) == 0
            && (0..FIRST_PAIRS).all(has_failed)
            && plays > limits::SAME_ERROR_PLAYS_MAX
            && causes.iter().all(|other| other == cause);
        is_broken.then(|| {
            unplayable(cause, &format!("all {plays} pairs of its match-up failed with this error"))
        })
    }

    /// Whether the step has added as many pairs as it may.
    fn is_full(&self) -> bool {
        self.advance.enqueue.len() >= self.items_max
    }

    /// Whether a pair without a score is still needed: it was added, no replay has been accepted, and its
    /// match-up is undecided.
    fn is_needed(&self, origin: &Origin) -> bool {
        let matchup = usize::from(origin.matchup);
        let plan = &self.advance.plan;
        let asked = plan.next.get(matchup).is_some_and(|next| origin.index < *next);
        let asked = asked && origin.index < self.pairs_max;
        let pairs = self.run.ledger.pairs.get(matchup);
        let brought = pairs.is_some_and(|pairs| pairs.contains_key(&origin.index));
        let decided = matches!(plan.decided.get(matchup), Some(Some(_)));
        asked && !brought && !decided
    }

    /// Adds new pairs, index by index for all undecided match-ups, so that they advance together. A
    /// match-up never has more outstanding pairs than its window, nor more pairs than its maximum.
    pub(super) fn fill_windows(&mut self) {
        let window = self.play.window.max(1).saturating_mul(self.play.batch.unwrap_or(1));
        let mut open: Vec<(usize, u32)> = (0..self.advance.plan.next.len())
            .filter(|matchup| self.is_open(*matchup))
            .map(|matchup| {
                let limit = self.accepted(matchup).saturating_add(window).min(self.pairs_max);
                let lead = window.saturating_mul(LEAD_WINDOWS_MAX);
                // Without a test, as in a tournament, every pair counts, so none can be too early.
                let tested = self.advance.plan.pairs_tested(matchup).unwrap_or(u32::MAX);
                (matchup, limit.min(tested.saturating_add(lead)))
            })
            .collect();
        // Each round adds at least one pair or is the last, so `items_max` bounds the number of rounds.
        while !open.is_empty() {
            open.retain(|(matchup, limit)| {
                self.advance.plan.next.get(*matchup).is_some_and(|next| next < limit)
            });
            for (matchup, _) in &open {
                if self.is_full() {
                    return;
                }
                self.enqueue_next(*matchup);
            }
        }
    }

    fn is_open(&self, matchup: usize) -> bool {
        matches!(self.advance.plan.decided.get(matchup), Some(None))
    }

    fn enqueue_next(&mut self, matchup: usize) {
        // Validation allows far fewer match-ups; see the assertion in `limits`.
        let Ok(number) = u16::try_from(matchup) else {
            return;
        };
        let Some(next) = self.advance.plan.next.get_mut(matchup) else {
            return;
        };
        let index = *next;
        *next = self.run.spec.batch_at(index).end;
        let origin = Origin { run: self.run.id.clone(), matchup: number, index, replay: 0 };
        self.advance.enqueue.push(self.item(origin));
    }

    fn item(&self, origin: Origin) -> NewItem {
        let attempt_timeout = super::item_timeout(&self.run.spec, origin.matchup);
        NewItem {
            key: Some(key(self.run, &origin)),
            queue: self.run.queue.clone(),
            work_type: work_type::PAIR.to_string(),
            priority: self.play.priority,
            payload: Payload::OfRun(origin),
            needs: self.play.needs(),
            // A contestant may take the user's runner down in games that it would lose. So each failure must be counted.
            attempts_max: if self.run.spec.has_own_runner() {
                1
            } else {
                limits::PAIR_ATTEMPTS_MAX
            },
            attempt_timeout,
            pending_timeout: None,
            total_timeout: None,
            delay: Span(0),
            group: None,
            after: Box::default(),
            notify: false,
        }
    }

    /// Turns the step into one that ends the run and adds no pairs.
    pub(super) fn end(mut self, outcome: RunOutcome) -> Advance {
        self.advance.enqueue.clear();
        // No pair is added, so none may count as added.
        let mut next = self.run.plan.next.clone();
        next.resize(self.advance.plan.next.len(), 0);
        self.advance.plan.next = next;
        self.advance.outcome = Some(outcome);
        self.advance
    }
}

/// The failure of a run if both sides of a match-up forfeit, and that has ended most games of its first pairs.
pub(super) fn mutual_forfeits(run: &Run, matchup: u16, pairs: u32) -> Option<RunOutcome> {
    let [first, second] = run.spec.contestants(matchup)?;
    let [own, other] = run.ledger.faults(matchup.into(), pairs).map(|faults| faults.total());
    let games = pairs.saturating_mul(2);
    let is_mutual = own.min(other) > (games / GAMES_PER_BREAKDOWN_MIN).max(1);
    (is_mutual && own + other > pairs).then(|| RunOutcome::Failed {
        reason: "PairUnplayable".into(),
        message: format!(
            "of {games} games, {} forfeited {own} and {} forfeited {other}, so they decide \
             nothing. Check that both play by the runner's rules and have enough time{SUBMIT_AGAIN}",
            first.name, second.name
        ),
    })
}

/// The failure of a run whose own runner has played the same games again and again. They would count as new evidence. `used`
/// has the number of pairs of each match-up that the result rests on.
pub(super) fn repeated_games(run: &Run, used: impl Iterator<Item = u32>) -> Option<RunOutcome> {
    if !run.spec.has_own_runner() || run.counts_repeats_once() {
        return None;
    }
    run.ledger.pairs.iter().zip(used).find_map(|(accepted, used)| {
        let pairs =
            accepted.iter().take_while(|(index, _)| *index < used).map(|(_, pair)| &pair.games);
        let with_moves = pairs.filter(|games| games.iter().any(|game| game.plies > 0));
        let hashes: Vec<_> =
            with_moves.map(|[first, second]| (first.moves_hash, second.moves_hash)).collect();
        let repeats = hashes.len() - BTreeSet::from_iter(&hashes).len();
        (repeats > (hashes.len() / PAIRS_PER_REPEAT_MIN).max(2)).then(|| {
            let cause = format!("{repeats} of {used} pairs have the same moves as an earlier pair");
            unplayable(&cause, "the runner must make different games from different openings")
        })
    })
}

/// The error of a pair without the node that played it: `on gpu-7: game 1: ...` is `game 1: ...`.
fn cause(error: &str) -> &str {
    let of_node = error.strip_prefix("on ").and_then(|rest| rest.split_once(": "));
    of_node.map_or(error, |(_node, cause)| cause)
}

/// Time limit of one attempt. It is longer than the game runner needs with its own deadlines, so that the
/// runner can report which engine was at fault. If the limit is exceeded, the runner itself hangs.
pub(super) fn attempt_timeout(play: &Play, contestants: Option<[&Contestant; 2]>) -> Span {
    if let Some(timeout) = play.timeout {
        return process::with_time_to_end(timeout).min(limits::ATTEMPT_TIMEOUT_MAX);
    }
    let clocks = contestants
        .map_or(Span(0), |both| clock_time(both.map(|it| it.limit), play.plies_max, &play.rules));
    let games =
        game_time(play.plies_max, play.reply_timeout).0.saturating_add(clocks.0).saturating_mul(2);
    let games = games.saturating_mul(play.batch.unwrap_or(1).into());
    // Two starts, four new games and twelve restarts of killed engines make about a hundred questions, each
    // with its own reply timeout.
    let questions = play.reply_timeout.0.max(limits::HANDSHAKE_TIMEOUT_MIN.0).saturating_mul(100);
    Span(games.saturating_add(questions)).min(limits::ATTEMPT_TIMEOUT_MAX)
}

/// The end of a run whose engines cannot play.
fn unplayable(cause: &str, effect: &str) -> RunOutcome {
    let message = format!("{cause}; {effect}{SUBMIT_AGAIN}");
    RunOutcome::Failed { reason: "PairUnplayable".to_string(), message }
}
