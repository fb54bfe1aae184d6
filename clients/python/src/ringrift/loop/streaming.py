"""Runs the generator of a streaming player, which plays its next shard before the task for it has come."""

from __future__ import annotations

import os
import shutil
import stat
from collections.abc import Generator, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Callable

from ..problem import invalid
from . import metrics, saved
from .step import Step, seed_libraries

Payload = Mapping[str, Any]

DIRECTORY_VARIABLE = "RINGRIFT_STREAM"
EXAMPLE = '{"games": 64, "positions": 5000, "models": ["g6", "g7"]}'


def open_file_in(directory: Path) -> Path | None:
    """A file there that this process has open for writing. Only Linux tells."""
    for descriptor in Path("/proc/self/fd").glob("*"):
        # Other threads may close theirs meanwhile.
        with suppress(OSError):
            file = Path(os.readlink(descriptor))
            if descriptor.lstat().st_mode & stat.S_IWUSR and directory.resolve() in file.parents:
                return file
    return None


class Stream:
    """A generator with its step. `fields_of` gives the fields of a step for a payload."""

    def __init__(
        self,
        function: Callable[[Step], Generator[Any, None, None]],
        load: Callable[[Path], Any],
        fields_of: Callable[[Payload], dict[str, Any]],
        first: Payload,
    ) -> None:
        self._load = load
        self._fields_of = fields_of
        self._payload = first
        self._peek: Callable[[], Payload | None] | None = None
        self._model: Any = None
        self._model_name = ""
        self._names: set[str] = set()
        self._outcome: dict[str, Any] | BaseException | None = None
        out = Path(os.environ[DIRECTORY_VARIABLE], "shard")
        self._step = Step("stream", **{**fields_of(first), "out": out})
        self._step._champion = self._champion
        seed_libraries(self._step.seed)
        self._shards = function(self._step)

    def hand_in(self, payload: Payload) -> dict[str, Any]:
        """The result of a task. It gets the shard that waits, or else the next one."""
        self._follow(payload)
        outcome = self._outcome or self._play()
        self._outcome = None
        if isinstance(outcome, BaseException):
            raise outcome
        shutil.move(self._step.out, payload["out"])
        return outcome

    def play_ahead(self, peek: Callable[[], Payload | None]) -> None:
        """Plays the next shard. `peek` gives the next task once that has come. An error waits for that task too."""
        self._peek = peek
        try:
            self._outcome = self._play()
        except (Exception, SystemExit) as error:
            self._outcome = error
        self._peek = None

    def close(self) -> None:
        self._shards.close()

    def _follow(self, payload: Payload) -> None:
        self._payload = payload
        self._peek = None
        fields = self._fields_of(payload)
        vars(self._step).update({name: value for name, value in fields.items() if name not in ("out", "seed")})

    def _champion(self) -> tuple[Any, str]:
        if self._peek and (payload := self._peek()):
            self._follow(payload)
        if self._payload["model_name"] != self._model_name:
            self._model = self._load(Path(self._payload["model"]))
            self._model_name = self._payload["model_name"]
            self._names.add(self._model_name)
        return self._model, self._model_name

    def _play(self) -> dict[str, Any]:
        step = self._step
        step.out.mkdir(exist_ok=True)
        step._log = {}
        try:
            yielded = next(self._shards)
        except StopIteration:
            raise invalid("stream", "has returned, but must play for ever; put its loop into `while True`") from None
        if not isinstance(yielded, Mapping) or "models" not in yielded:
            raise invalid("stream", f"must yield a dict such as {EXAMPLE}, not {yielded!r:.200}")
        if not saved.files_in(step.out):
            raise invalid("stream", 'saved no file in step.out before its yield; write to step.out / "NAME"')
        if file := open_file_in(step.out):
            raise invalid("stream", f"must close {file.name} before its yield, since step.out is then moved away")
        numbers = {name: value for name, value in yielded.items() if name != "models"}
        result = metrics.result_of("stream", step._collect(), numbers)
        if "games" not in result:
            raise invalid("stream", f"must count the games of each shard, as in {EXAMPLE}")
        return {**result, "models": self._checked_names(yielded["models"])}

    def _checked_names(self, models: Any) -> list[str]:
        names = {str(name) for name in models} if isinstance(models, Iterable) and not isinstance(models, str) else None
        if not names or not names <= self._names:
            problem = f"must be the names from step.champion() that have played these games, not {models!r:.200}"
            raise invalid("models", problem)
        return sorted(names, key=lambda name: int(name[1:]))
