"""Keeps the upload of an open executor as new as the modules that this program has imported."""

from __future__ import annotations

import contextlib
import os
import sys
import threading
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from . import blobs
from .agents import Agents
from .freshness import module_files, stamp_of
from .problem import RingRiftError

CLOCK_SLACK_NS = 2_000_000_000
"""File systems round their times by up to two seconds."""


@dataclass(frozen=True)
class Snapshot:
    """A directory at one moment, as a value of the option `upload`."""

    directory: str
    digest: str

    def __fspath__(self) -> str:
        return self.directory


class Snapshots:
    """The uploads of one executor. It watches only the files of imported modules, so a check is cheap."""

    def __init__(self, agents: Agents) -> None:
        self._agents = agents
        self._lock = threading.Lock()
        self._projects: dict[str, Project] = {}
        self._renewed = time.monotonic()

    def pin(self, options: Mapping[str, Any]) -> dict[str, Snapshot]:
        """The option that makes a call run the code as it is now."""
        upload = options.get("upload")
        if upload is None or blobs.DIGEST.fullmatch(path := os.fspath(upload)):
            return {}
        with self._lock:
            if path not in self._projects:
                self._projects[path] = Project(os.path.realpath(path) if path else path)
            return {"upload": self._projects[path].current(self._agents, options)}

    def renew(self, waiting: Iterable[Mapping[str, Any]]) -> None:
        """Keeps its own snapshots and those in these options from expiring, and forgets those that have."""
        if time.monotonic() - self._renewed < blobs.RENEWAL_SECONDS:
            return
        with self._lock, contextlib.suppress(RingRiftError):
            self._renewed, projects = time.monotonic(), self._projects.items()
            uploads = [*(options.get("upload") for options in waiting), *(project.snapshot for _, project in projects)]
            digests = {upload.digest for upload in uploads if isinstance(upload, Snapshot)}
            gone = blobs.missing(self._agents, sorted(digests)) if digests else []
            self._projects = {path: it for path, it in projects if it.snapshot and it.snapshot.digest not in gone}


class Project:
    def __init__(self, root: str) -> None:
        self._root = root
        self.snapshot: Snapshot | None = None
        self._taken_ns = self._module_count = 0
        self._seen: set[str] = set()
        self._stamps: dict[str, tuple[int, ...]] = {}

    def current(self, agents: Agents, options: Mapping[str, Any]) -> Snapshot:
        has_new_module = self._watch_new_modules()
        stamps = {file: stamp_of(file) for file in self._stamps}
        if self.snapshot is None or has_new_module or stamps != self._stamps:
            # After a failed upload, the next call must try again.
            self.snapshot, self._stamps, self._taken_ns = None, stamps, time.time_ns()
            digest = blobs.snapshot(agents, self._root, options.get("setup"), options.get("env") or ())
            self.snapshot = Snapshot(self._root, digest)
        return self.snapshot

    def _watch_new_modules(self) -> bool:
        """Returns whether one of them may have been written since the snapshot."""
        if self._module_count == len(sys.modules):
            return False
        self._module_count = len(sys.modules)
        files = {file for _, file in module_files()} - self._seen
        self._seen |= files
        own = (file for file in files if "/site-packages/" not in file)
        new = {file: stamp_of(file) for file in own if os.path.realpath(file).startswith(self._root + os.sep)}
        self._stamps.update(new)
        return any(stamp[0] > self._taken_ns - CLOCK_SLACK_NS for stamp in new.values())
