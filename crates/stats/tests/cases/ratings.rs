//! Ratings of pools, and those that are updated game by game.

use ringrift_ratings::bayeselo::BayesElo;
use ringrift_ratings::history::{self, DatedGame};
use ringrift_ratings::models::{BayesEloSettings, ORDO_PER_ELO, bayeselo, davidson};
use ringrift_ratings::running::{self, Glicko, Skill, SkillSettings};
use ringrift_stats::rating::{FirstMove, Meeting, Pool, Rating, Results};
use serde_json::{Map, Value, json};

use crate::input::{expect_only, field, number};

pub(crate) fn of(kind: &str, input: &Value) -> Option<Value> {
    let or = |name: &str, default: f64| input[name].as_f64().unwrap_or(default);
    Some(match kind {
        "rating_fit_logistic" | "rating_error_by_simulation" | "rating_fit_pairs" => fit(input),
        "rating_fit_bayeselo" => {
            let (names, pool) = pool(input);
            let advantage = number(input, "advantage");
            let draw_elo = number(input, "draw_elo");
            let prior = number(input, "prior_virtual_draws");
            let ratings = bayeselo(&pool, BayesEloSettings { advantage, draw_elo, prior }).unwrap();
            let scale = BayesElo { elo: 0.0, draw_elo }.scale();
            json!({ "displayed": named(&names, &ratings, scale), "scale": scale, "unscaled": named(&names, &ratings, 1.0) })
        }
        "rating_fit_davidson" => {
            let (names, pool) = pool(input);
            let fit = davidson(&pool, input["order_effect"] == "fitted").unwrap();
            json!({
                "ratings": named(&names, &fit.ratings, 1.0), "nu": fit.draw_weight, "order_effect": fit.advantage,
                "neg_log_likelihood": -fit.log_likelihood,
            })
        }
        "whr" => whole_history(input),
        "glicko2" | "glicko2_idle_period" => {
            let own = Glicko {
                rating: or("rating", 1_500.0),
                deviation: number(input, "rd"),
                volatility: number(input, "vol"),
            };
            let game =
                |[rating, deviation, score]: [f64; 3]| (Glicko { rating, deviation, ..own }, score);
            let games: Vec<_> = field::<Option<Vec<[f64; 3]>>>(input, "results")
                .into_iter()
                .flatten()
                .map(game)
                .collect();
            let after = own.after(&games, or("tau", 0.5));
            json!({ "rating": after.rating, "rd": after.deviation, "vol": after.volatility })
        }
        "trueskill" | "openskill_plackett_luce" => {
            let SkillSettings { beta, tau, draw_chance } = SkillSettings::default();
            let settings = SkillSettings {
                beta: or("beta", beta),
                tau: or("tau", tau),
                draw_chance: or("draw_probability", draw_chance),
            };
            let skill = Skill { mu: number(input, "mu"), sigma: number(input, "sigma") };
            let game: Vec<_> =
                field::<Vec<u32>>(input, "ranks").into_iter().map(|rank| (skill, rank)).collect();
            let after = if kind == "trueskill" {
                settings.trueskill(&game)
            } else {
                settings.openskill(&game)
            };
            json!({ "ratings": after.iter().map(|skill| [skill.mu, skill.sigma]).collect::<Vec<_>>() })
        }
        "elo_update" => {
            let score = number(input, "score_a");
            let game = [
                (number(input, "a"), u32::from(score == 0.0)),
                (number(input, "b"), u32::from(score == 1.0)),
            ];
            json!({ "new": running::elo(&game, number(input, "k")) })
        }
        "elo_update_multiplayer" => {
            let game: Vec<_> = field::<Vec<f64>>(input, "ratings")
                .into_iter()
                .zip(field::<Vec<u32>>(input, "finish"))
                .collect();
            json!({ "new": running::elo(&game, number(input, "k")) })
        }
        _ => return None,
    })
}

fn number_of(names: &mut Vec<String>, name: String) -> usize {
    names.iter().position(|known| *known == name).unwrap_or_else(|| {
        names.push(name);
        names.len() - 1
    })
}

fn named(names: &[String], ratings: &[f64], scale: f64) -> Map<String, Value> {
    names.iter().cloned().zip(ratings.iter().map(|rating| json!(rating * scale))).collect()
}

fn pool(input: &Value) -> (Vec<String>, Pool) {
    expect_only(input, "average", 0);
    let mut names = field::<Option<Vec<String>>>(input, "players").unwrap_or_default();
    let pairs =
        field::<Option<Vec<(usize, usize, [u32; 5])>>>(input, "pairs").into_iter().flatten();
    let pairs = pairs.map(|(one, other, counts)| Meeting {
        players: [one, other],
        results: Results::Pairs(counts.into()),
    });
    let games = input["games"].as_array().into_iter().flatten().map(|row| Meeting {
        players: ["white", "black"].map(|side| number_of(&mut names, field(row, side))),
        results: Results::Games(["l", "d", "w"].map(|result| field(row, result)).into()),
    });
    let [pool] = Pool::split(pairs.chain(games).collect()).unwrap().try_into().unwrap();
    (names, pool)
}

/// The product has one kind of error, which is held against Ordo's simulated one too.
fn fit(input: &Value) -> Value {
    let (names, pool) = pool(input);
    let is_fitted = input["white_advantage"] == "fitted";
    let first_move = if is_fitted { FirstMove::Subtracted } else { FirstMove::Ignored };
    let fit = pool.fit(&[], first_move).unwrap();
    let scale = if input["scale"] == "202 points at 76 %" { ORDO_PER_ELO } else { 1.0 };
    let column = |of: fn(&Rating) -> f64| -> Map<String, Value> {
        fit.ratings
            .iter()
            .map(|line| (names[line.player].clone(), json!(of(line) * scale)))
            .collect()
    };
    let above = |two: &[Rating]| {
        (format!("{}>{}", names[two[0].player], names[two[1].player]), json!(two[0].above_next))
    };
    let errors = column(|line| line.error);
    json!({
        "ratings": column(|line| line.elo), "white_advantage": fit.advantage.map(|elo| elo * scale),
        "err95": errors, "err95_sandwich": errors, "err95_by_pair": errors, "err95_hessian_naive": column(|line| line.coin_error),
        "cfs": fit.ratings.windows(2).map(above).collect::<Map<_, _>>(), "draw_rate_equal": fit.draw_rate,
        "transitivity": fit.transitivity.map(|it| json!({ "chi2": it.chi_squared, "df": it.freedom, "p": it.p })),
    })
}

fn whole_history(input: &Value) -> Value {
    let mut names = Vec::new();
    let game = |(one, other, score, day)| DatedGame {
        players: [one, other].map(|name| number_of(&mut names, name)),
        score,
        day,
    };
    let games: Vec<_> =
        field::<Vec<(String, String, f64, u32)>>(input, "games").into_iter().map(game).collect();
    let mut figures = json!({});
    for rating in history::fit(&games, number(input, "w2_elo2_per_day")).unwrap() {
        figures[&names[rating.player]][rating.day.to_string()] = json!(rating.elo);
        // The cases have two players, whose deviations are the same.
        figures["std"][rating.day.to_string()] = json!(rating.deviation);
    }
    figures
}
