"""Programs and functions on nodes, beside HyperQueue, Ray and GNU parallel, on one machine.

`make bench-tasks` installs what this needs, and writes a page. In each turn the systems run one after the other, each
with three nodes of as many slots as there are processors.
"""

from __future__ import annotations

import multiprocessing
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from importlib.metadata import version
from pathlib import Path
from typing import Any, Callable, Dict, List, Optional, Tuple

import transfers
from figures import hardware, rounded
from nodes import NODES, SLOTS, Agents, processor_seconds, stolen_seconds, wait_for
from offline import evaluate_offline, keep_ray_local

TURNS = 5
PROGRAMS = 4_000
CALLS = 20_000
# HyperQueue starts Python for each call, so it makes fewer.
SLOW = 300
# Tasks before each measurement, so that every system has its processes and connections.
WARM_UP = 100
# The processes of one busy task. They never wait.
SPINNERS = 8
# Longer than SWIM needs to declare a silent node dead.
BUSY_SECONDS = 10

Figures = Dict[Tuple[str, str], List[float]]

ONE = ["/bin/true"]
PERSISTENT = """
import json, sys
for line in sys.stdin:
    print(json.dumps({"id": json.loads(line)["id"], "result": 1}), flush=True)
"""


def rate(count: int, act: Callable[[int], object]) -> float:
    """Tasks a second."""
    act(WARM_UP)
    begin = time.perf_counter()
    act(count)
    return count / (time.perf_counter() - begin)


def square(number: int) -> int:
    return number * number


# Nodes cannot import this file, so the function must travel whole.
square.__module__ = "__main__"


def of_ringrift(figures: Figures, folder: Path) -> None:
    with Agents(folder) as agents:
        client, processes = agents.client, [agent.pid for agent in agents.running]
        for parallelism in (None, 64, 512):
            title = "RingRift" if parallelism is None else f"RingRift, `--parallelism {parallelism}`"

            def programs(count: int, parallelism: Optional[int] = parallelism) -> None:
                assert client.submit(ONE, count=count, parallelism=parallelism).wait()["done"] == count

            before = processor_seconds(processes)
            figures.setdefault(("programs", title), []).append(rate(PROGRAMS, programs))
            used = (processor_seconds(processes) - before) * 1_000 / (PROGRAMS + WARM_UP)
            figures.setdefault(("processor", title), []).append(used)

        def persistent(count: int) -> None:
            assert client.submit([sys.executable, "-c", PERSISTENT], count=count, persistent=True).wait()["done"] == count

        def calls(count: int) -> None:
            assert sum(1 for _ in client.map(square, range(count)).results()) == count

        figures.setdefault(("calls", "RingRift, lines of JSON"), []).append(rate(CALLS, persistent))
        figures.setdefault(("calls", "RingRift, Python functions"), []).append(rate(CALLS, calls))


def of_busy_nodes(figures: Figures, folder: Path) -> None:
    """The time of a write through HTTP and Raft while all slots spin. Fails if the leader changes or SWIM suspects a node."""
    with Agents(folder) as agents:
        client, slots = agents.client, NODES * SLOTS
        leader = client.status()["leader_id"]
        spin = "while :; do :; done & " * SPINNERS + "wait"
        for title, script in (("sleeping tasks", "sleep 600"), ("busy tasks", spin)):
            run = client.submit(["sh", "-c", script], count=slots)
            wait_for("all slots are taken", 60, lambda run=run: run.status()["running"] == slots)
            times: List[float] = []
            end = time.perf_counter() + BUSY_SECONDS
            while (begin := time.perf_counter()) < end:
                run.update(priority=len(times) % 2)
                times.append((time.perf_counter() - begin) * 1_000)
                status = client.status()
                assert (status["leader_id"], status["swim_raft"]["swim"]["alive_count"]) == (leader, NODES), status
                time.sleep(0.05)
            run.cancel()
            figures.setdefault(("busy", f"{title}, p50"), []).append(statistics.median(times))
            figures.setdefault(("busy", f"{title}, slowest"), []).append(max(times))


