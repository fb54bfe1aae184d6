//! Measures what the node and its tasks use: `docs/design/usage.md`.
//!
//! The [`Meter`] knows the tasks and their processes. The sampler reads their load into the [histories](history) in the spool
//! directory, and the reporter sends the sums to the leader. An idle node takes one sample a minute, and reports only if it
//! has a price.

pub mod history;
mod loads;
mod meter;
mod phases;
mod processes;
mod reporter;

use std::ffi::OsString;
use std::path::PathBuf;

pub(crate) use loads::LoadFeed;
pub use loads::{GpuLoad, GpuLoads};
pub(crate) use meter::{LOAD_PERIOD, ProgramHandle, WatchedTask};
pub use meter::{Meter, Metered, TaskAccount};
pub(crate) use phases::Phase;
pub(crate) use processes::cpu_of_machine;
pub(crate) use reporter::UsageReporter;

/// The settings of the measurements.
#[derive(Debug, Clone, Default)]
pub struct Metering {
    /// The price of this node for an hour.
    pub price: Option<f64>,
    /// Prints [`GpuLoads`] as a line of JSON each second; `None` if this node asks no driver.
    pub load_command: Option<LoadCommand>,
}

/// A program with its arguments and its whole environment.
#[derive(Debug, Clone)]
pub struct LoadCommand {
    /// Its path.
    pub program: PathBuf,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// Its variables.
    pub environment: Vec<(String, OsString)>,
}
