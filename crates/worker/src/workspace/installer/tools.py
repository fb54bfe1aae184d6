"""Runs uv, pip, Poetry and conda, so that each uses the indexes that were named for any of them."""

from __future__ import annotations

import configparser
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, urlsplit

import choice
import project
from project import ROOT, SetupError, is_true, many, setting

PIP_OPTIONS = ("index-url", "extra-index-url", "find-links", "no-index", "trusted-host", "cert")
UV_INDEXES = ("UV_DEFAULT_INDEX", "UV_INDEX_URL", "UV_INDEX", "UV_EXTRA_INDEX_URL", "UV_FIND_LINKS")
UV_ONLY = (
    "override-dependencies",
    "exclude-dependencies",
    "exclude-newer",
    "exclude-newer-package",
    "dependency-metadata",
    "index-strategy",
    "prerelease",
    "resolution",
    "torch-backend",
)
"""These settings of uv decide versions, and pip has nothing like them."""
POETRY_REQUIREMENTS = """
import sys
from poetry.core.factory import Factory
for it in Factory().create_poetry().package.with_dependency_groups(sys.argv[1:], only=True).all_requires:
    if not it.is_optional():
        print(it.to_pep_508())
"""


def run(*words: object, env: Mapping[str, str] | None = None, cwd: Path = ROOT) -> bool:
    return subprocess.call([str(it) for it in words], env=env, cwd=cwd, stdin=subprocess.DEVNULL) == 0


def ask(*words: object, env: Mapping[str, str] | None = None, quiet: bool = False) -> str | None:
    """The output of a command, or None if it fails."""
    with suppress(OSError, subprocess.CalledProcessError):
        errors = subprocess.DEVNULL if quiet else None
        return subprocess.check_output(
            [str(it) for it in words], env=env, stdin=subprocess.DEVNULL, stderr=errors, text=True
        )
    return None


def bare(url: str) -> str:
    """A location without credentials, as locks have it and logs may."""
    return re.sub("//[^/]*@", "//", url).rstrip("/")


def with_login(url: str, name: str) -> str:
    for prefix in "UV_INDEX_", "POETRY_HTTP_BASIC_":
        stem = prefix + re.sub(r"\W", "_", name).upper()
        user, password = (quote(os.environ.get(f"{stem}_{it}", ""), safe="") for it in ("USERNAME", "PASSWORD"))
        if user or password:
            return bare(url).replace("//", f"//{user}:{password}@", 1)
    return url


class Source(NamedTuple):
    """What one place says about indexes."""

    default: str
    extras: list[str]
    links: list[str]
    no_index: bool
    trusted: list[str]


def pip_source(options: Mapping[str, str]) -> Source:
    default, extras, links, no_index, trusted = (options.get(it, "") for it in PIP_OPTIONS[:5])
    return Source(default, extras.split(), links.split(), is_true(no_index), trusted.split())


def uv_source(table: Any) -> Source:
    table = {**table, **table.get("pip", {})}
    default, extras, links = "", [], list(table.get("find-links", []))
    for index in table.get("index", []):
        url = with_login(index["url"], index.get("name", ""))
        if index.get("default") and index.get("format") != "flat":
            default = default or url
        elif not index.get("explicit"):
            extras.append(url)
    extras += table.get("extra-index-url", [])
    return Source(
        default or table.get("index-url", ""),
        extras,
        links,
        bool(table.get("no-index")),
        table.get("allow-insecure-host", []),
    )


def uv_variables() -> Source:
    default, old_default, extras, old_extras, links = (os.environ.get(it, "") for it in UV_INDEXES)
    defaults, others = (
        [with_login(url, name) for name, url in re.findall(r"(?:([\w.-]+)=)?(\S+)", it)]
        for it in (default or old_default, f"{extras} {old_extras}")
    )
    trusted = os.environ.get("UV_INSECURE_HOST", "").split()
    return Source("".join(defaults), others, [it for it in links.split(",") if it], False, trusted)


def list_source() -> Source:
    lines = [] if (ROOT / "uv.lock").is_file() else list(project.read_list())
    default, extras, links, no_index, trusted = (
        [it.value for it in lines if it.option == f"--{name}"] for name in PIP_OPTIONS[:5]
    )
    return Source("".join(default[-1:]), extras, links, bool(no_index), trusted)


