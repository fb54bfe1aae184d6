"""How long waiting goes on while the cluster does not reply."""

from __future__ import annotations

import math
import os
import re
import sys

from .problem import invalid

RECONNECT_TIMEOUT = "RINGRIFT_RECONNECT_TIMEOUT"
SCRIPT_SECONDS_MAX = 60.0
"""Nobody watches a script, so it must end by itself."""
NOTEBOOK_KERNELS = ("ipykernel", "marimo")
SECONDS = {"s": 1, "m": 60, "h": 3_600, "d": 86_400}
PART = re.compile(r"\s*(\d+(?:\.\d+)?)\s*((?:second|sec|minute|min|hour|hr|day)s?|[smhd])(?![a-z])\s*")


def find(seconds: float | None) -> float | None:
    """The timeout of the argument, else of the environment."""
    if seconds is not None:
        if not seconds >= 0:
            raise invalid("reconnect_timeout", f"must be seconds or math.inf, not {seconds!r}")
        return seconds
    text = os.environ.get(RECONNECT_TIMEOUT)
    return parse(text) if text else None


def parse(text: str) -> float:
    """Reads a time as the command line does, such as `1h 30m`."""
    if text == "never":
        return math.inf
    if text != "0" and PART.sub("", text):
        raise invalid(RECONNECT_TIMEOUT, f"must be a time such as 10m, or never, not {text!r}")
    return sum(float(number) * SECONDS[unit[0]] for number, unit in PART.findall(text))


def usual_seconds(has_had_reply: bool) -> float:
    """A person can interrupt, but is not kept waiting for an address that never worked."""
    is_in_notebook = any(kernel in sys.modules for kernel in NOTEBOOK_KERNELS)
    is_on_terminal = sys.stderr is not None and sys.stderr.isatty()
    return math.inf if has_had_reply and (is_in_notebook or is_on_terminal) else SCRIPT_SECONDS_MAX
