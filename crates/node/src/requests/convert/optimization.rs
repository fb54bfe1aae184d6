//! Optimizations between the wire and the core.

use ringrift_core::id::RunId;
use ringrift_core::optimization::{Method, Optimization, OptimizationSpec, Real};
use ringrift_core::run::report::Judgement;
use ringrift_wire::optimization::{self as wire, OptimizationPhase, SearchMethod};

use super::run::PARSERS;
use super::unix_seconds;
use super::words;
use crate::requests::failure::Failure;

/// A spec that can be run.
pub fn spec(id: &RunId, spec: wire::OptimizationSpec) -> Result<OptimizationSpec, Failure> {
    Ok(ringrift_spec::optimization::http::spec(PARSERS, id, spec)?)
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
                verdict: words::verdict(verdict),
                pairs,
                elo,
                elo_lower,
                elo_upper,
                finding: optimization.finding.clone(),
            },
        ),
    }
}

/// The parameters with their values and slopes.
pub fn parameters(optimization: &Optimization) -> Vec<wire::ParameterStatus> {
    let Optimization { spec, search, path, clamped, .. } = optimization;
    let slopes = optimization.slopes().unwrap_or_default();
    let all = spec.parameters.iter().zip(&search.values).enumerate();
    let statuses = all.map(|(at, (parameter, value))| {
        let points = path.iter().filter_map(|(generation, values)| {
            Some(wire::EarlierValue {
                pairs: spec.pairs(*generation),
                value: values.get(at)?.get(),
            })
        });
        let slope = slopes.get(at).filter(|[_, error]| *error > 0.0);
        let rate = match spec.method {
            Method::Spsa { rate } => Some(parameter.rate.unwrap_or(rate).get()),
            Method::Cma => None,
        };
        wire::ParameterStatus {
            name: parameter.name.clone(),
            min: parameter.min.get(),
            max: parameter.max.get(),
            clamped_from: clamped
                .get(&parameter.name)
                .map(|given| [given.min, given.max].map(Real::get)),
            step: parameter.step.get(),
            decimals: parameter.decimals,
            rate,
            value: parameter.text(value.get()),
            slope: slope.map(|[slope, _]| *slope),
            slope_error: slope.map(|[_, error]| *error),
            history: points.collect(),
        }
    });
    statuses.collect()
}

/// The ranges that the engine has narrowed.
pub fn warnings(optimization: &Optimization) -> Vec<String> {
    let warnings = optimization.spec.parameters.iter().filter_map(|parameter| {
        let given = optimization.clamped.get(&parameter.name)?;
        let [min, max] = [given.min, given.max].map(Real::get);
        Some(format!(
            "the engine does not take {} from {min} to {max}, so its range is {} to {}",
            parameter.name,
            parameter.min.get(),
            parameter.max.get()
        ))
    });
    warnings.collect()
}
