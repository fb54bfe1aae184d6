"""Commands, grids of parameters and engines, as a program gives them and as the agents take them."""

from __future__ import annotations

import math
import os
import secrets
import shlex
import time
from itertools import product
from typing import Any, Dict, Iterable, Iterator, List, Mapping, Optional, Sequence, Sized, Tuple, Union, cast

from .problem import invalid
from .wire import Contestant, Limit, Resources

Word = Union[str, "os.PathLike[str]", int, float]
Command = Union[str, Sequence[Word]]
"""A program with its arguments: a list, or a text that is split at blanks as in a shell. No shell runs it; for
one, use `["sh", "-c", "..."]`."""

Grid = Union[Mapping[str, Any], Iterable[Mapping[str, Any]]]
"""Parameters: a list with a dict for each task, or a dict of lists, of which each combination is a task."""

TASKS_MAX = 1_000_000
"""The agents' limit for one run, checked here before the tasks fill the memory."""


def argv_of(command: Command) -> List[str]:
    """The words of a command."""
    words = shlex.split(command) if isinstance(command, str) else [str(word) for word in command]
    if not words:
        raise invalid("command", "must name a program")
    return words


def rows_of(grid: Grid) -> List[Dict[str, Any]]:
    """One dict of parameters for each task."""
    if not isinstance(grid, Mapping):
        entries = list(bounded("each", grid))
        for entry in entries:
            if not isinstance(entry, Mapping):
                raise invalid("each", f"must have a dict for each task, such as {{'lr': 0.1}}, not {entry!r}")
        return [dict(entry) for entry in entries]
    values = [list(bounded("each", several(value))) for value in grid.values()]
    check_count("each", math.prod(map(len, values)))
    return [dict(zip(grid, row)) for row in product(*values)] if grid else []


def bounded(field: str, entries: Iterable[Any]) -> Iterable[Any]:
    """The entries, or an error as soon as they are known to be too many."""

    def counted() -> Iterator[Any]:
        for count, entry in enumerate(entries, 1):
            check_count(field, count)
            yield entry

    if not isinstance(entries, Sized):
        return counted()
    check_count(field, len(entries))
    return entries


def check_count(field: str, count: int) -> None:
    if count > TASKS_MAX:
        raise invalid(field, f"must give at most {TASKS_MAX} tasks, but gives at least {count}; submit several runs")


def several(value: Any) -> Iterable[Any]:
    """The values of one parameter; a single one is a list of one."""
    return value if isinstance(value, Iterable) and not isinstance(value, (str, bytes)) else [value]


def folder_of(cwd: Union[str, "os.PathLike[str]", None], scratch: bool, upload: object) -> Optional[str]:
    """The folder that tasks run in: the current one, unless the arguments say otherwise."""
    if upload is not None:
        if not isinstance(upload, (str, os.PathLike)):
            raise invalid("upload", f'must be a directory such as ".", not {upload!r}')
        if scratch or cwd is not None:
            raise invalid("upload", "must not be given together with cwd or scratch=True")
        return None
    if scratch and cwd is not None:
        raise invalid("cwd", f"must not be given together with scratch=True, but is {cwd!r}")
    return None if scratch else os.path.abspath(cwd or ".")


def queue_of(queue: Optional[str]) -> str:
    """The queue of a run, as the command line chooses it."""
    return (os.environ.get("RINGRIFT_QUEUE") or "default") if queue is None else queue


def patterns_of(output: Union[str, Sequence[str], None]) -> Optional[List[str]]:
    """Output patterns, from one or from a list."""
    patterns = [output] if isinstance(output, (str, os.PathLike)) else output or ()
    return [os.fspath(pattern) for pattern in patterns] or None


def failures_of(retry_on: Union[str, Sequence[str], None]) -> List[str]:
    """Kinds of failures, from a list or from a text with commas."""
    if not retry_on:
        return []
    return [kind.strip() for kind in retry_on.split(",")] if isinstance(retry_on, str) else list(retry_on)


def resources_of(**resources: float) -> Optional[Resources]:
    """The resources that an item reserves on its node, without zeros; `None` if there are none."""
    return cast(Resources, {name: value for name, value in resources.items() if value}) or None


def engine(
    name: str,
    command: Command,
    *,
    nodes: Optional[int] = None,
    depth: Optional[int] = None,
    movetime_ms: Optional[int] = None,
    clock: Optional[Tuple[float, float]] = None,
    clock_moves: int = 0,
    options: Union[Mapping[str, Union[str, int, bool]], Sequence[Tuple[str, Union[str, int, bool]]], None] = None,
) -> Contestant:
    """A player of a gauntlet: a UCI engine with exactly one limit for each search.

    The command `own` is the small engine that comes with RingRift. Games at fixed `nodes` or `depth` can be
    repeated exactly. `clock=(10, 0.1)` is 10 seconds for a game and 0.1 seconds more for each move. With
    `clock_moves=40`, the 10 seconds are added again every 40 moves.

    A dict of `options` is sent in the order of its names. A list of pairs is sent as given, and may repeat a name.
    """
    limits: List[Limit] = []
    if nodes is not None:
        limits.append({"nodes": nodes})
    if depth is not None:
        limits.append({"depth": depth})
    if movetime_ms is not None:
        limits.append({"movetime_ms": movetime_ms})
    if clock is not None:
        base, increment = (round(seconds * 1_000) for seconds in clock)
        times = present(base_ms=base, increment_ms=increment, moves=clock_moves or None)
        limits.append(cast(Limit, {"clock": times}))
    elif clock_moves:
        raise invalid("clock_moves", f"of {name} needs clock=")
    if len(limits) != 1:
        raise invalid("limit", f"of {name} must be exactly one of nodes=, depth=, movetime_ms= and clock=")
    texts: Any
    if options is None or isinstance(options, Mapping):
        texts = {option: option_text(value) for option, value in (options or {}).items()}
    else:
        texts = [{"name": option, "value": option_text(value)} for option, value in options]
    return {"name": name, "argv": argv_of(command), "limit": limits[0], "options": texts}


def option_text(value: Union[str, int, bool]) -> str:
    """The value of an engine's option as UCI writes it."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def present(**fields: object) -> Dict[str, Any]:
    """The fields that have a value. The agents know the defaults of the others."""
    return {name: value for name, value in fields.items() if value is not None}


def with_activated(env: Optional[Mapping[str, str]], here: Mapping[str, str]) -> Optional[Mapping[str, str]]:
    """The variables of a command, with those by which an activated virtual environment is found.

    A variable that is `None` stays that of the node.
    """
    activated = {name: here[name] for name in ("VIRTUAL_ENV", "CONDA_PREFIX") if here.get(name)}
    if activated:
        env = {**activated, "PATH": here.get("PATH", os.defpath), **(env or {})}
    return env and present(**env)


def scaled(value: Optional[float], factor: int) -> Optional[int]:
    """A number in the small units that agents take, such as thousandths of an Elo."""
    return None if value is None else round(value * factor)


def fresh_id(kind: str) -> str:
    """A new id of a run: the kind, the time in milliseconds, and a random end."""
    return f"{kind}-{time.time_ns() // 1_000_000}-{secrets.token_hex(3)}"
