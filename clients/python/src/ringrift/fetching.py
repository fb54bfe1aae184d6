"""Fetches stored results in parallel, ahead of their reader."""

from __future__ import annotations

import collections
import functools
import io
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import Future
from typing import Callable, NamedTuple, TypeVar

from . import blobs
from .agents import CONNECTIONS_KEPT, Agents
from .problem import RingRiftError
from .wire import TaskResult

Value = TypeVar("Value")

BYTES_FIELD = "ringrift-bytes"
AHEAD_BYTES_MAX = 64 << 20
"""Bounds the memory of results that are not read yet. A larger result is fetched alone."""


class Address(NamedTuple):
    """The place of a pickle in a blob of many."""

    digest: str
    offset: int
    length: int

    def read(self, agents: Agents) -> bytes:
        file = io.BytesIO()
        agents.download(f"/data/{blobs.checked(self.digest)}/content?offset={self.offset}&length={self.length}", file)
        if file.tell() != self.length:
            raise RingRiftError("TRANSFER_FAILED", f"got {file.tell()} of {self.length} bytes from {self.digest}")
        return file.getvalue()


def address_of(result: TaskResult) -> Address | None:
    fields = result["result"]
    if not isinstance(fields, dict) or BYTES_FIELD not in fields:
        return None
    digest, offset, length = fields[BYTES_FIELD].rsplit(":", 2)
    return Address(digest, int(offset), int(length))


def with_pickles(agents: Agents, results: Iterable[TaskResult]) -> Iterator[tuple[TaskResult, Future[bytes] | None]]:
    """Each result in order, with its pickle if that is in a blob."""
    ahead: collections.deque[tuple[TaskResult, Future[bytes] | None]] = collections.deque()
    lengths: collections.deque[int] = collections.deque()
    for result in results:
        address = address_of(result)
        if not address and not ahead:
            yield result, None
            continue
        lengths.append(address.length if address else 0)
        while ahead and (len(lengths) > CONNECTIONS_KEPT or sum(lengths) > AHEAD_BYTES_MAX):
            lengths.popleft()
            yield ahead.popleft()
        ahead.append((result, in_background(functools.partial(address.read, agents)) if address else None))
    while ahead:
        yield ahead.popleft()


def in_background(work: Callable[[], Value]) -> Future[Value]:
    """Unlike a thread pool, this still works after the main thread has ended."""
    future: Future[Value] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    try:
        threading.Thread(target=run, name="ringrift-request", daemon=True).start()
    except RuntimeError:
        run()
    return future
