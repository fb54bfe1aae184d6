//! Finds the libraries of GPU drivers.

use std::path::{Path, PathBuf};

pub(super) const NVML: &str = "libnvidia-ml.so.1";
const OF_DRIVERS: [&str; 3] = [NVML, "libcuda.so.1", "libhsa-runtime64.so.1"];
/// GKE, Colab, WSL and NixOS install the driver here, where the loader may not look.
const UNUSUAL: [&str; 4] =
    ["/usr/local/nvidia/lib64", "/usr/lib64-nvidia", "/usr/lib/wsl/lib", "/run/opengl-driver/lib"];
const USUAL: [&str; 4] =
    ["/usr/lib", "/usr/lib64", "/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu"];

/// The directories that a program needs in `LD_LIBRARY_PATH` to load the driver. The rest of the agent's path is left out,
/// since its libraries would replace those that a task brings along.
pub(super) fn path() -> Vec<String> {
    let inherited = std::env::var_os("LD_LIBRARY_PATH").unwrap_or_default();
    std::env::split_paths(&inherited)
        .chain(UNUSUAL.map(PathBuf::from))
        .filter(|directory| OF_DRIVERS.iter().any(|name| directory.join(name).exists()))
        .filter_map(|directory| Some(std::path::absolute(directory).ok()?.to_str()?.to_owned()))
        .collect()
}

/// Whether NVIDIA's management library is installed, even if it cannot be loaded.
pub(super) fn has_nvml() -> bool {
    path().iter().map(String::as_str).chain(USUAL).any(|it| Path::new(it).join(NVML).exists())
}
