//! Sizes the thread pools of numerical libraries, which otherwise start a thread for each CPU of the node.

use std::collections::BTreeMap;

const OPENMP: &str = "OMP_NUM_THREADS";
const VARIABLES: [&str; 6] = [
    OPENMP,
    "BLIS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "RAYON_NUM_THREADS",
];

/// Sets the missing variables to the whole CPUs that a task reserves, at least 1.
pub(super) fn limit(env: &mut BTreeMap<String, String>, cpu_milli: u32) {
    // Libraries prefer their own variable, which would override the user's value for OpenMP.
    if cpu_milli == 0 || env.contains_key(OPENMP) {
        return;
    }
    for name in VARIABLES {
        env.entry(name.to_owned()).or_insert_with(|| (cpu_milli / 1_000).max(1).to_string());
    }
}

/// The CPUs of one process. Several ranks get one each even without a reservation, as under torchrun.
pub(super) fn share_of_rank(cpu_milli: u32, ranks: Option<u32>) -> u32 {
    match ranks {
        Some(count @ 2..) => (cpu_milli / count).max(1_000),
        Some(_) | None => cpu_milli,
    }
}
