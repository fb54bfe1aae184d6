//! CMA-ES and SPSA.

use std::f64::consts::TAU;

use ringrift_stats::chance::Chance;
use ringrift_stats::tuning::Range;
use ringrift_stats::tuning::cma::{Search, Strategy};
use ringrift_stats::tuning::spsa::{Parameter, Schedule, Spsa};
use serde_json::{Value, json};

use crate::input::{expect_only, field, number};

/// No search of the cases needs a fifth of these.
const GENERATIONS_MAX: u32 = 5_000;

pub(crate) fn of(kind: &str, input: &Value) -> Option<Value> {
    Some(match kind {
        "cma_strategy_parameters" => {
            let it = strategy(input, field(input, "lambda_"));
            json!({
                "lambda_": it.weights.len(), "mu": it.weights.iter().filter(|weight| **weight > 0.0).count(),
                "mueff": it.selected, "mueff_neg": it.rejected, "c_c": it.shape_path_rate, "c_sigma": it.step_path_rate,
                "c_1": it.path_rate, "c_mu": it.generation_rate, "d_sigma": it.damping, "chi_n": it.normal_length,
                "alpha_neg": 1.0 - it.weights.iter().sum::<f64>(), "weights": it.weights,
            })
        }
        "cma_update" => updates(input),
        "cma_boundary_lin_quad" => {
            let lower: Vec<Option<f64>> = field(input, "lower");
            let upper: Vec<Option<f64>> = field(input, "upper");
            let range = |at: usize| {
                Range::new(
                    lower[at].unwrap_or(f64::NEG_INFINITY),
                    upper[at].unwrap_or(f64::INFINITY),
                )
            };
            let fold = |point: Vec<f64>| {
                (0..point.len()).map(|at| range(at).unwrap().fold(point[at])).collect::<Vec<_>>()
            };
            json!({ "mapped": field::<Vec<Vec<f64>>>(input, "points").into_iter().map(fold).collect::<Vec<_>>() })
        }
        "cma_evaluations_to_target" if input["lambdas"].is_array() => {
            let mut figures = json!({});
            for population in field::<Vec<usize>>(input, "lambdas") {
                let [generations, evaluations] = searches(input, population, 21);
                figures["success_of_21"][population.to_string()] = json!(generations.len());
                figures["median_evaluations"][population.to_string()] = json!(median(&evaluations));
            }
            figures
        }
        "cma_evaluations_to_target" => {
            let [_, evaluations] = searches(input, field(input, "lambda_"), 51);
            json!({ "median_evaluations": median(&evaluations), "success": evaluations.len() as f64 / 51.0 })
        }
        "cma_lost_workers" => {
            expect_only(input, "policy", "re-queue the same candidate until evaluated");
            let [generations, evaluations] = searches(
                input,
                4 + (1..).take_while(|k| f64::from(*k) <= 3.0 * number(input, "n").ln()).count(),
                21,
            );
            json!({
                "median_generations": median(&generations), "generations_max": generations.last(),
                "median_evaluations": median(&evaluations),
            })
        }
        "spsa_fishtest" => spsa(input),
        _ => return None,
    })
}

fn strategy(input: &Value, population: usize) -> Strategy {
    Strategy::new(field(input, "n"), population, input["negative_weights"] != false).unwrap()
}

fn objective(name: &str) -> fn(&[f64]) -> f64 {
    match name {
        "sphere" => |x| x.iter().map(|x| x * x).sum(),
        "Rosenbrock" => |x| {
            x.windows(2).map(|x| 100.0 * (x[1] - x[0] * x[0]).powi(2) + (1.0 - x[0]).powi(2)).sum()
        },
        "Rastrigin" => |x| x.iter().map(|x| 10.0 + x * x - 10.0 * (TAU * x).cos()).sum(),
        "f(x)=(x0-1)^2+10(x1+0.5)^2+0.5 x2^2, minimise" => {
            |x| (x[0] - 1.0).powi(2) + 10.0 * (x[1] + 0.5).powi(2) + 0.5 * x[2] * x[2]
        }
        other => panic!("the function {other} is unknown"),
    }
}

