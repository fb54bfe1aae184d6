"""Brings the numbers that other processes give `step.log` to the process of the step."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from ..problem import invalid
from .ranks import REMEDY


class Inbox:
    """A file that exists only once another process has used it. A forked or spawned process has a copy of this."""

    def __init__(self, directory: Path | None) -> None:
        self._owner = os.getpid()
        self._file = Path(directory or tempfile.gettempdir(), f"ringrift-log-{os.urandom(8).hex()}").absolute()

    def is_own(self) -> bool:
        return os.getpid() == self._owner

    def send(self, numbers: dict[str, float]) -> None:
        try:
            with self._file.open("a") as lines:
                fcntl.flock(lines, fcntl.LOCK_EX)
                # The sender before may have been killed in the middle of its line.
                lines.write(f"\n{json.dumps(numbers)}\n")
        except OSError as error:
            problem = f"cannot reach its step from this process ({error}); return the numbers instead"
            raise invalid("step.log", problem) from None

    def take(self) -> list[dict[str, float]]:
        """The numbers that have come since the last call, in their order."""
        if not self._file.exists():
            return []
        sent = []
        with self._file.open("r+") as lines:
            fcntl.flock(lines, fcntl.LOCK_EX)
            for line in lines:
                with contextlib.suppress(json.JSONDecodeError):
                    sent.append(json.loads(line))
            lines.truncate(0)
        return sent

    def close(self) -> None:
        self._file.unlink(missing_ok=True)

    @contextlib.contextmanager
    def alone(self) -> Iterator[None]:
        """Refuses a second other process, which would store checkpoints while the first one writes."""
        if self.is_own():
            yield
            return
        with self._file.with_suffix(".parts").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise invalid("step.parts", f"runs in two processes that train has started; {REMEDY}") from None
            yield