def of_hyperqueue(figures: Figures, folder: Path) -> None:
    import hyperqueue
    from hyperqueue.cluster import LocalCluster, WorkerConfig
    from hyperqueue.task.function import PythonEnv

    os.chdir(folder)
    with LocalCluster() as cluster:
        for _ in range(NODES):
            cluster.start_worker(WorkerConfig(cores=SLOTS))
        client = cluster.client(python_env=PythonEnv(python_bin=sys.executable))

        def steady_rate(count: int, add: Callable[[Any], object]) -> float:
            """Its client looks once a second, so the time to the end would be too long: this is the rate between two looks."""
            job = hyperqueue.Job()
            for _ in range(count):
                add(job)
            looks: List[Tuple[float, int]] = []

            def look(jobs: Dict[int, Dict[str, int]]) -> None:
                looks.append((time.perf_counter(), sum(state["finished"] for state in jobs.values())))

            failed = client.connection.wait_for_jobs((client.submit(job).id,), look)
            assert not failed, "tasks of HyperQueue have failed"
            running = [look for look in looks if 0 < look[1] < count]
            (begin, first), (end, last) = running[0], running[-1]
            return (last - first) / (end - begin)

        programs = steady_rate(PROGRAMS, lambda job: job.program(ONE, stdout=None, stderr=None))
        calls = steady_rate(SLOW, lambda job: job.function(square, args=(2,), stdout=None, stderr=None))
        figures.setdefault(("programs", "HyperQueue"), []).append(programs)
        figures.setdefault(("calls", "HyperQueue"), []).append(calls)


def of_ray(figures: Figures, _folder: Path) -> None:
    figures.update(evaluate_offline("peers", "alone(on_ray)"))


def on_ray(figures: Figures, folder: Path) -> None:
    keep_ray_local(folder)
    import ray

    ray.init(num_cpus=NODES * SLOTS, include_dashboard=False, log_to_driver=False, _temp_dir=str(folder))
    try:
        remote = ray.remote(square)
        program = ray.remote(lambda: subprocess.run(ONE, check=True).returncode)
        figures.setdefault(("programs", "Ray"), []).append(
            rate(PROGRAMS, lambda count: ray.get([program.remote() for _ in range(count)]))
        )
        figures.setdefault(("calls", "Ray"), []).append(
            rate(CALLS, lambda count: ray.get([remote.remote(number) for number in range(count)]))
        )
    finally:
        ray.shutdown()


