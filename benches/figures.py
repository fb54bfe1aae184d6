"""Formats measurements for the pages."""

import os
import re
from pathlib import Path


def hardware() -> str:
    """The number of CPUs and their model."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return f"{os.cpu_count()} CPUs ({model[1] if model else os.uname().machine})"


def rounded(value: float) -> str:
    """Two significant digits, since runs of the same code differ by a tenth or more."""
    scientific = f"{value:.1e}"
    decimals = max(0, 1 - int(scientific.partition("e")[2])) if value else 0
    return f"{float(scientific):,.{decimals}f}"
