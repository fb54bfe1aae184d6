//! Custom resources as runs: the YAML that `kubectl apply` takes, for a cluster without Kubernetes too.
//!
//! The spec `{template: {command: [train]}, maxAttempts: 2}` of a Job is `{"argv": ["train"], "max_attempts": 2}` for the
//! agents.

mod deprecated;
mod file;
mod object;
mod spelling;

use serde_json::Value;

pub use self::deprecated::DeprecatedField;
pub use self::object::{API_VERSION, job_object, training_object};
pub use self::spelling::Spelling;
use crate::budget::{Budget, BudgetManifest};
use crate::control::Control;
use crate::gauntlet::manifest::GauntletSpec;
use crate::job::manifest::JobSpec;
use crate::manifest::inside;
pub use crate::manifest::{ManifestError, Target, number};
use crate::optimization::manifest::OptimizationSpec;
use crate::submit::http::RunSpec;
use crate::tournament::manifest::TournamentSpec;
use crate::training::manifest::TrainingSpec;

/// The spec of a custom resource that is a run.
#[derive(Debug)]
#[expect(missing_docs, reason = "each variant is a kind")]
pub enum Manifest {
    Job(Box<JobSpec>),
    Gauntlet(Box<GauntletSpec>),
    Tournament(Box<TournamentSpec>),
    Training(Box<TrainingSpec>),
    Optimization(Box<OptimizationSpec>),
}

impl Manifest {
    /// Its queue and its HTTP form.
    ///
    /// # Errors
    /// [`ManifestError`] for the first field that cannot be converted.
    pub fn into_http(self, target: Target) -> Result<(String, RunSpec), ManifestError> {
        let queue = self.control().queue_name.clone();
        let spec = match self {
            Self::Job(it) => it.into_http(target).map(RunSpec::Job),
            Self::Gauntlet(it) => it.into_http(target).map(RunSpec::Gauntlet),
            Self::Tournament(it) => it.into_http(target).map(RunSpec::Tournament),
            Self::Training(it) => it.into_http(target).map(Box::new).map(RunSpec::Training),
            Self::Optimization(it) => it.into_http(target).map(Box::new).map(RunSpec::Optimization),
        };
        Ok((queue, spec.map_err(inside("spec"))?))
    }

    fn control(&self) -> &Control {
        match self {
            Self::Job(it) => &it.control,
            Self::Gauntlet(it) => &it.control,
            Self::Tournament(it) => &it.control,
            Self::Training(it) => &it.control,
            Self::Optimization(it) => &it.control,
        }
    }
}

/// The queue and the run of a resource in a file, for agents without a controller.
///
/// # Errors
/// [`ManifestError`] for the first field that is unknown or out of range.
pub fn run(kind: &str, mut spec: Value) -> Result<(String, RunSpec), ManifestError> {
    // It selects a controller, so any value is ignored.
    take(&mut spec, "clusterName");
    if !matches!(spec["queueName"], Value::Null | Value::String(_)) {
        return Err(ManifestError::new("spec.queueName", "must be a name"));
    }
    let manifest = match kind {
        "Job" => file::read(spec).map(Manifest::Job),
        "Gauntlet" => file::read(spec).map(Manifest::Gauntlet),
        "Tournament" => file::read(spec).map(Manifest::Tournament),
        "Training" => file::read(spec).map(Manifest::Training),
        "Optimization" => file::read(spec).map(Manifest::Optimization),
        _ => {
            let kinds = "Job, Gauntlet, Tournament, Training, Optimization";
            return Err(ManifestError::new("kind", format!("is {kind:?}, not one of {kinds}")));
        }
    };
    manifest.map_err(inside("spec"))?.into_http(Target::Agents)
}

