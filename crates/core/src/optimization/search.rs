//! The values of a generation's duels, and the search after them. Both follow from the seed and the earlier generations, so a
//! lost pair or a whole failed generation is played again with the same values.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_spec::optimization::stored::Use;
use ringrift_stats::Pentanomial;
use ringrift_stats::tuning::slopes::Slopes;
use ringrift_stats::tuning::spsa::{self, Schedule, Spsa};
use ringrift_stats::tuning::{Range, cma};

use super::{Method, Optimization, Real, SearchState};
use crate::run::Contestant;
use crate::run::RunSpec;

/// The standard deviation of the first generation of CMA-ES, in steps. SPSA begins with changes of about the same size.
const CMA_STEPS_FIRST: f64 = 2.5;
/// Its smallest one. So the mean never comes to rest, and the best guess is an average of the means.
const CMA_STEPS_MIN: f64 = 1.0;
/// In that average, generation g has about the weight g to this power: the first half of a search counts for an eighth.
const AVERAGE_POWER: f64 = 2.0;
/// Values that one sentence names.
const VALUES_NAMED_MAX: usize = 12;

enum Search {
    Spsa(Spsa),
    /// It counts each parameter in steps from its start.
    Cma(Box<cma::Search>),
}

fn floats(numbers: &[Real]) -> Vec<f64> {
    numbers.iter().map(|it| it.get()).collect()
}

fn reals(numbers: &[f64]) -> Vec<Real> {
    numbers.iter().copied().map(Real::from).collect()
}

impl Optimization {
    /// The spec of its present run; `None` if its state does not fit its spec.
    #[must_use]
    pub fn run_spec(&self) -> Option<RunSpec> {
        Some(if self.is_searching() {
            self.spec.tournament(self.learnt + 1, &self.duels(&self.restored()?))
        } else {
            self.spec.gauntlet(&floats(&self.search.values))
        })
    }

    /// The engine with the present values.
    #[must_use]
    pub fn control(&self) -> Contestant {
        self.spec.contestant("present".into(), &floats(&self.search.values))
    }

    /// The values of both sides of a duel in the present generation.
    pub(crate) fn values_in(&self, duel: usize) -> Option<[Vec<Real>; 2]> {
        let sides = self.duels(&self.restored()?).into_iter().nth(duel)?;
        Some(sides.map(|values| reals(&values)))
    }

    /// Values for people, such as `Divisor=0, Margin=17`. Of many, it names those at an end of their range first.
    #[must_use]
    pub fn in_words(&self, values: &[Real]) -> String {
        let mut all = Vec::from_iter(self.spec.parameters.iter().zip(values));
        if all.len() > VALUES_NAMED_MAX {
            all.sort_by_key(|(parameter, value)| {
                parameter.is_fixed() || ![parameter.min, parameter.max].contains(value)
            });
        }
        let named = all.iter().take(VALUES_NAMED_MAX);
        let named = named.map(|(parameter, value)| {
            format!("{}={}", parameter.name, parameter.text(value.get()))
        });
        let named = Vec::from_iter(named).join(", ");
        match all.len().saturating_sub(VALUES_NAMED_MAX) {
            0 => named,
            more => format!("{named} and {more} more"),
        }
    }

    /// The search after the present generation, which had these pairs in its duels; `None` unless it has all of them.
    #[must_use]
    pub fn search_after(&self, results: &[Pentanomial], forfeits: u64) -> Option<SearchState> {
        let mut search = self.restored()?;
        let mut slopes = self.sums()?;
        let duels = Some(self.duels(&search)).filter(|duels| duels.len() == results.len())?;
        let scores: Vec<f64> = results.iter().map(Pentanomial::score).collect::<Option<_>>()?;
        for ([first, second], score) in duels.iter().zip(&scores) {
            let sides = first.iter().zip(second).zip(&self.spec.parameters);
            let steps = sides.map(|((first, second), it)| (first - second) / it.step.get());
            slopes.add(&steps.collect::<Vec<_>>(), *score);
        }
        let (values, distribution) = match &mut search {
            Search::Spsa(search) => (self.tell_spsa(search, results), Vec::new()),
            Search::Cma(search) => (self.tell_cma(search, &scores)?, search.state()),
        };
        Some(SearchState {
            values: reals(&values),
            distribution: reals(&distribution),
            sums: reals(slopes.state()),
            forfeits: self.search.forfeits.saturating_add(forfeits),
            forfeiter: self.search.forfeiter.clone(),
        })
    }

