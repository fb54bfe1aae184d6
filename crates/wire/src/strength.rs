//! The ratings of a Training's models against the GPU hours and the cost up to them.

use crate::training::{GenerationStatus, TrainingStatus};
use crate::usage::words::figure;
use crate::usage::{TrainingUsage, UsageToGeneration};

/// The rating of a model, and the use up to its generation.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Strength {
    /// The model.
    pub generation: u32,
    /// Its rating.
    pub elo: f64,
    /// Half the width of the 95 % interval.
    pub error: f64,
    /// Reserved GPU time.
    pub gpu_hours: f64,
    /// Its cost.
    pub cost: f64,
}

impl TrainingUsage {
    /// The use up to a generation; `None` if it is older than the record.
    #[must_use]
    pub fn until(&self, generation: u32) -> Option<UsageToGeneration> {
        let count = self.generations.partition_point(|used| used.generation <= generation);
        let before_all = UsageToGeneration { generation, gpu_hours: 0.0, cost: 0.0 };
        self.generations[..count].last().copied().or((generation == 0).then_some(before_all))
    }

    /// The rated models of a status, each with the use up to its generation.
    #[must_use]
    pub fn strengths(&self, status: &TrainingStatus) -> Vec<Strength> {
        let strength = |model: &GenerationStatus| {
            let [elo, error] = model.rating?;
            let UsageToGeneration { generation: _, gpu_hours, cost } =
                self.until(model.generation)?;
            Some(Strength { generation: model.generation, elo, error, gpu_hours, cost })
        };
        status.generations.iter().filter_map(strength).collect()
    }

    /// The cost of 100 Elo between the first and the last rated model; `None` if they have not gained any.
    #[must_use]
    pub fn price_of_strength(&self, status: &TrainingStatus) -> Option<String> {
        let strengths = self.strengths(status);
        let (first, last) = strengths.first().zip(strengths.last())?;
        let hundreds = Some((last.elo - first.elo) / 100.0).filter(|gain| *gain > 0.0)?;
        let hours = (last.gpu_hours - first.gpu_hours) / hundreds;
        let cost = (last.cost - first.cost) / hundreds;
        let of_hours = (hours > 0.0).then(|| format!("taken {} GPU hours", figure(hours)));
        let of_cost = (cost > 0.0).then(|| format!("cost {}", figure(cost)));
        let prices = of_hours
            .into_iter()
            .chain(of_cost)
            .reduce(|one, other| format!("{one} and {other}"))?;
        Some(format!(
            "from g{} to g{}, 100 Elo have {prices} on average",
            first.generation, last.generation
        ))
    }
}
