//! The matches that rate the champions of a Training, and the fit of their results.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use ringrift_stats::rating::{FirstMove, Meeting, Pool, Results};

use super::league::newest_before;
use super::{DAY, Stage, Training};
use crate::time::Moment;

/// Matches of one fit, whose cost grows with the cube of its players. Later matches are fitted against the earlier ratings.
const MATCHES_PER_FIT: usize = 1_000;

/// The ratings of a Training's champions.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ChampionRatings {
    /// The Elo over the anchor, and half the width of its 95 % interval.
    pub by_model: BTreeMap<u32, [f64; 2]>,
    /// The same for the baselines.
    pub by_baseline: BTreeMap<String, [f64; 2]>,
    /// The baseline that is the anchor; `None` if the first model is.
    pub anchor: Option<String>,
    /// Whether the meetings contradict these ratings.
    pub has_cycle: bool,
    /// Whether some players won all games against the others, so that no game bounds their lead.
    pub has_sweep: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rated<'a> {
    Model(u32),
    Baseline(&'a str),
}

/// Two players, and their pairs.
type RatingMatch<'a> = ([Rated<'a>; 2], [u32; 5]);

/// Such a match gives no distance.
const fn is_sweep(pairs: [u32; 5]) -> bool {
    matches!(pairs, [_, 0, 0, 0, 0] | [0, 0, 0, 0, _])
}

impl ChampionRatings {
    fn get(&self, player: Rated<'_>) -> Option<[f64; 2]> {
        match player {
            Rated::Model(model) => self.by_model.get(&model).copied(),
            Rated::Baseline(name) => self.by_baseline.get(name).copied(),
        }
    }

    /// An earlier rating of the player stays.
    fn add(&mut self, player: Rated<'_>, rating: [f64; 2]) {
        match player {
            Rated::Model(model) => self.by_model.entry(model).or_insert(rating),
            Rated::Baseline(name) => self.by_baseline.entry(name.into()).or_insert(rating),
        };
    }

    /// Rates the players that these matches link to rated ones; `None` if there are none. They inherit the error of those,
    /// unless they have measured themselves against the anchor.
    fn extend(&mut self, matches: &[RatingMatch<'_>], anchor: Rated<'_>) -> Option<()> {
        let players =
            Vec::from_iter(BTreeSet::from_iter(matches.iter().flat_map(|(both, _)| *both)));
        let meetings = matches.iter().filter_map(|([one, other], pairs)| {
            Some(Meeting {
                players: [players.binary_search(one).ok()?, players.binary_search(other).ok()?],
                results: Results::Pairs((*pairs).into()),
            })
        });
        let known = players.iter().enumerate().filter_map(|(at, it)| Some((at, self.get(*it)?)));
        let known = Vec::from_iter(known);
        let anchors = Vec::from_iter(known.iter().map(|(at, [elo, _])| (*at, *elo)));
        let inherited = known.iter().map(|(_, [_, error])| *error).fold(0.0, f64::max);
        let pools = Pool::split(meetings.collect()).ok()?;
        let is_linked = |pool: &&Pool| anchors.iter().any(|(at, _)| pool.members().contains(at));
        let fit = pools.iter().find(is_linked)?.fit(&anchors, FirstMove::Ignored).ok()?;
        for it in &fit.ratings {
            let player = *players.get(it.player)?;
            let is_anchored = matches.iter().any(|(both, pairs)| {
                both.contains(&player) && both.contains(&anchor) && !is_sweep(*pairs)
            });
            let error = if is_anchored { it.error } else { it.error + inherited };
            self.add(player, [it.elo, error]);
        }
        self.has_cycle |= fit.transitivity.is_some_and(|check| check.has_cycle());
        self.has_sweep |= !fit.sweeps.is_empty();
        Some(())
    }
}

impl Training {
    /// Fits all rating matches, with the first baseline that has played at 0, or else the first model. `None` before the first match.
    #[must_use]
    pub fn ratings(&self) -> Option<ChampionRatings> {
        let anchor = self.baseline_names().into_iter().find(|name| self.has_scores(name));
        let ratings = self.fit(0..=u32::MAX, anchor.map_or(Rated::Model(0), Rated::Baseline))?;
        Some(ChampionRatings { anchor: anchor.map(String::from), ..ratings })
    }

    /// The Elo of the champion over that of 24 hours ago, with its error; `None` on the first day.
    #[must_use]
    pub fn gain_of_day(&self, now: Moment) -> Option<[f64; 2]> {
        let then = self.reigns.iter().rfind(|it| now.since(it.since) >= DAY)?.model;
        match self.champion()? {
            champion if champion >= then => self.gain(then, champion),
            champion => self.gain(champion, then).map(|[elo, error]| [-elo, error]),
        }
    }

    /// The Elo of a champion over an older one, and half the width of its 95 % interval. `None` if their meetings do not link them.
    pub(crate) fn gain(&self, older: u32, newer: u32) -> Option<[f64; 2]> {
        if older == newer {
            Some([0.0; 2])
        } else {
            self.fit(older..=newer, Rated::Model(older))?.by_model.get(&newer).copied()
        }
    }

