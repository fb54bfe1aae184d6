"""A `concurrent.futures.Executor` on a cluster."""

from __future__ import annotations

import concurrent.futures
import secrets
import threading
import time
import weakref
from concurrent.futures import Future
from typing import Any, Callable, TypeVar

from .batch import Batch, Call, Spent, begin, fail, forget
from .capture import Code
from .functions import Calls, Task
from .progress import LOG, warn_of_deadlock
from .run import POLL_SECONDS_MAX, POLL_SECONDS_MIN
from .runner import apply
from .snapshots import Snapshots

Result = TypeVar("Result")

QUIET_SECONDS = 0.01
GATHER_SECONDS_MAX = 0.5
"""Calls share a run if they come within this time and without a pause of `QUIET_SECONDS`."""
BACKLOGS_MAX = 2
"""While so many runs have tasks that wait for a slot, further calls with the same options gather here."""
SPARED_RUNS_MAX = 4
"""Sets of options whose workers stay warm."""
WAITS_MAX = 32
"""Each wait for a run takes a thread and a connection. Further runs are polled."""
PARALLELISM_MAX = 20_000
"""The most that the agents accept for a run."""


class Awaited(Future[Any]):
    """Sets an event when its caller waits for it, and so submits no further call."""

    def __init__(self, is_awaited: threading.Event, outlasts_interrupt: bool) -> None:
        super().__init__()
        self._is_awaited = is_awaited
        self._outlasts_interrupt = outlasts_interrupt

    def result(self, timeout: float | None = None) -> Any:
        if not self.done():
            self._is_awaited.set()
        try:
            return super().result(timeout)
        except KeyboardInterrupt:
            if self._outlasts_interrupt and not self.done():
                LOG.warning("the running calls of this executor go on; cancel them with executor.terminate_workers()")
            raise


class Executor(concurrent.futures.Executor):
    """Runs calls on a cluster. `Client.executor` creates one."""

    def __init__(
        self,
        start: Callable[[Task[Any], list[Any], dict[str, Any], Code], Calls[Any]],
        max_workers: int | None,
        options: dict[str, Any],
        snapshots: Snapshots | None = None,
    ) -> None:
        if max_workers is not None and max_workers < 1:
            raise ValueError("max_workers must be greater than 0")
        self._start, self._snapshots = start, snapshots
        self._max_workers = max_workers and min(max_workers, PARALLELISM_MAX)
        self._options = {"reuse": secrets.token_hex(), **options}
        self._lock = threading.RLock()
        self._has_news, self._is_awaited = threading.Event(), threading.Event()
        self._spent: list[Spent] = []
        weakref.finalize(self, forget, self._spent)
        self._waiting: list[Call] = []
        self._capturing = threading.RLock()
        self._codes: list[tuple[dict[str, Any], Code]] = []
        """For each set of options, the code that further calls may join."""
        self._has_warned = False
        self._is_entered = False
        self._unfinished: set[Future[Any]] = set()
        self._is_shut_down = self._is_aborted = False
        self._thread: threading.Thread | None = None

    def submit(self, fn: Callable[..., Result], /, *args: Any, **kwargs: Any) -> Future[Result]:
        """Schedules `fn(*args, **kwargs)` as they are now. The options of a `task` override those of the executor."""
        function, options = (fn.function, fn.options) if isinstance(fn, Task) else (fn, {})
        future: Future[Result] = Awaited(self._is_awaited, outlasts_interrupt=not self._is_entered)
        self._check_open()
        try:
            if self._snapshots:
                self._renew_snapshots()
                options = {**options, **self._snapshots.pin({**self._options, **options})}
            call = self._capture(future, (function, args, kwargs), options)
        except Exception as error:
            future.set_exception(error)
            return future
        with self._lock:
            self._check_open()
            self._unfinished.add(future)
            future.add_done_callback(self._finished)
            self._waiting.append(call)
            self._is_awaited.clear()
            self._has_news.set()
            if self._thread is None:
                # As with the standard executors, the program does not exit before its calls have ended.
                self._thread = threading.Thread(target=self._serve, name="ringrift-executor", daemon=False)
                self._thread.start()
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Refuses further calls. With `cancel_futures`, it cancels those that are not known to have started."""
        with self._lock:
            self._is_shut_down = True
            thread, unfinished = self._thread, list(self._unfinished)
        for future in unfinished if cancel_futures else ():
            future.cancel()
        self._has_news.set()
        if thread is None:
            forget(self._spent)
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

    def __enter__(self) -> Executor:
        self._is_entered = True
        return self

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
        with self._lock:
            self._unfinished.discard(future)
            if future.cancelled():
                self._has_news.set()

    def _serve(self) -> None:
        """Starts runs and waits for them until no call is left."""
        batches: list[Batch] = []
        while True:
            self._has_news.clear()
            self._drop_cancelled()
            self._renew_snapshots()
            free = self._share_workers(batches)
            started = self._dispatch(self._gather(batches), free) if free != 0 else []
            batches += started
            for batch in batches[:WAITS_MAX]:
                batch.watch(self._has_news.set)
            have_moved = [batch.poll(self._is_aborted, self._spent) for batch in batches]
            self._explain(batches)
            batches = [batch for batch in batches if batch.futures]
            is_shut_down = self._is_shut_down
            if is_shut_down and not batches and not self._waiting:
                forget(self._spent)
            elif batches or len(self._spent) > SPARED_RUNS_MAX:
                # Otherwise this would delay the next call of a loop.
                forget(self._spent, SPARED_RUNS_MAX)
            with self._lock:
                if not batches and not self._waiting and is_shut_down == self._is_shut_down:
                    self._thread = None
                    return
            if batches and not started and not any(have_moved):
                self._has_news.wait(POLL_SECONDS_MAX if len(batches) <= WAITS_MAX else POLL_SECONDS_MIN)

    def _renew_snapshots(self) -> None:
        if self._snapshots:
            self._snapshots.renew(call.options for call in self._waiting)

    def _drop_cancelled(self) -> None:
        with self._lock:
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
            if self._is_awaited.wait(QUIET_SECONDS):
                break
        self._drop_cancelled()
        with self._capturing, self._lock:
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
        for status in statuses:
            warn_of_deadlock(status)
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
