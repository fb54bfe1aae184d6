"""Stands in for KataGo's shuffler: it finds the files below a directory, and writes `train/` and `train.json`."""

import argparse
import os
import shutil
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("directory")
parser.add_argument("-out-dir", type=Path, required=True)
given, _ = parser.parse_known_args()
files = [Path(parent, name) for parent, _, names in os.walk(given.directory, followlinks=True) for name in names]
given.out_dir.mkdir()
for number, file in enumerate(file for file in files if file.suffix == ".npz"):
    shutil.copyfile(file, given.out_dir / f"data{number}.npz")
given.out_dir.with_suffix(".json").write_text('{"range": [0, 1]}')
