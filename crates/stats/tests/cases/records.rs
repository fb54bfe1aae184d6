//! The figures of one record of games or pairs.

use ringrift_ratings::bayeselo::{self, BayesElo};
use ringrift_stats::betting::log_evidence;
use ringrift_stats::estimate::{elo_of_nelo, nelo_error};
use ringrift_stats::likelihood::{closed_form_llr, llr, normal_llr};
use ringrift_stats::{Bounds, Counts, Estimate, Pentanomial, SprtModel, nelo};
use serde_json::{Value, json};

use crate::input::{expect_only, field, hypotheses, model, number, test};

pub(crate) fn of(kind: &str, input: &Value) -> Option<Value> {
    let single = || {
        Counts::from(
            ["losses", "draws", "wins"].map(|name| field::<Option<u32>>(input, name).unwrap_or(0)),
        )
    };
    let bounds = || Bounds::wald(number(input, "alpha"), number(input, "beta")).unwrap();
    Some(match kind {
        "sprt_bounds" => json!({ "lower": bounds().lower, "upper": bounds().upper }),
        "sprt_operating_characteristic" => {
            let expected = test(input).expectation(0.0, number(input, "true_nelo")).unwrap();
            json!({ "pass_probability": expected.pass, "expected_pairs": expected.pairs, "expected_games": 2.0 * expected.pairs })
        }
        "nelo_to_logistic" => {
            json!({ "logistic_elo": elo_of_nelo(number(input, "nelo"), number(input, "draw_ratio")) })
        }
        "bayeselo_probabilities" => {
            let model = BayesElo { elo: number(input, "elo"), draw_elo: number(input, "draw_elo") };
            let [loss, draw, win] = model.chances();
            json!({ "p_loss": loss, "p_draw": draw, "p_win": win, "logistic_elo": model.plain_elo() })
        }
        "los_wins_losses" => json!({ "los": bayeselo::los_of_cutechess(&single()) }),
        "sprt_bayeselo_scaled" => {
            expect_only(input, "prior_per_class", bayeselo::CUTECHESS_PRIOR);
            let llr = bayeselo::llr_of_cutechess(hypotheses(input), &single());
            json!({ "llr": llr, "lower": bounds().lower, "upper": bounds().upper })
        }
        "sprt_bayeselo_fixed_draw" => {
            json!({ "llr": bayeselo::llr_of_openbench(hypotheses(input), &counts(input)) })
        }
        "gsprt_llr" if input["model"] == "bayesian" => {
            json!({ "llr": bayeselo::llr_of_fastchess(hypotheses(input), &counts(input)) })
        }
        _ if input["counts"].as_array()?.len() == 3 => of_counts::<3>(kind, input, counts(input))?,
        _ => of_counts(kind, input, Pentanomial::from(field::<[u32; 5]>(input, "counts")))?,
    })
}

fn counts(input: &Value) -> Counts<3> {
    field::<[u32; 3]>(input, "counts").into()
}

fn of_counts<const K: usize>(kind: &str, input: &Value, counts: Counts<K>) -> Option<Value> {
    Some(match kind {
        "elo_estimate" => {
            let Estimate { elo, lower, upper, los } = Estimate::fixed(&counts).unwrap();
            json!({
                "score": counts.score(), "elo": elo, "elo_err": upper.zip(lower).map(|(upper, lower)| (upper - lower) / 2.0),
                "nelo": nelo(&counts), "nelo_err": nelo_error(&counts), "los": los,
            })
        }
        "gsprt_llr" => json!({
            "llr": llr(model(input), hypotheses(input), &counts),
            "llr_closed_form": closed_form_llr(model(input), hypotheses(input), &counts),
            "llr_normal_approx": normal_llr(hypotheses(input), &counts),
        }),
        "llr_range" => {
            let against_zero = |elo1| llr(model(input), [0.0, elo1], &counts);
            let ratios: Vec<_> =
                field::<Vec<f64>>(input, "elo1").into_iter().map(against_zero).collect();
            json!({ "llr": ratios })
        }
        "robustness" => {
            assert!(llr(model(input), hypotheses(input), &counts).is_none_or(f64::is_finite));
            json!({
                "closed_form": closed_form_llr(model(input), hypotheses(input), &counts),
                "logistic_model_llr": llr(SprtModel::Logistic, hypotheses(input), &counts),
            })
        }
        "sequential_estimate" => {
            let estimate = test(input).estimate(&counts).unwrap();
            json!({ "median_unbiased_elo": estimate.elo, "ci95": [estimate.lower, estimate.upper], "los": estimate.los })
        }
        "betting_evalue" => {
            let null = number(input, "null_score");
            json!({ "ln_e_stronger": log_evidence(&counts, null), "ln_e_weaker": log_evidence(&counts.mirrored(), 1.0 - null) })
        }
        "confidence_sequence" => {
            let estimate = Estimate::live(&counts).unwrap();
            json!({ "elo": [estimate.lower, estimate.upper] })
        }
        _ => return None,
    })
}
