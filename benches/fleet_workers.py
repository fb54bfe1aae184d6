"""Three real voters and thousands of workers whose tasks are timers."""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from figures import rounded
from nodes import Agents, processor_seconds, wait_for
from pages import Reader

SLOTS = 4
TASK_SECONDS = 10
# Whole tasks, so that each slot ends equally many in a measurement.
STEADY_SECONDS = 2 * TASK_SECONDS
AWAY_SECONDS = 5
# The part of the slots that counts as full work.
FULL = 0.95
RECOVERY_SECONDS_MAX = 90
DRIVERS = 3
# The workers leave more CPU to the voters if they use huge pages and keep freed memory.
DRIVER_ENVIRONMENT = {"_RJEM_MALLOC_CONF": "thp:always,dirty_decay_ms:-1"}

METHOD = f"""## Simulated workers

Each worker has {SLOTS} slots and runs the agent's own code for claims, heartbeats and reports, over a TLS connection \
of its own. {DRIVERS} processes hold them all, and a timer of {TASK_SECONDS} s replaces each task's process. **Gossip \
is only simulated at this size**: the workers send membership heartbeats, and SWIM has [its own \
figures](membership.md). In the column "reserving", each task reserves one of a worker's {SLOTS} CPUs, and the worker \
has spare slots. So every worker always has a claim waiting, as on a busy GPU cluster. The CPUs of a killed worker \
stay reserved until its leases end.

Claim latency is the time from the end of a task to the start of the next in its slot. Steady work is measured for \
{STEADY_SECONDS} s. Then one of the processes is killed and started again {AWAY_SECONDS} s later, and then the leader \
is killed. Each fault is measured from the kill until {FULL:.0%} of the slots are busy, and at least for \
{TASK_SECONDS} s after the return or the kill.
"""


def raft_status(voters: Agents) -> Any:
    return voters.client._agents.get("/raft/status")


@dataclass
class Sample:
    at: float
    # Of the whole fleet.
    busy: int
    done: int
    stopped: int
    claims: list[float]


