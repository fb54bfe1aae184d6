"""The client of a cluster."""

from __future__ import annotations

import math
import os
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Tuple
from typing import TypedDict, TypeVar, Union, cast, overload

from . import secret
from .agents import Agents
from .functions import Calls, Task, command_of, rows_of_calls, sealed
from .pauses import Pausing, finish
from .problem import invalid
from .run import Run
from .spec import Command, Grid, argv_of, folder_of, fresh_id, present, resources_of, rows_of, scaled
from .spec import failures_of, with_activated
from .values import RETRY_VARIABLE, VARIABLE
from .wire import Contestant, Hypotheses, Peer, RunSpec, Status, Submit, Submitted

if TYPE_CHECKING:
    from typing_extensions import Unpack

Result = TypeVar("Result")

MILLIONTHS = 1_000_000
THOUSANDTHS = 1_000


class JobOptions(TypedDict, total=False):
    """The options of `Client.submit` that `Client.map` takes too."""

    run_id: Optional[str]
    queue: str
    cwd: Union[str, os.PathLike[str], None]
    scratch: bool
    env: Optional[Mapping[str, str]]
    timeout: Optional[float]
    attempts: int
    retry_on: Union[str, Sequence[str], None]
    parallelism: Optional[int]
    max_failures: Optional[int]
    priority: int
    cpu: float
    gpus: float
    memory_mib: int
    gpu_memory_mib: int
    disk_free_mib: int
    stay_seconds: int
    labels: Optional[Mapping[str, str]]


