"""The steps that give a snapshot its Python environment: docs/guides/environments.md.

plan LOCAL          writes LOCAL/key, which is equal for snapshots that can share an environment,
                    and LOCAL/variables with the names of those that the requirements refer to
install LOCAL ENV   lets the tools install everything, then takes the snapshot's own packages out again
link LOCAL ENV      builds those packages from this snapshot into LOCAL
"""

from __future__ import annotations

import configparser
import json
import os
import re
import shlex
import shutil
import sys
import tempfile
import zipfile
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import unquote

import choice
import project
from project import LIST, ROOT, Line, Locked, SetupError, name_of, setting, text
from tools import Environment, ask, bare, run, site_packages, uv_only_settings

STALE = "{0}.lock does not match pyproject.toml{1}; run `{0} lock`, and submit again"
ADD_LOCAL = "import os, site; at = os.getenv('RINGRIFT_LOCAL_PACKAGES'); at and site.addsitedir(at + '/{}')\n"
# Calls a hook of PEP 517 or 660. pip would start the backend three times, in a new environment.
HOOK = """
import functools, importlib, json, os, sys
sys.tracebacklimit = 0
system, hook, kind, output = json.loads(sys.argv.pop())
sys.path[:0] = map(os.path.abspath, system.get("backend-path", []))
module, _, name = system.get("build-backend", "setuptools.build_meta:__legacy__").partition(":")
backend = functools.reduce(getattr, filter(None, name.split(".")), importlib.import_module(module))
result = getattr(backend, "build_" + kind)(output) if hook == "build" else getattr(backend, hook + "_" + kind, list)()
with open(output + "/result", "w") as file:
    json.dump(result, file)
"""


class Package(NamedTuple):
    """A local source package. `builder` is the Python that has its build requirements, if they are kept."""

    name: str
    path: str
    editable: bool
    requires: list[str]
    builder: str = ""


def installed(prefix: Path) -> dict[str, Path]:
    return {name_of(it.name.split("-")[0]): it for it in prefix.glob("lib/*/site-packages/*.dist-info")}


def origin(info: Path) -> Any:
    return json.loads(text(info / "direct_url.json") or "{}")


def metadata(info: Path, field: str) -> list[str]:
    head = text(info / "METADATA").split("\n\n")[0]
    return sorted(unquote(it).replace(str(ROOT), "").strip() for it in re.findall(f"(?m)^{field}:(.*)", head))


def install_export(env: Environment, export: str, lock: list[Locked]) -> None:
    """Installs each package from the index that the lock has for it, which exports leave out."""
    indexes = {(it.name, it.version): it.registry for it in lock}
    batches: dict[tuple[bool, str, bool], list[Line]] = {}
    for line in project.parse_list(export):
        pin = re.match(r"[^\s;@]+==([^\s;]+)", line.value)
        index = indexes[name_of(line.value), pin[1]] if pin else None
        # pip wants hashes for all of a list, or for none.
        batches.setdefault((index is None, index or "", "--hash" in line.value), []).append(line)
    for (_, index, is_hashed), lines in sorted(batches.items()):
        remedy = f"this node needs the locked files from {bare(index) or 'its index'}, and a Python that suits them"
        words = ["--no-deps", "-r", env.listed(lines)]
        try:
            env.install(*words, index=index, alone=bool(index), remedy=remedy)
        except SetupError:
            if not index or not is_hashed:
                raise
            print("Trying again with the usual indexes too, for build requirements; the hashes admit no other package")
            env.install(*words, index=index, remedy=remedy)


def pins(lock: list[Locked]) -> list[str]:
    names = [it.name for it in lock]
    pinned = [it for it in lock if it.registry is not None and (it.marker or names.count(it.name) == 1)]
    return [f"{it.name}=={it.version}" + (f" ; {it.marker}" if names.count(it.name) > 1 else "") for it in pinned]


