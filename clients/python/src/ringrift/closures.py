"""Splits a closure into its code, which calls share with its globals, and its values, which each call gets anew."""

from __future__ import annotations

import contextlib
import inspect
import sys
import types
from typing import Any

from .deferred import annotations_of

ATTRIBUTES = ("__defaults__", "__kwdefaults__", "__dict__", "__doc__", "__name__", "__qualname__")
Values = tuple[dict[int, Any], dict[str, Any]]


def is_local(definition: Any) -> bool:
    """Whether it is a lambda, or a function that another one has defined."""
    if type(definition) is types.FunctionType and hasattr(definition, "__wrapped__"):
        # A wrapper has the name of its function. It is local unless that name leads to it.
        named = getattr(sys.modules.get(definition.__module__), definition.__qualname__, None)
        if named is not None and inspect.unwrap(named, stop=lambda inner: inner is definition) is not definition:
            return True
    return not isinstance(definition, type) and "<" in getattr(definition, "__qualname__", "<")


def has_values(function: Any) -> bool:
    if type(function) is not types.FunctionType or not is_local(function):
        return False
    return bool(function.__closure__ or function.__defaults__ or function.__kwdefaults__)


def blank(function: types.FunctionType) -> types.FunctionType:
    """A function with the same code and globals, and without values."""
    cells = tuple(types.CellType() for _ in function.__code__.co_freevars)
    copy = types.FunctionType(function.__code__, function.__globals__, None, None, cells)
    # Under this name it is neither local nor importable.
    copy.__qualname__ = "blank closure"
    return copy


def values_of(function: types.FunctionType) -> Values:
    cells = {}
    for at, cell in enumerate(function.__closure__ or ()):
        # A variable may be unbound.
        with contextlib.suppress(ValueError):
            cells[at] = cell.cell_contents
    attributes = {name: getattr(function, name) for name in ATTRIBUTES}
    attributes["__annotations__"] = annotations_of(function)
    return cells, {name: value for name, value in attributes.items() if value}


def fill(function: Any, values: Values) -> None:
    cells, attributes = values
    for at, value in cells.items():
        function.__closure__[at].cell_contents = value
    for name, value in attributes.items():
        setattr(function, name, value)
