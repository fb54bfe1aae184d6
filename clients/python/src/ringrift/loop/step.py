"""The argument `step` of a Training's functions."""

from __future__ import annotations

import os
import random
import sys
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Callable

from ..problem import invalid
from . import curves, metrics, saved
from .definition import check_count
from .inbox import Inbox
from .ranks import Ranks

SEEDS = 1 << 32
UNWRITTEN = 1_000_000_000
"""The modification time that a model's files get before a part. The clock is too coarse to show a quick write."""
CHECKPOINT_SECONDS_MIN = 30.0
CHECKPOINT_SHARE_MAX = 0.05
"""Of a step's time. A large model is thus stored less often."""


@dataclass(frozen=True)
class Part:
    """One part of a training step, with its own seed and its share of `step.samples`."""

    index: int
    seed: int
    samples: int


class Step:
    """The inputs and outputs of one call.

    - All functions have `seed`, which is below 2**32, and `settings`.
    - `init`, `play` and `train` have `generation`, and save their files in the directory `out`.
    - `play` has `games`, `shard`, `exploration_factor` and `search_factor`. Its `opponent` is the champion
      itself, or in a league maybe another model or the name of a baseline; `opponent_name` is `None` without a league.
    - `stream` has one step for all its shards, with the fields of `play` except `shard` and the opponent. `champion()`
      gives it its model, and brings the other fields up to date.
    - `prepare` has `window`, `samples` and `total_positions`, and saves the input of `train` in `out`. That gets this
      directory as `prepared`, and no `window`. Both may return `{"not_yet": True}`.
    - `train` has `window` (each recent `Shard`, oldest first), `samples`, `rate_factor` and `total_positions`. Its
      directory `state` begins as the parent model's trainer left it. If the games are too few, it can return
      `{"not_yet": True}` instead of a model. With `processes`, it is called in that many, each with its `rank`. They
      share `out` and `state`, and the numbers and checkpoints of rank 0 count.
    - `match` has `contestants`: the `name`, `options` and `limit` of each seat. With `batch`, there is such a list for
      each game, and `seeds` has the games' seeds. Seat `s` of game `g` holds `models[sides[g][s]]`.
    """

    seed: int
    settings: Any
    generation: int
    out: Path
    games: int
    shard: int
    exploration_factor: float
    search_factor: float
    opponent: Any
    opponent_name: str | None
    window: Any  # A type checker would refuse `list[Shard]` where programs expect `list[Path]`.
    prepared: Path
    samples: int
    total_positions: int
    rate_factor: float
    state: Path
    rank: int
    processes: int
    contestants: Any
    seeds: list[int]
    models: list[Any]
    sides: list[list[int]]

    def __init__(self, role: str, resumed: saved.Saved | None = None, **fields: Any) -> None:
        vars(self).update(fields)
        self._role, self._resumed = role, resumed
        self._log: metrics.Log = {}
        self._loss = "loss"
        self._inbox = Inbox(Path(fields["out"]).parent if "out" in fields else None)
        self._ranks = Ranks()
        self._parts = 0
        self._champion: Callable[[], tuple[Any, str]] | None = None
        self._curves: Path | None = None
        self._saved_at, self._saving_seconds = time.monotonic(), 0.0

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            known = ", ".join(sorted(field for field in vars(self) if not field.startswith("_")))
            raise AttributeError(f"the step of {vars(self).get('_role')} has no {name!r}; it has {known}")

    def log(self, values: Mapping[str, Any] | None = None, /, **named: Any) -> None:
        """Reports numbers, also those of NumPy and PyTorch. Several of one name become their mean.

        The counts `games`, `positions`, `first_wins` and `repeats` are summed. In `train`, each call also adds a
        point to the live curves, at the number `step` if you log one. Processes that the function starts can
        call it too.
        """
        if values is not None and not isinstance(values, Mapping):
            raise invalid("step.log", f"needs names, as in step.log(loss=0.5), but got a {type(values).__name__}")
        numbers = dict(metrics.flattened({**(values or {}), **named}))
        self._collect()
        self._add(numbers)
        if not self._inbox.is_own():
            self._inbox.send(numbers)
        if self._curves and numbers:
            curves.append(self._curves, {"step": metrics.steps_in(self._log, self._loss), **numbers})

    def _add(self, numbers: dict[str, float]) -> None:
        if self._role == "train":
            metrics.add_of_trainer(self._log, numbers, self._loss)
        else:
            metrics.add(self._log, numbers)

    def _collect(self) -> metrics.Log:
        """The log, with all that other processes have sent until now."""
        for numbers in self._inbox.take() if self._inbox.is_own() else ():
            self._add(numbers)
        return self._log

    def champion(self) -> tuple[Any, str]:
        """The newest champion that has reached this node, as `load` returns it, and its name, such as `"g7"`.

        It is quick unless there is a new one, so a streaming player can call it before each move.
        """
        if self._champion is None:
            raise invalid("step.champion", f"works only in stream, not in {self._role}")
        return self._champion()

    def parts(self, count: int = 10, *, seconds: float | None = None) -> Iterator[Part]:
        """Divides a training step. After a part that wrote to `out`, it may store `out`, `state` and the log.

        Checkpoints are at least `seconds` apart. By default that is 30, or more if they would take 5 % of the time.
        A later attempt gets that model and state, and skips the finished parts. There are at most `samples` parts.
        With `processes`, all ranks go through the same parts, and wait for each other between them.
        """
        if self._role != "train":
            raise invalid("step.parts", f"works only in train, not in {self._role}")
        check_count("parts", count)
        with self._inbox.alone():
            yield from self._remaining_parts(count, seconds)

    def _remaining_parts(self, count: int, seconds: float | None) -> Iterator[Part]:
        count, is_resumable = min(count, max(1, self.samples)), self._resumed is not None
        is_first = self._ranks.own == 0
        for index in range(count):
            self._parts += 1
            if self._resumed and self._parts <= self._resumed.parts:
                self._log = dict(self._resumed.log)
                continue
            seed = random.Random(self._parts << 32 | self.seed).getrandbits(32)
            seed_libraries(seed, self._ranks.own)
            if is_first:
                for file in saved.files_in(self.out):
                    os.utime(file, (UNWRITTEN, UNWRITTEN), follow_symlinks=False)
            # No rank may write while the first one copies.
            self._ranks.meet()
            yield Part(index, seed, (self.samples + index) // count)
            self._ranks.meet()
            # Skipping a part whose model was not saved would lose what it has learned.
            if is_first and any(file.lstat().st_mtime != UNWRITTEN for file in saved.files_in(self.out)):
                self._checkpoint(seconds)
                is_resumable = True
        if is_first and not is_resumable:
            print("warning: no part saved the model in step.out, so this step cannot resume", file=sys.stderr)

    def _checkpoint(self, seconds: float | None) -> None:
        if seconds is None:
            seconds = max(CHECKPOINT_SECONDS_MIN, self._saving_seconds / CHECKPOINT_SHARE_MAX)
        if (began := time.monotonic()) < self._saved_at + seconds:
            return
        try:
            saved.store(saved.Saved(self._parts, self.out, self.state, self._collect(), self._curves))
        except OSError as error:
            print(f"warning: part {self._parts} has no checkpoint: {error}", file=sys.stderr)
        self._saved_at = time.monotonic()
        self._saving_seconds = self._saved_at - began


def seed_libraries(seed: int, rank: int = 0) -> None:
    """Seeds the global generators, so that a result does not depend on the earlier tasks of its process.

    Ranks with one seed would all draw the same batches.
    """
    seed = (seed + rank) % SEEDS
    random.seed(seed)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(seed)
    if torch := sys.modules.get("torch"):
        torch.manual_seed(seed)