def install_pinned(env: Environment, tool: str, requirements: list[str], paths: list[str]) -> None:
    """Follows a lock without its tool, as far as constraints can."""
    print(f"note: this node cannot get {tool}, so it follows the versions of {tool}.lock without checking hashes")
    lock = project.read_lock(f"{tool}.lock")
    remedy = f"install {'uv' if tool == 'uv' else 'Poetry with poetry-plugin-export'} on this node"
    indexes = {it.registry for it in lock if it.registry is not None}
    if len(indexes) > 1 and not env.indexes.no_index:
        raise SetupError(f"{tool}.lock names several indexes, which pip cannot keep apart; {remedy}")
    if missing := {name_of(it) for it in requirements if ";" not in it} - {it.name for it in lock}:
        raise SetupError(STALE.format(tool, f": it lacks {', '.join(sorted(missing))}"))
    before, index = installed(env.path), min(indexes, default="")
    remedy = f"run `{tool} lock` if pyproject.toml has changed, or {remedy}"
    if requirements or paths:
        env.install("-c", env.listed(pins(lock)), *requirements, *paths, index=index, alone=bool(index), remedy=remedy)
    for name, info in installed(env.path).items():
        source = origin(info)
        if name in before or "dir_info" in source:
            continue
        commit = source.get("vcs_info", {}).get("commit_id", "")
        same = [it for it in lock if it.name == name]
        # Constraints have settled a single version, however its metadata spells it.
        same = [it for it in same if (len(same) == 1 and not source) or [it.version] == metadata(info, "Version")]
        if not any(commit in str(it.source) and (it.registry is None) == bool(source) for it in same):
            raise SetupError(f"{tool}.lock does not have the {name} that is required; {remedy}")


def source_paths(*, is_locked: bool) -> list[str]:
    """Arguments for pip from [tool.uv.sources], without which it would take those names from its index."""
    members, found = project.members(), {}
    for package in sorted(project.Inputs().packages):
        for name, source in project.uv_sources(package):
            path = (
                package / source["path"] if "path" in source else members.get(name) if "workspace" in source else None
            )
            if path:
                found[name] = ("--editable=" if source.get("editable", "workspace" in source) else "") + str(
                    path.resolve()
                )
            elif not (is_locked and "index" in source) and name != name_of(setting("project.name") or ""):
                raise SetupError(f"pip cannot install {name} from [tool.uv.sources]; install uv on this node")
    return list(found.values())


def check_uv_sources(lock: list[Locked]) -> None:
    """Refuses a lock that takes a package from another place than pyproject.toml does."""
    urls = {it.get("name"): it["url"] for it in setting("tool.uv.index")}
    has_default = any(it.get("default") for it in setting("tool.uv.index")) or setting("tool.uv.index-url")
    if has_default and "//pypi.org/" not in str(setting("tool.uv")) and any(it.registry == "" for it in lock):
        raise SetupError(STALE.format("uv", " in the default index"))
    for name, source in project.uv_sources():
        places = " ".join(unquote(value) for it in lock if it.name == name for value in it.source.values())
        wanted = [
            urls.get(source.get("index", ""), ""),
            *(source.get(it, "") for it in ("git", "url", "path", "rev", "tag", "branch")),
        ]
        parts = [re.sub(r"^(git\+|file://|\./)|\.git$", "", bare(unquote(it))) for it in wanted]
        if places and not {"marker", "extra", "group"} & set(source) and not all(it in bare(places) for it in parts):
            raise SetupError(STALE.format("uv", f" in the source of {name}"))