class Fleet:
    def __init__(self, voters: Agents, size: int, driver: Path, slots: int) -> None:
        self.voters, self.size, self.driver, self.slots = voters, size, driver, slots
        # Real workers do not share a disk with the log.
        self.spools = tempfile.TemporaryDirectory(dir="/dev/shm")
        self.busy = [0] * DRIVERS
        self.samples: list[Sample] = []
        self.processes = [self.start(part) for part in range(DRIVERS)]

    def start(self, part: int) -> subprocess.Popen[bytes]:
        first, end = (self.size * it // DRIVERS for it in (part, part + 1))
        command = [str(self.driver), f"--voters={','.join(self.voters.addresses)}", f"--token-file={self.voters.token}"]
        command += [f"--data-dir={self.spools.name}", f"--first={first}", f"--count={end - first}"]
        command += [f"--cpus={SLOTS}", f"--slots={self.slots}", f"--seconds={TASK_SECONDS}", f"--total={self.size}"]
        process = subprocess.Popen(command, env=os.environ | DRIVER_ENVIRONMENT, stdout=subprocess.PIPE)

        def read() -> None:
            for line in process.stdout or []:
                if line.endswith(b"\n"):
                    sample = json.loads(line)
                    self.busy[part] = sample.pop("busy")
                    self.samples.append(Sample(time.monotonic(), sum(self.busy), **sample))
            self.busy[part] = 0

        threading.Thread(target=read, daemon=True).start()
        return process

    def leader(self) -> int:
        wait_for("a leader", 60, lambda: raft_status(self.voters)["leader_id"] is not None)
        return int(raft_status(self.voters)["leader_id"][1:])

    def cpu_seconds(self) -> list[float]:
        return [processor_seconds([it.pid]) for it in self.voters.running + self.processes]

    def recovery(self) -> str:
        begin, full = time.monotonic(), FULL * SLOTS * self.size
        time.sleep(TASK_SECONDS)
        while sum(self.busy) < full:
            if time.monotonic() > begin + RECOVERY_SECONDS_MAX:
                return f"over {RECOVERY_SECONDS_MAX} s"
            time.sleep(0.1)
        return f"{max([begin, *(it.at for it in self.samples if it.busy < full)]) - begin:.1f} s"


class Window:
    """A measurement that begins now."""

    def __init__(self, fleet: Fleet) -> None:
        self.term = raft_status(fleet.voters)["term"]
        self.fleet, self.begin, self.before = fleet, time.monotonic(), fleet.cpu_seconds()

    def figures(self, name: str) -> dict[str, str]:
        fleet, leader = self.fleet, self.fleet.leader()
        seconds, used = time.monotonic() - self.begin, fleet.cpu_seconds()[leader] - self.before[leader]
        samples = [it for it in fleet.samples if it.at > self.begin]
        busy = sum(a.busy * (b.at - a.at) for a, b in zip(samples, samples[1:])) / (samples[-1].at - samples[0].at)
        done = sum(it.done for it in samples)
        claims = statistics.quantiles([1000 * s for it in samples for s in it.claims], n=100, method="inclusive")
        process = Path(f"/proc/{fleet.voters.running[leader].pid}")
        peak, files = (process / "status").read_text().split("VmHWM:")[1].split()[0], os.listdir(process / "fd")
        figures = {
            "slots busy": f"{busy / SLOTS / fleet.size:.0%}",
            "tasks a second": rounded(done / seconds),
            "tasks stopped on living workers": str(sum(it.stopped for it in samples)),
            "claim latency, median and p99": f"{rounded(claims[49])} and {rounded(claims[98])} ms",
            "leader's CPUs, and time per task": f"{rounded(used / seconds)}, {rounded(1000 * used / done)} ms",
            "leader's peak memory, and open files": f"{int(peak) // 1024} MiB, {len(files):,}",
            "elections": str(raft_status(fleet.voters)["term"] - self.term),
        }
        return {f"{name}: {title}": value for title, value in figures.items()}


def views(voters: Agents, leader: int) -> dict[str, str]:
    figures = {}
    for command in ["status", "nodes"]:
        begin = time.monotonic()
        voters.type(command).check_returncode()
        figures[f"`ringrift {command}`"] = f"{rounded(time.monotonic() - begin)} s"
    begin = time.monotonic()
    for path in ["/status", "/raft/work", "/runs", "/nodes"]:
        voters.client._agents.get(path)
    figures["The requests of one refresh of `ringrift top`"] = f"{rounded(time.monotonic() - begin)} s"
    for path in ["/metrics", "/dashboard", "/ui/nodes", "/ui/runs/fleet"]:
        seconds, size = Reader(voters, leader, path).load()
        figures[f"`{path}`"] = f"{rounded(seconds)} s, {size // 1024:,} KiB"
    return figures


def measure(home: Path, size: int, driver: Path, *, reserves: bool = False) -> dict[str, str]:
    with Agents(home, slots=0) as voters:
        task = ["sleep", str(TASK_SECONDS)]
        voters.client.submit(task, count=1_000_000, run_id="fleet", scratch=True, cpu=int(reserves))
        fleet = Fleet(voters, size, driver, 2 * SLOTS if reserves else SLOTS)
        try:
            fleet.recovery()
            window = Window(fleet)
            time.sleep(STEADY_SECONDS)
            figures = window.figures("Steady")
            all_used = sum(fleet.cpu_seconds()) - sum(window.before)
            figures["Steady: CPUs of all voters and workers"] = rounded(all_used / (time.monotonic() - window.begin))
            wait_for("all workers are members", 90, lambda: voters.client.status()["alive_peers"] == size + 3)
            figures |= views(voters, fleet.leader())

            window = Window(fleet)
            fleet.processes[0].kill()
            fleet.processes[0].wait()
            time.sleep(AWAY_SECONDS)
            fleet.processes[0] = fleet.start(0)
            figures["Workers vanish: full work after their return"] = fleet.recovery()
            figures |= window.figures("Workers vanish")

            window = Window(fleet)
            voters.running[fleet.leader()].kill()
            figures["Leader killed: full work after"] = fleet.recovery()
            return figures | window.figures("Leader killed")
        finally:
            for process in fleet.processes:
                process.kill()
                process.wait()
            fleet.spools.cleanup()
