//! The numbers of each generation.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Value;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{ObjectBuilder, OneOfBuilder, Schema, Type};
use utoipa::{IntoParams, PartialSchema, ToSchema};

/// The numbers that JSON lacks.
const NOT_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// A number. In JSON, one that is not finite is the string `NaN`, `Infinity` or `-Infinity`.
#[derive(Debug, Clone, Copy)]
pub struct Metric(pub f64);

/// NaN equals itself, so that an unchanged status does.
impl PartialEq for Metric {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0 || self.0.is_nan() && other.0.is_nan()
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            f64::INFINITY => f.write_str("Infinity"),
            f64::NEG_INFINITY => f.write_str("-Infinity"),
            number => fmt::Display::fmt(&number, f),
        }
    }
}

impl Serialize for Metric {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0.is_finite() {
            serializer.serialize_f64(self.0)
        } else {
            serializer.collect_str(self)
        }
    }
}

impl<'de> Deserialize<'de> for Metric {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let word = value.as_str().filter(|word| NOT_FINITE.contains(word));
        let number = value.as_f64().or_else(|| word?.parse().ok());
        number.map(Self).ok_or_else(|| de::Error::custom(format!("{value} is not a number")))
    }
}

impl PartialSchema for Metric {
    fn schema() -> RefOr<Schema> {
        let either = OneOfBuilder::new()
            .item(ObjectBuilder::new().schema_type(Type::Number))
            .item(ObjectBuilder::new().schema_type(Type::String).enum_values(Some(NOT_FINITE)))
            .description(Some("A number, or a string for one that is not finite."));
        RefOr::T(Schema::OneOf(either.build()))
    }
}

impl ToSchema for Metric {}

/// Query of `GET /trainings/{training_id}/metrics`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct MetricsQuery {
    /// The first generation. The default is 0.
    #[serde(default)]
    pub from: Option<u32>,
    /// The most rows, 1 to 1,000. The default is 1,000.
    #[serde(default)]
    pub limit: Option<usize>,
}

/// Reply of `GET /trainings/{training_id}/metrics`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MetricsPage {
    /// One row for each generation that has begun, oldest first.
    pub rows: Vec<MetricsRow>,
    /// The `from` of the next page; null on the last one.
    pub next: Option<u32>,
}

/// The numbers of one generation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MetricsRow {
    /// The generation.
    pub generation: u32,
    /// The revision of the spec that trained its model.
    pub revision: u32,
    /// Unix seconds at which its training began, or else the last one before it.
    pub at: f64,
    /// Whether it has its verdict and its rating matches. Later matches still refine its rating.
    pub is_final: bool,
    /// The trainer's numbers, `play/games`, `play/positions`, the players' means as `play/NAME`, `gate/elo`, `rating/elo`,
    /// `rating/error`, and the share of the points against each baseline as `score/NAME`.
    pub values: BTreeMap<String, Metric>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_that_json_lacks_travel_as_strings() {
        let all = [-0.25, f64::NAN, f64::INFINITY, f64::NEG_INFINITY].map(Metric);
        let text = r#"[-0.25,"NaN","Infinity","-Infinity"]"#;
        assert_eq!(serde_json::to_string(&all).unwrap(), text);
        assert_eq!(serde_json::from_str::<[Metric; 4]>(text).unwrap(), all);
    }
}
