"""Python functions as tasks: `task`, the way of a function to the nodes, and the results of its calls."""

from __future__ import annotations

import base64
import functools
import importlib
import json
import sys
import time
import zlib
from typing import Any, Callable, Dict, Generic, Iterable, Iterator, List, Mapping
from typing import Optional, Tuple, TypeVar, overload

from . import wire
from .pauses import finish
from .problem import RingRiftError, invalid
from .progress import Progress
from .run import PAGE, POLL_GROWTH, POLL_SECONDS_MAX, POLL_SECONDS_MIN, Outcome, Run
from .values import VERSION, pack, unpack
from .wire import RunStatus

Result = TypeVar("Result")

FUNCTION_BYTES_MAX = 48 * 1024
"""A function with its fixed arguments: a node gets it with each claim of tasks."""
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
def task(function: Callable[..., Result], /) -> Task[Result]: ...


@overload
def task(*, cpus: float = 0.0, **options: Any) -> Callable[[Callable[..., Result]], Task[Result]]: ...


def task(function: Optional[Callable[..., Any]] = None, /, *, cpus: float = 0.0, **options: Any) -> Any:
    """Gives a function the options that its tasks have on a cluster.

        @ringrift.task(cpus=1, attempts=3)
        def play(seed, net): ...

        games = client.map(play, range(1000), net="net-7")

    `cpus` is the number of processors that each call reserves. The other options are those of `Client.submit`, such
    as `gpus`, `memory_mib`, `attempts`, `timeout` and `parallelism`. Without options, `@ringrift.task` is enough.

    For `retry_on`, an exception counts as `exit:1`, and `sys.exit(75)` as `exit:75`.
    """
    if function is not None:
        return Task(function, options)
    if cpus:
        options["cpu"] = cpus
    return lambda function: Task(function, options)


def command_of(function: Callable[..., Any]) -> List[str]:
    """The program that runs a function on a node. The name is there for people."""
    return [sys.executable, "-m", "ringrift.runner", getattr(function, "__name__", "function")]


def sealed(function: Callable[..., Any], items: Optional[range], fixed: Mapping[str, Any]) -> str:
    """A function with its fixed arguments as text."""
    pickled = importlib.import_module("cloudpickle").dumps((function, items, dict(fixed)))
    text = f"{VERSION}:{base64.b64encode(zlib.compress(pickled)).decode()}"
    if len(text) > FUNCTION_BYTES_MAX:
        raise invalid(
            "function",
            f"takes {len(text)} bytes with what it uses, and at most {FUNCTION_BYTES_MAX} are allowed; let it read "
            "large data from a file",
        )
    return text


def rows_of_calls(items: Iterable[Any]) -> List[Dict[str, str]]:
    """A row of parameters for each item. Numbers in a range need none."""
    return [{"item": json.dumps(pack(item), separators=(",", ":"))} for item in items]


class Calls(Generic[Result]):
    """The calls of one function, one for each item. They are one run of the cluster: `run`."""

    def __init__(self, run: Run, count: int) -> None:
        self.run = run
        self._count = count

    def __repr__(self) -> str:
        return f"Calls({self.run.run_id!r})"

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[Result]:
        return self.results()

    def results(self, progress: bool = False) -> Iterator[Result]:
        """The return values in the order of the items, each as soon as it is there.

        A call that failed raises an error with the code `TASKS_FAILED`, which has the traceback of the node. The
        others go on then.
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
        try:
            while True:
                status = self.run.look(heard)
                if status is not None:
                    heard = time.monotonic()
                    view.show(status)
                    for entry in read(status, taken):
                        yield entry
                        taken, pause = taken + 1, POLL_SECONDS_MIN
                        if taken == self._count:
                            return
                time.sleep(pause)
                pause = min(pause * POLL_GROWTH, POLL_SECONDS_MAX)
        finally:
            view.close()

    def _in_order(self, status: RunStatus, at: int) -> Iterator[Tuple[int, Result]]:
        """The values from this index on, up to the first one that is not there yet."""
        for result in self.run.results_from(at)["results"]:
            if result["index"] != at:
                break
            yield at, unpack(result["result"] or {})
            at += 1
        if status["failed"] or status["phase"] != "active":
            check(self.run.task(at))

    def _in_any_order(self, marks: bytearray, status: RunStatus, taken: int) -> Iterator[Tuple[int, Result]]:
        """The new values. `marks` says for each index whether its value is known.

        If 1 to 499 are known, it asks for one result from 0 on, and then for a page from 500 on.
        """
        at = marks.find(MISSING)
        while at >= 0 and taken < status["done"]:
            end = marks.find(bytes([KNOWN]) * SKIPPED_MIN, at, at + PAGE)
            page = self.run.results_from(at, PAGE if end < 0 else end - at)
            for result in page["results"]:
                if marks[result["index"]] == MISSING:
                    marks[result["index"]] = KNOWN
                    taken += 1
                    yield result["index"], unpack(result["result"] or {})
            at = marks.find(MISSING, page.get("next_offset") or self._count)
        if status["failed"] or status["phase"] != "active":
            check(self.run.first_task("failed" if status["failed"] else "cancelled"))


def check(call: Optional[wire.Task]) -> None:
    """Raises an error if this call has failed or will not come."""
    if call is not None and call["status"] in ("failed", "cancelled"):
        name = call["task"]
        text = f"{name} {call['status']} on {call.get('node_id', 'no node')}: {call.get('error', '')}"
        raise RingRiftError("TASKS_FAILED", f"{text}\nIts output: ringrift logs {name}")
