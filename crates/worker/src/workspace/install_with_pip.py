"""Installs the requirements of the current directory into this interpreter's environment, without uv."""

from __future__ import annotations

import importlib
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Any


def read_toml(name: str) -> dict[str, Any]:
    if not Path(name).is_file():
        return {}
    parser = importlib.import_module("tomllib" if sys.version_info >= (3, 11) else "pip._vendor.tomli")
    return dict(parser.loads(Path(name).read_text(encoding="utf-8-sig")))


def locked_versions() -> list[str]:
    """Returns constraints. A package whose locked version depends on the platform is left to pip."""
    packages = [it for it in read_toml("uv.lock").get("package", []) if "registry" in it.get("source", {})]
    counts = Counter(it["name"] for it in packages)
    return [f"{it['name']}=={it['version']}" for it in packages if counts[it["name"]] == 1]


def requirements() -> list[str]:
    """Returns arguments of `pip install`."""
    pyproject = read_toml("pyproject.toml")
    project = pyproject.get("project")
    has_list = Path("requirements.txt").is_file() and not Path("uv.lock").is_file()
    arguments = ["-r", "requirements.txt"] if has_list else []
    for name, source in pyproject.get("tool", {}).get("uv", {}).get("sources", {}).items():
        # pip would take another package of that name from its own index.
        if "path" not in source:
            sys.exit(f"pip cannot install {name} from [tool.uv.sources]; install uv on this node")
        arguments.append(str(Path(source["path"]).absolute()))
    if project is None or "dependencies" in project.get("dynamic", []):
        # Only the build backend knows the dependencies.
        return arguments if has_list else [*arguments, "."]
    return [*arguments, *project.get("dependencies", [])]


def main() -> int:
    arguments = requirements()
    if not arguments:
        return 0
    constraints = Path(sys.prefix, "constraints.txt")
    constraints.write_text("\n".join(locked_versions()), encoding="utf-8")
    pip = [sys.executable, "-I", "-m", "pip", "--disable-pip-version-check", "--no-input"]
    return subprocess.call([*pip, "install", "-c", str(constraints), *arguments])


if __name__ == "__main__":
    sys.exit(main())
