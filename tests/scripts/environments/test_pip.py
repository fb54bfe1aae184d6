"""A node with nothing but python3, whose index has neither uv nor Poetry."""

import inspect

from lab import PROJECT, Lab, wheel, write

NEEDS_DEMO = PROJECT + 'dependencies = ["demo"]\n'
BACKEND = f"""
import os, zipfile
{inspect.getsource(wheel)}
def build_editable(directory, *_, **__):
    files = {{"app.pth": os.getcwd(), "app-1.dist-info/entry_points.txt": "[console_scripts]\\napp = app:main"}}
    return wheel(directory, "app", "1", files, open("hidden").read().split())
"""


def locked(name, registry):
    return f'[[package]]\nname = "{name}"\nversion = "1"\nsource = {{ registry = "{registry}" }}\n'


class Edits(Lab):
    def test_an_edit_of_a_local_package_installs_nothing(self):
        wheel(self.top / "public/backend", "backend", "1", {"backend.py": BACKEND})
        local = wheel(self.project, "local", "1", {})
        system = '[build-system]\nrequires = ["backend"]\nbuild-backend = "backend"'
        self.write({"pyproject.toml": system, "requirements.txt": f"-e .\n./{local}", "hidden": "demo<2", "app.py": ""})
        self.expect("import app, demo", "public1")
        self.expect_edit({"app.py": "def main(): print('new')"}, ["app"], "new")
        self.write({"hidden": "demo>1"})
        self.expect_refusal("changed its requirement of demo")


class Lists(Lab):
    def test_hashes_are_checked_beside_unpinned_dependencies(self):
        pin = "demo==1 \\\n  --hash=sha256:"
        self.write({"pyproject.toml": PROJECT + 'dependencies = ["demo", "other"]'})
        self.write({"requirements.txt": pin + self.digest("public", "demo", 1)})
        self.expect("import demo, other", "public1 public2")
        self.write({"requirements.txt": pin + self.digest("private", "demo", 1)})
        self.expect_refusal("correct the requirements")

    def test_the_index_variable_of_either_tool_counts(self):
        self.write({"requirements.txt": "demo"})
        write(self.top, {".config/uv/uv.toml": f'[[index]]\nurl = "{self.public}"\ndefault = true'})
        for name in "UV_INDEX_URL", "PIP_INDEX_URL":
            self.variables[name] = self.private
            self.expect("import demo", "private2")
            del self.variables[name]
        self.variables.update(UV_INDEX_URL=self.private, PIP_INDEX_URL=self.public)
        self.expect_refusal("give both one value")

    def test_the_index_of_a_project_beats_that_of_the_node(self):
        self.write({"pyproject.toml": NEEDS_DEMO + f'[[tool.uv.index]]\nurl = "{self.private}"\ndefault = true'})
        self.expect("import demo", "private2")
        self.write({"pyproject.toml": NEEDS_DEMO, "requirements.txt": f"-i {self.private}"})
        self.expect("import demo", "private2")

    def test_only_the_option_insists_on_a_python_or_on_conda(self):
        self.write({"requirements.txt": "", ".python-version": "3.99"})
        self.expect("print(1)", "1")
        self.variables["RINGRIFT_FOLLOW_ALL"] = "1"
        self.expect_refusal("cannot provide Python 3.99")
        self.write({"environment.yml": "dependencies: [python]"})
        self.expect_refusal("needs micromamba")


class Fallback(Lab):
    def test_uv_lock_gives_its_versions_groups_and_index(self):
        groups = '[dependency-groups]\ntrain = ["other"]\nnever = ["absent"]\n[tool.uv]\ndefault-groups = ["train"]'
        lock = locked("demo", self.private) + locked("other", self.private)
        self.write({"pyproject.toml": NEEDS_DEMO + groups, "uv.lock": lock})
        self.expect("import demo, other", "private1 private1")
        self.write({"uv.lock": locked("demo", self.private)})
        self.expect_refusal("run `uv lock`")
        self.write({"uv.lock": locked("demo", self.private) + locked("other", self.public)})
        self.expect_refusal("several indexes")

    def test_poetry_lock_gives_its_versions(self):
        self.write({"pyproject.toml": NEEDS_DEMO, "poetry.lock": '[[package]]\nname = "demo"\nversion = "1"'})
        self.expect("import demo", "public1")

    def test_files_can_replace_the_index_of_a_lock(self):
        self.variables.update(PIP_NO_INDEX="1", PIP_FIND_LINKS=f"{self.top}/private/demo")
        self.write({"pyproject.toml": NEEDS_DEMO, "uv.lock": locked("demo", "../../gone")})
        self.expect("import demo", "private1")

    def test_an_index_that_only_uv_can_prefer_is_refused(self):
        self.write({"pyproject.toml": NEEDS_DEMO + f'[[tool.uv.index]]\nurl = "{self.private}"'})
        self.expect_refusal("install uv")

    def test_a_node_without_python_says_so(self):
        self.write({"requirements.txt": ""})
        (self.top / "bin/python3").unlink()
        self.expect_refusal("neither uv nor python3")
