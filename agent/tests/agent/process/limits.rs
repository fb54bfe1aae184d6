//! Limits of programs, and their users.

use std::collections::BTreeSet;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::sync::Arc;

use ringrift_worker::process::{Attempt, Ending, Finished, TaskUser};

use super::{Bench, Path, to_the_end};

#[tokio::test]
async fn a_program_that_uses_more_memory_than_it_may_is_ended() {
    let bench = Bench::new();
    // A child takes it, and leaves its group. The second one takes shared memory.
    for takes in
        ["b = b'x' * (400 << 20)", "b = mmap.mmap(-1, 400 << 20); b[::4096] = bytes(100 << 10)"]
    {
        let script = format!("setsid python3 -c \"import mmap, time; {takes}; time.sleep(600)\"");
        let hog = Attempt { memory_mib: 100, ..bench.shell(&script) };
        let finished = to_the_end(&hog).await;
        assert!(
            matches!(finished.ending, Ending::OutOfMemory { used_mib: 100.. }) && finished.is_gone,
            "{takes}: {:?}",
            finished.ending
        );
    }
    // Its supervisor takes the next one.
    let modest = Attempt { memory_mib: 100, ..bench.shell("sleep 0.6; echo fine") };
    assert_eq!(to_the_end(&modest).await.ending, Ending::Exited { code: 0 });
}

#[tokio::test]
async fn a_program_gets_a_control_group_where_that_is_allowed() {
    let bench = Bench::new();
    let shows = bench.shell("sleep 1; grep ^0:: /proc/self/cgroup; setsid sleep 600 & exit 0");
    let group = |finished: Finished| {
        finished.result().rounded()["output_tail"].as_str().unwrap().to_owned()
    };
    let plain = group(to_the_end(&shows).await);
    let reserved = group(to_the_end(&Attempt { cpu_milli: 500, ..shows }).await);
    let own = std::fs::read_to_string("/proc/self/cgroup").unwrap();
    let own = own.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    let places = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].map(|at| Path::new(at).join(own));
    let here = places.into_iter().find(|place| place.join("cgroup.procs").exists());
    let probe = here.map(|here| here.join(format!("ringrift-test-{}", std::process::id())));
    let is_allowed = probe.is_some_and(|probe| {
        std::fs::create_dir(&probe).is_ok_and(|()| {
            let can_kill = probe.join("cgroup.kill").exists();
            std::fs::remove_dir(&probe).unwrap();
            can_kill
        })
    });
    assert_eq!(plain.contains("ringrift-task"), is_allowed, "{plain:?}");
    assert_eq!(reserved.contains("ringrift-task"), is_allowed, "{reserved:?}");
}

/// Only root can do this.
#[tokio::test]
async fn a_program_can_run_as_another_user() {
    let bench = Bench::new();
    let permit = |path: &Path, mode| {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
    };
    permit(bench.root.path(), 0o711);
    let user = Some(TaskUser { uid: 65_534, gid: 65_534, groups: vec![65_534, 100] });
    let script = "id -u; id -G; touch own; stat -c %u own; kill -9 $PPID; echo > /dev/stderr; echo $0 \"$1\"";
    let mut attempt = Attempt { user: user.clone(), ..bench.shell(script) };
    attempt.argv.extend(["name", "two words"].map(str::to_owned));
    // The loader writes what it does. It must not do anything as root.
    let traces = bench.at("traces");
    std::fs::create_dir(&traces).unwrap();
    permit(&traces, 0o777);
    Arc::make_mut(&mut attempt.env).insert("LD_DEBUG".to_owned(), "files".to_owned());
    Arc::make_mut(&mut attempt.env)
        .insert("LD_DEBUG_OUTPUT".to_owned(), traces.join("t").display().to_string());
    let finished = to_the_end(&attempt).await;
    let output = finished.result().rounded()["output_tail"].clone();
    assert_eq!(output, "65534\n65534 100\n65534\nname two words\n", "{finished:?}");
    let owner_of_null = std::fs::metadata("/dev/null").unwrap().uid();
    assert_ne!(owner_of_null, 65_534, "the program's input belongs to the machine");
    let owners =
        std::fs::read_dir(&traces).unwrap().map(|it| it.unwrap().metadata().unwrap().uid());
    assert_eq!(owners.collect::<BTreeSet<_>>(), [65_534].into());

    let closed = bench.at("closed");
    std::fs::create_dir(&closed).unwrap();
    permit(&closed, 0o700);
    let cwd = Some(closed.display().to_string());
    let attempt = Attempt { user, cwd, ..bench.shell("true") };
    let error = to_the_end(&attempt).await.error();
    assert!(error.contains("cannot run sh as user 65534: Permission denied"), "{error}");
    assert!(error.contains(&format!("for the directory {}", closed.display())), "{error}");
}

#[tokio::test]
async fn pages_that_forks_share_count_once_in_the_peak() {
    let bench = Bench::new();
    let script = "python3 -c 'import os, time\nb = b\"x\" * (80 << 20)\n\
                  os.fork(), os.fork()\ntime.sleep(3)'";
    let peak = to_the_end(&bench.shell(script)).await.usage().unwrap().memory;
    assert!((80 << 20..120 << 20).contains(&peak), "{peak}");
}

#[tokio::test]
async fn a_task_reports_its_own_use_of_the_machine() {
    let bench = Bench::new();
    let script = "python3 -c 'import time\nb = b\"x\" * (80 << 20)\nwhile time.process_time() < 0.6: pass\n\
                  time.sleep(3)'; echo four";
    let busy = to_the_end(&bench.shell(script)).await.usage().unwrap();
    assert!(busy.cpu.as_millis() >= 550 && busy.memory >= 80 << 20 && busy.output == 5, "{busy:?}");
    let next = to_the_end(&bench.shell("sleep 1.1")).await.usage().unwrap();
    assert!(next.cpu.as_millis() < 300 && next.memory < 10 << 20 && next.output == 0, "{next:?}");
}
