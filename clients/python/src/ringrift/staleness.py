"""Compares a run with the files on this machine, before it is repeated or its result is used again."""

from __future__ import annotations

import json
import time

from . import blobs
from .agents import Agents
from .problem import RingRiftError
from .progress import LOG
from .protocol import SETTINGS_VARIABLE
from .wire import Provenance, RunStatus


def changed_files(agents: Agents, run_id: str) -> set[str] | None:
    """`None` if they cannot be compared."""
    try:
        return set(json.loads(blobs.run_cli(agents, "diff", "--json", "--", run_id))["files"])
    except RingRiftError:
        return None


def warn_of_old_code(agents: Agents, record: Provenance, *, has_new_upload: bool) -> None:
    changed = changed_files(agents, record["run_id"]) if record.get("code") and not has_new_upload else set()
    if changed is None or changed:
        cause = f", although {min(changed)} has changed" if changed else ""
        LOG.warning("%s runs its old snapshot%s; `retry(upload=DIR)` sends new code", record["run_id"], cause)
    if f"env.{SETTINGS_VARIABLE}" in record.get("spec", ()):
        LOG.warning("functions that the script of %s defines run as they were; to change one, map it", record["run_id"])


def check_repeat(agents: Agents, status: RunStatus) -> None:
    """An equal spec may stand for another program by now."""
    run_id, builds = status["run_id"], status.get("builds")
    pinned = {file["name"] for player in builds["contestants"] for file in player["files"]} if builds else set()
    if (changed := changed_files(agents, run_id) if pinned else set()) is None:
        LOG.warning("%s exists, and its files cannot be compared with those on this machine", run_id)
    elif replaced := pinned & changed:
        remedy = f"watch it with `client.run({run_id!r}).wait()`, or choose another run_id"
        raise RingRiftError("RUN_CONFLICT", f"run {run_id} exists with another build of {min(replaced)}; {remedy}")
    if ended := status.get("ended_at"):
        moment = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(ended))
        LOG.warning("this is the earlier result of %s, which ended %s", run_id, moment)
