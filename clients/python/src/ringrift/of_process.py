"""Pickles for objects that belong to a process. A copy would miss their purpose, or cannot be made."""

from __future__ import annotations

import contextvars
import importlib
import logging
import os
import sys
import threading
from typing import Any

GENERATORS = {
    "Random": ("random", "_inst"),
    "SystemRandom": ("secrets", "_sysrand"),
    "RandomState": ("numpy.random.mtrand", "_rand"),
    "Generator": ("torch", "default_generator"),
}
"""The global ones, by the names of their types. `randint` is a method of one, and SciPy's distributions hold one."""
BLANKS = {
    type(threading.Lock()): threading.Lock,
    type(threading.RLock()): threading.RLock,
    threading.local: threading.local,
}


def reduce(value: Any) -> tuple[Any, ...] | None:
    """The call that gives the loading process its own such object; `None` for an ordinary value."""
    kind = type(value)
    if is_global_generator(value):
        return attribute, GENERATORS[kind.__name__]
    if kind is logging.Logger:
        return logger, (value.name, value.level)
    if kind in BLANKS and is_global_of_script(value):
        return BLANKS[kind], ()
    if kind is contextvars.ContextVar and is_global_of_script(value):
        return context_variable, (value.name, *default_of(value))
    if value is os.environ and is_global_of_script(value):
        return attribute, ("os", "environ")
    return None


def is_global_generator(value: Any) -> bool:
    if type(value).__name__ not in GENERATORS:
        return False
    module, name = GENERATORS[type(value).__name__]
    return getattr(sys.modules.get(module), name, None) is value


def is_global_of_script(value: Any) -> bool:
    """Each process of a pool would have made its own."""
    return any(value is variable for variable in list(vars(sys.modules["__main__"]).values()))


def attribute(module: str, name: str) -> Any:
    return getattr(importlib.import_module(module), name)


def logger(name: str, level: int) -> logging.Logger:
    found = logging.getLogger(name)
    if level != logging.NOTSET:
        found.setLevel(level)
    return found


def default_of(variable: contextvars.ContextVar[Any]) -> tuple[Any, ...]:
    try:
        return (contextvars.Context().run(variable.get),)
    except LookupError:
        return ()


def context_variable(name: str, *default: Any) -> contextvars.ContextVar[Any]:
    if default:
        return contextvars.ContextVar(name, default=default[0])
    return contextvars.ContextVar(name)
