"""The client reads the environment variables of the command line."""

import os
import re
import unittest
from pathlib import Path
from unittest import mock

import ringrift

ROOT = Path(__file__).parents[3]
# The first two open a browser, and Python finds the home directory by itself.
ONLY_OF_COMMAND = {"DISPLAY", "WAYLAND_DISPLAY", "HOME"}


def found(files, pattern):
    return {name for file in ROOT.glob(files) for name in re.findall(pattern, file.read_text())}


class Variables(unittest.TestCase):
    def test_it_knows_each_variable_of_the_command(self):
        of_command = found("cli/src/**/*.rs", r'env = "(\w+)"')
        self.assertIn("RINGRIFT_AGENTS", of_command)
        self.assertEqual(of_command - found("clients/python/src/**/*.py", r'"(\w+)"') - ONLY_OF_COMMAND, set())

    def test_the_queue_of_a_run_is_that_of_the_variable_unless_it_is_given(self):
        with mock.patch.dict(os.environ, RINGRIFT_QUEUE="nowhere"):
            with self.assertRaisesRegex(ringrift.RingRiftError, "nowhere"):
                ringrift.Client().map(abs, [1])
            self.assertEqual(ringrift.Client().submit("true", queue="default").status()["queue"], "default")
