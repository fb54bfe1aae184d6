"""Training steps in several processes: those of `processes`, and those that a function starts itself."""

import inspect
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

import ringrift
from ringrift.loop.inbox import Inbox
from ringrift.spec import fresh_id

from .test_executor import wait_until
from .test_loop import WithFile

SECONDS_MAX = 180
LOOP = """
import multiprocessing, os, random, subprocess, sys, time
import ringrift

loop = ringrift.Training("ranks", games=4, games_per_shard=4, generations=2)

@loop.init
def init(step):
    (step.out / "model").write_text("")

@loop.play
def play(model, step):
    (step.out / "game").write_text("")
    return {"positions": 4}
"""
COUNTING = """
@loop.train(processes=2)
def train(model, step):
    own = step.state / str(step.rank)
    for part in step.parts(3, seconds=0):
        # The first rank must wait for the last before it stores.
        time.sleep(0.2 * step.rank)
        if step.rank == 1 and part.index == 2 and os.environ.get("RINGRIFT_ATTEMPT") == "1":
            raise ValueError("no shard")
        with own.open("a") as file:
            file.write("x")
        (step.out / f"draw{step.rank}").write_text(str(random.random()))
        step.log(rank=step.rank)
    if step.rank == 0:
        assert (step.out / "draw0").read_text() != (step.out / "draw1").read_text()
        counts = {f"parts{rank}": len((step.state / str(rank)).read_text()) for rank in range(step.processes)}
        return {**counts, "port": int(os.environ["MASTER_PORT"])}
"""


class WithLoop(WithFile):
    def setUp(self):
        super().setUp()
        path = mock.patch.dict(os.environ, PATH=f"{Path(os.environ['CLI_UNDER_TEST']).parent}:{os.environ['PATH']}")
        path.start()
        self.addCleanup(path.stop)

    def tried(self, trainer):
        self.file.write_text(LOOP + trainer)
        command = [sys.executable, "-m", "ringrift.loop", "try", self.file]
        return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS_MAX, check=False)

    def started(self, trainer):
        self.file.write_text(LOOP + trainer)
        return ringrift.Client().train(self.file, training_id=fresh_id("ranks"))


class Processes(WithLoop):
    def test_all_ranks_resume_after_the_part_before_a_failure(self):
        training = self.started(COUNTING)
        self.assertEqual(training.wait(timeout=SECONDS_MAX)["phase"], "complete")
        first, second = list(training.metrics())[1:]
        numbers = [[row["parts0"], row["parts1"], row["rank"]] for row in (first, second)]
        self.assertEqual(numbers, [[3, 3, 0], [6, 6, 0]])
        self.assertNotEqual(first["port"], second["port"])

    def test_a_trial_starts_the_ranks(self):
        self.assertIn("rank=0  parts0=3  parts1=3", self.tried(COUNTING).stdout)

    def test_a_trial_ends_when_one_rank_fails(self):
        ended = self.tried("@loop.train(processes=2)\ndef train(model, step):\n    time.sleep(600 / (1 - step.rank))")
        self.assertRegex(ended.stderr, "(?s)ZeroDivisionError.*rank 1 has failed")
        self.assertEqual(ended.returncode, 1)

    def test_each_process_needs_a_gpu_if_any_is_reserved(self):
        with self.assertRaisesRegex(ringrift.RingRiftError, "train.processes is 2, but the task reserves 1"):
            self.started(COUNTING.replace("processes=2", "processes=2, gpus=1"))


SPAWNING = """
def rank(step, number):
    (step.out / "model").write_text("")
    BODY

@loop.train(attempts=1)
def train(model, step):
    step.log(loss=1)
    context = multiprocessing.get_context("METHOD")
    ranks = [context.Process(target=rank, args=(step, number)) for number in range(2)]
    [process.start() for process in ranks]
    [process.join() for process in ranks]
    assert all(process.exitcode == 0 for process in ranks)
"""


class OwnProcesses(WithLoop):
    def test_their_numbers_count(self):
        for method in ("fork", "spawn"):
            trainer = SPAWNING.replace("METHOD", method).replace("BODY", "step.log(loss=2 + number, games=5)")
            self.assertIn("loss=2  games=10", self.tried(trainer).stdout)

    def test_their_divergence_pauses_the_training(self):
        training = self.started(SPAWNING.replace("METHOD", "spawn").replace("BODY", "step.log(loss=float('nan'))"))
        with self.assertLogs("ringrift"):
            self.assertEqual(training.wait(timeout=SECONDS_MAX)["diverged"], 1)

    def test_the_half_line_of_a_killed_one_hides_no_other(self):
        inbox = Inbox(self.directory)
        for half in ('{"loss": 1', '{"a}'):
            inbox.send({"games": 1})
            with inbox._file.open("a") as lines:
                lines.write(half)
            inbox.send({"games": 2})
            self.assertEqual(inbox.take(), [{"games": 1}, {"games": 2}])

    def test_only_one_may_divide_the_step(self):
        waits = "[time.sleep(0.1) for _ in iter((step.out / 'refused').exists, True)]"
        body = f"try: [{waits} for _ in step.parts(1)]\n    finally: (step.out / 'refused').touch()"
        ended = self.tried(SPAWNING.replace("METHOD", "fork").replace("BODY", body))
        self.assertIn("step.parts runs in two processes", ended.stderr)


def relaunch(waits):
    """Starts a rank as Lightning's documentation describes."""
    import __main__

    words = ["-m", __main__.__spec__.name] if __main__.__spec__ else [os.path.abspath(sys.argv[0])]
    rank = subprocess.Popen([sys.executable, *words, *sys.argv[1:]])
    if waits:
        time.sleep(600)
    return rank.wait()


class Relaunches(WithLoop):
    def test_a_trial_and_a_training_fail_with_the_remedy(self):
        trainer = inspect.getsource(relaunch) + "@loop.train(attempts=1)\ndef train(model, step): relaunch(True)"
        self.assertIn("@loop.train(processes=N)", self.tried(trainer).stderr)
        training = self.started(trainer)
        self.addCleanup(training.pause)
        wait_until(lambda: "@loop.train(processes=N)" in json.dumps(training.status()))

    def test_the_file_may_be_run_as_a_rank_only_if_it_is_a_script(self):
        trainer = """
@loop.train
def train(model, step):
    init(step)
    return {"status": subprocess.call([sys.executable, sys.argv[0]], env={**os.environ, "RANK": "1"})}
"""
        self.assertIn("@loop.train(processes=N)", self.tried(trainer).stderr)
        self.assertIn("status=7", self.tried(f"{trainer}\nif __name__ == '__main__': sys.exit(7)").stdout)

    def test_a_call_fails_with_the_remedy_unless_it_goes_on_by_itself(self):
        # The nodes cannot import this module.
        namespace = {"os": os, "subprocess": subprocess, "sys": sys, "time": time, "__name__": "__main__"}
        exec(inspect.getsource(relaunch), namespace)
        client = ringrift.Client()
        self.assertEqual(list(client.map(namespace["relaunch"], [False])), [1])
        with self.assertRaisesRegex(ringrift.RingRiftError, "submit the script as a command"):
            list(client.map(namespace["relaunch"], [True]))
