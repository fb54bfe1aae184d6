"""Hundreds of real agents with real processes, which is more than one small machine can serve."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from figures import rounded
from nodes import NODES, Agents, processor_seconds, wait_for

OVERLOAD_SLOTS = 8
WAVES = 3
TASK_SECONDS = 10
SETTLE_SECONDS = 5
# Hundreds of agents that have just joined exchange their facts for 10 s or more, and saturate the machine.
JOINED_SECONDS = 40
# Two leases.
ONSET_SECONDS = 60
RUN_SECONDS_MAX = 900
SLOW_NICENESS = 19
IDLE_SECONDS = 60
PEER_SLOTS = 2
PEER_WAVES = 15
# Agents that start together.
GROUP = 100

BURST_METHOD = f"""## A burst

Real agents with SWIM and {OVERLOAD_SLOTS} slots each are idle for {IDLE_SECONDS} s, and then get {WAVES} waves of \
`sleep {TASK_SECONDS}`. Times count from the submission.
"""
OVERLOAD_METHOD = f"""## Overload

Real agents with SWIM and {OVERLOAD_SLOTS} slots each run {WAVES} waves of `sleep {TASK_SECONDS}`, which saturates \
the machine. Ideally that takes {WAVES * TASK_SECONDS} s. `ringrift status` is run every two seconds. The voters \
get no larger share of the CPUs than any worker, except that slow workers run under `nice -n {SLOW_NICENESS}`. \
The first {ONSET_SECONDS} s are the onset, and the run is followed \
to its end, for at most {RUN_SECONDS_MAX} s.
"""
PEER_METHOD = f"""## Beside HyperQueue

