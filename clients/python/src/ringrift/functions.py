"""Python functions as tasks: `task`, and the results of the calls."""

from __future__ import annotations

import contextlib
import functools
import io
import itertools
import time
from concurrent.futures import Future
from typing import Any, Callable, Dict, Generic, Iterator, Optional, Tuple, TypeVar, cast, overload

from . import blobs, wire
from .exceptions import MARK, restore, task_failure
from .fetching import with_pickles
from .pauses import finish
from .pickle_context import READER
from .pickling import Definitions
from .problem import RingRiftError
from .progress import Progress, warn_once
from .run import PAGE, POLL_GROWTH, POLL_SECONDS_MAX, POLL_SECONDS_MIN, Outcome, Run, is_outage
from .values import HOLDS_SECRET, SECRET_WARNINGS, decoded, unpack
from .wire import RunStatus, TaskResult

Result = TypeVar("Result")

SKIPPED_MIN = 32
"""So many known results in a row are skipped. Reading fewer again costs less than a further request."""
MISSING, KNOWN = 0, 1


class Task(Generic[Result]):
    """A function with the options of its tasks. Called directly, it is the plain function."""

    __name__: str

    def __init__(self, function: Callable[..., Result], options: Dict[str, Any]) -> None:
        functools.update_wrapper(self, function)
        self.function = function
        self.options = options

    def __call__(self, *args: Any, **kwargs: Any) -> Result:
        return self.function(*args, **kwargs)


@overload
def task(function: Callable[..., Result], /, *, cpus: float = 0.0, **options: Any) -> Task[Result]: ...


@overload
def task(*, cpus: float = 0.0, **options: Any) -> Callable[[Callable[..., Result]], Task[Result]]: ...


def task(function: Optional[Callable[..., Any]] = None, /, *, cpus: float = 0.0, **options: Any) -> Any:
    """Gives a function the options that its tasks have on a cluster.

        @ringrift.task(cpus=1, attempts=3)
        def play(seed, net): ...

        games = client.map(play, range(1000), net="net-7")

    `cpus` is the number of processors that each call reserves. The other options are those of `Client.submit`, such
    as `gpus`, `attempts`, `timeout`, `upload`, `setup` and `output`. Without options, `@ringrift.task` is enough.

    With `reuse=True`, calls may get the workers of an earlier run that had the same options and code.
    With `own_process=True`, each call gets a new process that exits normally, as experiment trackers and `atexit` need.

    For `retry_on`, an exception counts as `exit:1`, and `sys.exit(75)` as `exit:75`.
    """
    if cpus:
        options["cpu"] = cpus
    if function is not None:
        return Task(function, options)
    return lambda function: Task(function, options)


