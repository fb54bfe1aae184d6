"""The calls of an executor that share one run."""

from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import time
from collections.abc import Iterable
from concurrent.futures import Future
from typing import Any, Callable, NamedTuple

from .capture import Code
from .exceptions import causes, task_failure
from .fetching import in_background
from .functions import KNOWN, Calls
from .items import Pickled
from .problem import RingRiftError
from .progress import Progress
from .run import POLL_GROWTH, POLL_SECONDS_MAX, Run, is_passing
from .wire import RunStatus

FIRST_WAIT_SECONDS = 0.05
"""A wait ends with a result, or after a growing time, to learn which calls have started."""


class Call(NamedTuple):
    future: Future[Any]
    item: Pickled
    options: dict[str, Any]
    code: Code
    packages: frozenset[str]

    def joins(self, other: Call) -> bool:
        """Whether both can be in one run. A node that lacks a package declines the whole run."""
        return self.code is other.code and self.packages == other.packages


class Spent(NamedTuple):
    """An ended run. Nodes keep the workers for its options as long as it exists."""

    run: Run
    options: dict[str, Any]


class Batch:
    """The futures of one run."""

    def __init__(self, calls: Calls[Any], members: list[Call], workers: int, workers_max: int) -> None:
        self.futures = {index: call.future for index, call in enumerate(members)}
        self.options = members[0].options
        self.has_backlog = True
        self.status: RunStatus | None = None
        self.view = Progress(is_quiet=True)
        self.workers = workers
        self._workers_max = workers_max
        self._calls = calls
        self._marks = bytearray(len(members))
        self._failed = 0
        self._heard = self._looked = time.monotonic()
        self._wait_seconds = FIRST_WAIT_SECONDS
        self._wait: Future[RunStatus | None] | None = None

    def widen(self, free: int) -> int:
        """Takes as many of the free workers as the run can use, and returns their number."""
        more = min(free, min(len(self.futures), self._workers_max) - self.workers)
        if more > 0:
            with contextlib.suppress(RingRiftError):
                self._calls.run.update(parallelism=self.workers + more)
                self.workers += more
                return more
        return 0

    def watch(self, wake: Callable[[], None]) -> None:
        """Calls `wake` when `poll` has something to read."""
        if self._wait is None:
            run = self._calls.run
            self._wait = in_background(functools.partial(run._await_task, self._heard, self.status, self._wait_seconds))
            self._wait.add_done_callback(lambda _: wake())

    def poll(self, is_aborted: bool, spent: list[Spent]) -> bool:
        """Settles the futures of the calls that have ended. Returns whether it has learnt anything."""
        before, run = len(self.futures), self._calls.run
        is_due = self._wait.done() if self._wait else time.monotonic() > self._looked + self._wait_seconds
        try:
            self._cancel(is_aborted)
            if is_due:
                wait, self._wait, self._looked = self._wait, None, time.monotonic()
                self._wait_seconds = min(self._wait_seconds * POLL_GROWTH, POLL_SECONDS_MAX)
                self._read(wait.result() if wait else run.look(self._heard))
        except Exception as error:
            if not is_passing(run._agents, error, self._heard):
                fail(self.futures.values(), error)
                self.futures.clear()
        if not self.futures:
            if self._marks.count(KNOWN) + self._failed < len(self._marks):
                with contextlib.suppress(RingRiftError):
                    run.cancel()
            # Otherwise it stays for its logs or files.
            if not self._failed and not self.options.get("output"):
                spent.append(Spent(run, {**self.options, "upload": None}))
        if len(self.futures) < before:
            self._wait_seconds = FIRST_WAIT_SECONDS
        return is_due or len(self.futures) < before

    def _cancel(self, is_aborted: bool) -> None:
        if is_aborted:
            raise concurrent.futures.CancelledError("the executor was terminated")
        cancelled = [index for index, future in self.futures.items() if future.cancelled()]
        # When no future is left, `poll` cancels the run in one request.
        is_partial = len(cancelled) < len(self.futures)
        for index in cancelled:
            if is_partial:
                self._calls.run._cancel_task(index)
            begin(self.futures.pop(index))

    def _read(self, status: RunStatus | None) -> None:
        calls, self.status = self._calls, status
        if status is None or not self.futures:
            return
        for result, pickled in calls._new_results(self._marks, status, self._marks.count(KNOWN)):
            if (future := self.futures.pop(result["index"], None)) and begin(future):
                try:
                    future.set_result(calls._value(result, pickled))
                except Exception as error:
                    future.set_exception(error)
        is_over = status["phase"] != "active"
        ended = calls.run.tasks("failed") if status["failed"] != self._failed else []
        ended += calls.run.tasks("cancelled") if is_over and self.futures else []
        self._failed = status["failed"]
        for task in ended:
            if future := self.futures.pop(task["index"], None):
                fail([future], original_of(calls._failure(task, status)))
        if is_over and self.futures:
            raise RingRiftError("RUN_FAILED", f"{calls.run.run_id} has ended: {status['message']}")
        for task in calls.run.tasks("running") if status["running"] and self.futures else ():
            if (future := self.futures.get(task["index"])) and not begin(future):
                del self.futures[task["index"]]
                calls.run._cancel_task(task["index"])
        self.has_backlog = len(self.futures) > status["running"]
        self._heard = time.monotonic()


def begin(future: Future[Any]) -> bool:
    """Marks a future as running. If it was cancelled, tells its waiters, which must happen exactly once."""
    return future.running() or future.set_running_or_notify_cancel()


def fail(futures: Iterable[Future[Any]], error: BaseException) -> None:
    for future in futures:
        if begin(future):
            future.set_exception(error)


def original_of(failure: RingRiftError) -> BaseException:
    """The function's own exception. The node's traceback becomes the last of its causes."""
    if failure.original is None:
        for kind in (ModuleNotFoundError, ImportError):
            if f"cannot read the function: {kind.__name__}" in failure.text:
                return task_failure(failure.text, kind(failure.text))
        return failure
    *_, root = causes(failure.original)
    with contextlib.suppress(AttributeError):
        root.__cause__ = RingRiftError(failure.code, failure.text)
    return failure.original


def forget(spent: list[Spent], spared: int = 0) -> None:
    """Forgets runs and takes them from the list, except the last run of the `spared` latest sets of options."""
    newest_first, spent[:] = spent[::-1], []
    for entry in newest_first:
        if len(spent) < spared and all(entry.options != kept.options for kept in spent):
            spent.insert(0, entry)
            continue
        # Its id is never used again, so a repeat needs no session.
        request = functools.partial(entry.run._agents.post, f"{entry.run._path}/forget", {})
        with contextlib.suppress(RingRiftError):
            try:
                request()
            except RingRiftError:
                # A run ends a moment after its last task.
                with contextlib.suppress(RingRiftError):
                    entry.run.cancel()
                request()