def install_uv_lock(env: Environment) -> None:
    lock = project.read_lock("uv.lock")
    uv = env.find_uv()
    # This also fails for a good lock on a node with a mirror, so a failure only calls for a closer look.
    is_fresh = uv and ask(uv, "lock", "--locked", "--offline", quiet=True) is not None
    if not is_fresh:
        check_uv_sources(lock)
    if not uv:
        paths = [*source_paths(is_locked=True), *(["."] if "dependencies" in setting("project.dynamic") else [])]
        install_pinned(env, "uv", project.uv_requirements(), paths)
        return
    failure = SetupError("uv cannot follow uv.lock for the reason above; if pyproject.toml has changed, run `uv lock`")
    # Only the top directory is on the path of tasks, so a chosen member must be installed.
    has_member = choice.CHOSEN.package or choice.CHOSEN.all_packages
    if env.uv and not env.indexes.no_index and not project.conda_file():
        chosen = [*choice.WORDS, *([] if has_member else ["--no-install-project"])]
        if not run(uv, "sync", "--frozen", *chosen, env=env.indexes.variables(uv=True)):
            raise failure
    else:
        # `uv sync` fetches the lock's own addresses, which a node with a mirror for pip may not reach.
        chosen = [*choice.WORDS, *([] if has_member else ["--no-emit-project"])]
        export = ask(uv, "export", "--frozen", *chosen, "--color=never")
        if export is None:
            raise failure
        install_export(env, export, lock)
    if not is_fresh:
        wanted = [re.sub(r"@\s*[^\s;]+", "", it) for it in (*project.uv_requirements(), *dynamic_requirements())]
        flags = [
            "--quiet",
            "--dry-run",
            "--offline",
            "--no-index",
            "--no-cache",
            "--no-sources",
            "--python",
            env.python,
        ]
        # With no place to fetch from, this succeeds only if the environment has everything.
        plain = {name: value for name, value in os.environ.items() if not name.startswith("UV_")}
        for flag, name in ("--override", "override"), ("--constraint", "constraint"):
            flags += [flag, env.listed(setting(f"tool.uv.{name}-dependencies"))]
        if excluded := setting("tool.uv.exclude-dependencies"):
            flags += ["--excludes", env.listed(excluded)]
        if wanted and not run(uv, "pip", "install", "--no-config", *flags, *wanted, env=plain):
            raise SetupError(STALE.format("uv", ""))
        print("note: uv.lock meets the requirements and was followed, but `uv lock --check` fails on this node")


def install_by_new_lock(env: Environment) -> None:
    """Extras and groups of a project without a lock, which `uv run` would also write first."""
    uv = env.find_uv()
    if not uv:
        raise SetupError(f"without a lock, only uv can follow {' '.join(choice.WORDS)}; install it on this node")
    if not run(uv, "lock", env=env.indexes.variables(uv=True)):
        raise SetupError("uv cannot lock the project for the reason above; run `uv lock`, and upload uv.lock")
    install_uv_lock(env)
    (ROOT / "uv.lock").unlink()
    install_list(env, [])


def install_pylock(env: Environment, lock: Path) -> None:
    refuse_choices_for(lock.name, "--extra", "--all-extras", "--group")
    env.uv = env.find_uv()
    if not env.uv:
        raise SetupError(f"{lock.name} needs uv, which this node cannot get; install it there")
    chosen = [f"--extra={name}" for name in choice.CHOSEN.extra] + [f"--group={name}" for name in choice.CHOSEN.group]
    if choice.CHOSEN.all_extras:
        chosen.append("--all-extras")
    env.install("-r", lock.name, *chosen, remedy=f"write {lock.name} again with the tool that made it")


def refuse_choices_for(file: str, *supported: str) -> None:
    """An option that only leaves packages out does no harm if it has no effect."""
    if others := [option for option in choice.others_than(*supported) if not option.startswith("--no-")]:
        raise SetupError(f"{file} cannot be installed with {', '.join(others)}; use a --setup command of your own")


def dynamic_requirements() -> list[str]:
    files = project.many(setting("tool.setuptools.dynamic.dependencies.file"))
    return [it.value for file in files for it in project.read_list(ROOT / file) if not it.option]


def install_poetry_lock(env: Environment) -> None:
    refuse_choices_for("poetry.lock", "--extra", "--all-extras", "--group", "--all-groups")
    before, export = installed(env.path), env.export_poetry()
    lock = project.read_lock("poetry.lock")
    if export is not None:
        install_export(env, export, lock)
        # Each line has the project's range of Pythons as a marker, so another Python skips them all.
        direct = [
            it.name for it in lock if not it.marker and re.search(f"(?m)^{it.name}==(?!.*(platform|os_name))", export)
        ]
        if direct and installed(env.path) == before and not set(direct) <= set(before):
            versions = project.toml(ROOT / "poetry.lock")["metadata"]["python-versions"]
            raise SetupError(
                f"poetry.lock is for Python {versions}; install that on this node, and name it in .python-version"
            )
    elif (ROOT / "poetry.lock").is_file():
        refuse_choices_for("Without Poetry, poetry.lock", "--group", "--all-groups")
        install_pinned(env, "poetry", env.poetry_requirements(project.poetry_groups()), [])
    else:
        raise SetupError(
            "only Poetry can follow [[tool.poetry.source]], and this node cannot get it; upload a poetry.lock"
        )
    if LIST.is_file():
        install_list(
            env,
            ["-c", env.listed(pins(lock))],
            "requirements.txt must agree with poetry.lock, or be in .ringriftignore",
        )
    elif not env.uv and not project.has_static_dependencies() and setting("tool.poetry.package-mode") is not False:
        # As without a lock, pip provides the entry points. Many such projects cannot be built, and need not be.
        with suppress(SetupError):
            env.install("--no-deps", ".")


