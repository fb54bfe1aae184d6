"""Reads the calls of a run that another process has submitted."""

from __future__ import annotations

import hashlib
import io
import json
import pickle
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from . import blobs
from .pickling import Definitions, Pickler, dump_flat, load_function
from .problem import RingRiftError, invalid
from .protocol import SETTINGS_VARIABLE, VERSION
from .run import Run, is_outage
from .values import VARIABLE, unsealed

SKELETONS = ("_make_skeleton_class", "_make_skeleton_enum")
"""cloudpickle creates classes with these. Their last argument but one is a random id."""


def untracked(arguments: tuple[Any, ...]) -> tuple[Any, ...]:
    return (*arguments[:-2], None, arguments[-1])


class Canonical(Pickler):
    """Its output is equal in all processes, and cannot be loaded."""

    def reduce_definition(self, value: Any) -> Any:
        reduced = super().reduce_definition(value)
        if reduced is not NotImplemented and getattr(reduced[0], "__name__", "") in SKELETONS:
            return (reduced[0], untracked(reduced[1]), *reduced[2:])
        return reduced

    def persistent_id(self, value: Any) -> bytes | None:
        if type(value) in (set, frozenset):
            members = sorted(b"".join(Canonical(self._find, self._add).chunks(one)) for one in value)
            return b"".join([type(value).__name__.encode(), *members])
        # Whether equal texts are one object depends on how their module was loaded.
        return b'"' + value.encode(errors="surrogatepass") if type(value) is str else None


class Fingerprint:
    """A digest of a `map`, by which a later process knows it. Pickles differ between processes."""

    def __init__(self) -> None:
        self._definitions, self._hash = Definitions(), hashlib.sha256()
        self._is_whole = True

    def passing(self, items: Iterable[Any]) -> Iterator[Any]:
        for item in items:
            self._add(item)
            yield item

    def end(self, rest: Any) -> str | None:
        """`None` if a set contains an object that refers to that set."""
        self._add(rest, is_last=True)
        return self._hash.hexdigest() if self._is_whole else None

    def _add(self, value: Any, *, is_last: bool = False) -> None:
        if not self._is_whole:
            return
        try:
            if is_last:
                chunks = self._definitions.extend(self._definitions.function_pickler(Canonical, value))
            else:
                chunks = dump_flat(value) or self._definitions.item_pickler(Canonical).chunks(value)
        except (RecursionError, pickle.PicklingError):
            self._is_whole, chunks = False, []
        for chunk in chunks:
            self._hash.update(chunk)


class Untracking(pickle.Unpickler):
    """Creates new classes. With its id, a class of this very process would get copies of its methods."""

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        return (lambda *arguments: found(*untracked(arguments))) if name in SKELETONS else found


def submitted(run: Run) -> tuple[str | None, dict[str, Any]]:
    """The function of a run, and the settings of its runners."""
    spec = run._agents.get(f"{run._path}/provenance?whole=true")["spec"]
    return spec.get(f"env.{VARIABLE}"), json.loads(spec.get(f"env.{SETTINGS_VARIABLE}", "{}"))


def check_same(run: Run, fingerprint: str | None) -> None:
    try:
        if fingerprint and fingerprint == submitted(run)[1].get("fingerprint"):
            return
    except RingRiftError as error:
        # An older cluster has no record.
        if is_outage(error):
            raise
    remedy = f"read its values with `client.calls({run.run_id!r})`, or choose another run_id"
    text = f"run {run.run_id} exists with other code, items or options; {remedy}"
    raise RingRiftError("RUN_CONFLICT", text, "run_id")


def definitions_of(run: Run) -> Definitions:
    function, settings = submitted(run)
    if function is None:
        raise invalid("run_id", f"must be a run of functions; read {run.run_id} with `client.run`")
    if (version := settings.get("version", function.partition(":")[0])) != VERSION:
        raise invalid("run_id", f"is a run from Python {version}, whose pickles Python {VERSION} cannot read")
    content = blobs.read(run._agents, function) if function.startswith(blobs.REFERENCE) else unsealed(function)
    return Definitions(map(own_version, load_function(io.BytesIO(content), Untracking)[1].known))


def own_version(definition: Any) -> Any:
    """This program's class of the same name if it has one, as pickle would find it."""
    if not isinstance(definition, type):
        return definition
    found: Any = sys.modules.get(definition.__module__)
    for name in definition.__qualname__.split("."):
        found = getattr(found, name, None)
    return found if isinstance(found, type) else definition
