//! The review after each verdict: the reactions to the pace of the champions, a plateau, unusual games, and a champion that loses.
//!
//! The next training waits for the review, and the review of g8 waits for the meetings of the champions up to g7. So in lockstep
//! the reactions follow from the spec too.

use alloc::format;
use alloc::vec::Vec;

use ringrift_stats::outlier::{stands_out, upper_end_of_mean};
use ringrift_stats::{Estimate, Pentanomial};

use super::{Planner, Ruling, results};
use crate::limits;
use crate::training::{
    DAY, Finding, Findings, GateResult, Generation, Order, Pace, PaceRule, PlateauRule, Remedy,
    Review, RollbackRule, Signal, Stage, Training, TrainingStep, UNCHANGED,
};

/// Factors in thousandths: on exploration for a boost and for each generation after it, and the largest exploration.
const BOOST: u32 = 1_500;
const DECAY: u32 = 900;
const EXPLORATION_MAX: u32 = 2_000;
/// The factor of one cut of the learning rate, and the rate after three of them.
const RATE_CUT: u32 = 300;
const RATE_MIN: u32 = 27;
/// The factor of one rise of the search, and the largest search.
const SEARCH_RISE: u32 = 1_500;
const SEARCH_MAX: u32 = 8_000;
/// The generations that show what is usual. With the fewest, only a very large change stands out.
const USUAL_MIN: usize = 5;
const USUAL_MAX: usize = 20;
/// The newest candidates whose mean shows a plateau.
const CANDIDATES_MAX: usize = 100;
/// The width of a 90 % interval over that of a 95 % one.
const NINETY: f64 = 1.644_854 / 1.959_964;

#[expect(clippy::cast_possible_truncation, reason = "differences have a few digits")]
fn whole(elo: f64) -> i32 {
    (elo + 0.5_f64.copysign(elo)) as i32
}

