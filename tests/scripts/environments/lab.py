"""A project, two indexes on loopback, and a node that runs the installer's steps as the agent does."""

import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
import zipfile
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pip

MAIN = Path(__file__).resolve().parents[3] / "crates/worker/src/workspace/installer/main.sh"
PROJECT = '[project]\nname = "app"\nversion = "1"\n'
# Borrowing pip saves the seconds of installing it into each environment.
PYTHON = f"""#!/bin/sh
[ "$3" = venv ] || exec "{sys.executable}" "$@"
"{sys.executable}" "$@" --without-pip && {shutil.which("ln")} -s "{pip.__path__[0]}" "$4"/lib/python*/site-packages/
"""


def wheel(directory, name, version, files, requires=()):
    path, info = f"{directory}/{name}-{version}-py3-none-any.whl", f"{name}-{version}.dist-info"
    head = f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
    files[f"{info}/METADATA"] = head + "".join(f"Requires-Dist: {it}\n" for it in requires)
    files[f"{info}/WHEEL"] = "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    files[f"{info}/RECORD"] = "".join(f"{it},,\n" for it in [*files, f"{info}/RECORD"])
    os.makedirs(directory, exist_ok=True)
    with zipfile.ZipFile(path, "w") as archive:
        for file, text in files.items():
            archive.writestr(file, text)
    return os.path.basename(path)


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


class Handler(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        self.server.requests.append(self.path)


class Lab(unittest.TestCase):
    """Both indexes have the packages `demo` and `other` in the versions 1 and 2. The node's pip.conf names `public`."""

    def setUp(self):
        self.top = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.top)
        server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=str(self.top)))
        self.requests = server.requests = []
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.public, self.private = (f"http://127.0.0.1:{server.server_port}/{it}" for it in ("public", "private"))
        for index in "public", "private":
            for name in "demo", "other":
                for version in "12":
                    wheel(self.top / index / name, name, version, {f"{name}.py": f"print('{index}{version}')"})
        write(self.top, {"bin/python3": PYTHON, ".config/pip/pip.conf": f"[global]\nindex-url = {self.public}"})
        (self.top / "bin/python3").chmod(0o755)
        self.project = self.top / "project"
        self.variables = {"PATH": f"{self.top}/bin", "HOME": str(self.top), "UV_PYTHON_DOWNLOADS": "never"}

    def write(self, files):
        write(self.project, files)

    def digest(self, index, name, version):
        return hashlib.sha256((self.top / f"{index}/{name}/{name}-{version}-py3-none-any.whl").read_bytes()).hexdigest()

    def call(self, words, cwd, **variables):
        env = {**self.variables, **variables}
        done = subprocess.run(words, cwd=cwd, env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode:
            raise ChildProcessError(done.stdout)
        return done.stdout

    def step(self, name, *more):
        return self.call(["/bin/sh", MAIN, name, self.local, *more], self.snapshot)

    def plan(self):
        """Takes a new snapshot, and returns its key."""
        entry = Path(tempfile.mkdtemp(dir=self.top))
        self.snapshot, self.local = shutil.copytree(self.project, entry / "files"), entry / "local"
        self.local.mkdir()
        self.step("plan")
        return (self.local / "key").read_text()

    def set_up(self):
        identity = str([self.plan(), self.variables, sorted(os.listdir(self.top / "bin"))])
        self.env = self.top / hashlib.sha256(identity.encode()).hexdigest()[:8] / "venv"
        self.log = ""
        if not self.env.parent.exists():
            self.env.parent.mkdir()
            self.log = self.step("install", self.env)
        self.log += self.step("link", self.env)

    def task(self, *words):
        path = f"{self.local}/bin:{self.env}/bin"
        return " ".join(self.call(words, self.top, PATH=path, RINGRIFT_LOCAL_PACKAGES=str(self.local)).split())

    def expect(self, code, output):
        self.set_up()
        self.assertEqual(self.task("python3", "-c", code), output, self.log)

    def expect_refusal(self, words):
        with self.assertRaises(ChildProcessError) as caught:
            self.set_up()
        self.assertIn(words, str(caught.exception).splitlines()[-1], caught.exception)
        self.assertNotIn("Traceback", str(caught.exception))

    def expect_edit(self, files, command, output):
        """An edit shows without the first snapshot, an index or a change of the environment."""
        env, before = self.env, {it: it.lstat().st_mtime_ns for it in self.env.rglob("*")}
        self.assertEqual([it for it in before if it.is_file() and bytes(self.snapshot.parent) in it.read_bytes()], [])
        shutil.rmtree(self.snapshot.parent)
        self.requests.clear()
        self.write(files)
        self.set_up()
        self.assertEqual((self.env, self.requests), (env, []))
        self.assertEqual(before, {it: it.lstat().st_mtime_ns for it in env.rglob("*")})
        self.assertEqual(self.task(*command), output)
