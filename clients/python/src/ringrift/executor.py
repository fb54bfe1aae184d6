"""A `concurrent.futures.Executor` on a cluster."""

from __future__ import annotations

import concurrent.futures
import contextlib
import threading
import time
from collections.abc import Iterable
from concurrent.futures import Future
from typing import Any, Callable, NamedTuple, TypeVar

from .capture import Code
from .exceptions import causes, task_failure
from .functions import KNOWN, Calls, Task
from .items import Pickled
from .problem import RingRiftError
from .progress import LOG, Progress
from .run import POLL_GROWTH, POLL_SECONDS_MAX, POLL_SECONDS_MIN, is_passing
from .runner import apply
from .wire import RunStatus

Result = TypeVar("Result")

QUIET_SECONDS = 0.01
GATHER_SECONDS_MAX = 0.5
"""Calls share a run, and so its processes, if they come within this time and without a pause of `QUIET_SECONDS`."""
BACKLOGS_MAX = 2
"""While so many runs have tasks that wait for a slot, further calls with the same options gather here."""
PARALLELISM_MAX = 20_000
"""The most that the agents accept for a run."""


class Call(NamedTuple):
    future: Future[Any]
    item: Pickled
    options: dict[str, Any]
    code: Code
    packages: frozenset[str]

    def joins(self, other: Call) -> bool:
        """Whether both can be in one run. A node that lacks a package declines the whole run."""
        return self.code is other.code and self.packages == other.packages


