"""The lines between an agent and a persistent program. This file must run on any Python from 3.6 on."""

import json
import os
import sys
from collections.abc import Iterable
from typing import IO

SETTINGS_VARIABLE = "SETTINGS_OF_RINGRIFT"
VERSION = f"{sys.version_info[0]}.{sys.version_info[1]}"
DECLINED = "cannot run on this node: "


def take_streams() -> "tuple[IO[str], IO[bytes]]":
    """Reserves the standard input and output for tasks and replies. Prints, also from C, go to the standard error."""
    tasks = os.fdopen(os.dup(0), "r", encoding="utf-8")
    replies = os.fdopen(os.dup(1), "wb")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    return tasks, replies


def decline(reason: str, tasks: "Iterable[str]", replies: IO[str]) -> None:
    """The agent gives tasks with such an error back, for other nodes."""
    for line in tasks:
        reply = {"id": json.loads(line)["id"], "error": DECLINED + reason}
        print(json.dumps(reply), file=replies, flush=True)
