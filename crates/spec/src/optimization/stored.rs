//! The spec of an Optimization, its check, and the specs of its runs.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use ringrift_stats::chance::Chance;
use ringrift_stats::tuning::Range;
use serde::{Deserialize, Serialize};

use crate::check::{Checked, SpecError, quoted, refuse_if, within};
use crate::data::DataWord;
use crate::data::placement::Placement;
use crate::format::{
    FORMAT_10, FORMAT_12, FORMAT_WITH_TRAINING, OPTIONS_OF_FORMAT_9_MAX, newest, since,
};
use crate::gauntlet::stored::{GauntletSpec, Stop};
use crate::limits;
use crate::play::stored::{Contestant, Openings, Play};
use crate::program::placeholder::Braces;
use crate::resources::pool;
use crate::run::stored::RunSpec;
use crate::run::validate::pair;
use crate::tournament::stored::TournamentSpec;

/// Digits after the point, and the largest value. With both, a value has the 15 digits that a float keeps.
pub const DECIMALS_MAX: u8 = 6;
const VALUE_MAX: f64 = 1e9;
/// The rates of SPSA. At the largest, one net win moves a value by a whole step.
pub const RATES: RangeInclusive<f64> = 1e-6..=1.0;
/// CMA-ES needs a better and a worse half of its duels.
const CMA_DUELS_MIN: u32 = 4;

/// The spec of an Optimization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OptimizationSpec {
    /// The search.
    pub method: Method,
    /// The pattern of each contestant.
    pub engine: Contestant,
    /// The parameters.
    pub parameters: Vec<Parameter>,
    /// The number of generations.
    pub generations: u32,
    /// Duels of one generation.
    pub duels: u32,
    /// Pairs of one duel.
    pub pairs_per_duel: u32,
    /// How games are played. All chance follows from its seed.
    pub play: Play,
    /// When the last gauntlet ends.
    pub confirm: Stop,
    /// How the placeholders in the engine's command are read.
    #[serde(default, skip_serializing_if = "Braces::is_plain")]
    pub braces: Braces,
}

/// A search.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Method {
    /// SPSA. The two sides of a duel have opposite changes.
    Spsa {
        /// The move for each net win in the last pair, in steps.
        rate: Real,
    },
    /// CMA-ES. In each duel, a candidate plays the mean.
    Cma,
}

/// A parameter of the engine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parameter {
    /// Its value takes the place of `{name}` in the engine's arguments. If they have none, it is the option of this name.
    pub name: String,
    /// Its first value.
    pub start: Real,
    /// Its smallest value.
    pub min: Real,
    /// Its largest value.
    pub max: Real,
    /// A change that is worth a few Elo.
    pub step: Real,
    /// The digits after the point that the engine gets.
    pub decimals: u8,
    /// For SPSA, its own rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Real>,
}

/// The uses of chance. Each has a seed of its own.
#[derive(Debug, Clone, Copy)]
pub enum Use {
    /// The steps of the search.
    Search,
    /// The rounding of values.
    Rounding,
    /// The order of openings.
    Openings,
}

/// 100 for two decimals.
fn scale(decimals: u8) -> f64 {
    f64::from(10_u32.pow(decimals.min(DECIMALS_MAX).into()))
}

impl Parameter {
    /// The smallest step: half of the last digit. With less, most duels would have the same value on both sides.
    #[must_use]
    pub fn step_min(decimals: u8) -> f64 {
        0.5 / scale(decimals)
    }

    /// The value as the engine gets it.
    #[must_use]
    pub fn text(&self, value: f64) -> String {
        // Adding 0.0 turns -0 into 0.
        format!("{:.*}", usize::from(self.decimals), self.rounded(value, 0.5) + 0.0)
    }

    /// A `part` of 0.5 rounds to the nearest value. With a random one from 0 to 1, 3.25 becomes 4 in a quarter of all duels.
    #[expect(clippy::cast_possible_truncation, reason = "a value has at most 15 digits")]
    pub fn rounded(&self, value: f64, part: f64) -> f64 {
        let scale = scale(self.decimals);
        let raised = value * scale + part;
        let cut = raised as i64 as f64;
        ((cut - f64::from(cut > raised)) / scale).max(self.min.get()).min(self.max.get())
    }

