"""The Python file of a Training, without an agent: these tests speak the contract themselves."""

import json
import math
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import numpy as np

import ringrift
from ringrift import bundle
from ringrift.loop import curves, metrics, saved

from .fake_agent import FakeAgent

HEAP = Path(__file__).resolve().parent / "scripts/heap/loop.py"


class WithFile(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.file = self.directory / "project/loop.py"
        self.file.parent.mkdir()
        self.edit()

    def edit(self, *replacements):
        text = HEAP.read_text()
        for old, new in replacements:
            self.assertIn(old, text)
            text = text.replace(old, new)
        self.file.write_text(text)


class Program(WithFile):
    def call(self, command, *arguments, lines="", **env):
        """Runs the bundle as on a node without any package."""
        (self.directory / "bundle").write_bytes(bundle.build_for_training())
        argv = [sys.executable, "-S", "bundle", command, self.file, *arguments]
        env = {**os.environ, "PYTHONPATH": "", **{f"RINGRIFT_{name.upper()}": value for name, value in env.items()}}
        return subprocess.run(argv, input=lines, env=env, cwd=self.directory, capture_output=True, text=True)

    def serve(self, *payloads, attempt=1, **env):
        tasks = [{"id": f"w{at}", "attempt": attempt, "payload": payload} for at, payload in enumerate(payloads)]
        ended = self.call("serve", lines="".join(f"{json.dumps(task)}\n" for task in tasks), **env)
        self.log = ended.stderr
        return [json.loads(line) for line in ended.stdout.splitlines()]

    def init(self, out):
        return {"seed": "7", "generation": "1", "shard": "0", "out": out}

    def play(self, model, out="shard"):
        return {**self.init(out), "model": model, "games": "5"}

    def train(self, out, **more):
        (self.directory / "window").write_text("shard\n")
        inputs = {"model": "g0", "window": "window", "samples": "50"}
        return {**self.init(out), **inputs, "state_out": f"{out}.state", **more}

    def pair(self, *words, **more):
        return {"contestants": [{"name": word, "argv": [word]} for word in words], "opening": 3, **more}

    def read(self, name):
        return (self.directory / name).read_text()

    def test_prints_go_to_the_log(self):
        first, second = self.serve(self.init("g0"), self.play("g0"))
        self.assertEqual((first, second["result"]["games"]), ({"id": "w0", "result": {}}, 5))
        self.assertIn("from C", self.log)

    def test_players_and_judges_share_a_bounded_cache(self):
        self.edit(("@loop.load", "@loop.load(keep=2)"))
        self.serve(*map(self.init, "abc"), self.pair("a", "b"), *map(self.play, "bacab"))
        self.assertEqual([rest[0] for rest in self.log.split("loading ")[1:]], list("abcb"))

    def test_a_shard_does_not_depend_on_earlier_tasks(self):
        self.serve(self.init("g0"), self.play("g0"), self.train("g1"), self.play("g0", "again"))
        self.assertEqual(self.read("shard/games.json"), self.read("again/games.json"))

    def test_a_resumed_trainer_ends_like_an_undisturbed_one(self):
        whole = self.serve(self.init("g0"), self.play("g0"), self.train("whole"))[-1]
        checkpoint = self.directory / "checkpoint"
        self.assertEqual(self.serve(self.train("lost", settings='{"crash": 2}'), checkpoint=checkpoint), [])
        (checkpoint / "incomplete/model").mkdir(parents=True)
        (resumed,) = self.serve(self.train("resumed"), attempt=2, checkpoint=checkpoint)
        self.assertIn("after part 2", self.log)
        self.assertEqual(repr(resumed["result"]), repr(whole["result"]))
        self.assertEqual(self.read("resumed/values.json"), self.read("whole/values.json"))
        self.assertEqual(os.listdir(checkpoint), ["part-3"])

    def test_a_part_that_saved_no_model_is_repeated(self):
        self.edit(('        (step.out / "values', '        part.index == 1 or (step.out / "values'))
        checkpoint = self.directory / "checkpoint"
        self.serve(self.init("g0"), self.play("g0"), self.train("g1", settings='{"crash": 2}'), checkpoint=checkpoint)
        self.assertEqual(os.listdir(checkpoint), ["part-1"])

    def test_a_cold_trainer_continues_its_parents_state(self):
        self.serve(self.init("g0"), self.play("g0"), self.train("g1"))
        self.call("serve", **self.train("g2", state="g1.state", result="result", settings='{"lr": 0.5}'))
        self.assertEqual(json.loads(self.read("result"))["lr"], 0.5)
        self.assertEqual([self.read("g1.state/parts"), self.read("g2.state/parts")], ["3", "6"])

    def test_the_judge_seats_the_contestants_as_told(self):
        self.edit(("games=40", "players=8"), ("seat == winner", 'seats[seat] == "random"'))
        seats = [[int((seat == 5) == alone) for seat in range(8)] for alone in (False, True)]
        pairs = self.pair("g0", "random", seats=seats), self.pair("g0", "random"), self.pair("g0", "g9", seats=seats)
        _, played, unseated, unknown = self.serve(self.init("g0"), *pairs)
        self.assertEqual([game["returns"] for game in played["result"]["games"]], seats)
        self.assertIn("--players 8", unseated["error"])
        self.assertIn("['random'], not 'g9'", unknown["error"])

    def test_a_node_without_a_package_gives_its_tasks_back(self):
        self.edit(("import ctypes", "import absent"))
        first, second = self.serve(self.init("a"), self.init("b"))
        for reply in (first, second):
            self.assertRegex(reply["error"], "^cannot run on this node: .*'absent'.*requirements.txt")

    def test_the_spec_has_the_documented_defaults(self):
        self.edit(("@loop.play", "@loop.play(gpus=0.25)"), ("@loop.train", "@loop.train(gpus=1)"))
        spec = json.loads(self.call("spec").stdout)["spec"]
        self.assertEqual((spec["on_disconnect"], spec["seed_bits"], spec["gate"]["mode"]), ("continue", 32, "none"))
        self.assertEqual([spec[role]["resources"]["gpus"] for role in ("play", "gate", "train")], [0.25, 0.25, 1])

    def test_a_trial_calls_each_function_and_leaves_no_files(self):
        ended = self.call("try", "lr=0.25")
        self.assertRegex(ended.stdout, r"(?s)init .*play .*train .*lr=0.25  diverged=nan.*match .*g0.*match .*random")
        self.assertEqual((ended.returncode, os.listdir(self.file.parent)), (0, ["loop.py"]))
        self.assertIn("rl is none of lr", self.call("try", "rl=0.25").stderr)

    def test_a_trial_has_large_seeds_and_each_functions_own_environment(self):
        self.edit(
            ("HEAP = 20", "HEAP, MODE = 20, os.environ.get('MODE')"),
            ("@loop.play", "@loop.play(env={'MODE': 'fast'})"),
            ('{"positions"', '{"fast": MODE == "fast", "large": step.seed >= 2**31, "positions"'),
            ('{"parts"', '{"leaked": "MODE" in os.environ, "parts"'),
        )
        self.assertRegex(self.call("try").stdout, "(?s)fast=1  large=1.*leaked=0")

    def test_a_loss_can_have_another_name(self):
        logs = 'step.log({"train/loss": float("nan")}), step.log({"train/loss": 2})\n    return {"parts"'
        self.edit(('return {"parts"', logs))
        self.assertIn("set loss=", self.call("try").stderr)
        self.edit(('return {"parts"', logs), ("generations=2", 'generations=2, loss="train/loss"'))
        tried = self.call("try")
        self.assertNotIn("set loss=", tried.stderr)
        self.assertRegex(tried.stdout, "loss_overflows=1 .*train/loss=2")

    def test_a_trial_warns_of_equal_pairs(self):
        self.assertNotIn("are equal", self.call("try").stderr)
        self.edit(("seat == winner", "seat"))
        self.assertIn("all 8 pairs of g1 against g0 are equal", self.call("try").stderr)

    def test_a_dataclass_arrives_in_its_own_type(self):
        fields = "[('lr', float), ('crash', int), ('layers', tuple)]"
        self.edit(
            ('{"lr": 0.1, "crash": None}', f"__import__('dataclasses').make_dataclass('C', {fields})(0.1, None, (8,))"),
            ('settings["lr"]', "settings.lr"),
            ('settings["crash"]', "settings.crash"),
            ('{"parts"', '{"same": step.settings.layers == (8,), "parts"'),
        )
        self.assertRegex(self.call("try", "lr=0.25").stdout, "same=1 .*lr=0.25")

    def test_usual_mistakes_are_explained(self):
        for old, new, message in [
            ("@loop.train", "", "with @loop.train"),
            ("@loop.match", "", "with @loop.match"),
            ("@loop.train", "@loop.play", "play is defined twice"),
            ("@loop.play", "@loop.play(gpu=1)", "no option 'gpu'; it has cpu, gpus"),
            ("play(model, step)", "play(step)", "must be a function of (model, step) (loop.py, line"),
            ("games=40", "players=9", "players must be 2 to 8"),
            ("@loop.match", "@loop.match(batch=3)", "batch must be an even number"),
            ("games=40", "league=True", "league must be a dict"),
            ('{"lr": 0.1, "crash": None}', "print", "settings must be a dict or an instance of a dataclass"),
            ("games=40", "gate=True", '"not worse" or "better"'),
            ('["random"]', '"random"', "must be a list of names"),
            ('"lr": 0.1', '"lr": print', "spec.settings.lr must be a finite number"),
            ("return json.loads", "json.loads", "load must return the model"),
            ('(step.out / "games.json")', 'step.out.with_suffix(".npy")', "but play.npy beside it"),
            ("step.games", "step.samples", "the step of play has no 'samples'"),
            ('{"positions": sum(map(len, games))}', "games", "play must return a dict of numbers or None, not a list"),
            ("before=sum(model)", "sum(model)", "step.log needs names"),
            ("[seat == winner for seat in range(len(seats))]", "winner", "a finite number for each of 2 seats"),
        ]:
            with self.subTest(message):
                self.edit((old, new))
                ended = self.call("try")
                self.assertIn(message, ended.stderr)
                self.assertEqual(ended.returncode, 1)

    def test_a_file_cannot_start_itself_on_import(self):
        with FakeAgent(lambda seen: None) as agent:
            self.edit(("@loop.init", f"ringrift.Client({agent.address!r}, token='secret').train(loop)"))
            self.assertIn('if __name__ == "__main__"', self.call("try").stderr)
        self.assertEqual(agent.routes(), [])


class Numbers(unittest.TestCase):
    def test_logged_numbers_are_averaged_and_counts_are_summed(self):
        step = ringrift.Step("play")
        step.log({"loss": np.float32(-1), "top": np.array([1, 2])}, positions=np.int64(3), last=1, far=math.inf)
        step.log(loss=-2, positions=4.0, absent=None, far=1, head={"value": np.nan})
        self.assertEqual(
            json.dumps(metrics.result_of("play", step._log, {"last": np.True_ * 9})),
            '{"loss": -1.5, "top/0": 1.0, "top/1": 2.0, "positions": 7, "far": Infinity, "head/value": NaN, '
            '"last": 9.0}',
        )

    def test_parts_divide_the_samples_and_have_their_own_seeds(self):
        for samples, count in [(0, 1), (3, 3), (1_007, 10)]:
            with tempfile.TemporaryDirectory() as out:
                step, parts = ringrift.Step("train", seed=2**32 - 1, samples=samples, out=Path(out), state=None), []
                for part in step.parts():
                    Path(out, "model").touch()
                    parts.append(part)
            self.assertEqual(sum(part.samples for part in parts), samples)
            self.assertEqual(len({part.seed for part in parts if part.seed < 2**32}), count)

    def test_only_a_last_loss_that_is_not_finite_is_a_divergence(self):
        for losses, expected in [([2, math.inf, 4], 3), ([2, 4, math.inf], math.inf)]:
            step = ringrift.Step("train")
            for loss in losses:
                step.log(loss=loss)
            self.assertEqual(metrics.result_of("train", step._log, None), {"loss": expected, "loss_overflows": 1})

    def test_checkpoints_take_a_small_part_of_a_step(self):
        for part_seconds, saving_seconds, expected in [(1, 0, []), (10, 1, [3, 6, 9]), (10, 3, [3, 9])]:
            clock, stored = [], []

            def store(checkpoint, clock=clock, stored=stored, seconds=saving_seconds):
                clock.append(seconds)
                stored.append(checkpoint.parts)

            with tempfile.TemporaryDirectory() as out, mock.patch.object(saved, "store", store):
                with mock.patch("ringrift.loop.step.time", mock.Mock(monotonic=lambda clock=clock: sum(clock))):
                    for _ in ringrift.Step("train", seed=1, samples=10, out=Path(out), state=None).parts():
                        Path(out, "model").touch()
                        clock.append(part_seconds)
            self.assertEqual(stored, expected)

    def test_the_file_of_the_curves_stays_small_and_spans_all_steps(self):
        with tempfile.TemporaryDirectory() as directory, mock.patch.object(curves, "FILE_BYTES_MAX", 20_000):
            step = ringrift.Step("train")
            step._curves = Path(directory, "curves")
            for number in range(1, 5_001):
                step.log(loss=number)
            self.assertLessEqual(len(text := step._curves.read_text()), 20_000)
        points = [json.loads(line) for line in text.splitlines()]
        self.assertTrue(all(point["loss"] == point["step"] for point in points))
        self.assertEqual({int(point["step"] - 1) // 100 for point in points}, set(range(50)))
