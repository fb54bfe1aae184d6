//! The most that a run may use, and the prices from which its cost follows.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::limits;
use crate::manifest::number::Amount;
use crate::manifest::schema;
use crate::manifest::{Converted, ManifestError};

/// Limits at which a run, a Training or an Optimization pauses. One that is left out does not apply.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Budget {
    /// GPU hours that its tasks may reserve.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gpu_hours: Option<f64>,
    /// Their cost, in the unit of the nodes' prices.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost: Option<f64>,
}

impl Budget {
    /// Its limits, and those of `other` where it has none.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self { gpu_hours: self.gpu_hours.or(other.gpu_hours), cost: self.cost.or(other.cost) }
    }

    /// # Errors
    /// For a limit that is not a positive amount.
    pub fn check(&self) -> Result<(), SpecError> {
        for (field, limit) in [("gpu_hours", self.gpu_hours), ("cost", self.cost)] {
            if limit.is_some_and(|limit| limit <= 0.0 || !is_amount(limit)) {
                let problem = format!("must be more than 0, and at most {}", limits::AMOUNT_MAX);
                return Err(SpecError::new(field, problem));
            }
        }
        Ok(())
    }
}

/// Whether a price, a cost or a number of hours is within its bounds.
#[must_use]
pub fn is_amount(number: f64) -> bool {
    (0.0..=f64::from(limits::AMOUNT_MAX)).contains(&number)
}

/// Reads the price of a node for an hour.
///
/// # Errors
/// A sentence, if it is not a plain number within the bounds.
pub fn price(text: &str) -> Result<f64, String> {
    let price = text.trim().parse().ok().filter(|price| is_amount(*price));
    price.ok_or_else(|| "give the price of an hour without a currency, such as 1.25".to_owned())
}

/// Limits at which an object pauses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct BudgetManifest {
    /// GPU hours that its tasks may reserve, such as `100` or `"0.5"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::decimal")]
    pub gpu_hours: Option<Amount>,
    /// Their cost, in the unit of the prices of nodes and pools.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::decimal")]
    pub cost: Option<Amount>,
}

impl BudgetManifest {
    /// # Errors
    /// For a limit that is not a positive amount.
    pub fn into_http(self) -> Converted<Budget> {
        let Self { gpu_hours, cost } = self;
        let gpu_hours = gpu_hours.map(|hours| hours.decimal("gpuHours")).transpose()?;
        let cost = cost.map(|cost| cost.decimal("cost")).transpose()?;
        let budget = Budget { gpu_hours, cost };
        budget.check().map_err(|error| {
            ManifestError::new(&error.field.replace("gpu_hours", "gpuHours"), error.problem)
        })?;
        Ok(budget)
    }
}

impl From<Budget> for BudgetManifest {
    fn from(Budget { gpu_hours, cost }: Budget) -> Self {
        Self {
            gpu_hours: gpu_hours.map(Amount::from_decimal),
            cost: cost.map(Amount::from_decimal),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_price_is_a_plain_number() {
        assert_eq!(["0", " 1.25", "2e3"].map(price), [Ok(0.0), Ok(1.25), Ok(2_000.0)]);
        for wrong in ["", "$2", "1,25", "-1", "NaN", "inf", "1e30"] {
            assert!(price(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_limit_is_more_than_zero() {
        let read = |text: &str| serde_json::from_str::<BudgetManifest>(text).unwrap().into_http();
        let expected = Budget { gpu_hours: Some(0.5), cost: Some(30.0) };
        assert_eq!(read(r#"{"gpuHours": "0.5", "cost": 30}"#), Ok(expected));
        assert_eq!(read(r#"{"gpuHours": 0}"#).unwrap_err().field, "gpuHours");
        assert_eq!(read(r#"{"cost": "ten"}"#).unwrap_err().field, "cost");
    }
}
