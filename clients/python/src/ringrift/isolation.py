"""Gives each call of a `map` its own copy of the function's closure and of the fixed arguments."""

from __future__ import annotations

import functools
import io
import mmap
import os
import pickle
import types
import weakref
from typing import Any, Callable, TypeVar, cast

from . import closures
from .freshness import anonymous_file
from .pickling import CACHED_FUNCTION, NUMBER_TYPES, Definitions, Pickler, Shared, Unpickler

Value = TypeVar("Value")

IMMUTABLE_TYPES = NUMBER_TYPES | {str, bytes, complex, range}
LARGE_BYTES_MIN = 256 * 1024
"""From this size on, mapping a buffer is cheaper than copying it."""
ALIGNMENT = 64
"""Vector instructions need it."""


def shared(value: Value) -> Value:
    """Marks an argument that the calls of one worker share, instead of getting a copy each.

        client.map(evaluate, positions, net=ringrift.shared(net))

    The function gets the value itself, and must not change it. NumPy arrays become read-only, also in lists and dicts.
    """
    return cast(Value, Shared(value))


def isolated(function: Any, fixed: dict[str, Any], definitions: Definitions) -> tuple[Any, dict[str, Any]]:
    """The function and the fixed arguments to send. Those that no call can change stay as they are."""
    is_builtin = isinstance(function, types.BuiltinFunctionType) and isinstance(function.__self__, types.ModuleType)
    is_definition = isinstance(function, (type, types.FunctionType, CACHED_FUNCTION))
    is_constant = all(type(value) in IMMUTABLE_TYPES or type(value) is Shared for value in fixed.values())
    if (is_builtin or is_definition) and is_constant and not closures.has_values(function):
        return function, fixed
    pickler = definitions.item_pickler(Freezer, is_reused=True)
    content = b"".join(pickler.chunks((function, fixed)))
    return Frozen(content, pickler.buffers, pickler.constants, definitions.known.copy()), {}


class Freezer(Pickler):
    """Leaves large buffers and texts out of the pickle, so that loading it costs little."""

    def __init__(self, *numberings: Any) -> None:
        self.buffers: list[Any] = []
        self.constants: list[Any] = []
        super().__init__(*numberings, buffer_callback=functools.partial(is_kept_inside, self.buffers))

    def persistent_id(self, value: Any) -> int | None:
        # A bare object is a sentinel, which a global may be compared with.
        if type(value) is object or (type(value) in (str, bytes) and len(value) >= LARGE_BYTES_MIN):
            self.constants.append(value)
            return len(self.constants) - 1
        return None


def is_kept_inside(outside: list[Any], buffer: pickle.PickleBuffer) -> bool:
    is_small = buffer.raw().nbytes < LARGE_BYTES_MIN
    if not is_small:
        outside.append(buffer)
    return is_small


class Thawer(Unpickler):
    constants: list[Any]

    def persistent_load(self, number: int) -> Any:
        return self.constants[number]


class Frozen:
    """A pickled function with its fixed arguments."""

    def __init__(self, content: bytes, buffers: list[Any], constants: list[Any], known: list[Any]) -> None:
        self._content, self._buffers, self._constants, self._known = content, buffers, constants, known

    def open(self) -> Callable[[Any], Any]:
        """On a node: the function of one item. Large buffers are copied on write."""
        file, size, spans = anonymous_file(), 0, []
        with open(file, "wb", closefd=False) as memory:
            while self._buffers:
                start = memory.seek(size + -size % ALIGNMENT)
                size = start + memory.write(self._buffers.pop(0))
                spans.append(slice(start, size))

        def load() -> Any:
            pages = memoryview(mmap.mmap(file, size, access=mmap.ACCESS_COPY) if size else b"")
            thawer = Thawer(io.BytesIO(self._content), self._known, [pages[span] for span in spans])
            thawer.constants = self._constants
            return thawer.load()

        def call(item: Any) -> Any:
            function, fixed = first.pop() if first else load()
            return function(item, **fixed)

        weakref.finalize(load, os.close, file)
        # A node that lacks a module must notice that before it takes a call.
        first = [load()]
        return call
