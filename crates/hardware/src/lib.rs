//! Finds and checks the hardware of this machine. It knows nothing of clusters.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

pub mod checks;
pub mod gpus;
pub mod measure;

const MIB: u64 = 1024 * 1024;

/// Whole mebibytes.
fn mebibytes(bytes: u64) -> u32 {
    u32::try_from(bytes / MIB).unwrap_or(u32::MAX)
}
