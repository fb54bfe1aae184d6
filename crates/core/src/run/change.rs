//! Changes of a run while it is active.

use serde::{Deserialize, Serialize};

/// The settings to change. `None` leaves a setting as it is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunChange {
    /// Whether the run is suspended. Items that run go on, and no other one begins.
    #[serde(default)]
    pub suspended: Option<bool>,
    /// Tasks of a Job, or pairs of each match-up, that may be outstanding at once.
    #[serde(default)]
    pub parallelism: Option<u32>,
    /// 0 to 100, larger first.
    #[serde(default)]
    pub priority: Option<u8>,
}

/// The settings of a run that was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedRun {
    /// Whether it is suspended.
    pub suspended: bool,
    /// The parallelism that it was submitted with. If the same run is submitted again, it is compared with this.
    pub first_parallelism: u32,
    /// The priority that it was submitted with.
    pub first_priority: u8,
}
