"""Projects, arrays and blobs on their way to the nodes, beside Ray and `cp`. peers.py puts this on its page.

Run alone, it prints its section. The programs are those in RINGRIFT_PROGRAMS, or else those beside this Python.
"""

from __future__ import annotations

import argparse
import functools
import marshal
import multiprocessing
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any, Callable
from unittest import mock

from figures import rounded
from nodes import NODES, SLOTS, Agents, processor_seconds
from offline import evaluate_offline, keep_ray_local

import ringrift

PROJECT_FILES = 1_000
FILE_BYTES = 50_000
ARRAYS = 1_000
ARRAY_BYTES = {"8 KB": 8_000, "1 MB": 1_000_000}
DOUBLED_ARRAYS = {"8 KB": 1_000, "1 MB": 200}
SINGLE_CALLS = 100
RELEASE_ROUNDS = 2
"""One round of the last release takes over a minute."""
BLOB_MB = 300
BLOB_NODES = 6
EDITABLE = {
    "pyproject.toml": '[project]\nname = "lab"\nversion = "1"\n[tool.setuptools]\npy-modules = ["lab"]\n',
    "requirements.txt": "-e .\nsix\n",
    "lab.py": "",
}
INSTALLER_ENV = {name: value for name, value in os.environ.items() if name.startswith(("SSL_CERT_", "PIP_", "UV_"))}
"""Tasks do not inherit the settings by which this machine reaches its package index."""

Seconds = dict[str, float]


def timed(act: Callable[[], object]) -> float:
    begin = time.perf_counter()
    act()
    return time.perf_counter() - begin


def write_project(project: Path, scale: float) -> None:
    noise = random.Random(1).randbytes
    for number in range(round(PROJECT_FILES * scale)):
        file = project / f"part{number // 50}" / f"{number}.bin"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(noise(FILE_BYTES))


def time_edits(project: Path, run: Callable[[Any], str], run_everywhere: Callable[[Any], object]) -> Seconds:
    """The time to the first result, which must show the edit."""

    def read(_item: int) -> str:
        return Path("part0/edited").read_text()

    seconds = {}
    for title in ("fresh", "edit"):
        (project / "part0/edited").write_text(title)
        begin = time.perf_counter()
        assert run(read) == title
        seconds[title] = time.perf_counter() - begin
        run_everywhere(read)
    return seconds


