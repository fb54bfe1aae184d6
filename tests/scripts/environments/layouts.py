"""Projects as people lay them out, each with the command that installs it on a laptop.

`{public}`, `{vendor}` and `{private}` stand for the indexes of test_compare.py, and `{top}` for its directory.
"""

from typing import NamedTuple

# The packages of each index, with their versions and requirements.
INDEXES = {
    "public": {
        "lock": ["1", "2", "3rc1"],
        "net": ["1", "2"],
        "plot": ["1", "2"],
        "check": ["1", "2"],
        "torch": ["1", "2"],
        "trainer": ["1 torch"],
    },
    # Like PyTorch's, it has old copies of public packages.
    "vendor": {"torch": ["1+cu lock"], "lock": ["1"]},
    "private": {"net": ["1"], "torch": ["1+cpu"]},
}
PROJECT = '[project]\nname = "app"\nversion = "1"\nrequires-python = ">=3.9"\n'
BUILD = '[build-system]\nrequires = ["hatchling"]\nbuild-backend = "hatchling.build"\n'
PARTS = f"""{PROJECT}dependencies = ["net"]
optional-dependencies.plots = ["plot"]
[dependency-groups]
dev = ["check"]
train = ["trainer"]
"""
BUILDS = f"""{PROJECT}dependencies = ["trainer"]
optional-dependencies.cpu = ["torch"]
optional-dependencies.cu = ["torch"]
[tool.uv]
conflicts = [[{{ extra = "cpu" }}, {{ extra = "cu" }}]]
sources.torch = [{{ index = "cpu", extra = "cpu" }}, {{ index = "cu", extra = "cu" }}]
index = [
    {{ name = "cpu", url = "{{private}}", explicit = true }},
    {{ name = "cu", url = "{{vendor}}", explicit = true }},
]
"""
WORKSPACE = {
    "pyproject.toml": f'{PROJECT}dependencies = ["plot"]\n[tool.uv.workspace]\nmembers = ["sub"]',
    "sub/pyproject.toml": BUILD + PROJECT.replace("app", "sub") + 'dependencies = ["net"]',
    "sub/sub/__init__.py": "",
}
POETRY = """[tool.poetry]
package-mode = false
source = [{ name = "main", url = "{public}" }]
dependencies = { python = "^3.9", net = "*", plot = { version = "*", optional = true } }
extras.plots = ["plot"]
group.train = { optional = true, dependencies.trainer = "*" }
"""
PDM = f"""{PROJECT}dependencies = ["net", "plot"]
[[tool.pdm.source]]
name = "corp"
url = "{{private}}"
include_packages = ["net"]
"""
PIXI = f"""{PROJECT}dependencies = ["net"]
[tool.pixi.workspace]
channels = ["conda-forge"]
platforms = ["linux-64", "linux-aarch64"]
conda-pypi-map = {{}}
pypi-options.index-url = "{{public}}"
[tool.pixi.dependencies]
python = "3.12.*"
"""
PIP = "python3 -m venv .venv && .venv/bin/python -m pip install"
UV_PIP = "uv venv && uv pip install"
IN_VENV = ".venv/bin/python"


class Submission(NamedTuple):
    """`prepare` is a shell command that comes before it, and `python` starts the task's Python."""

    flags: str = ""
    python: str = "python3"
    prepare: str = ""
    upload: str = "."


class Layout(NamedTuple):
    """If the submission gives a `warning`, the packages must be equal after its `remedy`."""

    files: dict
    install: str
    python: str = IN_VENV
    submission: Submission = Submission()
    warning: str = ""
    remedy: Submission = Submission()
    variables: str = ""
    is_locked: bool = False
    """The version 2 of each package appears only after the local command."""


def uv_run(files, options):
    python = f"uv run {options} python"
    return Layout(files, "true", python, Submission(python=python), is_locked=True)


def with_setup(options=""):
    return Submission(f"--setup 'ringrift-env {options}'")


