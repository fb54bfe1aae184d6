"""Calls each function of a Training on this machine, with the files, variables and payloads that a node would have."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ..problem import invalid
from . import ranks, saved
from .changes import patch_of
from .local import LocalWorker, Reported
from .request import merged
from .streaming import DIRECTORY_VARIABLE

SHARDS, REUSE_MILLI = 100, 4_000
"""The agents' defaults."""
FILES_SHOWN_MAX = 5
PAIRS_MAX = 8
"""Pairs that are played in search of two different ones."""
CLI_VARIABLE = "CLI_OF_RINGRIFT"
"""The program that lists the files of an upload. Without it, a trial runs in place."""
NO_GPUS = {"CUDA_VISIBLE_DEVICES": "", "ROCR_VISIBLE_DEVICES": ""}


class Trial:
    """One generation of one shard for each kind of opponent, in `directory`."""

    def __init__(self, file: Path, changes: Mapping[str, Any], directory: Path) -> None:
        # A trial within a task must not touch that task's checkpoint.
        os.environ.pop(saved.VARIABLE, None)
        os.environ.pop(ranks.VARIABLE, None)
        with contextlib.closing(LocalWorker()) as reader:
            spec = reader.call(file, Path.cwd(), {}, {"spec": True})
        self._spec = merged(spec, patch_of(spec, changes))
        self._directory, self._worker = directory, LocalWorker()
        self._cwd, self._file = self._workspace(file.parent.resolve() / file.name)
        # Libraries fail on large seeds, not on small ones.
        self._seed = (1 << min(self._spec.get("seed_bits") or 32, 32)) - 1

    def _workspace(self, file: Path) -> tuple[Path, Path]:
        """The working directory of the functions, and the file in it."""
        root, copy = Path(self._spec.get("upload") or file.parent).resolve(), self._directory / "upload"
        root = root if root in file.parents else file.parent
        if CLI_VARIABLE not in os.environ or not self._spec.get("upload"):
            return root, file
        if self._spec.get("setup") not in (None, "true"):
            print("note: a trial does not run the setup, so it sees all files of the directory", file=sys.stderr)
            return root, file
        command = [os.environ[CLI_VARIABLE], "data", "put", "--snapshot", "--dry-run", "--json", str(root)]
        listed = subprocess.run(command, stdout=subprocess.PIPE, check=False)
        if listed.returncode != 0:
            raise Reported
        copy.mkdir()
        for name in json.loads(listed.stdout)["files"]:
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(root / name, copy / name, follow_symlinks=False)
        return copy, copy / file.relative_to(root)

    def run(self, model: Path | None, shards: Sequence[Path]) -> None:
        for path in filter(None, (model, *shards)):
            if not path.exists():
                raise invalid("path", f"{path} does not exist")
        first, second = str(model or self._directory / "init"), str(self._directory / "train")
        with contextlib.closing(self._worker):
            if model is None:
                self._step("init", self._spec["initial"].get("program", {}), generation=0)
            played = self._stream(first) if self._spec["play"].get("stream") else self._play(first)
            if self._train(first, shards, played).get("not_yet"):
                print("note: train needs more games, so g0 stands in for g1; give more with --games", file=sys.stderr)
                second = first
            began = time.monotonic()
            self._call(self._spec.get("gate") or self._spec["play"], {"load": second})
            show("load", began, f"g1, whose state has {listing(self._directory / 'state')}")
            if self._spec.get("gate"):
                self._match({"g1": second, "g0": first})
                for baseline in self._spec["rating"]["baselines"]:
                    self._match({"g1": second, baseline["name"]: baseline["name"]})

    def _call(self, program: Mapping[str, Any], payload: Mapping[str, Any]) -> Any:
        given = {name: str(value) for name, value in program.get("env", {}).items()}
        # Only the nodes have the secrets.
        env = {name: value for name, value in given.items() if not value.startswith("ringrift-secret:")}
        resources = program.get("resources", {})
        env.update({} if resources.get("gpus") or resources.get("gpu_memory_mib") else NO_GPUS)
        if program.get("stream"):
            # As on a node, it gets a process of its own.
            env[DIRECTORY_VARIABLE] = str(self._directory)
        task = {"settings": json.dumps(self._spec.get("settings", {})), **payload}
        return self._worker.call(self._file, self._cwd, env, task, program.get("processes"))

    def _step(self, role: str, program: Mapping[str, Any], **given: Any) -> dict[str, Any]:
        fields = {"seed": self._seed, "generation": 1, "shard": 0, "out": self._directory / role, **given}
        began = time.monotonic()
        result: dict[str, Any] = self._call(program, {name: str(value) for name, value in fields.items()})
        numbers = (f"{name}={value:g}" for name, value in result.items() if name != "models")
        show(role, began, listing(fields["out"]), *numbers)
        return result

    def _play(self, model: str) -> dict[Path, dict[str, Any]]:
        """The shards with their details."""
        league, shards = self._spec.get("league"), {}
        for index, name in enumerate(["g0", *(league or {}).get("baselines", ())]):
            other = {} if league is None else {"opponent": name if index else model, "opponent_name": name}
            shards.update(self._shard(index, ["g0", name], model=model, **other))
        return shards

    def _stream(self, model: str) -> dict[Path, dict[str, Any]]:
        """Two shards, which show that the player goes on after a `yield`."""
        given = {"model": model, "model_name": "g0"}
        return {**self._shard(0, ["g0"], **given), **self._shard(1, ["g0"], **given)}

    def _shard(self, index: int, players: list[str], **given: Any) -> dict[Path, dict[str, Any]]:
        size = self._spec["generation"]
        games = size.get("games_per_shard", max(1, size["games"] // SHARDS))
        out = self._directory / f"play{index or ''}"
        played = self._step("play", self._spec["play"], games=games, shard=index, out=out, **given)
        if "positions" not in played:
            print('warning: play returned no {"positions": N}, so step.samples counts games', file=sys.stderr)
        counts = {"games": played["games"], "positions": played.get("positions", played["games"])}
        return {out: {"generation": 1, "index": index, "players": players, **counts}}

    def _train(self, model: str, imported: Sequence[Path], played: dict[Path, dict[str, Any]]) -> dict[str, Any]:
        unknown = {**next(iter(played.values())), "generation": 0, "players": [], "games": 0}
        shards = {**{path: {**unknown, "index": index} for index, path in enumerate(imported)}, **played}
        files = {name: self._directory / name.removesuffix("_out") for name in ("window", "window_info", "state_out")}
        files["window"].write_text("".join(f"{path}\n" for path in shards))
        files["window_info"].write_text("".join(f"{json.dumps(details)}\n" for details in shards.values()))
        reuse_milli = self._spec.get("learning", {}).get("reuse_milli", REUSE_MILLI)
        samples = sum(details["positions"] for details in played.values()) * reuse_milli // 1_000
        state_out = files.pop("state_out")
        amounts = {"samples": samples, "total_positions": sum(details["positions"] for details in shards.values())}
        if self._spec.get("prepare"):
            prepared = self._step("prepare", self._spec["prepare"], **amounts, **files)
            if prepared.get("not_yet"):
                return prepared
            files = {"prepared": self._directory / "prepare"}
        trained = self._step("train", self._spec["train"], model=model, state_out=state_out, **amounts, **files)
        warn_of_missing_loss(trained, self._spec.get("learning", {}).get("loss"))
        return trained

    def _match(self, sides: dict[str, str]) -> None:
        gate, began, names = self._spec["gate"], time.monotonic(), list(sides)
        shared = {"options": gate.get("options", {}), "limit": gate["limit"]}
        seats = [[alone, *[1 - alone] * (gate["play"]["players"] - 1)] for alone in (0, 1)]
        task = {"role": "match", "contestants": [{"name": name, "argv": [sides[name]], **shared} for name in names]}
        pairs: list[Any] = []
        # A baseline may well win every game.
        while len(pairs) < (PAIRS_MAX if "g0" in sides else 1) and pairs[1:] == pairs[:-1]:
            numbers = range(len(pairs), len(pairs) + gate.get("batch_pairs", 1))
            batch = [{"opening": self._seed // (number + 1), "seats": seats} for number in numbers]
            for pair in self._call(gate, {**task, "batch": batch})["pairs"]:
                pairs.append([(game["returns"], game.get("moves")) for game in pair["games"]])
        games = [
            ", ".join(f"{names[side]} {number:g}" for side, number in zip(seating, returns))
            for seating, (returns, _) in zip(seats, pairs[0])
        ]
        show("match", began, "; ".join(games))
        if "g0" in sides and pairs[1:] == pairs[:-1]:
            advice = "let the games depend on their seed, and report their moves"
            print(f"warning: all {len(pairs)} pairs of g1 against g0 are equal; {advice}", file=sys.stderr)


def warn_of_missing_loss(trained: Mapping[str, Any], chosen: str | None) -> None:
    """A trainer may have no loss at all, but one under another name would go unchecked."""
    similar = [name for name in trained if "loss" in name.lower() and not name.startswith(("holdout_", "loss_ppm"))]
    if (chosen or "loss") in trained or trained.get("not_yet") or not (chosen or similar):
        return
    advice = f'; set loss="{similar[0]}" in the Training, or another name' if similar else ""
    print(f"warning: train reports no {chosen or 'loss'!r}, so a divergence would pass{advice}", file=sys.stderr)


def show(role: str, began: float, *details: str) -> None:
    print(f"{role:<7} {time.monotonic() - began:6.2f} s", *details, sep="  ")


def listing(directory: Path) -> str:
    files = saved.files_in(directory)
    names = [str(file.relative_to(directory)) for file in files[:FILES_SHOWN_MAX]]
    more = ", ..." if len(files) > len(names) else ""
    return f"{', '.join(names)}{more} ({sum(file.stat().st_size for file in files):,} bytes)" if files else "no files"