def install_list(env: Environment, others: list[str], remedy: str = "", options: Iterable[str] = ()) -> None:
    lines = [Line(o, shlex.quote(v) if o and v.startswith("/") else v) for o, v in project.read_list()]
    hashed = [it for it in lines if "--hash" in it.value]
    if hashed and not env.uv:
        # One hash makes pip demand them for everything. The second call keeps the pins, so it replaces nothing.
        listed = [it for it in lines if it.option not in ("", "--editable")]
        is_strict = Line("--require-hashes", "") in lines
        env.install(*(["-r", LIST.name] if is_strict else ["--no-deps", "-r", env.listed(listed + hashed)]))
        plain = [re.sub(r"\s--hash[=\s]+\S+", "", str(it)) for it in lines if it.option != "--require-hashes"]
        if others or not project.is_true(os.environ.get("PIP_REQUIRE_HASHES")):
            env.install("-r", env.listed(plain), *others, *options, remedy=remedy)
    elif lines or others:
        # uv expands variables in URLs, and pip also in versions.
        is_expanded = env.uv and re.search(r"(?m)^\w[^/#\n]*\$\{", text(LIST))
        file = env.listed(lines) if is_expanded else LIST.name
        env.install(*(["-r", file] if lines else []), *others, *options, remedy=remedy)


def install_unlocked(env: Environment) -> None:
    env.indexes.add_poetry_sources()
    sources = [it for package in project.Inputs().packages for _, it in project.uv_sources(package)]
    uv_only = uv_only_settings()
    if uv_only or env.indexes.needs_uv() or any("path" not in it for it in sources):
        env.uv = env.find_uv()
    if uv_only and not env.uv:
        raise SetupError(f"pip cannot follow uv's {', '.join(uv_only)}; install uv on this node")
    if not env.uv and env.indexes.needs_uv():
        raise SetupError(
            "pip cannot prefer an index that is added for uv; install uv on this node, or make that index the default"
        )
    is_listed = any(
        it.option in ("", "--editable") and project.local_path(it.value) == ROOT for it in project.read_list()
    )
    has_list = LIST.is_file() or project.conda_file() is not None
    if setting("tool.poetry.package-mode") is False and not has_list:
        own = env.poetry_requirements(["main"])
    elif not setting("project") and has_list:
        own = []
    elif project.FOLLOW_ALL and not setting("project") and not setting("tool.poetry"):
        if not (ROOT / "setup.py").exists() and "[options" in text(ROOT / "setup.cfg"):
            # The tools do not take a lone setup.cfg for a project.
            (ROOT / "pyproject.toml").touch()
        is_package = (ROOT / "setup.py").exists() or "[options" in text(ROOT / "setup.cfg") or setting("build-system")
        own = ["-e", "."] if is_package else []
    elif env.uv:
        own = ["-r", "pyproject.toml"]
    elif project.has_static_dependencies():
        own = list(setting("project.dependencies"))
    else:
        # Otherwise only the build backend knows the dependencies.
        own = [] if is_listed else (dynamic_requirements() if has_list else []) or ["."]
    install_list(env, own if env.uv else [*own, *source_paths(is_locked=False)], options=env.options_of_other_tool())


def call_hook(package: Package, hook: str, output: Path) -> Any:
    """Returns the hook's result, or None if it fails."""
    directory = ROOT / package.path
    request = [setting("build-system", directory), hook, "editable" if package.editable else "wheel", str(output)]
    env = {**os.environ, "PATH": f"{Path(package.builder).parent}:{os.environ.get('PATH', '')}"}
    is_done = run(package.builder, "-I", "-c", HOOK, json.dumps(request), env=env, cwd=directory)
    return json.loads(text(output / "result")) if is_done else None


