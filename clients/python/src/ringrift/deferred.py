"""Forms that can be pickled for annotations, type aliases and lazy imports, which Python evaluates at first use."""

from __future__ import annotations

import builtins
import contextlib
import dis
import functools
import importlib
import inspect
import sys
import types
import typing
from collections.abc import Iterator
from typing import Any, Callable

ALIAS: Any = getattr(typing, "TypeAliasType", None)
SENTINEL: Any = getattr(builtins, "sentinel", None)
NAMED_TYPES: tuple[type, ...] = tuple(kind for kind in (ALIAS, SENTINEL) if kind)
"""Pickle writes only the names of their instances, as it does for classes."""


@functools.lru_cache(maxsize=4096)
def global_names(code: types.CodeType) -> frozenset[str]:
    def walk(inner: types.CodeType) -> Iterator[str]:
        yield from (step.argval for step in dis.get_instructions(inner) if step.opname == "LOAD_GLOBAL")
        for constant in inner.co_consts:
            yield from walk(constant) if isinstance(constant, types.CodeType) else ()

    return frozenset(walk(code))


def annotations_of(function: types.FunctionType) -> dict[str, Any]:
    """They are texts if one cannot be evaluated, such as a name that is imported only for type checkers."""
    if sys.version_info < (3, 14):
        return function.__annotations__
    try:
        return function.__annotations__
    except Exception:
        import annotationlib

        return annotationlib.get_annotations(function, format=annotationlib.Format.STRING)


def with_annotations(function: types.FunctionType) -> types.FunctionType:
    """A copy of the function that has the annotations of `annotations_of`."""
    copy = types.FunctionType(function.__code__, function.__globals__, None, None, function.__closure__)
    for name in "__name__", "__qualname__", "__module__", "__doc__", "__defaults__", "__kwdefaults__", "__dict__":
        setattr(copy, name, getattr(function, name))
    copy.__annotations__ = annotations_of(function)
    return copy


def is_forward_reference(value: Any) -> bool:
    """Whether it is an annotation that holds all globals of its module, as in a dataclass that names itself."""
    module = sys.modules.get("annotationlib")
    return module is not None and type(value) is module.ForwardRef


def reduce_named(value: Any) -> Any:
    """An alias or a sentinel by value, if the script has defined it."""
    if value.__module__ != "__main__":
        return NotImplemented
    if type(value) is SENTINEL:
        return new_sentinel, (value.__name__, repr(value))
    try:
        meaning = value.__value__
    except Exception:
        meaning = Any
    # The meaning comes last, since it may contain the alias.
    namespace: dict[str, Any] = {}
    parameters = [parameter.__name__ for parameter in value.__type_params__]
    return new_alias, (value.__name__, parameters, namespace), (namespace, meaning), None, None, give_meaning


def new_sentinel(name: str, text: str) -> Any:
    """A sentinel belongs to the module of the code that makes it."""
    return eval("sentinel(name, repr=text)", {"__name__": "__main__", "name": name, "text": text})


def new_alias(name: str, parameters: list[str], namespace: dict[str, Any]) -> Any:
    """Only the statement makes an alias that is evaluated later."""
    namespace["__name__"] = "__main__"
    brackets = f"[{', '.join(parameters)}]" if parameters else ""
    exec(f"type {name}{brackets} = __meaning__", namespace)
    return namespace[name]


def give_meaning(_alias: Any, state: tuple[dict[str, Any], Any]) -> None:
    namespace, meaning = state
    namespace["__meaning__"] = meaning


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """It does not evaluate the annotations."""
    if sys.version_info < (3, 14):
        return inspect.signature(function)
    import annotationlib

    return inspect.signature(function, annotation_format=annotationlib.Format.STRING)


def resolve_imports(function: types.FunctionType) -> bool:
    """Runs the lazy imports that a call would run, and returns whether there were any."""
    if sys.version_info < (3, 15):
        return False
    namespace = function.__globals__
    has_imported = False
    for name in global_names(function.__code__) & namespace.keys():
        if type(namespace[name]) is types.LazyImportType:
            namespace[name] = namespace[name].resolve()
            has_imported = True
        if isinstance(namespace[name], types.ModuleType):
            for submodule in lazy_submodules(namespace[name], function.__code__):
                # After `lazy from a import b`, `a.b` is listed also if it is no module.
                with contextlib.suppress(ModuleNotFoundError):
                    importlib.import_module(submodule)
                    has_imported = True
    return has_imported


def lazy_submodules(package: types.ModuleType, code: types.CodeType) -> list[str]:
    """Those that the code names, and that are not loaded yet."""
    prefix = f"{package.__name__}."
    waiting = [name for name in sorted(getattr(sys, "lazy_modules", ())) if name not in sys.modules]
    below = [name for name in waiting if name.startswith(prefix)]
    return [name for name in below if set(name.removeprefix(prefix).split(".")) <= set(code.co_names)]
