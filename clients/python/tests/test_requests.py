"""Requests whose reply is lost, late or foreign, with agents that only pretend."""

from __future__ import annotations

import errno
import pickle
import socket
import unittest
from typing import Any, List
from unittest import mock
from urllib.parse import parse_qsl

from ringrift import Calls, Client, RingRiftError, engine
from ringrift import agents as requests
from ringrift import progress

from .fake_agent import Answer, FakeAgent, Seen, refusal

NOBODY = "127.0.0.1:1"
SESSION = (200, {"status": "open", "session_id": "7"})


def client(*addresses: str) -> Client:
    return Client(addresses, token="secret", timeout=5)


class Requests(unittest.TestCase):
    def test_the_next_agent_is_asked_and_then_preferred(self) -> None:
        with FakeAgent(lambda _: None) as silent, FakeAgent(lambda _: (200, {"done": 1})) as good:
            run = client(NOBODY, silent.address, good.address).run("a")
            self.assertEqual([run.status(), run.status()], [{"done": 1}] * 2)
            self.assertEqual((len(silent.seen), len(good.seen)), (1, 2))
            self.assertEqual(good.seen[0].headers["authorization"], "Bearer secret")

    def test_a_request_does_not_wait_for_the_acknowledgement_of_earlier_bytes(self) -> None:
        with FakeAgent(lambda _: (200, {})) as agent:
            with mock.patch.object(socket.socket, "setsockopt") as options:
                client(agent.address).run("a").status()
        options.assert_any_call(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def test_reads_share_a_connection_and_get_a_new_one_when_it_has_ended(self) -> None:
        replies: List[Answer] = [(200, 1), (200, 2), None, (200, 3), (200, 4), (200, 5)]
        with FakeAgent(lambda _: replies.pop(0)) as agent:
            agents = requests.Agents(agent.address, [], 5)
            self.assertEqual([agents.get("/a") for _ in range(3)], [1, 2, 3])
            self.assertEqual(agents._ask(requests.Request("POST", "/a", b"{}", may_repeat=False)).read(), 4)
            with mock.patch("os.getpid", return_value=1):
                self.assertEqual(agents.get("/a"), 5)
        is_new = [one.port != other.port for one, other in zip(agent.seen, agent.seen[1:])]
        self.assertEqual(is_new, [False, False, True, True, True], "a write and a forked process get new ones")

    def test_a_kept_connection_that_the_system_gives_up_is_replaced(self) -> None:
        with FakeAgent(lambda _: (200, 1)) as agent:
            agents = requests.Agents(agent.address, [], 5)
            agents.get("/a")
            timed_out = OSError(errno.ETIMEDOUT, "Connection timed out")
            with mock.patch.object(agents._kept[0].http, "getresponse", side_effect=timed_out):
                self.assertEqual(agents.get("/a"), 1)
            self.assertEqual(pickle.loads(pickle.dumps(agents)).get("/a"), 1, "a copy has no connection")

    def test_the_output_of_an_earlier_attempt_is_asked_for_by_its_number(self) -> None:
        with FakeAgent(lambda seen: (200, seen.route.encode())) as agent:
            self.assertEqual(client(agent.address).run("a").logs(2, attempt=1), "GET /work/a%2F2/logs?attempt=1")

    def test_a_function_is_not_called_with_the_keys_of_a_grid(self) -> None:
        with self.assertRaisesRegex(RingRiftError, "not a dict"):
            client(NOBODY).map(abs, {"seed": [1, 2]})

    def test_a_retry_whose_reply_is_lost_is_repeated_in_its_session(self) -> None:
        lost: List[Seen] = []

        def answer(seen: Seen) -> Answer:
            if seen.route != "POST /runs/a/retry":
                return SESSION
            if not lost:
                lost.append(seen)
                return None
            return 200, {"run_id": "a", "tasks": 3}

        with FakeAgent(answer) as one, FakeAgent(answer) as other:
            self.assertEqual(client(one.address, other.address).run("a").retry(), 3)
            self.assertEqual(one.routes(), ["POST /sessions", "POST /runs/a/retry"])
            self.assertEqual(other.routes(), ["POST /runs/a/retry", "DELETE /sessions/7", "GET /runs/a/provenance"])
            first, second = one.seen[1].headers, other.seen[0].headers
            for header in ("x-ringrift-session", "x-ringrift-seq"):
                self.assertEqual(first[header], second[header])

    def test_a_retry_without_a_session_is_sent_once(self) -> None:
        def answer(seen: Seen) -> Answer:
            return refusal(404, "NOT_FOUND") if seen.route == "POST /sessions" else None

        with FakeAgent(answer) as one, FakeAgent(answer) as other:
            with self.assertRaisesRegex(RingRiftError, "may or may not have taken effect"):
                client(one.address, other.address).run("a").retry()
            self.assertEqual(len(one.seen) + len(other.seen), 2)

    def test_a_request_outlives_an_election_and_no_more(self) -> None:
        replies: List[Answer] = [
            refusal(503, "LEADER_UNKNOWN"),
            refusal(502, "LEADER_UNREACHABLE"),
            (200, {}),
        ]
        with mock.patch.object(requests, "PAUSES", (0.0, 0.0)):
            with FakeAgent(lambda _: replies.pop(0)) as agent:
                self.assertEqual(client(agent.address).run("a").status(), {})
            with FakeAgent(lambda _: refusal(503, "LEADER_UNKNOWN")) as agent:
                with self.assertRaisesRegex(RingRiftError, "LEADER_UNKNOWN"):
                    client(agent.address).run("a").status()
                self.assertEqual(len(agent.seen), 3)

    def test_errors_say_what_to_do(self) -> None:
        with FakeAgent(lambda _: (200, b"<html>")) as agent:
            with self.assertRaisesRegex(RingRiftError, "give the address of an agent"):
                client(agent.address).status()
        with FakeAgent(lambda _: refusal(401, "UNAUTHORIZED")) as agent:
            with self.assertRaisesRegex(RingRiftError, "asks for the cluster's secret. Give"):
                client(agent.address).status()
        with self.assertRaisesRegex(RingRiftError, "no agent replies at .*RINGRIFT_AGENTS"):
            client(NOBODY).status()

    def test_all_pages_are_read(self) -> None:
        def answer(seen: Seen) -> Answer:
            if "offset=0" in seen.route:
                return 200, {"results": [{"index": 0, "result": {"x": 1}}], "next_offset": 5}
            return 200, {"results": [{"index": 5, "result": None}, {"index": 6, "result": [2]}]}

        with FakeAgent(answer) as agent:
            results = client(agent.address).run("a").results()
            expected = [{"task": 0, "x": 1}, {"task": 5}, {"task": 6, "result": [2]}]
            self.assertEqual([list(results), list(results)], [expected] * 2)

    def test_known_results_are_not_read_again_behind_a_slow_call(self) -> None:
        done: List[int] = []
        sent: List[int] = []
        steps = [range(1, 300), range(0), range(300, 600), range(600, 2_000), range(1)]

        def answer(seen: Seen) -> Answer:
            if seen.route == "GET /status":
                return 200, {"peers": {}}
            if seen.route.partition("?")[0] == "GET /runs/a":
                done.extend(steps.pop(0))
                return 200, {"phase": "active", "done": len(done), "failed": 0, "total": 2_000}
            query = {name: int(value) for name, value in parse_qsl(seen.route.split("?")[1])}
            page = sorted(index for index in done if index >= query["offset"])[: query["limit"]]
            sent.extend(page)
            results = [{"index": index, "result": {"value": -index}} for index in page]
            return 200, {"results": results, "next_offset": page[-1] + 1 if len(page) == query["limit"] else None}

        with FakeAgent(answer) as agent:
            calls: Calls[int] = Calls(client(agent.address).run("a"), 2_000)
            self.assertEqual(list(calls.as_completed()), [(index, -index) for index in [*range(1, 2_000), 0]])
        self.assertLessEqual(len(sent), 2_002)

    def test_results_of_calls_come_from_another_agent_when_the_first_one_dies(self) -> None:
        status = {"phase": "succeeded", "done": 1, "failed": 0, "results": [{"index": 0, "result": {"value": 7}}]}
        with FakeAgent(lambda _: (200, status)) as other:
            peers = {"peers": {"b": {"state": "alive", "http_address": other.address}}}
            with FakeAgent(lambda seen: (200, peers) if seen.route == "GET /status" else None) as first:
                calls: Calls[int] = Calls(client(first.address).run("a"), 1)
                self.assertEqual(list(calls.results()), [7])

    def test_known_agents_are_asked_after_the_named_ones_of_their_cluster(self) -> None:
        for named, expected in (("b:1", ["b:1", "a:1"]), ("c:1", ["c:1"])):
            with mock.patch("ringrift.secret.known_agents", return_value=["a:1", "b:1"]):
                with mock.patch.dict("os.environ", {requests.AGENTS: named}):
                    self.assertEqual(requests.usual_agents(), expected)

    def test_elo_is_both_hypotheses(self) -> None:
        new, old = (engine(name, "own", nodes=1) for name in ("new", "old"))
        with FakeAgent(lambda _: (200, {"run_id": "a"})) as agent:
            client(agent.address).gauntlet(new, [old], elo=(-5, 30))
            with self.assertRaisesRegex(RingRiftError, "together with elo0"):
                client(agent.address).gauntlet(new, [old], elo=(-5, 30), elo0=0)
        stop = agent.seen[0].body["spec"]["gauntlet"]["stop"]
        self.assertEqual((stop["elo0_milli"], stop["elo1_milli"]), (-5_000, 30_000))

    def test_a_run_that_waits_says_why_once(self) -> None:
        waits = [{"reason": "no_folder", "message": "no node has /data"}]
        status = {"run_id": "a", "phase": "active", "done": 0, "running": 0, "failed": 0, "waits": waits, "peers": {}}
        with FakeAgent(lambda _: (200, status)) as agent, mock.patch.object(progress, "LINE_SECONDS", 0.0):
            with self.assertLogs("ringrift") as logs, self.assertRaisesRegex(RingRiftError, "RUN_ACTIVE"):
                client(agent.address).run("a").wait(timeout=0.2)
        self.assertEqual([line.getMessage() for line in logs.records], ["a waits: no node has /data"])

    def test_a_run_says_why_it_waits_only_when_no_task_has_ended_for_a_while(self) -> None:
        waits = [{"reason": "in_line", "message": "it waits for a free slot"}]
        with mock.patch.object(progress, "time") as time, mock.patch.object(progress, "LOG") as log:
            time.monotonic.return_value = 0
            view, warnings = progress.Progress(is_quiet=True), []
            for seconds, done in [(3, 100), (4, 100), (5, 200), (8, 200)]:
                time.monotonic.return_value = seconds
                status: Any = {"run_id": "a", "done": done, "running": 0, "failed": 0, "waits": waits}
                view.show(status)
                warnings.append(log.warning.call_count)
        self.assertEqual(warnings, [0, 0, 0, 1])