class Calls(Generic[Result]):
    """The calls of one function, one for each item. They are one run of the cluster: `run`."""

    def __init__(self, run: Run, count: int, definitions: Optional[Definitions] = None) -> None:
        self.run = run
        self._count = count
        self._definitions = definitions or Definitions()

    def __repr__(self) -> str:
        return f"Calls({self.run.run_id!r})"

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[Result]:
        return self.results()

    def results(self, progress: bool = False) -> Iterator[Result]:
        """The return values in the order of the items, each as soon as it is there.

        A call that failed raises an error with the code `TASKS_FAILED`, which has the traceback of the node, and
        is also an instance of the class that the function raised. The others go on then.
        """
        return (value for _index, value in self._polled(progress, self._in_order))

    def as_completed(self, progress: bool = False) -> Iterator[Tuple[int, Result]]:
        """The index of each item with its return value, as the calls end. A slow call holds no other one back.

        A call that failed raises an error as in `results`, after the values that are there by then.
        """
        return self._polled(progress, functools.partial(self._in_any_order, bytearray(self._count)))

    def wait(self, progress: bool = False, timeout: Optional[float] = None) -> Outcome:
        """Waits until all calls have ended, and returns the last status of their run."""
        return finish(self.run.waiting(progress, timeout))

    def _polled(
        self, progress: bool, read: Callable[[RunStatus, int], Iterator[Tuple[int, Result]]]
    ) -> Iterator[Tuple[int, Result]]:
        """Looks at the run until `read` has yielded all values. It gets the status and the number of values so far."""
        view, taken, pause, heard = Progress(is_quiet=not progress), 0, POLL_SECONDS_MIN, time.monotonic()
        status, may_have_more = None, True
        try:
            while taken < self._count:
                status = self.run.look(heard) if may_have_more else self.run._await_task(heard, status, pause)
                may_have_more = False
                if status is not None:
                    heard = time.monotonic()
                    view.show(status)
                    before = taken
                    for entry in self._until_outage(read(status, taken), heard):
                        yield entry
                        taken, pause = taken + 1, POLL_SECONDS_MIN
                        if taken == self._count:
                            return
                    may_have_more = before < taken < status["done"]
                    if taken == before and (status["done"] > taken or status["phase"] != "active"):
                        # Thousands of later calls may end while a slow one holds the reader up.
                        time.sleep(pause)
                        may_have_more = True
                pause = min(pause * POLL_GROWTH, POLL_SECONDS_MAX)
        except KeyboardInterrupt:
            self.run._note_interrupt()
            raise
        finally:
            view.close()

    def _until_outage(self, values: Iterator[Tuple[int, Result]], heard: float) -> Iterator[Tuple[int, Result]]:
        """Ends early if the cluster has stopped replying, so that the next look waits for it."""
        try:
            yield from values
        except RingRiftError as error:
            if error.code != "UNREACHABLE" or self.run.look(heard) is not None:
                raise

    def _in_order(self, status: RunStatus, at: int) -> Iterator[Tuple[int, Result]]:
        """The values from this index on, up to the first one that is not there yet."""
        page, indexes = self.run._values_from(at)["results"], itertools.count(at)
        ready = itertools.takewhile(lambda result: result["index"] == next(indexes), page)
        for fetched in with_pickles(self.run._agents, ready):
            yield at, self._value(*fetched)
            at += 1
        if status["failed"] or status["phase"] != "active":
            call = self.run.task(at)
            if call["status"] == "cancelled" and status["phase"] == "failed":
                # The call that ended the run has the cause and the log.
                call = self.run.first_task("failed") or call
            if call["status"] in ("failed", "cancelled"):
                raise self._failure(call, status)

    def _in_any_order(self, marks: bytearray, status: RunStatus, taken: int) -> Iterator[Tuple[int, Result]]:
        for result, pickled in self._new_results(marks, status, taken):
            # It counts as known only once its value is here.
            marks[result["index"]] = MISSING
            value = self._value(result, pickled)
            marks[result["index"]] = KNOWN
            yield result["index"], value
        if status["failed"] or status["phase"] != "active":
            if call := self.run.first_task("failed" if status["failed"] else "cancelled"):
                raise self._failure(call, status)

    def _new_results(
        self, marks: bytearray, status: RunStatus, taken: int
    ) -> Iterator[Tuple[TaskResult, Optional[Future[bytes]]]]:
        """The new results. `marks` says for each index whether its value is known.

        If 1 to 499 are known, it asks for one result from 0 on, and then for a page from 500 on.
        """
        at = marks.find(MISSING)
        while at >= 0 and taken < status["done"]:
            end = marks.find(bytes([KNOWN]) * SKIPPED_MIN, at, at + PAGE)
            page = self.run._values_from(at, PAGE if end < 0 else end - at)
            new = [result for result in page["results"] if marks[result["index"]] == MISSING]
            for result, pickled in with_pickles(self.run._agents, new):
                if pickled and (error := pickled.exception()) and is_outage(error):
                    raise error
                marks[result["index"]] = KNOWN
                taken += 1
                yield result, pickled
            at = marks.find(MISSING, page.get("next_offset") or self._count)

    def _value(self, result: TaskResult, pickled: Optional[Future[bytes]]) -> Result:
        if warning := SECRET_WARNINGS.get((result["result"] or {}).get(HOLDS_SECRET, "")):
            warn_once(f"a call of {self.run.run_id} has returned one of its secrets: {warning}")
        with self._reading():
            if pickled is not None:
                return cast(Result, self._definitions.load(io.BytesIO(pickled.result())))
            if blob := result.get("blob"):
                return cast(Result, decoded(blobs.read(self.run._agents, str(blob)), self._definitions))
            return cast(Result, unpack(result["result"] or {}, self._definitions))

    @contextlib.contextmanager
    def _reading(self) -> Iterator[None]:
        before = READER.set(self.run._agents)
        try:
            yield
        finally:
            READER.reset(before)

    def _failure(self, call: wire.Task, status: RunStatus) -> RingRiftError:
        """The error for a call that has failed or will not come."""
        name, error = call["task"], call.get("error") or ""
        reason = status["message"] if call["status"] == "cancelled" else MARK.sub("", error)
        text = f"{name} {call['status']} on {call.get('node_id', 'no node')}: {reason}"
        with self._reading():
            original = restore(error, lambda: self.run.logs(call["index"]), self._definitions)
        return task_failure(f"{text}\nIts output: ringrift logs {name}", original)
