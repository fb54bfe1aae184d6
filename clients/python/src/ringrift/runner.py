"""Calls a function for each task that the agent sends: from the launcher, or as `python3 -m ringrift.runner`.

The agent writes a line of JSON for each task to the standard input, and reads the reply from the standard output. What
the function prints goes to the standard error, so that it never looks like a reply.
"""

from __future__ import annotations

import contextlib
import functools
import gc
import io
import itertools
import json
import logging
import os
import sys
import traceback
import types
from typing import Any, Callable, Dict, Iterable, Tuple

from . import caller
from .freshness import Freshness, pending_lines
from .isolation import Frozen
from .masking import TaskSecrets
from .pickling import Definitions, load_function
from .protocol import DECLINED, SETTINGS_VARIABLE, VERSION, take_streams
from .relaunch import RelaunchGuard
from .values import BYTES_VARIABLE, FIRST_PACK_VARIABLE, PIECES, RETRY_VARIABLE, VARIABLE, reply, unpack, unsealed

Call = Callable[[Dict[str, Any]], Any]

FUNCTIONS_KEPT = 4
"""A loop may alternate between a few functions, but each may hold a model."""
GPU_VARIABLES = ("CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES")
LASTING_ERRORS = ("CUDA", "HIP error")
"""After these, a process may be unable to use its GPU."""
RELAUNCH_REMEDY = 'submit the script as a command, or let the library spawn its ranks, as with strategy="ddp_spawn"'


class Declined(Exception):
    """This node cannot load a call, and another one may."""


class Runner:
    """Serves one run after the other. It keeps their latest functions, and so the state of their globals."""

    def __init__(self) -> None:
        self.is_spoilt = False
        self._directory = os.getcwd()
        self._first_argv = sys.argv.copy()
        self._log_level = logging.WARNING
        # A function may remove a secret from the environment once it has read it.
        self._first_env = dict(os.environ)
        self._kept: Dict[str, Tuple[Call, Definitions]] = {}

    def enter(self) -> Callable[[Dict[str, Any]], Iterable[bytes]]:
        """The function that answers the tasks of the run in the environment."""
        retry_on = os.environ.pop(RETRY_VARIABLE, "exit").split(",")
        settings = json.loads(os.environ.pop(SETTINGS_VARIABLE, "{}"))
        may_be_bytes = os.environ.pop(BYTES_VARIABLE, "") == "accepted"
        secrets = TaskSecrets({name: self._first_env.get(name, "") for name in settings.get("secrets", ())})
        self._imitate_caller(settings)
        self._return_to_directory()
        try:
            call, definitions = self._load(os.environ[VARIABLE])
        except Exception as error:
            traceback.print_exc()
            return functools.partial(failure, error=DECLINED + unreadable(error))
        if settings.get("scratch"):
            call = functools.partial(in_scratch, call)

        def answer(task: Dict[str, Any]) -> Iterable[bytes]:
            self._return_to_directory()
            try:
                return reply(task["id"], call(task["payload"]), definitions, may_be_bytes, secrets)
            except Declined as error:
                return failure(task, error=f"{DECLINED}{error}")
            except BaseException as error:  # The function may call sys.exit.
                from .exceptions import mentions, report

                sys.stdout.flush()
                text = report(error, definitions, secrets)
                self.is_spoilt = mentions(error, LASTING_ERRORS)
                # A Python program would exit with this code.
                code = error.code if isinstance(error, SystemExit) and isinstance(error.code, int) else 1
                return failure(task, error=text, retry="exit" in retry_on or f"exit:{code}" in retry_on)
            finally:
                sys.stdout.flush()
                sys.stderr.flush()

        return answer

    def _imitate_caller(self, settings: Dict[str, Any]) -> None:
        sys.argv[:] = settings.get("argv", self._first_argv)
        # While the caller's level stays, so does one that an imported module has set.
        if (level := settings.get("log_level", logging.WARNING)) != self._log_level:
            self._log_level = level
            logging.root.setLevel(level)
        # A handler on the root would make the function's own `basicConfig` do nothing.
        if logging.lastResort:
            logging.lastResort.setLevel(logging.NOTSET)

    def _return_to_directory(self) -> None:
        # A call may have removed it.
        with contextlib.suppress(OSError):
            os.chdir(self._directory)

    def _load(self, text: str) -> Tuple[Call, Definitions]:
        if self._kept and text not in self._kept and any(map(os.environ.get, GPU_VARIABLES)):
            # A GPU may have room for one model only.
            self._kept.clear()
            become_script(Definitions())
            gc.collect()
        # A load that fails may have overwritten classes too.
        kept, self._kept = self._kept, {}
        call, definitions = kept.pop(text, None) or prepare(text)
        become_script(definitions)
        others = (entry for entry in kept.items() if not replaces(definitions, entry[1][1]))
        self._kept = dict([*others, (text, (call, definitions))][-FUNCTIONS_KEPT:])
        if len(self._kept) <= len(kept):
            # Functions and their globals form cycles, which may hold a model.
            kept.clear()
            gc.collect()
        return call, definitions


