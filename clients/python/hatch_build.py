"""Puts the programs of the folder RINGRIFT_PROGRAMS into the wheel, if that variable is set.

The files of the folder RINGRIFT_LICENSES go with them.
"""

from __future__ import annotations

import os
import platform
from pathlib import Path
from typing import Any, Dict, List

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PROGRAMS = ("ringrift", "ringrift-agent", "ringrift-match")


class ProgramsHook(BuildHookInterface[Any]):
    """Called by hatchling before it writes a wheel."""

    def initialize(self, version: str, build_data: Dict[str, Any]) -> None:
        """Adds the programs as scripts, and names the platform that they run on."""
        folder = os.environ.get("RINGRIFT_PROGRAMS")
        if folder is None:
            return
        paths = [Path(folder, name) for name in PROGRAMS]
        build_data["shared_scripts"] = {str(path): path.name for path in paths}
        build_data["tag"] = f"py3-none-{platform_of(paths)}"
        build_data["pure_python"] = False
        if licenses := os.environ.get("RINGRIFT_LICENSES"):
            build_data["extra_metadata"] = {str(path): path.name for path in Path(licenses).iterdir()}


def platform_of(programs: List[Path]) -> str:
    """The platform tag. Static programs run on any Linux. A dynamic one names its loader in its first page."""
    machine = platform.machine()
    if any(b"/ld-linux" in program.read_bytes()[:4_096] for program in programs):
        return f"linux_{machine}"
    return f"manylinux_2_17_{machine}.musllinux_1_1_{machine}"
