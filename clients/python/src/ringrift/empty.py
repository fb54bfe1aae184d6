"""The run of a `map` without items. A cluster has no empty runs, so this one exists only here."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .run import Run
from .wire import Provenance, RunStatus


class EmptyRun(Run):
    """A Job that has succeeded without tasks."""

    def status(self) -> RunStatus:
        return {
            "run_id": self.run_id,
            "kind": "job",
            "queue": "default",
            "phase": "succeeded",
            "message": "no tasks",
            "submitted_at": time.time(),
            "total": 0,
            "done": 0,
            "failed": 0,
            "running": 0,
            "version": 0,
            "log_index": 0,
        }

    def cancel(self) -> RunStatus:
        return self.status()

    def forget(self) -> None:
        """The cluster has no record to remove."""

    def provenance(self) -> Provenance:
        return {"run_id": self.run_id, "code": [], "environments": [], "spec": {}}

    def outputs(self, directory: str | os.PathLike[str], *, failed: bool = False) -> Path:
        os.makedirs(directory, exist_ok=True)
        return Path(directory)

    def _pages(self, what: str, only: str = "") -> Iterator[Any]:
        return iter(())
