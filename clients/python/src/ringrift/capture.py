"""Pickles the calls of an executor at `submit`, together with the script's functions as they are then."""

from __future__ import annotations

import functools
import hashlib
import sys
import types
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from . import closures
from .deferred import global_names
from .items import SHARED_BYTES_MIN, Hashed, Pickled
from .pickling import DEFINITION_TYPES, Definitions, Pickler
from .runner import apply
from .values import checked_size

WATCHED_BYTES_MAX = 16 * 1024
"""A smaller value is compared at each `submit`. Of a larger one, only a new assignment is noticed."""
EVERYWHERE = {"builtins", "cloudpickle", "ringrift", *getattr(sys, "stdlib_module_names", ())}


class Watched(NamedTuple):
    read: Callable[[], Any]
    value: Any
    content: bytes | None


class Code:
    """The definitions that some calls share. Such calls can be one run."""

    def __init__(self) -> None:
        self.definitions = Definitions()
        self._pickler = self.definitions.function_pickler(Copying, (apply, None, {}))
        self.function = self._pickler.written.copy()
        """As from `Definitions.dump_function`, for all calls so far."""
        self._count = 0
        self._watched: dict[tuple[int, Any], Watched] = {}
        self._large: dict[bytes, Hashed] = {}

    def capture(self, call: Any) -> tuple[Pickled, frozenset[str]]:
        """A call, and the packages that it needs. After an error, this object must get no further one."""
        pickler = self.definitions.item_pickler(Pickler)
        checked_size("the call", chunks := pickler.chunks(call))
        if self._count < len(known := self.definitions.known):
            self.function = self.definitions.extend(self._pickler).copy()
            for definition in known[self._count :]:
                self._watch(definition)
            self._count = len(known)
        packages = frozenset(name.partition(".")[0] for name in pickler.modules) - EVERYWHERE
        return Pickled([self._copy(chunk) for chunk in chunks]), packages

    def is_current(self) -> bool:
        """Whether its functions and classes still see the values that were pickled."""
        for read, value, content in self._watched.values():
            now = read()
            if (now is not value) if content is None else (self._content_of(now) != content):
                return False
        return True

    def _copy(self, chunk: Any) -> bytes:
        """A thousand waiting calls may have the same array."""
        if len(chunk) < SHARED_BYTES_MIN:
            return bytes(chunk)
        if (digest := hashlib.sha256(chunk).digest()) not in self._large:
            self._large[digest] = Hashed(chunk)
            self._large[digest].digest = digest
        return self._large[digest]

    def _watch(self, definition: Any) -> None:
        for owner, name, read in variables_of(definition):
            if (key := (id(owner), name)) not in self._watched:
                self._watched[key] = Watched(read, read(), self._content_of(read()))

    def _content_of(self, value: Any) -> bytes | None:
        if isinstance(value, (*DEFINITION_TYPES, types.ModuleType)):
            return None
        try:
            return b"".join(self.definitions.result_pickler(Bounded).chunks(value))
        except Exception:
            return None


class Copying(Pickler):
    """Its output does not change with the arrays that it has pickled."""

    @staticmethod
    def writer(written: list[Any]) -> Callable[[Any], None]:
        return lambda chunk: written.append(chunk if type(chunk) is bytes else memoryview(chunk).tobytes("A"))


class Bounded(Pickler):
    """Gives up at its first large chunk."""

    @staticmethod
    def writer(written: list[Any]) -> Callable[[Any], None]:
        def write(chunk: Any) -> None:
            if memoryview(chunk).nbytes > WATCHED_BYTES_MAX:
                raise OverflowError
            written.append(chunk)

        return write


def variables_of(definition: Any) -> Iterator[tuple[Any, Any, Callable[[], Any]]]:
    """The owner, the name and a reader of each value that is pickled with a function or a class."""
    if isinstance(definition, type):
        yield definition, None, functools.partial(attributes_of, definition)
        for name in attributes_of(definition):
            yield definition, name, functools.partial(vars(definition).get, name)
    elif type(definition) is types.FunctionType:
        namespace = definition.__globals__
        for name in global_names(definition.__code__) & namespace.keys():
            yield namespace, name, functools.partial(namespace.get, name)
        for name in ("__defaults__", "__kwdefaults__"):
            if getattr(definition, name):
                yield definition, name, functools.partial(getattr, definition, name)
        for at in closures.values_of(definition)[0]:
            yield definition, at, functools.partial(lambda at: closures.values_of(definition)[0].get(at), at)


def attributes_of(definition: type) -> list[str]:
    return [name for name in vars(definition) if not name.startswith("__")]
