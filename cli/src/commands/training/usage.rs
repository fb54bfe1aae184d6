//! The part of `ringrift training show` that tells what a Training's strength has cost.

use indicatif::HumanBytes;
use ringrift_wire::training::TrainingStatus;
use ringrift_wire::usage::words::{figure, percent};
use ringrift_wire::usage::{TrainingUsage, UsageOfRun};

use crate::output;

/// The size of one plot in characters. Two fit side by side in 80 columns.
const COLUMNS: usize = 32;
const ROWS: usize = 8;

/// The plots show the generations of `status`.
pub(super) fn show(status: &TrainingStatus, usage: &UsageOfRun) {
    let Some(training) = &usage.training else { return };
    output::line(&format!("\nusage: {}", usage.amounts));
    usage.budget.iter().for_each(|budget| output::line(&format!("budget: {budget}")));
    let all = usage.amounts.gpu_hours;
    if all > 0.0 {
        for (purpose, hours) in training.gpu_hours.parts() {
            output::line(&format!(
                "  {purpose:<13} {:>9} {:>5}",
                figure(hours),
                percent(hours, all)
            ));
        }
    }
    if let Some(loss) = &training.largest_loss {
        output::line(&format!("largest loss: {}", loss.in_words(all)));
    }
    let TrainingUsage { bytes_on_nodes, bytes_in_store, .. } = *training;
    output::line(&format!(
        "data: {} on nodes, {} in the store",
        HumanBytes(bytes_on_nodes),
        HumanBytes(bytes_in_store)
    ));
    let strengths = training.strengths(status);
    let by_hours = Vec::from_iter(strengths.iter().map(|point| [point.gpu_hours, point.elo]));
    let by_cost = Vec::from_iter(strengths.iter().map(|point| [point.cost, point.elo]));
    let plots = [plot("GPU hours", &by_hours), plot("cost", &by_cost)];
    let plots = Vec::from_iter(plots.into_iter().flatten());
    let Some(first) = plots.first() else { return };
    output::line("");
    for row in 0..first.len() {
        let cells = plots.iter().map(|plot| format!("{:<1$}", plot[row], COLUMNS + 8));
        output::line(String::from_iter(cells).trim_end());
    }
    training.price_of_strength(status).iter().for_each(|sentence| output::line(sentence));
}

/// The lines of a plot of Elo against an amount; `None` without two points of which one has used any.
fn plot(amount: &str, points: &[[f64; 2]]) -> Option<Vec<String>> {
    let most = points.iter().map(|[used, _]| *used).fold(0.0, f64::max);
    if most <= 0.0 || points.len() < 2 {
        return None;
    }
    let lowest = points.iter().map(|[_, elo]| *elo).fold(f64::MAX, f64::min);
    let highest = points.iter().map(|[_, elo]| *elo).fold(lowest + 1.0, f64::max);
    let place = |share: f64, places: usize| {
        (1..places).filter(|place| share * (places - 1) as f64 >= *place as f64 - 0.5).count()
    };
    let mut grid = [[' '; COLUMNS]; ROWS];
    for [used, elo] in points {
        grid[place((highest - elo) / (highest - lowest), ROWS)][place(used / most, COLUMNS)] = '•';
    }
    let mut lines = vec![format!("Elo against {amount}")];
    for (row, cells) in grid.iter().enumerate() {
        let label = match row {
            0 => format!("{highest:+.0}"),
            _ if row == ROWS - 1 => format!("{lowest:+.0}"),
            _ => String::new(),
        };
        lines.push(format!("{label:>5} │{}", String::from_iter(cells)));
    }
    lines.push(format!("      └{}", "─".repeat(COLUMNS)));
    lines.push(format!("       0{:>1$}", figure(most), COLUMNS - 1));
    Some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_lies_at_its_share_of_both_axes() {
        let lines = plot("cost", &[[0.0, 0.0], [1.0, 300.0], [31.0, 700.0]]).unwrap();
        let column = |line: &String| line.chars().skip(7).position(|sign| sign == '•');
        let columns = Vec::from_iter(lines[1..=ROWS].iter().map(column));
        assert_eq!(columns, [Some(31), None, None, None, Some(1), None, None, Some(0)]);
        assert!(lines[1].starts_with(" +700") && lines[ROWS + 2].ends_with("31.00"), "{lines:#?}");
    }

    #[test]
    fn nodes_without_a_price_give_no_plot_of_cost() {
        assert_eq!(plot("cost", &[[0.0, 0.0], [0.0, 300.0]]), None);
    }
}