    /// Fits the matches of some generations, with `anchor` at 0.
    fn fit(&self, generations: RangeInclusive<u32>, anchor: Rated<'_>) -> Option<ChampionRatings> {
        let mut matches = Vec::new();
        for (number, it) in self.numbered().filter(|(number, _)| generations.contains(number)) {
            let older = it.meetings.iter().map(|(older, pairs)| (Rated::Model(*older), *pairs));
            let fixed = it.baselines.iter().map(|(name, pairs)| (Rated::Baseline(name), *pairs));
            matches.extend(
                older.chain(fixed).map(|(other, pairs)| ([Rated::Model(number), other], pairs)),
            );
        }
        let parts = Vec::from_iter(matches.chunks(MATCHES_PER_FIT));
        let first =
            parts.iter().position(|part| part.iter().any(|(both, _)| both.contains(&anchor)))?;
        let (earlier, later) = parts.split_at(first);
        let mut ratings = ChampionRatings::default();
        ratings.add(anchor, [0.0; 2]);
        let fitted = later
            .iter()
            .chain(earlier.iter().rev())
            .filter_map(|part| ratings.extend(part, anchor))
            .count();
        (fitted > 0).then_some(ratings)
    }

    /// Whether a model has played against this baseline.
    pub(super) fn has_scores(&self, baseline: &str) -> bool {
        self.generations.iter().any(|it| it.baselines.contains_key(baseline))
    }

    /// The baselines of all revisions, oldest first. [`Stage::Baseline`] counts these, so an update renumbers no run.
    pub(crate) fn baseline_names(&self) -> Vec<&str> {
        let mut seen = BTreeSet::new();
        let all = self.specs().flat_map(|spec| &spec.baselines).map(|it| it.name.as_str());
        all.filter(|name| seen.insert(*name)).collect()
    }

    /// The champions that get a rating, in order.
    pub(super) fn rated_champions(&self) -> Vec<u32> {
        let mut seen = BTreeSet::new();
        let is_rated = |model: u32| {
            self.generation(model).is_some_and(|it| !it.is_unrated && !it.is_abandoned)
                && (model == 0 || self.spec_of(Stage::Gate, model).gate.is_some())
        };
        self.reigns
            .iter()
            .map(|it| it.model)
            .filter(|it| seen.insert(*it) && is_rated(*it))
            .collect()
    }

    /// The rating matches that have no result yet, each with its champion, oldest first.
    #[must_use]
    pub fn due_matches(&self) -> Vec<(u32, Stage)> {
        if self.spec.gate.is_none() {
            return Vec::new();
        }
        let champions = self.rated_champions();
        let names = self.baseline_names();
        let mut due = Vec::new();
        let members = self.spec.league.as_ref().map(|_| self.league_members()).unwrap_or_default();
        for (at, &model) in champions.iter().enumerate() {
            let Some(generation) = self.generation(model) else { continue };
            let own = self.spec_of(Stage::Gate, model);
            let older = own
                .rating_back
                .iter()
                .filter_map(|back| champions.get(at.checked_sub(*back as usize)?));
            let league = own.league.iter().filter(|it| it.prioritized);
            let of_league = league.flat_map(|it| newest_before(&members, model, it));
            let further = of_league.filter(|member| !older.clone().any(|it| it == member));
            let all = older.clone().copied().chain(further);
            let unmet = all.filter(|older| !generation.meetings.contains_key(older));
            due.extend(unmet.map(|older| (model, Stage::Rate(older))));
            for (stage, name) in (0..).map(Stage::Baseline).zip(&names) {
                // A new baseline plays the present champion at once, and no earlier one.
                let is_wanted = || {
                    own.baseline(name).is_some()
                        || Some(model) == self.champion()
                        || self.has_run(stage, model)
                };
                if self.spec.baseline(name).is_some()
                    && !generation.baselines.contains_key(*name)
                    && is_wanted()
                {
                    due.push((model, stage));
                }
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_player_without_a_distance_to_the_anchor_inherits_an_error() {
        let anchor = Rated::Baseline("novice");
        let level = [5, 10, 20, 10, 5];
        let mut ratings = ChampionRatings::default();
        ratings.add(anchor, [0.0; 2]);
        ratings.add(Rated::Model(1), [0.0, 500.0]);
        let matches = [
            ([Rated::Model(2), Rated::Model(1)], level),
            ([Rated::Model(2), anchor], level),
            ([Rated::Model(3), Rated::Model(1)], level),
            ([Rated::Model(4), Rated::Model(1)], level),
            ([Rated::Model(4), anchor], [0, 0, 0, 0, 50]),
        ];
        ratings.extend(&matches, anchor).unwrap();
        let errors = [2, 3, 4].map(|model| ratings.by_model[&model][1]);
        assert!(errors[0] < 50.0 && errors[1] > 500.0 && errors[2] > 500.0, "{errors:?}");
    }
}
