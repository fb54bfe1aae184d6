"""Gives each call a process of its own, which exits before the agent gets its reply."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
from collections.abc import Iterable
from typing import IO, NoReturn

from .freshness import anonymous_file


def fork_for_each(lines: Iterable[str], replies: IO[bytes], *, forwards_sigterm: bool) -> tuple[list[str], IO[bytes]]:
    """Returns in each child, with its one task and the file for its reply. The parent returns without a task.

    The parent never loads a function, so each child begins as a new interpreter would.
    """
    for line in lines:
        # Only the first task of a batch brings the variables of its run.
        os.environ.update(json.loads(line).get("env", {}))
        reply = open(anonymous_file(), "w+b")
        child = os.fork()
        if child == 0:
            replies.close()
            return [line], reply
        with reply:
            status = wait_for(child, forwards_sigterm)
            if status != 0 or reply.seek(0, os.SEEK_END) == 0:
                exit_with(status)
            reply.seek(0)
            shutil.copyfileobj(reply, replies)
        replies.flush()
    return [], replies


def wait_for(child: int, forwards_sigterm: bool) -> int:
    """The exit code, or the negative signal. This process outlasts SIGTERM, since the child may be saving its state."""

    def on_sigterm(*_signal: object) -> None:
        if forwards_sigterm:
            with contextlib.suppress(ProcessLookupError):
                os.kill(child, signal.SIGTERM)

    before = signal.signal(signal.SIGTERM, on_sigterm)
    _, status = os.waitpid(child, 0)
    signal.signal(signal.SIGTERM, before)
    return os.waitstatus_to_exitcode(status)


def exit_with(status: int) -> NoReturn:
    """Ends as the child did, so that the agent reports the cause."""
    if status < 0:
        with contextlib.suppress(OSError):
            signal.signal(-status, signal.SIG_DFL)
        os.kill(os.getpid(), -status)
    os._exit(status)
