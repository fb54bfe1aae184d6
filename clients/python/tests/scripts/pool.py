"""Runs small functions in a ProcessPoolExecutor, by `map` and in an executor, and compares what the caller gets.

A case with `differs` has another outcome on purpose, and names the words with which the manual says so.
"""

import argparse
import asyncio
import collections
import contextlib
import contextvars
import copy
import dataclasses
import decimal
import enum
import functools
import inspect
import io
import logging
import multiprocessing
import os
import pickle
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import typing
import unittest
import warnings
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from os import environ
from pathlib import Path
from random import gauss, randint, shuffle
from random import random as uniform
from secrets import choice
from sys import stderr

import helper
import numpy as np
from numpy.random import randint as numpy_randint
from numpy.random import seed as numpy_seed
from scipy.stats import norm

import ringrift
from ringrift.progress import warn_once

MANUAL = Path(__file__).resolve().parents[4] / "docs/reference/calls.md"
SECONDS_MAX = 120
CASES = []

logging.basicConfig(level=logging.INFO)
LOG = logging.getLogger("study")
SEARCH_LOG = logging.getLogger("study.search")
SEARCH_LOG.setLevel(logging.DEBUG)
decimal.getcontext().prec = 5
os.environ["STUDY_RATE"] = "0.1"
RATES = {"slow": 0.01}
PATTERN = re.compile(r"[a-h][1-8]")
TABLE = np.arange(6).reshape(2, 3)
GENERATOR = np.random.default_rng()
RESEEDED = random.Random()
LOCK = threading.Lock()
DEPTH = contextvars.ContextVar("depth", default=3)
Move = collections.namedtuple("Move", "start end")
T = typing.TypeVar("T")


class Case(typing.NamedTuple):
    function: typing.Callable
    items: tuple
    differs: str = ""
    outcome: object = None
    warning: str = ""


def case(*items, **fields):
    def register(function):
        CASES.append(Case(function, items or (0,), **fields))
        return function

    return register


def raises(kind):
    return lambda outcome: outcome[:2] == ("raised", kind)


class Result(enum.Enum):
    WIN = 1


@dataclasses.dataclass(frozen=True)
class Config:
    rate: float
    layers: tuple = (8, 8)

    def doubled(self):
        return dataclasses.replace(self, rate=2 * self.rate)


class Buffer(typing.Generic[T]):
    __slots__ = ("entries",)

    def __init__(self, entries):
        self.entries = entries

    def __repr__(self):
        return f"Buffer({self.entries})"


@dataclasses.dataclass(slots=True)
class Node:
    visits: int = 0


class Illegal(ValueError):
    pass


class Diverged(ArithmeticError):
    def __init__(self, *, step):
        super().__init__(f"diverged at {step}")
        self.step = step


class Forfeits(ExceptionGroup):
    pass


# Global generators


@case(1, 2, 3)
def seeded_module(seed):
    random.seed(seed)
    return random.randint(0, 10**9)


@case(1, 2, 3)
def seeded_imported_methods(seed):
    random.seed(seed)
    moves = list(range(9))
    shuffle(moves)
    return randint(0, 10**9), gauss(0, 1), moves


@case(1, 2, 3)
def seeded_imported_builtin(seed):
    random.seed(seed)
    return uniform()


@case(1, 2, 3)
def seeded_numpy(seed):
    np.random.seed(seed)
    return np.random.rand(2), numpy_randint(10**9)


@case(1, 2, 3)
def imported_seed_of_numpy(seed):
    numpy_seed(seed)
    return np.random.rand()


@case(1, 2, 3)
def seeded_scipy(seed):
    np.random.seed(seed)
    return norm.rvs(size=2)


@case(1, 2, 3)
def own_generators(seed):
    return random.Random(seed).random(), np.random.default_rng(seed).random()


@case(1, 2, 3)
def reseeded_global_generator(seed):
    RESEEDED.seed(seed)
    return RESEEDED.random()


@case(random.Random(1), np.random.default_rng(1), np.random.RandomState(1))
def generator_as_argument(generator):
    return generator.random()


@case()
def system_generator(_):
    return choice([7])


@case(
    differs="Every worker gets a copy in the same state",
    outcome=lambda outcome: outcome == ("returned", repr(copy.deepcopy(GENERATOR).random())),
    warning="GENERATOR",
)
def unseeded_global_generator(_):
    return GENERATOR.random()


# The working directory


@case()
def working_directory(_):
    return os.getcwd(), Path("book.txt").read_text()


@case()
def beside_the_script(_):
    return Path(__file__).name, helper.double(2)


@case()
def temporary_directory(_):
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
        Path("game").write_text("e4")
        return os.listdir()


@case(
    *range(6),
    differs="Each call begins in its run's directory",
    outcome=lambda outcome: outcome == ("returned", "True"),
)
def changed_directory(_):
    has_book = Path("book.txt").exists()
    os.chdir("/")
    return has_book


# Environment variables and the command line