def with_builder(env: Environment, package: Package) -> Package:
    """Keeps the build requirements beside the environment, unless the build has settings that only its tool knows."""
    directory, path = ROOT / package.path, Path(f"{env.path}-build-{package.name}")
    requires = setting("build-system", directory).get("requires", ["setuptools>=40.8.0"])
    settings = str([*os.environ, setting("tool.uv"), project.toml(ROOT / "uv.toml")])
    sources = dict(project.uv_sources() + project.uv_sources(directory))
    if re.search("(?i)build.isolation|config.settings|extra.build|build.constraint", settings):
        return package
    if any("@" in it or name_of(it) in sources for it in requires) or not (
        python := env.helper(path, requires, is_tool=False)
    ):
        return package
    kept = package._replace(builder=str(python))
    more = call_hook(kept, "get_requires_for_build", Path(tempfile.mkdtemp()))
    return kept if more is not None and env.helper(path, more, is_tool=False) else package


def take_out_local_packages(env: Environment, site: Path) -> list[Package]:
    """The tools record where each package came from, so nothing here depends on how it was asked for."""
    packages = []
    for name, info in installed(env.path).items():
        source = origin(info)
        path = Path(unquote(re.sub("^file://", "", source.get("url", "/"))), source.get("subdirectory", "")).resolve()
        if not source.get("url", "").startswith("file:") or not project.is_inside(path):
            continue
        if "dir_info" in source:
            editable = bool(source["dir_info"].get("editable"))
            packages.append(Package(name, os.path.relpath(path), editable, metadata(info, "Requires-Dist")))
        else:
            (info / "direct_url.json").unlink()
    # Older versions of pip run `setup.py develop`.
    for egg in site.glob("*.egg-link"):
        if project.is_inside(path := Path(*text(egg).splitlines()).resolve()):
            packages.append(Package(name_of(egg.stem), os.path.relpath(path), True, ["?"]))
    if packages and not run(
        *env.pip("uninstall"), "--quiet", *([] if env.uv else ["--yes"]), *(it.name for it in packages)
    ):
        raise SetupError(
            "cannot take the local packages out of the shared environment; install them with a --setup command"
        )
    return [with_builder(env, it) for it in packages]


@contextmanager
def git_version(packages: Iterable[Path]) -> Iterator[None]:
    """Gives setuptools-scm and hatch-vcs what `git archive` would. Their variable would also reach the dependencies."""
    commit, describe = os.environ.get("RINGRIFT_GIT_COMMIT") or "0" * 40, os.environ.get("RINGRIFT_GIT_DESCRIBE")
    with ExitStack() as undo:
        for package in packages:
            config = "".join(text(package / it) for it in project.PACKAGE_FILES)
            has_own = (package / "PKG-INFO").exists() or (not describe and re.search("fallback.version", config))
            if has_own or not re.search("setuptools.scm|hatch.vcs|use_scm_version", config):
                continue
            for file in (it / ".git_archival.txt" for it in (package, *package.parents) if project.is_inside(it)):
                if not file.exists():
                    undo.callback(file.unlink)
                elif "$Format" in text(file):
                    undo.callback(file.write_bytes, file.read_bytes())
                else:
                    continue
                file.write_text(f"node: {commit}\n" + (f"describe-name: {describe}\n" if describe else ""))
        yield


def install(path: Path) -> None:
    env, packages = Environment(path), []
    with git_version(project.Inputs().packages):
        env.create()
        site = site_packages(path)
        if not site and (LIST.is_file() or setting("project") or setting("tool.poetry")):
            raise SetupError("the conda environment has no Python for the other requirements; add python and pip to it")
        if (ROOT / "uv.lock").is_file():
            install_uv_lock(env)
        elif lock := project.pylock():
            install_pylock(env, lock)
        elif (ROOT / "poetry.lock").is_file() or (setting("tool.poetry.source") and not LIST.is_file()):
            install_poetry_lock(env)
        elif choice.WORDS and setting("project"):
            install_by_new_lock(env)
        else:
            if choice.WORDS:
                print(f"note: {' '.join(choice.WORDS)} has no effect without [project] in pyproject.toml")
            install_unlocked(env)
        if site:
            (site / "ringrift-local.pth").write_text(ADD_LOCAL.format(site.relative_to(path.resolve())))
            packages = take_out_local_packages(env, site)
    Path(f"{path}-local.json").write_text(json.dumps({"packages": packages, "uv": env.uv}))


