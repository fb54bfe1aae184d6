"""Pickled clients: what they hold, and where they find their credentials."""

import copy
import io
import multiprocessing
import os
import pickle
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from unittest import mock

import cloudpickle

import ringrift
from ringrift import secret
from ringrift.agents import Agents
from ringrift.attachment import submitted
from ringrift.exceptions import forms_of
from ringrift.pickling import Definitions
from ringrift.values import unsealed

from .fake_agent import FakeAgent

SOURCE = Path(__file__).resolve().parent.parent / "src"
REMEDY = "holds no credentials.*ringrift-secret:"


def shipped(value):
    return b"".join(Definitions().dump_result(value))


class Wrapper:
    """Makes a pickle of its own, as the wrappers of joblib and Stable-Baselines3 do."""

    def __init__(self, inner):
        self.inner = inner

    def __reduce__(self):
        return pickle.loads, (cloudpickle.dumps(self.inner),)


class WithoutCredentials(unittest.TestCase):
    """Neither the environment nor the home directory has the cluster's secret."""

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.home = Path(directory.name)
        path = os.pathsep.join([str(SOURCE), os.environ.get("PYTHONPATH", "")])
        environment = mock.patch.dict(os.environ, HOME=directory.name, XDG_STATE_HOME="", PYTHONPATH=path)
        environment.start()
        self.addCleanup(environment.stop)
        self.token = os.environ.pop(secret.TOKEN)
        self.token_file = self.home / "token"
        self.token_file.write_text(self.token)
        self.client = ringrift.Client(token=self.token)

    def give_default_token(self, text):
        secret.default_file().parent.mkdir(parents=True, exist_ok=True)
        secret.default_file().write_text(text)


class ForTheCluster(WithoutCredentials):
    def test_no_handle_takes_the_secret_along(self):
        client = self.client
        run = client.run("a")
        error = ValueError(client)
        handles = [
            client,
            client.get,
            run,
            run.results(),
            ringrift.Calls(run, 1),
            client.training("a"),
            ringrift.AsyncClient(token=self.token),
            ringrift.AsyncRun(run),
            ringrift.shared(client),
            Wrapper(client),
            lambda: client,
            error,
        ]
        for handle in handles:
            with self.subTest(type(handle).__name__):
                self.assertNotIn(self.token.encode(), shipped(handle))
                self.assertNotIn(self.token.encode(), b"".join(Definitions().dump_function(handle)))
        self.assertNotIn(self.token.encode(), b"".join(forms_of(error, Definitions())))

    def test_a_function_may_name_a_client_without_using_it(self):
        client = self.client
        calls = client.map(lambda item, other: repr(client) == repr(item) == repr(other), [client], other=client)
        self.assertEqual(list(calls), [True])
        self.assertNotIn(self.token.encode(), unsealed(submitted(calls.run)[0]))

    def test_a_task_uses_the_credentials_of_its_node(self):
        client = self.client
        digest = client.put(b"weights")
        fetch = ringrift.task(lambda _: client.get(digest), env={"HOME": str(self.home)})
        with self.assertRaisesRegex(ringrift.RingRiftError, REMEDY):
            list(client.map(fetch, [0]))
        self.give_default_token(self.token)
        self.assertEqual(list(client.map(fetch, [0])), [b"weights"])
        with client.executor(env={"HOME": str(self.home)}) as executor:
            self.assertEqual(executor.submit(client.get, digest).result(), b"weights")

    def test_a_handle_that_comes_back_gets_the_credentials_of_its_reader(self):
        def throw(run):
            raise ValueError(run)

        run = self.client.submit("true")
        [returned] = self.client.map(lambda item: item, [run])
        self.assertEqual(returned.wait(timeout=60).phase, "succeeded")
        with self.assertRaises(ValueError) as raised:
            list(self.client.map(throw, [run]))
        self.assertEqual(raised.exception.original.args[0].status()["phase"], "succeeded")

    def test_a_handle_of_another_cluster_does_not_get_them(self):
        [returned] = self.client.map(lambda item: item, [ringrift.Client(token="of-another-cluster")])
        with self.assertRaisesRegex(ringrift.RingRiftError, REMEDY):
            returned.status()

    def test_the_credentials_of_another_cluster_are_not_used(self):
        os.environ[secret.TOKEN] = self.token
        foreign = pickle.loads(shipped(ringrift.Client(token="of-another-cluster")))
        for use in (foreign.status, foreign._agents.environment().__enter__):
            with self.assertRaisesRegex(ringrift.RingRiftError, REMEDY):
                use()

    def test_an_unreadable_token_file_has_the_same_remedy(self):
        os.environ[secret.TOKEN_FILE] = str(self.home / "missing")
        with self.assertRaisesRegex(ringrift.RingRiftError, REMEDY):
            pickle.loads(shipped(self.client)).status()

    def test_found_credentials_never_travel_by_plain_http(self):
        self.give_default_token(self.token)
        with FakeAgent(lambda _: (200, {})) as stranger:
            loaded = pickle.loads(shipped(ringrift.Client(stranger.address, token=self.token, timeout=1)))
            with self.assertRaises(ringrift.RingRiftError):
                loaded.run("a").status()
        self.assertEqual(stranger.seen, [])

    def test_an_api_token_and_a_rotating_secret_name_the_same_cluster(self):
        mark, key = secret.pin(self.token)
        loaded = pickle.loads(shipped(ringrift.Client(token=f"rrt_{mark.hex()}{key.hex()}_anna")))
        self.give_default_token(f"{self.token}\nthe-next-secret\n")
        # A task may pass it on before it uses it.
        self.assertTrue(pickle.loads(shipped(loaded)).put(b"allowed"))

    def test_a_client_without_credentials_looks_for_none(self):
        with FakeAgent(lambda _: (200, {})) as agent:
            loaded = pickle.loads(shipped(ringrift.Client(agent.address)))
            self.give_default_token(self.token)
            loaded.run("a").status()
        self.assertNotIn("authorization", agent.seen[0].headers)

    def test_a_pickle_of_the_last_release_loads(self):
        fields = ["_secrets", "_timeout", "_addresses", "_first", "is_known_upgraded", "wait_seconds_max"]
        state = {name: getattr(self.client._agents, name) for name in [*fields, "looks", "confirmed", "_kept"]}
        with mock.patch.object(Agents, "__getstate__", return_value={**state, "_tls": None}):
            old = pickle.dumps(self.client)
        loaded = Definitions().load(io.BytesIO(old))
        self.assertNotIn(self.token.encode(), shipped(loaded))
        self.assertTrue(pickle.loads(pickle.dumps(loaded)).put(b"allowed"))


