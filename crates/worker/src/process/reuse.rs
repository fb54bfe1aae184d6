//! Programs that serve several Jobs. They are residents, and get the variables of each Job with its tasks.

use std::collections::BTreeMap;

use ringrift_spec::program::process::CLIENTS_VARIABLES;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::warm::TrainingPart;

use super::{Attempt, Residency};

const ROLE: &str = "reused";

fn is_of_run(variable: &str) -> bool {
    matches!(variable, "RINGRIFT_RUN" | "RINGRIFT_ROUND") || variable.ends_with(CLIENTS_VARIABLES)
}

/// The variables that all Jobs of one program must have in common.
pub(super) fn lasting(env: &BTreeMap<String, String>) -> impl Iterator<Item = (&String, &String)> {
    env.iter().filter(|(name, _)| !is_of_run(name))
}

pub(crate) fn part(key: &str) -> TrainingPart {
    TrainingPart {
        role: ROLE.to_owned(),
        programs_key: Some(key.to_owned()),
        ..TrainingPart::default()
    }
}

/// Whether an idle resident gives up its slot. Only Trainings spare each other.
pub(super) fn yields(resident: &TrainingPart, claimant: Option<&TrainingPart>) -> bool {
    claimant.is_none_or(|it| it != resident && (it.role == ROLE || resident.role == ROLE))
}

impl Attempt {
    /// Lets it take a program of an earlier Job with this key. Later tasks of a batch do not repeat the variables.
    pub(crate) fn reuse(&mut self, key: &str) {
        let Some(open) = self.stdin.strip_suffix(b"}\n") else { return };
        let env = ExactJson::of(&BTreeMap::from_iter(
            self.env.iter().filter(|(name, _)| is_of_run(name)),
        ));
        self.stdin = [open, b",\"env\":", env.json().as_bytes(), b"}\n"].concat();
        self.residency = Some(Residency::of(part(key)));
    }

    pub(super) fn is_reusing(&self) -> bool {
        self.reuse_key().is_some()
    }

    pub(super) fn reuse_key(&self) -> Option<&str> {
        self.residency.as_ref().filter(|it| it.part.role == ROLE)?.part.programs_key.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reused_program_yields_to_all_but_its_own_jobs() {
        let own = part("ra.default");
        let other = part("rb.default");
        let player = TrainingPart { role: "play".to_owned(), ..part("t") };
        let claimants = [None, Some(&other), Some(&player), Some(&own)];
        assert_eq!(claimants.map(|it| yields(&own, it)), [true, true, true, false]);
        assert_eq!(claimants.map(|it| yields(&player, it)), [true, true, false, true]);
    }
}
