"""Functions on their way to a node and back, with the program that calls them there."""

from __future__ import annotations

import json
import math
import os
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any, Dict, List
from unittest import mock

import cloudpickle

import ringrift
from ringrift import shipping, values
from ringrift.items import rows_of_calls
from ringrift.pickling import Definitions
from ringrift.values import VARIABLE

from .fake_agent import FakeAgent

SOURCE = Path(__file__).resolve().parent.parent / "src"


def sealed(*parts: Any) -> str:
    """A function as released clients send it. Their stored runs may be retried with this runner."""
    return shipping.sealed([cloudpickle.dumps(parts)])


def pack(value: Any) -> Any:
    return json.loads(b"".join(values.reply("w1", value, Definitions())))["result"]


def unpack(packed: Dict[str, Any]) -> Any:
    return values.unpack(packed, Definitions())


def answers(function: str, payloads: List[Dict[str, Any]]) -> List[Dict[str, Any]]:
    """The replies of the program that runs a function on a node."""
    lines = [json.dumps({"id": f"w{at}", "attempt": 1, "payload": payload}) for at, payload in enumerate(payloads)]
    path = os.pathsep.join([str(SOURCE), os.environ.get("PYTHONPATH", "")])
    env = {**os.environ, VARIABLE: function, "PYTHONPATH": path}
    command, text = [sys.executable, "-m", "ringrift.runner"], "\n".join(lines)
    printed = subprocess.run(command, input=text, capture_output=True, text=True, env=env, check=True).stdout
    replies = [json.loads(line) for line in printed.splitlines()]
    assert [reply["id"] for reply in replies] == [f"w{at}" for at in range(len(payloads))]
    return replies


class Functions(unittest.TestCase):
    def test_values_come_back_as_they_were(self) -> None:
        exact = (1, 1.0, True, None, "\u00e9", [1, [2]], {"a": {"b": 1}})
        for value in (*exact, (1, 2), {1: 2}, b"x", [(1,)], 2**70, 0.9452706955539223):
            packed = json.loads(json.dumps(pack(value)))
            self.assertEqual((unpack(packed), type(unpack(packed))), (value, type(value)))
        self.assertTrue(math.isnan(unpack(pack(math.nan))))
        self.assertEqual(pack({"loss": 0.25}), {"value": {"loss": 0.25}})
        self.assertEqual(pack((1, 2))["value"], [1, 2], "others can read it")

    def test_a_task_is_still_the_function_with_options_or_without(self) -> None:
        @ringrift.task
        def plain(number: int) -> int:
            return number + 1

        @ringrift.task(cpus=2, attempts=3)
        def costly(number: int) -> int:
            return number + 2

        self.assertEqual((plain(1), costly(1)), (2, 3))
        self.assertEqual((plain.options, costly.options), ({}, {"cpu": 2, "attempts": 3}))

    def test_a_function_is_called_for_each_task_and_may_print(self) -> None:
        def divide(number: int, by: int) -> float:
            print("dividing", number, flush=True)
            print('{"id": "w0", "result": {"value": "a lie"}}')
            return by / number

        replies = answers(sealed(divide, range(3), {"by": 6}), [{"index": 2}, {"index": 0}, {"index": 1}])
        self.assertEqual(unpack(replies[0]["result"]), 3.0)
        for part in ("ZeroDivisionError: ", "test_functions.py", "in divide", "return by / number"):
            self.assertIn(part, replies[1]["error"])
        self.assertNotIn("runner.py", replies[1]["error"])
        self.assertEqual(unpack(replies[2]["result"]), 6.0)

    def test_items_travel_as_parameters(self) -> None:
        rows = rows_of_calls([{"lr": 0.1}, (1, 2)], Definitions(), None)
        replies = answers(sealed(lambda item: [item], None, {}), list(rows))
        self.assertEqual([unpack(reply["result"]) for reply in replies], [[{"lr": 0.1}], [(1, 2)]])

    def test_a_runner_does_not_import_the_client(self) -> None:
        [reply] = answers(sealed(lambda _: list(sys.modules), range(1), {}), [{"index": 0}])
        self.assertEqual({"asyncio", "ssl", "ringrift.wire"} & set(unpack(reply["result"])), set())
        self.assertEqual([getattr(ringrift, name).__name__ for name in ringrift.__all__], ringrift.__all__)

    def test_a_plain_value_is_packed_without_pickling_it(self) -> None:
        with mock.patch.object(Definitions, "dump_result") as dumps:
            pack({"moves": [1, 2]})
        dumps.assert_not_called()

    def test_a_value_may_contain_itself(self) -> None:
        circle: List[Any] = []
        circle.append(circle)
        back = unpack(pack(circle))
        self.assertIs(back[0], back)

    def test_another_python_says_so(self) -> None:
        [reply] = answers("2.7:x", [{"index": 0}])
        self.assertIn("comes from Python 2.7", reply["error"])

    def test_a_function_is_a_function_still(self) -> None:
        @ringrift.task(cpus=1, attempts=3)
        def twice(number: int) -> int:
            "Doubles."
            return 2 * number

        self.assertEqual((twice(4), twice.__name__, twice.__doc__), (8, "twice", "Doubles."))
        self.assertEqual(twice.options, {"cpu": 1, "attempts": 3})

    def test_a_cluster_of_format_9_gets_no_blobs(self) -> None:
        noise = os.urandom(60_000)
        with FakeAgent(lambda seen: (200, {"run_id": "a"}) if seen.route == "POST /runs" else (405, b"")) as agent:
            client = ringrift.Client(agent.address, token="secret")
            client.map(lambda item, extra: item, [noise], extra=noise[:30_000])
            self.assertEqual(agent.seen[-1].body["spec"]["job"]["argv"][:3], [sys.executable, "-m", "ringrift.runner"])
            with self.assertRaisesRegex(ringrift.RingRiftError, "until all agents are upgraded"):
                client.map(lambda _: noise, [1])