def node_files() -> tuple[dict[str, str], list[Any]]:
    """The options of pip.conf, and each uv.toml by falling rank. The node may lack the tool that could tell them."""
    user = os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")
    system = (os.environ.get("XDG_CONFIG_DIRS") or "/etc/xdg").split(":")
    named = os.environ.get("PIP_CONFIG_FILE", "")
    own = [named] if os.path.exists(named) else [os.path.expanduser("~/.pip/pip.conf"), f"{user}/pip/pip.conf"]
    config = configparser.RawConfigParser(strict=False)
    config.read([] if named == os.devnull else [*(f"{it}/pip/pip.conf" for it in system), "/etc/pip.conf", *own])
    pip = {
        key.replace("_", "-"): value
        for it in ("global", "install")
        if it in config
        for key, value in config[it].items()
    }
    paths = [] if is_true(os.environ.get("UV_NO_CONFIG")) else [f"{it}/uv/uv.toml" for it in (user, *system, "/etc")]
    return pip, [project.toml(Path(it)) for it in many(os.environ.get("UV_CONFIG_FILE")) or paths]


def uv_only_settings() -> list[str]:
    """Those that the project or the task has."""
    table = project.uv_settings()
    given = {*table, *table.get("pip", {}), *setting("tool.uv")}
    variables = {name: f"UV_{name.replace('-dependencies', '').replace('-', '_').upper()}" for name in UV_ONLY}
    return [name for name in UV_ONLY if name in given or os.environ.get(variables[name])]


