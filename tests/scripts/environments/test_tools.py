"""Real uv, Poetry, micromamba and build backends."""

import os
import shutil
import sys
from pathlib import Path

import test_pip
from lab import PROJECT, Lab, write
from test_pip import NEEDS_DEMO

TOOLS = Path(os.environ["ENVIRONMENT_TOOLS"])
SETUPTOOLS = '[build-system]\nrequires = ["setuptools"]\nbuild-backend = "setuptools.build_meta"\n'
SUB = {"sub/pyproject.toml": SETUPTOOLS + PROJECT.replace("app", "sub"), "sub/sub.py": "print('old')"}
VERSION = "from importlib.metadata import version; print(version('app'))"
EXTENSION = """#include <Python.h>
static PyModuleDef module = {PyModuleDef_HEAD_INIT, "fast"};
PyMODINIT_FUNC PyInit_fast(void) { puts("old"); return PyModule_Create(&module); }
"""


def offer_tools(index):
    for wheel in (TOOLS / "wheels").iterdir():
        directory = index / wheel.name.split("-")[0].lower().replace("_", "-").replace(".", "-")
        directory.mkdir(exist_ok=True)
        (directory / wheel.name).symlink_to(wheel)


class WithPip(Lab):
    """The node can fetch the tools from its index."""

    programs = ()

    def setUp(self):
        super().setUp()
        offer_tools(self.top / "public")
        for name in self.programs:
            (self.top / "bin" / name).symlink_to(TOOLS / "python/bin" / name)

    def lock(self, tool, pyproject):
        """Locks while the indexes have only version 1."""
        self.write({"pyproject.toml": pyproject})
        newer = {it: it.read_bytes() for it in self.top.glob("p*/*/*-2-py3-none-any.whl")}
        for path in newer:
            path.unlink()
        variables = {"UV_DEFAULT_INDEX": self.public, "UV_PYTHON": sys.executable, "POETRY_VIRTUALENVS_CREATE": "false"}
        self.call([tool, "lock", "--no-cache"], self.project, PATH=f"{TOOLS}/python/bin", **variables)
        for path, content in newer.items():
            path.write_bytes(content)

    def test_uv_lock_with_groups_two_indexes_and_a_workspace(self):
        pyproject = f"""{PROJECT}dependencies = ["demo", "sub"]
            [dependency-groups]
            train = ["other"]
            [tool.uv]
            default-groups = ["train"]
            workspace.members = ["sub"]
            sources = {{ demo.index = "lab", sub.workspace = true }}
            index = [{{ name = "lab", url = "{self.private}", explicit = true }}]
        """
        self.write({**SUB, "pyproject.toml": pyproject})
        self.expect("import demo, sub", "private2 old")
        self.lock("uv", pyproject)
        self.expect("import demo, other, sub", "private1 public1 old")
        self.expect_edit({"sub/sub.py": "print('new')"}, ["python3", "-c", "import sub"], "new")
        for old, new in ('"other"', '"other>1"'), ("demo.index", "other.index"):
            self.write({"pyproject.toml": pyproject.replace(old, new)})
            self.expect_refusal("run `uv lock`")

    def test_poetry_lock_with_groups_two_indexes_and_a_path(self):
        pyproject = f"""[tool.poetry]
            package-mode = false
            source = [
                {{ name = "main", url = "{self.public}" }},
                {{ name = "lab", url = "{self.private}", priority = "explicit" }},
            ]
            [tool.poetry.dependencies]
            python = "^3.8"
            demo = {{ version = "*", source = "lab" }}
            sub = {{ path = "sub", develop = true }}
            [tool.poetry.group.dev.dependencies]
            other = ">=1"
        """
        self.write(SUB)
        self.lock("poetry", pyproject)
        self.expect("import demo, other, sub", "private1 public1 old")
        self.expect_edit({"sub/sub.py": "print('new')"}, ["python3", "-c", "import sub"], "new")
        if self.programs:
            self.write({"pyproject.toml": pyproject.replace(">=1", ">=2")})
            self.expect_refusal("run `poetry lock`")
            (self.project / "poetry.lock").unlink()
            self.expect("import demo, other", "private2 public2")

    def test_poetry_without_a_package_or_a_lock(self):
        self.write({"pyproject.toml": '[tool.poetry]\npackage-mode = false\ndependencies.demo = "^1"'})
        self.expect("import demo", "public1")

    def test_versions_from_git(self):
        for system in (
            'requires = ["setuptools", "setuptools-scm"]\n[tool.setuptools_scm]',
            'requires = ["hatchling", "hatch-vcs"]\nbuild-backend = "hatchling.build"\n'
            '[tool.hatch.version]\nsource = "vcs"',
        ):
            pyproject = f'[project]\nname = "app"\ndynamic = ["version"]\n[build-system]\n{system}'
            self.write({"pyproject.toml": pyproject, "requirements.txt": "-e .", "src/app/__init__.py": ""})
            self.expect("import app", "")
            for describe, version in ("v1.2-0-gabcdef0", "1.2"), ("v1.2-3-gabcdef0", "1.3.dev3+gabcdef0"):
                self.variables["RINGRIFT_GIT_DESCRIBE"] = describe
                self.plan()
                self.step("link", self.env)
                self.assertEqual(self.task("python3", "-c", VERSION), version)
            del self.variables["RINGRIFT_GIT_DESCRIBE"]

    def test_a_lone_setup_script_with_an_extension(self):
        for name in "cc", "gcc", "as", "ld":
            (self.top / "bin" / name).symlink_to(shutil.which(name))
        self.variables.update(RINGRIFT_FOLLOW_ALL="1", CC="cc")
        call = "setup(name='app', install_requires=['demo'], ext_modules=[Extension('fast', ['fast.c'])])"
        self.write({"setup.py": f"from setuptools import *\n{call}", "fast.c": EXTENSION})
        self.expect("import demo, fast", "public2 old")
        self.expect_edit({"fast.c": EXTENSION.replace("old", "new")}, ["python3", "-c", "import fast"], "new")

    def test_a_lone_setup_cfg(self):
        self.variables["RINGRIFT_FOLLOW_ALL"] = "1"
        self.write({"setup.cfg": "[metadata]\nname = app\n[options]\ninstall_requires = demo", "app.py": ""})
        self.expect("import demo, app", "public2")
        self.expect_edit({"app.py": "print('new')"}, ["python3", "-c", "import app"], "new")

    def test_dependencies_from_files(self):
        dynamic = 'dynamic = ["dependencies"]\n[tool.setuptools.dynamic]\ndependencies.file = ["a.txt", "b.txt"]'
        self.write({"pyproject.toml": SETUPTOOLS + PROJECT + dynamic, "a.txt": "demo", "b.txt": "other==1"})
        self.expect("import demo, other", "public2 public1")

    def test_a_build_with_settings_is_left_to_the_tool(self):
        pyproject = NEEDS_DEMO + '[tool.uv]\nconfig-settings = { editable_mode = "compat" }'
        self.write({**SUB, "pyproject.toml": pyproject, "requirements.txt": "-e ./sub"})
        self.expect("import sub", "old")
        self.write({"sub/sub.py": "print('new')"})
        self.expect("import sub", "new")