class Client:
    """A client of the agents at `agents`, each `HOST:PORT`: a list, or a text with commas.

    Without arguments it finds the agents and the cluster's secret as the command line does: in
    `RINGRIFT_AGENTS`, `RINGRIFT_CLUSTER_AUTH_TOKEN` and `RINGRIFT_CLUSTER_AUTH_TOKEN_FILE`, else on this
    machine. `token` is the content of a token file, and `token_file` its path. `timeout` is the number of
    seconds after which a silent agent is given up and the next one is asked.

    Threads may share a client.
    """

    def __init__(
        self,
        agents: Union[str, Sequence[str], None] = None,
        token: Optional[str] = None,
        token_file: Union[str, os.PathLike[str], None] = None,
        timeout: float = 15.0,
    ) -> None:
        self._agents = Agents(agents, secret.find(token, token_file), timeout)

    def __repr__(self) -> str:
        return f"Client({self._agents})"

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_error: object) -> None:
        """Closes the connection that is kept for the next read. Without `with`, it closes with the client."""
        self._agents.close()

    def status(self) -> Status:
        """The cluster as one agent sees it: the leader, the voters and the other agents."""
        return self._agents.learn()

    def alive_peers(self) -> Dict[str, Peer]:
        """The agents that are alive, by name."""
        peers = self.status()["peers"]
        return {name: peer for name, peer in peers.items() if peer["state"] == "alive"}

    def run(self, run_id: str) -> Run:
        """A run that was submitted before, by this program or another one."""
        return Run(self._agents, run_id)

    def submit(
        self,
        command: Command,
        *,
        count: int = 1,
        each: Optional[Grid] = None,
        run_id: Optional[str] = None,
        queue: str = "default",
        cwd: Union[str, os.PathLike[str], None] = None,
        scratch: bool = False,
        env: Optional[Mapping[str, str]] = None,
        timeout: Optional[float] = None,
        attempts: int = 1,
        retry_on: Union[str, Sequence[str], None] = None,
        parallelism: Optional[int] = None,
        max_failures: Optional[int] = None,
        priority: int = 50,
        cpu: float = 0.0,
        gpus: float = 0.0,
        memory_mib: int = 0,
        gpu_memory_mib: int = 0,
        disk_free_mib: int = 0,
        stay_seconds: int = 0,
        labels: Optional[Mapping[str, str]] = None,
        persistent: bool = False,
    ) -> Run:
        """Submits a Job: `count` tasks that run `command`, or one task for each entry of `each`.

        Each task reads its index from `RINGRIFT_INDEX`. With `each={"lr": [0.1, 0.01]}` the text `{lr}` in the
        command and in `env` becomes the value. When the last line that a task prints is a JSON object, it is
        the task's result.

        - `run_id`: submitting the same run under the same id again starts nothing and returns that run.
        - `cwd`: the folder that tasks run in, on nodes that have it. The default is the current one. With
          `scratch`, each task gets an empty folder of its own.
        - `env`: variables of the command. `PATH` is that of the node, or yours in a virtual environment.
        - `timeout`: seconds that one attempt may take, without limit by default; `attempts`: how many a task has.
        - `retry_on`: the failures after which a task uses a further attempt: `exit`, `exit:75`, `signal`, `signal:9`,
          `memory`, `timeout`, `start`. A list, or a text with commas. The default is all but `start`.
        - `parallelism`: how many tasks may run at the same time. The default is all free slots.
        - `max_failures`: the run ends early when more tasks than this have failed.
        - `priority`: 0 to 100; larger numbers run first.
        - `cpu`, `gpus`, `memory_mib`: what each task reserves on its node; `disk_free_mib`: what must be free.
        - `gpu_memory_mib`: memory that a task needs on a GPU. Without `gpus` it reserves that part of one.
        - `stay_seconds`: tasks begin only on nodes that stay for so long. Rented machines go away at a known time.
        - `labels`: labels that a node must have.
        - `persistent`: the program stays, and takes one task after the other as lines of JSON.
        """
        rows = None if each is None else rows_of(each)
        if rows == []:
            raise invalid("each", "must have an entry for each task, but is empty")
        job = present(
            argv=argv_of(command),
            completions=count,
            each=rows,
            cwd=folder_of(cwd, scratch),
            env=with_activated(env, os.environ),
            timeout_seconds=None if timeout is None else max(1, math.ceil(timeout)),
            max_attempts=attempts,
            retry_on=failures_of(retry_on) or None,
            parallelism=parallelism,
            max_failures=max_failures,
            priority=priority,
            resources=resources_of(
                cpu=cpu,
                gpus=gpus,
                memory_mib=memory_mib,
                gpu_memory_mib=gpu_memory_mib,
                disk_free_mib=disk_free_mib,
                stay_seconds=stay_seconds,
            ),
            labels=labels,
            persistent=persistent or None,
        )
        return self._submit(run_id or fresh_id("job"), queue, cast(RunSpec, {"job": job}))

    @overload
    def map(
        self, command: Command, grid: Grid, *, progress: bool = False, **options: Unpack[JobOptions]
    ) -> List[Dict[str, Any]]: ...

    @overload
    def map(self, command: Callable[..., Result], grid: Iterable[Any], **fixed: Any) -> Calls[Result]: ...

    def map(self, command: Any, grid: Any, **options: Any) -> Any:
        """Runs a command or a function once for each entry of `grid`, all in one run.

        With a command, it waits and returns the results in this order. The options are those of `submit`. Raises an
        error with the code `TASKS_FAILED` if tasks failed; it names them and their errors.

        With a function, it returns at once. Iterate over the `Calls` to get the return values. The other arguments are
        those of the function, the same for each call. `task` gives a function options such as `attempts`.
        """
        if callable(command):
            return self._call(command, grid, options)
        return finish(self.mapping(command, grid, **options))

    def _call(
        self, function: Callable[..., Result], items: Iterable[Any], fixed: Dict[str, Any]
    ) -> Calls[Result]:
        if isinstance(items, Mapping):
            raise invalid("items", "must be a list with the first argument of each call, not a dict")
        options: Dict[str, Any] = {}
        if isinstance(function, Task):
            options = dict(function.options)
            function = function.function
        numbers = items if isinstance(items, range) else None
        rows = [] if numbers is not None else rows_of_calls(items)
        count = len(rows) if numbers is None else len(numbers)
        if count == 0:
            raise invalid("items", "must have an item for each call, but is empty")
        env = {VARIABLE: sealed(function, numbers, fixed), **(options.pop("env", None) or {})}
        if options.get("retry_on"):
            env[RETRY_VARIABLE] = ",".join(failures_of(options["retry_on"]))
        if os.environ.get("PYTHONPATH"):
            # The function needs the modules that it has here.
            env.setdefault("PYTHONPATH", os.environ["PYTHONPATH"])
        run = self.submit(
            command_of(function), count=count, each=rows or None, env=env, persistent=True, **options
        )
        return Calls(run, count)

    def mapping(
        self, command: Command, grid: Grid, *, progress: bool = False, **options: Unpack[JobOptions]
    ) -> Pausing[List[Dict[str, Any]]]:
        """`map` as an operation with pauses."""
        rows = rows_of(grid)
        if not rows:
            return []
        run = self.submit(command, each=rows, **options)
        run.check((yield from run.waiting(progress)))
        return list(run.results())

    def gauntlet(
        self,
        candidate: Contestant,
        baselines: Sequence[Contestant],
        *,
        run_id: Optional[str] = None,
        queue: str = "default",
        pairs_min: Optional[int] = None,
        pairs_max: Optional[int] = None,
        elo: Optional[Tuple[float, float]] = None,
        elo0: Optional[float] = None,
        elo1: Optional[float] = None,
        alpha: Optional[float] = None,
        beta: Optional[float] = None,
        against: Optional[Mapping[str, Tuple[float, float]]] = None,
        openings: Optional[Sequence[str]] = None,
        seed: Optional[int] = None,
        cwd: Union[str, os.PathLike[str], None] = None,
        scratch: bool = False,
        priority: Optional[int] = None,
        cpu: float = 0.0,
        gpus: float = 0.0,
        memory_mib: int = 0,
    ) -> Run:
        """Tests whether `candidate` is better than every baseline. `engine` describes a player.

        The last status of the run has the `verdict`: `promote`, `reject` or `inconclusive`. Options that are not
        given have the agents' defaults.

        - `pairs_min`, `pairs_max`: the numbers of pairs of games against each baseline.
        - `elo0`, `elo1`: a candidate that is at most `elo0` better is rejected, and one that is at least `elo1`
          better is promoted. `against` has other values for single baselines, such as `{"old": (-30, 0)}`.
        - `elo`: both in one, such as `(0, 30)`.
        - `alpha`, `beta`: the probability of a wrong promotion and of a wrong rejection.
        - `openings`: start positions as FEN or EPD; `seed`: shuffles the openings.
        - `cwd`, `scratch`: the folder that the engines run in, as for `submit`.
        """
        if elo is not None:
            if elo0 is not None or elo1 is not None:
                raise invalid("elo", f"must not be given together with elo0 or elo1, but is {elo!r}")
            elo0, elo1 = elo
        stop = present(
            pairs_min=pairs_min,
            pairs_max=pairs_max,
            elo0_milli=scaled(elo0, THOUSANDTHS),
            elo1_milli=scaled(elo1, THOUSANDTHS),
            alpha_ppm=scaled(alpha, MILLIONTHS),
            beta_ppm=scaled(beta, MILLIONTHS),
            baselines={name: hypotheses(*bounds) for name, bounds in (against or {}).items()},
        )
        gauntlet = present(
            candidate=candidate,
            baselines=list(baselines),
            stop=stop,
            play=present(openings=openings, seed=seed, priority=priority, cwd=folder_of(cwd, scratch)),
            resources=resources_of(cpu=cpu, gpus=gpus, memory_mib=memory_mib),
        )
        spec = cast(RunSpec, {"gauntlet": gauntlet})
        return self._submit(run_id or fresh_id("gauntlet"), queue, spec)

    def tournament(
        self,
        contestants: Sequence[Contestant],
        *,
        pairs: int = 20,
        run_id: Optional[str] = None,
        queue: str = "default",
        openings: Optional[Sequence[str]] = None,
        seed: Optional[int] = None,
        cwd: Union[str, os.PathLike[str], None] = None,
        scratch: bool = False,
        priority: Optional[int] = None,
        cpu: float = 0.0,
        gpus: float = 0.0,
        memory_mib: int = 0,
    ) -> Run:
        """Lets each of `contestants` play `pairs` pairs of games against every other one.

        The last status of the run has the `standings`, best first. The other options are those of `gauntlet`.
        """
        tournament = present(
            contestants=list(contestants),
            pairs=pairs,
            play=present(openings=openings, seed=seed, priority=priority, cwd=folder_of(cwd, scratch)),
            resources=resources_of(cpu=cpu, gpus=gpus, memory_mib=memory_mib),
        )
        spec = cast(RunSpec, {"tournament": tournament})
        return self._submit(run_id or fresh_id("tournament"), queue, spec)

    def _submit(self, run_id: str, queue: str, spec: RunSpec) -> Run:
        body: Submit = {"run_id": run_id, "queue": queue, "spec": spec}
        submitted: Submitted = self._agents.post("/runs", body)
        return self.run(submitted["run_id"])


def hypotheses(elo0: float, elo1: float) -> Hypotheses:
    """The two hypotheses between which the test against one baseline decides."""
    return {"elo0_milli": round(elo0 * THOUSANDTHS), "elo1_milli": round(elo1 * THOUSANDTHS)}
