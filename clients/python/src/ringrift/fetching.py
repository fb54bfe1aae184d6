"""Fetches stored results in parallel, ahead of their reader."""

from __future__ import annotations

import collections
import functools
import itertools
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
        path = f"/data/{blobs.checked(self.digest)}/content?offset={self.offset}&length={self.length}"
        if len(content := agents.get_bytes(path, is_slow=True)) != self.length:
            raise RingRiftError("TRANSFER_FAILED", f"got {len(content)} of {self.length} bytes from {self.digest}")
        return content


def address_of(result: TaskResult) -> Address | None:
    fields = result["result"]
    if not isinstance(fields, dict) or BYTES_FIELD not in fields:
        return None
    digest, offset, length = fields[BYTES_FIELD].rsplit(":", 2)
    return Address(digest, int(offset), int(length))


def with_pickles(agents: Agents, results: Iterable[TaskResult]) -> Iterator[tuple[TaskResult, Future[bytes] | None]]:
    """Each result in order, with its pickle if that is in a blob."""
    unread = [(result, address_of(result)) for result in results]
    unasked = collections.deque(address for _, address in unread if address)
    ahead: dict[Address, collections.deque[Future[bytes]]] = collections.defaultdict(collections.deque)
    requests: list[Future[None]] = []
    room = AHEAD_BYTES_MAX
    for result, address in unread:
        requests = [request for request in requests if not request.done()]
        while unasked and ((address and not ahead[address]) or len(requests) < CONNECTIONS_KEPT):
            group = neighbors(unasked)
            size = sum(member.length for member in group)
            if size > room and (not address or ahead[address]):
                break
            room -= size
            parts = [(member, Future[bytes]()) for member in group]
            for member, future in parts:
                unasked.remove(member)
                ahead[member].append(future)
            requests.append(in_background(functools.partial(read_together, agents, parts)))
        yield result, ahead[address].popleft() if address else None
        room += address.length if address else 0


def neighbors(unasked: collections.deque[Address]) -> list[Address]:
    """The first address, and those of its blob that are due soon. An agent checks whole blocks for each request."""
    ends = itertools.accumulate(address.length for address in unasked)
    soon = (address for address, end in zip(unasked, ends) if end <= AHEAD_BYTES_MAX)
    return [address for address in soon if address.digest == unasked[0].digest] or [unasked[0]]


def read_together(agents: Agents, parts: list[tuple[Address, Future[bytes]]]) -> None:
    start, end = min(it.offset for it, _ in parts), max(it.offset + it.length for it, _ in parts)
    try:
        content = Address(parts[0][0].digest, start, end - start).read(agents)
    except Exception as error:
        for _, future in parts:
            future.set_exception(error)
        return
    for address, future in parts:
        future.set_result(content[address.offset - start : address.offset - start + address.length])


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
