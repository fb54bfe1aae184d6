"""A client on a laptop: its stored clusters, and how long it waits without a reply."""

import json
import math
import os
import socket
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

import ringrift
from ringrift import network, patience, secret
from ringrift.functions import Calls

from .fake_agent import FakeAgent


class Patience(unittest.TestCase):
    def test_the_variable_takes_the_times_of_the_command_line(self):
        for text, seconds in (("never", math.inf), ("0", 0), ("90s", 90), ("1h 30m", 5_400), ("2days", 172_800)):
            self.assertEqual(patience.parse(text), seconds, text)
        for text in ("soon", "10", "-1s", "5 months"):
            with self.assertRaisesRegex(ringrift.RingRiftError, "such as 10m"):
                patience.parse(text)

    def test_a_given_timeout_ends_the_wait(self):
        with FakeAgent(lambda _: None) as agent:
            run = ringrift.Client(agent.address, token="secret", reconnect_timeout=0).run("a")
            with self.assertRaisesRegex(ringrift.RingRiftError, "UNREACHABLE"):
                run.wait(timeout=30)

    def test_an_outage_between_the_status_and_the_values_is_outlasted(self):
        status = {"phase": "succeeded", "done": 1, "failed": 0, "results": [{"index": 0, "result": {"value": 7}}]}
        lost = []

        def answer(seen):
            if len(lost) < 6 and (lost or "/results" in seen.route):
                lost.append(seen)
                return None
            return 200, {**status, "peers": {}}

        for read in (Calls.results, lambda calls: (value for _, value in calls.as_completed())):
            lost.clear()
            with FakeAgent(answer) as agent:
                calls = Calls(ringrift.Client(agent.address, token="secret").run("a"), 1)
                self.assertEqual(list(read(calls)), [7])
            self.assertEqual(len(lost), 6)


class StoredClusters(unittest.TestCase):
    def test_the_secret_of_another_cluster_still_means_this_machine(self):
        with tempfile.TemporaryDirectory() as home:
            path = Path(home, ".config/ringrift/clusters.json")
            path.parent.mkdir(parents=True)
            lab = {"agents": ["https://lab.example.org/ringrift"], "token": "of-the-lab"}
            path.write_text(json.dumps({"current": "lab", "clusters": {"lab": lab}}))
            with mock.patch.dict(os.environ, HOME=home, clear=True):
                self.assertEqual(repr(ringrift.Client()), "Client(https://lab.example.org/ringrift)")
                self.assertEqual(repr(ringrift.Client(token="other")), "Client(https://127.0.0.1:8770)")
                self.assertEqual(repr(ringrift.Client(cluster="local")), "Client(http://127.0.0.1:8770)")
                with self.assertRaisesRegex(ringrift.RingRiftError, "one of the cluster lab"):
                    ringrift.Client(cluster="lab", token="other")


class Ways(unittest.TestCase):
    def test_loopback_is_reached_without_the_proxy(self):
        with FakeAgent(lambda _: (200, {"peers": {}})) as agent:
            client = ringrift.Client(agent.address, token="secret", proxy="127.0.0.1:1")
            self.assertEqual(client.status(), {"peers": {}})

    def test_a_tunnel_names_an_ipv6_address_in_brackets(self):
        def echo(listener):
            with listener.accept()[0] as stream:
                request = stream.recv(4096)
                stream.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
                stream.sendall(stream.recv(1) + request)

        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=echo, args=[listener]).start()
            proxy = network.parse_proxy(f"127.0.0.1:{listener.getsockname()[1]}")
            with network.tunnel(proxy, ("fd00::1", 8770)) as stream:
                stream.sendall(b">")
                seen = stream.recv(4096)
        self.assertEqual(seen, b">CONNECT [fd00::1]:8770 HTTP/1.1\r\nHost: [fd00::1]:8770\r\n\r\n")

    def test_a_python_without_tls_1_3_is_told_so(self):
        with mock.patch("ssl.HAS_TLSv1_3", False), self.assertRaisesRegex(ringrift.RingRiftError, "from uv"):
            secret.tls(["secret"])
