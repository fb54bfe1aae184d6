"""Runs the tests in `scripts` against the cluster that the environment names."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path


class Scripts(unittest.TestCase):
    def passes(self, name: str, python: str = sys.executable) -> None:
        script = Path(__file__).resolve().parent / "scripts" / name
        with tempfile.TemporaryDirectory() as elsewhere:
            ended = subprocess.run([python, script], cwd=elsewhere, capture_output=True, text=True, timeout=300)
        self.assertEqual(ended.returncode, 0, ended.stderr)

    def test_ordinary_python(self) -> None:
        self.passes("ordinary.py")

    def test_scikit_learn(self) -> None:
        self.passes("search.py")

    def test_isolated_calls(self) -> None:
        self.passes("isolated.py")

    def test_calls_beside_a_process_pool(self) -> None:
        self.passes("pool.py")

    def test_python_3_15(self) -> None:
        self.passes("modern.py", "python3.15")
