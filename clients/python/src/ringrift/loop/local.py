"""The process in which a trial calls a Training's functions. It has the terminal, so `breakpoint()` works."""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Mapping
from multiprocessing.connection import Connection, Pipe, wait
from pathlib import Path
from typing import Any

from ..problem import invalid
from ..relaunch import RelaunchGuard
from . import ranks, source
from .roles import Roles
from .serving import report

START = "import sys; sys.path[0] = sys.argv[1]; from ringrift.loop.local import serve; serve(*sys.argv[2:])"
EXIT_SECONDS_MAX = 10
"""A library may have left a thread behind."""


class Reported(Exception):
    """The process has printed its error."""


class LocalWorker:
    """Keeps one process or one group of ranks at a time, since two might not fit onto the GPU."""

    def __init__(self) -> None:
        self._key: object = None
        self._running: dict[Connection, subprocess.Popen[bytes]] = {}

    def call(
        self, file: Path, cwd: Path, env: Mapping[str, str], payload: Mapping[str, Any], processes: int | None = None
    ) -> Any:
        if not self._running or self._key != (file, cwd, env, processes):
            self.close()
            self._key = (file, cwd, env, processes)
            for of_rank in variables_of_ranks(processes) if processes else [{}]:
                self._start(file, cwd, {**os.environ, **of_rank, **env})
        for connection in self._running:
            # A process that has ended is reported when its result is read.
            with contextlib.suppress(OSError):
                connection.send(payload)
        results: dict[Any, Any] = {}
        while len(results) < len(self._running):
            for ready in wait([connection for connection in self._running if connection not in results]):
                results[ready] = self._result(ready)
        return results[next(iter(self._running))]

    def _start(self, file: Path, cwd: Path, env: Mapping[str, str]) -> None:
        own, other = Pipe()
        command = [sys.executable, "-uc", START, str(Path(__file__).parents[2]), str(other.fileno()), str(file)]
        with other:
            self._running[own] = subprocess.Popen(command, cwd=cwd, env=env, pass_fds=[other.fileno()])

    def _result(self, connection: Any) -> Any:
        try:
            result = connection.recv()
        except (EOFError, OSError):
            failure: Exception = invalid("file", f"has ended Python with the status {self._running[connection].wait()}")
        else:
            if result is not None:
                return result
            failure = Reported()
        if len(self._running) > 1:
            print(f"error: rank {list(self._running).index(connection)} has failed", file=sys.stderr)
            for process in self._running.values():
                process.kill()
        raise failure

    def close(self) -> None:
        running, self._running = self._running, {}
        for connection in running:
            connection.close()
        for process in running.values():
            try:
                process.wait(EXIT_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                process.kill()


def variables_of_ranks(count: int) -> list[dict[str, str]]:
    """Those that a node would set."""
    with socket.socket() as probe:
        probe.bind(("", 0))
        port = probe.getsockname()[1]
    shared = {
        **dict.fromkeys(("WORLD_SIZE", "LOCAL_WORLD_SIZE"), str(count)),
        **dict.fromkeys(("GROUP_RANK", "NODE_RANK"), "0"),
        "MASTER_ADDR": "127.0.0.1",
        "MASTER_PORT": str(port),
        "TORCHELASTIC_RUN_ID": "ringrift",
        "OMP_NUM_THREADS": os.environ.get("OMP_NUM_THREADS", "1"),
    }
    return [{**shared, **dict.fromkeys(("RANK", "LOCAL_RANK", ranks.VARIABLE), str(rank))} for rank in range(count)]


def serve(descriptor: str, file: str) -> None:
    connection = Connection(int(descriptor))
    roles: Roles | None = None
    # As on a node, `__main__` is a module, so that no library takes the user's file for it.
    sys.modules["__main__"].__spec__ = __spec__
    guard = RelaunchGuard(file, ranks.REMEDY)
    while True:
        guard.end_call()
        try:
            payload = connection.recv()
        except EOFError:
            return roles.close() if roles else None
        try:
            if "spec" in payload:
                # As for `training start`, which runs `python3 -m`.
                sys.path.insert(0, os.getcwd())
                return connection.send(source.read_request(Path(file), is_bundled=False)["spec"])
            roles = roles or Roles(source.read(Path(file)))
            connection.send(roles.model(payload["load"]) is not None if "load" in payload else roles.run(payload))
        except (Exception, SystemExit) as error:
            report(error)
            connection.send(None)
