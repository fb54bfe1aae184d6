"""The executor, against the cluster that the environment names."""

import concurrent.futures
import importlib
import os
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

import ringrift

SECONDS_MAX = 60


def wait_until(condition) -> None:
    deadline = time.monotonic() + SECONDS_MAX
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)


class Executors(unittest.TestCase):
    def setUp(self) -> None:
        self.client = ringrift.Client()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        path = mock.patch.dict(os.environ, PATH=f"{Path(os.environ['CLI_UNDER_TEST']).parent}:{os.environ['PATH']}")
        path.start()
        self.addCleanup(path.stop)

    def test_it_has_the_standard_interface(self) -> None:
        with self.client.executor(env={"WHOSE": "executor"}) as executor:
            self.assertIsInstance(executor, concurrent.futures.Executor)
            self.assertEqual(list(executor.map(pow, range(300), [2] * 300)), [n * n for n in range(300)])
            own = ringrift.task(os.getenv, env={"WHOSE": "task"})
            futures = [executor.submit(function, key="WHOSE") for function in (os.getenv, own)]
        self.assertEqual([future.result(timeout=0) for future in futures], ["executor", "task"])
        with self.assertRaisesRegex(RuntimeError, "after shutdown"):
            executor.submit(abs, 1)

    def test_each_call_runs_the_code_of_its_submit(self) -> None:
        sys.path.append(str(self.directory))
        self.addCleanup(sys.path.remove, str(self.directory))
        futures = []
        with self.client.executor(upload=self.directory) as executor:
            for name, value in [("edited", 2), ("edited", 1000), ("added", 7)]:
                (self.directory / f"{name}.py").write_text(f"def scale(): return {value}")
                importlib.invalidate_caches()
                futures.append(executor.submit(importlib.reload(importlib.import_module(name)).scale))
        self.assertEqual([future.result() for future in futures], [2, 1000, 7])

    def test_a_retry_warns_of_old_code_and_takes_new_code(self) -> None:
        (self.directory / "run").write_text("exit 1")
        run = self.client.submit("sh run", upload=self.directory)
        run.wait()
        (self.directory / "run").write_text("exit 0")
        with self.assertLogs("ringrift") as logs:
            run.retry()
        self.assertIn("although run has changed", logs.output[0])
        self.assertEqual(run.wait()["phase"], "failed")
        run.retry(upload=self.directory)
        self.assertEqual((run.wait()["phase"], len(run.provenance()["code"])), ("succeeded", 2))

    def test_a_node_without_the_module_declines_and_other_calls_are_spared(self) -> None:
        module = sys.modules["only_here"] = type(sys)("only_here")
        self.addCleanup(sys.modules.pop, "only_here")
        exec("def function(): pass", vars(module))
        with self.client.executor() as executor:
            lacking, other = executor.submit(module.function), executor.submit(abs, -1)
        self.assertEqual(other.result(), 1)
        with self.assertRaisesRegex(ModuleNotFoundError, "only_here'; install it"):
            lacking.result()

    def test_a_wait_that_cannot_end_is_explained(self) -> None:
        with self.assertLogs("ringrift") as logs, self.client.executor(cwd="/of/the/laptop") as executor:
            future = executor.submit(abs, 1)
            try:
                wait_until(lambda: "/of/the/laptop" in str(logs.output))
            finally:
                self.assertTrue(future.cancel())

    def test_a_failure_stays_with_its_future(self) -> None:
        calls = [(int, "x"), (id, threading.Lock()), (lambda: threading.Lock(),), (os._exit, 3), (int, "7")]
        with self.client.executor() as executor:
            *bad, good = [executor.submit(*call) for call in calls]
        kinds = [type(future.exception()) for future in bad]
        self.assertEqual((kinds, good.result()), ([ValueError, TypeError, TypeError, ringrift.RingRiftError], 7))
        self.assertIn("ringrift logs", str(bad[0].exception().__cause__))

    def test_max_workers_holds_across_runs(self) -> None:
        def exclusive(path: Path) -> None:
            path.mkdir()
            time.sleep(0.1)
            path.rmdir()

        futures = []
        with self.client.executor(1) as executor:
            for _ in range(5):
                futures.append(executor.submit(exclusive, self.directory / "held"))
                time.sleep(0.03)
        self.assertEqual([future.exception() for future in futures], [None] * 5)

    def test_a_cancelled_call_does_not_run(self) -> None:
        gate, trace = self.directory / "gate", self.directory / "trace"
        with self.client.executor(1) as executor:
            first, second = executor.submit(wait_until, gate.exists), executor.submit(trace.touch)
            third = executor.submit(abs, -3)
            wait_until(first.running)
            self.assertEqual((first.cancel(), second.cancel()), (False, True))
            self.assertEqual(concurrent.futures.wait([second], SECONDS_MAX).done, {second})
            gate.touch()
        self.assertEqual((first.result(), trace.exists(), third.result()), (None, False, 3))

    def test_terminating_stops_a_running_call(self) -> None:
        with self.client.executor() as executor:
            future = executor.submit(time.sleep, 600)
            wait_until(future.running)
            executor.terminate_workers()
        self.assertRaises(concurrent.futures.CancelledError, future.result)

    def test_a_wrong_option_is_named_at_once(self) -> None:
        with self.assertRaisesRegex(TypeError, "no option 'gpu'"):
            self.client.executor(gpu=1)
