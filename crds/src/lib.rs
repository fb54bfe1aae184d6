//! RingRift's custom resources: group `ringrift.dev`, version `v1alpha1`, category `ringrift`.
//!
//! The work of an object cannot change, so that games or tasks of two specs are never mixed. Only a
//! Training may, since it records the spec of each generation. The status is a digest of limited size; the full record (every pair, every log) stays with the agents.
//!
//! The API server itself enforces every rule here: bounds by the schema, relations between fields by CEL.
//! No webhook is needed that could be down when an object is written.
#![expect(
    clippy::duplicated_attributes,
    reason = "the printed columns of a kind are one attribute each and share words"
)]
#![expect(unreachable_pub, reason = "KubeSchema repeats each type inside a function")]

pub mod condition;
mod deprecated;
pub mod engine;
pub mod pool;
pub mod queue;
mod runs;
pub mod status;

pub use engine::Engine;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSONSchemaProps, JSONSchemaPropsOrArray, ValidationRule,
};
use kube::CustomResourceExt as _;
pub use pool::RunnerPool;
pub use queue::WorkQueue;
pub use runs::{
    Gauntlet, GauntletSpec, Job, JobSpec, Optimization, OptimizationSpec, Tournament,
    TournamentSpec, Training, TrainingSpec,
};
use serde_json::Value;
pub use status::Status;

/// The API group of all kinds.
pub const GROUP: &str = "ringrift.dev";
/// The finalizer that keeps a deleted object until its run is cancelled.
pub const FINALIZER: &str = "ringrift.dev/run";

/// The annotation that keeps Helm from deleting the definition, and with it every object.
const KEEP: (&str, &str) = ("helm.sh/resource-policy", "keep");

const RANGES_CHANGE: &str = ", except for min and max";

/// Every definition, in order of name.
#[must_use]
pub fn all() -> Vec<CustomResourceDefinition> {
    let of_run = |kind: CustomResourceDefinition| {
        freeze(deprecated::accept(kind), |field| !runs::CHANGING.contains(&field))
    };
    let gauntlet = of_run(Gauntlet::crd());
    let job = of_run(Job::crd());
    let tournament = of_run(Tournament::crd());
    let optimization = freeze(Optimization::crd(), |field| {
        field == "priority" || !runs::CHANGING.contains(&field)
    });
    let training = freeze(Training::crd(), |field| runs::FROZEN.contains(&field));
    let pool = freeze(RunnerPool::crd(), |field| field == "clusterName");
    let queue = freeze(WorkQueue::crd(), |field| field == "clusterName");
    let mut definitions =
        vec![Engine::crd(), gauntlet, job, optimization, pool, tournament, training, queue];
    for definition in &mut definitions {
        let annotations = definition.metadata.annotations.get_or_insert_default();
        annotations.insert(KEEP.0.to_owned(), KEEP.1.to_owned());
    }
    definitions
}

/// Adds a rule for each field of the spec that must not change.
fn freeze(
    mut definition: CustomResourceDefinition,
    is_frozen: impl Fn(&str) -> bool,
) -> CustomResourceDefinition {
    let kind = &definition.spec.names.kind;
    let schemas = definition
        .spec
        .versions
        .iter_mut()
        .filter_map(|it| it.schema.as_mut()?.open_api_v3_schema.as_mut());
    for spec in schemas.filter_map(|schema| schema.properties.as_mut()?.get_mut("spec")) {
        let frozen = spec.properties.iter().flatten().filter(|(field, _)| is_frozen(field));
        let rules = frozen.map(|(field, schema)| {
            let (rule, exception) = match (kind.as_str(), field.as_str()) {
                ("Gauntlet", "test") => (only_more_pairs(schema), ", except for a larger pairsMax"),
                ("Optimization", "parameters") => {
                    ("size(self.parameters) == size(oldSelf.parameters)".to_owned(), RANGES_CHANGE)
                }
                _ => (unchanged(field), ""),
            };
            ValidationRule {
                rule,
                message: Some(format!("{field} must not change{exception}: create a new {kind}")),
                reason: Some("FieldValueForbidden".to_owned()),
                field_path: Some(format!(".{field}")),
                ..ValidationRule::default()
            }
        });
        spec.x_kubernetes_validations.get_or_insert_default().extend(rules);
        if kind == "Optimization" {
            freeze_all_but_ranges(spec);
        }
    }
    definition
}

/// The API server matches the old and the new parameters by their names.
fn freeze_all_but_ranges(spec: &mut JSONSchemaProps) {
    let parameters = spec.properties.as_mut().and_then(|fields| fields.get_mut("parameters"));
    let Some(JSONSchemaPropsOrArray::Schema(parameter)) =
        parameters.and_then(|list| list.items.as_mut())
    else {
        return;
    };
    let fields = parameter.properties.iter().flatten().map(|(field, _)| field.as_str());
    let rules = fields.filter(|field| !["name", "min", "max"].contains(field)).map(|field| {
        ValidationRule {
            rule: unchanged(field),
            message: Some(format!(
                "parameters must not change{RANGES_CHANGE}: create a new Optimization"
            )),
            reason: Some("FieldValueForbidden".to_owned()),
            field_path: Some(format!(".{field}")),
            ..ValidationRule::default()
        }
    });
    parameter.x_kubernetes_validations.get_or_insert_default().extend(rules);
}

fn unchanged(path: &str) -> String {
    format!(
        "has(self.{path}) ? has(oldSelf.{path}) && self.{path} == oldSelf.{path} : !has(oldSelf.{path})"
    )
}

/// Any other change of a test would void its error rates.
fn only_more_pairs(test: &JSONSchemaProps) -> String {
    let rules = test.properties.iter().flatten().map(|(field, _)| match field.as_str() {
        "pairsMax" => "self.test.pairsMax >= oldSelf.test.pairsMax".to_owned(),
        _ => format!("({})", unchanged(&format!("test.{field}"))),
    });
    Vec::from_iter(rules).join(" && ")
}

/// Why a definition could not be written as YAML.
#[derive(Debug, thiserror::Error)]
#[error("the definition {name} could not be written as YAML: {cause}")]
pub struct YamlError {
    name: String,
    cause: String,
}

/// A definition as a YAML document, without a leading `---`.
///
/// # Errors
/// [`YamlError`] when the definition holds a value that YAML cannot express.
pub fn yaml(definition: &CustomResourceDefinition) -> Result<String, YamlError> {
    // Goes through JSON, which sorts the keys, so that the text depends on the values only.
    let failed = |cause: String| YamlError {
        name: definition.metadata.name.clone().unwrap_or_default(),
        cause,
    };
    let mut value = serde_json::to_value(definition).map_err(|error| failed(error.to_string()))?;
    whole_numbers(&mut value);
    serde_saphyr::to_string(&value).map_err(|error| failed(error.to_string()))
}

/// Kubernetes' own types store bounds as floats; this writes 400 instead of 400.0.
fn whole_numbers(value: &mut Value) {
    match value {
        Value::Number(number) => {
            let text = number.to_string();
            if let Some(whole) = text.strip_suffix(".0").and_then(|text| text.parse::<i64>().ok()) {
                *number = whole.into();
            }
        }
        Value::Array(items) => items.iter_mut().for_each(whole_numbers),
        Value::Object(fields) => fields.values_mut().for_each(whole_numbers),
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests;
