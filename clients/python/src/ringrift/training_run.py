"""A Training on a cluster: its progress, its metrics and models, and changes to it."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import quote

from . import blobs
from .agents import Agents
from .loop.changes import patch_of
from .loop.definition import Training
from .loop.request import as_json, merged
from .loop.submission import root_of, uploaded
from .pauses import INTERRUPTS, Pausing, finish
from .problem import RingRiftError, invalid
from .progress import LOG
from .run import POLL_GROWTH, POLL_SECONDS_MAX, POLL_SECONDS_MIN, Results, Run, is_passing
from .spec import present
from .wire import UsageOfRun

STALLED_SECONDS = 10.0
"""After this time without a running task, waiting logs the reason."""


class TrainingRun:
    """A Training that was started. A model is named by its generation, as `7` or `"g7"`."""

    def __init__(self, agents: Agents, training_id: str) -> None:
        self._agents = agents
        self._path = f"/trainings/{quote(training_id, safe='')}"
        self.training_id = training_id

    def __repr__(self) -> str:
        return f"TrainingRun({self.training_id!r})"

    def _repr_html_(self) -> str:
        return Run(self._agents, self.training_id)._repr_html_()

    def status(self) -> dict[str, Any]:
        """Its `phase`, `champion`, `generations`, active `runs`, and `why` a step waits."""
        return dict(self._agents.get(self._path))

    def spec(self, revision: int | None = None) -> dict[str, Any]:
        """The current spec, or an earlier one. Revision 0 is that of the start."""
        return dict(self._agents.get(f"{self._path}/spec" + ("" if revision is None else f"?revision={revision}")))

    def metrics(self) -> Results:
        """A dict for each `generation`: its `revision`, the reported numbers, its rating and its scores."""

        def rows() -> Iterator[dict[str, Any]]:
            first: int | None = 0
            while first is not None:
                page = self._agents.get(f"{self._path}/metrics?from={first}")
                yield from map(metrics_row, page["rows"])
                first = page.get("next")

        return Results(rows)

    def curves(self, generation: int | str | None = None) -> dict[str, dict[int, float]]:
        """For each name that a trainer has logged, its values by step. By default the newest, which may still run."""
        query = "" if generation is None else f"?generation={number_of(generation)}"
        curves = self._agents.get(f"{self._path}/curves{query}")["curves"]
        return {name: dict(zip(curve["steps"], map(float, curve["values"]))) for name, curve in curves.items()}

    def model(self, generation: int | str | None = None) -> str:
        """The digest of a model, by default the champion."""
        return str(self._with_model(generation)["model"])

    def _with_model(self, generation: int | str | None) -> Any:
        status = self.status()
        number = status.get("champion") if generation is None else number_of(generation)
        for row in status["generations"]:
            if row["generation"] == number and row.get("model"):
                return row
        name = "champion yet" if number is None else f"model g{number}"
        raise RingRiftError("NOT_FOUND", f"{self.training_id} has no {name}")

    def download(
        self, path: str | os.PathLike[str], generation: int | str | None = None, *, state: bool = False
    ) -> Path:
        """Writes a model, by default the champion, to `path`, which must not exist yet. `state`: its trainer's."""
        row = self._with_model(generation)
        digest = row.get("trainer_state" if state else "model")
        if digest is None:
            raise RingRiftError("NOT_FOUND", f"g{row['generation']} of {self.training_id} has no trainer's state")
        if not state and row.get("model_file", "kept") == "kept":
            return blobs.download(self._agents, digest, path)
        flags = [*(["--state"] if state else []), f"--output={os.fspath(path)}"]
        blobs.run_cli(self._agents, "training", "model", *flags, "--", self.training_id, str(row["generation"]))
        return Path(path)

    def export(
        self,
        directory: str | os.PathLike[str],
        first: int | str = 0,
        last: int | str | None = None,
        *,
        follow: bool = False,
    ) -> Path:
        """Downloads the shards, models and states of these generations. `follow` waits for those that are to come."""
        flags = [f"--from={number_of(first)}", *(["--follow"] if follow else [])]
        if last is not None:
            flags.append(f"--to={number_of(last)}")
        blobs.run_cli(self._agents, "training", "export", *flags, "--", self.training_id, os.fspath(directory))
        return Path(directory)

    def update(
        self,
        patch: Mapping[str, Any] | None = None,
        /,
        *,
        code: Training | str | os.PathLike[str] | None = None,
        **changes: Any,
    ) -> int:
        """Changes it from the next generation on, and retries what failed. Returns the revision.

        `changes` are settings, `games`, `games_per_shard` or `generations`. `patch` is a JSON merge patch of the
        spec. `code` is the Training's file, whose directory is uploaded again. Values that were edited in it apply
        too, and earlier updates of other values stay.
        """
        declared = None if code is None else uploaded(self._agents, code, root_of(self.spec(), code))["spec"]
        patch = as_json(patch or {}, "patch")
        known = merged(merged(self.spec(), declared or {}), patch)
        if declared and "upload" in declared:
            # An unchanged directory still replaces that of an earlier patch.
            patch = {"upload": declared["upload"], "cwd": None, **patch}
        summary = self._order("update", spec=declared, patch=merged(patch, patch_of(known, changes)))
        return int(summary.get("revision", 0))

    def retrain(self, generation: int | str, reason: str | None = None, *, drop_games: bool = False) -> None:
        """Continues from an earlier model, without the games of diverged ones. `drop_games`: of all newer ones."""
        self._order("retrain", model=number_of(generation), reason=reason, drop_games=drop_games or None)

    def replay(self, generation: int | str, *, replace: bool = False) -> list[int]:
        """Plays a generation again, and returns the indexes of the shards that differ. `replace` keeps the new ones."""
        number = number_of(generation)
        self._order("replay", generation=number, replace=replace or None)
        while True:
            row = next(row for row in self.status()["generations"] if row["generation"] == number)
            if row.get("replayed"):
                return list(row.get("differing", ()))
            time.sleep(POLL_SECONDS_MAX)

    def drop_games(self, generation: int | str, shards: Sequence[int] | None = None, reason: str | None = None) -> None:
        """Takes the shards with these indexes out of the replay buffer, by default the whole generation."""
        if shards is None or len(shards) > 0:
            self._order("drop_games", generation=number_of(generation), shards=shards, reason=reason)

    def enter(self, model: str | os.PathLike[str], *, state: str | os.PathLike[str] | None = None) -> None:
        """Enters an outside model and its trainer's state, by paths or digests, in place of the next candidate."""
        flags = [] if state is None else [f"--state={os.fspath(state)}"]
        blobs.run_cli(self._agents, "training", "enter", "--json", *flags, "--", self.training_id, os.fspath(model))

    def fork(
        self,
        training_id: str,
        generation: int | str | None = None,
        *,
        code: Training | str | os.PathLike[str] | None = None,
        init: bool = False,
        play_on: bool = False,
        settings: Mapping[str, Any] | None = None,
    ) -> TrainingRun:
        """Starts a Training with the model and the games of a generation, by default the champion and all games.

        It has the same spec, or that of the file `code`, with `settings` as for `update`. With `init`, the function
        `init` writes its first model. With `play_on` too, the forked model plays until that one has passed the gate.
        """
        spec: dict[str, Any] = {**self.spec(), "candidate": None}
        spec.pop("candidate_state", None)
        if code is not None:
            spec = uploaded(self._agents, code, root_of(spec, code))["spec"]
        if init and "program" not in spec["initial"]:
            raise invalid("init", "needs a file with @loop.init as `code`")
        fork = {"training": self.training_id, "generation": None if generation is None else number_of(generation)}
        fork.update(present(play_on=play_on or None))
        spec["initial"] = {"fork": fork, "program": spec["initial"]["program"] if init else None}
        patch, forked = patch_of(spec, settings or {}), TrainingRun(self._agents, training_id)
        request = {"training_id": training_id, "queue": self.status()["queue"], "spec": merged(spec, patch)}
        forked._declare(self._agents.post("/trainings", request), spec, patch)
        return forked

    def _declare(self, started: Mapping[str, Any], spec: Mapping[str, Any], patch: Mapping[str, Any]) -> None:
        """Tells the agents which values are not the file's, so that an update from the file keeps them."""
        if patch and not started.get("revision") and not started["settled"]:
            self._order("update", spec={**spec, "initial": self.spec()["initial"]}, patch=patch)

    def pause(self) -> None:
        """Starts no new tasks. Running ones continue."""
        self._order("pause")

    def resume(self, generations: int | None = None) -> None:
        """Continues, and retries failed runs. `generations` sets another last generation."""
        self._order("resume", generations=generations)

    def usage(self) -> UsageOfRun:
        """Its GPU hours and cost. `training` divides them by purpose and by generation, and names the largest loss."""
        return Run(self._agents, self.training_id).usage()

    def set_budget(self, *, gpu_hours: float | None = None, cost: float | None = None) -> None:
        """Changes the limits that are given; `math.inf` removes one. If it is paused at its budget, it goes on."""
        Run(self._agents, self.training_id).set_budget(gpu_hours=gpu_hours, cost=cost)

    def _order(self, action: str, **fields: object) -> Any:
        return self._agents.post_once(f"{self._path}/orders", present(action=action, **fields))

    def wait(
        self, progress: bool = False, timeout: float | None = None, *, generation: int | str | None = None
    ) -> dict[str, Any]:
        """Waits until it is paused, or complete and rated, or has settled `generation`. Returns its status.

        It logs warnings and a divergence, and with `progress` prints a line for each generation. After `timeout`
        seconds it raises an error with the code `RUN_ACTIVE`. The Training goes on then, and also after Ctrl-C.
        """
        return finish(self._waiting(progress, timeout, generation=generation))

    def _waiting(
        self, progress: bool = False, timeout: float | None = None, *, generation: int | str | None = None
    ) -> Pausing[dict[str, Any]]:
        last = None if generation is None else number_of(generation)
        try:
            return (yield from self._looking(progress, timeout, last))
        except INTERRUPTS:
            LOG.warning("%s goes on; stop it with client.training(%r).pause()", self.training_id, self.training_id)
            raise

    def _looking(self, progress: bool, timeout: float | None, last: int | None) -> Pausing[dict[str, Any]]:
        began = heard = time.monotonic()
        pause, notices, why = POLL_SECONDS_MIN, Notices(progress), ["no agent replies"]
        with contextlib.suppress(RingRiftError):
            self._agents.learn()
        while True:
            try:
                status = self._agents.get(f"{self._path}?last=1")
                heard, why = time.monotonic(), status["why"]
                notices.show(status)
                if has_reached(status, last):
                    return self.status()
            except RingRiftError as error:
                if not is_passing(self._agents, error, heard):
                    raise
            if timeout is not None and time.monotonic() - began >= timeout:
                raise RingRiftError("RUN_ACTIVE", "; ".join([f"{self.training_id} goes on after {timeout:g} s", *why]))
            yield pause
            pause = min(pause * POLL_GROWTH, POLL_SECONDS_MAX)


