"""Puts the programs of the folder RINGRIFT_PROGRAMS into the wheel, if that variable is set.

The files of the folder RINGRIFT_LICENSES go with them.
The project at the root of the repository sets `compile`: without that variable, it builds the programs.
"""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Dict, List

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.core import load_toml
from hatchling.metadata.plugin.interface import MetadataHookInterface

PROGRAMS = {"Linux": ("ringrift", "ringrift-agent", "ringrift-match"), "Darwin": ("ringrift",)}
# The field `e_machine` of an ELF header, since the programs may be cross-built.
ELF_MACHINES = {b"\x3e\x00": "x86_64", b"\xb7\x00": "aarch64"}
CLIENT = "clients/python"
BUILD_TOOLS = {"cargo": "Rust with rustup", "make": "GNU Make", "cc": "a C compiler", "strip": "binutils"}
CLIENT_ALONE = f"For the Python client alone, run `pip install {CLIENT}` in a clone."


class ClientMetadataHook(MetadataHookInterface):
    """Gives the project at the root the metadata of the client."""

    def update(self, metadata: Dict[str, Any]) -> None:
        """Hatchling refuses a field that the root does not list as dynamic, so none is dropped silently."""
        client = load_toml(str(Path(self.root, CLIENT, "pyproject.toml")))["project"]
        metadata.update(client, readme=f"{CLIENT}/{client['readme']}")


class ProgramsHook(BuildHookInterface[Any]):
    """Called by hatchling before it writes a wheel."""

    def initialize(self, version: str, build_data: Dict[str, Any]) -> None:
        """Adds the programs as scripts, and names the platform that they run on."""
        folder = os.environ.get("RINGRIFT_PROGRAMS")
        if not folder and not self.config.get("compile"):
            return
        if platform.system() not in PROGRAMS:
            sys.exit(f"ringrift: the programs need Linux or macOS, and this is {platform.system()}. {CLIENT_ALONE}")
        if not folder:
            # The directory lives as long as the hook, which outlasts the writing of the wheel.
            self.compiled = TemporaryDirectory()
            folder = self.compiled.name
            compile_programs(Path(self.root), Path(folder))
        paths = [Path(folder, name) for name in PROGRAMS[platform.system()]]
        if missing := [path.name for path in paths if not path.is_file()]:
            sys.exit(f"ringrift: RINGRIFT_PROGRAMS names {Path(folder).resolve()}, which lacks {', '.join(missing)}.")
        build_data["shared_scripts"] = {str(path): path.name for path in paths}
        build_data["tag"] = f"py3-none-{platform_of(paths)}"
        build_data["pure_python"] = False
        if licenses := os.environ.get("RINGRIFT_LICENSES"):
            build_data["extra_metadata"] = {str(path): path.name for path in Path(licenses).iterdir()}


def compile_programs(root: Path, destination: Path) -> None:
    """Builds the static programs of the checkout `root`, and writes stripped copies to `destination`."""
    if missing := [f"{tool} (install {package})" for tool, package in BUILD_TOOLS.items() if not shutil.which(tool)]:
        sys.exit(f"ringrift: cannot build the programs, because PATH lacks {', '.join(missing)}. {CLIENT_ALONE}")
    target = root / (os.environ.get("CARGO_TARGET_DIR") or "target")
    if platform.system() == "Darwin":
        command = ["cargo", "build", "--locked", "--release", "--package", "ringrift-cli"]
        built = target / "release"
    else:
        command = ["make", "static"]
        built = target / f"{platform.machine()}-unknown-linux-gnu" / "release"
    if subprocess.call(command, cwd=root, env={**os.environ, "CARGO_TARGET_DIR": str(target)}):
        sys.exit(f"ringrift: `{' '.join(command)}` failed; its output is above.")
    for name in PROGRAMS[platform.system()]:
        subprocess.check_call(["strip", "-o", destination / name, built / name])


def platform_of(programs: List[Path]) -> str:
    """The platform tag. Static programs run on any Linux. A dynamic one names its loader in its first page."""
    if platform.system() == "Darwin":
        return f"macosx_11_0_{platform.machine()}"
    first_pages = [program.read_bytes()[:4_096] for program in programs]
    machine = ELF_MACHINES.get(first_pages[0][18:20], platform.machine())
    if any(b"/ld-linux" in page for page in first_pages):
        return f"linux_{machine}"
    return f"manylinux_2_17_{machine}.musllinux_1_1_{machine}"
