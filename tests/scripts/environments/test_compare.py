"""Compares what a project's own tool installs with what its tasks get, on a node with uv and on one without."""

import contextlib
import itertools
import os
import shlex
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from functools import partial
from http.server import ThreadingHTTPServer
from pathlib import Path

from lab import PYTHON, Handler, wheel, write
from layouts import BUILD, INDEXES, LAYOUTS, PROJECT
from test_tools import TOOLS, offer_tools

PROGRAMS = Path(os.environ["RINGRIFT_PROGRAMS"])
NODES = ("uv", "pip")
SECONDS_MAX = 600
SYSTEM_PATH = "/usr/bin:/bin"
NETWORK = {name: value for name, value in os.environ.items() if "SSL" in name or "CA_BUNDLE" in name}
# The project itself is only on the path of a task, and the tools are not its packages.
REPORT = """
from importlib.metadata import distributions
packages = [one for one in distributions() if one.name not in ("app", "pip")]
print(*sorted({f"{one.name}=={one.version} from {one.read_text('index')}" for one in packages}), sep=", ")
"""


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class World(unittest.TestCase):
    """Three indexes, a git repository, and a cluster of one node for each tool."""

    @classmethod
    def setUpClass(cls):
        assert not shutil.which("uv", path=SYSTEM_PATH), "one node must lack uv"
        cls.top = Path(tempfile.mkdtemp()).resolve()
        cls.addClassCleanup(shutil.rmtree, cls.top)
        server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=str(cls.top)))
        server.requests = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.server_close)
        cls.addClassCleanup(server.shutdown)
        cls.places = {index: f"http://127.0.0.1:{server.server_port}/{index}" for index in INDEXES}
        cls.places["top"] = str(cls.top)
        for index, packages in INDEXES.items():
            for name, releases in packages.items():
                for version, *requires in map(str.split, releases):
                    wheel(cls.top / index / name, name, version, {f"{name}-{version}.dist-info/index": index}, requires)
        offer_tools(cls.top / "public")
        write(cls.top / "engine", {"pyproject.toml": BUILD + PROJECT.replace("app", "engine"), "engine.py": ""})
        commit = "git -c user.name=a -c user.email=a@example.org commit -qm first"
        history = f"git init -qb main && git add . && {commit} && git tag v1.0"
        subprocess.check_call(history, shell=True, cwd=cls.top / "engine")
        cls.addresses = {node: cls.start_node(node) for node in NODES}

    @classmethod
    def link_programs(cls, directory, names):
        directory.mkdir(parents=True)
        search = f"{TOOLS}/python/bin:{os.environ['PATH']}"
        for name in "pixi", *names:
            (directory / name).symlink_to(shutil.which(name, path=search))
        (directory / "python3").write_text(PYTHON)
        (directory / "python3").chmod(0o755)
        return f"{directory}:{SYSTEM_PATH}"

    @classmethod
    def start_node(cls, node):
        home = cls.top / node
        path = cls.link_programs(home / "bin", ["uv"] if node == "uv" else [])
        write(home, {".config/pip/pip.conf": f"[global]\nindex-url = {cls.places['public']}"})
        address = f"127.0.0.1:{free_port()}"
        flags = f"--data-dir data --listen {address} --swim-port 0 --raft-port 0 --slots 1 --disk-limit 100"
        with open(home / "log", "w") as log:
            command = [PROGRAMS / "ringrift-agent", *flags.split()]
            agent = subprocess.Popen(command, cwd=home, env={"PATH": path, "HOME": home}, stdout=log, stderr=log)
        cls.addClassCleanup(agent.wait)
        cls.addClassCleanup(agent.terminate)
        client = [str(PROGRAMS / "ringrift"), "--agent", address, "--token-file", str(home / "data/token")]
        deadline = time.monotonic() + SECONDS_MAX
        while subprocess.run([*client, "status"], capture_output=True).returncode:
            assert agent.poll() is None and time.monotonic() < deadline, (home / "log").read_text()
            time.sleep(0.1)
        return shlex.join(client)

    def setUp(self):
        laptop = Path(tempfile.mkdtemp(dir=self.top))
        self.project = laptop / "project"
        path = self.link_programs(laptop / "bin", ["uv", "poetry", "pdm"])
        self.variables = {**NETWORK, "PATH": path, "HOME": str(laptop / "home"), "UV_PYTHON_DOWNLOADS": "never"}
        write(self.project, {".gitignore": ".venv\n.pixi\n"})

    def filled(self, text):
        for name, place in self.places.items():
            text = text.replace(f"{{{name}}}", place)
        return text

    def shell(self, command, **variables):
        env = {**self.variables, **variables}
        options = {"cwd": self.project, "env": env, "capture_output": True, "text": True, "timeout": SECONDS_MAX}
        return subprocess.run(self.filled(command), shell=True, **options)

    def locally(self, command):
        """The tools take the public index for PyPI."""
        defaults = dict.fromkeys(("PIP_INDEX_URL", "UV_DEFAULT_INDEX", "PDM_PYPI_URL"), self.places["public"])
        settings = {"POETRY_VIRTUALENVS_IN_PROJECT": "true", "PDM_CHECK_UPDATE": "false"}
        ended = self.shell(command, **defaults, **settings)
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        return ended.stdout

    def submit(self, node, flags, command):
        passed = " ".join(f"--env {name}" for name in [*NETWORK, "UV_PYTHON_DOWNLOADS"])
        return self.shell(f"{self.addresses[node]} submit --wait {passed} {flags} -- {command}")


