//! The matches of a Training: the test of a candidate, and the fixed opponents of the champions.

use ringrift_stats::{Pentanomial, Status, Test};
use serde::{Deserialize, Serialize};

use crate::check::{Checked, at_most, quoted, refuse_if, within};
use crate::data::{BlobId, DataWord};
use crate::engine_options::EngineOptions;
use crate::gauntlet::stored::Stop;
use crate::limits;
use crate::play::stored::{Contestant, Limit, Play};
use crate::run::validate::pair;
use crate::time::Span;

/// The word in the arguments or options of the gate's contestant that stands for the file of a model.
pub const MODEL: &str = "{model}";
/// Each baseline costs a run for each champion.
const BASELINES_MAX: usize = 16;
/// Each batch leaves a blob with its games.
const BATCHES_MAX: u32 = 10_000;

/// How models play each other, and the test of a candidate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GateSpec {
    /// The pattern of each contestant, with [`MODEL`] as an argument or an option.
    pub contestant: Contestant,
    /// How games are played.
    pub play: Play,
    /// When the test ends.
    pub stop: Stop,
    /// The candidates that pass.
    #[serde(default, skip_serializing_if = "GateMode::is_better")]
    pub mode: GateMode,
}

/// The candidates that pass a gate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum GateMode {
    /// Those that prove stronger than the champion.
    #[default]
    Better,
    /// Those that do not prove weaker.
    NotWorse,
    /// All, without a test.
    None,
}

impl GateMode {
    fn is_better(&self) -> bool {
        *self == Self::Better
    }
}

/// A fixed opponent of the champions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Baseline {
    /// Its name.
    pub name: String,
    /// Its arguments. If there are none, it has the gate's arguments and options, with its name for [`MODEL`].
    pub argv: Vec<String>,
    /// Its own options.
    pub options: EngineOptions,
    /// Its limit; `None` for that of the gate.
    pub limit: Option<Limit>,
}

/// Whether a word stands for a model, or for a file in it.
fn names_model(word: &str) -> bool {
    word.strip_prefix(MODEL).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl GateSpec {
    /// Whether its contestants name a file within their model.
    pub(crate) fn names_file_of_model(&self) -> bool {
        let Contestant { argv, options, .. } = &self.contestant;
        argv.iter().chain(options.values()).any(|word| word != MODEL && names_model(word))
    }

    /// A model as a contestant.
    #[must_use]
    pub fn model(&self, name: String, model: BlobId) -> Contestant {
        self.filled(name, &DataWord::Input(model).to_string())
    }

    /// A baseline as a contestant.
    pub fn opponent(&self, Baseline { name, argv, options, limit }: &Baseline) -> Contestant {
        let mut contestant = self.filled(name.clone(), name);
        if !argv.is_empty() {
            contestant.argv = argv.clone();
            contestant.options = EngineOptions::default();
        }
        let inherited = contestant.options.iter().filter(|(name, _)| options.get(name).is_none());
        let all =
            inherited.chain(options.iter()).map(|(name, value)| (name.clone(), value.clone()));
        let mut merged = EngineOptions::from_iter(all);
        if contestant.options.is_map() && options.is_map() {
            merged.sort();
        }
        Contestant { options: merged, limit: limit.unwrap_or(contestant.limit), ..contestant }
    }

    fn filled(&self, name: String, model: &str) -> Contestant {
        let mut contestant = Contestant { name, ..self.contestant.clone() };
        let words = contestant.argv.iter_mut().chain(contestant.options.values_mut());
        for word in words.filter(|word| names_model(word)) {
            word.replace_range(..MODEL.len(), model);
        }
        contestant
    }

    /// The stopping rule of its gauntlets. To test for "not worse", the hypotheses 0 and 30 become -30 and 0.
    pub fn rule(&self) -> Stop {
        let mut stop = self.stop.clone();
        let sprt = &mut stop.sprt;
        if self.mode == GateMode::NotWorse && sprt.elo0_milli >= 0 {
            sprt.elo0_milli = sprt.elo0_milli.saturating_sub(sprt.elo1_milli);
            sprt.elo1_milli = 0;
        }
        stop
    }

    /// The pairs that a candidate needs if it wins all games, if `pairs_max` allows fewer.
    pub fn pairs_lacking(&self) -> Option<u32> {
        if !self.mode.is_better() {
            return None;
        }
        let test = Test::new(&self.stop.sprt, 1).ok()?;
        let passes = |pairs: u32| {
            matches!(test.status(&Pentanomial::from([0, 0, 0, 0, pairs])), Status::AcceptH1)
        };
        if passes(self.stop.pairs_max) {
            return None;
        }
        let mut doubled = (1..u32::BITS).map(|bit| self.stop.pairs_max.saturating_mul(1 << bit));
        let mut few = self.stop.pairs_max;
        let mut enough = doubled.find(|pairs| passes(*pairs))?;
        while few + 1 < enough {
            let middle = few.midpoint(enough);
            if passes(middle) {
                enough = middle;
            } else {
                few = middle;
            }
        }
        Some(enough)
    }

    /// Checks the size and the timeout of its tasks.
    pub(crate) fn validate_tasks(&self, rating_pairs: u32) -> Checked {
        if let Some(Span(millis)) = self.play.timeout {
            let most = limits::ATTEMPT_TIMEOUT_MAX.0 / 1_000;
            within("gate.timeout_seconds", millis / 1_000, 1..=most)?;
        }
        let Some(batch) = self.play.batch else { return Ok(()) };
        refuse_if(self.play.runner.is_empty(), "gate.batch_pairs", || {
            "needs gate.play.runner: engines play one game at a time".into()
        })?;
        let least = self.stop.pairs_max.max(rating_pairs).div_ceil(BATCHES_MAX);
        within("gate.batch_pairs", batch, least..=limits::BATCH_PAIRS_MAX)
    }

    /// Checks what a gauntlet's own check does not cover.
    pub(crate) fn validate(&self, baselines: &[Baseline]) -> Checked {
        let Contestant { argv, options, .. } = &self.contestant;
        refuse_if(
            !argv.iter().chain(options.values()).any(|word| names_model(word)),
            "gate.argv",
            || {
                format!(
                    "must have the word {MODEL} or {MODEL}/FILE, or an option must have it as its value"
                )
            },
        )?;
        at_most("rating.baselines", "entries", baselines.len(), BASELINES_MAX)?;
        for (at, baseline) in baselines.iter().enumerate() {
            let path = format!("rating.baselines[{at}]");
            let name = &baseline.name;
            pair::contestant(
                &path,
                &self.opponent(baseline),
                self.play.reply_timeout,
                self.play.plies_max,
            )?;
            let is_taken = baselines.iter().take(at).any(|it| it.name == *name)
                || name.strip_prefix('g').is_some_and(|rest| rest.parse::<u32>().is_ok());
            refuse_if(is_taken, &format!("{path}.name"), || {
                format!("must not be that of a model or another baseline, but is {}", quoted(name))
            })?;
        }
        Ok(())
    }
}
