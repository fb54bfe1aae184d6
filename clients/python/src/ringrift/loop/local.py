"""The process in which a trial calls a Training's functions. It has the terminal, so `breakpoint()` works."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Mapping
from multiprocessing.connection import Connection, Pipe
from pathlib import Path
from typing import Any

from ..problem import invalid
from . import source
from .roles import Roles
from .serving import report

START = "import sys; sys.path[0] = sys.argv[1]; from ringrift.loop.local import serve; serve(*sys.argv[2:])"
EXIT_SECONDS_MAX = 10
"""A library may have left a thread behind."""


class Reported(Exception):
    """The process has printed its error."""


class LocalWorker:
    """Keeps one process at a time, since two might not fit onto the GPU."""

    def __init__(self) -> None:
        self._key: object = None
        self._running: tuple[subprocess.Popen[bytes], Connection] | None = None

    def call(self, file: Path, cwd: Path, env: Mapping[str, str], payload: Mapping[str, Any]) -> Any:
        if self._running is None or self._key != (file, cwd, env):
            self.close()
            own, other = Pipe()
            command = [sys.executable, "-uc", START, str(Path(__file__).parents[2]), str(other.fileno()), str(file)]
            with other:
                process = subprocess.Popen(command, cwd=cwd, env={**os.environ, **env}, pass_fds=[other.fileno()])
            self._key, self._running = (file, cwd, env), (process, own)
        process, connection = self._running
        try:
            connection.send(payload)
            result = connection.recv()
        except (EOFError, OSError):
            raise invalid("file", f"has ended Python with the status {process.wait()}") from None
        if result is None:
            raise Reported
        return result

    def close(self) -> None:
        if self._running:
            (process, connection), self._running = self._running, None
            connection.close()
            try:
                process.wait(EXIT_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                process.kill()


def serve(descriptor: str, file: str) -> None:
    connection = Connection(int(descriptor))
    roles: Roles | None = None
    while True:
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