Workers with {PEER_SLOTS} slots each run {PEER_WAVES} waves of one-second processes, timed from the first start to \
the last end. RingRift's workers are whole agents. Those of HyperQueue's Python package are threads of one process.
"""


@contextlib.contextmanager
def cluster(home: Path, size: int, slots: int, niceness: int = 0) -> Iterator[Agents]:
    clients: list[subprocess.Popen[bytes]] = []
    # As in an activated environment. Each agent probes `python3`, and a version manager's shim is far slower.
    env = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    with Agents(home, slots=0) as voters, (home / "clients.log").open("ab") as log:
        command = ["nice", f"-n{niceness}", str(voters.program), "--client", f"--join={','.join(voters.addresses)}"]
        command += [f"--slots={slots}", "--listen=127.0.0.1:0", "--swim-port=0", "--disk-limit=100", "--log=warn"]
        try:
            while len(clients) < size:
                for number in range(len(clients), min(len(clients) + GROUP, size)):
                    own = [f"--token-file={voters.token}", f"--node-id=w{number}", f"--data-dir={home}/w{number}"]
                    clients.append(subprocess.Popen(command + own, stdout=log, stderr=log, env=env))
                wait_for("the agents join", 240, lambda: len(voters.client.status()["peers"]) >= NODES + len(clients))
            yield voters
        finally:
            for client in clients:
                client.kill()
            for client in clients:
                client.wait()


def connections_opened() -> int:
    """By all processes in this network namespace."""
    names, values = (it.split() for it in Path("/proc/net/snmp").read_text().splitlines() if it.startswith("Tcp:"))
    return int(values[names.index("ActiveOpens")])


def idle_seconds() -> float:
    return float(Path("/proc/uptime").read_text().split()[1]) / (os.cpu_count() or 1)


def watch(voters: Agents, count: int, seconds: float) -> dict[str, str]:
    """Follows a run of `count` tasks until it ends, or for so many seconds."""
    log, pids = voters.folder / "clients.log", [it.pid for it in voters.running]
    begin, connections, used = time.monotonic(), connections_opened(), processor_seconds(pids)
    logged, elected = len(log.read_text()), leaders_elected(voters)
    done, failed, calls, errors, slowest = 0, 0, 0, 0, 0.0
    while done + failed < count and time.monotonic() < begin + seconds:
        time.sleep(2)
        asked = time.monotonic()
        reply = voters.type("status", "--json")
        calls, slowest = calls + 1, max(slowest, time.monotonic() - asked)
        if reply.returncode == 0:
            work = json.loads(reply.stdout)["work"]
            done, failed = work["completed"], work["failed"]
        else:
            assert reply.stderr, "`status` must say why it failed"
            errors += 1
    took, news = time.monotonic() - begin, log.read_text()[logged:]
    return {
        "duration": f"{took:.0f} s",
        "tasks done by its end, and failed": f"{done:,} of {count:,}, {failed:,}",
        "tasks stopped for lack of a heartbeat": f"{news.count('no heartbeat succeeded'):,}",
        "living agents declared failed": f"{news.count('had declared this agent failed'):,}",
        "new TCP connections a second": rounded((connections_opened() - connections) / took),
        "CPUs of all voters": rounded((processor_seconds(pids) - used) / took),
        "new leaders": str(leaders_elected(voters) - elected),
        "slowest `status`, and its errors": f"{rounded(slowest)} s, {errors} of {calls}",
    }


def leaders_elected(voters: Agents) -> int:
    """By their logs, since starved voters may not reply."""
    return sum((voters.folder / f"{number}/log").read_text().count('role="leader"') for number in range(NODES))


def noting_start(starts: Path, seconds: int) -> list[str]:
    return ["bash", "-c", f"echo $EPOCHREALTIME >>{starts}; exec sleep {seconds}"]


def start_times(starts: Path) -> list[float]:
    return sorted(float(line.replace(",", ".")) for line in starts.read_text().split())


def cpu_seconds_of_agents() -> float:
    """They are the children of this process."""
    return processor_seconds([int(pid) for pid in Path("/proc/thread-self/children").read_text().split()])


def burst(home: Path, size: int) -> dict[str, str]:
    slots, starts = size * OVERLOAD_SLOTS, home / "starts"
    with cluster(home, size, OVERLOAD_SLOTS) as voters:
        time.sleep(4 * SETTLE_SECONDS)
        before = cpu_seconds_of_agents()
        time.sleep(IDLE_SECONDS)
        idle, begin = (cpu_seconds_of_agents() - before) / IDLE_SECONDS / (size + NODES), time.time()
        voters.client.submit(noting_start(starts, TASK_SECONDS), count=slots * WAVES, scratch=True).wait()
        took, times = time.time() - begin, start_times(starts)
    first_wave = [at for at in times if at < times[0] + TASK_SECONDS]
    return {
        "CPU time of an idle agent, each second": f"{rounded(1000 * idle)} ms",
        "Slots filled before the first task ends": f"{len(first_wave):,} of {slots:,}",
        "The last of them after": f"{rounded(first_wave[-1] - begin)} s",
        "All waves": f"{rounded(took)} s",
    }


def overload(home: Path, size: int, niceness: int = 0) -> dict[str, str]:
    count = size * OVERLOAD_SLOTS * WAVES
    with cluster(home, size, OVERLOAD_SLOTS, niceness) as voters:
        time.sleep(JOINED_SECONDS)
        begin, idle = time.monotonic(), idle_seconds()
        time.sleep(SETTLE_SECONDS)
        busy = 1 - (idle_seconds() - idle) / (time.monotonic() - begin)
        task = ["sleep", str(TASK_SECONDS)]
        wait_for("a run", 120, lambda: bool(voters.client.submit(task, count=count, run_id="waves", scratch=True)))
        phases = {"Onset": watch(voters, count, ONSET_SECONDS), "Afterwards": watch(voters, count, RUN_SECONDS_MAX)}
    figures = {f"{phase}: {title}": value for phase, of_phase in phases.items() for title, value in of_phase.items()}
    return {"Machine busy without tasks": f"{busy:.0%}"} | figures


def beside_hyperqueue(home: Path, size: int) -> dict[str, str]:
    import hyperqueue
    from hyperqueue.cluster import LocalCluster, WorkerConfig

    count, starts = size * PEER_SLOTS * PEER_WAVES, home / "starts"
    task = noting_start(starts, 1)

    def slot_use() -> str:
        times = start_times(starts)
        starts.unlink()
        assert len(times) >= count, "some tasks did not run"
        return f"{PEER_WAVES / (max(times) + 1 - min(times)):.0%}"

    with cluster(home, size, PEER_SLOTS) as voters:
        time.sleep(SETTLE_SECONDS)
        voters.client.submit(task, count=count, scratch=True).wait()
    figures = {"Slots busy, RingRift": slot_use()}
    with contextlib.ExitStack() as stack:
        stack.callback(os.chdir, Path.cwd())
        os.chdir(home)
        peer = stack.enter_context(LocalCluster())
        for _ in range(size):
            peer.start_worker(WorkerConfig(cores=PEER_SLOTS))
        time.sleep(SETTLE_SECONDS)
        client, job = peer.client(), hyperqueue.Job()
        for _ in range(count):
            job.program(task, stdout=None, stderr=None)
        client.wait_for_jobs([client.submit(job)])
    return figures | {"Slots busy, HyperQueue": slot_use()}
