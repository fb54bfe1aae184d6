//! An Optimization for people: first whether its values are stronger, then the values.

use ringrift_wire::optimization::{
    Confirmation, EarlierValue, OptimizationList, OptimizationPhase, OptimizationStatus,
    OptimizationSummary, ParameterStatus,
};
use ringrift_wire::run::Verdict;
use ringrift_wire::usage::words::USED_UP;

use crate::output;
use crate::output::follow::Concerns;

/// The signs of a curve, from low to high, and its width.
const LEVELS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
const CURVE_POINTS_MAX: usize = 17;
/// Values in a line of progress.
const VALUES_SHOWN_MAX: usize = 6;

fn headline(it: &OptimizationSummary) -> String {
    let OptimizationSummary { optimization_id, phase, pairs, pairs_max, method, .. } = it;
    format!("{optimization_id} is {phase}: {pairs} of {pairs_max} pairs by {method}")
}

fn gain(test: &Confirmation) -> String {
    output::whole_elo(test.elo, test.elo_lower, test.elo_upper)
}

pub(super) fn summary(it: &OptimizationSummary) {
    output::line(&headline(it));
}

pub(super) fn progress(status: &OptimizationStatus) {
    let values = status
        .parameters
        .iter()
        .take(VALUES_SHOWN_MAX)
        .map(|it| format!("{} {}", it.name, it.value));
    let more = (status.parameters.len() > VALUES_SHOWN_MAX).then(|| "...".to_owned());
    output::note(&format!(
        "{}; {}",
        headline(&status.summary),
        Vec::from_iter(values.chain(more)).join(", ")
    ));
}

pub(super) fn list(OptimizationList { optimizations }: &OptimizationList) {
    if optimizations.is_empty() {
        return output::line(
            "no Optimizations; start one with `ringrift optimization start -f FILE`",
        );
    }
    let mut table = output::table(&[
        "optimization",
        "method",
        "phase",
        "pairs",
        "verdict",
        "elo (95 %)",
        "started",
    ]);
    for it in optimizations {
        let test = it.confirmation.as_ref();
        let [verdict, elo] = test.map_or_else(
            || ["-", "-"].map(String::from),
            |test| [test.verdict.to_string(), gain(test)],
        );
        let id = it.optimization_id.clone();
        let pairs = format!("{}/{}", it.pairs, it.pairs_max);
        table.add_row([
            id,
            it.method.to_string(),
            it.phase.to_string(),
            pairs,
            verdict,
            elo,
            output::moment(it.started_at),
        ]);
    }
    output::print_table(&table);
}

pub(super) fn show(status: &OptimizationStatus) {
    summary(&status.summary);
    match (&status.summary.confirmation, &status.why, &status.run) {
        (Some(Confirmation { verdict, finding: Some(finding), .. }), _, _) => {
            output::line(&format!("{verdict}: these values cannot be confirmed: {finding}"));
        }
        (Some(test), _, _) => {
            let judgement = match test.verdict {
                Verdict::Promote => "passed",
                Verdict::Reject => "failed",
                Verdict::Inconclusive | Verdict::Unknown(_) => "neither passed nor failed",
            };
            let pairs = output::amount(test.pairs.into(), "new pair");
            let elo = gain(test);
            output::line(&format!(
                "{}: these values {judgement} against those of the start in {pairs}; Elo (95 %): {elo}",
                test.verdict
            ));
        }
        (None, Some(why), _) => output::line(why),
        (None, None, Some(run)) => output::line(&format!("{}: {}", run.run_id, run.message)),
        (None, None, None) => {}
    }
    if status.forfeits > 0 {
        let games = output::amount(status.forfeits, "game");
        output::line(&format!(
            "{games} of the search ended by a crash, a hang, an illegal move or on time; each counts as a loss"
        ));
    }
    if let Some(values) = &status.forfeiter {
        output::line(&format!("the last one was lost with {values}"));
    }
    status.warnings.iter().for_each(|warning| output::line(warning));
    let mut table = output::table(&[
        "parameter",
        "start",
        "value",
        "history",
        "range",
        "step",
        "elo a step (95 %)",
    ]);
    for parameter in &status.parameters {
        table.add_row(row(parameter));
    }
    output::line("");
    output::print_table(&table);
    output::line(
        "ELO A STEP: the gain of one step up, as a mean over the whole search. Near a peak it is 0.",
    );
}

fn row(parameter: &ParameterStatus) -> [String; 7] {
    let ParameterStatus { name, min, max, step, value, slope, slope_error, history, .. } =
        parameter;
    let path = &Vec::from_iter(history.iter().map(|EarlierValue { value, pairs: _ }| *value));
    let start = path.first().map(f64::to_string).unwrap_or_default();
    let slope = slope
        .zip(*slope_error)
        .map_or_else(|| "-".to_owned(), |(elo, error)| format!("{elo:+.1} ± {error:.1}"));
    // The default step is a quotient, and may have many digits.
    let shown = ((step * 1e7).round() / 1e7).to_string();
    [
        name.clone(),
        start,
        value.clone(),
        curve(path, *step),
        format!("{min} to {max}"),
        shown,
        slope,
    ]
}

/// The full height is at least two steps, so a value that hardly moves looks flat.
fn curve(path: &[f64], step: f64) -> String {
    let values = || path.iter().step_by(path.len().div_ceil(CURVE_POINTS_MAX).max(1)).copied();
    let low = values().fold(f64::MAX, f64::min);
    let high = values().fold(f64::MIN, f64::max);
    let level = |value: f64| {
        let height = 0.5 + (value - f64::midpoint(low, high)) / (high - low).max(2.0 * step);
        (1..8_u8).filter(|level| height * 8.0 > f64::from(*level)).count()
    };
    values().map(|value| LEVELS[level(value)]).collect()
}

pub(super) fn concerns(status: &OptimizationStatus) -> Concerns<'_> {
    let id = &status.summary.optimization_id;
    let paused = (status.summary.phase == OptimizationPhase::Paused
        && !status.why.iter().any(|why| why.starts_with(USED_UP)))
    .then(|| format!("{id} is paused; type `ringrift optimization resume {id}`"));
    Concerns {
        troubles: status.warnings.iter().chain(&status.why).cloned().chain(paused).collect(),
        runs: status.run.as_slice(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_curve_is_flat_unless_its_value_moves_by_steps() {
        let path = [10.0, 15.5, 20.0];
        assert_eq!([1.0, 1_000.0].map(|step| curve(&path, step)), ["▁▅█", "▄▅▅"]);
        assert_eq!(curve(&[1.0; 51], 1.0).chars().count(), CURVE_POINTS_MAX);
    }
}