    /// Whether its range has only one value.
    #[must_use]
    pub fn is_fixed(&self) -> bool {
        self.min.get() >= self.max.get()
    }

    fn validate(&self) -> Checked {
        let is_plain = !self.name.contains(|it: char| it.is_control() || "{}".contains(it));
        refuse_if(
            !is_plain || !(1..=limits::NAME_BYTES_MAX).contains(&self.name.len()),
            "name",
            || {
                format!(
                    "must be a plain text of 1 to {} bytes without braces, but is {}",
                    limits::NAME_BYTES_MAX,
                    quoted(&self.name)
                )
            },
        )?;
        within("decimals", self.decimals, 0..=DECIMALS_MAX)?;
        self.validate_range()?;
        let min = self.min.get();
        let max = self.max.get();
        within("start", self.start.get(), min..=max)?;
        self.validate_digits("start", self.start.get())?;
        if let Some(rate) = self.rate {
            within("rate", rate.get(), RATES)?;
        }
        let largest = if self.is_fixed() { VALUE_MAX } else { max - min };
        within("step", self.step.get(), Self::step_min(self.decimals)..=largest)
    }

    /// Checks the part that may change while the search runs.
    ///
    /// # Errors
    /// The first fault, with its field.
    pub fn validate_range(&self) -> Checked {
        let min = self.min.get();
        let max = self.max.get();
        within("min", min, -VALUE_MAX..=VALUE_MAX)?;
        within("max", max, -VALUE_MAX..=VALUE_MAX)?;
        refuse_if(min > max, "max", || format!("must not be below min ({min}), but is {max}"))?;
        self.validate_digits("min", min)?;
        self.validate_digits("max", max)
    }

    fn unbounded(&self) -> Self {
        Self { min: (-VALUE_MAX).into(), max: VALUE_MAX.into(), ..self.clone() }
    }

    fn validate_digits(&self, field: &str, value: f64) -> Checked {
        refuse_if(
            self.unbounded().rounded(value, 0.5).total_cmp(&(value + 0.0)).is_ne(),
            field,
            || {
                format!(
                    "is {value}, which has more than {} digits after the point; set decimals",
                    self.decimals
                )
            },
        )
    }

    /// The steps from the start to a value.
    #[must_use]
    pub fn steps_to(&self, value: f64) -> f64 {
        (value - self.start.get()) / self.step.get()
    }

    /// The value that lies so many steps from the start, folded into the range.
    pub fn at(&self, steps: f64) -> f64 {
        let start = Real::get(self.start);
        let step = Real::get(self.step);
        let lower = (self.min.get() - start) / step;
        let upper = (self.max.get() - start) / step;
        start + step * Range::new(lower, upper).unwrap_or(Range::ALL).fold(steps)
    }
}

impl OptimizationSpec {
    /// The pool of pods that plays its pairs; `None` if agents do.
    #[must_use]
    pub fn pool(&self) -> Option<&str> {
        pool::among(&self.play.capabilities)
    }

    /// The pairs of so many generations.
    #[must_use]
    pub fn pairs(&self, generations: u32) -> u32 {
        generations.saturating_mul(self.duels).saturating_mul(self.pairs_per_duel)
    }

    /// The random numbers of one purpose in one generation.
    pub fn chance(&self, purpose: Use, generation: u32) -> Chance {
        Chance::of_part(self.play.seed, (purpose as u64) << 32 | u64::from(generation))
    }

    /// Chooses the placeholder rule for a new spec, which must be valid.
    pub fn bind(&mut self) {
        self.braces = Braces::needed(&self.names(), self.engine.argv.iter());
    }

    fn names(&self) -> Vec<String> {
        self.parameters.iter().map(|it| it.name.clone()).collect()
    }

