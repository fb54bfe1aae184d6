"""The programs of a pipeline that is shaped like KataGo's. They only sleep, and log when they have the GPU.

usage: gpu_pipeline.py play|stream|train LOG
"""

from __future__ import annotations

import json
import math
import os
import random
import select
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

PLACES = 32
"""The games that a player holds. A tick moves all of them, however few are left."""
TICK_SECONDS = 0.01
START_SECONDS = {"play": 4, "stream": 4, "train": 2}
TRAIN_SECONDS = 3
GAP_SECONDS = 3 * TICK_SECONDS
"""A player that wakes this late was paused. It does not catch up."""


def note(*words: object) -> None:
    # Each machine has its own home.
    with open(sys.argv[2], "a") as log:
        log.write(" ".join(map(str, (Path(os.environ["HOME"]).name, *words))) + "\n")


def lengths(seed: str) -> Iterator[int]:
    dice = random.Random(seed)
    while True:
        yield max(1, min(400, round(dice.lognormvariate(math.log(100), 0.5))))


def reply(task: dict[str, Any], result: dict[str, Any]) -> None:
    Path(task["payload"]["out"]).write_text(task["payload"]["seed"])
    print(json.dumps({"id": task["id"], "result": result}), flush=True)


def train() -> None:
    for task in map(json.loads, sys.stdin):
        begin = time.time()
        time.sleep(TRAIN_SECONDS)
        note("train", begin, time.time(), task["payload"]["generation"])
        reply(task, {"loss": 1})


def play() -> None:
    for task in map(json.loads, sys.stdin):
        begin = time.time()
        games = int(task["payload"]["games"])
        places = [0] * PLACES
        for _, length in zip(range(games), lengths(task["payload"]["seed"])):
            places[places.index(min(places))] += length
        time.sleep(max(places) * TICK_SECONDS)
        note("play", begin, time.time())
        reply(task, {"games": games, "positions": sum(places)})


class Clock:
    """Lets one tick pass after the other, and logs the spans without a pause."""

    def __init__(self) -> None:
        self._begin = self._now = time.time()

    def tick(self) -> None:
        time.sleep(max(0, self._now + TICK_SECONDS - time.time()))
        if time.time() > self._now + TICK_SECONDS + GAP_SECONDS:
            self.flush()
            self._begin = self._now = time.time()
            time.sleep(TICK_SECONDS)
        self._now += TICK_SECONDS

    def flush(self) -> None:
        note("play", self._begin, self._now)
        self._begin = self._now


def stream() -> None:
    task = json.loads(sys.stdin.readline())
    games = int(task["payload"]["games"])
    name = task["payload"]["model_name"]
    new = lengths(task["payload"]["seed"])
    playing = [{"length": next(new), "moves": 0, "models": set()} for _ in range(PLACES)]
    finished = []
    clock = Clock()
    while True:
        # With a whole shard in hand, it waits for the task.
        if task is None and (len(finished) >= games or select.select([sys.stdin], [], [], 0)[0]):
            task = json.loads(sys.stdin.readline())
            name = task["payload"]["model_name"]
        if task and len(finished) >= games:
            shard, finished = finished[:games], finished[games:]
            models = sorted(set().union(*(game["models"] for game in shard)))
            clock.flush()
            reply(task, {"games": games, "positions": sum(game["moves"] for game in shard), "models": models})
            task = None
        clock.tick()
        for place, game in enumerate(playing):
            game["moves"] += 1
            game["models"].add(name)
            if game["moves"] == game["length"]:
                finished.append(game)
                playing[place] = {"length": next(new), "moves": 0, "models": set()}


if __name__ == "__main__":
    time.sleep(START_SECONDS[sys.argv[1]])
    note("start", time.time(), time.time())
    {"play": play, "stream": stream, "train": train}[sys.argv[1]]()
