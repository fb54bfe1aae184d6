"""The tasks of `make spot`. Each second of their work is a line in the ledger, so work that is done twice shows.

usage: task.py LEDGER_DIRECTORY long|play|train
"""

import hashlib
import os
import runpy
import signal
import subprocess
import sys
import time
from pathlib import Path

STEP_SECONDS = 10
CHECKPOINT_SECONDS = 10

ledger, role = Path(sys.argv.pop(1)), sys.argv[1]


def record(file, line):
    with (ledger / file).open("a") as output:
        output.write(line + "\n")


def work(name):
    """Works for a second, unless the trial is over."""
    if not (ledger / "active").exists():
        return False
    time.sleep(1)
    record("seconds", name)
    return True


def count_seconds():
    notices = []
    signal.signal(signal.SIGTERM, lambda *_: notices.append(True))
    directory = os.environ.get("RINGRIFT_CHECKPOINT")
    state = Path(directory or ".") / "state"
    done = int(state.read_text()) if directory and state.exists() else 0
    record("starts", f"{os.environ['RINGRIFT_INDEX']} {done}")
    while not notices and work(f"long {os.environ['RINGRIFT_INDEX']} {done}"):
        done += 1
        if directory:
            state.write_text(str(done))
            if done % CHECKPOINT_SECONDS == 0:
                subprocess.run(["ringrift", "checkpoint"], check=False)
    if notices:
        sys.exit(128 + signal.SIGTERM)


def training_step():
    name = f"{role} {os.environ['RINGRIFT_GENERATION']} {os.environ['RINGRIFT_SHARD']}"
    for second in range(STEP_SECONDS):
        work(f"{name} {second}")
    runpy.run_path("heap.py")
    record("outputs", f"{name} {hashlib.sha256(Path(os.environ['RINGRIFT_OUT']).read_bytes()).hexdigest()}")


if role == "long":
    count_seconds()
else:
    training_step()
