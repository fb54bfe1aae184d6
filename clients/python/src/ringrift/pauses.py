"""Operations that take pauses, such as waiting for a run.

Such an operation is a generator: it yields the seconds to pause, and returns its result. A thread sleeps in the
pauses, and a coroutine lets others run, so both share one logic.
"""

from __future__ import annotations

import contextlib
import time
from typing import Generator, Generic, TypeVar, Union

Result = TypeVar("Result")
Pausing = Generator[float, None, Result]
INTERRUPTS = (KeyboardInterrupt, GeneratorExit)
"""An operation gets the second one if it is interrupted in a pause."""


class Ended(Generic[Result]):
    """The end of an operation."""

    def __init__(self, result: Result) -> None:
        self.result = result


def step(operation: Pausing[Result]) -> Union[float, Ended[Result]]:
    """Runs an operation to its next pause, whose seconds it returns, or to its end."""
    try:
        return next(operation)
    except StopIteration as end:
        return Ended(end.value)


def finish(operation: Pausing[Result]) -> Result:
    """Runs an operation to its end, and sleeps in its pauses."""
    with contextlib.closing(operation):
        while True:
            reached = step(operation)
            if isinstance(reached, Ended):
                return reached.result
            time.sleep(reached)
