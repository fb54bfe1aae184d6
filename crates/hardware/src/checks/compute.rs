//! Computes on a GPU, by `crates/embedded/gpu_test.c`.

use std::collections::BTreeMap;
use std::io;
use std::process::Output;
use std::time::Duration;

use ringrift_embedded::Embedded;
use ringrift_wire::doctor::{Finding, Topic};
use ringrift_worker::gpus::NVIDIA_VARIABLE;
use tokio::process::Command;

/// A driver creates the contexts of all cards one after the other, each in a few seconds.
const TIMEOUT: Duration = Duration::from_secs(45);
const NO_ROCM: i32 = 2;

/// Tests the device that a program with this environment knows by `number`. It should be the device `id`.
pub async fn test(id: &str, number: usize, env: &BTreeMap<String, String>) -> Finding {
    let failed = |cause: &str| Finding::of_gpu_fault(Topic::Task, &format!("{id}: {cause}"));
    let Output { status, stdout, stderr } =
        match tokio::time::timeout(TIMEOUT, run(number, env)).await {
            Ok(Ok(output)) => output,
            Ok(Err(error)) => return failed(&format!("cannot start the test: {error}")),
            Err(_late) => return failed(&format!("the driver has not replied for {TIMEOUT:?}")),
        };
    let last_line = |bytes: &[u8]| String::from_utf8_lossy(bytes).lines().last().map(str::to_owned);
    let cause = last_line(&stderr).unwrap_or_else(|| format!("the test ended with {status}"));
    // For a MIG instance, CUDA reports the UUID of its card.
    let is_other = |used: &String| id.starts_with("GPU-") && used.len() == id.len() && used != id;
    match (status.code(), last_line(&stdout).filter(is_other)) {
        (Some(0), None) => Topic::Task.ok(format!("{id} ran a kernel with the right result")),
        (Some(0), Some(used)) => Topic::Task.failed(
            format!("{id} was reserved, but the task got {used}"),
            "restart the agent; if this stays, report it with `ringrift debug`",
        ),
        (Some(NO_ROCM), _) => Topic::Task.warning(
            format!("{id} was not tested: {cause}"),
            "install ROCm, or try a program that brings it along, such as PyTorch",
        ),
        // The agent itself is static, and may run on an older glibc than the test was built for.
        _ if cause.contains("version `GLIBC_") => Topic::Task.warning(
            format!("{id} was not tested: {cause}"),
            "use an image with a newer glibc, or build RingRift on this machine",
        ),
        _ => failed(&cause),
    }
}

async fn run(number: usize, env: &BTreeMap<String, String>) -> io::Result<Output> {
    let program = Embedded::gpu_test()?;
    let runtime = if env.contains_key(NVIDIA_VARIABLE) { "cuda" } else { "hip" };
    let mut command = Command::new(program.path());
    command.arg(runtime).arg(number.to_string()).env_clear().envs(env).kill_on_drop(true);
    command.output().await.map_err(Embedded::explain_start)
}
