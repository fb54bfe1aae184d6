"""A run of a cluster: its progress, its tasks and their results."""

from __future__ import annotations

import base64
import contextlib
import html
import importlib
import itertools
import math
import json
import os
import time
from pathlib import Path
from typing import Any, Callable, Dict, Iterator, List, Optional, Sequence, Tuple, Union
from urllib.parse import quote

from . import blobs, fetching, patience, staleness
from .agents import PASSING_CODES, Agents
from .pauses import INTERRUPTS, Pausing, finish
from .problem import RingRiftError
from .progress import LOG, Progress, notice, warn_once
from .spec import present
from .values import PICKLED
from .views import RunStatusView
from .wire import LedgerPair, Provenance, ResultPage, Retried, RetryTasks, RunStatus
from .wire import Task, TaskPage, TaskResult, TaskStatus, UsageOfRun

PAGE = 1_000
"""Tasks or results of one request."""
POLL_SECONDS_MIN = 0.02
POLL_SECONDS_MAX = 0.5
POLL_GROWTH = 1.5
"""The time between two looks at a run grows, so that a short run is not held up and a long one costs little."""
FEW_TASKS = 100
"""While more are unfinished, results gather for a moment between two reads."""
WARN_AFTER_SECONDS = 10.0
"""An election is shorter, and needs no warning."""
LOOKS_PER_LEARNING = 20
"""Looks at runs after which the client asks for the addresses of other agents again."""
FAILURES_NAMED_MAX = 5
"""Failed tasks that an error names."""
SHOWN_MAX = 20
"""Results that are printed with `print`."""
ERROR_CHARACTERS_MAX = 300
"""The end of a task's error that an error quotes."""
_CUT = b" bytes were cut here; the end follows]"
"""A node writes this where it cut a long output."""