    /// The engine with these values. A parameter that its command does not use becomes an option.
    #[must_use]
    pub fn contestant(&self, name: String, values: &[f64]) -> Contestant {
        let texts = self.parameters.iter().zip(values).map(|(it, value)| it.text(*value));
        self.contestant_with(name, texts.collect())
    }

    fn contestant_with(&self, name: String, texts: Vec<String>) -> Contestant {
        let mut engine = Contestant { name, ..self.engine.clone() };
        let names = self.names();
        let mut used = Vec::new();
        for word in &mut engine.argv {
            *word = self.braces.fill(word, &names, |at| {
                used.push(at);
                texts.get(at).map_or("", String::as_str)
            });
        }
        let unused = names.into_iter().zip(texts).enumerate().filter(|(at, _)| !used.contains(at));
        engine.options.extend(unused.map(|(_, option)| option));
        engine
    }

    /// Each run shuffles the openings anew. The last gauntlet counts as generation 0.
    fn play_of(&self, generation: u32) -> Play {
        Play { seed: self.chance(Use::Openings, generation).bits() >> 1, ..self.play.clone() }
    }

    /// The duels of a generation, between these values.
    pub fn tournament(&self, generation: u32, duels: &[[Vec<f64>; 2]]) -> RunSpec {
        let sides = (1..).zip(duels).flat_map(|(duel, [first, second]): (u32, _)| {
            [
                self.contestant(format!("{duel}a"), first),
                self.contestant(format!("{duel}b"), second),
            ]
        });
        let mut play = self.play_of(generation);
        // A whole book in each generation would fill the log.
        if let Openings::Book(_) = play.openings {
            let needed =
                (0..self.pairs(1)).filter_map(|index| play.openings.position(play.seed, index));
            play.openings = Openings::Book(needed.map(String::from).collect());
        }
        play.window = play.window.min(limits::RUN_OUTSTANDING_MAX / self.duels.max(1));
        RunSpec::Tournament(TournamentSpec {
            contestants: sides.collect(),
            play,
            pairs: self.pairs_per_duel,
            has_duels: true,
            is_gauntlet: false,
        })
    }

    /// The test of these values against those of the start.
    pub fn gauntlet(&self, values: &[f64]) -> RunSpec {
        RunSpec::Gauntlet(GauntletSpec {
            candidate: self.contestant("tuned".into(), values),
            baselines: vec![self.untuned()],
            play: self.play_of(0),
            stop: self.confirm.clone(),
        })
    }

    /// The engine with the values of the start, even where a corrected range leaves them out.
    fn untuned(&self) -> Contestant {
        let texts = self
            .parameters
            .iter()
            .map(|parameter| parameter.unbounded().text(parameter.start.get()));
        self.contestant_with("start".into(), texts.collect())
    }

    /// The engine with the smallest values, and with the largest.
    #[must_use]
    pub fn extremes(&self) -> [Contestant; 2] {
        [
            self.contestant("min".into(), &self.each(|parameter| parameter.min)),
            self.contestant("max".into(), &self.each(|parameter| parameter.max)),
        ]
    }

    fn each(&self, field: impl Fn(&Parameter) -> Real) -> Vec<f64> {
        self.parameters.iter().map(|it| field(it).get()).collect()
    }

    /// The words for data that a person has written into it.
    ///
    /// # Errors
    /// As [`RunSpec::data_words`].
    pub fn data_words(&self) -> Result<BTreeSet<DataWord>, String> {
        self.gauntlet(&[]).data_words()
    }

    /// The same under one rule for their placement.
    pub fn data_words_by(&self, placement: Placement) -> Result<BTreeSet<DataWord>, String> {
        self.gauntlet(&[]).data_words_by(placement)
    }

