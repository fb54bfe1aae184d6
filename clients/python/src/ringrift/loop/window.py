"""The shards that a trainer reads."""

from __future__ import annotations

import json
from pathlib import Path, PosixPath
from typing import Any


class Shard(PosixPath):
    """The directory of one call of `play`, with its `generation`, `index`, `games` and `positions`.

    `players` names the champion and its opponent, such as `["g7", "g3"]`. A streamed shard has all models that
    played it, oldest first. Imported and forked shards have none, and the generation 0.
    """

    generation: int
    index: int
    players: list[str]
    games: int
    positions: int

    def __reduce__(self) -> tuple[Any, ...]:
        return Shard, (str(self),), vars(self)


def read_window(paths: str, details: str | None) -> list[Shard]:
    """From the files of `RINGRIFT_WINDOW` and `RINGRIFT_WINDOW_INFO`. Older agents do not write the second."""
    shards = [Shard(line) for line in Path(paths).read_text().splitlines()]
    for shard, line in zip(shards, Path(details).read_bytes().splitlines() if details else ()):
        vars(shard).update(json.loads(line))
    return shards
