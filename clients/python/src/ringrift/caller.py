"""The task that this process works on. A Job that it submits names that task, so the cluster can find deadlocks."""

from __future__ import annotations

import os

VARIABLE = "CALLER_OF_RINGRIFT"

work_id = os.environ.get("RINGRIFT_WORK_ID")
"""A long-lived worker sets it for each task. In the environment, glibc would keep each value for ever."""
