"""Stores and fetches blobs. Directories go through the `ringrift` command, which has their format and ignore rules."""

from __future__ import annotations

import io
import json
import os
import re
import shutil
import subprocess
import sysconfig
import tempfile
import time
from collections.abc import Hashable, Iterable
from pathlib import Path
from typing import Any, Callable, Union
from urllib.parse import urlencode

from .agents import Agents
from .problem import RingRiftError, invalid
from .progress import warn_once

AnyPath = Union[str, "os.PathLike[str]"]

REFERENCE = "ringrift-data:"
DIGEST = re.compile(f"(?:{REFERENCE})?(blake3:[0-9a-f]{{64}})")
TREE_MAGIC = b"\x89ringrift tree "
RENEWAL_SECONDS = 60
"""A blob that no run names yet is kept for ten minutes after its last use."""
RENEWED_AT_ONCE_MAX = 1_000
CONFIRMED_SECONDS = 1.0
"""Calls that follow each other so quickly ask only once whether the cluster has their code."""
WORDS_MAX = 256
WORD_CHARACTERS_MAX = 64
"""The words of a run must fit into a variable. Only options and names matter, which are short."""


class Uploads:
    """The blobs of a run that is not submitted yet. They are kept alive while further ones are stored."""

    def __init__(self, agents: Agents) -> None:
        self.agents = agents
        self._digests: list[str] = []
        self._renewed = time.monotonic()

    def put(self, chunks: Iterable[Any]) -> str:
        """Stores the buffers as one blob, and returns its digest."""
        digest: str = self.agents.upload("/data", io.BytesIO(b"".join(chunks)))["digest"]
        self._digests.append(digest)
        if time.monotonic() - self._renewed > RENEWAL_SECONDS:
            self._renewed = time.monotonic()
            for at in range(0, len(self._digests), RENEWED_AT_ONCE_MAX):
                missing(self.agents, self._digests[at : at + RENEWED_AT_ONCE_MAX])
        return digest


def missing(agents: Agents, digests: list[str]) -> list[str]:
    """The blobs that the cluster lacks. It renews the others."""
    lacking: list[str] = agents.post("/data/missing", {"blobs": digests})["blobs"]
    return lacking


def is_stored(agents: Agents, digest: str) -> bool:
    now = time.monotonic()
    if digest not in agents.confirmed or now - agents.confirmed[digest] > CONFIRMED_SECONDS:
        if missing(agents, [digest]):
            return False
        agents.confirmed[digest] = now
    return True


def store_once(agents: Agents, known: dict[Hashable, str], key: Hashable, store: Callable[[], str]) -> str:
    """Calls `store`, unless the cluster still has the blob of an earlier call with this key."""
    if key not in known or not is_stored(agents, known[key]):
        known[key] = store()
    return known[key]


def snapshot(agents: Agents, upload: AnyPath, setup: str | None = None, words: Iterable[str] = ()) -> str:
    """The digest for the option `upload`, which is a directory or a digest already.

    `words` are those of the run's commands and the names of its variables. They decide which warnings apply.
    """
    if digest := DIGEST.fullmatch(os.fspath(upload)):
        return digest[1]
    if not os.path.isdir(upload):
        raise invalid("upload", f"must be a directory or a digest, but is {os.fspath(upload)!r}")
    # An older command would refuse a flag.
    variables = {"RINGRIFT_HAS_SETUP": "true"} if setup else {}
    brief = [word for word in words if len(word) <= WORD_CHARACTERS_MAX][:WORDS_MAX]
    variables["RINGRIFT_UPLOAD_PURPOSE"] = json.dumps({"setup": setup, "words": brief})
    return run_cli(agents, "data", "put", "--snapshot", os.path.abspath(upload), **variables)


def put(agents: Agents, source: AnyPath | bytes, name: str | None) -> str:
    """Stores bytes, a file or a directory under a name."""
    if isinstance(source, (str, os.PathLike)):
        name = name or Path(source).resolve().name
        if os.path.isdir(source):
            return run_cli(agents, "data", "put", f"--name={name}", os.path.abspath(source))
    with open(source, "rb") if isinstance(source, (str, os.PathLike)) else io.BytesIO(source) as file:
        return str(agents.upload(f"/data?{urlencode({'name': name or 'bytes'})}", file)["digest"])


def read(agents: Agents, digest: str) -> bytes:
    """The content of a file."""
    file = io.BytesIO()
    agents.download(f"/data/{checked(digest)}/content", file)
    if (content := file.getvalue()).startswith(TREE_MAGIC):
        raise invalid("digest", f"{digest} is a directory; fetch it with `download`")
    return content


def download(agents: Agents, digest: str, path: AnyPath) -> Path:
    """Writes a file or a directory, which appears only when it is complete."""
    target = Path(path).absolute()
    if os.path.lexists(target):
        raise invalid("path", f"must not exist yet, but {target} does")
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".ringrift-") as directory:
        with open(Path(directory, "blob"), "w+b") as file:
            agents.download(f"/data/{checked(digest)}/content", file)
            file.seek(0)
            is_tree = file.read(len(TREE_MAGIC)) == TREE_MAGIC
        if is_tree:
            run_cli(agents, "data", "get", checked(digest), str(target))
        else:
            os.rename(file.name, target)
    return target


def checked(digest: str) -> str:
    if match := DIGEST.fullmatch(digest):
        return match[1]
    raise invalid("digest", f"must be blake3: and 64 hexadecimal digits, not {digest!r}")


def run_cli(agents: Agents, *arguments: str, **variables: str) -> str:
    """Runs `ringrift` against the same cluster, logs its notes, and returns its output."""
    program = shutil.which("ringrift", path=sysconfig.get_path("scripts")) or shutil.which("ringrift")
    if program is None:
        text = "transferring a directory needs the `ringrift` command; install the package with the programs"
        raise RingRiftError("TRANSFER_FAILED", f"{text}, or put the command on PATH")
    command = [program, *arguments]
    with agents.environment() as environment:
        env = {**environment, **variables}
        ended = subprocess.run(command, env=env, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if ended.returncode != 0:
        raise RingRiftError("TRANSFER_FAILED", ended.stderr.decode(errors="replace").strip())
    for note in ended.stderr.decode(errors="replace").splitlines():
        warn_once(note)
    return ended.stdout.decode(errors="replace").strip()
