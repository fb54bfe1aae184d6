"""Describes the calls of a function as a Job, and uploads what does not fit into it."""

from __future__ import annotations

import base64
import functools
import hashlib
import json
import os
import site
import sys
import tempfile
import zlib
from collections.abc import Hashable, Iterable, Mapping
from pathlib import Path
from typing import Any, Callable

from . import blobs, bundle, surroundings
from .attachment import Fingerprint
from .blobs import REFERENCE, Uploads
from .capture import Code
from .isolation import isolated
from .items import Packs, rows_of_calls
from .masking import SECRET
from .pickling import Definitions
from .problem import invalid
from .progress import LOG
from .protocol import SETTINGS_VARIABLE, VERSION
from .snapshots import Snapshot
from .spec import bounded, failures_of, queue_of
from .values import BYTES_VARIABLE, RETRY_VARIABLE, REUSE_VARIABLE, VARIABLE, checked_size

INLINE_FUNCTION_BYTES_MAX = 8 * 1024
"""A node gets such a function with each claim of tasks."""
OLD_FUNCTION_BYTES_MAX = 48 * 1024
"""The limit of a cluster that takes no large values."""


class Shipment:
    """The arguments of `Client.submit` for one `map`. `bundles` remembers earlier uploads.

    An executor has pickled its items already, and gives their `code`.
    """

    def __init__(self, uploads: Uploads, bundles: dict[Hashable, str], code: Code | None = None) -> None:
        self.definitions = code.definitions if code else Definitions()
        self.fingerprint: str | None = None
        self._code = code
        self._uploads, self._agents = uploads, uploads.agents
        self._bundles = bundles
        self._has_blobs = self._agents.takes_large_values()

    def job(
        self, function: Callable[..., Any], items: Iterable[Any], fixed: dict[str, Any], options: dict[str, Any]
    ) -> dict[str, Any]:
        """Uploads the items first: they take longest, and the other blobs would expire meanwhile."""
        items = bounded("items", items)
        numbers = items if isinstance(items, range) else None
        packs = Packs(self._uploads) if self._has_blobs else None
        fingerprint = Fingerprint() if options.get("run_id") and not self._code else None
        items = fingerprint.passing(items) if fingerprint else items
        rows = [] if numbers else rows_of_calls(items, self.definitions, packs)
        pickled = self._function(self._code.function if self._code else self._dump(function, numbers, fixed))
        name = "apply" if options.get("reuse") else getattr(function, "__name__", "function")
        command = [*self._runner(options), name]
        job = {**options, **self._directory(options), "command": command, "env": environment_of(options)}
        settings = settings_of(options)
        surroundings.warn_of_differences(self.definitions.known, job["env"])
        if job.pop("own_process", False):
            settings.update(own_process=True, sigterm=options.get("sigterm"))
        reuse = job.pop("reuse", False)
        if self._has_blobs:
            job["env"][BYTES_VARIABLE] = "wanted"
        if self._has_blobs and reuse:
            # Nodes compare the code, the secrets and the resources themselves.
            shared = repr((reuse, settings, sorted(job["env"].items()))).encode()
            job["env"][REUSE_VARIABLE] = hashlib.blake2b(shared, digest_size=12).hexdigest()
        if fingerprint:
            context = job, settings, root_of(options), queue_of(options.get("queue"))
            self.fingerprint = settings["fingerprint"] = fingerprint.end((function, numbers, fixed, context))
        # A warm worker takes these anew with each run, so they count neither for its reuse nor for the fingerprint.
        settings.update(surroundings.settings_for(self.definitions.known))
        env = {VARIABLE: pickled, SETTINGS_VARIABLE: json.dumps(settings), **(packs.env if packs else {}), **job["env"]}
        return {**job, "count": len(numbers or rows), "each": rows or None, "env": env, "persistent": True}

    def _dump(self, function: Callable[..., Any], numbers: range | None, fixed: dict[str, Any]) -> list[Any]:
        # Without blobs, nodes use their installed runner, which may be an older one.
        if self._has_blobs:
            function, fixed = isolated(function, fixed, self.definitions)
        return self.definitions.dump_function((function, numbers, fixed))

    def _function(self, chunks: list[Any]) -> str:
        if checked_size("function", chunks) > INLINE_FUNCTION_BYTES_MAX and self._has_blobs:
            # A loop of single calls has the same globals again and again.
            content = b"".join(chunks)
            key, store = hashlib.sha256(content).digest(), functools.partial(self._uploads.put, [content])
            return REFERENCE + blobs.store_once(self._agents, self._bundles, key, store)
        text = sealed(chunks)
        if len(text) > OLD_FUNCTION_BYTES_MAX:
            limit = f"at most {OLD_FUNCTION_BYTES_MAX} are allowed until all agents are upgraded"
            raise invalid("function", f"takes {len(text)} bytes with what it uses, and {limit}")
        return text

    def _runner(self, options: Mapping[str, Any]) -> list[str]:
        if not self._has_blobs:
            return [sys.executable, "-m", "ringrift.runner"]
        script, root = script_directory(), root_of(options)
        modules = () if root and script.resolve().is_relative_to(root) else tuple(bundle.modules_in(script))
        digest = blobs.store_once(
            self._agents, self._bundles, modules, lambda: self._uploads.put([bundle.build(modules)])
        )
        is_anywhere = options.get("upload") is not None or options.get("scratch")
        return ["python3" if is_anywhere else sys.executable, REFERENCE + digest]

    def _directory(self, options: Mapping[str, Any]) -> dict[str, Any]:
        agents, upload = self._agents, options.get("upload")
        # The cluster forgets a snapshot that no run has used for ten minutes.
        if isinstance(upload, Snapshot) and blobs.is_stored(agents, upload.digest):
            return {"upload": upload.digest}
        if upload is not None:
            digest = blobs.snapshot(agents, upload, options.get("setup"), options.get("env") or ())
            if isinstance(upload, Snapshot) and digest != upload.digest:
                LOG.warning("the upload of %s has expired, so waiting calls run its present files", upload.directory)
            return {"upload": digest}
        if not options.get("scratch"):
            return {}
        if options.get("output"):
            with tempfile.TemporaryDirectory() as empty:
                return {"scratch": False, "upload": blobs.snapshot(agents, empty)}
        # A long-lived program has one directory, so the runner makes those of its calls.
        return {"scratch": False, "cwd": "/"}


