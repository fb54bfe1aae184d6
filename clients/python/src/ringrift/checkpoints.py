"""A task's request for a checkpoint. It goes to the agent of its own node, and needs no address or token."""

from __future__ import annotations

import json
import logging
import os
import socket

SILENCE_SECONDS_MAX = 10.0
"""A working agent sends a byte each second."""


def checkpoint() -> bool:
    """Stores the directory `os.environ["RINGRIFT_CHECKPOINT"]` for this task's next attempt.

    Close its files first. Returns True once the cluster has it, and False during an outage or outside a task.
    Among the `processes` of a training step, only rank 0 stores, and the others get False.
    Raises OSError if it cannot be stored, for example because a file changed meanwhile.
    """
    directory = os.environ.get("RINGRIFT_CHECKPOINT")
    if not directory or os.environ.get("RINGRIFT_RANK", "0") != "0":
        return False
    # The full path may be too long for a socket address.
    parent = os.open(os.path.dirname(directory), os.O_RDONLY)
    try:
        with socket.socket(socket.AF_UNIX) as agent, agent.makefile("rb") as replies:
            agent.settimeout(SILENCE_SECONDS_MAX)
            agent.connect(f"/proc/self/fd/{parent}/agent.sock")
            reply = json.load(replies)
    except (ConnectionError, BlockingIOError, socket.timeout, json.JSONDecodeError):
        # The agent restarts or hangs, which must not end the task.
        return False
    finally:
        os.close(parent)
    if reply["status"] == "failed":
        raise OSError(f"cannot store the checkpoint: {reply['error']}")
    if "warning" in reply:
        logging.getLogger("ringrift").warning("ringrift: %s", reply["warning"])
    return bool(reply["status"] == "stored")
