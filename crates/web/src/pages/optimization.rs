//! The page of an Optimization: its current values, and whether they beat the initial ones.

use ringrift_wire::optimization::{OptimizationPhase, OptimizationStatus, ParameterStatus};
use ringrift_wire::run::{RunStatus, Verdict};

use super::run;
use crate::figures::{amount, count, interval, or_dash, part, percent, rounded, signed};
use crate::frame::{Made, Page};
use crate::parts::table::{Cell, Table};
use crate::parts::{Fact, Part};

/// The page. `run` is the same Optimization as a run.
#[must_use]
pub fn page(status: &OptimizationStatus, run: &RunStatus, made: Made) -> Page {
    let OptimizationStatus { summary, why, run: child, forfeits, forfeiter, warnings, parameters } =
        status;
    let played =
        format!("{} of {}", count(summary.pairs.into()), amount(summary.pairs_max.into(), "pair"));
    let answer = match (summary.confirmation.as_ref().map(|test| &test.verdict), &summary.phase) {
        (Some(Verdict::Promote), _) => "The tuned values beat the initial ones".to_owned(),
        (Some(Verdict::Reject), _) => "The tuned values did not pass their test".to_owned(),
        (Some(_), _) => "The test of the tuned values was inconclusive".to_owned(),
        (None, OptimizationPhase::Confirming) => "Testing the tuned values".to_owned(),
        (None, OptimizationPhase::Paused) => format!("Paused after {played}"),
        (None, _) => format!("Searching: {played} played"),
    };
    let mut facts =
        vec![run::time(run, made), Fact::new("Search", played, summary.method.to_string())];
    facts.extend(summary.confirmation.iter().map(|test| {
        let elo = test.elo.map(f64::from);
        let lower = test.elo_lower.map(f64::from);
        let upper = test.elo_upper.map(f64::from);
        Fact::new(
            "Elo over the initial values",
            or_dash(elo.map(|elo| signed(elo, 0))),
            format!("{} after {}", interval(elo, lower, upper), amount(test.pairs.into(), "pair")),
        )
    }));
    if *forfeits > 0 {
        let values = forfeiter.as_ref().map(|values| format!("last with {values}"));
        facts.push(Fact::new("Forfeited", amount(*forfeits, "game"), values.unwrap_or_default()));
    }
    let finding = summary.confirmation.as_ref().and_then(|test| test.finding.as_ref());
    let remarks =
        Vec::from_iter(finding.into_iter().chain(why).chain(warnings).map(String::as_str));
    let columns = [
        ("Parameter", ""),
        ("Value", "n"),
        ("Initial", "n"),
        ("Range", "n m"),
        ("Step", "n m"),
        ("Elo per step up", "n m"),
    ];
    let table = Table::new(columns, parameters.iter().map(parameter)).slim();
    run::head(run, answer, remarks.join("; "), made)
        .with([Part::Bar(percent(part(run.done, run.total))), Part::Facts(facts)])
        .with(table.under("Parameters", "Elo with 95 % confidence intervals"))
        .with(run::table(child.iter(), made).under("Latest run", ""))
}

fn parameter(it: &ParameterStatus) -> [Cell; 6] {
    let ParameterStatus { name, min, max, step, value, slope, slope_error, history, .. } = it;
    let initial = history.first().map(|it| it.value.to_string());
    let slope =
        slope.zip(*slope_error).map(|(elo, error)| format!("{} ± {error:.1}", signed(elo, 1)));
    let step = step.to_string();
    [
        name.clone(),
        value.clone(),
        or_dash(initial),
        format!("{min} to {max}"),
        rounded(&step).unwrap_or(step),
        or_dash(slope),
    ]
    .map(Cell::of)
}
