"""Calls each function of a Training on this machine, with the payloads that an agent would send."""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ..problem import invalid
from . import saved
from .changes import patch_of
from .definition import Training
from .request import merged, request_of
from .roles import Roles

SHARDS, REUSE_MILLI = 100, 4_000
"""The agents' defaults."""
FILES_SHOWN_MAX = 5


class Trial:
    """One generation of one shard, in `directory`."""

    def __init__(self, loop: Training, changes: Mapping[str, Any], directory: Path) -> None:
        spec = request_of(loop, is_bundled=False)["spec"]
        self._spec = merged(spec, patch_of(spec, changes))
        self._loop, self._roles, self._directory = loop, Roles(loop), directory
        self._settings = json.dumps(self._spec["settings"])

    def run(self, model: Path | None, shards: Sequence[Path]) -> None:
        # A trial within a task must not touch that task's checkpoint.
        os.environ.pop(saved.VARIABLE, None)
        for path in filter(None, (model, *shards)):
            if not path.exists():
                raise invalid("path", f"{path} does not exist")
        if model is None:
            self._step("init", generation=0)
        first, second = model or self._directory / "init", self._directory / "train"
        size = self._spec["generation"]
        played = self._step("play", model=first, games=size.get("games_per_shard", max(1, size["games"] // SHARDS)))
        if "positions" not in played:
            print('warning: play returned no {"positions": N}, so step.samples counts games', file=sys.stderr)
        window, state = self._directory / "window", self._directory / "state"
        window.write_text("".join(f"{shard}\n" for shard in (*shards, self._directory / "play")))
        reuse_milli = self._spec.get("learning", {}).get("reuse_milli", REUSE_MILLI)
        samples = played.get("positions", played["games"]) * reuse_milli // 1_000
        self._step("train", model=first, window=window, samples=samples, state_out=state)
        began = time.monotonic()
        self._roles.model(str(second))
        show("load", began, f"g1, whose state has {listing(state)}")
        if self._loop.match.function:
            for name, word in [("g0", str(first)), *((name, name) for name in self._loop.baselines)]:
                self._pair([("g1", str(second)), (name, word)])

    def _step(self, role: str, **given: object) -> dict[str, Any]:
        out, began = self._directory / role, time.monotonic()
        self._set_env(getattr(self._loop, role).options)
        usual = {"seed": self._spec["seed"], "generation": 1, "shard": 0, "out": out, "settings": self._settings}
        result = self._roles.run({name: str(value) for name, value in {**usual, **given}.items()})
        show(role, began, listing(out), *(f"{name}={value:g}" for name, value in result.items()))
        return result

    def _pair(self, sides: list[tuple[str, str]]) -> None:
        gate, began = self._spec["gate"], time.monotonic()
        self._set_env(gate)
        shared = {"options": gate.get("options", {}), "limit": gate["limit"]}
        seats = [[alone, *[1 - alone] * (self._loop.players - 1)] for alone in (0, 1)]
        contestants = [{"name": name, "argv": [word], **shared} for name, word in sides]
        pair = {"contestants": contestants, "seats": seats, "opening": self._spec["seed"], "settings": self._settings}
        games = [
            ", ".join(f"{sides[side][0]} {number:g}" for side, number in zip(seating, game["returns"]))
            for seating, game in zip(seats, self._roles.run(pair)["games"])
        ]
        show("match", began, "; ".join(games))

    def _set_env(self, options: Mapping[str, Any]) -> None:
        os.environ.update({name: str(value) for name, value in {**self._loop.env, **options.get("env", {})}.items()})


def show(role: str, began: float, *details: str) -> None:
    print(f"{role:<5} {time.monotonic() - began:6.2f} s", *details, sep="  ")


def listing(directory: Path) -> str:
    files = saved.files_in(directory)
    names = [str(file.relative_to(directory)) for file in files[:FILES_SHOWN_MAX]]
    more = ", ..." if len(files) > len(names) else ""
    return f"{', '.join(names)}{more} ({sum(file.stat().st_size for file in files):,} bytes)" if files else "no files"
