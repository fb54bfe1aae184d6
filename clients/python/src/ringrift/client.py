"""The client of a cluster."""

from __future__ import annotations

import datetime
import itertools
import math
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Tuple
from typing import Hashable, Literal, Sized, TypedDict, TypeVar, Union, cast, overload
from urllib.parse import urlencode

from . import attachment, blobs, caller, connection, network, patience, staleness
from .capture import Code
from .empty import EmptyRun
from .executor import Executor
from .functions import Calls, Task
from .loop import submission
from .loop.changes import patch_of
from .loop.definition import Training
from .loop.request import merged
from .pauses import Pausing, finish
from .problem import RingRiftError, invalid
from .run import Results, Run
from .shipping import Shipment
from .snapshots import Snapshots
from .spec import Command, Grid, argv_of, folder_of, fresh_id, present, resources_of, rows_of, scaled
from .spec import failures_of, patterns_of, queue_of, with_activated
from .tables import table_fields
from .training_run import TrainingRun
from .wire import Budget, Contestant, Hypotheses, Peer, RunSpec, Status, Submit, Submitted, UsageTable

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from .wire import Rules

Result = TypeVar("Result")

MILLIONTHS = 1_000_000
THOUSANDTHS = 1_000


class JobOptions(TypedDict, total=False):
    """The options of `Client.submit` that `Client.map` takes too."""

    run_id: Optional[str]
    queue: str
    cwd: Union[str, os.PathLike[str], None]
    scratch: bool
    upload: Union[str, os.PathLike[str], None]
    setup: Optional[str]
    output: Union[str, Sequence[str], None]
    on_disconnect: Optional[Literal["stop", "continue"]]
    grace: Optional[float]
    sigterm: Optional[Literal["all", "main"]]
    env: Optional[Mapping[str, str]]
    timeout: Optional[float]
    attempts: int
    retry_on: Union[str, Sequence[str], None]
    parallelism: Optional[int]
    max_failures: Optional[int]
    priority: int
    cpu: float
    cpus: float
    gpus: float
    memory_mib: int
    gpu_memory_mib: int
    disk_free_mib: int
    stay_seconds: int
    labels: Optional[Mapping[str, str]]
    max_gpu_hours: Optional[float]
    max_cost: Optional[float]