class Run:
    """A run. Creating this object sends no request, so the run may be one of yesterday."""

    def __init__(self, agents: Agents, run_id: str) -> None:
        self._agents = agents
        self._path = f"/runs/{quote(run_id, safe='')}"
        self.run_id = run_id

    def __repr__(self) -> str:
        return f"Run({self.run_id!r})"

    def status(self) -> RunStatus:
        """The state of the run: its phase, the numbers of its tasks, and a gauntlet's verdict."""
        status: RunStatus = self._agents.get(self._path)
        return status

    def wait(self, progress: bool = False, timeout: Optional[float] = None) -> Outcome:
        """Waits until the run has ended, and returns its last status. Its `phase` says how it ended.

        With `progress`, it shows a bar if tqdm is installed, else lines. After `timeout` seconds it raises an
        error with the code `RUN_ACTIVE`. The run goes on then, and also after Ctrl-C.
        """
        return finish(self.waiting(progress, timeout))

    def waiting(self, progress: bool = False, timeout: Optional[float] = None) -> Pausing[Outcome]:
        """`wait` as an operation with pauses."""
        view = Progress(is_quiet=not progress)
        try:
            return Outcome(self, (yield from self._looking(view, time.monotonic(), timeout)))
        except INTERRUPTS:
            self._note_interrupt()
            raise
        finally:
            view.close()

    def _note_interrupt(self) -> None:
        remedy = f"client.run({self.run_id!r}).cancel(), or `ringrift cancel {self.run_id}`"
        LOG.warning("%s goes on; cancel it with %s", self.run_id, remedy)

    def _looking(self, view: Progress, began: float, timeout: Optional[float]) -> Pausing[RunStatus]:
        """Looks at the run until it has ended. Agents may come and go meanwhile."""
        pause, heard = POLL_SECONDS_MIN, began
        while True:
            status = self.look(heard)
            now = time.monotonic()
            if status is not None:
                heard = now
                view.show(status)
                is_diverged = status.get("kind") == "training" and "diverged" in status.get("results", ())
                if is_diverged:
                    raise RingRiftError("RUN_FAILED", f"{self.run_id}: {status['message']}")
                if status["phase"] != "active":
                    return status
            if timeout is not None and now - began >= timeout:
                raise self._too_late(timeout, status)
            left = pause if timeout is None else max(began + timeout - now, 0)
            yield min(pause, left, half_of_the_rest(status, now - began))
            pause = min(pause * POLL_GROWTH, POLL_SECONDS_MAX)

    def look(self, heard: float) -> Optional[RunStatus]:
        """The status, or `None` if the cluster does not reply at the moment. `heard` is when it last replied."""
        return self._look_by(self.status, heard)

    def _await_task(self, heard: float, known: Optional[RunStatus], seconds: float) -> Optional[RunStatus]:
        """As `look`, but waits at most so long for the end of a task that `known` does not count."""
        agents, settled = self._agents, known["done"] + known["failed"] if known else 0
        if known and known["total"] - settled > FEW_TASKS:
            time.sleep(POLL_SECONDS_MIN)
        if wait := min(seconds, agents.wait_seconds_max):
            try:
                path = f"{self._path}?wait_seconds={wait:.3f}&settled={settled}"
                if status := self._look_by(lambda: agents.get(path), heard):
                    return status
            except RingRiftError as error:
                if error.field != "settled" and "`settled`" not in error.text:
                    raise
                agents.wait_seconds_max = 0
        time.sleep(seconds)
        return self.look(heard)

    def _look_by(self, read: Callable[[], RunStatus], heard: float) -> Optional[RunStatus]:
        self._agents.looks += 1
        if self._agents.looks % LOOKS_PER_LEARNING == 1:
            with contextlib.suppress(RingRiftError):
                self._agents.learn()
        try:
            return read()
        except RingRiftError as error:
            if not is_passing(self._agents, error, heard):
                raise
            return None

    def _too_late(self, timeout: float, status: Optional[RunStatus]) -> RingRiftError:
        state = "no agent replies" if status is None else notice(status)
        text = (
            f"{self.run_id} did not end within {timeout:g} s ({state}). It continues: wait again, or cancel it"
        )
        return RingRiftError("RUN_ACTIVE", text)

    def tasks(self, status: Optional[TaskStatus] = None) -> List[Task]:
        """The tasks of a Job by index: all, or those with this status, such as `failed`."""
        only = "" if status is None else f"&status={quote(status)}"
        pages: Iterator[TaskPage] = self._pages("tasks", only)
        return [task for page in pages for task in page["tasks"]]

    def task(self, index: int) -> Task:
        """One task of a Job."""
        page: TaskPage = self._agents.get(f"{self._path}/tasks?limit=1&offset={index}")
        return page["tasks"][0]

    def first_task(self, status: TaskStatus) -> Optional[Task]:
        """The first task of a Job with this status; `None` if there is none."""
        pages: Iterator[TaskPage] = self._pages("tasks", f"&status={quote(status)}")
        return next((task for page in pages for task in page["tasks"]), None)

    def results_from(self, index: int, limit: int = PAGE) -> ResultPage:
        """One page of results from this index on, as the agents have them."""
        page: ResultPage = self._agents.get(f"{self._path}/results?limit={limit}&offset={index}")
        return page

    def _values_from(self, index: int, limit: int = PAGE) -> ResultPage:
        """As `results_from`, but without the items of a function, if the agents can leave them out."""
        only = "&parameters=false" if self._agents.is_known_upgraded else ""
        page: ResultPage = self._agents.get(f"{self._path}/results?limit={limit}&offset={index}{only}")
        return page

    def results(self) -> Results:
        """The results of the tasks that are done, by index.

        Each result is a dict: `task` is the index, and the other fields are those of the JSON object in the last
        line that the task printed, and its parameters. A value whose name is taken is `parameter.NAME` or `result.NAME`.
        """
        return Results(
            lambda: (
                row(self._whole(result, page.get("parameters", ())), page.get("parameters", ()))
                for page in self._pages("results")
                for result in page["results"]
            )
        )

    def _whole(self, entry: Any, parameters: Sequence[str]) -> Any:
        """An entry of a page of results, with the content of its blob if it has one."""
        if address := fetching.address_of(entry):
            others = {name: value for name, value in entry["result"].items() if name != fetching.BYTES_FIELD}
            return {**entry, "result": {PICKLED: base64.b64encode(address.read(self._agents)).decode(), **others}}
        if not entry.get("blob"):
            return entry
        content = json.loads(blobs.read(self._agents, entry["blob"]))
        fields = content if isinstance(content, dict) else {"result": content}
        for name, value in (entry["result"] or {}).items():
            if repr(fields.setdefault(name, value)) != repr(value):
                prefix = "parameter" if name in parameters else "result"
                if name not in parameters:
                    fields[name], value = value, fields[name]
                name = f"{prefix}.{name}"
                while fields.setdefault(name, value) != value:
                    name = f"{prefix}.{name}"
        return {**entry, "result": fields}

    def provenance(self) -> Provenance:
        """The snapshots and commits that the run has used, and the Python, packages, image and GPUs of its nodes."""
        record: Provenance = self._agents.get(f"{self._path}/provenance")
        return record

    def outputs(self, directory: Union[str, os.PathLike[str]], *, failed: bool = False) -> Path:
        """Fetches the files that `output` has matched into `directory/INDEX`, and returns the directory.

        With `failed`, it fetches those of failed tasks instead, into `directory/failed/INDEX`.
        """
        flags = ["--failed"] if failed else []
        blobs.run_cli(self._agents, "outputs", *flags, "--", self.run_id, os.path.abspath(directory))
        return Path(directory)

    def pairs(self) -> Results:
        """The pairs of games of a gauntlet or a tournament, by `matchup` and `index`.

        `score_1` and `score_2` are the points of the match-up's first contestant in the two games: 0, 0.5 or 1.
        """
        return Results(lambda: (pair_row(pair) for page in self._pages("ledger") for pair in page["pairs"]))

    def _pages(self, what: str, only: str = "") -> Iterator[Any]:
        offset: Optional[int] = 0
        while offset is not None:
            page = self._agents.get(f"{self._path}/{what}?limit={PAGE}&offset={offset}{only}")
            yield page
            offset = page.get("next_offset")

    def retry(
        self,
        index: Optional[int] = None,
        *,
        lost: bool = False,
        checkpoint: Optional[str] = None,
        upload: Union[str, os.PathLike[str], None] = None,
    ) -> int:
        """Runs all failed tasks again, or the one with this index. Returns their number.

        `lost` adds the done tasks whose outputs are lost. `checkpoint` starts one task from the checkpoint with this
        digest, or with `"none"` from an empty directory. `upload` gives an ended Job a new snapshot of this directory.
        A function that the submitting script defines itself stays as it was.
        """
        body: RetryTasks = {} if index is None else {"index": index}
        if lost:
            body["lost"] = True
        if checkpoint is not None:
            body["checkpoint"] = checkpoint
        if upload is not None:
            status = self.status()
            words = (status.get("command") or "").split()
            body["upload"] = blobs.snapshot(self._agents, upload, status.get("setup"), words)
        retried: Retried = self._agents.post_once(f"{self._path}/retry", body)
        if retried["tasks"]:
            # An older cluster has no record.
            with contextlib.suppress(RingRiftError):
                staleness.warn_of_old_code(self._agents, self.provenance(), has_new_upload=upload is not None)
        return retried["tasks"]

    def update(
        self,
        *,
        suspended: Optional[bool] = None,
        parallelism: Optional[int] = None,
        priority: Optional[int] = None,
    ) -> RunStatus:
        """Changes the run while it is active. Tasks of a suspended run that run go on, and no other one begins."""
        change = present(suspended=suspended, parallelism=parallelism, priority=priority)
        status: RunStatus = self._agents.patch(self._path, change)
        return status

    def usage(self) -> UsageOfRun:
        """The GPU hours, the CPU hours and the cost of its tasks so far, and its budget."""
        usage: UsageOfRun = self._agents.get(f"{self._path}/usage")
        return usage

    def set_budget(self, *, gpu_hours: Optional[float] = None, cost: Optional[float] = None) -> RunStatus:
        """Changes the limits that are given; `math.inf` removes one. A run that is paused at its budget goes on."""
        before = self.status()
        budget = before.get("budget")
        limits = {**(budget["limits"] if budget else {}), **present(gpu_hours=gpu_hours, cost=cost)}
        finite = {name: limit for name, limit in limits.items() if limit != math.inf}
        after: RunStatus = self._agents.put(f"{self._path}/budget", finite)
        if is_exhausted(before) and not is_exhausted(after) and after["phase"] == "active":
            return self.update(suspended=False)
        return after

    def cancel(self) -> RunStatus:
        """Ends the run. Tasks that are done keep their results."""
        status: RunStatus = self._agents.post(f"{self._path}/cancel", {})
        return status

    def _cancel_task(self, index: int) -> None:
        # It may have ended meanwhile.
        with contextlib.suppress(RingRiftError):
            self._agents.post("/work/cancel", {"work_id": f"{self.run_id}/{index}"})

    def forget(self) -> None:
        """Removes the ended run with its results. They use memory of the agents until then, at most 30 days."""
        self._agents.post_once(f"{self._path}/forget", {})

    def logs(self, index: int = 0, attempt: Optional[int] = None) -> str:
        """The output of the last attempt of a task, or of this one, counted from 1; empty if there is none."""
        return self._output(index, attempt, []).decode("utf-8", "replace")

    def stdout(self, index: int = 0, attempt: Optional[int] = None) -> bytes:
        """As `logs`, but only the standard output, byte for byte. Raises `OUTPUT_CUT` if its node has cut it."""
        output = self._output(index, attempt, ["stream=stdout"])
        if _CUT in output:
            text = f"the output of {self.run_id}/{index} is incomplete: its node cut it at the size limit of a log"
            raise RingRiftError("OUTPUT_CUT", f"{text}; let the task write large output to a file")
        return output

    def _output(self, index: int, attempt: Optional[int], query: List[str]) -> bytes:
        query = query if attempt is None else [*query, f"attempt={attempt}"]
        path = f"/work/{quote(f'{self.run_id}/{index}', safe='')}/logs"
        try:
            return self._agents.get_bytes(f"{path}?{'&'.join(query)}" if query else path)
        except RingRiftError as error:
            if error.code == "NOT_FOUND":
                return b""
            raise

    def report(self) -> str:
        """The page of the run as HTML that needs no agent. `ringrift report` writes the same."""
        return self._agents.get_text(f"{self._path}/report")

    def plot(self, name: Optional[str] = None) -> str:
        """A plot as SVG: `evidence` or `elo` of a match-up, or `strength` of a Training. Without a name, the first."""
        return self._agents.get_text(f"{self._path}/plot" + (f"?plot={quote(name)}" if name else ""))

    def _repr_html_(self) -> str:
        """A notebook shows the report. The frame keeps its styles away from those of the notebook."""
        title, page = html.escape(self.run_id), html.escape(self.report())
        return f'<iframe sandbox title="{title}" srcdoc="{page}" width="100%" height="800" frameborder="0"></iframe>'

    def check(self, status: Union[RunStatus, Outcome]) -> None:
        """Raises an error unless all tasks ended well by this status. It names failed tasks and their errors."""
        run_id, phase = self.run_id, status["phase"]
        if phase == "succeeded":
            return
        if not status["failed"]:
            text = f"{run_id} is {phase}: {status['message']}. Run what is missing: ringrift retry {run_id}"
            raise RingRiftError(f"RUN_{phase.upper()}", text)
        named = []
        for task in self.tasks("failed")[:FAILURES_NAMED_MAX]:
            named.append(f"{task['task']}: {(task.get('error') or '')[-ERROR_CHARACTERS_MAX:]}")
        more = status["failed"] - len(named)
        rest = f"\n... and {more} more" if more > 0 else ""
        text = "\n".join([f"{status['failed']} of {status['total']} tasks of {run_id} failed:", *named])
        hint = (
            f"See them with `ringrift tasks {run_id} --failed`; run them again with `ringrift retry {run_id}`"
        )
        raise RingRiftError("TASKS_FAILED", f"{text}{rest}\n{hint}")