class Notices:
    """Tells each piece of news about a Training once."""

    def __init__(self, shows_progress: bool) -> None:
        self._shows_progress = shows_progress
        self._warned: set[str] = set()
        self._settled = 0
        self._busy_at: float | None = time.monotonic()

    def show(self, status: Mapping[str, Any]) -> None:
        name, settled = status["training_id"], status["settled"]
        warnings = [text for text in status.get("warnings", ()) if text not in self._warned]
        self._warned.update(warnings)
        if settled != self._settled or any(run["running"] for run in status["runs"]):
            self._busy_at = time.monotonic()
        elif self._busy_at is not None and time.monotonic() - self._busy_at > STALLED_SECONDS:
            self._busy_at = None
            warnings += status["why"]
        if "diverged" in status:
            warnings += status["why"][:1]
        for text in warnings:
            LOG.warning("%s: %s", name, text)
        if self._shows_progress and settled != self._settled:
            done = f"{settled} of {status['generations_max']} generations, {status['games']} games"
            print(f"{name}: {done}, champion g{status['champion']}", file=sys.stderr)
        self._settled = settled


def has_reached(status: Mapping[str, Any], generation: int | None) -> bool:
    if generation is not None and status.get("champion") is not None and status["settled"] >= generation:
        return True
    return bool(status["phase"] != "running")


def metrics_row(row: Mapping[str, Any]) -> dict[str, Any]:
    """`float` also reads the strings in which NaN and the infinities travel."""
    own = {name: row[name] for name in ("generation", "revision")}
    return {**own, **{f"train/{name}" if name in own else name: float(value) for name, value in row["values"].items()}}


def number_of(generation: int | str) -> int:
    digits = str(generation).removeprefix("g")
    if not digits.isdecimal():
        raise invalid("generation", f'must be a number or a name such as "g7", not {generation!r}')
    return int(digits)