def unpack(wheel: Path, local: Path, site: Path, python: Path) -> None:
    """Installs a wheel. Starting pip for this would take longer than the build."""
    # A shebang can have neither blanks nor a long path.
    start = f"#!/bin/sh\n'''exec' {shlex.quote(str(python))} \"$0\" \"$@\"\n' '''\n"
    places = {"purelib": site, "platlib": site, "scripts": local / "bin", "headers": local / "include", "data": local}
    if len(str(python)) < 125 and " " not in str(python):
        start = f"#!{python}\n"

    def write(path: Path, content: bytes, mode: int) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        path.chmod(0o755 if mode & 0o111 or path.parent == local / "bin" else 0o644)

    with zipfile.ZipFile(wheel) as archive:
        for item in (it for it in archive.infolist() if not it.is_dir()):
            content, data = archive.read(item), re.match(r"[^/]+\.data/(\w+)/(.*)", item.filename)
            if data and content.startswith(b"#!python"):
                content = start.encode() + content.partition(b"\n")[2]
            write(places[data[1]] / data[2] if data else site / item.filename, content, item.external_attr >> 16)
            if re.fullmatch(r"[^/]+\.dist-info/entry_points.txt", item.filename):
                scripts = "".join(re.findall(r"(?ms)^\[(?:console|gui)_scripts\](.*?)(?=^\[|\Z)", content.decode()))
                for name, module, function in re.findall(r"(\S+?)\s*=\s*([\w.]+)\s*:\s*([\w.]+)", scripts):
                    code = f"import sys\nfrom {module} import {function.split('.')[0]}\n"
                    write(
                        local / "bin" / name,
                        f"{start}{code}if __name__ == '__main__':\n    sys.exit({function}())\n".encode(),
                        0,
                    )


def link(local: Path, path: Path) -> None:
    record, shared = json.loads(text(Path(f"{path}-local.json"))), site_packages(path)
    packages = [Package(*it) for it in record["packages"]]
    if not packages or not shared:
        return
    site = local / shared.relative_to(path.resolve())
    # An earlier attempt may have stopped halfway.
    shutil.rmtree(site, ignore_errors=True)
    site.mkdir(parents=True)
    if not (local / "lib64").exists():
        (local / "lib64").symlink_to("lib")
    with git_version(ROOT / it.path for it in packages):
        for package in packages:
            output = Path(tempfile.mkdtemp())
            if package.builder and (wheel := call_hook(package, "build", output)):
                unpack(output / wheel, local, site, path / "bin/python")
            else:
                env = Environment(path)
                env.uv = record["uv"]
                flags = ["--reinstall" if env.uv else "--ignore-installed", *(["-e"] if package.editable else [])]
                env.install(
                    "--no-deps",
                    "--prefix",
                    local,
                    *flags,
                    ROOT / package.path,
                    remedy=f"correct the build of {package.name}",
                )
            check_requirements(package, installed(local).get(package.name), {it.name for it in packages})
    # With a prefix, `setup.py develop` leaves its package off the path.
    for egg in site.glob("*.egg-link"):
        egg.with_suffix(".pth").write_text(text(egg).splitlines()[0])


def check_requirements(package: Package, info: Path | None, local_names: set[str]) -> None:
    """A build script can compute requirements in ways that the key cannot see."""
    if info and package.requires != ["?"]:
        changed = {name_of(it) for it in set(metadata(info, "Requires-Dist")) ^ set(package.requires)} - local_names
        if changed:
            raise SetupError(
                f"{package.name} has changed its requirement of {', '.join(sorted(changed))} unnoticed; "
                "edit its setup.py or your requirements.txt to rebuild the environment (a comment is enough)"
            )


def main(step: str, local: str, environment: str = "") -> None:
    with tempfile.TemporaryDirectory(dir=local) as tempfile.tempdir:
        if step == "plan":
            inputs = project.Inputs()
            Path(local, "key").write_text(inputs.key())
            Path(local, "variables").write_text(" ".join(sorted(inputs.variables)))
        elif step == "install":
            install(Path(environment))
        else:
            link(Path(local), Path(environment))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except SetupError as error:
        sys.exit(f"error: {error}")
    except (OSError, ValueError, LookupError, TypeError, AttributeError, configparser.Error) as error:
        sys.exit(
            f"error: cannot follow the project's files ({type(error).__name__}: {error}); correct them, or use --setup"
        )
