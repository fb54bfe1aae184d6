"""Stands in for KataGo's exporter. It gives a small net from the tests of conda-forge's package a new name."""

import argparse
import gzip
import shutil
from pathlib import Path

NET = "etc/conda/test-files/katago/0/cpp/tests/models/g170-b6c96-s175395328-d26788732.bin.gz"

parser = argparse.ArgumentParser()
parser.add_argument("-export-dir", type=Path, required=True)
parser.add_argument("-model-name", required=True)
parser.add_argument("-filename-prefix", required=True)
given, _ = parser.parse_known_args()
prefix = Path(shutil.which("katago")).resolve().parents[1]
_name, weights = gzip.decompress((prefix / NET).read_bytes()).split(b"\n", 1)
(given.export_dir / f"{given.filename_prefix}.bin").write_bytes(given.model_name.encode() + b"\n" + weights)
