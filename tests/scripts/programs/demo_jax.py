"""Trains examples/pgx on three agents that get its code only by upload, and plays its gate with and without batches."""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from nodes import Agents

import ringrift

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/pgx"
SECONDS_MAX = 1_200
SINGLE_CALLS = """
loop.match.options = {}
loop.match.function = lambda seats, step: games_of(seats, [step.seed], step.settings)[0]
"""


def train(agents: Agents, name: str, ending: str, settings: dict[str, Any]) -> ringrift.TrainingRun:
    """Without the requirements, the nodes take the packages of this program."""
    project = shutil.copytree(EXAMPLE, agents.folder / name, ignore=shutil.ignore_patterns("requirements.txt"))
    (project / "loop.py").write_text((EXAMPLE / "loop.py").read_text() + ending)
    training = agents.client.train(project / "loop.py", training_id=name, settings=settings)
    shutil.rmtree(project)
    assert training.wait(progress=True, timeout=SECONDS_MAX)["phase"] == "complete"
    return training


def time_gates(agents: Agents, pairs: int) -> str:
    """The first gate warms the processes up. Both Trainings have the same models and seeds."""
    settings = {"games": 256, "generations": 2, "rating.back": [], "rating.baselines": []}
    settings |= {"gate.stop.pairs_min": pairs, "gate.stop.pairs_max": pairs}
    seconds, verdicts = [], []
    for name, ending in [("batched", ""), ("single", SINGLE_CALLS)]:
        verdicts.append([row["gate"] for row in train(agents, name, ending, settings).status()["generations"]])
        gate = agents.client.run(f"{name}.g2.gate").status()
        seconds.append(gate["ended_at"] - gate["submitted_at"])
    same = "the same verdicts and Elo" if verdicts[0] == verdicts[1] else "other results"
    batched, single = seconds
    return f"{batched:.1f} s and {single:.1f} s for {pairs} pairs: {single / batched:.1f} times, with {same}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gate-pairs", type=int, help="only time a gate of this length")
    pairs = parser.parse_args().gate_pairs
    with tempfile.TemporaryDirectory(prefix="demo") as directory, Agents(Path(directory), slots=1) as agents:
        os.environ["PATH"] = f"{agents.program.parent}:{os.environ['PATH']}"
        if pairs:
            return print(time_gates(agents, pairs))
        subprocess.run(["ringrift", "training", "try", EXAMPLE / "loop.py"], check=True)
        training = train(agents, "four", "", {"games": 1_024, "generations": 3})
        print(agents.type("training", "show", "four").stdout.decode())
        status, losses = training.status(), list(training.curves(1)["loss"].values())
        champion = status["generations"][status["champion"]]
        assert status["champion"] > 0 and champion["scores"]["random"] > 0.8, champion
        assert losses[-1] < losses[0], losses


if __name__ == "__main__":
    main()
