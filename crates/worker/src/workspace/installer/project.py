"""What the files of the project in the current directory say, and the key of its environment."""

from __future__ import annotations

import ast
import codecs
import configparser
import functools
import hashlib
import importlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from fnmatch import fnmatch
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import unquote

from choice import CHOSEN, WORDS

ROOT = Path.cwd()
LIST = ROOT / "requirements.txt"
FOLLOW_ALL = os.environ.get("RINGRIFT_FOLLOW_ALL") == "1"
PACKAGE_FILES = ("pyproject.toml", "setup.py", "setup.cfg")
ARCHIVES = (".whl", ".zip", ".tar", ".gz", ".tgz", ".bz2", ".xz", ".html", ".conda")
SHORT_OPTIONS = {
    "-r": "--requirement",
    "-c": "--constraint",
    "-e": "--editable",
    "-f": "--find-links",
    "-i": "--index-url",
}
# The parts of a pyproject.toml that can change what is installed.
RELEVANT = (
    "project.name",
    "project.dependencies",
    "project.optional-dependencies",
    "project.dynamic",
    "project.requires-python",
    "build-system",
    "dependency-groups",
    "tool.uv",
    "tool.poetry",
    "tool.hatch.metadata",
    "tool.flit.metadata",
    "tool.setuptools.dynamic.dependencies",
    "tool.setuptools.dynamic.optional-dependencies",
)
PATH_KEYS = (
    "path",
    "url",
    "directory",
    "editable",
    "virtual",
    "registry",
    "find-links",
    "index-url",
    "extra-index-url",
)


class SetupError(Exception):
    """Its text gives the user the cause and the remedy."""


def text(path: Path) -> str:
    data = path.read_bytes() if os.path.isfile(path) else b""
    # PowerShell's `pip freeze >` writes UTF-16.
    return data.decode("utf-16" if data[:2] in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE) else "utf-8-sig", "replace")


@functools.lru_cache
def toml_parser() -> Any:
    """Before Python 3.11, it is borrowed from pip, or from the wheel that `venv` installs pip from."""
    for directory in Path(os.__file__).parent / "ensurepip/_bundled", Path("/usr/share/python-wheels"):
        sys.path.extend(str(it) for it in directory.glob("*.whl") if it.name.startswith(("pip-", "toml")))
    for name in "tomllib", "tomli", "pip._vendor.tomli", "pip._vendor.toml", "toml":
        with suppress(ImportError):
            return importlib.import_module(name)
    with tempfile.TemporaryDirectory() as target:
        fetch = ["uv", "pip", "install", "--quiet", "--python", sys.executable, "--target", target, "tomli"]
        if not shutil.which("uv") or subprocess.call(fetch, cwd=target):
            raise SetupError(f"{sys.executable} cannot read TOML; install pip for it, or Python 3.11 or later")
        sys.path.append(target)
        return importlib.import_module("tomli")


@functools.lru_cache
def toml(path: Path) -> Any:
    try:
        return toml_parser().loads(text(path)) if os.path.isfile(path) else {}
    except ValueError as error:
        raise SetupError(f"correct {os.path.relpath(path)}, which is not valid TOML: {error}") from None


def setting(name: str, package: Path = ROOT) -> Any:
    """A value of pyproject.toml by its dotted name; empty if it is missing."""
    value = toml(package / "pyproject.toml")
    for part in name.split("."):
        value = value.get(part, {})
    return value


def many(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value] if value else []


def strings(value: Any, key: str = "") -> Iterator[tuple[str, str]]:
    """Each string in a TOML value, with its nearest key."""
    if isinstance(value, str):
        yield key, value
    elif isinstance(value, (dict, list)):
        for name, item in value.items() if isinstance(value, dict) else ((key, it) for it in value):
            yield from strings(item, name)


def name_of(requirement: str) -> str:
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement.strip())[0]).lower()


def is_inside(path: Path) -> bool:
    return ROOT in (path, *path.parents)


def is_package(path: Path) -> bool:
    return any(os.path.isfile(path / it) for it in PACKAGE_FILES)


def conda_file() -> Path | None:
    return next(
        (it for it in (ROOT / "environment.yml", ROOT / "environment.yaml") if FOLLOW_ALL and it.is_file()), None
    )


def pylock() -> Path | None:
    """Beside the lock of a tool, it is only an export."""
    has_other = (ROOT / "uv.lock").is_file() or (ROOT / "poetry.lock").is_file()
    return ROOT / "pylock.toml" if FOLLOW_ALL and not has_other and (ROOT / "pylock.toml").is_file() else None


def uv_settings() -> Any:
    return toml(ROOT / "uv.toml") or setting("tool.uv")


