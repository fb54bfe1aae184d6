"""Pickles that refer to the script's classes and functions by number.

A node cannot import what a script or a notebook defines, so cloudpickle sends the code. Here it travels once, with the
mapped function. Otherwise each item would carry a copy, and loading a result would replace the methods of the caller's
class with copies that no longer see the caller's globals.
"""

from __future__ import annotations

import functools
import io
import pickle
import sys
import types
import weakref
from collections.abc import Iterable
from typing import IO, Any, Callable, Optional, TypeVar

import cloudpickle

from . import closures, deferred, of_process
from .pickle_context import IS_FOR_CLUSTER


class Shared:
    """A value that travels with the definitions, so a worker loads it once."""

    def __init__(self, value: Any) -> None:
        self.value = value


CACHED_FUNCTION = type(functools.cache(len))
DEFINITION_TYPES: tuple[type, ...] = (type, types.FunctionType, CACHED_FUNCTION, Shared, *deferred.NAMED_TYPES)
NUMBER_TYPES = frozenset({int, float, bool, type(None)})

Numbering = Callable[[Any], Optional[int]]
"""Gives the number that stands for a definition, or `None` to pickle its code."""
AnyPickler = TypeVar("AnyPickler", bound="Pickler")


class Definitions:
    """The classes and functions that both ends of a run know by number."""

    def __init__(self, known: Iterable[Any] = ()) -> None:
        self.known = list(known)
        self._numbers = {id(definition): number for number, definition in enumerate(self.known)}
        self._seen_once: dict[int, Any] = {}
        self._blanks: dict[tuple[int, int], types.FunctionType] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return Definitions, (self.known,)

    def dump_item(self, item: Any) -> list[Any]:
        """Pickles an item, and adds its definitions. Each large buffer is a chunk of its own, and is not copied."""
        return dump_flat(item) or self.item_pickler(Pickler).chunks(item)

    def item_pickler(self, kind: Callable[..., AnyPickler], *, is_reused: bool = False) -> AnyPickler:
        """A local function may hold the data of one item alone, so it is shared only once it `is_reused`."""

        def is_new(function: Any) -> bool:
            if is_reused or id(function) in self._seen_once or id(function) in self._numbers:
                return False
            self._seen_once[id(function)] = function
            return True

        def share(definition: Any) -> int | None:
            is_local = type(definition) not in (Shared, *deferred.NAMED_TYPES) and closures.is_local(definition)
            if not (is_local and is_new(definition)):
                self._add(definition)
            return self._find(definition)

        return kind(self._find, share, lambda function: None if is_new(function) else self._blank(function))

    def dump_function(self, function: Any) -> list[Any]:
        """Pickles the function, and then all definitions. Call it after the last item."""
        return self.extend(self.function_pickler(Pickler, function))

    def function_pickler(self, kind: Callable[..., AnyPickler], function: Any) -> AnyPickler:
        pickler = kind(lambda _: None, self._add)
        pickler.chunks(function)
        return pickler

    def extend(self, pickler: Pickler) -> list[Any]:
        """Appends the definitions that a `function_pickler` lacks, and returns all its output."""
        count = None
        # Pickling a definition adds those that it uses.
        while count != len(self.known):
            count = len(self.known)
            pickler.chunks(self.known.copy())
        return pickler.written

    def result_pickler(self, kind: Callable[..., AnyPickler]) -> AnyPickler:
        return kind(self._find, lambda _: None)

    def dump_result(self, result: Any) -> list[Any]:
        """Pickles a value on a node, where no definition can be added."""
        return dump_flat(result) or self.result_pickler(Pickler).chunks(result)

    def load(self, file: IO[bytes]) -> Any:
        """Reads an item or a result."""
        return Unpickler(file, self.known).load()

    def _find(self, definition: Any) -> int | None:
        return self._numbers.get(id(definition))

    def _add(self, definition: Any) -> None:
        if self._numbers.setdefault(id(definition), len(self.known)) == len(self.known):
            self.known.append(definition)

    def _blank(self, function: types.FunctionType) -> types.FunctionType:
        key = id(function.__code__), id(function.__globals__)
        if key not in self._blanks:
            self._add(self._blanks.setdefault(key, closures.blank(function)))
        return self._blanks[key]


def dump_flat(value: Any) -> list[Any]:
    """Pickles a number or a tuple of numbers faster than a `Pickler` is created. Empty for other values."""
    is_flat = NUMBER_TYPES.issuperset(map(type, value if type(value) is tuple else (value,)))
    return [pickle.dumps(value)] if is_flat else []


def load_function(file: IO[bytes], kind: type[pickle.Unpickler] = pickle.Unpickler) -> tuple[Any, Definitions]:
    """Reads the output of `Definitions.dump_function`. Released clients wrote only its first pickle."""
    size = file.seek(0, io.SEEK_END)
    file.seek(0)
    unpickler = kind(file)
    function, known = unpickler.load(), []
    while file.tell() < size:
        known = unpickler.load()
    return function, Definitions(known)


class Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    """Asks `find` about each definition, and then `add` if it cannot be imported. `blank` splits closures."""

    def __init__(self, find: Numbering, add: Numbering, blank: Callable[[Any], Any] | None = None, **more: Any) -> None:
        self.written: list[Any] = []
        self.modules: set[str] = set()
        """Those that loading will import."""
        super().__init__(types.SimpleNamespace(write=self.writer(self.written)), protocol=5, **more)
        self._find, self._add, self._blank = find, add, blank

    @staticmethod
    def writer(written: list[Any]) -> Callable[[Any], None]:
        return written.append

    def chunks(self, value: Any) -> list[Any]:
        """Pickles a value, and returns all output so far as flat buffers."""
        before = IS_FOR_CLUSTER.set(True)
        try:
            self.dump(value)
        finally:
            IS_FOR_CLUSTER.reset(before)
        self.written[:] = [chunk.raw() if type(chunk) is pickle.PickleBuffer else chunk for chunk in self.written]
        return self.written

    def reducer_override(self, value: Any) -> Any:
        if type(value) is functools.cached_property:
            # It holds a lock before Python 3.12.
            return functools.cached_property, (value.func,), {"attrname": value.attrname}
        if type(value) is weakref.WeakKeyDictionary:
            # `singledispatch` has one.
            return weakref.WeakKeyDictionary, (), None, None, iter(value.items())
        if deferred.is_forward_reference(value):
            return type(value), (value.__forward_arg__,)
        if not issubclass(type(value), DEFINITION_TYPES):
            return of_process.reduce(value) or super().reducer_override(value)
        if self._blank and closures.has_values(value):
            if blank := self._blank(value):
                return closures.blank, (blank,), closures.values_of(value), None, None, closures.fill
            return self.reduce_definition(value)
        number = self._find(value)
        if number is None:
            reduced = self.reduce_definition(value)
            if reduced is NotImplemented:
                self.modules.add(str(value.__module__))
            if reduced is NotImplemented or (number := self._add(value)) is None:
                return reduced
        return definition, (number,)

    def reduce_definition(self, value: Any) -> Any:
        if type(value) is Shared:
            return read_only, (value.value,)
        if type(value) is types.FunctionType:
            return self._reduce_function(value)
        if type(value) is CACHED_FUNCTION:
            return reduce_cached(value)
        if type(value) in deferred.NAMED_TYPES:
            return deferred.reduce_named(value)
        return with_slots(super().reducer_override(value), value)

    def _reduce_function(self, function: types.FunctionType) -> Any:
        try:
            reduced = super().reducer_override(function)
        except Exception:
            # cloudpickle evaluates the annotations of a function that cannot be imported. Other errors occur again.
            function = deferred.with_annotations(function)
            reduced = super().reducer_override(function)
        if reduced is not NotImplemented and deferred.resolve_imports(function):
            return super().reducer_override(function)
        return reduced


class Unpickler(pickle.Unpickler):
    """Resolves the numbers of definitions."""

    def __init__(self, file: IO[bytes], known: list[Any], buffers: Iterable[Any] | None = None) -> None:
        super().__init__(file, buffers=buffers)
        self._known = known

    def find_class(self, module: str, name: str) -> Any:
        if module == __name__ and name == definition.__name__:
            return self._known.__getitem__
        return super().find_class(module, name)


def definition(_number: int) -> Any:
    """Stands for a definition in a pickle. Only another unpickler than ours calls it."""
    raise pickle.UnpicklingError("this value uses a class of the submitting script; read it through `client.calls`")


def read_only(value: Any) -> Any:
    """Locks the NumPy arrays of a shared value, also those in lists, tuples and dicts."""
    pending, seen = [value], set()
    while pending:
        one = pending.pop()
        if isinstance(one, (list, tuple, dict)) and id(one) not in seen:
            seen.add(id(one))
            pending.extend(one.values() if isinstance(one, dict) else one)
        elif hasattr(type(one), "setflags"):
            one.setflags(write=False)
    return value


def with_slots(reduced: Any, kind: type) -> Any:
    """cloudpickle makes a class without its slots, whose instances the caller's class could then not load."""
    if reduced is not NotImplemented and reduced[0].__name__ == "_make_skeleton_class" and "__slots__" in vars(kind):
        _metaclass, _name, _bases, namespace, *_rest = reduced[1]
        namespace["__slots__"] = vars(kind)["__slots__"]
    return reduced


def reduce_cached(function: Any) -> Any:
    """A function with `lru_cache` pickles itself by name, even if it cannot be imported."""
    module = function.__module__
    by_value = {"__main__", *cloudpickle.list_registry_pickle_by_value()}
    found: Any = None if by_value & {module, str(module).partition(".")[0]} else sys.modules.get(module)
    for name in getattr(function, "__qualname__", "").split("."):
        found = getattr(found, name, None)
    if found is function:
        return NotImplemented
    attributes = {name: value for name, value in vars(function).items() if name != "cache_parameters"}
    return cached, (function.__wrapped__, function.cache_parameters()), attributes


def cached(function: Callable[..., Any], parameters: dict[str, Any]) -> Any:
    """The function with an empty cache."""
    return functools.lru_cache(**parameters)(function)