class Executor(concurrent.futures.Executor):
    """Runs calls on a cluster. `Client.executor` creates one."""

    def __init__(
        self,
        start: Callable[[Task[Any], list[Any], dict[str, Any], Code], Calls[Any]],
        max_workers: int | None,
        options: dict[str, Any],
        pin_code: Callable[[dict[str, Any]], dict[str, Any]] = lambda _: {},
    ) -> None:
        if max_workers is not None and max_workers < 1:
            raise ValueError("max_workers must be greater than 0")
        self._start, self._pin_code = start, pin_code
        self._max_workers = max_workers and min(max_workers, PARALLELISM_MAX)
        self._options = options
        self._changed = threading.Condition()
        self._waiting: list[Call] = []
        self._capturing = threading.RLock()
        self._codes: list[tuple[dict[str, Any], Code]] = []
        """For each set of options, the code that further calls may join."""
        self._has_warned = False
        self._unfinished: set[Future[Any]] = set()
        self._is_shut_down = self._is_aborted = False
        self._thread: threading.Thread | None = None

    def submit(self, fn: Callable[..., Result], /, *args: Any, **kwargs: Any) -> Future[Result]:
        """Schedules `fn(*args, **kwargs)` as they are now. The options of a `task` override those of the executor."""
        function, options = (fn.function, fn.options) if isinstance(fn, Task) else (fn, {})
        future: Future[Result] = Future()
        self._check_open()
        try:
            options = {**options, **self._pin_code({**self._options, **options})}
            call = self._capture(future, (function, args, kwargs), options)
        except Exception as error:
            future.set_exception(error)
            return future
        with self._changed:
            self._check_open()
            self._unfinished.add(future)
            future.add_done_callback(self._finished)
            self._waiting.append(call)
            self._changed.notify()
            if self._thread is None:
                # As with the standard executors, the program does not exit before its calls have ended.
                self._thread = threading.Thread(target=self._serve, name="ringrift-executor", daemon=False)
                self._thread.start()
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Refuses further calls. With `cancel_futures`, it cancels those that are not known to have started."""
        with self._changed:
            self._is_shut_down = True
            thread, unfinished = self._thread, list(self._unfinished)
        for future in unfinished if cancel_futures else ():
            future.cancel()
        if wait and thread is not None and thread is not threading.current_thread():
            try:
                thread.join()
            except KeyboardInterrupt:
                self.terminate_workers()
                raise

    def terminate_workers(self) -> None:
        """Shuts down without waiting, and stops the running calls too."""
        self._is_aborted = True
        self.shutdown(wait=False, cancel_futures=True)

    def __exit__(self, kind: type[BaseException] | None, *_error: object) -> None:
        # Ctrl-C reaches the workers of a process pool by itself.
        if kind is KeyboardInterrupt:
            self.terminate_workers()
        self.shutdown()

    def _check_open(self) -> None:
        if self._is_shut_down:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _capture(self, future: Future[Any], item: Any, options: dict[str, Any]) -> Call:
        with self._capturing:
            at = next((at for at, (known, _) in enumerate(self._codes) if known == options), None)
            code = None if at is None else self._codes.pop(at)[1]
            if code is None or not code.is_current():
                code = Code()
            pickled, packages = code.capture(item)
            self._codes.append((options, code))
            return Call(future, pickled, options, code, packages)

    def _finished(self, future: Future[Any]) -> None:
        with self._changed:
            self._unfinished.discard(future)
            if future.cancelled():
                self._changed.notify()

    def _serve(self) -> None:
        """Starts and polls runs until no call is left."""
        batches: list[Batch] = []
        pause = POLL_SECONDS_MIN
        while True:
            self._drop_cancelled()
            free = self._share_workers(batches)
            started = self._dispatch(self._gather(batches), free) if free != 0 else []
            batches += started
            settled = sum(batch.poll(self._is_aborted) for batch in batches)
            self._explain(batches)
            batches = [batch for batch in batches if batch.futures]
            pause = POLL_SECONDS_MIN if started or settled else min(pause * POLL_GROWTH, POLL_SECONDS_MAX)
            with self._changed:
                if not batches and not self._waiting:
                    self._thread = None
                    return
                if not self._waiting:
                    self._changed.wait(pause)
                    continue
            if batches and not started:
                time.sleep(pause)

    def _drop_cancelled(self) -> None:
        with self._changed:
            self._waiting = [call for call in self._waiting if not call.future.cancelled() or begin(call.future)]

    def _share_workers(self, batches: list[Batch]) -> int | None:
        """Gives unused workers to the oldest runs. Returns how many are left; `None` without a limit."""
        if self._max_workers is None:
            return None
        free = self._max_workers - sum(min(batch.workers, len(batch.futures)) for batch in batches)
        for batch in batches:
            free -= batch.widen(free)
        return free

    def _gather(self, batches: list[Batch]) -> list[Call]:
        """Takes the waiting calls for one run, which all have the same options and code."""
        backlogs = [batch.options for batch in batches if batch.has_backlog]
        count, deadline = 0, time.monotonic() + GATHER_SECONDS_MAX
        while count != len(self._waiting) and time.monotonic() < deadline:
            count = len(self._waiting)
            time.sleep(QUIET_SECONDS)
        self._drop_cancelled()
        with self._capturing, self._changed:
            waiting = self._waiting
            first = next((call for call in waiting if backlogs.count(call.options) < BACKLOGS_MAX), None)
            if first is None:
                return []
            self._waiting = [call for call in waiting if not call.joins(first)]
            self._codes = [entry for entry in self._codes if entry[1] is not first.code]
        return [call for call in waiting if call.joins(first)]

    def _explain(self, batches: list[Batch]) -> None:
        """Says why no call runs, and once what else needs attention."""
        statuses = [batch.status for batch in batches if batch.status]
        is_busy = any(status["running"] for status in statuses)
        for batch in batches:
            if batch.status and not is_busy:
                batch.view.explain(batch.status)
        if not self._has_warned and (warnings := [text for one in statuses for text in one.get("warnings", ())]):
            self._has_warned = True
            LOG.warning("%s", warnings[0])

    def _dispatch(self, calls: list[Call], workers: int | None) -> list[Batch]:
        if not calls:
            return []
        options = {**self._options, **calls[0].options}
        most = options.get("parallelism") or PARALLELISM_MAX
        if workers is not None:
            options["parallelism"] = workers = min(workers, most)
        try:
            started = self._start(Task(apply, options), [call.item for call in calls], {}, calls[0].code)
        except Exception as error:
            fail((call.future for call in calls), error)
            return []
        return [Batch(started, calls, workers or most, most)]


class Batch:
    """The futures of one run."""

    def __init__(self, calls: Calls[Any], members: list[Call], workers: int, workers_max: int) -> None:
        self.futures = {index: call.future for index, call in enumerate(members)}
        self.options = members[0].options
        self.has_backlog = False
        self.status: RunStatus | None = None
        self.view = Progress(is_quiet=True)
        self.workers = workers
        self._workers_max = workers_max
        self._calls = calls
        self._marks = bytearray(len(members))
        self._failed = 0
        self._heard = time.monotonic()

    def widen(self, free: int) -> int:
        """Takes as many of the free workers as the run can use, and returns their number."""
        more = min(free, min(len(self.futures), self._workers_max) - self.workers)
        if more > 0:
            with contextlib.suppress(RingRiftError):
                self._calls.run.update(parallelism=self.workers + more)
                self.workers += more
                return more
        return 0

    def poll(self, is_aborted: bool) -> int:
        """Settles the futures of the calls that have ended, and returns their number."""
        before, run = len(self.futures), self._calls.run
        try:
            self._cancel(is_aborted)
            self._read()
        except Exception as error:
            if not is_passing(error, self._heard):
                fail(self.futures.values(), error)
                self.futures.clear()
        if not self.futures:
            with contextlib.suppress(RingRiftError):
                if run.status()["phase"] == "active":
                    run.cancel()
                # Otherwise it stays for its logs or files.
                if not self._failed and not self.options.get("output"):
                    run.forget()
        return before - len(self.futures)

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

    def _read(self) -> None:
        calls = self._calls
        status = self.status = calls.run.look(self._heard)
        if status is None or not self.futures:
            return
        for index, packed in calls._new_results(self._marks, status, self._marks.count(KNOWN)):
            if (future := self.futures.pop(index, None)) and begin(future):
                try:
                    future.set_result(calls._value(packed))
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
        for task in calls.run.tasks("running") if status["running"] else ():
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