def wanted_python() -> str:
    words = re.sub("#.*", "", text(ROOT / ".python-version")).split()
    return os.environ.get("UV_PYTHON") or next(iter(words), "")


def has_static_dependencies() -> bool:
    return bool(setting("project")) and "dependencies" not in setting("project.dynamic")


class Line(NamedTuple):
    """A line of a list for pip. A plain requirement has no option."""

    option: str
    value: str

    def __str__(self) -> str:
        return f"{self.option} {self.value}".strip()


def parse_list(content: str, directory: Path = ROOT) -> Iterator[Line]:
    """Paths that are relative to the list become absolute."""
    for raw in re.sub(r"\\\r?\n", "", re.sub(r"(?m)(^|[ \t])#.*", "", content)).splitlines():
        line = re.sub(r"\$\{(\w+)\}", lambda it: os.environ.get(it[1], it[0]), raw).strip()
        if line and not line.startswith("-"):
            yield Line("", line)
            continue
        for name, quoted in re.findall(r"(--[\w-]+|-\w)=?(.*?)(?=\s-|$)", line):
            option, value = SHORT_OPTIONS.get(name, name), re.sub(r"""^(["'])(.*)\1$""", r"\2", quoted.strip())
            is_relative = option in ("--requirement", "--constraint", "--find-links") and os.path.exists(
                directory / value
            )
            yield Line(option, os.path.normpath(directory / value) if is_relative else value)


def read_list(path: Path = LIST, parents: tuple[Path, ...] = ()) -> Iterator[Line]:
    """The lines of a list and of the local lists that it includes."""
    for line in () if path in parents else parse_list(text(path), path.parent):
        if line.option == "--requirement" and os.path.isfile(line.value):
            yield from read_list(Path(line.value), (*parents, path))
        else:
            yield line


def local_path(requirement: str, base: Path = ROOT) -> Path | None:
    """The file or directory that a requirement or a location names."""
    value = re.sub(r"^[\w.-]+\s*(\[.*?\])?\s*@\s*", "", requirement)
    value = re.sub(r"\[[^/]*\]$", "", re.split(r";|#|\s--", value)[0].strip())
    value = re.sub(r"(file:/*)?(\$\{PROJECT_ROOT\}|\{root:uri\})", ".", value)
    path = base / (unquote(re.sub("^file:(//)?", "", value)) if value.startswith("file:") else value)
    return path.resolve() if value and os.path.exists(path) else None


def members() -> dict[str, Path]:
    """The packages of uv's workspace."""
    paths = [path for it in setting("tool.uv.workspace.members") for path in ROOT.glob(f"{it}/pyproject.toml")]
    excluded = [path for it in setting("tool.uv.workspace.exclude") for path in ROOT.glob(f"{it}/pyproject.toml")]
    return {name_of(setting("project.name", it.parent) or ""): it.parent for it in paths if it not in excluded}


def uv_sources(package: Path = ROOT) -> list[tuple[str, Any]]:
    return [(name_of(name), it) for name, value in setting("tool.uv.sources", package).items() for it in many(value)]


def uv_requirements() -> list[str]:
    """Those of the chosen packages, for a check of uv.lock and for nodes that cannot get uv."""
    if CHOSEN.all_packages:
        packages = sorted({ROOT, *members().values()})
    else:
        packages = [members().get(name_of(name), ROOT) for name in CHOSEN.package] or [ROOT]
    return [requirement for package in packages for requirement in requirements_of(package)]


def requirements_of(package: Path) -> list[str]:
    """Its dependencies, with the chosen extras and groups."""
    groups = {name_of(name): items for name, items in setting("dependency-groups", package).items()}
    groups["dev"] = [*groups.get("dev", []), *setting("tool.uv.dev-dependencies", package)]
    extras = {name_of(name): items for name, items in setting("project.optional-dependencies", package).items()}
    pending: list[Any] = [{"include-group": group} for group in chosen_groups(package, list(groups))]
    if not CHOSEN.only_group and not CHOSEN.only_dev:
        pending += setting("project.dependencies", package)
    for extra in list(extras) if CHOSEN.all_extras else map(name_of, CHOSEN.extra):
        if extra not in map(name_of, CHOSEN.no_extra):
            pending += extras.get(extra, [])
    found = []
    while pending:
        item = pending.pop()
        if isinstance(item, dict):
            pending += groups.pop(name_of(item["include-group"]), [])
        elif name_of(item) == name_of(setting("project.name", package) or ""):
            for extra in "".join(re.findall(r"\[(.*?)\]", item)).split(","):
                pending += extras.pop(name_of(extra), [])
        else:
            found.append(item)
    return found