class Indexes:
    """Neither tool reads the other's settings, and would take a private name from the public index."""

    def __init__(self) -> None:
        pip_file, uv_files = node_files()
        variables = {
            it: value for it in PIP_OPTIONS if (value := os.environ.get(f"PIP_{it.upper().replace('-', '_')}"))
        }
        table = project.uv_settings()
        self.pip_file = pip_file
        self.listed, self.pip = list_source(), pip_source({**pip_file, **variables})
        self.uv = [uv_variables(), uv_source(table), *map(uv_source, uv_files)]
        self.all = [self.listed, *self.uv, self.pip]
        self.cert = variables.get("cert") or pip_file.get("cert")
        self.no_index = any(it.no_index for it in self.all)
        self.links = [link for it in self.all for link in it.links]
        self.named = [
            *many(table.get("index")),
            *setting("tool.poetry.source"),
            *(it for f in uv_files for it in many(f.get("index"))),
        ]
        for_uv, for_pip = self.uv[0].default, variables.get("index-url", "")
        if for_uv and for_pip and bare(for_uv) != bare(for_pip):
            raise SetupError(
                f"PIP_INDEX_URL names {bare(for_pip)}, but uv's variable names {bare(for_uv)}; give both one value"
            )
        self.chosen = self.listed.default or for_uv or self.uv[1].default or for_pip
        self.uv_default = next((it.default for it in self.uv if it.default), "")

    def needs_uv(self) -> bool:
        """uv prefers an added index, while pip takes the highest version from any."""
        known = {bare(url) for it in (self.pip, self.listed) for url in (it.default, *it.extras)}
        return not self.no_index and any(bare(url) not in known for it in self.uv for url in it.extras)

    def pip_option(self, name: str) -> str:
        return os.environ.get(f"PIP_{name.upper()}") or self.pip_file.get(name, "")

    def strategy(self, *, is_locked: bool) -> str:
        """Indexes that were added for pip follow pip's rule: the best version wins, whichever index has it."""
        is_for_uv = any(source.extras for source in self.uv) or "index-strategy" in uv_only_settings()
        if is_for_uv or not (self.pip.extras or self.listed.extras):
            return ""
        return "unsafe-first-match" if is_locked else "unsafe-best-match"

    def add_poetry_sources(self) -> None:
        """For a project that has a requirements.txt in place of poetry.lock."""
        known = {bare(url) for it in self.all for url in (it.default, *it.extras, *it.links)}
        sources = setting("tool.poetry.source")
        for source in sources:
            if self.no_index or "url" not in source or bare(source["url"]) in known:
                continue
            if len(sources) > 1 or source.get("priority", "primary") not in ("primary", "default"):
                raise SetupError(f"name Poetry's source {source['name']} in requirements.txt, or upload a poetry.lock")
            self.chosen = self.listed.default or self.login(source["url"])

    def login(self, url: str) -> str:
        known = [with_login(it.get("url", ""), it.get("name", "")) for it in self.named]
        known += [it for source in self.all for it in (source.default, *source.extras)]
        return next((it for it in known if "@" in it and bare(it) == bare(url)), url)

    def variables(self, *, uv: bool, index: str = "", alone: bool = False) -> dict[str, str]:
        """The variables for a tool. `index` is one that a lock names, and `alone` excludes all others."""
        default = self.chosen or (self.uv_default if uv else "") or self.pip.default or self.uv_default
        extras, links = [*self.listed.extras, *self.pip.extras], list(self.links)
        if index:
            location = self.login(index) if "://" in index else (ROOT / index).as_uri()
            if alone:
                default, extras, links = location, [], []
            extras.insert(0, location)
            # A lock does not say whether it means an index or a page of links.
            pages = [*self.links, *(it["url"] for it in self.named if it.get("format") == "flat")]
            if location.startswith("file:") or bare(index) in map(bare, pages):
                links.append(location)
        paths = [it if "://" in it else (ROOT / os.path.expanduser(it)) for it in links]
        links = [it if isinstance(it, str) else it.as_uri() for it in paths if isinstance(it, str) or it.exists()]
        trusted = [host for it in self.all for host in it.trusted]
        env = {name: value for name, value in os.environ.items() if not (alone and name in UV_INDEXES)}
        if not uv:
            # pip would skip a plain HTTP index, which uv and Poetry accept.
            trusted += [
                urlsplit(bare(it)).netloc
                for it in (default, index)
                if it.startswith("http:") and it != self.pip.default
            ]
            # A blank overrides pip.conf, while an empty value does not.
            lists = {"PIP_EXTRA_INDEX_URL": extras, "PIP_FIND_LINKS": links, "PIP_TRUSTED_HOST": trusted}
            new = {name: " ".join(values) or " " for name, values in lists.items()}
            new.update(PIP_INDEX_URL=default, PIP_NO_INDEX="1" if self.no_index else "")
        else:
            new = {
                "UV_FIND_LINKS": ",".join(links),
                "UV_INSECURE_HOST": " ".join(trusted),
                "UV_NO_CONFIG": "1" if alone else "",
            }
            new["UV_EXTRA_INDEX_URL"] = " ".join([*extras, *env.get("UV_EXTRA_INDEX_URL", "").split()])
            if alone or default != self.uv_default:
                new["UV_DEFAULT_INDEX"] = default
            new["UV_INDEX_STRATEGY"] = self.strategy(is_locked=bool(index))
            if self.cert and (default != self.uv_default or not shutil.which("uv")):
                env.setdefault("SSL_CERT_FILE", self.cert)
        return {**env, **{name: value for name, value in new.items() if value}}


def site_packages(prefix: Path) -> Path | None:
    return next((it.resolve() for it in prefix.glob("lib/*/site-packages")), None)


