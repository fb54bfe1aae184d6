"""Pickles the calls of an executor at `submit`, together with the script's functions as they are then."""

from __future__ import annotations

import dis
import functools
import hashlib
import sys
import types
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from .items import SHARED_BYTES_MIN, Hashed, Pickled
from .pickling import DEFINITION_TYPES, Definitions, Pickler
from .runner import apply
from .values import checked_size

WATCHED_BYTES_MAX = 16 * 1024
"""A smaller global is compared at each `submit`. Of a larger one, only a new assignment is noticed."""
EVERYWHERE = {"builtins", "cloudpickle", "ringrift", *getattr(sys, "stdlib_module_names", ())}


class Global(NamedTuple):
    namespace: dict[str, Any]
    name: str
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
        self._globals: dict[tuple[int, str], Global] = {}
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
        """Whether the globals of its functions still have the values that were pickled."""
        for namespace, name, value, content in self._globals.values():
            now = namespace.get(name)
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
        for name in global_names(definition.__code__) if type(definition) is types.FunctionType else ():
            namespace = definition.__globals__
            if name in namespace and (key := (id(namespace), name)) not in self._globals:
                self._globals[key] = Global(namespace, name, namespace[name], self._content_of(namespace[name]))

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


@functools.lru_cache(maxsize=4096)
def global_names(code: types.CodeType) -> frozenset[str]:
    def walk(inner: types.CodeType) -> Iterator[str]:
        yield from (step.argval for step in dis.get_instructions(inner) if step.opname == "LOAD_GLOBAL")
        for constant in inner.co_consts:
            yield from walk(constant) if isinstance(constant, types.CodeType) else ()

    return frozenset(walk(code))
