"""Uploads the code of a Training, and starts it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from .. import blobs, bundle
from ..agents import Agents, encode
from ..blobs import AnyPath
from ..problem import invalid
from ..progress import warn_once
from .definition import Training
from .request import BUNDLE, UPLOAD_VARIABLE, request_of
from .source import IS_IMPORTING


def uploaded(
    agents: Agents, loop: Training | AnyPath | Mapping[str, Any], upload: AnyPath | None = None
) -> dict[str, Any]:
    """The body of `POST /trainings`, with digests for its directory and for this package."""
    if IS_IMPORTING.get():
        raise invalid("loop", 'would be sent again by each node that imports it; use `if __name__ == "__main__":`')
    if isinstance(loop, Mapping):
        if not {"training_id", "spec"} <= loop.keys():
            raise invalid("loop", "must have the keys training_id and spec")
        text = encode(loop)
    else:
        root = None if upload is None else Path(upload).absolute()
        text = encode(request_of(loop, True, root)) if isinstance(loop, Training) else request_in(loop, root)
        digest = blobs.Uploads(agents).put([bundle.build_for_training()])
        text = text.replace(encode(BUNDLE), encode(blobs.REFERENCE + digest))
    request: dict[str, Any] = json.loads(text)
    if directory := upload or request["spec"].get("upload"):
        spec = request["spec"]
        programs = [spec.get(role) or {} for role in ("play", "prepare", "train")]
        words = [word for program in programs for word in (*program.get("argv", ()), *program.get("env", ()))]
        spec["upload"] = blobs.snapshot(agents, directory, spec.get("setup"), words)
    return request


def root_of(spec: Mapping[str, Any], loop: Training | AnyPath) -> Path | None:
    """The directory to upload with a new version of a spec's file, if that lies in a subdirectory of it."""
    file = loop.file if isinstance(loop, Training) else Path(loop).absolute()
    inner = next((Path(word).parts for word in spec["play"]["argv"] if word.endswith(".py")), ())
    return file.parents[len(inner) - 1] if file and len(inner) > 1 and file.parts[-len(inner) :] == inner else None


def request_in(file: AnyPath, upload: Path | None) -> bytes:
    """Another process imports the file, since this one would keep the first version of its modules."""
    with tempfile.NamedTemporaryFile() as application:
        Path(application.name).write_bytes(bundle.build_for_training())
        command = [sys.executable, application.name, "spec", os.path.abspath(file), "--bundle", os.devnull]
        env = {**os.environ, UPLOAD_VARIABLE: str(upload or "")}
        ended = subprocess.run(command, env=env, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if ended.returncode != 0:
        raise invalid("loop", f"{file} cannot be read:\n{ended.stderr.decode(errors='replace').strip()}")
    return ended.stdout


def start(
    agents: Agents, request: dict[str, Any], model: AnyPath | None, state: AnyPath | None, games: Iterable[AnyPath]
) -> Any:
    """Returns the Training's summary."""
    if model is None and not request["spec"].get("initial", {}).keys() & {"program", "model", "fork"}:
        raise invalid("model", "must be given, or a function with @loop.init must write the first one")
    shards = "".join(f"{os.fspath(shard)}\n" for shard in games)
    flags = [f"--{name}={os.fspath(path)}" for name, path in (("model", model), ("state", state)) if path is not None]
    if not flags and not shards:
        started = agents.post("/trainings", request)
        if not request["spec"].get("archive") and not started["settled"]:
            warn_once("a Training deletes old games and most old models; Training(archive=True) keeps them")
        return started
    # The command line stores directories, and keeps thousands of shards alive until the Training refers to them.
    with tempfile.TemporaryDirectory(prefix="ringrift-") as directory:
        file, listing = Path(directory, "training.json"), Path(directory, "games")
        file.write_bytes(encode(request))
        if shards:
            listing.write_text(shards, encoding="utf-8")
            flags.append(f"--games-from={listing}")
        return json.loads(blobs.run_cli(agents, "training", "start", "--json", str(file), *flags, RINGRIFT_QUEUE=""))