impl Planner<'_> {
    /// Whether the newest verdict still needs its review. The last generation needs none.
    pub(super) fn is_review_due(&self) -> bool {
        let Training { spec, settled, .. } = self.training;
        spec.react.has_reviews()
            && self.training.last_review().0 < *settled
            && *settled < spec.generations
    }

    /// Whether a meeting has failed. A failed one may never succeed. One that lacks room will begin later.
    pub(super) const fn has_failed(&self, meeting: &Ruling) -> bool {
        matches!(meeting, Ruling::Stuck(_)) && self.runs.refusal.is_none()
    }

    /// `meetings` are the open ones, each with its newer champion. One that has failed is not waited for.
    pub(super) fn review(&self, meetings: &[(u32, Ruling)]) -> Ruling {
        let Training { spec, settled, .. } = self.training;
        let is_awaited =
            |(newer, meeting): &&(u32, Ruling)| newer < settled && !self.has_failed(meeting);
        let needs_ratings = spec.react.pace.is_some() || spec.react.rollback.is_some();
        if needs_ratings && let Some((newer, _)) = meetings.iter().find(is_awaited) {
            return Ruling::Wait(format!(
                "the review of g{settled} waits for the rating of g{newer}"
            ));
        }
        let (reviewed, before) = self.training.last_review();
        if let Some(ruling) = spec.react.rollback.and_then(|rule| self.rollback(rule, reviewed)) {
            return ruling;
        }
        let plays_from = match spec.order {
            // After an update, more generations may be open than the lag allows.
            Order::Lockstep(_) => {
                (settled + spec.order.ahead()).max(self.training.next_generation())
            }
            Order::Free(_) => self.training.next_generation(),
        };
        let exploration_milli = (before.exploration_milli * DECAY / UNCHANGED).max(UNCHANGED);
        let mut review = Review { plays_from, exploration_milli, ..before };
        let mut findings = Findings::default();
        if let Some(finding @ Finding::Pace { pace, .. }) =
            spec.react.pace.and_then(|rule| self.pace(rule, reviewed, before.pace))
        {
            review.pace = pace;
            findings.all.push(finding);
        }
        if spec.react.quality {
            findings.all.extend(self.drift().map(Finding::Drift));
        }
        let has_drifted = matches!(findings.all.last(), Some(Finding::Drift(_)));
        let has_new_champion =
            self.training.reigns.last().is_some_and(|reign| reign.after > reviewed);
        if has_new_champion {
            review.remedy = None;
        }
        let plateau = spec.react.plateau.and_then(|rule| self.plateau(rule, &review));
        let remedy = if plateau.is_some() { Some(apply_next_remedy(&mut review)) } else { None };
        findings.all.extend(
            plateau.zip(remedy).map(|(elo_upper, remedy)| Finding::Plateau { remedy, elo_upper }),
        );
        findings.pauses = remedy == Some(Remedy::Ask);
        if !findings.pauses && (has_drifted || remedy == Some(Remedy::Explore)) {
            review.exploration_milli =
                (review.exploration_milli * BOOST / UNCHANGED).min(EXPLORATION_MAX);
            findings.all.push(Finding::Boost { milli: review.exploration_milli });
        }
        Ruling::Go(*settled, TrainingStep::Reviewed(review, findings))
    }

    /// The new pace, if the 90 % interval of the gain up to the generation `last` lies outside of the old one.
    fn pace(&self, rule: PaceRule, last: u32, old: Pace) -> Option<Finding> {
        let champion = |generation: u32| {
            self.training.reigns.iter().rev().find(|it| it.after <= generation).map(|it| it.model)
        };
        let from = champion(last.checked_sub(rule.generations)?)?;
        let to = champion(last)?;
        let [elo, error] = self.training.gain(from, to)?;
        let class = |elo: f64| match elo {
            _ if elo < rule.elo_slow.into() => Pace::Stalled,
            _ if elo > rule.elo_fast.into() => Pace::Fast,
            _ => Pace::Steady,
        };
        let lower = class(elo - NINETY * error);
        let upper = class(elo + NINETY * error);
        let includes_old =
            [lower, upper].contains(&old) || (lower, upper) == (Pace::Stalled, Pace::Fast);
        (!includes_old).then(|| Finding::Pace {
            pace: class(elo),
            elo: whole(elo),
            error: whole(NINETY * error),
        })
    }

    /// The upper end of the mean gain of the candidates since the last promotion or remedy, if they are a plateau.
    fn plateau(&self, rule: PlateauRule, review: &Review) -> Option<i32> {
        let first =
            review.remedy.map_or(0, |(_, from)| from).max(self.training.reigns.last()?.after + 1);
        let gates = self
            .training
            .numbered()
            .rev()
            .take_while(|(number, _)| *number >= first)
            .filter_map(|(_, generation)| generation.gate);
        // A candidate that lost all games has an upper end, and no estimate.
        let part = |GateResult { pairs, elo: [elo, _, upper], .. }| {
            Some([pairs.into(), elo.or(upper)?.into(), upper?.into()])
        };
        let parts: Vec<[f64; 3]> = gates.take(CANDIDATES_MAX).map(part).collect::<Option<_>>()?;
        if parts.len() < rule.candidates as usize {
            return None;
        }
        let upper = upper_end_of_mean(&parts)?;
        (upper < rule.elo_max.into()).then(|| whole(upper))
    }

    /// The first signal by which the newest settled generation stands out.
    fn drift(&self) -> Option<Signal> {
        let value = |generation: &Generation, signal| match (signal, generation.losses()) {
            (Signal::Overfit, [loss, holdout_loss]) => {
                Some(holdout_loss? / loss.filter(|it| *it > 0.0)?).filter(|it| it.is_finite())
            }
            (_, _) => results::signal(generation.played.as_ref()?, signal),
        };
        let newest =
            self.training.generation(self.training.settled).filter(|it| !it.is_excluded)?;
        [Signal::Length, Signal::FirstWins, Signal::Repeats, Signal::Overfit].into_iter().find(
            |signal| {
                let before = self
                    .training
                    .numbered()
                    .rev()
                    .filter(|(number, it)| *number < self.training.settled && !it.is_excluded);
                let usual: Vec<f64> =
                    before.filter_map(|(_, it)| value(it, *signal)).take(USUAL_MAX).collect();
                usual.len() >= USUAL_MIN
                    && value(newest, *signal).is_some_and(|value| {
                        stands_out(&usual, &[value], 1.0 / f64::from(self.training.spec.games))
                    })
            },
        )
    }

    /// Rolls back if the model `examined` was promoted and has lost to an older champion, and the present champion loses to that
    /// one too, with new openings.
    fn rollback(&self, rule: RollbackRule, examined: u32) -> Option<Ruling> {
        let Training { reigns, settled, .. } = self.training;
        let since = reigns.get(reigns.iter().rposition(|reign| reign.model == examined)?..)?;
        let orders =
            || reigns.iter().filter_map(|reign| Some((reign.since, reign.by_hand.as_ref()?)));
        let today = orders()
            .filter(|(since, order)| order.is_rollback && self.runs.now.since(*since) < DAY)
            .count();
        if since.iter().any(|reign| reign.by_hand.is_some())
            || today >= rule.per_day_max as usize
            || orders().count() >= limits::CROWNS_BY_HAND_MAX
            || self.is_lost(examined)
        {
            return None;
        }
        let loss = |pairs: [u32; 5]| {
            Estimate::fixed(&Pentanomial::from(pairs))?
                .upper
                .filter(|upper| -upper > rule.elo_drop.into())
        };
        let meetings = self.training.generation(examined)?.meetings.iter().rev();
        let is_usable = |older: u32| {
            !self.is_lost(older)
                && self.training.generation(older).is_some_and(|generation| !generation.is_excluded)
        };
        let (older, first) = meetings
            .filter(|(older, _)| is_usable(**older))
            .find_map(|(older, pairs)| Some((*older, loss(*pairs)?)))?;
        let champion = self.training.champion()?;
        let second = match self.result(champion, Stage::Redo(older), results::pairs) {
            Ok(pairs) => loss(pairs)?,
            Err(ruling) => return Some(ruling).filter(|ruling| !self.has_failed(ruling)),
        };
        let first = whole(-first);
        let second = whole(-second);
        let reason = format!(
            "g{examined} lost to g{older} by at least {first} Elo, and g{champion} in new games by at least {second} (95 %)"
        );
        Some(Ruling::Go(*settled, TrainingStep::RollBack(older, reason)))
    }
}

/// Climbs one rung of the ladder: explore, cut the rate up to three times, search more, ask a person.
fn apply_next_remedy(review: &mut Review) -> Remedy {
    let remedy = match review.remedy.map(|(remedy, _)| remedy) {
        None | Some(Remedy::Ask) => Remedy::Explore,
        Some(Remedy::Explore | Remedy::CutRate) if review.rate_milli > RATE_MIN => Remedy::CutRate,
        Some(Remedy::Explore | Remedy::CutRate) if review.search_milli < SEARCH_MAX => {
            Remedy::Search
        }
        Some(Remedy::Explore | Remedy::CutRate | Remedy::Search) => Remedy::Ask,
    };
    match remedy {
        Remedy::CutRate => review.rate_milli = review.rate_milli * RATE_CUT / UNCHANGED,
        Remedy::Search => {
            review.search_milli = (review.search_milli * SEARCH_RISE / UNCHANGED).min(SEARCH_MAX)
        }
        Remedy::Explore | Remedy::Ask => {}
    }
    review.remedy = Some((remedy, review.plays_from));
    remedy
}