class Environment:
    """An environment, with the tool that installs into it."""

    def __init__(self, path: Path) -> None:
        self.path, self.python = path, path / "bin/python"
        self.indexes = Indexes()
        self.uv = shutil.which("uv")

    def create(self) -> None:
        wanted = project.wanted_python()
        missing = f"this node cannot provide Python {wanted}; install it there, or change .python-version or UV_PYTHON"
        if conda := project.conda_file():
            self.create_with_conda(conda)
            if wanted[:1].isdigit() and not has_version(str(self.python), wanted):
                raise SetupError(
                    f"{conda.name} does not give the Python of .python-version or UV_PYTHON; add python={wanted} to it"
                )
        elif self.uv:
            if not run(self.uv, "venv", *(["--python", wanted] if wanted and project.FOLLOW_ALL else []), self.path):
                if wanted and (project.FOLLOW_ALL or os.environ.get("UV_PYTHON")):
                    raise SetupError(missing)
                if not wanted or not run(
                    self.uv, "venv", "--python", setting("project.requires-python") or "3", self.path
                ):
                    raise SetupError(
                        "uv cannot create an environment; install a Python that suits the project on this node"
                    )
        else:
            minor = "".join(re.findall(r"\d+\.\d+", wanted)[:1])
            names = dict.fromkeys(
                [wanted, f"python{wanted}", f"python{minor or 3}", "python3", sys.executable][0 if wanted else 3 :]
            )
            pythons = [it for it in names if wanted and has_version(it, wanted)]
            if not (wanted and project.FOLLOW_ALL):
                pythons += [it for it in names if shutil.which(it)]
            for python in pythons:
                if run(python, "-I", "-m", "venv", self.path):
                    break
                shutil.rmtree(self.path, ignore_errors=True)
            else:
                raise SetupError(
                    "python3 cannot create an environment; install python3-venv or uv" if pythons else missing
                )
        if wanted[:1].isdigit() and not has_version(str(self.python), wanted):
            print(f"note: this node lacks Python {wanted} and uses another; --setup ringrift-env insists on it")
        # uv would replace the environment if it prefers another Python.
        os.environ.update(UV_PYTHON=str(self.python), UV_PROJECT_ENVIRONMENT=str(self.path))

    def create_with_conda(self, file: Path) -> None:
        tool = next(filter(shutil.which, ("micromamba", "mamba", "conda")), None)
        if not tool:
            raise SetupError(f"{file.name} needs micromamba, mamba or conda; install one on this node's PATH")
        if self.indexes.needs_uv() and re.search(r"\bpip\s*:", project.text(file)):
            raise SetupError(
                f"the pip section of {file.name} cannot use uv's added indexes; move it to requirements.txt"
            )
        env = {
            **self.indexes.variables(uv=False),
            "CONDA_ALWAYS_YES": "true",
            "MAMBA_ALWAYS_YES": "true",
            "PYTHONNOUSERSITE": "1",
        }
        if not os.access(env.get("HOME", ""), os.W_OK):
            env["HOME"] = str(self.path.parent)
        if not run(tool, "env", "create", "--prefix", self.path, "--file", file.name, env=env):
            raise SetupError(f"{tool} cannot create the environment; correct {file.name} by the lines above")

    def pip(self, command: str, python: Path | None = None) -> list[object]:
        if self.uv:
            no_index = ["--no-index"] if self.indexes.no_index and command == "install" else []
            return [self.uv, "pip", command, "--python", python or self.python, *no_index]
        return [python or self.python, "-I", "-m", "pip", "--disable-pip-version-check", "--no-input", command]

    def options_of_other_tool(self) -> list[str]:
        """Constraints and the consent to pre-releases, which each tool reads only in its own spelling."""
        if self.uv:
            is_listed = any(line.option == "--pre" for line in project.read_list())
            options = ["--prerelease=allow"] if is_listed or is_true(self.indexes.pip_option("pre")) else []
            # The option replaces uv's own variable.
            files = [*self.indexes.pip_option("constraint").split(), *os.environ.get("UV_CONSTRAINT", "").split()]
        else:
            options = []
            files = os.environ.get("UV_CONSTRAINT", "").split()
            name = "constraint-dependencies"
            if constraints := project.uv_settings().get(name) or setting(f"tool.uv.{name}"):
                files.append(self.listed(constraints))
        return [*options, *(f"--constraint={file}" for file in files)]

    def listed(self, lines: Iterable[object]) -> str:
        """A temporary list for `-r` or `-c`."""
        with tempfile.NamedTemporaryFile("w", suffix=".txt", delete=False) as file:
            file.writelines(f"{it}\n" for it in lines)
        return file.name

    def install(self, *words: object, index: str = "", alone: bool = False, remedy: str = "") -> None:
        if self.indexes.no_index:
            # The user has replaced all indexes by files.
            index, alone = "" if "://" in index else index, False
        if not run(
            *self.pip("install"), *words, env=self.indexes.variables(uv=bool(self.uv), index=index, alone=alone)
        ):
            remedy = remedy or "correct the requirements, or skip them with --setup true"
            raise SetupError(f"{'uv' if self.uv else 'pip'} failed for the reason above; {remedy}")

    def helper(self, path: Path, requirements: list[str], *, is_tool: bool = True) -> Path | None:
        """Installs into another environment of the same Python. Returns its interpreter, or None on a failure."""
        python = path / "bin/python"
        if not path.exists():
            create = [self.uv, "venv", "--quiet"] if self.uv else [self.python, "-I", "-m", "venv", "--without-pip"]
            if not run(*create, path):
                return None
            # Borrowing pip saves seconds.
            if not self.uv and (pip := ask(self.python, "-I", "-c", "import pip; print(pip.__path__[0])")):
                Path(f"{site_packages(path)}/pip").symlink_to(pip.strip())
        env, flags = self.indexes.variables(uv=bool(self.uv)), []
        env.update(PIP_REQUIRE_HASHES="0", UV_REQUIRE_HASHES="0")
        if is_tool:
            # An offline node should reach the fallback soon, and the project's constraints are not meant for tools.
            env.update(PIP_RETRIES="1", PIP_CONSTRAINT=" ", UV_CONSTRAINT=os.devnull)
            flags = [] if self.uv else ["--no-compile", "--prefer-binary", "--timeout=15"]
        elif self.uv:
            flags = ["--compile-bytecode"]
        is_done = (
            not requirements
            or ask(*self.pip("install", python), *flags, *requirements, env=env, quiet=True) is not None
        )
        return python if is_done else None

    def find_uv(self) -> str | None:
        """A fetched one stays beside the environment, for tasks that begin with `uv run`."""
        if self.uv:
            return self.uv
        path = Path(f"{self.path}-uv")
        print("Fetching uv, which this node lacks")
        return str(path / "bin/uv") if self.helper(path, ["--only-binary=uv", "uv>=0.8,<1"]) else None

    def export_poetry(self) -> str | None:
        """poetry.lock as a list, or None if this node cannot get Poetry."""
        scratch = Path(tempfile.mkdtemp())
        env = {
            **os.environ,
            "VIRTUAL_ENV": str(self.path),
            "POETRY_CACHE_DIR": str(scratch),
            "POETRY_KEYRING_ENABLED": "false",
        }
        poetry: list[object] = ["poetry"]
        if ask("poetry", "help", "export", env=env, quiet=True) is None:
            print("Fetching Poetry with its export plugin, which this node lacks")
            # Older versions cannot read [project].
            python = self.helper(
                scratch / "poetry", [f"poetry>={2 if setting('project') else 1.8},<3", "poetry-plugin-export"]
            )
            if not python:
                return None
            poetry = [python, "-I", "-m", "poetry"]
        if not (ROOT / "poetry.lock").is_file() and not run(*poetry, "lock", env=env):
            raise SetupError("Poetry cannot resolve the dependencies; run `poetry lock`, and upload poetry.lock")
        groups = ",".join(project.poetry_groups())
        extras = ["--all-extras"] if choice.CHOSEN.all_extras else [f"--extras={name}" for name in choice.CHOSEN.extra]
        flags = ["--without-urls", "--only", groups, *extras, "--output", scratch / "list"]
        if not run(*poetry, "export", *flags, env=env):
            raise SetupError(
                "Poetry cannot follow poetry.lock for the reason above; run `poetry lock`, and submit again"
            )
        return project.text(scratch / "list")

    def poetry_requirements(self, groups: list[str]) -> list[str]:
        """The dependencies of pyproject.toml in the standard syntax."""
        if project.has_static_dependencies() and groups == ["main"] and not setting("tool.poetry.dependencies"):
            return list(setting("project.dependencies"))
        python = self.helper(Path(tempfile.mkdtemp()) / "core", ["poetry-core"])
        if not python and project.has_static_dependencies() and not setting("tool.poetry.dependencies"):
            # The lock gives their versions.
            tables = [
                setting("tool.poetry.group").get(it, {}).get("dependencies") or setting("dependency-groups").get(it, [])
                for it in groups
            ]
            return [*setting("project.dependencies"), *(it for table in tables for it in table if isinstance(it, str))]
        if not python:
            raise SetupError(
                "[tool.poetry] needs the package poetry-core, which this node cannot fetch; add it to your index"
            )
        output = ask(python, "-I", "-c", "import sys; sys.tracebacklimit = 0" + POETRY_REQUIREMENTS, *groups)
        if output is None:
            raise SetupError("Poetry cannot read pyproject.toml; correct it with the help of `poetry check`")
        return output.splitlines()


def has_version(python: str, wanted: str) -> bool:
    version = ask(python, "-I", "-c", "import sys; print('%d.%d.%d.' % sys.version_info[:3])", quiet=True)
    return version is not None and (python == wanted or version.startswith(re.sub("^c?python[-@]?", "", wanted) + "."))