/// Takes the budget out of the spec of a resource in a file, since HTTP has it beside the spec.
///
/// # Errors
/// [`ManifestError`] for a limit that is unknown or out of range.
pub fn take_budget(spec: &mut Value) -> Result<Option<Budget>, ManifestError> {
    let Some(mut budget) = take(spec, "budget") else { return Ok(None) };
    // A file may have the fractions that a resource must quote.
    for limit in budget.as_object_mut().into_iter().flat_map(|limits| limits.values_mut()) {
        if limit.is_f64() {
            *limit = limit.to_string().into();
        }
    }
    let manifest = serde_json::from_value::<BudgetManifest>(budget)
        .map_err(|error| ManifestError::new("spec.budget", format!("cannot be read: {error}")))?;
    manifest.into_http().map(Some).map_err(inside("spec.budget"))
}

/// Writes a budget into an object.
pub fn put_budget(object: &mut Value, budget: Option<Budget>) {
    if let Some(budget) = budget {
        object["spec"]["budget"] = serde_json::json!(BudgetManifest::from(budget));
    }
}

/// Removes the field at a path such as `template.image`, and returns it unless it is null.
fn take(whole: &mut Value, path: &str) -> Option<Value> {
    match path.split_once('.') {
        Some((outer, rest)) => take(whole.get_mut(outer)?, rest),
        None => whole.as_object_mut()?.remove(path).filter(|value| !value.is_null()),
    }
}

#[cfg(test)]
mod tests {
    use ringrift_support::specs::{Part, cases, with};
    use serde_json::json;

    use super::*;

    fn job(fields: &Value) -> Value {
        with(json!({ "template": { "command": ["x"] } }), fields)
    }

    /// A whole spec around the fields of a case, as a custom resource has it and as the agents have it.
    fn whole(part: Part, [object, agents]: [Value; 2]) -> (&'static str, [Value; 2]) {
        let engine = json!({ "name": "old", "command": ["own"], "limit": { "nodes": 9 } });
        let for_agents = json!({ "name": "old", "argv": ["own"], "limit": { "nodes": 9 } });
        match part {
            Part::Process | Part::Job => {
                ("Job", [job(&object), with(json!({ "argv": ["x"] }), &agents)])
            }
            Part::Contestant => {
                let new = |engine: &Value| with(engine.clone(), &json!({ "name": "new" }));
                let object = with(new(&engine), &object);
                let agents = with(new(&for_agents), &agents);
                let both = [(engine, object), (for_agents, agents)];
                let both = both.map(|(old, new)| json!({ "candidate": new, "baselines": [old] }));
                ("Gauntlet", both)
            }
            Part::Game => {
                let players = |one: Value| json!({ "contestants": [one] });
                let object = with(players(engine), &json!({ "play": object }));
                ("Tournament", [object, with(players(for_agents), &json!({ "play": agents }))])
            }
            Part::Gauntlet => {
                let around = |one: Value| json!({ "candidate": one, "baselines": [] });
                ("Gauntlet", [with(around(engine), &object), with(around(for_agents), &agents)])
            }
            Part::Tournament => ("Tournament", [object, agents]),
        }
    }

    #[test]
    fn every_spec_means_the_same_in_both_spellings() {
        let mut compared = 0;
        for (part, spellings, refused) in cases() {
            let (kind, [object, agents]) = whole(part, spellings);
            let kind_of_run = kind.to_ascii_lowercase();
            let expected =
                serde_json::from_value::<RunSpec>(json!({ kind_of_run: agents.clone() }));
            match (run(kind, object.clone()), expected) {
                (Ok((_, run)), Ok(expected)) => {
                    assert_eq!(run, expected, "{object}");
                    compared += 1;
                }
                // The agents check bounds, not the translation. It only refuses what no number can hold.
                (Err(_), _) if refused.is_some() => {}
                (run, expected) => panic!("{object}: {run:?} instead of {expected:?}"),
            }
        }
        assert!(compared > 60, "{compared}");
    }

