"""Calls a function for each task that the agent sends: from the launcher, or as `python3 -m ringrift.runner`.

The agent writes a line of JSON for each task to the standard input, and reads the reply from the standard output. What
the function prints goes to the standard error, so that it never looks like a reply.
"""

from __future__ import annotations

import functools
import io
import json
import os
import sys
import traceback
import types
from typing import Any, Callable, Dict, Iterable, List, Tuple

from .isolation import Frozen
from .pickling import Definitions, load_function
from .protocol import DECLINED, SETTINGS_VARIABLE, VERSION, decline, take_streams
from .values import FIRST_PACK_VARIABLE, PIECES, RETRY_VARIABLE, VARIABLE, encoded, unpack, unsealed

Call = Callable[[Dict[str, Any]], Any]


class Declined(Exception):
    """This node cannot load a call, and another one may."""


def main() -> None:
    tasks, replies = take_streams()
    retry_on = os.environ.pop(RETRY_VARIABLE, "exit").split(",")
    settings = json.loads(os.environ.pop(SETTINGS_VARIABLE, "{}"))
    sys.path[1:1] = map(os.path.abspath, settings.get("path", ()))
    try:
        call, definitions = prepare()
    except Exception as error:
        traceback.print_exc()
        return decline(unreadable(error), tasks, io.TextIOWrapper(replies))
    if settings.get("scratch"):
        call = functools.partial(in_scratch, call)
    attempt = None
    for line in tasks:
        task = json.loads(line)
        if attempt != task["attempt"]:
            attempt = task["attempt"]
            os.environ["RINGRIFT_ATTEMPT"] = str(attempt)
        replies.writelines(answer(call, task, definitions, retry_on))
        replies.flush()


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


def prepare() -> Tuple[Call, Definitions]:
    """The call of a task."""
    (function, items, fixed), definitions = opened(os.environ[VARIABLE])
    # Plain pickle, and so multiprocessing, looks the script's definitions up there.
    sys.modules["__main__"] = script = types.ModuleType("__main__")
    vars(script).update(names_of_script(definitions), __spec__=__spec__)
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


def answer(call: Call, task: Dict[str, Any], definitions: Definitions, retry_on: List[str]) -> Iterable[bytes]:
    """The reply line with the result of a call, or with its error."""
    try:
        return [f'{{"id":"{task["id"]}","result":'.encode(), *encoded(call(task["payload"]), definitions), b"}\n"]
    except Declined as error:
        return [json.dumps({"id": task["id"], "error": f"{DECLINED}{error}"}).encode(), b"\n"]
    except BaseException as error:  # The function may call sys.exit.
        from .exceptions import report

        sys.stdout.flush()
        # A Python program would exit with this code.
        code = error.code if isinstance(error, SystemExit) and isinstance(error.code, int) else 1
        retry = "exit" in retry_on or f"exit:{code}" in retry_on
        return [json.dumps({"id": task["id"], "error": report(error, definitions), "retry": retry}).encode(), b"\n"]
    finally:
        sys.stdout.flush()
        sys.stderr.flush()


def apply(call: Tuple[Callable[..., Any], Tuple[Any, ...], Dict[str, Any]]) -> Any:
    """The function that an executor maps over its calls."""
    function, args, kwargs = call
    return function(*args, **kwargs)


if __name__ == "__main__":
    main()
elif __name__ == "__mp_main__":
    # A process that multiprocessing spawns runs this module in place of the script.
    globals().update(names_of_script(opened(os.environ[VARIABLE])[1]))