def chosen_groups(package: Path, groups: list[str]) -> list[str]:
    switched_on = {name for name, value in os.environ.items() if is_true(value)}
    defaults = setting("tool.uv", package).get("default-groups", ["dev"])
    if CHOSEN.only_group or CHOSEN.only_dev:
        chosen = CHOSEN.only_group or ["dev"]
    elif CHOSEN.no_default_groups or "UV_NO_DEFAULT_GROUPS" in switched_on:
        chosen = CHOSEN.group
    elif CHOSEN.all_groups or defaults == "all":
        chosen = groups
    else:
        chosen = [*defaults, *CHOSEN.group]
    skipped = [*os.environ.get("UV_NO_GROUP", "").split(), *CHOSEN.no_group]
    if CHOSEN.no_dev or "UV_NO_DEV" in switched_on:
        skipped.append("dev")
    return [group for group in chosen if name_of(group) not in map(name_of, skipped)]


def is_true(value: object) -> bool:
    return str(value).lower() in ("1", "true", "yes", "on")


def poetry_groups() -> list[str]:
    """Those that `poetry install` takes, and the chosen ones."""
    groups = {**{it: {} for it in setting("dependency-groups")}, **setting("tool.poetry.group")}
    legacy = ["dev"] if setting("tool.poetry.dev-dependencies") else []
    usual = [name for name, group in groups.items() if CHOSEN.all_groups or not group.get("optional")]
    return ["main", *legacy, *usual, *CHOSEN.group]


class Locked(NamedTuple):
    """A package of a lock. `registry` is None if it comes from none, and empty for the public one."""

    name: str
    version: str
    registry: str | None
    marker: str
    source: dict[str, str]


def read_lock(name: str) -> list[Locked]:
    packages = []
    for it in toml(ROOT / name).get("package", []):
        source = it.get("source", {})
        index = source["url"] if source.get("type") == "legacy" else source.get("registry") if source else ""
        if index and re.fullmatch(r"https://pypi\.org/simple/?", index):
            index = ""
        marker = " or ".join(f"({value})" for _, value in strings(it.get("resolution-markers") or it.get("markers")))
        packages.append(Locked(name_of(it["name"]), it.get("version", ""), index, marker, source))
    return packages