class WithTools(WithPip, test_pip.Edits, test_pip.Lists):
    programs = ("uv", "poetry")

    def test_uv_finds_a_python_by_another_name(self):
        (self.top / "bin/python3").rename(self.top / f"bin/python3.{sys.version_info.minor}")
        self.write({"requirements.txt": "demo"})
        self.expect("import demo", "public2")


class Conda(Lab):
    def test_a_node_with_only_micromamba(self):
        self.assertTrue(shutil.which("micromamba"), "this test needs micromamba")
        (self.top / "bin/python3").unlink()
        for name in "micromamba", "bash", "sh":
            (self.top / "bin" / name).symlink_to(shutil.which(name))
        network = {k: v for k, v in os.environ.items() if any(it in k.upper() for it in ("SSL", "CA_BUNDLE", "PROXY"))}
        self.variables.update(network, RINGRIFT_FOLLOW_ALL="1", CONDA_PKGS_DIRS=f"{TOOLS}/conda")
        self.variables.update(UV_INDEX_URL=self.private, PIP_FIND_LINKS=f"{TOOLS}/wheels")
        write(self.top, {".condarc": "channels: [conda-forge]"})
        conda = "name: own\nchannels: [conda-forge]\ndependencies: [python=3.12, pip, six, pip: [demo, -e ./sub]]"
        self.write({**SUB, "environment.yml": conda})
        self.expect("import sys, six, demo, sub; print(sys.version_info.minor)", "private2 old 12")
        self.expect_edit({"sub/sub.py": "print('new')"}, ["python3", "-c", "import sub"], "new")
