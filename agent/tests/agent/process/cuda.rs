//! A program that uses CUDA: its device, its limit of memory, and its kill.
//!
//! A library built from `gpus/cuda.c` stands in for the driver. `RINGRIFT_REAL_GPU=1` takes the first GPU of this machine
//! instead. No other program may use it meanwhile.

use std::process::Command;
use std::sync::Arc;

use ringrift_hardware::gpus::Found;
use ringrift_worker::process::{Attempt, Ending};
use serde_json::json;

use super::{Bench, Duration, Path, never, run, to_the_end, wait_until};

/// Takes 60 % of the device's memory, so a second such program fails while the first one lives.
const PROGRAM: &str = r#"
import ctypes, json, signal, sys, time
from ctypes import byref, c_int, c_size_t, c_uint64, c_void_p
cuda = ctypes.CDLL("libcuda.so.1")
def call(name, *arguments):
    if code := getattr(cuda, name)(*arguments):
        sys.exit(f"{name}: error {code}")
count, context, free, total = c_int(), c_void_p(), c_size_t(), c_size_t()
call("cuInit", 0)
call("cuDeviceGetCount", byref(count))
call("cuDevicePrimaryCtxRetain", byref(context), 0)
call("cuCtxSetCurrent", context)
call("cuMemGetInfo_v2", byref(free), byref(total))
call("cuMemAlloc_v2", byref(c_uint64()), c_size_t(total.value * 6 // 10))
signal.signal(signal.SIGTERM, signal.SIG_IGN)
hog = b"x" * (int(sys.argv[1]) << 20)
open("holds", "w").close()
time.sleep(float(sys.argv[2]))
print(json.dumps({"devices": count.value}))
"#;
/// The driver itself takes a few hundred mebibytes of the machine's memory.
const MEMORY_MIB: u32 = 600;

/// The variables by which a program finds the driver and one GPU.
fn variables(bench: &Bench) -> Vec<(String, String)> {
    let variable = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    if std::env::var_os("RINGRIFT_REAL_GPU").is_some() {
        let probe = Command::new(env!("CARGO_BIN_EXE_ringrift-agent")).arg("probe").output();
        let found: Found = serde_json::from_slice(&probe.unwrap().stdout).unwrap();
        return vec![variable("CUDA_VISIBLE_DEVICES", &found.gpus[0].id)];
    }
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/agent/gpus/cuda.c");
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-o"]).arg(bench.at("libcuda.so.1")).arg(source);
    assert!(compiler.status().unwrap().success());
    let folder = bench.root.path().to_str().unwrap();
    vec![variable("CUDA_VISIBLE_DEVICES", "GPU-a"), variable("LD_LIBRARY_PATH", folder)]
}

#[tokio::test]
async fn a_cuda_program_sees_its_gpu_and_leaves_it_free_when_it_is_killed() {
    let bench = Bench::new();
    let variables = variables(&bench);
    let program = |hog_mib: u32, seconds: &str| {
        let mut attempt = bench.attempt(&["python3", "-c", PROGRAM, &hog_mib.to_string(), seconds]);
        Arc::make_mut(&mut attempt.env).extend(variables.clone());
        let cwd = bench.root.path().to_str().map(str::to_owned);
        Attempt { cwd, memory_mib: MEMORY_MIB, ..attempt }
    };
    let stays = program(0, "600");
    let holds = bench.at("holds");
    let stop = async {
        wait_until(|| holds.exists()).await;
        let second = to_the_end(&program(0, "0")).await.error();
        assert!(second.ends_with("cuMemAlloc_v2: error 2"), "{second}");
        Duration::from_millis(100)
    };
    let killed = run(&stays, never(), stop).await;
    assert!(killed.ending == Ending::Stopped && killed.is_gone, "{}", killed.error());

    let hog = to_the_end(&program(MEMORY_MIB + 100, "600")).await;
    assert!(matches!(hog.ending, Ending::OutOfMemory { .. }), "{}", hog.error());
    // It lives long enough for the supervisor to look at its memory.
    assert_eq!(to_the_end(&program(0, "0.6")).await.result().rounded(), json!({ "devices": 1 }));

    let mut without = program(0, "0");
    Arc::make_mut(&mut without.env).insert("CUDA_VISIBLE_DEVICES".to_owned(), String::new());
    let blind = to_the_end(&without).await.error();
    assert!(blind.ends_with("cuInit: error 100"), "{blind}");
}
