"""Hundreds of real agents with real processes, which is more than one small machine can serve."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from nodes import NODES, Agents, wait_for

OVERLOAD_SLOTS = 8
WAVES = 3
TASK_SECONDS = 10
RUN_SECONDS_MAX = 200
PEER_SLOTS = 2
PEER_WAVES = 15
# Agents that start together.
GROUP = 20

OVERLOAD_METHOD = f"""## Overload

Real agents with SWIM and {OVERLOAD_SLOTS} slots each run {WAVES} waves of `sleep {TASK_SECONDS}`, which saturates \
the machine. Ideally that takes {WAVES * TASK_SECONDS} s. `ringrift status` is run every two seconds.
"""
PEER_METHOD = f"""## Beside HyperQueue

Workers with {PEER_SLOTS} slots each run {PEER_WAVES} waves of one-second processes, timed from the first start to \
the last end. RingRift's workers are whole agents. Those of HyperQueue's Python package are threads of one process.
"""


@contextlib.contextmanager
def cluster(home: Path, size: int, slots: int) -> Iterator[Agents]:
    clients: list[subprocess.Popen[bytes]] = []
    with Agents(home, slots=0) as voters, (home / "clients.log").open("ab") as log:
        command = [str(voters.program), "--client", f"--join={','.join(voters.addresses)}", f"--slots={slots}"]
        command += ["--listen=127.0.0.1:0", "--swim-port=0", "--disk-limit=100", "--log=warn"]
        try:
            while len(clients) < size:
                for number in range(len(clients), min(len(clients) + GROUP, size)):
                    own = [f"--token-file={voters.token}", f"--node-id=w{number}", f"--data-dir={home}/w{number}"]
                    clients.append(subprocess.Popen(command + own, stdout=log, stderr=log))
                wait_for("the agents join", 120, lambda: len(voters.client.status()["peers"]) >= NODES + len(clients))
            yield voters
        finally:
            for client in clients:
                client.kill()
            for client in clients:
                client.wait()


def overload(home: Path, size: int) -> dict[str, str]:
    count = size * OVERLOAD_SLOTS * WAVES
    with cluster(home, size, OVERLOAD_SLOTS) as voters:
        voters.client.submit(["sleep", str(TASK_SECONDS)], count=count, scratch=True)
        begin = time.monotonic()
        done, failed, refusals, slowest = 0, 0, 0, 0.0
        dead: set[str] = set()
        while done + failed < count and time.monotonic() < begin + RUN_SECONDS_MAX:
            time.sleep(2)
            asked = time.monotonic()
            reply = voters.type("status", "--json")
            slowest = max(slowest, time.monotonic() - asked)
            if reply.returncode != 0:
                refusals += 1
                continue
            report = json.loads(reply.stdout)
            done, failed = report["work"]["completed"], report["work"]["failed"]
            dead |= {name for name, peer in report["status"]["peers"].items() if peer["state"] == "failed"}
        log = (home / "clients.log").read_text()
        return {
            "Tasks done": f"{done:,} of {count:,} in {time.monotonic() - begin:.0f} s",
            "Tasks failed": str(failed),
            "Tasks stopped for lack of a heartbeat": str(log.count("no heartbeat succeeded")),
            "Agents that `status` showed as failed": str(len(dead)),
            "Times that any agent declared a living one failed": str(log.count("had declared this agent failed")),
            "Slowest `status`, and its errors": f"{slowest:.1f} s, {refusals}",
        }


def beside_hyperqueue(home: Path, size: int) -> dict[str, str]:
    import hyperqueue
    from hyperqueue.cluster import LocalCluster, WorkerConfig

    count, starts = size * PEER_SLOTS * PEER_WAVES, home / "starts"
    task = ["bash", "-c", f"echo $EPOCHREALTIME >>{starts}; exec sleep 1"]

    def slot_use() -> str:
        times = [float(line.replace(",", ".")) for line in starts.read_text().split()]
        starts.unlink()
        assert len(times) >= count, "some tasks did not run"
        return f"{PEER_WAVES / (max(times) + 1 - min(times)):.1%}"

    with cluster(home, size, PEER_SLOTS) as voters:
        time.sleep(5)
        voters.client.submit(task, count=count, scratch=True).wait()
    figures = {"Slots busy, RingRift": slot_use()}
    with contextlib.ExitStack() as stack:
        stack.callback(os.chdir, Path.cwd())
        os.chdir(home)
        peer = stack.enter_context(LocalCluster())
        for _ in range(size):
            peer.start_worker(WorkerConfig(cores=PEER_SLOTS))
        time.sleep(5)
        client, job = peer.client(), hyperqueue.Job()
        for _ in range(count):
            job.program(task, stdout=None, stderr=None)
        client.wait_for_jobs([client.submit(job)])
    return figures | {"Slots busy, HyperQueue": slot_use()}
