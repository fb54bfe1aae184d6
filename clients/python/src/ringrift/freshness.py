"""Replaces a worker before another run if its code has changed on the disk."""

from __future__ import annotations

import os
import sys
import tempfile
import time
from typing import IO

PENDING_VARIABLE = "PENDING_OF_RINGRIFT"
"""Names the descriptor with the task that the replaced process has read."""
LIBRARIES = ("/site-packages", "/dist-packages")
GENERATED = ("/tmp", "cache/", "/torchinductor")
"""Libraries write modules into such directories while they run."""


class Freshness:
    """Watches the files of imported modules, and of installed packages only their directory."""

    def __init__(self) -> None:
        self._argv, self._env, self._cwd = [sys.executable, *sys.argv], dict(os.environ), os.getcwd()
        self._started_ns, self._path = time.time_ns(), sys.path.copy()
        self._stamps = {entry: stamp_of(entry) for entry in sys.path if entry.endswith(LIBRARIES)}
        self._installed = (os.path.dirname(os.__file__) + os.sep, *self._stamps)
        self._module_count = 0
        self._is_spoilt = False

    def note_imports(self) -> None:
        if self._module_count == len(sys.modules):
            return
        self._module_count = len(sys.modules)
        for name, file in module_files():
            if file not in self._stamps and not file.startswith(self._installed):
                self._stamps[file] = stamp_of(file)
                # It may have been edited during the call that imported it.
                homes = tuple(os.path.join(entry, name.partition(".")[0]) for entry in self._path)
                is_generated = not file.startswith(homes) and any(word in file for word in GENERATED)
                self._is_spoilt |= not is_generated and self._stamps[file][0] > self._started_ns

    def restart_if_stale(self, line: str, tasks: IO[str], replies: IO[bytes]) -> None:
        """The agent sends one task at a time, so no input but `line` is lost."""
        if not self._is_spoilt and all(stamp_of(file) == stamp for file, stamp in self._stamps.items()):
            return
        with open(anonymous_file(), "w", encoding="utf-8") as pending:
            os.set_inheritable(pending.fileno(), True)
            pending.write(line)
            pending.seek(0)
            os.dup2(tasks.fileno(), 0)
            os.dup2(replies.fileno(), 1)
            os.chdir(self._cwd)
            os.execve(sys.executable, self._argv, {**self._env, PENDING_VARIABLE: str(pending.fileno())})


def anonymous_file() -> int:
    """The descriptor of a new file without a name. Pythons that are built for an old glibc lack `memfd_create`."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create("ringrift")
    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())


def pending_lines() -> list[str]:
    if PENDING_VARIABLE not in os.environ:
        return []
    with open(int(os.environ.pop(PENDING_VARIABLE)), encoding="utf-8") as pending:
        return [pending.read()]


def stamp_of(file: str) -> tuple[int, ...]:
    try:
        status = os.stat(file)
    except OSError:
        return (0,)
    return status.st_ctime_ns, status.st_size, status.st_ino


def module_files(start: str = "") -> list[tuple[str, str]]:
    """The name and the file of each module that this program has imported from a path with this start."""
    found = []
    for name, module in sys.modules.copy().items():
        # An attribute lookup would load a lazy module.
        file = object.__getattribute__(module, "__dict__").get("__file__") if isinstance(module, type(sys)) else None
        if isinstance(file, str) and file.startswith(start):
            found.append((name, file))
    return sorted(found)
