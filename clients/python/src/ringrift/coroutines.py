"""The same client for coroutines. Requests run in threads. A pause holds up neither threads nor coroutines."""

from __future__ import annotations

import asyncio
import functools
import os
from itertools import islice
from typing import TYPE_CHECKING, Any, AsyncIterator, Callable, Coroutine, Dict, Generator, Generic
from typing import Iterable, List, Optional, Sequence, TypeVar, Union

from .client import Client
from .pauses import Ended, Pausing, step
from .run import Results, Run
from .training_run import TrainingRun
from .wire import Task, TaskStatus

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    Given = ParamSpec("Given")

Inner = TypeVar("Inner")
Result = TypeVar("Result")
Started = TypeVar("Started")

ROWS = 1_000
"""Rows that a thread reads before it hands them to the coroutine."""


class Threaded(Generic[Inner]):
    """An object whose coroutines run the methods of another one."""

    def __init__(self, inner: Inner) -> None:
        self._inner = inner

    def __repr__(self) -> str:
        return f"Async{self._inner!r}"


def in_thread(
    method: Callable[Concatenate[Inner, Given], Result],
) -> Callable[Concatenate[Threaded[Inner], Given], Coroutine[Any, Any, Result]]:
    """A method as a coroutine."""

    @functools.wraps(method)
    async def call(self: Threaded[Inner], /, *args: Given.args, **kwargs: Given.kwargs) -> Result:
        return await asyncio.to_thread(method, self._inner, *args, **kwargs)

    return call


def starting(
    method: Callable[Concatenate[Inner, Given], Started],
    wrap: Callable[[Started], Result],
) -> Callable[Concatenate[Threaded[Inner], Given], Coroutine[Any, Any, Result]]:
    """A method that returns a run, as a coroutine."""

    @functools.wraps(method)
    async def call(self: Threaded[Inner], /, *args: Given.args, **kwargs: Given.kwargs) -> Result:
        return wrap(await asyncio.to_thread(method, self._inner, *args, **kwargs))

    return call


def pausing(
    method: Callable[Concatenate[Inner, Given], Pausing[Result]],
) -> Callable[Concatenate[Threaded[Inner], Given], Coroutine[Any, Any, Result]]:
    """An operation with pauses as a coroutine."""

    @functools.wraps(method)
    async def call(self: Threaded[Inner], /, *args: Given.args, **kwargs: Given.kwargs) -> Result:
        operation = method(self._inner, *args, **kwargs)
        while True:
            reached = await asyncio.to_thread(step, operation)
            if isinstance(reached, Ended):
                return reached.result
            try:
                await asyncio.sleep(reached)
            except asyncio.CancelledError:
                operation.close()
                raise

    return call


class AsyncRows(Generic[Result]):
    """Rows that come from the agents: `async for row in rows`, or `await rows` for a list of all."""

    def __init__(self, rows: Iterable[Result]) -> None:
        self._rows = rows

    async def __aiter__(self) -> AsyncIterator[Result]:
        rows = iter(self._rows)
        while some := await asyncio.to_thread(lambda: list(islice(rows, ROWS))):
            for row in some:
                yield row

    def __await__(self) -> Generator[Any, None, List[Result]]:
        return asyncio.to_thread(list, self._rows).__await__()


class AsyncResults(AsyncRows[Dict[str, Any]]):
    """The results of a run, as `Results` describes them."""

    def __init__(self, results: Results) -> None:
        super().__init__(results)
        self._results = results

    async def to_pandas(self) -> Any:
        """A `pandas.DataFrame` with a row for each result."""
        return await asyncio.to_thread(self._results.to_pandas)


class AsyncRun(Threaded[Run]):
    """A `Run` with coroutines."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.run_id = run.run_id

    status = in_thread(Run.status)
    wait = pausing(Run.waiting)
    retry = in_thread(Run.retry)
    update = in_thread(Run.update)
    usage = in_thread(Run.usage)
    set_budget = in_thread(Run.set_budget)
    cancel = in_thread(Run.cancel)
    forget = in_thread(Run.forget)
    logs = in_thread(Run.logs)
    stdout = in_thread(Run.stdout)
    provenance = in_thread(Run.provenance)
    outputs = in_thread(Run.outputs)
    check = in_thread(Run.check)

    def tasks(self, status: Optional[TaskStatus] = None) -> AsyncRows[Task]:
        """The tasks of a Job by index: all, or those with this status, such as `failed`."""
        return AsyncRows(self._inner.tasks(status))

    def results(self) -> AsyncResults:
        """The results of the tasks that are done."""
        return AsyncResults(self._inner.results())

    def pairs(self) -> AsyncResults:
        """The pairs of games of a gauntlet or a tournament."""
        return AsyncResults(self._inner.pairs())


class AsyncTrainingRun(Threaded[TrainingRun]):
    """A `TrainingRun` with coroutines."""

    def __init__(self, training: TrainingRun) -> None:
        super().__init__(training)
        self.training_id = training.training_id

    status = in_thread(TrainingRun.status)
    spec = in_thread(TrainingRun.spec)
    model = in_thread(TrainingRun.model)
    download = in_thread(TrainingRun.download)
    update = in_thread(TrainingRun.update)
    retrain = in_thread(TrainingRun.retrain)
    enter = in_thread(TrainingRun.enter)
    curves = in_thread(TrainingRun.curves)
    pause = in_thread(TrainingRun.pause)
    resume = in_thread(TrainingRun.resume)
    usage = in_thread(TrainingRun.usage)
    set_budget = in_thread(TrainingRun.set_budget)
    wait = pausing(TrainingRun._waiting)

    def metrics(self) -> AsyncResults:
        """The numbers of each generation."""
        return AsyncResults(self._inner.metrics())

    async def fork(self, training_id: str, generation: Union[int, str, None] = None, **options: Any) -> AsyncTrainingRun:
        """As `TrainingRun.fork`."""
        return AsyncTrainingRun(await asyncio.to_thread(self._inner.fork, training_id, generation, **options))


class AsyncClient(Threaded[Client]):
    """A `Client` with coroutines: the same arguments and errors. It lacks `calls`, `executor` and `register_joblib`."""

    def __init__(
        self,
        agents: Union[str, Sequence[str], None] = None,
        token: Optional[str] = None,
        token_file: Union[str, os.PathLike[str], None] = None,
        timeout: float = 15.0,
    ) -> None:
        super().__init__(Client(agents, token, token_file, timeout))

    status = in_thread(Client.status)
    alive_peers = in_thread(Client.alive_peers)
    usage = in_thread(Client.usage)
    put = in_thread(Client.put)
    get = in_thread(Client.get)
    download = in_thread(Client.download)
    run = starting(Client.run, AsyncRun)
    submit = starting(Client.submit, AsyncRun)
    gauntlet = starting(Client.gauntlet, AsyncRun)
    tournament = starting(Client.tournament, AsyncRun)
    train = starting(Client.train, AsyncTrainingRun)
    training = starting(Client.training, AsyncTrainingRun)
    map = pausing(Client.mapping)


class P2PClient(AsyncClient):
    """An `AsyncClient` with the names of earlier versions."""

    get_status = AsyncClient.status
    get_alive_peers = AsyncClient.alive_peers