    /// All duels of a generation begin at the same values, so their moves together may overshoot. A value moves one step at most.
    fn tell_spsa(&self, search: &mut Spsa, results: &[Pentanomial]) -> Vec<f64> {
        for (duel, pairs) in (0..).zip(results) {
            let counts: [u32; 5] = (*pairs).into();
            let net_wins = (-2..).zip(counts).map(|(net, pairs)| net * pairs.cast_signed());
            search.tell(self.first_pair(duel), net_wins.sum());
        }
        let moves = search.parameters.iter().zip(floats(&self.search.values));
        moves
            .map(|(it, before)| it.value.min(before + it.last_change).max(before - it.last_change))
            .collect()
    }

    fn tell_cma(&self, search: &mut cma::Search, scores: &[f64]) -> Option<Vec<f64>> {
        let losses = (0..).zip(scores).map(|(duel, score)| (search.ask(duel), -score));
        search.tell(&losses.collect::<Vec<_>>()).ok()?;
        let ranges =
            self.spec.parameters.iter().map(|it| (it.max.get() - it.min.get()) / it.step.get());
        search.bound_spread(CMA_STEPS_MIN, ranges.fold(CMA_STEPS_MIN, f64::max));
        let weight = (AVERAGE_POWER + 1.0) / (f64::from(self.learnt) + AVERAGE_POWER + 1.0);
        let means = self.values_at(search.mean()).into_iter().zip(floats(&self.search.values));
        Some(means.map(|(mean, average)| average + weight * (mean - average)).collect())
    }

    /// For each parameter, the Elo of one step up and half the width of its 95 % interval; `None` after too few duels.
    #[must_use]
    pub fn slopes(&self) -> Option<Vec<[f64; 2]>> {
        self.sums()?.fit()
    }

    fn sums(&self) -> Option<Slopes> {
        Slopes::resume(self.spec.parameters.len(), &floats(&self.search.sums))
    }

    fn restored(&self) -> Option<Search> {
        let spec = &self.spec;
        let size = self.spec.parameters.len();
        let seed = spec.chance(Use::Search, 0).bits();
        let Method::Spsa { rate } = spec.method else {
            let strategy = cma::Strategy::new(size, spec.duels as usize, true)?;
            let search = match self.learnt {
                0 => {
                    let values = spec.parameters.iter().zip(&self.search.values);
                    let mean = values.map(|(parameter, value)| parameter.steps_to(value.get()));
                    cma::Search::new(strategy, mean.collect(), CMA_STEPS_FIRST, seed)
                }
                told => {
                    cma::Search::resume(strategy, seed, told, &floats(&self.search.distribution))
                }
            };
            return Some(Search::Cma(search?.into()));
        };
        let parameters = spec.parameters.iter().zip(&self.search.values).map(|(it, value)| {
            let range = Range::new(it.min.get(), it.max.get())?;
            Some(spsa::Parameter {
                value: value.get(),
                range,
                last_change: it.step.get(),
                last_rate: it.rate.unwrap_or(rate).get(),
            })
        });
        let schedule = Schedule::new(spec.pairs(spec.generations));
        Some(Search::Spsa(Spsa { schedule, seed, parameters: parameters.collect::<Option<_>>()? }))
    }

    /// The number of a duel's first pair in the whole search, from 1.
    fn first_pair(&self, duel: u32) -> u32 {
        self.spec.pairs(self.learnt) + duel * self.spec.pairs_per_duel + 1
    }

    fn values_at(&self, steps: &[f64]) -> Vec<f64> {
        self.spec.parameters.iter().zip(steps).map(|(it, steps)| it.at(*steps)).collect()
    }

    /// The values of both sides of each duel, as the engines get them.
    fn duels(&self, search: &Search) -> Vec<[Vec<f64>; 2]> {
        let mut chance = self.spec.chance(Use::Rounding, self.learnt);
        let mut round = |values: Vec<f64>| {
            let parameters = self.spec.parameters.iter().zip(values);
            parameters.map(|(it, value)| it.rounded(value, chance.unit())).collect()
        };
        let sides = |duel| match search {
            Search::Spsa(search) => search.ask(self.first_pair(duel)),
            Search::Cma(search) => {
                [self.values_at(&search.ask(duel)), self.values_at(search.mean())]
            }
        };
        (0..self.spec.duels).map(|duel| sides(duel).map(&mut round)).collect()
    }
}