def of_shell(figures: Figures, _folder: Path) -> None:
    def parallel(count: int) -> None:
        numbers = "\n".join(map(str, range(count))).encode()
        subprocess.run(["parallel", "--jobs", str(NODES * SLOTS), "true"], input=numbers, check=True)

    def spawn(count: int) -> None:
        for _ in range(count):
            os.waitpid(os.posix_spawn(ONE[0], ONE, {}), 0)

    figures.setdefault(("programs", "GNU parallel"), []).append(rate(PROGRAMS // 4, parallel))
    figures.setdefault(("programs", "one loop of `posix_spawn`"), []).append(rate(PROGRAMS, spawn))


def of_node(figures: Figures, example: str) -> None:
    """The time on a node alone, by `drivers/src/bin/programs.rs`."""
    with tempfile.TemporaryDirectory(prefix="bench") as folder:
        clock = f"{folder}/now"
        subprocess.run(["cc", "-static", "-O2", "-o", clock, Path(__file__).with_name("now.c")], check=True)
        for until, program in (("until a static program runs", [clock]), ("until `/bin/true` has ended", [])):
            said = subprocess.run([example, str(PROGRAMS), "1", *program], check=True, capture_output=True, encoding="utf-8").stdout
            assert said.startswith(f"{PROGRAMS} of {PROGRAMS} "), said
            for title, micros in zip(("p50", "p99"), re.findall(r"(\d+) µs", said)):
                figures.setdefault(("start", f"{until}, {title}"), []).append(int(micros) / 1_000)


def table(figures: Figures, part: str, unit: str) -> str:
    rows = {title: values for (of, title), values in figures.items() if of == part}
    peer = rows.get("HyperQueue")
    header = ["", f"{unit}: median", "min", "max", *(["relative to HyperQueue (range)"] if peer else [])]
    lines = [f"| {' | '.join(header)} |", "|---" * len(header) + "|"]
    for title, values in sorted(rows.items(), key=lambda row: -statistics.median(row[1])):
        cells = [rounded(value) for value in (statistics.median(values), min(values), max(values))]
        if peer:
            turns = [own / other for own, other in zip(values, peer)]
            ratio = statistics.median(values) / statistics.median(peer)
            cells.append(f"{rounded(ratio)} times ({rounded(min(turns))} to {rounded(max(turns))})")
        lines.append(f"| {title} | {' | '.join(cells)} |")
    return "\n".join(lines)


def page(figures: Figures, stolen: float) -> str:
    versions = f"HyperQueue {version('hyperqueue')}, Ray {version('ray')}"
    return f"""# Tasks compared with HyperQueue, Ray and GNU parallel

`make bench-tasks` writes this page. Do not edit it.

One machine with {hardware()}; {versions}. Each system ran alone in {TURNS} rounds. RingRift and HyperQueue had \
{NODES} nodes of {SLOTS} slots; Ray and GNU parallel had as many slots on one node. RingRift writes each task to the disks of two agents before it counts; the others keep their tasks in memory.

CPU steal time was {stolen:.0%}; above 5%, it distorts the comparison. \
HyperQueue is timed without job startup and teardown. RingRift is timed from submission to end, with the start of \
its long-lived workers.

## Programs

`/bin/true`, {PROGRAMS:,} times (a quarter as many for GNU parallel):

{table(figures, "programs", "tasks a second")}

CPU time of agents and supervisors per task, excluding the program's own:

{table(figures, "processor", "milliseconds")}

Launch latency on a node with a free slot, one task at a time, excluding the queue. The static program reads the clock when it starts:

{table(figures, "start", "milliseconds")}

## Busy nodes

Write latency while every slot has a task, for {BUSY_SECONDS} s. A busy task has {SPINNERS} spinning processes, so \
{NODES * SLOTS * SPINNERS} of them share {SLOTS} CPUs with the agents. After each write, an agent named the same leader and three live nodes.

{table(figures, "busy", "milliseconds")}

## Functions

{CALLS:,} calls of a Python function that squares a number. HyperQueue starts Python for each, so it made {SLOW}. \
The row for lines of JSON uses a long-lived worker (`--persistent`) that replies with a constant.

{table(figures, "calls", "calls a second")}
"""


def alone(measure: Callable[[Figures, Path], None]) -> Figures:
    """The figures of one system, from a process of its own. HyperQueue starts programs from this process, and its threads
    and memory would make that slower."""
    figures: Figures = {}
    with tempfile.TemporaryDirectory(prefix="bench") as folder:
        measure(figures, Path(folder))
        os.chdir("/")
    return figures


def main() -> None:
    if len(sys.argv) != 3:
        raise SystemExit("usage: peers.py PAGE EXAMPLE")
    out = Path(sys.argv[1]).absolute()
    figures: Figures = {}
    begin, stolen_before = time.monotonic(), stolen_seconds()
    for turn in range(TURNS):
        for measure in (of_ringrift, of_busy_nodes, of_hyperqueue, of_ray, of_shell):
            with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
                for row, values in process.submit(alone, measure).result().items():
                    figures.setdefault(row, []).extend(values)
        of_node(figures, sys.argv[2])
        print(f"turn {turn + 1} of {TURNS} done", flush=True)
    transferred = transfers.section(TURNS)
    text = page(figures, (stolen_seconds() - stolen_before) / SLOTS / (time.monotonic() - begin)) + f"\n{transferred}"
    out.parent.mkdir(parents=True, exist_ok=True)
    out.write_text(text)
    print(text)


if __name__ == "__main__":
    main()
