"""The argument `step` of a Training's functions."""

from __future__ import annotations

import os
import random
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..problem import invalid
from . import metrics, saved
from .definition import check_count

UNWRITTEN = 1_000_000_000
"""The modification time that a model's files get before a part. The clock is too coarse to show a quick write."""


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
    - `play` has `games`, `shard`, `exploration_factor` and `search_factor`.
    - `train` has `window` (the directories of recent shards, oldest first), `samples` and `rate_factor`. Its
      directory `state` begins as the parent model's trainer left it.
    - `match` has `contestants`: the `name`, `options` and `limit` of each seat.
    """

    seed: int
    settings: dict[str, Any]
    generation: int
    out: Path
    games: int
    shard: int
    exploration_factor: float
    search_factor: float
    window: list[Path]
    samples: int
    rate_factor: float
    state: Path
    contestants: list[dict[str, Any]]

    def __init__(self, role: str, resumed: saved.Saved | None = None, **fields: Any) -> None:
        vars(self).update(fields)
        self._role, self._resumed = role, resumed
        self._log: metrics.Log = {}
        self._parts = 0

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            known = ", ".join(sorted(field for field in vars(self) if not field.startswith("_")))
            raise AttributeError(f"the step of {vars(self).get('_role')} has no {name!r}; it has {known}")

    def log(self, values: Mapping[str, Any] | None = None, /, **named: Any) -> None:
        """Reports numbers, also those of NumPy and PyTorch. Several of one name become their mean.

        The counts `games`, `positions`, `first_wins` and `repeats` are summed.
        """
        if values is not None and not isinstance(values, Mapping):
            raise invalid("step.log", f"needs names, as in step.log(loss=0.5), but got a {type(values).__name__}")
        metrics.add(self._log, {**(values or {}), **named})

    def parts(self, count: int = 10) -> Iterator[Part]:
        """Divides a training step. After each part that wrote to `out`, it stores `out`, `state` and the log.

        A later attempt gets that model and state, and skips the finished parts. There are at most `samples` parts.
        """
        if self._role != "train":
            raise invalid("step.parts", f"works only in train, not in {self._role}")
        check_count("parts", count)
        count, is_resumable = min(count, max(1, self.samples)), self._resumed is not None
        for index in range(count):
            self._parts += 1
            if self._resumed and self._parts <= self._resumed.parts:
                self._log = dict(self._resumed.log)
                continue
            seed = random.Random(self._parts << 32 | self.seed).getrandbits(32)
            seed_libraries(seed)
            for file in saved.files_in(self.out):
                os.utime(file, (UNWRITTEN, UNWRITTEN), follow_symlinks=False)
            yield Part(index, seed, (self.samples + index) // count)
            # Skipping a part whose model was not saved would lose what it has learned.
            if any(file.lstat().st_mtime != UNWRITTEN for file in saved.files_in(self.out)):
                self._checkpoint()
                is_resumable = True
        if not is_resumable:
            print("warning: no part saved the model in step.out, so this step cannot resume", file=sys.stderr)

    def _checkpoint(self) -> None:
        try:
            saved.store(saved.Saved(self._parts, self.out, self.state, self._log))
        except OSError as error:
            print(f"warning: part {self._parts} has no checkpoint: {error}", file=sys.stderr)


def seed_libraries(seed: int) -> None:
    """Seeds the global generators, so that a result does not depend on the earlier tasks of its process."""
    random.seed(seed)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(seed)
    if torch := sys.modules.get("torch"):
        torch.manual_seed(seed)
