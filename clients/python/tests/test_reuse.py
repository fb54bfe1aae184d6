"""Warm workers and results as bytes, against the cluster that the environment names."""

import base64
import functools
import logging
import os
import pickle
import random
import sys
import tempfile
import unittest
from concurrent.futures import Future
from pathlib import Path
from unittest import mock

import ringrift
from ringrift import fetching
from ringrift.isolation import isolated
from ringrift.pickling import Definitions

from .test_executor import wait_until


class Reuse(unittest.TestCase):
    def setUp(self):
        self.client = ringrift.Client()
        self.slots = self.client._slots()
        self.turns = range(self.slots + 3)

    def test_an_executor_keeps_its_workers_until_it_is_shut_down(self):
        with self.client.executor() as executor:
            seen = []
            for _ in self.turns:
                seen.append(executor.submit(lambda: (os.getpid(), os.environ["RINGRIFT_RUN"])).result())
                self.assertEqual(executor.submit(bytes, 300_000).result(), bytes(300_000))
            workers, runs = map(set, zip(*seen))
            self.assertLessEqual(len(workers), self.slots)
            self.assertEqual(len(runs), len(seen))
        for run in runs:
            self.assertRaises(ringrift.RingRiftError, self.client.run(run).status)
        wait_until(lambda: not any(Path(f"/proc/{pid}").exists() for pid in workers))

    def test_other_runs_share_workers_only_if_they_ask_and_are_alike(self):
        def workers(**options):
            function = ringrift.task(lambda _: os.getpid(), **options)
            return {pid for _ in self.turns for pid in self.client.map(function, [0])}

        shared = workers(reuse=True)
        self.assertLessEqual(len(shared), self.slots)
        self.assertFalse(shared & workers(reuse=True, memory_mib=200))
        self.assertFalse(shared & workers(reuse=True, env={"MODE": "other"}))
        self.assertEqual(len(workers() - shared), len(self.turns))

    def test_a_warm_worker_runs_the_functions_of_each_run(self):
        class Settings:
            scale = 0

        with self.client.executor() as executor:
            for scale in [1, 2, 1, 3, 2]:
                Settings.scale = scale
                values = executor.map(lambda n, settings=Settings: n * settings.scale, range(200))
                self.assertEqual(list(values), [n * scale for n in range(200)])

    def test_a_warm_worker_takes_the_log_level_of_each_run(self):
        with self.client.executor() as executor:
            for level in [logging.INFO, logging.WARNING] * len(self.turns):
                with mock.patch.object(logging.root, "level", level):
                    self.assertEqual(executor.submit(lambda: logging.root.level).result(), level)

    def test_calls_that_are_submitted_together_see_their_own_class_attributes(self):
        class Settings:
            pass

        with self.client.executor() as executor:
            futures = [executor.submit(getattr, Settings, "lr", None)]
            for Settings.lr in range(3):
                futures.append(executor.submit(getattr, Settings, "lr", None))
            self.assertEqual([future.result() for future in futures], [None, 0, 1, 2])

    def test_a_wrapper_has_a_closure_for_each_call(self):
        seen = []

        @functools.wraps(os.getpid)
        def count(item):
            seen.append(item)
            return len(seen)

        self.assertEqual(set(self.client.map(count, range(50))), {1})

    def test_a_python_without_memfd_create_isolates_calls_too(self):
        function, _ = isolated(lambda item, seen: seen.append(item) or seen, {"seen": []}, Definitions())
        with mock.patch.dict(vars(os)):
            vars(os).pop("memfd_create", None)
            self.assertEqual(list(map(function.open(), [1, 2])), [[1], [2]])

    def test_an_edit_reaches_a_module_that_only_the_worker_has_imported(self):
        with tempfile.TemporaryDirectory() as directory, mock.patch.object(sys, "path", [*sys.path, directory]):
            with self.client.executor() as executor:
                for value in (10**digits for digits in self.turns):
                    Path(directory, "lazily.py").write_text(f"VALUE = {value}")
                    self.assertEqual(executor.submit(lambda: __import__("lazily").VALUE).result(), value)

    def test_only_an_error_of_the_gpu_costs_the_state_of_a_worker(self):
        def fail(text):
            sys.failures = getattr(sys, "failures", 0) + 1
            raise RuntimeError(text, sys.failures)

        for text, is_kept in [("pruned", True), ("CUDA error", False)]:
            with self.client.executor() as executor:
                counts = [executor.submit(fail, text).exception().args[1] for _ in self.turns]
            self.assertEqual(max(counts) > 1, is_kept)


class Bytes(unittest.TestCase):
    def test_large_results_are_exact_and_cost_no_worker(self):
        def noise(size):
            return os.getpid(), random.Random(size).randbytes(size) + b"\r\n\x1b\x1bJ\n"

        client, sizes = ringrift.Client(), [*range(47_000, 140_000, 1_500), 9_000_000]
        calls = client.map(noise, sizes)
        workers, values = zip(*calls)
        self.assertTrue(list(values) == [noise(size)[1] for size in sizes])
        self.assertLessEqual(len(set(workers)), client._slots())
        for size, result in zip(sizes, calls.run.results_from(0)["results"]):
            self.assertLess(fetching.address_of(result).length, size + 100)
        row = next(iter(calls.run.results()))
        self.assertEqual(pickle.loads(base64.b64decode(row["pickled"]))[1], values[0])

    def test_results_in_quick_succession_share_blobs(self):
        calls = ringrift.Client().map(lambda n: bytes([n]) * 50_000, range(200))
        self.assertTrue(list(calls) == [bytes([n]) * 50_000 for n in range(200)])
        blobs = {fetching.address_of(result).digest for result in calls.run.results_from(0)["results"]}
        self.assertLess(len(blobs), 150)

    def test_a_result_outlasts_a_failed_fetch(self):
        read, errors = fetching.Address.read, [ringrift.RingRiftError("UNREACHABLE", "an agent restarts")]

        def failing_once(*arguments):
            if errors:
                raise errors.pop()
            return read(*arguments)

        with ringrift.Client().executor() as executor, mock.patch.object(fetching.Address, "read", failing_once):
            self.assertEqual((len(executor.submit(bytes, 300_000).result()), errors), (300_000, []))

    def test_fetches_run_ahead_within_a_bound(self):
        for length, ahead in [(1 << 20, 6), (30 << 20, 2), (1 << 30, 1)]:
            results = [{"result": {"ringrift-bytes": f"blake3:{at}:0:{length}"}} for at in range(20)]
            with mock.patch.object(fetching, "in_background", return_value=Future()) as started:
                fetched = fetching.with_pickles(None, results)
                next(fetched)
                self.assertEqual(started.call_count, ahead)
                self.assertEqual(len(list(fetched)), 19)

    def test_results_of_one_blob_take_one_request(self):
        results = [{"result": {"ringrift-bytes": f"blake3:{it}"}} for it in ("a:5:2", "b:0:1", "a:1:3", "a:5:2")]
        asked = []

        def read(address, _agents):
            asked.append(address)
            return b"0123456789"[address.offset :][: address.length]

        with mock.patch.object(fetching.Address, "read", read):
            pickles = [pickled.result() for _, pickled in fetching.with_pickles(None, results)]
        self.assertEqual((pickles, len(asked)), ([b"56", b"0", b"123", b"56"], 2))
