"""The progress of a run on standard error: a bar of tqdm if it is installed, else a line now and then.

Without progress there is only a warning when nothing runs, for example because no node has the run's folder.
"""

from __future__ import annotations

import functools
import importlib
import logging
import sys
import time
from typing import Any, Optional, Set

from .wire import RunStatus

LINE_SECONDS = 2.0
"""Time before the first line and between two lines."""
LOG = logging.getLogger("ringrift")


@functools.lru_cache(maxsize=256)
def warn_once(text: str) -> None:
    """A loop of submissions would repeat the same warning."""
    LOG.warning("%s", text)


class Progress:
    """The view of one run; a quiet one only warns."""

    def __init__(self, is_quiet: bool) -> None:
        self._is_quiet = is_quiet
        self._explained: Set[str] = set()
        self._ended = 0
        self._bar: Any = None
        self._next_line = time.monotonic() + LINE_SECONDS
        self._last_line: Optional[str] = None

    def show(self, status: RunStatus) -> None:
        """Shows how far the run is."""
        for warning in status.get("warnings", ()):
            if status["phase"] != "active":
                warn_once(f"{status['run_id']}: {warning}")
        warn_of_deadlock(status)
        if self._is_quiet:
            self.explain(status)
            return
        is_job = status["kind"] == "job"
        over = status["done"] + (status["failed"] if is_job else 0)
        unit = "tasks" if is_job else "pairs"
        if self._bar is None:
            self._bar = bar(status["run_id"], unit)
        if self._bar is False:
            self._line(f"{status['run_id']}: {over}/{status['total']} {unit}, {notice(status)}", status)
            return
        self._bar.total, self._bar.n = status["total"], over
        self._bar.set_postfix_str(notice(status))

    def close(self) -> None:
        """Leaves the last state on the screen."""
        if self._bar:
            self._bar.close()

    def _line(self, line: str, status: RunStatus) -> None:
        now = time.monotonic()
        is_due = now >= self._next_line or status["phase"] != "active"
        if is_due and line != self._last_line:
            print(line, file=sys.stderr)
            self._next_line, self._last_line = now + LINE_SECONDS, line

    def explain(self, status: RunStatus) -> None:
        """Warns once for each reason for which nothing runs."""
        # Short tasks never count as running, and no node may hold one at this moment.
        if status["done"] + status["failed"] != self._ended:
            self._ended, self._next_line = status["done"] + status["failed"], time.monotonic() + LINE_SECONDS
        waits = status.get("waits")
        if not waits or status["running"] or time.monotonic() < self._next_line:
            return
        if waits[0]["reason"] not in (*self._explained, "deadlock"):
            self._explained.add(waits[0]["reason"])
            LOG.warning("%s %s", status["run_id"], notice(status))


def warn_of_deadlock(status: RunStatus) -> None:
    """Unlike other waits, it also concerns a run whose tasks are running."""
    for wait in status.get("waits", ()):
        if wait["reason"] == "deadlock":
            warn_once(f"{status['run_id']} waits: {wait['message']}")


def bar(name: str, unit: str) -> Any:
    """A bar of tqdm; false if that is not installed."""
    try:
        return importlib.import_module("tqdm.auto").tqdm(desc=name, unit=f" {unit}")
    except ImportError:
        return False


def notice(status: RunStatus) -> str:
    """The numbers of failed and running items, or the reason why none runs."""
    waits = status.get("waits")
    if waits and not status["running"]:
        return f"waits: {waits[0]['message']}"
    failed = f"{status['failed']} failed, " if status["failed"] else ""
    return f"{failed}{status['running']} running"
