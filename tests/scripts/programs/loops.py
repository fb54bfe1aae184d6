"""A Training of stand-in programs, for the benchmark and the long run."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any, List

from nodes import Agents


def stand_in(*words: object) -> List[str]:
    return [sys.executable, "-S", str(Path(__file__).resolve().parent / "stand_ins.py"), *map(str, words)]


def start(agents: Agents, name: str, shards: int, seconds: float, size: int, every: int, **fields: Any) -> Path:
    """Each shard takes `seconds` and has `size` bytes. Every so many candidates, one passes. Returns the file of the trace."""
    folder = agents.folder / name
    folder.mkdir()
    spec = {
        "cwd": str(folder),
        "initial": {"program": {"argv": stand_in("write", "init", 0, size)}},
        "generation": {"games": shards, "games_per_shard": 1},
        "play": {"argv": stand_in("write", "play", seconds, size)},
        "window": {"positions_min": 4 * shards, "positions_max": 4 * shards},
        "train": {"argv": stand_in("write", "train", 0, size)},
        "gate": {"limit": {"nodes": 1}, "play": {"runner": {"argv": stand_in("pairs", every)}}},
        "rating": {"back": []},
        **fields,
    }
    agents.client._agents.post("/trainings", {"training_id": name, "spec": spec})
    return folder / "trace"


def coin_gauntlet(agents: Agents, name: str, elo: int, **stop: int) -> None:
    """Submits a gauntlet whose candidate is stronger by so much. Coins decide its games."""
    new, old = ({"name": side, "argv": [side, str(elo)], "limit": {"nodes": 1}} for side in ("new", "old"))
    play = {"runner": {"argv": stand_in("coins")}, "cwd": str(agents.folder)}
    spec = {"gauntlet": {"candidate": new, "baselines": [old], "play": play, "stop": stop}}
    agents.client._agents.post("/runs", {"run_id": name, "spec": spec})
