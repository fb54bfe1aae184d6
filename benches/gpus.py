"""The share of GPU time that is useful in the pipeline of gpu_pipeline.py. training.py puts this on its page.

usage: gpus.py PROGRAMS PREVIOUS_PROGRAMS
"""

from __future__ import annotations

import contextlib
import json
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import gpu_pipeline
from rented import RentedCluster

GAMES = 1_024
REPLACED_AFTER_SECONDS = 60
WAIT_SECONDS = 900
CLUSTERS_AT_ONCE = 3
"""Their programs sleep, so they hardly compete."""


@dataclass
class Case:
    title: str
    games_per_shard: int
    gpus: int = 4
    generations: int = 16
    """So many that one late shard at the end changes the share by little."""
    shares: bool = False
    streams: bool = False
    is_previous: bool = False
    is_replaced: bool = False


STREAM = "`share_gpus` and `play.stream`"
CASES = [
    Case("the last release", 64, is_previous=True),
    Case("the last release", 256, is_previous=True),
    Case("neither setting", 64),
    Case("neither setting", 256),
    Case("`share_gpus`", 64, shares=True),
    Case("`share_gpus`", 256, shares=True),
    Case(STREAM, 64, shares=True, streams=True),
    Case("neither setting", 64, gpus=1, generations=3),
    Case(STREAM, 64, gpus=1, generations=3, shares=True, streams=True),
    Case(
        f"{STREAM}, one machine replaced every minute", 64, generations=24, shares=True, streams=True, is_replaced=True
    ),
]


@dataclass
class Span:
    """A line of the programs' log."""

    machine: str
    kind: str
    begin: float
    end: float
    generation: str = ""


def spec_of(case: Case, log: Path) -> dict[str, Any]:
    def program(role: str) -> dict[str, Any]:
        argv = [sys.executable, "-S", gpu_pipeline.__file__, role, str(log)]
        return {"argv": argv, "persistent": True, "resources": {"gpus": 1}}

    return {
        "generations": case.generations,
        "generation": {"games": GAMES, "games_per_shard": case.games_per_shard},
        "initial": {"program": {"argv": ["sh", "-c", 'echo 0 > "$RINGRIFT_OUT"']}},
        "play": {**program("stream"), "stream": True} if case.streams else program("play"),
        "train": program("train"),
        **({"share_gpus": True} if case.shares else {}),
    }


def complete(cluster: RentedCluster, case: Case) -> dict[str, Any]:
    """Returns the last status. The oldest machine is the one that is replaced."""
    began = replaced = time.monotonic()
    show = ("training", "show", "share", "--last=99", "--json")
    while (status := json.loads(cluster.type(*show)))["phase"] != "complete":
        assert time.monotonic() < began + WAIT_SECONDS, status
        if case.is_replaced and time.monotonic() >= replaced + REPLACED_AFTER_SECONDS:
            replaced += REPLACED_AFTER_SECONDS
            cluster.kill(next(iter(cluster.machines)))
            cluster.rent()
        time.sleep(1)
    return status


def useful_share(spans: list[Span], positions: int, handed_in_at: float, gpus: int) -> float:
    """Useful are the moves of the games that the Training has, and one training step for each generation."""
    plays = [span for span in spans if span.kind == "play"]
    steps = {span.generation: span for span in spans if span.kind == "train"}.values()
    seconds = positions * gpu_pipeline.TICK_SECONDS / gpu_pipeline.PLACES
    for step in steps:
        seconds += max(0, min(step.end, handed_in_at) - step.begin)
        # A second in which a player has had the same GPU counts once.
        beside = [span for span in plays if span.machine == step.machine]
        seconds -= sum(max(0, min(span.end, step.end) - max(span.begin, step.begin)) for span in beside)
    return seconds / (gpus * (handed_in_at - min(span.begin for span in plays)))


def measure(case: Case, cluster: RentedCluster) -> str:
    log = cluster.directory / "spans"
    cluster.client._agents.post("/trainings", {"training_id": "share", "spec": spec_of(case, log)})
    status = complete(cluster, case)
    lines = map(str.split, log.read_text().splitlines())
    spans = [Span(machine, kind, float(begin), float(end), *rest) for machine, kind, begin, end, *rest in lines]
    assert sum(generation["games"] for generation in status["generations"]) == GAMES * case.generations, status
    positions = sum(generation["positions"] for generation in status["generations"])
    closings = cluster.client._agents.get("/events?kinds=selfplay_complete&max=1000")["events"]
    share = useful_share(spans, positions, max(event["time"] for event in closings), case.gpus)
    starts = sum(span.kind == "start" for span in spans)
    cells = (case.title, case.gpus, case.games_per_shard, case.generations, f"{100 * share:.1f} %", starts)
    return f"| {' | '.join(map(str, cells))} |"


def section(programs: Path, previous: Path) -> str:
    rows = []
    for first in range(0, len(CASES), CLUSTERS_AT_ONCE):
        cases = CASES[first : first + CLUSTERS_AT_ONCE]
        with contextlib.ExitStack() as stack:
            clusters = []
            for case in cases:
                directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench")))
                cluster = stack.enter_context(RentedCluster(directory, previous if case.is_previous else programs))
                for _ in range(case.gpus):
                    cluster.rent()
                cluster.wait_for_machines()
                clusters.append(cluster)
            with ThreadPoolExecutor() as threads:
                rows += threads.map(measure, cases, clusters)
        print(*rows[first:], sep="\n", flush=True)
    text = (
        "A model of a pipeline like KataGo's, on a head and machines with one simulated GPU each. A player takes 4 s "
        "to start and holds 32 games, and a tick of 10 ms moves all of them, however few are left. Lengths are "
        "lognormal around 100 moves. The trainer takes 2 s to start, and 3 s for each generation of 1,024 games. The "
        "order is lockstep with a lag of 1.\n\n"
        "Useful are the moves of the games that the Training has recorded, and one training step for each generation. "
        "A second in which a player and a trainer have the same GPU counts once. Time counts from the first game's "
        "start until the last generation has its games. A replaced machine is killed without a notice."
    )
    head = ["| Spec | GPUs | Games in a shard | Generations | Useful | Programs started |", "|---" * 6 + "|"]
    return "\n".join(["## Useful GPU time", "", text, "", *head, *rows, ""])


if __name__ == "__main__":
    print(section(*map(Path, sys.argv[1:])))