class Outcome(RunStatusView):
    """The last status of a run. It is a dict, and its fields are attributes too: `["message"]` or `.message`."""

    def __init__(self, run: Run, status: RunStatus) -> None:
        super().__init__(status)
        self._run = run

    def __reduce__(self) -> Tuple[Any, ...]:
        """A copy or a pickle is a plain dict, because the run has the cluster's secret."""
        return dict, (dict(self),)

    def pairs(self) -> Results:
        """The pairs of games, as `Run.pairs` describes them."""
        return self._run.pairs()

    def _repr_html_(self) -> str:
        return self._run._repr_html_()


class Results:
    """The results of a run: a dict for each task or pair. Each iteration asks the agents again."""

    def __init__(self, rows: Callable[[], Iterator[Dict[str, Any]]], columns: Optional[Sequence[str]] = None) -> None:
        self._rows = rows
        self._columns = columns

    def __iter__(self) -> Iterator[Dict[str, Any]]:
        return self._rows()

    def __str__(self) -> str:
        """The first results, so that `print(run.results())` shows them."""
        first = list(itertools.islice(self, SHOWN_MAX + 1))
        rest = ", ..." if len(first) > SHOWN_MAX else ""
        return f"[{', '.join(map(repr, first[:SHOWN_MAX]))}{rest}]"

    def to_pandas(self) -> Any:
        """A `pandas.DataFrame` with a row for each result."""
        return importlib.import_module("pandas").DataFrame(list(self), columns=self._columns)


