"""Calls a function for each task that the agent sends: `python3 -m ringrift.runner`.

The agent writes a line of JSON for each task to the standard input, and reads the reply from the standard output. What
the function prints goes to the standard error, so that it never looks like a reply.
"""

from __future__ import annotations

import base64
import json
import os
import pickle
import sys
import traceback
import zlib
from typing import Any, Callable, Dict, List, Optional, Tuple, cast

from .values import RETRY_VARIABLE, VARIABLE, VERSION, pack, unpack

SUMMARY_CHARACTERS_MAX = 500
ERROR_CHARACTERS_MAX = 1_800
"""The cluster keeps 2,048 bytes of an error."""


def main() -> None:
    tasks = os.fdopen(os.dup(0), "r", encoding="utf-8")
    replies = os.fdopen(os.dup(1), "w", encoding="utf-8")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    retry_on = os.environ.pop(RETRY_VARIABLE, "exit").split(",")
    call = prepare()
    for line in tasks:
        task = json.loads(line)
        reply = {"id": task["id"], **answer(call, task["payload"], retry_on)}
        sys.stdout.flush()
        sys.stderr.flush()
        replies.write(json.dumps(reply) + "\n")
        replies.flush()


def opened(text: str) -> Tuple[Callable[..., Any], Optional[range], Dict[str, Any]]:
    """The function that `functions.sealed` sealed."""
    version, _, content = text.partition(":")
    if version != VERSION:
        raise RuntimeError(f"the function comes from Python {version}, and this node has {VERSION}")
    parts = pickle.loads(zlib.decompress(base64.b64decode(content)))
    return cast(Tuple[Callable[..., Any], Optional[range], Dict[str, Any]], parts)


def prepare() -> Callable[[Dict[str, Any]], Any]:
    """The call of a task. If the function cannot be read, each call raises the reason."""
    try:
        function, items, fixed = opened(os.environ.pop(VARIABLE))
    except Exception as error:
        reason = f"cannot read the function: {type(error).__name__}: {error}"

        def fail(_payload: Dict[str, Any]) -> Any:
            raise RuntimeError(reason)

        return fail

    def call(payload: Dict[str, Any]) -> Any:
        item = unpack(json.loads(payload["item"])) if items is None else items[payload["index"]]
        return function(item, **fixed)

    return call


def steps_of(error: BaseException) -> str:
    """The traceback, without its first two steps, which are in this file."""
    steps = []
    for frame, line in list(traceback.walk_tb(error.__traceback__))[2:]:
        # cloudpickle drops the file from a function's code, and keeps it in the function's variables.
        code = frame.f_code
        file = frame.f_globals.get("__file__") if code.co_filename == "<dynamic-code>" else None
        steps.append(traceback.FrameSummary(file or code.co_filename, line, code.co_name))
    return "".join(traceback.format_list(steps))


def answer(call: Callable[[Dict[str, Any]], Any], payload: Dict[str, Any], retry_on: List[str]) -> Dict[str, Any]:
    """The result of a call, or its error with the traceback."""
    try:
        return {"result": pack(call(payload))}
    except BaseException as error:  # The function may call sys.exit.
        lines = steps_of(error).splitlines()
        summary = f"{type(error).__name__}: {error}"[:SUMMARY_CHARACTERS_MAX]
        # A Python program would exit with this code.
        code = error.code if isinstance(error, SystemExit) and isinstance(error.code, int) else 1
        retry = "exit" in retry_on or f"exit:{code}" in retry_on
        return {"error": "\n".join([summary, *lines])[:ERROR_CHARACTERS_MAX], "retry": retry}


if __name__ == "__main__":
    main()
