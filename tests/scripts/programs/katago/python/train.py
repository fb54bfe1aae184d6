"""Stands in for KataGo's trainer. Its checkpoint counts its steps."""

import argparse
import json
import time
from pathlib import Path

SECONDS = 3
"""Long enough to be killed."""

parser = argparse.ArgumentParser()
parser.add_argument("-traindir", type=Path, required=True)
parser.add_argument("-datadir", type=Path, required=True)
parser.add_argument("-initial-checkpoint", type=Path)
given, _ = parser.parse_known_args()
assert (given.datadir / "train.json").exists() and list(given.datadir.glob("train/*.npz"))
steps = 1 + (int(given.initial_checkpoint.read_text()) if given.initial_checkpoint else 0)
time.sleep(SECONDS)
(given.traindir / "checkpoint.ckpt").write_text(str(steps))
(given.traindir / "metrics_train.json").write_text(json.dumps({"loss": 1 / steps}) + "\n")