fn updates(input: &Value) -> Value {
    [("C", "identity"), ("p_sigma", "zero"), ("p_c", "zero")]
        .iter()
        .for_each(|(name, ours)| expect_only(input, name, *ours));
    let loss = objective(&field::<String>(input, "objective"));
    let mut search = Search::new(
        strategy(input, field(input, "lambda_")),
        field(input, "mean"),
        number(input, "sigma"),
        0,
    )
    .unwrap();
    let after = |points: Vec<Vec<f64>>| {
        search
            .tell(&points.iter().map(|point| (point.clone(), loss(point))).collect::<Vec<_>>())
            .unwrap();
        let [p_sigma, p_c] = search.paths();
        let shape = search.shape().collect::<Vec<_>>();
        json!({ "mean": search.mean(), "sigma": search.step(), "p_sigma": p_sigma, "p_c": p_c, "C": shape })
    };
    json!({ "after": field::<Vec<Vec<Vec<f64>>>>(input, "generations").into_iter().map(after).collect::<Vec<_>>() })
}

/// The generations and the evaluations of the searches that reach the target, each sorted.
fn searches(input: &Value, population: usize, seeds: u64) -> [Vec<u32>; 2] {
    let loss = objective(&field::<String>(input, "function"));
    let start: f64 = field::<String>(input, "x0").strip_prefix("all ").unwrap().parse().unwrap();
    let target = input["target"].as_f64().unwrap_or(1e-8);
    let lost = input["lost_fraction"].as_f64().unwrap_or(0.0);
    let search = |seed| {
        let mut search = Search::new(
            strategy(input, population),
            vec![start; field(input, "n")],
            number(input, "sigma0"),
            seed,
        )?;
        let mut chance = Chance::new(seed);
        let mut evaluations = 0;
        for generation in 1..=GENERATIONS_MAX {
            let evaluated = (0..).take(population).map(|index| {
                evaluations += (1..1_000).find(|_| chance.unit() >= lost).unwrap();
                let candidate = search.ask(index);
                let loss = loss(&candidate);
                (candidate, loss)
            });
            let evaluated: Vec<_> = evaluated.collect();
            if evaluated.iter().any(|(_, loss)| *loss < target) {
                return Some((generation, evaluations));
            }
            search.tell(&evaluated).unwrap();
            // It sits in a local minimum.
            if search.spread() < 1e-7 {
                break;
            }
        }
        None
    };
    let (mut generations, mut evaluations): (Vec<u32>, Vec<u32>) =
        (1..=seeds).filter_map(search).unzip();
    generations.sort_unstable();
    evaluations.sort_unstable();
    [generations, evaluations]
}

fn median(sorted: &[u32]) -> Option<&u32> {
    sorted.get(sorted.len() / 2)
}

fn spsa(input: &Value) -> Value {
    let delay = number(input, "A_ratio");
    let alpha = number(input, "alpha");
    let gamma = number(input, "gamma");
    let last_change = number(input, "c_end");
    let last_rate = number(input, "r_end");
    let schedule = Schedule { pairs: field::<u32>(input, "num_games") / 2, delay, alpha, gamma };
    let parameter = Parameter { value: 0.0, range: Range::ALL, last_change, last_rate };
    let each = |of: &dyn Fn(u32) -> f64| {
        field::<Vec<u32>>(input, "iterations").into_iter().map(of).collect::<Vec<_>>()
    };
    let step = |pair| {
        let mut search = Spsa { schedule, seed: 1, parameters: vec![parameter] };
        let flip = search.ask(pair)[0][0].signum();
        search.tell(pair, 3);
        search.parameters[0].value * flip
    };
    json!({
        "c": each(&|pair| schedule.change(&parameter, pair)), "R": each(&|pair| schedule.rate(&parameter, pair)),
        "step_for_net_plus3_flip_plus1": each(&step),
    })
}
