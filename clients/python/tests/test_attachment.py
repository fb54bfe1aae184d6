"""Results outlive the script that submitted their calls."""

import os
import subprocess
import sys
import unittest

import ringrift
from ringrift.spec import fresh_id

SCRIPT = """
import dataclasses, enum, sys, ringrift

NAMES, Side = {"ada", "alan", "grace", "edsger"}, enum.Enum("Side", "WHITE BLACK")

@dataclasses.dataclass
class Score:
    loss: float
    side: Side = Side.WHITE

@ringrift.task(run_id=sys.argv[1])
def train(start, names):
    return Score(start.loss + len(NAMES & names) + ("x" in {"a", "b", "c"}))

client = ringrift.Client()
assert list(client.map(train, [Score(1), Score(2)], names={"ada", "bob"})) == [Score(2), Score(3)]
method = Score.__eq__
assert list(client.calls(sys.argv[1])) == [Score(2), Score(3)] and Score.__eq__ is method
"""


class Attachment(unittest.TestCase):
    def test_only_the_unchanged_script_attaches_and_any_program_can_read_the_values(self):
        run_id = fresh_id("overnight")
        edits = [("", "")] * 3 + [("grace", "kay"), ("bob", "eve"), ("Score(1)", "Score(0)"), ("+ len", "- len")]
        for seed, (old, new) in enumerate(edits):
            command = [sys.executable, "-c", SCRIPT.replace(old, new), run_id]
            env = {**os.environ, "PYTHONHASHSEED": str(seed)}
            ended = subprocess.run(command, env=env, capture_output=True, text=True, timeout=120)
            self.assertEqual(ended.returncode, bool(old), ended.stderr)
            self.assertIn("exists with other code" if old else "the earlier result" if seed else "", ended.stderr)
        self.assertEqual([score.loss for score in ringrift.Client().calls(run_id)], [2, 3])

    def test_a_run_of_commands_has_no_calls(self):
        client = ringrift.Client()
        with self.assertRaisesRegex(ringrift.RingRiftError, "must be a run of functions"):
            client.calls(client.submit("true").run_id)