@case()
def imported_environ(_):
    os.environ["STUDY_SET"] = "1"
    environ["STUDY_THREADS"] = "2"
    return environ.get("STUDY_SET"), subprocess.check_output("echo $STUDY_THREADS", shell=True)


@case()
def missing_variable(_):
    return os.environ["STUDY_NEVER_SET"]


@case(
    differs="Your environment variables stay on your machine",
    outcome=lambda outcome: outcome == ("returned", "'unset'"),
    warning="STUDY_RATE",
)
def variable_of_the_caller(_):
    return os.getenv("STUDY_RATE", "unset")


@case(warning="reads your command line")
def parsed_arguments(_):
    parser = argparse.ArgumentParser()
    parser.add_argument("--epochs", type=int, default=1)
    return parser.parse_args().epochs


@case()
def arguments_of_its_own(_):
    os.environ["STUDY_RATE"] = "0.2"
    return argparse.ArgumentParser().parse_args([])


@case(warning="reads your command line")
def raw_arguments(_):
    return sys.argv[1:]


# Logging, warnings and streams


@case()
def root_level(_):
    return logging.getLogger().level, LOG.isEnabledFor(logging.INFO), LOG.isEnabledFor(logging.DEBUG)


@case()
def level_of_a_logger(_):
    return SEARCH_LOG.isEnabledFor(logging.DEBUG), SEARCH_LOG is logging.getLogger("study.search")


@case()
def own_handler(_):
    text = io.StringIO()
    handler = logging.StreamHandler(text)
    LOG.addHandler(handler)
    LOG.info("ply %d", 7)
    LOG.removeHandler(handler)
    return text.getvalue()


@case()
def caught_warning(_):
    with warnings.catch_warnings(record=True) as caught:
        warnings.warn("slow", RuntimeWarning, stacklevel=1)
    return [str(warning.message) for warning in caught]


@case()
def printed_json(_):
    print('{"id": "w1", "result": 0}')
    print("no newline", end="", file=stderr)
    return 1


@case()
def standard_input(_):
    return input()


@case(differs="The top level of your script does not run again", outcome=lambda outcome: outcome == ("returned", "28"))
def setting_of_the_process(_):
    return decimal.getcontext().prec


# Exceptions


@case(ValueError("bad"), KeyError("e9"), OSError(2, "gone", "net.pt"), StopIteration(3), Illegal("e9", 4))
def plain_exception(error):
    raise error


@case()
def failed_assertion(number):
    assert number > 0, "needs games"


@case()
def exception_with_notes(_):
    error = Illegal("e9")
    error.add_note("in game 3")
    error.ply = 12
    raise error


@case()
def failed_subprocess(_):
    subprocess.run(["sh", "-c", "echo no; exit 3"], check=True, capture_output=True)


@case(3, "no book")
def exits(code):
    sys.exit(code)


@case()
def interrupted(_):
    raise KeyboardInterrupt


@case()
def endless_recursion(depth):
    return endless_recursion(depth + 1)


@case()
def error_of_numpy(_):
    return TABLE.sum(axis=2)


@case()
def nested_groups(_):
    inner = Forfeits("white", [Illegal("e9"), TimeoutError()])
    inner.add_note("second game")
    raise ExceptionGroup("games", [inner, KeyError("book")])


@case()
def group_of_base_exceptions(_):
    raise BaseExceptionGroup("stopped", [SystemExit(2), ValueError()])


@case()
def task_group(_):
    async def game():
        raise Illegal("e9")

    async def games():
        async with asyncio.TaskGroup() as group:
            group.create_task(game())

    asyncio.run(games())


@case(
    differs="whatever its constructor takes",
    outcome=lambda outcome: outcome[:3] == ("raised", Diverged, "('diverged at 7',)"),
)
def exception_with_a_constructor(_):
    raise Diverged(step=7)


@case(
    differs="whatever its constructor takes",
    outcome=lambda outcome: [member[1] for member in outcome[-1]] == [Diverged, Illegal],
)
def member_with_a_constructor(_):
    raise ExceptionGroup("games", [Diverged(step=7), Illegal("e9")])


@case(differs="A crash fails only its own call", outcome=raises(ringrift.RingRiftError))
def crash(_):
    os.kill(os.getpid(), signal.SIGKILL)


@case()
def result_that_cannot_be_pickled(_):
    return (move for move in "ab")


# Values, definitions and globals


@case(Config(0.1), Result.WIN, Move(1, 2), Buffer([1]), Node(), {1, 2}, decimal.Decimal("0.10"), Path("a"), 10**30)
def echo(value):
    return value


@case(Config(0.1))
def method_and_class(config):
    return config.doubled(), isinstance(config, Config), pickle.loads(pickle.dumps(config)) == config


@case(np.zeros(3, "float16"), np.asfortranarray(np.ones((300, 300))), np.ma.masked_equal([1, 2], 2), np.float32(1))
def changed_array(array):
    array += 1
    return array.dtype, array.flags.f_contiguous, array.sum()


@case("e2e4")
def globals_of_the_script(text):
    return PATTERN.findall(text), RATES["slow"], TABLE.T.tolist()


