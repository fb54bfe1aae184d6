"""The `ringrift` of an uploaded script: the installed package if there is one, and otherwise only `checkpoint`."""

import importlib
import importlib.util
import os
import sys

# PYTHONPATH comes before the installed packages, so this module must step aside by itself.
_own, _path = sys.modules.pop(__name__), sys.path[:]
sys.path[:] = [entry for entry in _path if entry != os.path.dirname(os.path.dirname(__file__))]
try:
    _spec = importlib.util.find_spec(__name__)
    sys.modules[__name__] = importlib.import_module(__name__) if _spec and _spec.origin else _own
finally:
    sys.path[:] = _path


def __getattr__(name: str) -> object:
    if name == "checkpoint":
        return importlib.import_module(f"{__name__}.checkpoints").checkpoint
    raise AttributeError(f"the node supplies only ringrift.checkpoint; for ringrift.{name}, install the package")
