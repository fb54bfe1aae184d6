"""A trainer's checkpoint: the directory `part-N`, with the model, state and log after N parts.

It appears by a rename, so an attempt that dies while it writes leaves the previous one whole.
"""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path
from typing import NamedTuple

from ..checkpoints import checkpoint
from .metrics import Log

VARIABLE = "RINGRIFT_CHECKPOINT"


class Saved(NamedTuple):
    parts: int
    model: Path
    state: Path
    log: Log
    curves: Path | None


def latest() -> Saved | None:
    root = os.environ.get(VARIABLE)
    found = {int(path.name.removeprefix("part-")): path for path in Path(root).glob("part-*")} if root else {}
    if not found:
        return None
    parts, path = max(found.items())
    return Saved(parts, path / "model", path / "state", json.loads((path / "log.json").read_text()), path / "curves")


def store(saved: Saved) -> None:
    root = os.environ.get(VARIABLE)
    if not root:
        return
    older, new = list(Path(root).glob("part-*")), Path(root, "incomplete")
    shutil.rmtree(new, ignore_errors=True)
    copy(saved.model, new / "model")
    copy(saved.state, new / "state")
    (new / "log.json").write_text(json.dumps(saved.log))
    copy_curves(saved.curves, new / "curves")
    new.rename(Path(root, f"part-{saved.parts}"))
    for path in older:
        shutil.rmtree(path)
    checkpoint()


def copy(source: Path, target: Path) -> None:
    """The copy is writable, although a task's inputs are not."""
    shutil.copytree(source, target, symlinks=True, dirs_exist_ok=True)
    for path in (target, *target.rglob("*")):
        if not path.is_symlink():
            path.chmod(path.stat().st_mode | 0o200)


def copy_curves(source: Path | None, target: Path | None) -> None:
    if source and target and source.exists():
        shutil.copyfile(source, target)


def files_in(directory: Path) -> list[Path]:
    return sorted(path for path in directory.rglob("*") if path.is_file())