    #[test]
    fn a_file_may_be_looser_than_an_object() {
        let loose = json!({
            "contestants": [
                { "name": "a", "command": ["a"], "limit": { "clock": 10 }, "options": { "Ponder": true } },
                { "name": "b", "command": ["b"], "limit": { "depth": 1 }, "options": [{ "name": "Hash", "value": 8 }] },
            ],
            "play": { "variant": "chess960", "draw": {}, "pliesMax": null, "seed": u64::MAX },
            "resources": { "cpu": 0.5 }, "clusterName": "default", "suspend": false,
        });
        let expected = json!({ "tournament": {
            "contestants": [
                { "name": "a", "argv": ["a"], "limit": { "clock": { "base_ms": 10_000 } }, "options": { "Ponder": "true" } },
                { "name": "b", "argv": ["b"], "limit": { "depth": 1 }, "options": { "Hash": "8" } },
            ],
            "play": { "rules": { "variant": "chess960" }, "seed": u64::MAX }, "resources": { "cpu": 0.5 },
        } });
        assert_eq!(run("Tournament", loose).unwrap().1, serde_json::from_value(expected).unwrap());
    }

    #[test]
    fn a_file_may_have_parts_of_a_training_in_the_http_form() {
        let program = json!({ "command": ["x"] });
        let programs = json!({ "initial": program, "play": program, "train": program });
        let loose = json!({
            "generation": { "games": 8, "games_per_shard": 2 }, "window": [], "react": { "pace": { "elo_slow": 3 } },
            "play": { "command": ["x"], "state": false, "resources": { "gpu": 1 } },
        });
        let strict = json!({
            "generation": { "games": 8, "gamesPerShard": 2 }, "react": { "pace": { "eloSlow": 3 } }, "resources": { "gpu": 1 },
        });
        let read = |fields| {
            let mut spec = with(programs.clone(), fields);
            Spelling::upgrade("Training", &mut spec);
            run("Training", spec).unwrap()
        };
        assert_eq!(read(&loose), read(&strict));
    }

    #[test]
    fn a_fault_is_named_in_the_words_of_the_resource() {
        let job = |more: Value| run("Job", job(&more));
        for (spec, expected) in [
            (
                json!({ "maxAttempts": -1 }),
                "spec.maxAttempts: invalid value: integer `-1`, expected u32",
            ),
            (json!({ "template": { "comand": ["x"] } }), "spec.template.comand: unknown field"),
            (json!({ "template": { "command": [7] } }), "spec.template.command[0]: invalid type"),
            (json!({ "template": 7 }), "spec.template: must be an object"),
            (
                json!({ "template": { "command": ["x"], "image": "python" } }),
                "spec.template.image: needs Kubernetes",
            ),
            (
                json!({ "template": { "command": ["x"], "env": [{ "name": "A", "valueFrom": {} }] } }),
                "spec.template.env[0].valueFrom: needs",
            ),
            (json!({ "suspend": true }), "spec.suspend: needs Kubernetes"),
            (json!({ "max_attempts": 1 }), "spec.max_attempts: unknown field"),
            (
                json!({ "resources": { "gpu": "-250m" } }),
                "spec.resources.gpu: is \"-250m\", not a quantity",
            ),
            (json!({ "queueName": 7 }), "spec.queueName: must be a name"),
            (json!({ "resources": [] }), "spec.resources: must be an object"),
            (
                json!({ "template": { "command": ["x"], "mode": "stream" } }),
                "spec.template.mode: is \"stream\", not Process or Stream",
            ),
            (json!({ "priority": 256 }), "spec.priority: invalid value"),
            (json!({ "resources": { "gpus": 1 } }), "spec.resources.gpus: unknown field"),
            (json!({ "onDisconnect": "go" }), "spec.onDisconnect: is \"go\", not Stop or Continue"),
        ] {
            let refusal = job(spec).unwrap_err().to_string();
            assert!(refusal.starts_with(expected), "{refusal}");
        }
        let among = |limit: Value| {
            let engine = json!({ "name": "a", "command": ["own"], "limit": limit });
            run("Tournament", json!({ "contestants": [engine] })).unwrap_err()
        };
        for limit in [json!({ "nodes": 1, "depth": 2 }), json!({})] {
            assert!(
                among(limit)
                    .to_string()
                    .starts_with("spec.contestants[0].limit: must have exactly one")
            );
        }
        assert_eq!(
            among(json!({ "moveTimeMilliseconds": -1 })).field,
            "spec.contestants[0].limit.moveTimeMilliseconds"
        );
        assert_eq!(run("Pod", json!({})).unwrap_err().field, "kind");
    }
}
