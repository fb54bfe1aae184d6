"""The program of a Training's tasks: a long-lived worker, or one task that its environment describes."""

from __future__ import annotations

import io
import itertools
import json
import os
import select
import sys
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

from .. import caller
from ..problem import RingRiftError
from ..protocol import decline, take_streams
from ..relaunch import RelaunchGuard
from . import ranks, source
from .roles import Roles
from .streaming import Payload

PREFIX = "RINGRIFT_"
ERROR_CHARACTERS_MAX = 2_000
"""The task's log has the rest."""


class Tasks:
    """The lines of the agent. A streaming player looks at the next one before it is due."""

    def __init__(self, lines: IO[str]) -> None:
        self._lines = lines
        self._next: str | None = None
        self._poll = select.poll()
        self._poll.register(lines, select.POLLIN)

    def __iter__(self) -> Iterator[str]:
        while line := self._lines.readline() if self._next is None else self._next:
            self._next = None
            yield line

    def peek(self) -> Payload | None:
        """The payload of the next task, if that has come."""
        if self._next is None and self._poll.poll(0):
            self._next = self._lines.readline()
        return json.loads(self._next)["payload"] if self._next else None


def serve(file: Path) -> None:
    guard = RelaunchGuard(str(file), ranks.REMEDY)
    if f"{PREFIX}OUT" in os.environ:
        return run_once(file)
    lines, replies = take_streams()
    tasks = Tasks(lines)
    roles = None
    for line in tasks:
        task = json.loads(line)
        os.environ[f"{PREFIX}ATTEMPT"] = str(task["attempt"])
        os.environ.update(task.get("env", {}))
        caller.work_id = task["id"]
        reply: dict[str, Any] = {"id": task["id"]}
        try:
            roles = roles or Roles(source.read(file))
            reply["result"] = roles.run(task["payload"])
        except (Exception, SystemExit) as error:
            reply["error"] = report(error)
            if roles is None and isinstance(error, ModuleNotFoundError):
                reason = f"{reply['error']}; install it for {sys.executable}, or list it in a requirements.txt"
                return decline(reason, itertools.chain([line], tasks), io.TextIOWrapper(replies))
        guard.end_call()
        sys.stdout.flush()
        sys.stderr.flush()
        replies.write(f"{json.dumps(reply)}\n".encode())
        replies.flush()
        if roles:
            roles.play_ahead(tasks.peek)


def run_once(file: Path) -> None:
    payload = {name[len(PREFIX) :].lower(): value for name, value in os.environ.items() if name.startswith(PREFIX)}
    result = Roles(source.read(file)).run(payload)
    Path(payload["result"]).write_text(json.dumps(result))


def report(error: BaseException) -> str:
    """Prints the traceback from the user's code on, and returns a summary with the place in that code."""
    trace = error.__traceback__
    while trace and trace.tb_frame.f_globals.get("__package__") == __package__:
        trace = trace.tb_next
    text = error.text if isinstance(error, RingRiftError) else f"{type(error).__name__}: {error}"
    text = text[:ERROR_CHARACTERS_MAX]
    if trace:
        text += f" ({Path(trace.tb_frame.f_code.co_filename).name}, line {trace.tb_lineno})"
    if isinstance(error, RingRiftError):
        print(f"error: {text}", file=sys.stderr)
    else:
        traceback.print_exception(type(error), error, trace)
    return text
