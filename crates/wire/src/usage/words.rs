//! Usage in words, the same in the terminal and on pages.

use std::fmt;

use super::{
    BudgetStatus, GpuHours, IdleTask, LargestLoss, LossCause, UsageAmounts, UsageKey, UsageRow,
    UsageTable,
};

/// Stands for a load that no driver has told.
pub const UNKNOWN: &str = "unknown";

/// Begins the message of a run that is paused at its budget.
pub const USED_UP: &str = "its budget is used up";
/// Stands for a table without rows.
pub const NO_USAGE: &str = "no task or priced node has used anything in this selection";
/// The columns of [`UsageRow::figures`].
pub const FIGURE_COLUMNS: [&str; 7] =
    ["GPU hours", "GPU load", "CPU hours", "CPU used", "lost", "evicted", "cost"];

/// Hours or money with two decimals, and with more where those would hide the first three digits.
#[must_use]
pub fn figure(number: f64) -> String {
    let decimals = match number {
        0.0 => 0,
        ..0.01 => 5,
        ..0.1 => 4,
        ..1.0 => 3,
        _ => 2,
    };
    format!("{number:.decimals$}")
}

/// A part of a whole, such as `83 %`.
#[must_use]
pub fn percent(part: f64, whole: f64) -> String {
    format!("{:.0} %", if whole > 0.0 { 100.0 * part / whole } else { 0.0 })
}

impl UsageAmounts {
    /// How busy the reserved GPUs were, such as `83 %`; `None` if none were reserved.
    #[must_use]
    pub fn gpu_load(&self) -> Option<String> {
        let load = self.gpu_busy_hours.map(|busy| percent(busy, self.gpu_measured_hours));
        (self.gpu_hours > 0.0).then(|| load.unwrap_or_else(|| UNKNOWN.to_owned()))
    }
}

/// Such as `2.50 GPU hours (load 83 %), 1.20 CPU hours used, cost 7.50`.
impl fmt::Display for UsageAmounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(load) = self.gpu_load() {
            write!(f, "{} GPU hours (load {load}), ", figure(self.gpu_hours))?;
        }
        write!(f, "{} CPU hours used", figure(self.cpu_busy_hours))?;
        if self.cost > 0.0 {
            write!(f, ", cost {}", figure(self.cost))?;
        }
        Ok(())
    }
}

impl UsageRow {
    /// The cells below [`FIGURE_COLUMNS`].
    #[must_use]
    pub fn figures(&self) -> [String; 7] {
        let amounts = &self.amounts;
        let attempts = |count: u64, gpu_hours: f64| match count {
            0 => None,
            _ if gpu_hours > 0.0 => Some(format!("{count} ({} GPU h)", figure(gpu_hours))),
            _ => Some(count.to_string()),
        };
        let cells = [
            Some(figure(amounts.gpu_hours)),
            amounts.gpu_load().filter(|_| !self.idle),
            Some(figure(amounts.cpu_hours)),
            (!self.idle).then(|| figure(amounts.cpu_busy_hours)),
            attempts(amounts.lost_attempts, amounts.lost_gpu_hours),
            attempts(amounts.evicted_attempts, amounts.evicted_gpu_hours),
            Some(figure(amounts.cost)),
        ];
        cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}

impl UsageTable {
    /// The cells of a row below the keys. The last one marks an idle row.
    #[must_use]
    pub fn names_of(&self, row: &UsageRow) -> Vec<String> {
        let name = |key: &UsageKey| match (row.key(key), row.idle && Some(key) == self.by.last()) {
            (Some(name), true) => format!("{name} (idle)"),
            (None, true) => "(idle)".to_owned(),
            (name, false) => name.unwrap_or("-").to_owned(),
        };
        self.by.iter().map(name).collect()
    }

    /// The lines below the table.
    #[must_use]
    pub fn sums(&self) -> Vec<String> {
        let mut lines = vec![format!("all tasks: {}", self.tasks)];
        if self.rows.iter().any(|row| row.idle) {
            let idle = self.cost - self.tasks.cost;
            lines.push(format!(
                "whole cost: {}, of which {} ({}) for idle nodes",
                figure(self.cost),
                figure(idle),
                percent(idle, self.cost)
            ));
        }
        lines
    }
}

/// Such as `2.50 of 10 GPU hours, cost 7.50 of 40`.
impl fmt::Display for BudgetStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { limits, gpu_hours, cost, exhausted: _ } = *self;
        let of_hours =
            limits.gpu_hours.map(|most| format!("{} of {most} GPU hours", figure(gpu_hours)));
        let of_cost = limits.cost.map(|most| format!("cost {} of {most}", figure(cost)));
        f.write_str(&Vec::from_iter(of_hours.into_iter().chain(of_cost)).join(", "))
    }
}

impl GpuHours {
    /// Each part with its name.
    #[must_use]
    pub const fn parts(&self) -> [(&'static str, f64); 6] {
        let Self { self_play, training, matches, startup, transfers, repeated } = *self;
        [
            ("self-play", self_play),
            ("training", training),
            ("matches", matches),
            ("start-up", startup),
            ("transfers", transfers),
            ("repeated work", repeated),
        ]
    }
}

impl LargestLoss {
    /// A sentence with its share of all GPU hours, and its remedy.
    #[must_use]
    pub fn in_words(&self, all_gpu_hours: f64) -> String {
        let cause = match &self.cause {
            LossCause::Startup => "programs start",
            LossCause::Transfers => "tasks wait for their files",
            LossCause::Repeated => "work is repeated",
            LossCause::IdleSelfPlay => "players leave their GPUs idle",
            LossCause::IdleTraining => "the trainer leaves its GPUs idle",
            LossCause::IdleMatches => "matches leave their GPUs idle",
            LossCause::Unknown(word) => word,
        };
        let share = percent(self.gpu_hours, all_gpu_hours);
        format!("{cause} for {share} of the GPU time; {}", self.remedy)
    }
}

impl IdleTask {
    /// The sentence after its name.
    #[must_use]
    pub fn in_words(&self) -> String {
        let Self { name: _, node_id, gpus, idle_seconds } = self;
        let held = match gpus {
            ..1.0 => format!("{gpus} of a GPU"),
            1.0 => "a GPU".to_owned(),
            _ => format!("{gpus} GPUs"),
        };
        format!("has left {held} on {node_id} idle for {:.0} min", idle_seconds / 60.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_figure_keeps_three_digits() {
        let figures = [0.0, 0.001_234, 0.012_34, 0.123_4, 1.234, 1_234.5].map(figure);
        assert_eq!(figures, ["0", "0.00123", "0.0123", "0.123", "1.23", "1234.50"]);
    }

    #[test]
    fn a_load_that_no_driver_has_told_is_not_zero() {
        let unknown = UsageAmounts { gpu_hours: 2.0, ..UsageAmounts::default() };
        let idle = UsageAmounts { gpu_busy_hours: Some(0.0), gpu_measured_hours: 1.0, ..unknown };
        let loads = [UsageAmounts::default(), unknown, idle].map(|amounts| amounts.gpu_load());
        assert_eq!(loads, [None, Some("unknown".to_owned()), Some("0 %".to_owned())]);
    }
}