def is_passing(agents: Agents, error: Exception, heard: float) -> bool:
    """Whether waiting goes on after this error. `heard` is when the cluster last replied."""
    timeout = agents.reconnect_timeout
    if timeout is None:
        timeout = patience.usual_seconds(agents.has_had_reply)
    lasted = time.monotonic() - heard
    if not is_outage(error) or lasted > timeout:
        return False
    if lasted > WARN_AFTER_SECONDS:
        warn_once(f"{error}; still trying")
    return True


def is_exhausted(status: RunStatus) -> bool:
    budget = status.get("budget")
    return budget is not None and budget["exhausted"]


def is_outage(error: BaseException) -> bool:
    return isinstance(error, RingRiftError) and (error.code in PASSING_CODES or error.code == "UNREACHABLE")


def pair_row(pair: LedgerPair) -> Dict[str, Any]:
    """A pair as one dict without lists, so that it fits into a table."""
    fields: Dict[str, Any] = dict(pair)
    fields["score_1"], fields["score_2"] = fields.pop("scores")
    fields["moves_hash_1"], fields["moves_hash_2"] = fields.pop("moves_hashes")
    return fields


def row(result: TaskResult, parameters: Sequence[str] = ()) -> Dict[str, Any]:
    """A result as one dict. A result that is no object is the field `result`."""
    fields = result["result"]
    if fields is None:
        fields = {}
    elif not isinstance(fields, dict):
        fields = {"result": fields}
    fields = {"task": result["index"], **fields, **result.get("parameters", {})}
    own, fields["task"] = fields["task"], result["index"]
    if "task" in parameters and "parameter.task" not in fields:
        fields["parameter.task"] = own
    elif repr(own) != repr(result["index"]):
        name = "result.task"
        while name in fields:
            name = f"result.{name}"
        fields[name] = own
    return fields


def half_of_the_rest(status: Optional[RunStatus], waited: float) -> float:
    """The longest pause with which the end of a fast run is seen soon. It is at least a hundredth of the time so far,
    so one slow task at the end causes few requests."""
    if status is None or not status["done"]:
        return POLL_SECONDS_MAX
    rest = (status["total"] - status["done"] - status["failed"]) / status["done"]
    return max(waited * rest / 2, waited / 100, POLL_SECONDS_MIN)
