"""The secrets of a task in what a function raises and returns. `SECRETS_UNDER_TEST` is their directory on the node."""

import logging
import os
import sys
import unittest
from pathlib import Path
from unittest import mock

import numpy as np

import ringrift
from ringrift import masking

KEY = "open-sesame-1234"
STARS = "*" * len(KEY)
FILES = {"plain": f"{KEY}\n", "lines": "short\r\nback\\slash-and-'both\"-quotes\r\nsecond-line-é\n"}
ENV = {"KEY": "ringrift-secret:plain", "LINES": "ringrift-secret:lines", "OTHER": "no-secret-at-all"}


class WithSecrets(unittest.TestCase):
    def setUp(self):
        directory = Path(os.environ["SECRETS_UNDER_TEST"])
        directory.mkdir(exist_ok=True)
        for name, text in FILES.items():
            (directory / name).write_bytes(text.encode())
        self.client = ringrift.Client()

    def start(self, function):
        return self.client.map(ringrift.task(function, env=ENV), [0])


class Exceptions(WithSecrets):
    def raised(self, function):
        calls = self.start(function)
        with self.assertRaises(ringrift.RingRiftError) as raised:
            list(self.client.calls(calls.run.run_id))
        return raised.exception

    def test_each_part_of_an_exception_is_masked(self):
        class RefusedError(Exception):
            pass

        def connect(_):
            key = os.environ.pop("KEY")
            error = RefusedError(f"bad key {key}", key.encode(), os.environ["OTHER"])
            error.request = {key: [bytearray(key.encode())], "status": 401}
            error.__notes__ = [key]
            raise error from KeyError(key)

        error = self.raised(connect).original
        self.assertEqual(error.args, (f"bad key {STARS}", STARS.encode(), "no-secret-at-all"))
        self.assertEqual(error.request, {STARS: [STARS.encode()], "status": 401})
        self.assertEqual((error.__notes__, error.__cause__.args), ([STARS], (STARS,)))

    @unittest.skipIf(sys.version_info < (3, 11), "Python has no groups yet")
    def test_the_members_of_a_group_are_masked(self):
        def connect(_):
            raise ExceptionGroup("all failed", [OSError(2, "missing", os.environ["KEY"])])  # noqa: F821

        self.assertEqual(self.raised(connect).original.exceptions[0].filename, STARS)

    def test_each_line_is_masked_also_where_python_quotes_it(self):
        def connect(_):
            raise KeyError(os.environ["LINES"])

        error = self.raised(connect)
        self.assertRegex(error.original.args[0], r"^short\r\n\*+\r\n\*+$")
        self.assertNotIn("quotes", error.text)

    def test_a_text_is_masked_before_it_is_cut(self):
        def connect(_):
            error = ValueError(os.environ["KEY"] * 100)
            error.body = "x" + os.environ["KEY"] * 10_000
            raise error

        error = self.raised(connect)
        self.assertNotIn("open", error.text)
        self.assertRegex(error.original.body, r"^x(\[secret\])+\[secret$")

    def test_a_worker_remembers_its_secrets_in_a_later_run(self):
        def forget():
            os.environ["MOVED"] = os.environ.pop("KEY")

        def connect():
            raise ValueError(os.environ.get("MOVED") or os.environ["KEY"])

        with self.client.executor(max_workers=1, env=ENV) as executor:
            executor.submit(forget).result()
            self.assertEqual(executor.submit(connect).exception().args, (STARS,))


class Values(WithSecrets):
    def test_a_pickled_value_stays_exact_and_gets_a_warning(self):
        for filler in (b"", bytes(100_000), np.zeros(1_000_000)):
            calls = self.start(lambda _, filler=filler: (os.environ["KEY"], filler))
            with self.assertLogs("ringrift") as logs:
                [(key, returned)] = calls
            self.assertEqual((key, len(returned)), (KEY, len(filler)))
            self.assertRegex(logs.output[0], f"{calls.run.run_id}.* secret.*read token")
            self.assertIn("the secret in KEY", calls.run.logs(0))

    def test_a_plain_value_is_masked_and_gets_a_warning(self):
        for count in (1, 10_000):
            with self.assertLogs("ringrift") as logs:
                values = list(self.start(lambda _, count=count: [os.environ["KEY"]] * count))
            self.assertEqual(values, [["[secret]"] * count])
            self.assertIn("[secret]", logs.output[0])

    def test_a_future_warns_too(self):
        with self.client.executor(env=ENV) as executor, self.assertLogs("ringrift") as logs:
            executor.submit(lambda: np.frombuffer(bytes(200_000) + os.environb[b"KEY"], np.uint8)).result()
        self.assertIn("read token", logs.output[0])

    def test_other_values_get_none(self):
        with mock.patch.object(logging.getLogger("ringrift"), "warning") as warning:
            list(self.start(lambda _: (os.environ["OTHER"], "short", bytes(100_000))))
        warning.assert_not_called()

    def test_a_secret_may_lie_in_two_blocks(self):
        chunk = memoryview(bytes(masking.BLOCK_BYTES - 1) + KEY.encode())
        self.assertEqual(masking.TaskSecrets({"KEY": KEY}).variables_in([chunk]), ["KEY"])
