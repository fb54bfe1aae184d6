"""A streaming player and a `prepare` step, without an agent."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from .test_executor import wait_until

STREAM = Path(__file__).resolve().parent / "scripts/heap/stream.py"


class Streams(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.file = self.directory / "stream.py"
        self.file.write_text(STREAM.read_text())
        for number in range(2):
            (self.directory / f"g{number}").mkdir()
            (self.directory / f"g{number}/number").write_text(str(number))
        (self.directory / "own").mkdir()

    def edit(self, old, new):
        self.assertIn(old, STREAM.read_text())
        self.file.write_text(STREAM.read_text().replace(old, new))

    def command(self, verb):
        return [sys.executable, "-m", "ringrift.loop", verb, self.file]

    def start(self):
        env = {**os.environ, "RINGRIFT_STREAM": str(self.directory / "own")}
        log = (self.directory / "log").open("w")
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
        self.player = subprocess.Popen(self.command("serve"), cwd=self.directory, env=env, text=True, **pipes)
        log.close()
        self.addCleanup(self.player.communicate)
        self.addCleanup(self.player.kill)

    def send(self, out, model, **more):
        payload = {"seed": "7", "generation": "1", "games": "4", "model": model, "model_name": model, "out": out}
        payload.update(more)
        print(json.dumps({"id": out, "attempt": 1, "payload": payload}), file=self.player.stdin, flush=True)

    def reply(self):
        return json.loads(self.player.stdout.readline())

    def hand_in(self, out, model, **more):
        self.send(out, model, **more)
        return self.reply()

    def shard(self, name):
        return json.loads((self.directory / name / "games.json").read_text())

    def test_it_plays_one_shard_ahead_and_its_games_span_champions(self):
        self.start()
        self.assertEqual(self.hand_in("a", "g0")["result"]["models"], ["g0"])
        wait_until((self.directory / "own/shard/games.json").exists)
        self.assertEqual(self.hand_in("b", "g1")["result"]["models"], ["g0"])
        self.assertEqual(self.hand_in("c", "g1")["result"]["models"], ["g0", "g1"])
        self.assertTrue(any(game[0] == 0 and game[-1] == 1 for game in self.shard("c")["games"]))
        self.assertEqual((self.directory / "log").read_text().split(), ["loading", "g0", "loading", "g1"])

    def test_a_task_brings_its_champion_and_settings_in_the_middle_of_a_shard(self):
        waits = "while step.settings['note'] == 'first':\n                step.champion()\n            finished = []\n"
        self.edit("finished = []\n\n\n", waits + "\n\n")
        self.start()
        self.hand_in("a", "g0")
        result = self.hand_in("b", "g1", settings='{"note": "second"}')["result"]
        self.assertEqual((result["models"], self.shard("b")["note"]), (["g0", "g1"], "second"))

    def test_an_error_between_tasks_fails_the_next_one(self):
        self.edit("finished = []\n\n\n", "raise MemoryError('on the GPU')\n\n\n")
        self.start()
        self.assertIn("result", self.hand_in("a", "g0"))
        self.assertRegex(self.hand_in("b", "g0")["error"], r"MemoryError: on the GPU \(stream.py, line \d+\)")

    def test_a_spec_that_does_not_stream_is_named_as_the_cause(self):
        self.start()
        print(json.dumps({"id": "a", "attempt": 1, "payload": {"model": "g0"}}), file=self.player.stdin, flush=True)
        self.assertIn("set play.stream to true", self.reply()["error"])

    def test_a_trial_streams_two_shards_and_prepares_them(self):
        ended = subprocess.run(self.command("try"), capture_output=True, text=True, check=False)
        self.assertRegex(ended.stdout, r"(?s)play .*play .*prepare .*rows.json.*train .*rows=(\d+)  total=\1\n")
        self.assertEqual(ended.returncode, 0, ended.stderr)

    def test_usual_mistakes_are_explained(self):
        for old, new, expected in [
            (', "models": models}', "}", "must yield a dict such as"),
            ('"models": models', '"models": [number]', "names from step.champion()"),
            ('"models": models', '"models": name', "names from step.champion()"),
            ('{"games": len(finished), ', "{", "must count the games"),
            ('(step.out / "games.json").write_text', "str", "saved no file"),
            ('(step.out / "games.json").write_text', '(file := open(step.out / "a", "w")).write', "must close a"),
            ("finished = []\n\n\n", "return\n\n\n", "must play for ever"),
            ("            yield {", "            return {", "must be a generator"),
            ("@loop.stream\ndef play(step)", "@loop.play\ndef play(model, step)", "needs @loop.stream"),
            ("generations=3", "league={}", "league needs play"),
            ("step.prepared /", "step.window[0] /", "has no 'window'; it has generation, out, prepared"),
        ]:
            with self.subTest(expected):
                self.edit(old, new)
                ended = subprocess.run(self.command("try"), capture_output=True, text=True, check=False)
                self.assertIn(expected, ended.stderr)
                self.assertEqual(ended.returncode, 1)
