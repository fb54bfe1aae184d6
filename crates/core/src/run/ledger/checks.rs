//! The findings of the game runners beside the scores.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::run::RunSpec;

/// The part of a ledger that comes from the text of results.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerChecks {
    /// The node count of each contestant's `bench`, as the first node reported it.
    pub bench: BTreeMap<String, u64>,
    /// Games in which a player found another winner than the referee.
    pub disputed_games: u32,
}

impl RunnerChecks {
    /// Keeps the node counts of a result. An error names one that another node has contradicted since the claim.
    pub(crate) fn accept_bench(&mut self, spec: &RunSpec, result: &str) -> Result<(), String> {
        if spec.play().is_none_or(|it| it.bench.is_none()) {
            return Ok(());
        }
        let Some(result) = with_field("\"bench\"", result) else { return Ok(()) };
        let counts = || {
            spec.typical_players()
                .filter_map(|it| Some((&it.name, result["bench"][&it.name].as_u64()?)))
        };
        for (name, found) in counts() {
            if let Some(known) = self.bench.get(name).filter(|it| **it != found) {
                return Err(format!("the bench of {name} has {found} nodes instead of {known}"));
            }
        }
        self.bench.extend(counts().map(|(name, found)| (name.clone(), found)));
        Ok(())
    }

    pub(crate) fn count_disputes(&mut self, result: &str) {
        let Some(result) = with_field("score_disputed", result) else { return };
        for game in 0..2 {
            self.disputed_games +=
                u32::from(result["of_runner"]["games"][game]["score_disputed"] == true);
        }
    }
}

/// Few results have these fields, so the others are not parsed.
fn with_field(name: &str, result: &str) -> Option<Value> {
    if result.contains(name) { serde_json::from_str(result).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_that_contradicts_the_first_count_changes_nothing() {
        let mut spec = crate::fixtures::gauntlet();
        spec.play_mut().unwrap().bench = Some([].into());
        let [new, old] = spec.contestants(0).unwrap().map(|it| &it.name);
        let mut checks = RunnerChecks::default();
        checks.accept_bench(&spec, &format!(r#"{{"bench":{{"{old}":7,"stranger":1}}}}"#)).unwrap();
        checks.accept_bench(&spec, &format!(r#"{{"bench":{{"{new}":5,"{old}":8}}}}"#)).unwrap_err();
        assert_eq!(checks.bench, [(old.clone(), 7)].into());
    }
}
