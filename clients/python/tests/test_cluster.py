"""The whole client against a running cluster, which the environment names."""

from __future__ import annotations

import asyncio
import math
import os
import pickle
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

import ringrift

NEEDED = (
    "RINGRIFT_AGENTS must name the agents of a running cluster, and RINGRIFT_CLUSTER_AUTH_TOKEN its secret"
)
SECONDS_MAX = 10.0
"""Time for one run of this test."""

ODD_FAILS = """
echo "task $RINGRIFT_INDEX" >&2
[ -e mended ] || [ $((RINGRIFT_INDEX % 2)) = 0 ] || exit 7
echo "{\\"square\\": $((RINGRIFT_INDEX * RINGRIFT_INDEX))}"
"""


class Cluster(unittest.TestCase):
    def setUp(self) -> None:
        if not {"RINGRIFT_AGENTS", "RINGRIFT_CLUSTER_AUTH_TOKEN"} <= os.environ.keys():
            self.fail(NEEDED)
        self.client = ringrift.Client()
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def test_a_sweep_returns_its_results_in_order(self) -> None:
        command = ["sh", "-c", 'echo "{\\"twice\\": $((2 * {x})), \\"in\\": \\"$PWD\\"}"']
        results = self.client.map(command, {"x": [3, 1, 2]}, cwd=self.folder)
        self.assertEqual([(row["x"], row["twice"]) for row in results], [(3, 6), (1, 2), (2, 4)])
        self.assertEqual({row["in"] for row in results}, {str(self.folder)})

    def test_each_call_gets_its_own_checkpoint_back(self) -> None:
        def resume(number: int) -> str:
            state = Path(os.environ["RINGRIFT_CHECKPOINT"], "state")
            found = state.read_text() if state.exists() else "nothing"
            state.write_text(str(number))
            if number % 50 == 7 and found == "nothing":
                ringrift.checkpoint()
                raise RuntimeError("interrupted")
            return f"{os.environ['RINGRIFT_ATTEMPT']} {found}"

        expected = [f"2 {number}" if number % 50 == 7 else "1 nothing" for number in range(200)]
        self.assertEqual(list(self.client.map(ringrift.task(resume, attempts=2, cwd=self.folder), range(200))), expected)

    def test_usage_has_a_row_for_a_run_and_one_limit_can_be_changed(self) -> None:
        run = self.client.submit(["sleep", "0.2"], cwd=self.folder, cpu=0.5, max_cost=3)
        run.wait(timeout=SECONDS_MAX)
        (row,) = self.client.usage(["run", "queue"], run=run.run_id)
        self.assertEqual((row["run"], row["queue"], row["gpu_hours"]), (run.run_id, "default", 0))
        self.assertNotIn("day", row)
        self.assertGreaterEqual(row["cpu_hours"] * 3_600, 0.09)
        self.assertEqual(run.usage()["budget"]["limits"], {"cost": 3})
        self.assertEqual(run.set_budget(gpu_hours=2)["budget"]["limits"], {"gpu_hours": 2, "cost": 3})
        self.assertEqual(run.set_budget(cost=math.inf)["budget"]["limits"], {"gpu_hours": 2})

    def test_the_standard_output_comes_byte_for_byte(self) -> None:
        run = self.client.submit(["sh", "-c", r"echo warning >&2; printf 'caf\351'"], cwd=self.folder)
        run.wait(timeout=SECONDS_MAX)
        self.assertEqual(run.stdout(), b"caf\xe9")

    def test_standard_output_that_was_cut_raises(self) -> None:
        run = self.client.submit(["head", "-c", "17000000", "/dev/zero"], cwd=self.folder)
        run.wait(timeout=SECONDS_MAX)
        with self.assertRaisesRegex(ringrift.RingRiftError, "OUTPUT_CUT"):
            run.stdout()
        self.assertIn("bytes were cut here", run.logs())

    def test_a_request_that_is_too_large_is_refused_as_such(self) -> None:
        with self.assertRaisesRegex(ringrift.RingRiftError, "BODY_TOO_LARGE"):
            self.client.submit(["echo", "x" * (32 << 20)], cwd=self.folder)

    def test_the_agents_say_when_and_where_to_train(self) -> None:
        is_due, reason = ringrift.should_trigger_training(games_available=5000, hours_since_last_training=12.0)
        self.assertTrue(is_due and reason.startswith("5000 of 5000 new games"), reason)
        self.assertFalse(ringrift.should_trigger_training(4999, 11.9)[0])
        self.assertTrue(ringrift.should_trigger_training(10, 1, games_min=10, client=self.client)[0])
        node = ringrift.calculate_training_priority(gpu_type="H100", memory_gb=80, current_load=30, has_training_data=True)
        self.assertEqual(node, 990 + 125 - 60 + 200)

    def test_failed_tasks_are_named_and_run_again(self) -> None:
        run = self.client.submit(["sh", "-c", ODD_FAILS], count=4, cwd=self.folder)
        status = run.wait(timeout=SECONDS_MAX)
        self.assertEqual((status["phase"], status["failed"]), ("failed", 2))
        self.assertEqual([task["index"] for task in run.tasks("failed")], [1, 3])
        self.assertIn("task 3", run.logs(3))
        with self.assertRaises(ringrift.RingRiftError) as raised:
            run.check(status)
        for part in (f"{run.run_id}/3: ", "code 7", f"ringrift tasks {run.run_id} --failed"):
            self.assertIn(part, str(raised.exception))
        Path(self.folder, "mended").touch()
        self.assertEqual(run.retry(), 2)
        self.assertEqual(run.wait(timeout=SECONDS_MAX)["phase"], "succeeded")
        squares = [{"task": index, "square": index * index} for index in range(4)]
        self.assertEqual(list(run.results()), squares)
        self.assertEqual(str(run.results()), str(squares))

    def test_a_function_runs_on_the_cluster(self) -> None:
        def root(number: int, digits: int) -> float:
            print("root of", number)
            return round(number**0.5, digits) if number >= 0 else math.sqrt(number)

        calls = self.client.map(root, range(200), digits=2)
        self.assertEqual(list(calls), [round(number**0.5, 2) for number in range(200)])
        self.assertIn("root of 7\n", calls.run.logs(7))
        some = self.client.map(ringrift.task(attempts=1)(root), [4, -1, 9], digits=1).results()
        self.assertEqual(next(some), 2.0)
        with self.assertRaisesRegex(ringrift.RingRiftError, r"/1 failed on .*ValueError: (?s:.*) in root"):
            next(some)

    def test_a_slow_call_holds_back_neither_values_nor_failures(self) -> None:
        def invert(number: int) -> float:
            time.sleep(SECONDS_MAX if number == 1 else 0)
            return 1 / number

        calls = self.client.map(invert, [1, 2])
        ended = calls.as_completed()
        self.assertEqual(next(ended), (1, 0.5))
        calls.run.cancel()
        with self.assertRaisesRegex(ringrift.RingRiftError, "/0 cancelled"):
            next(ended)
        calls = self.client.map(invert, [1, 0])
        self.addCleanup(calls.run.cancel)
        with self.assertRaisesRegex(ringrift.RingRiftError, "/1 failed on .*ZeroDivisionError"):
            next(calls.as_completed())

    def test_only_the_named_failures_are_tried_again(self) -> None:
        @ringrift.task(attempts=2, retry_on="timeout,exit:75")
        def leave(code: int) -> None:
            raise ValueError if code == 1 else SystemExit(code)

        codes = [75, 2, 1]
        programs = self.client.submit("sh -c 'exit {code}'", each={"code": codes}, attempts=2, retry_on=["exit:75"])
        for run in (programs, self.client.map(leave, codes).run):
            run.wait(timeout=2 * SECONDS_MAX)
            self.assertEqual([task["attempts"] for task in run.tasks()], [2, 1, 1])

    def test_a_run_is_cancelled_and_waiting_has_an_end(self) -> None:
        run = self.client.submit("sleep 2", scratch=True)
        with self.assertRaisesRegex(ringrift.RingRiftError, "did not end within 0.1 s"):
            run.wait(timeout=0.1)
        self.assertEqual(run.cancel()["phase"], "cancelled")
        run.forget()
        with self.assertRaises(ringrift.RingRiftError) as caught:
            run.status()
        self.assertEqual(caught.exception.code, "RUN_UNKNOWN")
        with self.assertRaisesRegex(ringrift.RingRiftError, "RUN_UNKNOWN"):
            self.client.run("never-submitted").status()

    def test_a_gauntlet_has_a_verdict(self) -> None:
        strong = ringrift.engine("strong", "own", nodes=400)
        weak = ringrift.engine("weak", "own", nodes=1)
        run = self.client.gauntlet(strong, [weak], elo=(0, 30), pairs_min=2, pairs_max=4)
        status = run.wait(timeout=SECONDS_MAX)
        self.assertIn(status.get("verdict"), ("promote", "inconclusive"), status["message"])
        self.assertEqual((status.verdict, status.standings), (status["verdict"], []))
        self.assertEqual(status.matchups[0].elo, status["matchups"][0].get("elo"))
        pandas = mock.Mock(DataFrame=lambda data, columns=None: data)
        with mock.patch.dict(sys.modules, pandas=pandas), mock.patch("ringrift.run.PAGE", 1):
            pairs = status.pairs().to_pandas()
        self.assertEqual(len(pairs), status.matchups[0].pairs_done)
        self.assertGreater(sum(pair["score_1"] + pair["score_2"] for pair in pairs), len(pairs))
        self.assertEqual(pickle.loads(pickle.dumps(status)), status)
        # If keys or attributes lose their types, mypy reports these comments as unused.
        _by_key: int = status["message"]  # type: ignore[assignment]
        _by_attribute: str = status.matchups[0].elo  # type: ignore[assignment]

    def test_a_tournament_has_standings(self) -> None:
        players = [ringrift.engine(name, "own", nodes=1) for name in ("a", "b")]
        status = self.client.tournament(players, pairs=1).wait(timeout=SECONDS_MAX)
        self.assertEqual({line["name"] for line in status["standings"]}, {"a", "b"}, status["message"])
        self.assertIn("Each against each", status._repr_html_())

    def test_a_note_becomes_an_event(self) -> None:
        only_here = mock.patch.dict(os.environ, RINGRIFT_SLACK_WEBHOOK_URL="http://127.0.0.1:1/")
        with only_here, self.assertWarnsRegex(RuntimeWarning, "RINGRIFT_SLACK_WEBHOOK_URL"):
            names = ringrift.send_webhook_notification("training_complete", "Trained", "It took 2 h", details={"elo": 15.3})
        [event] = self.client._agents.get("/events?kinds=note")["events"]
        self.assertEqual((names, event["message"], event["data"]["details"]), ([], "Trained", {"elo": "15.3"}))

    def test_agents_are_known_by_their_certificates(self) -> None:
        address = os.environ["RINGRIFT_AGENTS"].split(",")[0].split("//")[-1]
        self.assertTrue(ringrift.Client(f"https://{address}").alive_peers())
        with self.assertRaisesRegex(ringrift.RingRiftError, "different secret"):
            ringrift.Client(f"https://{address}", token="another").status()

    def test_coroutines_do_the_same(self) -> None:
        async def use() -> None:
            client = ringrift.P2PClient()
            self.assertIn((await client.get_status())["node_id"], await client.get_alive_peers())
            runs = [await client.submit("echo {}", count=2, scratch=True) for _ in range(3)]
            ended = await asyncio.gather(*(run.wait(timeout=SECONDS_MAX) for run in runs))
            self.assertEqual({status["phase"] for status in ended}, {"succeeded"})
            rows = [row async for row in runs[0].results()]
            self.assertEqual(rows, await runs[1].results())
            self.assertEqual(len(await runs[2].tasks("done")), 2)

        asyncio.run(use())
