"""Calls see their arguments as they were submitted, and keep only the state of their module."""

import functools
import os
import unittest

import joblib
import numpy

import ringrift

CLIENT = ringrift.Client()
CONFIG, CALLS, MISSING = {}, [], object()


@functools.cache
def model():
    return os.urandom(8)


def step(_seed, weights):
    weights += 1
    return int(weights.flat[-1])


def depth():
    return CONFIG["depth"]


def closure(weights):
    return lambda seed: step(seed, weights)


class Stepper:
    def __init__(self, weights):
        self.weights = weights

    def __call__(self, seed):
        return step(seed, self.weights)


class Isolation(unittest.TestCase):
    def test_no_call_of_a_map_sees_the_changes_of_another(self):
        for weights in numpy.zeros(3), numpy.zeros((301, 301), order="F"):
            forms = closure(weights), Stepper(weights), functools.partial(step, weights=weights)
            runs = [CLIENT.map(step, range(12), weights=weights), *(CLIENT.map(form, range(12)) for form in forms)]
            self.assertEqual([set(run) for run in runs], [{1}] * 4)

    def test_nor_does_a_call_of_an_executor_or_of_joblib(self):
        function = closure(numpy.zeros(3))
        with CLIENT.executor() as executor:
            self.assertEqual(set(executor.map(function, range(20))), {1})
        CLIENT.register_joblib()
        with joblib.parallel_config("ringrift"):
            self.assertEqual(set(joblib.Parallel()(joblib.delayed(function)(seed) for seed in range(20))), {1})

    def test_a_call_has_the_values_of_its_submit(self):
        large, futures = numpy.zeros(100_000), []

        def last():
            return large[-1]

        with CLIENT.executor() as executor:
            for value in range(4):
                CONFIG["depth"] = large[-1] = value
                calls = (dict.get, CONFIG, "depth"), (numpy.max, large), (last,), (last,), (depth,)
                futures.append([executor.submit(*call) for call in calls])
        self.assertEqual([{future.result() for future in some} for some in futures], [{0}, {1}, {2}, {3}])

    def test_caches_globals_and_sentinels_last(self):
        def count(_item, own, default=MISSING):
            CALLS.append(own)
            return os.getpid(), model(), len(CALLS), default is MISSING

        workers, models, counts, sentinels = map(set, zip(*CLIENT.map(count, range(40), own=[])))
        self.assertEqual((len(models), sentinels), (len(workers), {True}))
        self.assertGreaterEqual(max(counts) * len(workers), 40)

    def test_a_shared_argument_is_loaded_once_and_read_only(self):
        def look(_item, net):
            CALLS.append(net)
            return net is CALLS[0], net["w"].flags.writeable

        net = ringrift.shared({"w": numpy.zeros(3)})
        self.assertEqual(set(CLIENT.map(look, range(20), net=net)), {(True, False)})
        with CLIENT.executor() as executor:
            self.assertEqual(set(executor.map(look, range(20), [net] * 20)), {(True, False)})


if __name__ == "__main__":
    unittest.main()