def main() -> None:
    tasks, replies = take_streams()
    settings = json.loads(os.environ.get(SETTINGS_VARIABLE, "{}"))
    sys.path[1:1] = map(os.path.abspath, settings.get("path", ()))
    lines: Iterable[str] = itertools.chain(pending_lines(), tasks)
    if settings.get("own_process"):
        from .forking import fork_for_each

        lines, replies = fork_for_each(lines, replies, forwards_sigterm=settings["sigterm"] == "main")
    freshness = Freshness()
    runner = Runner()
    guard = RelaunchGuard(sys.argv[0], RELAUNCH_REMEDY)
    answer = attempt = variables = None
    for line in lines:
        task = json.loads(line)
        if answer is None or ("env" in task and task["env"] != variables):
            if answer is not None:
                freshness.restart_if_stale(line, tasks, replies)
            answer, variables = None, task.get("env")
            os.environ.update(variables or {})
            answer = runner.enter()
        if attempt != task["attempt"]:
            attempt = task["attempt"]
            os.environ["RINGRIFT_ATTEMPT"] = str(attempt)
        caller.work_id = task["id"]
        reply_parts = answer(task)
        guard.end_call()
        replies.writelines(reply_parts)
        if variables:
            freshness.note_imports()
        replies.flush()
        if runner.is_spoilt and not settings.get("own_process"):
            # The next task gets a new worker. A normal exit may wait for the GPU.
            os._exit(0)


def failure(task: Dict[str, Any], **fields: Any) -> Iterable[bytes]:
    return [json.dumps({"id": task["id"], **fields}).encode(), b"\n"]


def replaces(new: Definitions, old: Definitions) -> bool:
    """Whether `new` is a later version of `old`. Loading a class again also overwrites the one that is there."""
    shares_class = not {*map(id, new.known)}.isdisjoint(map(id, old.known))
    return shares_class or names_of_script(new).keys() == names_of_script(old).keys()


def unreadable(error: Exception) -> str:
    reason = f"cannot read the function: {type(error).__name__}: {error}"
    if isinstance(error, ImportError):
        reason += f'; install it for {sys.executable}, or use ringrift.task(upload=".") with a requirements.txt'
    return reason


def opened(text: str) -> Tuple[Any, Definitions]:
    """The function from the path of its blob, or from the text of `shipping.sealed`."""
    if os.path.isabs(text):
        with open(text, "rb") as file:
            return load_function(file)
    version = text.partition(":")[0]
    if version != VERSION:
        raise RuntimeError(f"the function comes from Python {version}, and this node has {VERSION}")
    return load_function(io.BytesIO(unsealed(text)))


def prepare(text: str) -> Tuple[Call, Definitions]:
    """The call of a task."""
    (function, items, fixed), definitions = opened(text)
    become_script(definitions)
    if type(function) is Frozen:
        function = function.open()

    def call(payload: Dict[str, Any]) -> Any:
        try:
            item = item_of(payload, definitions) if items is None else items[payload["index"]]
        except ImportError as error:
            # The item of an executor has the function.
            if function is apply:
                raise Declined(unreadable(error)) from error
            raise
        value = function(item, **fixed)
        return event_loop().run_until_complete(value) if isinstance(value, types.CoroutineType) else value

    return call, definitions


def become_script(definitions: Definitions) -> None:
    """Plain pickle, and so multiprocessing, looks the script's definitions up in `__main__`."""
    sys.modules["__main__"] = script = types.ModuleType("__main__")
    vars(script).update(names_of_script(definitions), __spec__=__spec__)


def names_of_script(definitions: Definitions) -> Dict[str, Any]:
    """A decorator's wrapper is pickled before the function of the same name, and takes precedence."""
    of_script = [one for one in reversed(definitions.known) if getattr(one, "__module__", None) == "__main__"]
    return {getattr(one, "__qualname__", ""): one for one in of_script}


def item_of(payload: Dict[str, Any], definitions: Definitions) -> Any:
    packed = json.loads(payload["item"])
    if PIECES not in packed:
        return unpack(packed, definitions)
    pickled = io.BytesIO()
    for column, offset, size in packed[PIECES]:
        with open(payload[column] if column else os.environ[FIRST_PACK_VARIABLE], "rb") as pack:
            pack.seek(offset)
            pickled.write(pack.read(size))
    pickled.seek(0)
    return definitions.load(pickled)


@functools.cache
def event_loop() -> Any:
    """One loop for all calls, so that they can keep connections."""
    import asyncio

    return asyncio.new_event_loop()


def in_scratch(call: Call, payload: Dict[str, Any]) -> Any:
    import tempfile

    with tempfile.TemporaryDirectory(prefix="ringrift-") as directory:
        os.chdir(directory)
        try:
            return call(payload)
        finally:
            os.chdir("/")


def apply(call: Tuple[Callable[..., Any], Tuple[Any, ...], Dict[str, Any]]) -> Any:
    """The function that an executor maps over its calls."""
    function, args, kwargs = call
    return function(*args, **kwargs)


if __name__ == "__main__":
    main()
elif __name__ == "__mp_main__":
    # A process that multiprocessing spawns runs this module in place of the script.
    globals().update(names_of_script(opened(os.environ[VARIABLE])[1]))
