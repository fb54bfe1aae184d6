"""The numbers that one step reports."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Any

from ..problem import invalid

METRICS_MAX = 256
"""With the longest names, so many numbers still fit into one result."""
COUNTS = ("games", "positions", "first_wins", "repeats")
RESERVED = ("output", "outputs", "state")
"""The agent adds the digests of files under these names."""
OVERFLOWS = "loss_overflows"
"""The number of logged losses that were not finite. The agents warn of them."""
LAST_LOSS = "\0loss"
"""A log has this entry while its last loss is not finite."""

Log = dict[str, tuple[float, int]]
"""For each name, its mean or sum, and the number of values in it."""


def add(log: Log, values: Mapping[str, Any]) -> None:
    for name, value in flattened(values):
        if name in RESERVED:
            raise invalid("metrics", f"must not be named {name!r}, which is reserved")
        if name not in log and len(log) >= METRICS_MAX + len(log.keys() & {OVERFLOWS, LAST_LOSS}):
            raise invalid("metrics", f"are limited to {METRICS_MAX}, and {name!r} is one more; report an array's mean")
        old, count = log.get(name, (0.0, 0))
        if name in COUNTS:
            value += old
        elif value != old:
            value = (old * count + value) / (count + 1)
        log[name] = value, count + 1


def add_of_trainer(log: Log, values: Mapping[str, float], loss: str) -> None:
    """Mixed precision overflows at times, so a loss that is not finite counts only if it is the last one."""
    if loss in values:
        log.pop(LAST_LOSS, None)
        if not math.isfinite(values[loss]):
            log[LAST_LOSS], log[OVERFLOWS] = (values[loss], 1), (log.get(OVERFLOWS, (0.0, 1))[0] + 1, 1)
            values = {name: value for name, value in values.items() if name != loss}
    add(log, values)


def steps_in(log: Log, loss: str) -> int:
    """How often the most frequent name was logged."""
    losses = log.get(loss, (0, 0))[1] + int(log.get(OVERFLOWS, (0, 0))[0])
    return max(losses, *(count for _, count in log.values()))


def result_of(role: str, log: Log, returned: object, loss: str = "loss") -> dict[str, float]:
    """A returned number replaces the logged ones of its name."""
    if LAST_LOSS in log:
        log = dict(log)
        log[loss] = log.pop(LAST_LOSS)
    if returned is not None:
        if not isinstance(returned, Mapping):
            kind = type(returned).__name__
            raise invalid(role, f"must return a dict of numbers or None, not a {kind}; save files in step.out")
        final = dict(flattened(returned))
        log = {name: entry for name, entry in log.items() if name not in final}
        add(log, final)
    result = {name: value for name, (value, _) in log.items()}
    for name in result.keys() & COUNTS if role in ("play", "stream") else ():
        if not result[name].is_integer() or result[name] < 0:
            raise invalid(name, f"of {role} must be a count, not {result[name]}")
        result[name] = int(result[name])
    return result


def flattened(values: Mapping[Any, Any], prefix: str = "") -> Iterator[tuple[str, float]]:
    for key, value in values.items():
        name = f"{prefix}{key}"
        # Scalars and arrays of NumPy, PyTorch and JAX have this method.
        value = value.tolist() if hasattr(value, "tolist") else value
        if isinstance(value, (Mapping, list, tuple)):
            yield from flattened(value if isinstance(value, Mapping) else dict(enumerate(value)), f"{name}/")
        elif hasattr(value, "__float__"):
            yield name, float(value)
        elif value is not None:
            raise invalid("metrics", f"must be numbers, but {name!r} is a {type(value).__name__}; print it instead")
