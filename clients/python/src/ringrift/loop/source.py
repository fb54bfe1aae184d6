"""Imports the file of a Training."""

from __future__ import annotations

import importlib.util
import sys
from contextvars import ContextVar
from pathlib import Path

from ..problem import invalid
from .definition import Training

IS_IMPORTING = ContextVar("is_importing", default=False)


def read(file: Path) -> Training:
    """The file becomes a module of its own name, so that pickle finds its classes in every process."""
    file = file.absolute()
    found = importlib.util.spec_from_file_location(file.stem, file) if file.is_file() else None
    if found is None:
        raise invalid("file", f"must be an existing .py file, not {file}")
    module = importlib.util.module_from_spec(found)
    sys.modules.setdefault(file.stem, module)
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