class Layouts(World):
    @contextlib.contextmanager
    def without_newer_versions(self):
        paths = [path for name in INDEXES["public"] for path in self.top.glob(f"public/{name}/*-2-*")]
        newer = {path: path.read_bytes() for path in paths}
        for path in newer:
            path.unlink()
        try:
            yield
        finally:
            for path, content in newer.items():
                path.write_bytes(content)

    def run_task(self, node, submission):
        flags = f"--upload {submission.upload} {submission.flags}"
        return self.submit(node, flags, f'{submission.python} -c "$REPORT"')

    def compare(self, layout):
        write(self.project, {name: self.filled(text) for name, text in layout.files.items()})
        self.variables["REPORT"] = REPORT
        self.variables.update(variable.split("=", 1) for variable in self.filled(layout.variables).split())
        with self.without_newer_versions() if layout.is_locked else contextlib.nullcontext():
            expected = self.locally(f'({layout.install}) >&2 && {layout.python} -c "$REPORT"')
        self.assertIn("==", expected)
        submission = layout.submission
        if layout.warning:
            self.assertIn(self.filled(layout.warning), self.run_task("uv", submission).stderr)
            submission = layout.remedy
            self.locally(submission.prepare)
        for node in NODES:
            ended = self.run_task(node, submission)
            self.assertEqual(ended.stdout, expected, f"on the node with {node}: {ended.stderr}")
            if "--setup true" not in submission.flags:
                self.assertNotRegex(ended.stderr, "the environment|nodes use|keeps the commit")


for name, layout in LAYOUTS.items():
    setattr(Layouts, f"test_{name}", lambda self, layout=layout: self.compare(layout))


class EntryPoints(World):
    def test_those_of_a_locked_project_come_with_all_packages(self):
        pyproject = f'{BUILD}{PROJECT}scripts.greet = "app:main"'
        write(self.project, {"pyproject.toml": pyproject, "app/__init__.py": "def main(): print('hello')"})
        self.locally("uv lock")
        for node in NODES:
            ended = self.submit(node, "--upload . --setup 'ringrift-env --all-packages'", "greet")
            self.assertEqual(ended.stdout, "hello\n", ended.stderr)


class Logins(World):
    def test_a_renewed_login_changes_no_environment(self):
        private = self.places["private"]
        named = f'{PROJECT}dependencies = ["net"]\n[[tool.uv.index]]\nname = "corp"\nurl = "{private}"\ndefault = true'
        listed = f"--index-url {private.replace('//', '//robot:${KEY}@')}\nnet"
        cases = [
            ({"pyproject.toml": named}, "--env UV_INDEX_CORP_PASSWORD=LOGIN"),
            ({"pyproject.toml": named}, "--secret UV_INDEX_CORP_PASSWORD"),
            ({"requirements.txt": listed}, "--env KEY=LOGIN"),
            ({"requirements.txt": f"--index-url {private}?${{KEY}}\n--no-index"}, "--secret KEY"),
            ({"requirements.txt": "net"}, f"--env PIP_INDEX_URL={private.replace('//', '//robot:LOGIN@')}"),
        ]
        for files, flags in cases:
            shutil.rmtree(self.project)
            write(self.project, files)
            for node in NODES:
                with self.subTest(flags=flags, node=node):
                    first, second = (self.environment(node, flags, login) for login in ("first-01", "second-02"))
                    self.assertEqual(second, first)

    def test_another_value_of_a_variable_does(self):
        write(self.project, {"requirements.txt": "net==${NET}"})
        self.variables["REPORT"] = REPORT
        for node, version in itertools.product(NODES, "12"):
            ended = self.submit(node, f"--upload . --env NET={version}", 'python3 -c "$REPORT"')
            self.assertEqual(ended.stdout, f"net=={version} from public\n", ended.stderr)

    def environment(self, node, flags, login):
        secrets = self.top / node / "data/secrets"
        write(secrets, dict.fromkeys(("UV_INDEX_CORP_PASSWORD", "KEY"), login))
        command = """sh -c 'echo "$VIRTUAL_ENV $RINGRIFT_LOCAL_PACKAGES"'"""
        ended = self.submit(node, f"--upload . {flags.replace('LOGIN', login)}", command)
        self.assertIn("/python-", ended.stdout, ended.stderr)
        return ended.stdout
