"""Which edits install the dependencies again."""

import shutil

from lab import PROJECT, Lab

LIST, TOML = "requirements.txt", "pyproject.toml"
DYNAMIC = '[tool.setuptools.dynamic]\ndependencies = {file = ["r/a.txt",\n"r/b"]}\nreadme = {file = "README.txt"}'
SETUP = """
from pins import PINS
from app import VERSION
setup(install_requires=PINS + read(join("conf", "base.txt")), description=read("README.txt"), ext_modules=["a.c"])
"""
# The files of a project, those whose edit changes the key, and those whose edit does not.
CASES = [
    ({LIST: "sub==1 # train.py\nsub"}, [LIST, ".python-version"], ["train.py", "sub/setup.py", "environment.yml"]),
    ({LIST: "-r r/a.txt", "r/a.txt": "-cb.txt\n-r ../requirements.txt"}, ["r/a.txt", "r/b.txt"], ["r/c.txt"]),
    ({LIST: "--no-index --find-links=.\nx @ file:a/b/x.whl"}, ["y.whl", "a/b/x.whl"], ["train.py"]),
    ({LIST: "-e .[gpu]\n./sub ; os_name == 'posix'", TOML: PROJECT}, ["sub/setup.py"], ["sub/a.py", TOML]),
    ({TOML: PROJECT + DYNAMIC}, ["r/a.txt", "r/b"], ["README.txt"]),
    ({TOML: '[tool.uv.workspace]\nmembers = ["p/*"]', f"p/a/{TOML}": PROJECT}, [f"p/a/{TOML}"], ["p/a/a.py"]),
    ({TOML: '[tool.poetry.dependencies]\na = {path = "a"}', f"a/{TOML}": PROJECT}, [f"a/{TOML}", "poetry.lock"], []),
    ({"uv.lock": 'a = { editable = "." }\nb = { path = "b.whl" }'}, ["b.whl", "uv.lock"], ["train.py", LIST]),
    ({"setup.cfg": "[options]\ninstall_requires = file: a.in, b.in"}, ["a.in", "b.in"], ["c.in"]),
    (
        {"setup.py": SETUP, "pins.py": "PINS = ['a==1']"},
        ["conf/base.txt", "pins.py"],
        ["README.txt", "a.c", "app/__init__.py"],
    ),
]


class Key(Lab):
    def check(self, files, relevant, irrelevant):
        shutil.rmtree(self.project, ignore_errors=True)
        files = {**dict.fromkeys(relevant + irrelevant, "1"), **files}
        self.write(files)
        key = self.plan()
        for names in [irrelevant, *([it] for it in relevant)]:
            self.write({it: files[it].replace("1", "2") + "\n" for it in names})
            before, key = key, self.plan()
            self.assertEqual(before == key, names is irrelevant, (names, files))

    def test_only_files_that_the_environment_depends_on_count(self):
        for case in CASES:
            self.check(*case)

    def test_a_conda_file_counts_with_what_it_names(self):
        self.variables["RINGRIFT_FOLLOW_ALL"] = "1"
        files = {"environment.yml": "dependencies:\n- pip:\n  - -r a.txt\n  - '-e ./sub'"}
        self.check(files, ["environment.yml", "a.txt", "sub/setup.py"], ["sub/a.py"])

    def test_a_broken_file_is_named(self):
        self.write({TOML: "[project"})
        self.expect_refusal("correct pyproject.toml")
