"""What a function expects of its process: the parts that travel with it, and warnings of those that do not."""

from __future__ import annotations

import dis
import functools
import logging
import os
import sys
import types
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from .deferred import global_names
from .of_process import is_global_generator
from .progress import warn_once

PARSERS = frozenset({"parse_args", "parse_known_args", "parse_intermixed_args"})
VARIABLE_READERS = frozenset({"environ", "getenv"})
VARIABLES_OF_NODES = ("RINGRIFT_", "CUDA_", "ROCR_", "PATH", "HOME", "LANG", "PYTHON", "VIRTUAL_ENV", "CONDA_PREFIX")
"""A task gets its own values of the variables that begin so."""
GENERATOR_TYPES = {("random", "Random"), ("numpy", "RandomState"), ("numpy", "Generator"), ("torch", "Generator")}
SEEDERS = frozenset({"seed", "manual_seed", "setstate", "set_state"})


class Words(NamedTuple):
    """Those of a function, and of the functions inside it."""

    names: frozenset[str]
    texts: frozenset[str]
    """Constants that could name a variable, unless they are only assigned to."""
    reads_arguments: bool


def settings_for(definitions: Iterable[Any]) -> dict[str, Any]:
    """Settings for the runner. A command line may hold a secret, so it travels only if the code reads it."""
    settings: dict[str, Any] = {}
    for function in functions_in(definitions):
        if words_of(function.__code__).reads_arguments:
            settings["argv"] = sys.argv
            if sys.argv[1:]:
                warn_once(f"{function.__name__} reads your command line, so every read token can see that in its run")
    if logging.root.level != logging.WARNING:
        settings["log_level"] = logging.root.level
    return settings


def warn_of_differences(definitions: Iterable[Any], env: Mapping[str, Any]) -> None:
    """`env` has the variables of the tasks."""
    functions = list(functions_in(definitions))
    is_seeded = any(SEEDERS & words_of(function.__code__).names for function in functions)
    for function in functions:
        for name in variables_of(function.__code__) - env.keys():
            remedy = f'pass it with ringrift.task(env={{"{name}": ...}})'
            warn_once(f"{function.__name__} reads the variable {name}, whose value stays on this machine; {remedy}")
        if is_seeded:
            continue
        for name in global_names(function.__code__):
            if is_own_generator(function.__globals__.get(name)):
                problem = f"all workers draw the same numbers from their copies of the global generator {name}"
                warn_once(f"{problem}; create it in {function.__name__}, from a seed that is an argument")


def functions_in(definitions: Iterable[Any]) -> Iterator[types.FunctionType]:
    return (definition for definition in definitions if type(definition) is types.FunctionType)


def variables_of(code: types.CodeType) -> set[str]:
    """The variables of this process that the code seems to read."""
    words = words_of(code)
    if not VARIABLE_READERS & words.names:
        return set()
    return {name for name in words.texts & os.environ.keys() if not name.startswith(VARIABLES_OF_NODES)}


def is_own_generator(value: Any) -> bool:
    kind = type(value)
    package = str(kind.__module__).partition(".")[0]
    return (package, kind.__name__) in GENERATOR_TYPES and not is_global_generator(value)


@functools.lru_cache(maxsize=4096)
def words_of(code: types.CodeType) -> Words:
    names = set(code.co_names)
    texts: set[str] = set()
    reads_arguments = False
    steps = list(dis.get_instructions(code))
    for step, following in zip(steps, steps[1:]):
        if not isinstance(step.argval, str):
            continue
        if step.opname == "LOAD_CONST" and step.argval.isidentifier() and following.opname != "STORE_SUBSCR":
            texts.add(step.argval)
        is_called_bare = following.opname.startswith(("CALL", "PRECALL")) and following.arg == 0
        if (step.argval in PARSERS and is_called_bare) or (step.argval == "sys" and following.argval == "argv"):
            reads_arguments = True
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            inner = words_of(constant)
            names |= inner.names
            texts |= inner.texts
            reads_arguments |= inner.reads_arguments
    return Words(frozenset(names), frozenset(texts), reads_arguments)
