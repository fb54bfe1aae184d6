"""Calls that use the deferred annotations and lazy imports of Python 3.15."""

import dataclasses
import functools
import unittest
from typing import TYPE_CHECKING
lazy import fractions
lazy import xml.dom.minidom
lazy from statistics import mean

import ringrift

if TYPE_CHECKING:
    from torch import Tensor

CLIENT = ringrift.Client()
# No call may take this along.
OPENINGS = (move for move in ("e4", "d4"))
PASS = sentinel("PASS")
type Tree[Leaf] = Leaf | list[Tree[Leaf]]
type Batch = list[Tensor]


@dataclasses.dataclass
class Node:
    visits: int
    parent: Node | None = None
    prior: Tensor | None = None

    def child(self) -> Node:
        return Node(self.visits + 1, self)


def double(value: Tensor) -> Tensor:
    return 2 * value


def adder(amount):
    def add(value: Tensor) -> Tensor:
        return value + amount

    return add


def half(number):
    return fractions.Fraction(mean([number]), 2)


def root_of(text):
    return xml.dom.minidom.parseString(text).documentElement.tagName


class Modern(unittest.TestCase):
    def test_annotations_may_name_what_only_type_checkers_import(self):
        for function in double, adder(3), functools.cache(double), functools.wraps(double)(lambda value: 6):
            self.assertEqual(list(CLIENT.map(function, [3])), [6])
        with CLIENT.executor() as executor:
            self.assertEqual([executor.submit(adder(amount), 1).result() for amount in (1, 2)], [2, 3])

    def test_a_dataclass_may_name_itself(self):
        self.assertEqual(list(CLIENT.map(Node.child, [Node(1)])), [Node(2, Node(1))])

    def test_a_function_may_use_lazy_imports(self):
        self.assertEqual([str(result) for result in CLIENT.map(half, [1, 2])], ["1/2", "1"])
        self.assertEqual(list(CLIENT.map(root_of, ["<game/>"])), ["game"])

    def test_a_function_may_use_type_aliases(self):
        def count(tree: Tree[int], batch: Batch = ()) -> tuple[int, bool]:
            return len(tree), "Tree[" in str(Tree.__value__)

        self.assertEqual(list(CLIENT.map(count, [[1, [2]]])), [(2, True)])

    def test_a_sentinel_stays_itself(self):
        def answer(move):
            return move is PASS, PASS

        self.assertEqual(list(CLIENT.map(answer, [PASS, 3])), [(True, PASS), (False, PASS)])
        with CLIENT.executor() as executor:
            self.assertEqual(executor.submit(answer, PASS).result(), (True, PASS))

    def test_a_training_may_have_such_annotations(self):
        loop = ringrift.Training("modern")

        def load(path: Tensor) -> Tensor:
            return path

        self.assertIs(loop.load(load), load)


if __name__ == "__main__":
    unittest.main()
