"""One call does not spoil the next, against the cluster that the environment names."""

import atexit
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import ringrift

from .test_executor import wait_until


class WithDirectory(unittest.TestCase):
    def setUp(self):
        self.client = ringrift.Client()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)


class LastingErrors(WithDirectory):
    def test_only_the_call_that_breaks_its_gpu_fails(self):
        def evaluate(number):
            sys.is_broken = getattr(sys, "is_broken", False) or number % 50 == 7
            if sys.is_broken:
                cause = RuntimeError("CUDA error: device-side assert triggered")
                raise ValueError("x" * 5_000) from cause
            return number

        calls = self.client.map(evaluate, range(200))
        calls.wait()
        self.assertEqual([task["index"] for task in calls.run.tasks("failed")], [7, 57, 107, 157])
        with self.client.executor() as executor:
            futures = [executor.submit(evaluate, number) for number in range(200)]
        self.assertEqual([at for at, future in enumerate(futures) if future.exception()], [7, 57, 107, 157])


class OwnProcesses(WithDirectory):
    def test_each_call_exits_normally_before_it_counts(self):
        source = """
import atexit, os, sys, time

def track(number):
    global JOURNAL
    JOURNAL = open(f"journal{number}", "w")
    JOURNAL.write("unflushed")
    atexit.register(print, "synced")
    atexit.register(time.sleep, 0.2)
    sys.calls = getattr(sys, "calls", 0) + 1
    return os.getpid(), sys.calls, bytes(100_000)
"""
        script = {"__name__": "__main__"}
        exec(source, script)
        calls = self.client.map(ringrift.task(script["track"], own_process=True, cwd=self.directory), range(5))
        for number, (_, count, large) in enumerate(calls):
            self.assertEqual((count, large), (1, bytes(100_000)))
            self.assertEqual((self.directory / f"journal{number}").read_text(), "unflushed")
            self.assertEqual(calls.run.logs(number), "synced\n")
        self.assertEqual(len({pid for pid, _, _ in calls}), 5)

    def test_an_executor_takes_the_option_for_all_its_runs(self):
        with self.client.executor(own_process=True) as executor:
            pids = [executor.submit(os.getpid).result() for _ in range(3)]
            self.assertEqual(list(executor.map(abs, range(-40, 0))), list(range(40, 0, -1)))
            self.assertIsInstance(executor.submit(int, "e4").exception(), ValueError)
        self.assertEqual(len(set(pids)), 3)

    def test_later_tasks_of_a_batch_have_the_variables_of_its_first(self):
        source = """
import os, sys
from ringrift.forking import fork_for_each

lines, replies = fork_for_each(['{"env": {"FUNCTION": "new"}}', "{}"], sys.stdout.buffer, forwards_sigterm=False)
for line in lines:
    replies.write(f"{os.environ['FUNCTION']}\\n".encode())
    replies.flush()
"""
        replies = subprocess.check_output([sys.executable, "-c", source], env={**os.environ, "FUNCTION": "old"})
        self.assertEqual(replies, b"new\nnew\n")

    def test_a_crash_has_the_error_that_it_has_in_a_worker(self):
        def crash(code):
            if code < 0:
                os.kill(os.getpid(), -code)
            if code > 0:
                os._exit(code)

        errors = []
        for own_process in False, True:
            calls = self.client.map(ringrift.task(crash, own_process=own_process), [3, -9, -11, 0])
            calls.wait()
            errors.append([task.get("error") for task in calls.run.tasks()])
        self.assertEqual(errors[1], errors[0])
        self.assertEqual([bool(error) for error in errors[0]], [True, True, True, False])

    def test_a_call_fails_with_its_exit(self):
        with self.client.executor(own_process=True) as executor:
            error = executor.submit(lambda: bool(atexit.register(os._exit, 9))).exception()
        self.assertIn("9", error.text.partition(": ")[2])

    def test_a_call_gets_sigterm_once_and_has_its_grace(self):
        def save(file):
            signals = []
            signal.signal(signal.SIGTERM, lambda *_: signals.append(1))
            file.touch()
            while not signals:
                time.sleep(0.01)
            time.sleep(0.3)
            file.write_text(str(len(signals)))

        for sigterm in "all", "main":
            file = self.directory / sigterm
            calls = self.client.map(ringrift.task(save, own_process=True, sigterm=sigterm, grace=60), [file])
            wait_until(file.exists)
            calls.run.cancel()
            wait_until(file.read_text)
            self.assertEqual(file.read_text(), "1")
