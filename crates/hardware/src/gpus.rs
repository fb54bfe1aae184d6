//! Finds the GPUs of this machine.
//!
//! A driver can hang for ever, and with it every process that asks it. So the agent starts a process that asks:
//! `ringrift-agent probe`, which prints what it has found. People can call it too.

mod amd;
mod inventory;
mod libraries;
mod load;
mod nvidia;
mod probe;

pub use amd::driver_version as amd_driver_version;
pub use probe::{Found, GpuProbe, main};
