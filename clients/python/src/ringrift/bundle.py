"""A zip application with all that a node needs besides Python: this package, cloudpickle, and modules of the script."""

from __future__ import annotations

import contextlib
import functools
import importlib.resources
import importlib.util
import io
import marshal
import zipfile
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

from .freshness import module_files

PRECOMPILED = {
    *(f"ringrift/{name}.py" for name in ("__init__", "pickling", "problem", "protocol", "runner", "values")),
    "ringrift/caller.py",
    "ringrift/closures.py",
    "ringrift/deferred.py",
    "ringrift/freshness.py",
    "ringrift/isolation.py",
    "ringrift/masking.py",
    "ringrift/of_process.py",
    "ringrift/pickle_context.py",
    "ringrift/relaunch.py",
    "cloudpickle/cloudpickle.py",
    "cloudpickle/cloudpickle_fast.py",
}
"""Each runner imports these, and Python caches no bytecode for a zip file."""
UNCHECKED_PYC_HEADER = importlib.util.MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)
MARSHAL_VERSION = 2
"""Later versions depend on reference counts, and a repeated submission must have the same digest."""

Sources = tuple[tuple[str, bytes], ...]


def build(modules: Sources) -> bytes:
    """The application, with these further source files in `modules/`."""
    return zipped({**own_files(), **{f"modules/{name}": source for name, source in modules}})


def build_for_training() -> bytes:
    """The application that runs the file of a Training. It needs cloudpickle only if that file uses the client."""
    files = sources_of(*filter(importlib.util.find_spec, ("ringrift", "ringrift.loop", "cloudpickle")))
    return zipped({**files, "__main__.py": files["ringrift/loop/launcher.py"]})


def zipped(files: dict[str, bytes]) -> bytes:
    # A namespace package needs the entry of its directory.
    directories = {f"{parent}/": b"" for name in files for parent in PurePosixPath(name).parents if parent.name}
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for name, data in sorted({**files, **directories}.items()):
            archive.writestr(zipfile.ZipInfo(name), data)
    return content.getvalue()


def sources_of(*packages: str) -> dict[str, bytes]:
    return {
        f"{package.replace('.', '/')}/{file.name}": file.read_bytes()
        for package in packages
        for file in importlib.resources.files(package).iterdir()
        if file.name.endswith(".py")
    }


@functools.cache
def own_files() -> dict[str, bytes]:
    files = sources_of("ringrift", "ringrift.loop", "cloudpickle")
    for name in PRECOMPILED & files.keys():
        code = compile(files[name], name, "exec", dont_inherit=True)
        # That version cannot write the constant slices of Python 3.14. The runner compiles such a file itself.
        with contextlib.suppress(ValueError):
            files[f"{name}c"] = UNCHECKED_PYC_HEADER + marshal.dumps(code, MARSHAL_VERSION)
    return {**files, "__main__.py": files["ringrift/launcher.py"]}


def modules_in(directory: Path) -> Iterator[tuple[str, bytes]]:
    """The sources of the modules that this program has imported from a directory."""
    for name, file in module_files(str(directory)):
        stem = name.replace(".", "/")
        for relative in (f"{stem}.py", f"{stem}/__init__.py"):
            if file == f"{directory}/{relative}" and Path(directory, relative).is_file():
                yield relative, Path(directory, relative).read_bytes()
