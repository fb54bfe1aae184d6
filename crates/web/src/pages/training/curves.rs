//! The metrics of a Training and its scores against baselines, by generation or by step.

use std::collections::BTreeMap;

use ringrift_wire::training::{Metric, StepCurves, TrainingStatus};

use crate::figures::{amount, count, rounded};
use crate::parts::chart::{Captions, Chart, Pen};

/// The share of the width that the label of a mark needs.
const LABEL_WIDTH: f64 = 0.08;
/// Larger values stand at the end of the axis, whose length must stay finite.
const VALUE_MAX: f64 = 1e300;

/// Points of generation and value, by name.
type Curves<'a> = BTreeMap<&'a str, Vec<[f64; 2]>>;

/// One chart for each baseline.
pub(super) fn scores(status: &TrainingStatus) -> Vec<Chart> {
    let mut curves = Curves::new();
    for model in &status.generations {
        for (name, score) in &model.scores {
            curves.entry(name).or_default().push([model.generation.into(), 100.0 * score]);
        }
    }
    let one = |(name, points): (&str, Vec<[f64; 2]>)| {
        let [generation, score] = *points.last()?;
        let words = format!("g{generation}, {score:.0} %");
        let across = across(status);
        let mut chart = Chart::of_fractions(
            Captions {
                name: &format!("score/{name}"),
                title: &format!("Champions against {name}"),
                unit: "generation",
            },
            "percent of the points; 50 is equal strength".to_owned(),
            format!("The last score is that of {words}."),
            [across, [0.0, 100.0]],
        );
        chart.draw(Pen::Bound, across.map(|at| [at, 50.0]));
        draw(&mut chart, &points);
        chart.point_out([generation, score], words);
        mark_changes(&mut chart, status);
        Some(chart)
    };
    curves.into_iter().filter_map(one).collect()
}

/// One chart for each reported number. Those of the trainer come first.
pub(super) fn metrics(status: &TrainingStatus) -> Vec<Chart> {
    let mut curves = Curves::new();
    for it in &status.generations {
        for (name, Metric(value)) in &it.metrics {
            curves.entry(name).or_default().push([it.generation.into(), *value]);
        }
    }
    let mut charts =
        Vec::from_iter(curves.iter().filter_map(|(name, points)| metric(status, name, points)));
    charts.sort_by_key(|chart| chart.name.starts_with("play/"));
    charts
}

fn metric(status: &TrainingStatus, name: &str, points: &[[f64; 2]]) -> Option<Chart> {
    let place = format!("in g{}", points.last()?[0]);
    let captions = Captions { name, title: name, unit: "generation" };
    let mut chart = line_chart(captions, &place, across(status), points)?;
    mark_changes(&mut chart, status);
    Some(chart)
}

/// One chart for each number that a trainer has logged more than once.
pub(super) fn by_step(step: &StepCurves) -> impl Iterator<Item = Chart> {
    step.curves.iter().filter_map(|(name, curve)| {
        let [first, .., last] = *curve.steps.as_slice() else { return None };
        let points = Vec::from_iter(curve.points().map(|(at, value)| [at as f64, value]));
        let across = [first as f64, first as f64 + 1.03 * last.saturating_sub(first).max(1) as f64];
        line_chart(
            Captions { name: &format!("step/{name}"), title: name, unit: "step" },
            &format!("at step {}", count(last)),
            across,
            &points,
        )
    })
}

/// `place` is that of the last point.
fn line_chart(
    captions: Captions<'_>,
    place: &str,
    across: [f64; 2],
    points: &[[f64; 2]],
) -> Option<Chart> {
    let [_, last] = *points.last()?;
    let (finite, faults): (Vec<[f64; 2]>, Vec<[f64; 2]>) =
        points.iter().partition(|[_, value]| value.is_finite());
    let values = || finite.iter().map(|[_, value]| value.clamp(-VALUE_MAX, VALUE_MAX));
    let low = Option::unwrap_or_default(values().reduce(f64::min));
    let high = Option::unwrap_or_default(values().reduce(f64::max));
    // The labels of a nearly constant curve would need too many digits.
    let room = (0.1 * (high - low)).max(0.01 * high.abs());
    let room = if room > 1.0 / VALUE_MAX { room } else { 1.0 };
    let mut remark = format!("{} {place}", number(last));
    if !faults.is_empty() {
        remark += &format!("; not finite in {}", amount(faults.len() as u64, captions.unit));
    }
    let ends = [across, [low - room, high + room]];
    let mut chart = Chart::of_fractions(captions, remark.clone(), remark, ends);
    draw(&mut chart, points);
    let edge = |value: f64| if value < 0.0 { low - room } else { high + room };
    faults.iter().for_each(|[at, value]| chart.draw(Pen::Faults, [[*at, edge(*value)]]));
    if let Some([at, value]) = faults.first() {
        let down = if *value < 0.0 { -10 } else { 20 };
        chart.write([*at, edge(*value)], [0, down], "say mid", number(*value));
    }
    Some(chart)
}

pub(super) fn number(value: f64) -> String {
    let text = if value.is_finite() { format!("{value:?}") } else { Metric(value).to_string() };
    rounded(&text).unwrap_or_else(|| text.trim_end_matches(".0").to_owned())
}

/// Charts share their generations, so that the marks of changes line up.
fn across(status: &TrainingStatus) -> [f64; 2] {
    let first = status.generations.first().map_or(0.0, |oldest| f64::from(oldest.generation));
    let last = status.generations.last().map_or(0.0, |newest| f64::from(newest.generation));
    [first, last + 0.03 * (last - first).max(1.0)]
}

/// A value that is not finite interrupts the line.
fn draw(chart: &mut Chart, points: &[[f64; 2]]) {
    for line in points.split(|[_, value]| !value.is_finite()) {
        match line {
            [] => {}
            [dot] => chart.draw(Pen::Dots, [*dot]),
            line => chart.draw(Pen::Data, line.iter().copied()),
        }
    }
}

/// Draws a vertical line at the first generation of each revision.
pub(super) fn mark_changes(chart: &mut Chart, status: &TrainingStatus) {
    let [[first, last], [low, high]] = chart.ends;
    let mut labelled = f64::INFINITY;
    for together in status.revisions.chunk_by(|a, b| a.generation == b.generation).rev() {
        let [oldest, later @ ..] = together else { continue };
        let at = f64::from(oldest.generation);
        if (first..=last).contains(&at) {
            chart.draw(Pen::Change, [[at, low], [at, high]]);
            if labelled - at > LABEL_WIDTH * (last - first) {
                let to = later.last().map(|it| format!("-{}", it.revision)).unwrap_or_default();
                chart.write([at, high], [0, -8], "mid", format!("r{}{to}", oldest.revision));
                labelled = at;
            }
        }
    }
}