class Inputs:
    """What the environment depends on. One file too many costs a needless installation at worst."""

    def __init__(self) -> None:
        self.parts: dict[str, Any] = {"python": wanted_python(), "all": FOLLOW_ALL, "choice": WORDS}
        self.variables: set[str] = set()
        self.packages: set[Path] = set()
        self.lists: set[Path] = set()
        self.add_package(ROOT)
        if not (ROOT / "uv.lock").is_file() and not pylock():
            self.add_list(LIST)
        for member in members().values():
            self.add_package(member)
        for name in ["uv.toml", "poetry.toml", "uv.lock", "poetry.lock", *(["pylock.toml"] if pylock() else [])]:
            self.add_file(ROOT / name)
            # A large lock takes seconds to parse.
            for value in set(re.findall(rf'\b(?:{"|".join(PATH_KEYS)}) = "(?!https?:)(.*?)"', text(ROOT / name))):
                self.add_location(value)
        self.add_table(toml(ROOT / "uv.toml"), ROOT)
        if conda := conda_file():
            self.add_file(conda)
            items = re.findall(r"""(?m)(?:^\s*- |[\[,])\s*["']?([^"'\[\],\n]+)""", text(conda))
            self.add_lines("\n".join(items), ROOT)
        for name, value in os.environ.items():
            if re.fullmatch(r"(PIP|UV)_\w*(CONSTRAINT|OVERRIDE|REQUIREMENT|CONFIG_FILE|FIND_LINKS)", name):
                self.add_lines(
                    "\n".join(f"-{'f' if 'LINKS' in name else 'r'} {it}" for it in re.split(r"[\s,]+", value) if it),
                    ROOT,
                )

    def key(self) -> str:
        return hashlib.sha256(json.dumps(self.parts, sort_keys=True, default=str).encode()).hexdigest()

    def add_file(self, path: Path) -> None:
        if os.path.isfile(path):
            digest = hashlib.sha256()
            with path.open("rb") as file:
                while block := file.read(1 << 20):
                    digest.update(block)
            self.parts[os.path.relpath(path) if is_inside(path) else str(path)] = digest.hexdigest()

    def add_list(self, path: Path) -> None:
        if path not in self.lists:
            self.lists.add(path)
            self.add_file(path)
            self.add_lines(text(path), path.parent)

    def add_lines(self, content: str, directory: Path) -> None:
        for option, value in parse_list(content, directory):
            if option in ("--requirement", "--constraint"):
                self.add_list(local_path(value) or LIST)
            elif option or re.search(r"^\.|/|@|\.(whl|zip|t?gz|bz2)", value):
                self.add_location(value, is_index=option == "--find-links")
                self.add_location(value, directory)
        # A variable may hold a version or an index. One in the login of a URL changes no package.
        without_logins = re.sub(r"//[^/\s]*@", "//", content)
        self.variables |= set(re.findall(r"\$\{(\w+)\}", without_logins)) - {"PWD"}

    def add_location(self, value: str, base: Path = ROOT, *, is_index: bool = False) -> None:
        path = local_path(value, base)
        if path is None or not is_inside(path):
            return
        if path.is_file():
            self.add_file(path)
        elif is_package(path) and not is_index:
            self.add_package(path)
        else:
            for file in (*path.glob("*"), *path.glob("*/*")):
                if file.suffix in ARCHIVES:
                    self.add_file(file)

    def add_table(self, table: Any, base: Path) -> None:
        for key, value in strings(table):
            if key in ("file", "files", "filename") or value.endswith((".txt", ".in")):
                self.add_list(base / value)
            elif key in PATH_KEYS or "@" in value:
                self.add_location(value, base, is_index=key == "find-links")

    def add_package(self, path: Path) -> None:
        if path in self.packages:
            return
        self.packages.add(path)
        tables = {it: setting(it, path) for it in (*RELEVANT, *([] if path == ROOT else ["project.version"]))}
        tables["tool.poetry"] = {
            k: v for k, v in tables["tool.poetry"].items() if k not in ("include", "readme", "scripts")
        }
        self.add_table(tables, path)
        config = configparser.RawConfigParser(strict=False)
        with suppress(configparser.Error):
            config.read_string(text(path / "setup.cfg"))
        options = {f"{section}.{key}": value for section in config for key, value in config[section].items()}
        options = {key: value for key, value in options.items() if "require" in key or key == "metadata.name"}
        for value in options.values():
            self.add_lines(
                value[4:].replace(":", "-r ").replace(",", "\n-r ") if value.startswith("file:") else value, path
            )
        self.parts[f"{os.path.relpath(path)}/"] = [tables, options]
        self.add_script(path / "setup.py", path)
        if "custom" in setting("tool.hatch.metadata.hooks", path):
            self.add_script(path / (setting("tool.hatch.metadata.hooks.custom.path", path) or "hatch_build.py"), path)

    def add_script(self, script: Path, package: Path) -> None:
        """Adds the files that a build script may take requirements from. `link` notices any that this misses."""
        self.add_file(script)
        try:
            nodes = list(ast.walk(ast.parse(text(script))))
        except (SyntaxError, ValueError):
            return
        given = [it.value for it in nodes if isinstance(it, ast.keyword) and re.search("require|pbr|^$", it.arg or "")]
        is_computed = any(isinstance(it, ast.Name) for value in given for it in ast.walk(value)) or "pbr" in text(
            script
        )
        if script.name == "setup.py" and not is_computed:
            return
        literals = [it.value for it in nodes if isinstance(it, ast.Constant) and isinstance(it.value, str)]
        words = {word for it in literals for word in it.split("/")}
        imports = [getattr(it, "module" if isinstance(it, ast.ImportFrom) else "name", "") or "" for it in nodes]
        modules = {word for it in imports for word in it.split(".")}
        for directory, children, files in os.walk(package):
            children[:] = [it for it in children if it in words | modules or it == "src" or it.startswith("req")]
            for file in (Path(directory, it) for it in files):
                name = str(file.relative_to(package))
                if file.name in PACKAGE_FILES:
                    self.add_package(file.parent.resolve())
                elif file.suffix == ".py":
                    is_used = (
                        file.name in words or (file.parent.name if file.stem == "__init__" else file.stem) in modules
                    )
                    is_new = is_used and os.path.relpath(file) not in self.parts
                    if is_new and re.search(
                        r"(?i)requires\b|requirement|dependencies|extras|deps|reqs|\w[=>~]=\d", text(file)
                    ):
                        self.add_script(file, package)
                elif file.suffix in (
                    "",
                    ".txt",
                    ".in",
                    ".pip",
                    ".lock",
                    ".json",
                    ".toml",
                    ".cfg",
                    ".yml",
                    ".yaml",
                    ".whl",
                ):
                    is_used = (
                        file.name in words or file.stem in words or re.search(r"(^|\W|_)(req|dep)", name) is not None
                    )
                    is_used = is_used or any(
                        fnmatch(name, it) for it in literals if "*" in it and it.endswith((".txt", ".in"))
                    )
                    if is_used and not re.match("(?i)readme|licen|change|history|version|cmake", file.name):
                        (self.add_file if file.suffix == ".whl" else self.add_list)(file)
