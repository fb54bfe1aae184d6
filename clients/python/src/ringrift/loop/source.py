"""Imports the file of a Training."""

from __future__ import annotations

import importlib.util
import os
import sys
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from ..freshness import module_files
from ..problem import invalid
from .definition import Training
from .request import UPLOAD_VARIABLE, request_of

IS_IMPORTING = ContextVar("is_importing", default=False)


def read(file: Path) -> Training:
    """The file becomes a module of its own name, so that pickle finds its classes in every process."""
    file = file.absolute()
    found = importlib.util.spec_from_file_location(file.stem, file) if file.is_file() else None
    if found is None:
        raise invalid("file", f"must be an existing .py file, not {file}")
    module = importlib.util.module_from_spec(found)
    sys.modules.setdefault(file.stem, module)
    if Path.cwd() in file.parent.parents:
        # The file lies in a subdirectory of its upload.
        sys.path.insert(0, str(Path.cwd()))
    sys.path.insert(0, str(file.parent))
    sys.argv = [str(file)]
    token = IS_IMPORTING.set(True)
    try:
        # Cached bytecode would hide an edit within the same second.
        exec(compile(file.read_bytes(), file, "exec", dont_inherit=True), vars(module))
    finally:
        IS_IMPORTING.reset(token)
    loops = {value for value in vars(module).values() if isinstance(value, Training)}
    if len(loops) != 1:
        raise invalid("file", f"must have one ringrift.Training at its top level, but {file.name} has {len(loops)}")
    loop = loops.pop()
    loop.file = file
    return loop


def read_request(file: Path, is_bundled: bool) -> dict[str, Any]:
    """Imports the file in the directory in which the nodes will, and warns of modules that they would lack."""
    here, given = Path.cwd(), os.environ.get(UPLOAD_VARIABLE, "")
    upload = Path(given).resolve() if os.path.isdir(given) else None
    file, known = file.parent.resolve() / file.name, set(sys.modules)
    os.chdir(upload if upload and upload in file.parents else file.parent)
    request = request_of(read(file), is_bundled, upload)
    root = Path(request["spec"].get("upload") or here).resolve()
    for name, path in module_files(f"{here}{os.sep}"):
        is_own = path.startswith(tuple(str(here / inner / name.partition(".")[0]) for inner in ("", "src")))
        if is_own and name not in known and not Path(path).is_relative_to(root):
            print(f"warning: {name} lies outside of {root}; send it with `--upload .`", file=sys.stderr)
            break
    return request
