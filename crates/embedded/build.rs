//! Builds the programs that the agent carries inside itself: `docs/design/builds.md`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

const STATIC_FLAGS: &str = include_str!("../../packaging/static-flags");
const GPU_TEST: &str = "crates/embedded/gpu_test.c";
const PROFILES: &str = "crates/embedded/profiles.toml";

fn main() -> io::Result<()> {
    let workspace = PathBuf::from(variable("CARGO_MANIFEST_DIR")?).join("../..").canonicalize()?;
    for source in ["crates/supervisor", "crates/gpu-probe", GPU_TEST, PROFILES, "Cargo.lock"] {
        println!("cargo::rerun-if-changed={}", workspace.join(source).display());
    }
    let flags: Vec<&str> = STATIC_FLAGS.lines().filter(|line| !line.starts_with('#')).collect();
    build(&workspace, "ringrift-supervisor", &flags)?;
    if !cfg!(feature = "without-gpu-probe") {
        // A static program cannot load the library of a driver.
        build(&workspace, "ringrift-gpu-probe", &[])?;
    }
    compile_c(&workspace.join(GPU_TEST), "ringrift-gpu-test")
}

/// Rust's linker is a C compiler for the target. `gnu2x` is C23 under the name that the GCC of the
/// Dockerfile's Debian knows too.
fn compile_c(source: &Path, name: &str) -> io::Result<()> {
    let compiler = variable("RUSTC_LINKER").unwrap_or_else(|_unset| "cc".into());
    let status = Command::new(compiler)
        .arg(source)
        .args(["-std=gnu2x", "-Os", "-s", "-ldl", "-o"])
        .arg(PathBuf::from(variable("OUT_DIR")?).join(name))
        .status()?;
    if !status.success() {
        return Err(io::Error::other(format!("cannot build {name}: {status}")));
    }
    Ok(())
}

fn build(workspace: &Path, name: &str, flags: &[&str]) -> io::Result<()> {
    let out = PathBuf::from(variable("OUT_DIR")?);
    let target = variable("TARGET")?;
    // The usual directories are locked by the cargo that waits for this. Clippy and each set of features have
    // their own `OUT_DIR`, and share this build.
    let built = out.join("../../embedded");
    let profile = format!("embedded-{}", variable("PROFILE")?.display());
    let status = Command::new(variable("CARGO")?)
        .args(["rustc", "--quiet", "--locked", "--package", name, "--bin", name])
        .args(["--config", PROFILES, "--profile", &profile, "--target"])
        .arg(&target)
        .arg("--target-dir")
        .arg(&built)
        .arg("--")
        .args(flags)
        .env("CARGO_BUILD_BUILD_DIR", &built)
        .current_dir(workspace)
        // Clippy looks at these crates as at every other one, and not here.
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        // These flags are for the agent, which may be static.
        .env_remove("CARGO_ENCODED_RUSTFLAGS")
        .env_remove("RUSTFLAGS")
        .status()?;
    if !status.success() {
        return Err(io::Error::other(format!(
            "cannot build {name}: {status}. If the linker finds no libc.a, install the static C library: \
             libc6-dev on Debian, glibc-static on Fedora"
        )));
    }
    fs::copy(built.join(target).join(profile).join(name), out.join(name)).map(drop)
}

/// One of the variables that cargo sets for build scripts.
fn variable(name: &str) -> io::Result<OsString> {
    std::env::var_os(name).ok_or_else(|| io::Error::other(format!("cargo has not set {name}")))
}