@case(float("nan"), float("-inf"), 0.1 + 0.2, 1j, b"\n", (1, [2]), {1: None}, collections.Counter("aab"))
def exact_value(value):
    return value


@functools.cache
def perft(depth):
    return 1 if depth == 0 else perft(depth - 1) + perft(depth - 1)


@case(40)
def cached_helper(depth):
    return perft(depth)


@case()
def context_variable(_):
    return DEPTH.get()


@case()
def threads_with_a_lock(_):
    def square(number):
        with LOCK:
            return number * number

    with ThreadPoolExecutor(2) as threads:
        return list(threads.map(square, range(4)))


@case()
def forked_processes(_):
    with multiprocessing.get_context("fork").Pool(1) as processes:
        return processes.map(perft, [3])


@case()
def alarm(_):
    def give_up(*_signal):
        raise TimeoutError("no move")

    signal.signal(signal.SIGALRM, give_up)
    signal.setitimer(signal.ITIMER_REAL, 0.01)
    signal.pause()


@case(differs="only the globals that its code names", outcome=raises(KeyError))
def global_by_its_name(_):
    return globals()["Move"].__name__


@case(differs="has no source text", outcome=raises(OSError))
def own_source(_):
    return inspect.getsource(own_source).splitlines()[-1]


def described(error):
    members = [described(member) for member in getattr(error, "exceptions", ())]
    arguments = error.message if members else repr(error.args)
    attributes = dict(vars(error))
    # The notes of pickle name the containers that were around a value.
    if "cannot pickle" in arguments:
        attributes.pop("__notes__", None)
    return "raised", type(error), arguments, repr(sorted(attributes.items())), members


def outcome_of(future):
    error = future.exception(SECONDS_MAX)
    return described(error) if error else ("returned", repr(future.result()))


def in_pool(case):
    # Python 3.14 does not fork by default, and so runs the top level of this script again.
    with ProcessPoolExecutor(1, multiprocessing.get_context("forkserver")) as pool:
        return [outcome_of(pool.submit(case.function, item)) for item in case.items]


def in_executor(client, case):
    with client.executor() as executor:
        return [outcome_of(future) for future in [executor.submit(case.function, item) for item in case.items]]


def by_map(client, case):
    calls = client.map(case.function, case.items)
    try:
        return [("returned", repr(value)) for value in calls]
    except ringrift.RingRiftError as error:
        if len(case.items) == 1:
            return [described(error.original or error)]
    return [outcome for item in case.items for outcome in by_map(client, case._replace(items=[item]))]


class Comparison(unittest.TestCase):
    def test_each_difference_is_in_the_manual(self):
        self.assertGreaterEqual(len(CASES), 40)
        client = ringrift.Client()
        for case in CASES:
            with self.subTest(case.function.__name__):
                self.compare(client, case)

    def compare(self, client, case):
        expected = in_pool(case)
        warn_once.cache_clear()
        warns = self.assertLogs("ringrift") if case.warning else self.assertNoLogs("ringrift")
        with warns as logs:
            both = [by_map(client, case), in_executor(client, case)]
        if case.warning:
            self.assertIn(case.warning, logs.output[0])
        if not case.differs:
            self.assertEqual(both, [expected, expected])
            return
        self.assertFalse(all(map(case.outcome, expected)), expected)
        self.assertTrue(all(case.outcome(outcome) for outcomes in both for outcome in outcomes), both)
        self.assertTrue(case.differs in MANUAL.read_text(), f"{MANUAL.name} lacks {case.differs!r}")

    def test_calls_without_seeds_draw_different_numbers(self):
        def draws(_):
            return randint(0, 10**15), uniform(), numpy_randint(10**15), norm.rvs()

        client = ringrift.Client()
        # Each `map` starts new workers.
        rows = [row for _ in range(2) for row in client.map(draws, range(4))]
        self.assertEqual([len(set(column)) for column in zip(*rows, strict=True)], [len(rows)] * 4)

    def test_what_a_call_logs_is_in_its_log(self):
        def search(_):
            LOG.info("depth 7")
            LOG.debug("hidden")
            SEARCH_LOG.debug("cutoff")

        calls = ringrift.Client().map(search, [0])
        calls.wait()
        self.assertEqual(calls.run.logs(0), "depth 7\ncutoff\n")

    def test_the_members_of_a_group_are_in_the_error_and_the_log(self):
        calls = ringrift.Client().map(nested_groups, [0])
        try:
            list(calls)
        except* Illegal:
            pass
        except* (TimeoutError, KeyError):
            pass
        for text in calls.run.task(0)["error"], calls.run.logs(0):
            self.assertRegex(text, "(?s)games.*Forfeits: white.*second game.*Illegal: e9.*KeyError: 'book'")


if __name__ == "__main__":
    Path("book.txt").write_text("e4")
    sys.argv[1:] = ["--epochs", "3"]
    # Each pool forks from a server that has imported these.
    multiprocessing.set_forkserver_preload(["numpy", "scipy.stats"])
    unittest.main(argv=sys.argv[:1])