    /// Refuses a spec whose runs could not be carried out.
    ///
    /// # Errors
    /// The first fault, with its field.
    pub fn validate(&self) -> Checked {
        // The engine is copied for each contestant, so its size comes first.
        pair::contestant("engine", &self.engine, self.play.reply_timeout, self.play.plies_max)?;
        let count = self.parameters.len();
        let most = limits::CMA_PARAMETERS_MAX;
        within("parameters", count, 1..=limits::SPSA_PARAMETERS_MAX)?;
        refuse_if(self.method == Method::Cma && count > most, "parameters", || {
            format!("must be at most {most} for CMA-ES, but are {count}; use SPSA")
        })?;
        let mut names = BTreeSet::from_iter(self.engine.options.iter().map(|(name, _)| name));
        for (at, parameter) in self.parameters.iter().enumerate() {
            let checked = parameter.validate().and_then(|()| {
                refuse_if(!names.insert(&parameter.name), "name", || {
                    format!(
                        "must be unique, but {} is an option or a parameter already",
                        quoted(&parameter.name)
                    )
                })?;
                let has_unused_rate = self.method == Method::Cma && parameter.rate.is_some();
                refuse_if(has_unused_rate, "rate", || "needs method: spsa".to_owned())
            });
            checked.map_err(|it| {
                SpecError::new(format!("parameters[{at}].{}", it.field), it.problem)
            })?;
        }
        let fewest = match self.method {
            Method::Spsa { rate } => within("rate", rate.get(), RATES).map(|()| 1)?,
            Method::Cma => CMA_DUELS_MIN,
        };
        within("duels", self.duels, fewest..=limits::DUELS_MAX)?;
        let most = (limits::RUN_ITEMS_MAX / limits::DUELS_MAX)
            .min(u32::MAX / limits::GENERATIONS_MAX / self.duels);
        within("pairs_per_duel", self.pairs_per_duel, 1..=most)?;
        refuse_if(!(1..=limits::GENERATIONS_MAX).contains(&self.generations), "pairs", || {
            format!(
                "must be 1 to {}; for more, raise duels or pairs_per_duel",
                self.pairs(limits::GENERATIONS_MAX)
            )
        })?;
        self.validate_runs()
    }

    fn validate_runs(&self) -> Checked {
        let ends = [self.each(|it| it.min), self.each(|it| it.max)];
        for values in &ends {
            self.gauntlet(values).validate().map_err(|SpecError { field, problem }| {
                let field = field
                    .replacen("candidate", "engine", 1)
                    .replacen("baselines[0]", "engine", 1)
                    .replacen("stop.", "confirm.", 1);
                SpecError::new(&field, problem.replace("stop.", "confirm."))
            })?;
        }
        let pairs = self.pairs(1);
        let openings = self.play.openings.available();
        refuse_if(u64::from(pairs) > openings, "duels", || {
            format!("need {pairs} openings in each generation, but play has {openings}")
        })?;
        let duel = ends.map(|values| self.contestant(String::new(), &values));
        let bytes = serde_json::to_string(&duel)
            .map_or(usize::MAX, |text| text.len().saturating_mul(self.duels as usize));
        refuse_if(bytes > limits::DUELS_BYTES_MAX, "duels", || {
            "are too many for one log entry with so large an engine; take fewer, with more pairs_per_duel".to_string()
        })
    }

    /// The first format of the log that can hold it.
    #[must_use]
    pub fn format(&self) -> u16 {
        let Self {
            method,
            engine,
            parameters,
            generations: _,
            duels: _,
            pairs_per_duel: _,
            play,
            confirm,
            braces,
        } = self;
        let of_parameter = |parameter: &Parameter| {
            let Parameter { name: _, start: _, min: _, max: _, step: _, decimals: _, rate } =
                parameter;
            since(FORMAT_12, rate.is_some() || parameter.is_fixed())
        };
        newest([
            match method {
                Method::Spsa { rate: _ } | Method::Cma => FORMAT_WITH_TRAINING,
            },
            engine.format(play),
            newest(parameters.iter().map(of_parameter)),
            play.format(),
            confirm.format(),
            braces.format(),
            since(FORMAT_10, parameters.len() + engine.options.len() > OPTIONS_OF_FORMAT_9_MAX),
        ])
    }
}

/// A number that is written by its bits. So a new leader goes on with exactly the same search.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Real(u64);

impl Real {
    /// The number.
    #[must_use]
    pub const fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

impl From<f64> for Real {
    fn from(number: f64) -> Self {
        Self(number.to_bits())
    }
}