class OnThisMachine(WithoutCredentials):
    def works_in_another_process(self, pickled):
        program = "import pickle, sys; pickle.load(sys.stdin.buffer).put(b'allowed')"
        ended = subprocess.run([sys.executable, "-c", program], input=pickled, capture_output=True, cwd="/")
        self.assertEqual(ended.returncode, 0, ended.stderr)

    def test_a_pickle_lacks_a_token_that_can_be_found_again(self):
        from_file = pickle.dumps(ringrift.Client(token_file=os.path.relpath(self.token_file)))
        self.assertNotIn(self.token.encode(), from_file)
        self.works_in_another_process(from_file)
        os.environ[secret.TOKEN] = self.token
        from_variable = pickle.dumps(ringrift.Client())
        self.assertNotIn(self.token.encode(), from_variable)
        self.works_in_another_process(from_variable)

    def test_a_pickle_keeps_a_token_that_is_nowhere_else(self):
        self.works_in_another_process(pickle.dumps(self.client))
        client = ringrift.Client(token_file=self.token_file)
        self.token_file.unlink()
        self.works_in_another_process(pickle.dumps(client))

    def test_a_pickle_still_uses_plain_http(self):
        with FakeAgent(lambda _: (200, {})) as agent:
            pickle.loads(pickle.dumps(ringrift.Client(agent.address, token_file=self.token_file))).run("a").status()
        self.assertEqual(agent.seen[0].headers["authorization"], f"Bearer {self.token}")

    def test_a_copy_needs_no_file(self):
        client = ringrift.Client(token_file=self.token_file)
        copies = [copy.copy(client), copy.deepcopy(client)]
        self.token_file.unlink()
        for one in copies:
            self.assertTrue(one.put(b"allowed"))

    def test_a_pool_gets_the_token_even_if_it_began_before_the_variable_was_set(self):
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            for client in (self.client, ringrift.Client(token_file=self.token_file)):
                self.assertTrue(pool.submit(client.put, b"allowed").result())
            os.environ[secret.TOKEN] = self.token
            self.assertTrue(pool.submit(ringrift.Client().put, b"allowed").result())
