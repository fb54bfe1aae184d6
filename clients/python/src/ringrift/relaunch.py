"""Stops libraries that start further ranks by running `__main__` again, as Lightning does.

In a worker, `__main__` is not the user's script. The new process would never join, and the call would wait for it.
"""

from __future__ import annotations

import functools
import os
import subprocess
import sys
import threading
from collections.abc import Mapping
from typing import Any

PATIENCE_SECONDS = 3.0
"""A call may notice the failed process by itself. Lightning does so after 5 s, and then kills it without a cause."""
PROBLEM = "a library has started this worker's __main__ again, as Lightning does for several devices"


class RelaunchGuard:
    """Watches all subprocesses from now on. Such a process fails, and so does a call that goes on waiting for it.

    `script` is the file that the worker has in `sys.argv`.
    """

    def __init__(self, script: str, remedy: str) -> None:
        self._message = f"ringrift: {PROBLEM}; {remedy}"
        self._timer: threading.Timer | None = None
        script = os.path.abspath(script)
        start = subprocess.Popen.__init__

        @functools.wraps(start)
        def guarded(process: Any, args: Any, *others: Any, **options: Any) -> None:
            if is_relaunch(args, options.get("env") or os.environ, script):
                args = self._refuse()
            start(process, args, *others, **options)

        subprocess.Popen.__init__ = guarded  # type: ignore[method-assign, assignment]

    def end_call(self) -> None:
        if self._timer:
            self._timer.cancel()
            self._timer = None

    def _refuse(self) -> list[str]:
        if self._timer is None:
            self._timer = threading.Timer(PATIENCE_SECONDS, self._end_worker)
            self._timer.daemon = True
            self._timer.start()
        return [sys.executable, "-Sc", f"raise SystemExit({self._message!r})"]

    def _end_worker(self) -> None:
        """The call may be blocked in a library, where no exception reaches it."""
        os.write(2, f"\n{self._message}\n".encode())
        os._exit(1)


def is_relaunch(command: Any, env: Mapping[Any, Any], script: str) -> bool:
    if not isinstance(command, (list, tuple)) or not command or str(command[0]) != sys.executable:
        return False
    words = [str(word) for word in command[1:] if str(word) != "-u"]
    spec = getattr(sys.modules["__main__"], "__spec__", None)
    if spec and words[:2] == ["-m", spec.name]:
        return True
    is_rank = "LOCAL_RANK" in env or "RANK" in env
    return is_rank and bool(words) and os.path.abspath(words[0]) == script and not is_script(script)


def is_script(path: str) -> bool:
    """Whether it is a user's file that does something when it is run."""
    if not path.endswith(".py") or os.path.dirname(path) == os.path.dirname(__file__):
        return False
    try:
        with open(path, "rb") as file:
            return b"__main__" in file.read()
    except OSError:
        return False
