"""The file from which the agent reads a trainer's curves: a line of JSON for each call of `step.log`."""

from __future__ import annotations

import contextlib
import json
from pathlib import Path

FILE_BYTES_MAX = 2 << 20
"""The agent reads the whole file for each viewer."""
RANGES = 512
"""The agent shows no more points."""


def append(file: Path, point: dict[str, float]) -> None:
    # A full disk must fail the model rather than its curves.
    with contextlib.suppress(OSError, ValueError):
        with file.open("a") as lines:
            lines.write(f"{json.dumps(point)}\n")
            is_full = lines.tell() > FILE_BYTES_MAX
        if is_full:
            compact(file)


def compact(file: Path) -> None:
    """Replaces the points by the means of equal ranges of steps."""
    points = [json.loads(line) for line in file.read_text().splitlines()]
    steps = [point["step"] for point in points]
    width = (max(steps) - min(steps) + 1) / min(RANGES, len(points) / 2)
    ranges: dict[float, dict[str, list[float]]] = {}
    for point in points:
        for name, value in point.items():
            ranges.setdefault(point["step"] // width, {}).setdefault(name, []).append(value)
    means = ({name: sum(values) / len(values) for name, values in named.items()} for named in ranges.values())
    file.with_suffix(".new").write_text("".join(f"{json.dumps(mean)}\n" for mean in means))
    file.with_suffix(".new").replace(file)