def time_arrays(map_over: Callable[[Any, list[Any]], list[float]], scale: float) -> Seconds:
    import numpy

    def total(array: Any) -> float:
        return float(array.sum())

    chance, seconds = numpy.random.default_rng(1), {}
    map_over(total, [chance.random(10) for _ in range(100)])
    for title, size in ARRAY_BYTES.items():
        arrays = [chance.random(size // 8) for _ in range(round(ARRAYS * scale))]
        begin = time.perf_counter()
        totals = map_over(total, arrays)
        seconds[title] = time.perf_counter() - begin
        assert numpy.allclose(totals, [total(array) for array in arrays])
    return seconds


def time_doubling(
    map_over: Callable[[Any, list[Any]], list[Any]], caller: Callable[[Any], Callable[[Any], Any]], scale: float
) -> Seconds:
    """Arrays in both directions. `caller` turns a function into one that waits for a remote call."""
    import numpy

    def double(array: Any) -> Any:
        return array * 2

    chance, seconds = numpy.random.default_rng(1), {}
    for title, count in DOUBLED_ARRAYS.items():
        arrays = [chance.random(ARRAY_BYTES[title] // 8) for _ in range(round(count * scale))]
        begin = time.perf_counter()
        doubled = map_over(double, arrays)
        seconds[f"doubled {title}"] = time.perf_counter() - begin
        assert numpy.array_equal(doubled, [double(array) for array in arrays])
    call, array = caller(double), chance.random(ARRAY_BYTES["8 KB"] // 8)
    assert numpy.array_equal(call(array), double(array))
    return seconds | {"calls": timed(lambda: [call(array) for _ in range(round(SINGLE_CALLS * scale))])}


def of_ringrift(directory: Path, scale: float) -> Seconds:
    project = directory / "project"
    write_project(project, scale)
    with Agents(directory) as agents:
        os.environ["PATH"] = f"{agents.program.parent}:{os.environ['PATH']}"

        def run(function: Any, **options: Any) -> str:
            client = ringrift.Client(agents.addresses, token_file=agents.token)
            return next(iter(client.map(ringrift.task(function, upload=project, env=INSTALLER_ENV, **options), [0])))

        def run_everywhere(function: Any) -> None:
            for at in range(NODES):
                run(function, labels={"name": f"n{at}"})

        edits = time_edits(project, run, run_everywhere)
        for name, text in EDITABLE.items():
            (project / name).write_text(text)
        edits["editable"] = time_edits(project, run, run_everywhere)["edit"]

        cold = time_arrays(mapper(agents), scale) | doubling_on(agents, scale)
        return edits | cold | {f"warm {title}": seconds for title, seconds in with_warm_workers(agents, scale).items()}


def with_warm_workers(agents: Agents, scale: float) -> Seconds:
    import numpy

    # These calls last long enough to reach every slot.
    mapper(agents, reuse=True)(lambda _array: time.sleep(0.5), [numpy.zeros(1)] * 2 * NODES * SLOTS)
    return time_arrays(mapper(agents, reuse=True), scale) | doubling_on(agents, scale, reuse=True)


def mapper(agents: Agents, **options: Any) -> Callable[[Any, list[Any]], list[Any]]:
    return lambda function, items: list(agents.client.map(ringrift.task(function, **options), items))


def doubling_on(agents: Agents, scale: float, **options: Any) -> Seconds:
    with agents.client.executor() as executor:

        def caller(function: Any) -> Callable[[Any], Any]:
            return lambda item: executor.submit(function, item).result()

        return time_doubling(mapper(agents, **options), caller, scale)


def of_release(programs: str, directory: Path, scale: float) -> Seconds:
    assert ringrift.__file__.startswith(programs)
    os.environ["RINGRIFT_PROGRAMS"] = programs
    # Its own version of marshal cannot write the code objects of Python 3.14.
    with mock.patch("ringrift.bundle.MARSHAL_VERSION", marshal.version), Agents(directory) as agents:
        return doubling_on(agents, scale)


def time_release(scale: float) -> Seconds:
    """The last release, with its own client. A spawned process inherits the module path."""
    script = Path(__file__).parent.parent / "tests/scripts/build-previous"
    programs = subprocess.check_output([script, "--static"], text=True).strip()
    with mock.patch.object(sys, "path", [f"{programs}/python", *sys.path]):
        return alone(functools.partial(of_release, programs), scale)


def of_ray(directory: Path, scale: float) -> Seconds:
    keep_ray_local(directory)
    os.environ["RAY_TMPDIR"] = str(directory)
    import ray
    from ray.cluster_utils import Cluster

    project, cluster = directory / "project", Cluster()
    write_project(project, scale)

    def run(function: Any) -> str:
        # Ray's nodes on one machine share a directory, so they must not all unpack at once.
        runtime = {"working_dir": str(project), "config": {"eager_install": False}}
        ray.init(cluster.address, runtime_env=runtime, log_to_driver=False)
        return ray.get(ray.remote(function).remote(0))

    def run_everywhere(function: Any) -> None:
        for at in range(NODES):
            ray.get(ray.remote(resources={f"n{at}": 1})(function).remote(0))
        ray.shutdown()

    def map_over(function: Any, items: list[Any]) -> list[float]:
        remote = ray.remote(function)
        return ray.get([remote.remote(item) for item in items])

    def caller(function: Any) -> Callable[[Any], Any]:
        remote = ray.remote(function)
        return lambda item: ray.get(remote.remote(item))

    try:
        for at in range(NODES):
            head = {} if at else {"include_dashboard": False}
            # The default of this test cluster is so small that the arrays would spill to disk.
            store = max(100 << 20, round(1.5e9 * scale))
            cluster.add_node(num_cpus=SLOTS, resources={f"n{at}": 1}, object_store_memory=store, **head)
        edits = time_edits(project, run, run_everywhere)
        ray.init(cluster.address, log_to_driver=False)
        return edits | time_arrays(map_over, scale) | time_doubling(map_over, caller, scale)
    finally:
        ray.shutdown()
        cluster.shutdown()


def of_blob(directory: Path, scale: float) -> dict[str, float]:
    blob, noise = directory / "blob", random.Random(1).randbytes
    with blob.open("wb") as file:
        file.writelines(noise(1_000_000) for _ in range(round(BLOB_MB * scale)))
        os.fsync(file)
    names = [f"n{at}" for at in range(BLOB_NODES)]

    def copy() -> None:
        for name in names:
            subprocess.run(["cp", "--reflink=never", blob, directory / name], check=True)
        subprocess.run(["sync", *names], cwd=directory, check=True)

    with Agents(directory, count=BLOB_NODES) as agents:

        def spread() -> None:
            digest = agents.type("data", "put", str(blob)).stdout.decode().strip()
            agents.type("data", "sync", digest, *names).check_returncode()

        pids = [agent.pid for agent in agents.running]
        before = processor_seconds(pids)
        seconds = {"blob": timed(spread), "cpu": processor_seconds(pids) - before}
        statuses = "".join(Path(f"/proc/{agent.pid}/status").read_text() for agent in agents.running)
    return seconds | {"cp": timed(copy), "memory": max(map(int, re.findall(r"VmHWM:\s*(\d+)", statuses))) / 1024}


def alone(measure: Callable[[Path, float], Seconds], scale: float) -> Seconds:
    with tempfile.TemporaryDirectory(prefix="bench") as directory:
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
            return process.submit(measure, Path(directory), scale).result()


def spread(times: list[float]) -> str:
    return f"{rounded(statistics.median(times))} ({rounded(min(times))} to {rounded(max(times))})"


def row(title: str, ours: list[float], name: str, theirs: list[float]) -> str:
    ratio = statistics.median(ours) / statistics.median(theirs)
    return f"| {title} | {spread(ours)} | {name}: {spread(theirs)} | {rounded(ratio)} |"


def section(turns: int, scale: float = 1.0) -> str:
    """Measures the systems in turns, and returns Markdown."""
    rounds = [
        [alone(of_ringrift, scale), evaluate_offline("transfers", f"alone(of_ray, {scale})"), alone(of_blob, scale)]
        for _ in range(turns)
    ]
    ours, rays, blobs = ({key: [turn[key] for turn in system] for key in system[0]} for system in zip(*rounds))
    released = [time_release(scale) for _ in range(min(turns, RELEASE_ROUNDS))]

    def beside_release(key: str) -> str:
        return row("The same with default options", ours[key], "the last release", [turn[key] for turn in released])

    def beside_ray(title: str, key: str) -> str:
        warm = row("The same with `reuse=True`", ours[f"warm {key}"], "Ray", rays[key])
        return f"{row(title, ours[key], 'Ray', rays[key])}\n{warm}"

    project = f"First result of a {PROJECT_FILES * FILE_BYTES * scale / 1e6:g} MB project"
    arrays = f"Sums of {round(ARRAYS * scale):,} arrays of"
    small, large = (f"{round(count * scale):,} arrays of {size}, doubled" for size, count in DOUBLED_ARRAYS.items())
    return f"""## Projects, arrays and blobs

Seconds, as the median and range of {turns} rounds ({len(released)} for the last release). \
Here Ray has {NODES} nodes too. The project's time includes \
connecting a new client, which is when Ray uploads its `working_dir`. For the arrays, Ray reuses warm workers, while \
RingRift starts Python and imports NumPy in each run, unless it has `reuse=True`.

| | RingRift | compared with | ratio |
|---|---|---|---|
{row(f"{project}, fresh nodes", ours["fresh"], "Ray", rays["fresh"])}
{row(f"{project}, after an edit", ours["edit"], "Ray", rays["edit"])}
{row("The same with `-e .`", ours["editable"], "Ray, which installs nothing", rays["edit"])}
{beside_ray(f"{arrays} 8 KB", "8 KB")}
{beside_ray(f"{arrays} 1 MB", "1 MB")}
{beside_ray(small, "doubled 8 KB")}
{beside_release("doubled 8 KB")}
{beside_ray(large, "doubled 1 MB")}
{beside_release("doubled 1 MB")}
{row(f"{round(SINGLE_CALLS * scale)} calls, one after another", ours["calls"], "Ray", rays["calls"])}
{beside_release("calls")}
{row(f"{round(BLOB_MB * scale)} MB on {BLOB_NODES} nodes", blobs["blob"], "`cp`, `sync`", blobs["cp"])}

The agents spent {rounded(statistics.median(blobs["cpu"]))} CPU seconds on that blob. \
The peak resident memory of an agent was {rounded(max(blobs["memory"]))} MiB.
"""


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--turns", type=int, default=5)
    parser.add_argument("--scale", type=float, default=1.0, help="factor for all sizes, from 0.01")
    print(section(**vars(parser.parse_args())))
