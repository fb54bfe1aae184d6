//! R. Coulom's model of wins, draws and losses, and the tests of other programs that rest on it.
//!
//! RingRift decides by pairs. These figures let people compare a record of single games with the output of their own program:
//! three programs give three ratios for one record and the same bounds.

use libm::{log, log10, pow, sqrt};
use ringrift_stats::counts::Counts;
use ringrift_stats::estimate::{elo_of_score, score_of_elo};
use ringrift_stats::likelihood::{SprtModel, llr};
use ringrift_stats::normal;

/// Games that cutechess adds to the losses, the draws and the wins.
pub const CUTECHESS_PRIOR: f64 = 0.5;

/// A difference in strength, and the handicap at which the stronger player would win as often as not.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct BayesElo {
    /// The difference, on the scale of this model.
    pub elo: f64,
    /// The handicap: 0 without draws, 191 if equals draw half of their games.
    pub draw_elo: f64,
}

impl BayesElo {
    /// The model that gives exactly this record; `None` without a win or without a loss.
    #[must_use]
    pub fn of(counts: &Counts<3>) -> Option<Self> {
        Self::of_weights(counts.weights(0.0))
    }

    fn of_weights([losses, draws, wins]: [f64; 3]) -> Option<Self> {
        let win_odds = wins / (losses + draws);
        let loss_odds = losses / (wins + draws);
        (wins > 0.0 && losses > 0.0).then(|| Self {
            elo: 200.0 * log10(win_odds / loss_odds),
            draw_elo: -200.0 * log10(win_odds * loss_odds),
        })
    }

    /// The chances of a loss, a draw and a win.
    #[must_use]
    pub fn chances(self) -> [f64; 3] {
        let loss = score_of_elo(-self.elo - self.draw_elo);
        let win = score_of_elo(self.elo - self.draw_elo);
        [loss, 1.0 - loss - win, win]
    }

    /// The plain Elo of the expected score; `None` if that is 0 or 1.
    #[must_use]
    pub fn plain_elo(self) -> Option<f64> {
        let [_, draw, win] = self.chances();
        elo_of_score(win + draw / 2.0)
    }

    /// The plain Elo that one Elo of this model is worth between equals.
    #[must_use]
    pub fn scale(self) -> f64 {
        let odds = pow(10.0, -self.draw_elo / 400.0);
        4.0 * odds / ((1.0 + odds) * (1.0 + odds))
    }

    /// The log-likelihood ratio of two hypotheses that have this model's `draw_elo`.
    fn ratio(self, hypotheses: [f64; 2], weights: [f64; 3]) -> Option<f64> {
        let [lower, upper] = hypotheses.map(|elo| Self { elo, ..self }.chances());
        let seen = (0..3).filter(|result| weights[*result] > 0.0);
        let ratio: f64 =
            seen.map(|result| weights[result] * log(upper[result] / lower[result])).sum();
        ratio.is_finite().then_some(ratio)
    }
}

/// The log-likelihood ratio of fastchess with `model=bayesian`; `None` without a win or without a loss.
#[must_use]
pub fn llr_of_fastchess(hypotheses: [f64; 2], counts: &Counts<3>) -> Option<f64> {
    let seen = BayesElo::of(counts)?;
    let [lower, upper] = hypotheses.map(|elo| BayesElo { elo, ..seen }.plain_elo());
    llr(SprtModel::Logistic, [lower?, upper?], counts)
}

/// The log-likelihood ratio of OpenBench for single games; `None` without a win or without a loss.
#[must_use]
pub fn llr_of_openbench(hypotheses: [f64; 2], counts: &Counts<3>) -> Option<f64> {
    BayesElo::of(counts)?.ratio(hypotheses, counts.weights(0.0))
}

/// The log-likelihood ratio of cutechess, whose hypotheses are in plain Elo.
#[must_use]
pub fn llr_of_cutechess(hypotheses: [f64; 2], counts: &Counts<3>) -> Option<f64> {
    let weights = counts.weights(0.0).map(|count| count + CUTECHESS_PRIOR);
    let seen = BayesElo::of_weights(weights)?;
    seen.ratio(hypotheses.map(|elo| elo / seen.scale()), weights)
}

/// The likelihood of superiority of cutechess, which ignores draws; `None` if all games were drawn.
#[must_use]
pub fn los_of_cutechess(counts: &Counts<3>) -> Option<f64> {
    let [losses, _, wins] = counts.weights(0.0);
    (wins + losses > 0.0).then(|| normal::below((wins - losses) / sqrt(wins + losses)))
}
