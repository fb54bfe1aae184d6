//! Optimizations between the wire and the core.

use ringrift_core::id::RunId;
use ringrift_core::optimization::{Method, Optimization, OptimizationSpec, Parameter};
use ringrift_core::run::Braces;
use ringrift_core::run::report::Judgement;
use ringrift_wire::optimization::{self as wire, OptimizationPhase, SearchMethod};
use ringrift_wire::pair;

use super::run::{play_of, stop_of};
use super::{demand, unix_seconds};
use crate::requests::failure::Failure;

/// The defaults of fishtest: the last rate of SPSA, and the steps in a parameter's range.
const RATE_DEFAULT: f64 = 0.002;
const STEPS_OF_RANGE: f64 = 20.0;
/// Duels of a generation, and pairs of a duel. CMA-ES needs many duels, since noise decides most ranks.
const SPSA_SIZES: (u32, u32) = (32, 1);
const CMA_SIZES: (u32, u32) = (128, 2);

/// A spec that can be run.
pub fn spec(id: &RunId, spec: wire::OptimizationSpec) -> Result<OptimizationSpec, Failure> {
    let wire::OptimizationSpec {
        method,
        engine,
        parameters,
        pairs,
        duels,
        pairs_per_duel,
        rate,
        play,
        confirm,
        resources,
    } = spec;
    let (method, usual) = match (method.unwrap_or(SearchMethod::Spsa), rate) {
        (SearchMethod::Spsa, rate) => {
            (Method::Spsa { rate: rate.unwrap_or(RATE_DEFAULT).into() }, SPSA_SIZES)
        }
        (SearchMethod::Cmaes, None) => (Method::Cma, CMA_SIZES),
        (SearchMethod::Cmaes, Some(_)) => {
            return Err(Failure::invalid("rate", "needs method: spsa"));
        }
        (SearchMethod::Unknown(word), _) => {
            return Err(Failure::invalid(
                "method",
                format!("must be spsa or cmaes, but is {word:.40}"),
            ));
        }
    };
    let (duels, pairs_per_duel) = (duels.unwrap_or(usual.0), pairs_per_duel.unwrap_or(usual.1));
    let wire::TunedEngine { argv, options, limit } = engine;
    let mut spec = OptimizationSpec {
        method,
        engine: pair::Contestant { name: "engine".to_owned(), argv, options, limit }.into(),
        parameters: parameters.into_iter().map(parameter).collect(),
        generations: pairs.div_ceil(duels.saturating_mul(pairs_per_duel).max(1)),
        duels,
        pairs_per_duel,
        confirm: stop_of(confirm, &play),
        play: play_of(play, id, demand(resources)?)?,
        braces: Braces::Plain,
    };
    spec.validate().map_err(|error| Failure::invalid(error.field, error.problem))?;
    spec.play.reserve_threads(spec.engine.options.threads());
    spec.bind();
    Ok(spec)
}

fn parameter(parameter: wire::TunedParameter) -> Parameter {
    let wire::TunedParameter { name, start, min, max, step, decimals } = parameter;
    let step =
        step.unwrap_or_else(|| ((max - min) / STEPS_OF_RANGE).max(Parameter::step_min(decimals)));
    Parameter {
        name,
        start: start.into(),
        min: min.into(),
        max: max.into(),
        step: step.into(),
        decimals,
    }
}

pub fn summary(optimization: &Optimization) -> wire::OptimizationSummary {
    let Optimization { id, queue, spec, started, is_paused, learnt, confirmation, .. } =
        optimization;
    wire::OptimizationSummary {
        optimization_id: id.to_string(),
        queue: queue.to_string(),
        method: match spec.method {
            Method::Spsa { .. } => SearchMethod::Spsa,
            Method::Cma => SearchMethod::Cmaes,
        },
        phase: match confirmation {
            Some(_) => OptimizationPhase::Complete,
            None if *is_paused => OptimizationPhase::Paused,
            None if optimization.is_searching() => OptimizationPhase::Searching,
            None => OptimizationPhase::Confirming,
        },
        started_at: unix_seconds(*started),
        pairs: spec.pairs(*learnt),
        pairs_max: spec.pairs(spec.generations),
        confirmation: confirmation.map(
            |Judgement { verdict, pairs, elo: [elo, elo_lower, elo_upper] }| wire::Confirmation {
                verdict: verdict.into(),
                pairs,
                elo,
                elo_lower,
                elo_upper,
            },
        ),
    }
}

/// The parameters with their values and slopes.
pub fn parameters(optimization: &Optimization) -> Vec<wire::ParameterStatus> {
    let (Optimization { spec, search, path, .. }, slopes) =
        (optimization, optimization.slopes().unwrap_or_default());
    let all = spec.parameters.iter().zip(&search.values).enumerate();
    let statuses = all.map(|(at, (parameter, value))| {
        let points = path.iter().filter_map(|(generation, values)| {
            Some(wire::EarlierValue {
                pairs: spec.pairs(*generation),
                value: values.get(at)?.get(),
            })
        });
        wire::ParameterStatus {
            name: parameter.name.clone(),
            min: parameter.min.get(),
            max: parameter.max.get(),
            step: parameter.step.get(),
            value: parameter.text(value.get()),
            slope: slopes.get(at).map(|[slope, _]| *slope),
            slope_error: slopes.get(at).map(|[_, error]| *error),
            history: points.collect(),
        }
    });
    statuses.collect()
}
