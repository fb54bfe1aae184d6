//! The numbers that the programs of a Training report.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

/// Numbers by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Metrics {
    /// The bits of each, so that NaN can be stored and compared.
    bits: Arc<BTreeMap<String, u64>>,
    /// Whether some were left out because of a limit.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(crate) is_partial: bool,
}

impl Metrics {
    /// `is_partial` says whether more were reported.
    #[must_use]
    pub fn new(numbers: impl IntoIterator<Item = (String, f64)>, is_partial: bool) -> Self {
        let bits = numbers.into_iter().map(|(name, value)| (name, value.to_bits()));
        Self { bits: Arc::new(bits.collect()), is_partial }
    }

    /// All numbers in the order of their names.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, f64)> {
        self.bits.iter().map(|(name, bits)| (name.as_str(), f64::from_bits(*bits)))
    }

    pub(crate) fn get(&self, name: &str) -> Option<f64> {
        self.bits.get(name).copied().map(f64::from_bits)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bits.is_empty() && !self.is_partial
    }
}