class Client:
    """A client of the agents at `agents`, each `HOST:PORT`: a list, or a text with commas.

    Without arguments it finds the agents and the cluster's secret as the command line does: in
    `RINGRIFT_AGENTS`, `RINGRIFT_CLUSTER_AUTH_TOKEN` and `RINGRIFT_CLUSTER_AUTH_TOKEN_FILE`, else in the current
    cluster of `ringrift login`, else on this machine. `cluster` (`RINGRIFT_CLUSTER`) names another stored cluster.
    `token` is the content of a token file, and `token_file` its path. `timeout` is the number of seconds after which
    a silent agent is given up and the next one is asked.

    With an API token, an address can be the `https://` URL of a reverse proxy, and `ca_file` (`RINGRIFT_CA_FILE`) names
    its authority if that is no public one. `proxy` (`RINGRIFT_PROXY`) is an HTTP proxy for all requests.

    On a terminal and in a notebook, waiting for a run outlasts any time without a reply. Elsewhere it ends after a
    minute. `reconnect_timeout` (`RINGRIFT_RECONNECT_TIMEOUT`) sets that time in seconds, and can be `math.inf`.

    Threads may share a client, and processes may get a copy. A task gets its copy without the credentials, and looks
    for those of the same cluster on its node.
    """

    def __init__(
        self,
        agents: Union[str, Sequence[str], None] = None,
        token: Optional[str] = None,
        token_file: Union[str, os.PathLike[str], None] = None,
        timeout: float = 15.0,
        *,
        cluster: Optional[str] = None,
        proxy: Optional[str] = None,
        ca_file: Union[str, os.PathLike[str], None] = None,
        reconnect_timeout: Optional[float] = None,
    ) -> None:
        self._agents = connection.find(agents, token, token_file, timeout, cluster, network.find(proxy, ca_file))
        self._agents.reconnect_timeout = patience.find(reconnect_timeout)
        self._bundles: Dict[Hashable, str] = {}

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

    def usage(
        self,
        by: Union[str, Sequence[str]] = "run",
        *,
        since: Union[str, datetime.date, None] = None,
        until: Union[str, datetime.date, None] = None,
        queue: Optional[str] = None,
        run: Optional[str] = None,
    ) -> Results:
        """GPU hours, CPU hours and their cost, with a row for each group. `to_pandas` makes a DataFrame of it.

        `by` has keys of `day`, `queue`, `namespace`, `submitter`, `run` and `node`. `since` and `until` are days in
        UTC, such as `"2027-01-31"`. A row with `idle` is the time of priced nodes that no task has reserved.
        """
        keys = by if isinstance(by, str) else ",".join(by)
        query = present(by=keys, since=since, until=until, queue=queue, run=run)
        table: UsageTable = self._agents.get(f"/usage?{urlencode(query)}")
        columns = [*table["by"], "idle", *table["tasks"]]
        rows = [{name: row.get(name) for name in columns} for row in table["rows"]]
        return Results(lambda: iter(rows), columns)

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
        queue: Optional[str] = None,
        cwd: Union[str, os.PathLike[str], None] = None,
        scratch: bool = False,
        upload: Union[str, os.PathLike[str], None] = None,
        setup: Optional[str] = None,
        output: Union[str, Sequence[str], None] = None,
        env: Optional[Mapping[str, str]] = None,
        timeout: Optional[float] = None,
        attempts: int = 1,
        retry_on: Union[str, Sequence[str], None] = None,
        parallelism: Optional[int] = None,
        max_failures: Optional[int] = None,
        priority: int = 50,
        cpu: float = 0.0,
        cpus: float = 0.0,
        gpus: float = 0.0,
        memory_mib: int = 0,
        gpu_memory_mib: int = 0,
        disk_free_mib: int = 0,
        stay_seconds: int = 0,
        labels: Optional[Mapping[str, str]] = None,
        on_disconnect: Optional[Literal["stop", "continue"]] = None,
        grace: Optional[float] = None,
        sigterm: Optional[Literal["all", "main"]] = None,
        persistent: bool = False,
        max_gpu_hours: Optional[float] = None,
        max_cost: Optional[float] = None,
    ) -> Run:
        """Submits a Job: `count` tasks that run `command`, or one task for each entry of `each`.

        Each task reads its index from `RINGRIFT_INDEX`. With `each={"lr": [0.1, 0.01]}` the text `{lr}` in the
        command and in `env` becomes the value. When the last line that a task prints is a JSON object, it is
        the task's result.

        - `run_id`: submitting the same run under the same id again starts nothing and returns that run.
        - `queue`: by default that of `RINGRIFT_QUEUE`, or else `default`.
        - `cwd`: the folder that tasks run in, on nodes that have it. The default is the current one. With
          `scratch`, each task gets an empty folder of its own.
        - `upload`: a directory, or the digest of one. Tasks run in a copy of it on any node.
        - `setup`: a shell command that each node runs once in that copy. Without it, a lock, `pyproject.toml`
          or `requirements.txt` becomes a virtual environment. `"ringrift-env"` also follows `pylock.toml`,
          `environment.yml`, `setup.py` and `.python-version`, and takes uv's options such as `--extra NAME`.
        - `output`: patterns of the files to keep from each task. `Run.outputs` fetches them.
        - `env`: variables of the command. `PATH` is that of the node, or without `upload` yours in a virtual
          environment.
        - `timeout`: seconds that one attempt may take, without limit by default; `attempts`: how many a task has.
        - `retry_on`: the failures after which a task uses a further attempt: `exit`, `exit:75`, `signal`, `signal:9`,
          `memory`, `timeout`, `start`. A list, or a text with commas. The default is all but `start`.
        - `parallelism`: how many tasks may run at the same time. The default is all free slots.
        - `max_failures`: the run ends early when more tasks than this have failed.
        - `priority`: 0 to 100; larger numbers run first.
        - `cpu`, `gpus`, `memory_mib`: what each task reserves on its node; `disk_free_mib`: what must be free.
          `cpus` is another name for `cpu`.
        - `gpu_memory_mib`: memory that a task needs on a GPU. Without `gpus` it reserves that part of one.
        - `stay_seconds`: tasks begin only on nodes that stay for so long. Rented machines go away at a known time.
        - `labels`: labels that a node must have.
        - `on_disconnect`: with `continue`, a task keeps running while its node cannot reach a leader.
        - `grace`: seconds between SIGTERM and SIGKILL when a task is stopped.
        - `sigterm`: with `main`, the other processes of a task get SIGTERM only when its main process has exited.
        - `persistent`: the program stays, and takes one task after the other as lines of JSON.
        - `max_gpu_hours`, `max_cost`: the run pauses at these limits, until `Run.set_budget` raises them.
        """
        rows = None if each is None else rows_of(each)
        if rows == []:
            raise invalid("each", "must have an entry for each task, but is empty")
        workspace = self._workspace(cwd, scratch, upload, setup, output, [*argv_of(command), *(env or ())])
        if upload is None:
            env = with_activated(env, os.environ)
        # A run with an id of the user's may be submitted again from elsewhere, and must then be the same.
        if run_id is None and caller.work_id:
            env = {**(env or {}), caller.VARIABLE: caller.work_id}
        job = present(
            argv=argv_of(command),
            completions=count,
            **({} if rows is None else table_fields(rows, blobs.Uploads(self._agents))),
            **workspace,
            env=env,
            on_disconnect=on_disconnect,
            grace_seconds=None if grace is None else math.ceil(grace),
            sigterm=sigterm,
            timeout_seconds=None if timeout is None else max(1, math.ceil(timeout)),
            max_attempts=attempts,
            retry_on=failures_of(retry_on) or None,
            parallelism=parallelism,
            max_failures=max_failures,
            priority=priority,
            resources=resources_of(
                cpu=cpus or cpu,
                gpus=gpus,
                memory_mib=memory_mib,
                gpu_memory_mib=gpu_memory_mib,
                disk_free_mib=disk_free_mib,
                stay_seconds=stay_seconds,
            ),
            labels=labels,
            persistent=persistent or None,
        )
        budget = cast(Budget, present(gpu_hours=max_gpu_hours, cost=max_cost))
        return self._submit(run_id or fresh_id("job"), queue, cast(RunSpec, {"job": job}), budget)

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
        self,
        function: Callable[..., Result],
        items: Iterable[Any],
        fixed: Dict[str, Any],
        code: Optional[Code] = None,
    ) -> Calls[Result]:
        if isinstance(items, Mapping):
            raise invalid("items", "must be a list with the first argument of each call, not a dict")
        options: Dict[str, Any] = {}
        while isinstance(function, Task):
            options, function = {**function.options, **options}, function.function
        check_options(options)
        if not isinstance(items, Sized):
            rest = iter(items)
            first = list(itertools.islice(rest, 1))
            items = itertools.chain(first, rest) if first else []
        if isinstance(items, Sized) and len(items) == 0:
            return Calls(EmptyRun(self._agents, options.get("run_id") or fresh_id("job")), 0)
        shipment = Shipment(blobs.Uploads(self._agents), self._bundles, code)
        job = shipment.job(function, items, fixed, options)
        try:
            run = self.submit(**job)
        except RingRiftError as error:
            if error.code != "RUN_CONFLICT":
                raise
            run = self.run(job["run_id"])
            attachment.check_same(run, shipment.fingerprint)
            staleness.check_repeat(self._agents, run.status())
        return Calls(run, job["count"], shipment.definitions)

    def calls(self, run_id: str) -> Calls[Any]:
        """The calls of a `map` that was submitted before, by this program or another one.

        Values get this program's classes of the same names, or else copies of the submitter's. It loads the run's
        pickles, so it needs their packages and the same minor version of Python, and you must trust their author.
        """
        run = self.run(run_id)
        return Calls(run, run.status()["total"], attachment.definitions_of(run))

    def executor(self, max_workers: Optional[int] = None, *, cpus: float = 0.0, **options: Any) -> Executor:
        """A `concurrent.futures.Executor` that runs at most `max_workers` calls at once; by default, all that fit.

        The options are those of `task`. Calls that are submitted together become one run, and all runs share their
        workers unless `reuse` is false.
        """
        if cpus:
            options["cpu"] = cpus
        check_options(options)
        if "run_id" in options or "output" in options:
            raise invalid("options", "of an executor must have neither run_id nor output, since it has many runs; use map")
        return Executor(self._call, max_workers, options, Snapshots(self._agents))

    def register_joblib(self, **options: Any) -> None:
        """Makes this cluster the joblib backend `ringrift`, with the options of `task`.

        Within `with joblib.parallel_config("ringrift"):`, scikit-learn then fits on the cluster.
        """
        from .joblib_backend import register

        register(self.executor, self._slots, options)

    def _slots(self) -> int:
        return sum(facts["slots"] for peer in self.alive_peers().values() if (facts := peer.get("facts")))

    def put(self, source: Union[str, os.PathLike[str], bytes], name: Optional[str] = None) -> str:
        """Stores a file, a directory or bytes until `ringrift data rm`, and returns the digest.

        In a task's command and `env`, `ringrift-data:DIGEST` becomes its path.
        """
        return blobs.put(self._agents, source, name)

    def get(self, digest: str) -> bytes:
        """The content of a stored file."""
        return blobs.read(self._agents, digest)

    def download(self, digest: str, path: Union[str, os.PathLike[str]]) -> Path:
        """Writes a stored file or directory to `path`, which must not exist yet."""
        return blobs.download(self._agents, digest, path)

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
        queue: Optional[str] = None,
        after: Sequence[str] = (),
        pairs_min: Optional[int] = None,
        pairs_max: Optional[int] = None,
        elo: Optional[Tuple[float, float]] = None,
        elo0: Optional[float] = None,
        elo1: Optional[float] = None,
        alpha: Optional[float] = None,
        beta: Optional[float] = None,
        against: Optional[Mapping[str, Tuple[float, float]]] = None,
        rules: Optional[Rules] = None,
        time_margin_ms: Optional[int] = None,
        openings: Optional[Sequence[str]] = None,
        book: Optional[str] = None,
        unpinned: Optional[Sequence[str]] = None,
        bench: Optional[Mapping[str, int]] = None,
        seed: Optional[int] = None,
        cwd: Union[str, os.PathLike[str], None] = None,
        scratch: bool = False,
        upload: Union[str, os.PathLike[str], None] = None,
        setup: Optional[str] = None,
        output: Union[str, Sequence[str], None] = None,
        env: Optional[Mapping[str, str]] = None,
        labels: Optional[Mapping[str, str]] = None,
        priority: Optional[int] = None,
        cpu: float = 0.0,
        cpus: float = 0.0,
        gpus: float = 0.0,
        memory_mib: int = 0,
    ) -> Run:
        """Tests whether `candidate` is better than every baseline. `engine` describes a player.

        The last status of the run has the `verdict`: `promote`, `reject` or `inconclusive`. Options that are not
        given have the agents' defaults.

        - `after`: the ids of runs that must end first. Write `"stc=promote"` for a gauntlet that must promote.
        - `pairs_min`, `pairs_max`: the numbers of pairs of games against each baseline.
        - `elo0`, `elo1`: a candidate that is at most `elo0` better is rejected, and one that is at least `elo1`
          better is promoted. `against` has other values for single baselines, such as `{"old": (-30, 0)}`.
        - `elo`: both in one, such as `(0, 30)`.
        - `alpha`, `beta`: the probability of a wrong promotion and of a wrong rejection.
        - `rules`: such as `{"variant": "chess960", "resign": {"move_count": 3, "score": 600}}`.
        - `time_margin_ms`: the time by which an engine may exceed its clock.
        - `openings`: start positions as FEN or EPD; `seed`: shuffles the openings.
        - `book`: the address of a stored book, or the digest of an EPD or PGN file from `put`.
        - `unpinned`: files of the engines that may change, or differ between nodes.
        - `bench`: each node runs each engine's `bench`. Give the expected node counts by name, or `{}`.
        - `cwd`, `scratch`, `upload`, `setup`, `output`, `env`, `labels`: for the engines, as for `submit`.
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
        workspace = self._workspace(cwd, scratch, upload, setup, output, env or ())
        games = present(
            openings=openings, book=book, unpinned=unpinned, seed=seed, rules=rules, time_margin_ms=time_margin_ms
        )
        gauntlet = present(
            candidate=candidate,
            baselines=list(baselines),
            stop=stop,
            play=present(**games, bench=bench, priority=priority, env=env, labels=labels, **workspace),
            resources=resources_of(cpu=cpus or cpu, gpus=gpus, memory_mib=memory_mib),
        )
        spec = cast(RunSpec, {"gauntlet": gauntlet})
        return self._submit(run_id or fresh_id("gauntlet"), queue, spec, after=after)

    def tournament(
        self,
        contestants: Sequence[Contestant],
        *,
        pairs: int = 20,
        run_id: Optional[str] = None,
        queue: Optional[str] = None,
        after: Sequence[str] = (),
        gauntlet: Optional[bool] = None,
        rules: Optional[Rules] = None,
        time_margin_ms: Optional[int] = None,
        openings: Optional[Sequence[str]] = None,
        book: Optional[str] = None,
        unpinned: Optional[Sequence[str]] = None,
        bench: Optional[Mapping[str, int]] = None,
        seed: Optional[int] = None,
        cwd: Union[str, os.PathLike[str], None] = None,
        scratch: bool = False,
        upload: Union[str, os.PathLike[str], None] = None,
        setup: Optional[str] = None,
        output: Union[str, Sequence[str], None] = None,
        env: Optional[Mapping[str, str]] = None,
        labels: Optional[Mapping[str, str]] = None,
        priority: Optional[int] = None,
        cpu: float = 0.0,
        cpus: float = 0.0,
        gpus: float = 0.0,
        memory_mib: int = 0,
    ) -> Run:
        """Lets each of `contestants` play `pairs` pairs of games against every other one.

        With `gauntlet=True`, only the first one meets the others. A single contestant plays itself, each game from
        another opening.
        The last status of the run has the `standings`, best first. The other options are those of `gauntlet`.
        """
        workspace = self._workspace(cwd, scratch, upload, setup, output, env or ())
        games = present(
            openings=openings, book=book, unpinned=unpinned, seed=seed, rules=rules, time_margin_ms=time_margin_ms
        )
        tournament = present(
            contestants=list(contestants),
            pairs=pairs,
            gauntlet=gauntlet,
            play=present(**games, bench=bench, priority=priority, env=env, labels=labels, **workspace),
            resources=resources_of(cpu=cpus or cpu, gpus=gpus, memory_mib=memory_mib),
        )
        spec = cast(RunSpec, {"tournament": tournament})
        return self._submit(run_id or fresh_id("tournament"), queue, spec, after=after)

    def train(
        self,
        loop: Union[Training, str, os.PathLike[str], Mapping[str, Any]],
        *,
        training_id: Optional[str] = None,
        settings: Optional[Mapping[str, Any]] = None,
        model: Union[str, os.PathLike[str], None] = None,
        state: Union[str, os.PathLike[str], None] = None,
        games: Iterable[Union[str, os.PathLike[str]]] = (),
        positions_before: Optional[int] = None,
        upload: Union[str, os.PathLike[str], None] = None,
        queue: Optional[str] = None,
        max_gpu_hours: Optional[float] = None,
        max_cost: Optional[float] = None,
    ) -> TrainingRun:
        """Uploads the directory of a `Training` or of its file, and starts it. A repeat only returns that Training.

        For programs in other languages, `loop` is a dict with `training_id` and `spec`.

        - `training_id`: replaces its name; `settings`: changes, as for `TrainingRun.update`.
        - `model`: the path or digest of the first model; `state`: of its trainer's state; `games`: those of existing shards.
        - `positions_before`: the positions that were played elsewhere, without those of `games`.
        - `upload`: the project's directory, if the file lies in a subdirectory of it.
        - `queue`: by default that of the `Training`, else that of `RINGRIFT_QUEUE`.
        - `max_gpu_hours`, `max_cost`: it pauses at these limits, until `TrainingRun.set_budget` raises them.
        """
        if isinstance(games, (int, str, os.PathLike)):
            raise invalid("games", 'must be a list of shards; the size of a generation is settings={"games": N}')
        request = submission.uploaded(self._agents, loop, upload)
        training = self.training(training_id or request["training_id"])
        if queue is not None or request.get("queue", "default") == "default":
            request["queue"] = queue_of(queue)
        if budget := present(gpu_hours=max_gpu_hours, cost=max_cost):
            request["budget"] = {**request.get("budget", {}), **budget}
        declared = request["spec"]
        if positions_before is not None:
            declared["initial"] = {**declared.get("initial", {}), "positions_before": positions_before}
        patch = patch_of(declared, settings or {})
        request.update(training_id=training.training_id, spec=merged(declared, patch))
        training._declare(submission.start(self._agents, request, model, state, games), declared, patch)
        return training

    def training(self, training_id: str) -> TrainingRun:
        """A Training that was started before, by this program or another one."""
        return TrainingRun(self._agents, training_id)

    def _workspace(
        self,
        cwd: Optional[blobs.AnyPath],
        scratch: bool,
        upload: Optional[blobs.AnyPath],
        setup: Optional[str],
        output: Union[str, Sequence[str], None],
        words: Iterable[str],
    ) -> Dict[str, Any]:
        directory = folder_of(cwd, scratch, upload)
        digest = None if upload is None else blobs.snapshot(self._agents, upload, setup, words)
        return present(cwd=directory, upload=digest, setup=setup, output=patterns_of(output))

    def _submit(
        self,
        run_id: str,
        queue: Optional[str],
        spec: RunSpec,
        budget: Optional[Budget] = None,
        after: Sequence[str] = (),
    ) -> Run:
        body: Submit = {"run_id": run_id, "queue": queue_of(queue), "spec": spec}
        if after:
            body["after"] = [after] if isinstance(after, str) else list(after)
        if budget:
            body["budget"] = budget
        has_table = "each_blobs" in cast(Dict[str, Any], spec).get("job", ())
        submitted: Submitted = self._agents.post("/runs", body, is_slow=has_table)
        run = self.run(submitted["run_id"])
        if submitted.get("status") == "exists":
            staleness.check_repeat(self._agents, run.status())
        return run


def check_options(options: Mapping[str, Any]) -> None:
    """Refuses wrong options of a function before anything is uploaded."""
    known = [*JobOptions.__annotations__, "reuse", "own_process"]
    if unknown := sorted(options.keys() - known):
        raise TypeError(f"a task has no option {unknown[0]!r}; it has {', '.join(known)}")
    folder_of(options.get("cwd"), options.get("scratch", False), options.get("upload"))


def hypotheses(elo0: float, elo1: float) -> Hypotheses:
    """The two hypotheses between which the test against one baseline decides."""
    return {"elo0_milli": round(elo0 * THOUSANDTHS), "elo1_milli": round(elo1 * THOUSANDTHS)}
