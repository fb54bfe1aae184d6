//! The cost of a Training's strength, and the parts of its GPU time.

use ringrift_wire::strength::Strength;
use ringrift_wire::training::TrainingStatus;
use ringrift_wire::usage::UsageOfRun;
use ringrift_wire::usage::words::{figure, percent};

use crate::figures::{self, bytes, capitalized, signed};
use crate::pages::run;
use crate::parts::chart::{Captions, Chart, Pen};
use crate::parts::table::{Cell, CellPlot, Table};
use crate::parts::{Fact, Part};

/// The main column and the one beside it.
pub(super) fn columns(status: &TrainingStatus, usage: &UsageOfRun) -> [Vec<Part>; 2] {
    let Some(training) = &usage.training else { return Default::default() };
    let all = usage.amounts.gpu_hours;
    let mut main = Vec::new();
    let charts = charts(status, usage);
    if !charts.is_empty() {
        main.push(Part::Charts(charts));
        main.extend(
            training.price_of_strength(status).map(|words| Part::Note(capitalized(&words) + ".")),
        );
    }
    let row = |(purpose, hours): (&str, f64)| {
        let bar = Cell::plot(Some(CellPlot::Bar(figures::percent(hours / all))));
        [Cell::of(purpose), bar, Cell::of(figure(hours)), Cell::of(percent(hours, all))]
    };
    let rows = training.gpu_hours.parts().into_iter().filter(|_| all > 0.0).map(row);
    let columns = [("Purpose", ""), ("Share", "plot m"), ("GPU hours", "n"), ("Of all", "n")];
    main.extend(Table::new(columns, rows).slim().under("GPU time", "reserved by its tasks"));
    let loss = training.largest_loss.iter().map(|loss| loss.in_words(all));
    main.extend(loss.map(|words| Part::Text(format!("The largest loss: {words}."))));
    let mut facts = run::usage_facts(usage);
    let stored = format!("{} in the store", bytes(training.bytes_in_store));
    facts.push(Fact::new("Data on nodes", bytes(training.bytes_on_nodes), stored));
    [main, vec![Part::heading("Usage", ""), Part::Facts(facts)]]
}

/// Strength against GPU hours and against cost.
pub(super) fn charts(status: &TrainingStatus, usage: &UsageOfRun) -> Vec<Chart> {
    let strengths =
        usage.training.as_ref().map(|training| training.strengths(status)).unwrap_or_default();
    let by_hours =
        Captions { name: "gpu-hours", title: "Strength by GPU hours", unit: "GPU hours" };
    let by_cost = Captions { name: "cost", title: "Strength by cost", unit: "cost" };
    let charts = [
        chart(by_hours, &strengths, |point| point.gpu_hours),
        chart(by_cost, &strengths, |point| point.cost),
    ];
    charts.into_iter().flatten().collect()
}

/// `None` without two ratings that differ in their amounts.
fn chart(
    captions: Captions<'_>,
    points: &[Strength],
    amount: fn(&Strength) -> f64,
) -> Option<Chart> {
    let (first, last) = points.first().zip(points.last())?;
    let width = Some(amount(last) - amount(first)).filter(|width| *width > 0.0)?;
    let low = points.iter().map(|point| point.elo - point.error).fold(f64::MAX, f64::min);
    let high = points.iter().map(|point| point.elo + point.error).fold(f64::MIN, f64::max);
    let room = 0.1 * (high - low).max(10.0);
    let ends = [[amount(first), amount(last) + 0.03 * width], [low - room, high + room]];
    let remark = format!("{} Elo at {}", signed(last.elo, 0), figure(amount(last)));
    let mut chart = Chart::of_amounts(captions, remark.clone(), remark, ends);
    for point in points {
        let at = amount(point);
        chart.draw(Pen::Whisker, [[at, point.elo - point.error], [at, point.elo + point.error]]);
        chart.draw(Pen::Dots, [[at, point.elo]]);
    }
    chart.draw(Pen::Data, points.iter().map(|point| [amount(point), point.elo]));
    Some(chart)
}