LAYOUTS = {
    "list": Layout({"requirements.txt": "trainer\nnet<2"}, f"{PIP} -r requirements.txt"),
    "list_with_an_extra_index": Layout(
        {"requirements.txt": "--extra-index-url {vendor}\ntorch==1+cu"}, f"{PIP} -r requirements.txt"
    ),
    "list_with_a_pin_that_the_extra_index_lacks": Layout(
        {"requirements.txt": "--extra-index-url {vendor}\ntorch==1+cu\nlock==2"}, f"{PIP} -r requirements.txt"
    ),
    "list_with_a_private_index_that_uv_prefers": Layout(
        {"requirements.txt": "--extra-index-url {private}\nnet"},
        f"{UV_PIP} -r requirements.txt",
        warning="a higher version on the default index replaces a package of",
        remedy=Submission("--env UV_INDEX_STRATEGY=first-index"),
    ),
    "list_with_constraints": Layout(
        {"requirements.txt": "-c pins.txt\ntrainer", "pins.txt": "torch<2"}, f"{PIP} -r requirements.txt"
    ),
    "list_with_pre_releases": Layout({"requirements.txt": "--pre\nlock"}, f"{PIP} -r requirements.txt"),
    "list_with_an_extra_of_the_project": Layout(
        {"requirements.txt": "-e .[plots]", "pyproject.toml": BUILD + PARTS, "app/__init__.py": ""},
        f"{PIP} -r requirements.txt",
    ),
    "list_with_a_branch": Layout(
        {"requirements.txt": "git+file://localhost{top}/engine@main"},
        f"{PIP} -r requirements.txt",
        warning="keeps the commit that it has first installed from: localhost{top}/engine@main",
        remedy=Submission(prepare="echo git+file://localhost{top}/engine@v1.0 >requirements.txt"),
    ),
    "constraints_in_a_variable_of_pip": Layout(
        {"requirements.txt": "trainer", "pins.txt": "torch<2"},
        f"{PIP} -r requirements.txt",
        variables="PIP_CONSTRAINT=pins.txt",
        warning="does not follow your variables: PIP_CONSTRAINT",
        remedy=Submission("--env PIP_CONSTRAINT"),
    ),
    "constraints_in_a_variable_of_uv": Layout(
        {"requirements.txt": "trainer", "pins.txt": "torch<2"},
        f"{UV_PIP} -r requirements.txt",
        variables="UV_CONSTRAINT=pins.txt",
        warning="does not follow your variables: UV_CONSTRAINT",
        remedy=Submission("--env UV_CONSTRAINT"),
    ),
    "constraints_of_uv": Layout(
        {"pyproject.toml": PARTS + '[tool.uv]\nconstraint-dependencies = ["net<2"]'}, f"{UV_PIP} -r pyproject.toml"
    ),
    "overrides_of_uv": Layout(
        {"pyproject.toml": PARTS + '[tool.uv]\noverride-dependencies = ["net==1"]'}, f"{UV_PIP} -r pyproject.toml"
    ),
    "index_that_uv_prefers": Layout(
        {"pyproject.toml": PARTS + '[[tool.uv.index]]\nurl = "{private}"'}, f"{UV_PIP} -r pyproject.toml"
    ),
    "extra_index_in_a_variable": Layout(
        {"requirements.txt": "torch==1+cu"},
        f"{PIP} -r requirements.txt",
        variables="PIP_EXTRA_INDEX_URL={vendor}",
        warning="does not follow your variables: PIP_EXTRA_INDEX_URL",
        remedy=Submission("--env PIP_EXTRA_INDEX_URL"),
    ),
    "private_index_in_the_configuration_of_pip": Layout(
        {"requirements.txt": "net", "../home/.config/pip/pip.conf": "[global]\nindex-url = {private}"},
        f"unset PIP_INDEX_URL && {PIP} -r requirements.txt",
        warning="nodes use their own indexes, and not those of: ",
        remedy=Submission("--env PIP_INDEX_URL={private}"),
    ),
    "private_index_above_the_project": Layout(
        {"requirements.txt": "net", "../uv.toml": '[[index]]\nurl = "{private}"'},
        f"{UV_PIP} -r requirements.txt",
        warning="/uv.toml",
        remedy=Submission(prepare="mv ../uv.toml ."),
    ),
    "links_in_a_variable": Layout(
        {"requirements.txt": "torch==1+cpu"},
        f"{PIP} -r requirements.txt",
        variables="PIP_FIND_LINKS={private}/torch",
        warning="does not follow your variables: PIP_FIND_LINKS",
        remedy=Submission("--env PIP_FIND_LINKS"),
    ),
    "uv_lock": uv_run({"pyproject.toml": PARTS}, ""),
    "uv_run_with_groups": uv_run({"pyproject.toml": PARTS}, "--group train --no-dev"),
    "uv_run_with_one_group_alone": uv_run({"pyproject.toml": PARTS}, "--only-group=train"),
    "uv_run_with_all_extras": uv_run({"pyproject.toml": PARTS}, "--quiet --all-extras"),
    "uv_run_with_a_build_of_torch": uv_run({"pyproject.toml": BUILDS}, "--extra cu"),
    "uv_run_with_a_member": uv_run(WORKSPACE, "--package sub"),
    "uv_run_with_all_members": uv_run(WORKSPACE, "--all-packages"),
    "uv_run_in_a_shell": Layout(
        {"pyproject.toml": BUILDS, "run.sh": 'exec uv run --extra cu python "$@"'},
        "true",
        "sh run.sh",
        Submission(python="sh run.sh"),
        warning="leaves out parts of the project that you may use here: --extra cpu, --extra cu",
        remedy=with_setup("--extra cu")._replace(python="sh run.sh"),
        is_locked=True,
    ),
    "uv_sync_with_an_extra_and_a_group": Layout(
        {"pyproject.toml": PARTS},
        "uv sync --extra plots --group train",
        warning="leaves out parts of the project that you may use here: --extra plots, --group train",
        remedy=with_setup("--extra plots --group train"),
        is_locked=True,
    ),
    "extra_without_a_lock": Layout(
        {"pyproject.toml": BUILDS}, "uv sync --extra cpu && rm uv.lock", submission=with_setup("--extra cpu")
    ),
    "member_of_a_workspace_alone": Layout(
        WORKSPACE,
        "uv sync --package sub",
        submission=Submission(upload="sub"),
        warning="does not follow the lock of its workspace",
        remedy=with_setup("--package sub"),
        is_locked=True,
    ),
    "scripts_below_a_lock": Layout(
        {"pyproject.toml": PARTS, "scripts/play.py": ""},
        "uv sync",
        submission=Submission(upload="scripts"),
        warning="does not follow files above the upload",
        is_locked=True,
    ),
    "poetry": Layout({"pyproject.toml": POETRY}, "poetry install", is_locked=True),
    "poetry_with_an_extra_and_a_group": Layout(
        {"pyproject.toml": POETRY},
        "poetry install --extras plots --with train",
        warning="leaves out parts of the project that you may use here: --extra plots, --group train",
        remedy=with_setup("--extra plots --group train"),
        is_locked=True,
    ),
    "pylock": Layout(
        {"pyproject.toml": PARTS},
        f"uv pip compile pyproject.toml -o pylock.toml && {UV_PIP} -r pylock.toml",
        warning="does not follow: pylock.toml",
        remedy=with_setup(),
        is_locked=True,
    ),
    "pdm_with_a_private_index": Layout(
        {"pyproject.toml": PDM},
        "pdm install",
        warning="never follows: pdm.lock, [tool.pdm.source]",
        remedy=with_setup()._replace(prepare="pdm export -f pylock -o pylock.toml"),
        is_locked=True,
    ),
    "pixi": Layout(
        {"pyproject.toml": PIXI},
        "pixi install",
        "pixi run python",
        warning="never follows: pixi.lock, [tool.pixi]",
        remedy=Submission("--setup true", "pixi run python"),
        is_locked=True,
    ),
}
