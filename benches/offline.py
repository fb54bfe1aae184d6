"""Keeps Ray on this machine: its ports have no authentication, and it probes outside addresses."""

from __future__ import annotations

import ast
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

SECONDS_MAX = 3_600
"""Several times the longest measurement."""


def evaluate_offline(module: str, expression: str) -> Any:
    """Returns a literal from a benchmark's module, in a network namespace with only a loopback interface."""
    code = f"from {module} import *; print({expression})"
    command = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else [])]
    command += ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, "-c", code]
    env = {**os.environ, "PYTHONPATH": f"{Path(__file__).resolve().parent}:{os.environ['PYTHONPATH']}"}
    return ast.literal_eval(subprocess.check_output(command, env=env, text=True, timeout=SECONDS_MAX).splitlines()[-1])


def keep_ray_local(home: Path) -> None:
    """Call this before importing Ray. Without the file it queries cloud metadata, even if usage statistics are off."""
    (home / "ray_bootstrap_config.yaml").write_text("{}")
    os.environ.update(HOME=str(home), RAY_USAGE_STATS_ENABLED="0", RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0")