def sealed(chunks: list[Any]) -> str:
    """A pickled function as the value of an environment variable."""
    return f"{VERSION}:{base64.b64encode(zlib.compress(b''.join(chunks))).decode()}"


def environment_of(options: Mapping[str, Any]) -> dict[str, str | None]:
    env: dict[str, str | None] = {}
    if options.get("scratch") and not options.get("output"):
        # The caller's virtual environment would hide the Python of other nodes.
        env = dict.fromkeys(("PATH", "VIRTUAL_ENV", "CONDA_PREFIX"))
    if options.get("retry_on"):
        env[RETRY_VARIABLE] = ",".join(failures_of(options["retry_on"]))
    if options.get("upload") is not None:
        env["UV_PYTHON"] = VERSION
    elif os.environ.get("PYTHONPATH"):
        env["PYTHONPATH"] = os.environ["PYTHONPATH"]
    return {**env, **(options.get("env") or {})}


def settings_of(options: Mapping[str, Any]) -> dict[str, Any]:
    """Settings for the launcher and the runner."""
    installed = [sys.prefix, sys.base_prefix, site.getuserbase()]
    libraries = tuple(os.path.join(prefix, name, "") for prefix in installed for name in ("lib", sys.platlibdir))
    libraries += tuple(site.getsitepackages())
    path = [Path(entry).resolve() for entry in sys.path if not str(entry).startswith(libraries)]
    root = root_of(options)
    if options.get("upload") is not None:
        path = [entry.relative_to(root) for entry in path if root and entry.is_relative_to(root)]
    return {
        "version": VERSION,
        # A setup may install packages for the node's own Python.
        "executable": None if options.get("setup") else sys.executable,
        "path": [*map(str, path), *(["."] if root else [])],
        "scratch": bool(options.get("scratch") and not options.get("output")),
        "secrets": sorted(name for name, value in (options.get("env") or {}).items() if str(value).startswith(SECRET)),
    }


def root_of(options: Mapping[str, Any]) -> Path | None:
    """The local directory whose files the tasks see."""
    return None if options.get("scratch") else Path(options.get("upload") or options.get("cwd") or ".").resolve()


def script_directory() -> Path:
    """The directory that Python put on the module path for this program."""
    main = sys.modules["__main__"]
    file = None if getattr(main, "__spec__", None) else getattr(main, "__file__", None)
    return Path(file).resolve().parent if file else Path.cwd()
