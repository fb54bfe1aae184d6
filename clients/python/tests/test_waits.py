"""Waits that explain themselves, against the cluster that the environment names."""

import asyncio
import contextlib
import os
import signal
import subprocess
import time
import unittest
from unittest import mock

import ringrift

from .test_executor import wait_until
from .test_processes import WithDirectory


@contextlib.contextmanager
def interrupted():
    """Ctrl-C comes while the block waits."""
    before = signal.signal(signal.SIGALRM, signal.default_int_handler)
    signal.setitimer(signal.ITIMER_REAL, 1)
    try:
        with contextlib.suppress(KeyboardInterrupt):
            yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)


class Interrupts(WithDirectory):
    def test_an_interrupted_wait_says_how_to_cancel_its_run(self):
        calls = self.client.map(time.sleep, [600])
        self.addCleanup(calls.run.cancel)

        async def waiting():
            await (await ringrift.AsyncClient().run(calls.run.run_id)).wait()

        name = calls.run.run_id
        expected = f"{name} goes on; cancel it with client.run('{name}').cancel(), or `ringrift cancel {name}`"
        for wait in calls.wait, lambda: list(calls), lambda: list(calls.as_completed()), lambda: asyncio.run(waiting()):
            with self.assertLogs("ringrift") as logs, interrupted():
                wait()
            self.assertEqual([record.getMessage() for record in logs.records], [expected])
        self.assertEqual(calls.run.status()["phase"], "active")

    def test_only_an_executor_outside_a_with_block_goes_on(self):
        executor = self.client.executor()
        with self.assertLogs("ringrift") as logs, interrupted():
            executor.submit(time.sleep, 600).result()
        self.assertIn("executor.terminate_workers()", logs.output[0])
        executor.terminate_workers()
        executor.shutdown()
        with self.assertNoLogs("ringrift"), interrupted(), self.client.executor() as executor:
            executor.submit(time.sleep, 600).result()


class Deadlocks(WithDirectory):
    def test_nested_calls_that_fill_all_slots_are_named(self):
        slots = self.client._slots()
        names = "RINGRIFT_AGENTS", "RINGRIFT_CLUSTER_AUTH_TOKEN"
        agents, token = (os.environ[name] for name in names)
        directory = self.directory

        def outer(number):
            (directory / str(number)).touch()
            while len(os.listdir(directory)) < slots:
                time.sleep(0.01)
            return list(ringrift.Client(agents, token).map(abs, [-1]))

        calls = self.client.map(outer, range(slots))
        name = calls.run.run_id
        self.addCleanup(lambda: calls.run.status()["phase"] != "active" or calls.run.cancel())
        wait_until(lambda: calls.run.status()["running"] == slots)
        wait_until(lambda: all("waits: deadlock: " in calls.run.logs(index) for index in range(slots)))
        [wait] = calls.run.status()["waits"]
        inner = self.client.run(wait["about"])
        for run in name, f"{name}/0", inner.run_id:
            self.assertIn("deadlock: ", subprocess.check_output([os.environ["CLI_UNDER_TEST"], "why", run], text=True))
        with self.assertLogs("ringrift") as logs, self.assertRaises(ringrift.RingRiftError):
            calls.wait(timeout=0)
        self.assertIn(f"{name} waits: deadlock: ", logs.output[0])
        calls.run._cancel_task(1)
        self.assertEqual(next(iter(calls)), [1])
        calls.wait()


class Spellings(unittest.TestCase):
    def test_cpu_and_cpus_reserve_the_same(self):
        client = ringrift.Client()
        engines = [ringrift.engine(name, "own", nodes=1) for name in "ab"]

        def in_executor(options):
            with client.executor(**options) as executor:
                executor.submit(abs, 1).result()

        def by_joblib(options):
            import joblib

            client.register_joblib(**options)
            with joblib.parallel_config("ringrift"):
                joblib.Parallel()([joblib.delayed(abs)(1)])

        for start in (
            lambda options: client.submit("true", **options),
            lambda options: client.map("true", {"a": [1]}, **options),
            lambda options: client.map(ringrift.task(abs, **options), [1]),
            lambda options: client.gauntlet(engines[0], engines[1:], **options),
            lambda options: client.tournament(engines, **options),
            in_executor,
            by_joblib,
        ):
            for spelling in "cpu", "cpus":
                with mock.patch.object(client, "_submit", side_effect=LookupError) as submit:
                    self.assertRaises(LookupError, start, {spelling: 0.5})
                [spec] = submit.call_args.args[2].values()
                self.assertEqual(spec["resources"], {"cpu": 0.5})

    def test_a_role_takes_both(self):
        for spelling in "cpu", "cpus":
            loop = ringrift.Training("spelling")
            loop.play(**{spelling: 2})(lambda model, step: None)
            self.assertEqual(loop.play.options, {"cpu": 2})
