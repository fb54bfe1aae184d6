"""examples/league with and without its league. training.py puts this on its page; run alone, it prints its section."""

from __future__ import annotations

import json
import os
import statistics
import tempfile
from pathlib import Path

from nodes import Agents

EXAMPLE = Path(__file__).resolve().parents[1] / "examples/league/loop.py"
SEEDS = range(1, 11)
KINDS = {"plain self-play": ["league=null"], "fixed shares": ["league.prioritized=false"], "prioritized": []}


def worst_score(agents: Agents, name: str, seed: int, changes: list[str]) -> float:
    """Of the last champion against an earlier one: the expected share of the points of one throw."""
    flags = f"--id={name}", f"--seed={seed}", "--wait"
    agents.type("training", "start", str(EXAMPLE), *changes, *flags).check_returncode()
    training = agents.client.training(name)
    models = [training.download(agents.folder / name / str(at), at) for at in range(training.status()["champion"] + 1)]
    *earlier, last = (json.loads((model / "policy.json").read_text()) for model in models)
    agents.type("training", "forget", name).check_returncode()
    return min(0.5 + sum(last[at] * (other[at - 1] - other[at - 2]) for at in range(3)) / 2 for other in earlier)


def section() -> str:
    rows = [f"| Seed | {' | '.join(map(str, SEEDS))} | mean |", "|---" * (len(SEEDS) + 2) + "|"]
    with tempfile.TemporaryDirectory(prefix="bench") as directory, Agents(Path(directory), slots=1) as agents:
        os.environ["PATH"] = f"{agents.program.parent}:{os.environ['PATH']}"
        for number, (kind, changes) in enumerate(KINDS.items()):
            scores = [100 * worst_score(agents, f"k{number}s{seed}", seed, changes) for seed in SEEDS]
            rows.append(f"| {kind} | {' | '.join(f'{it:.0f}' for it in (*scores, statistics.mean(scores)))} |")
    text = (
        "Rock, paper, scissors in `examples/league`. Each figure is the last champion's worst expected score against "
        "an earlier champion, in percent of the points of one throw. A strategy that cannot be exploited has 50."
    )
    return "\n".join(["## Leagues", "", text, "", *rows, ""])


if __name__ == "__main__":
    print(section())
