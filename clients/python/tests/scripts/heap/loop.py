"""A Training without packages. Players take one to three stones in turn, and the last stone wins."""

import ctypes
import json
import os
import random

import ringrift

HEAP = 20
loop = ringrift.Training(
    "heap", games=40, games_per_shard=20, generations=2, baselines=["random"], settings={"lr": 0.1, "crash": None}
)
print('{"id": "w0", "result": {"imported": 1}}')


def game(seats):
    """The heaps after the moves. A model has the value of leaving each heap."""
    heaps = [random.randint(HEAP // 2, HEAP)]
    while heaps[-1]:
        model, options = seats[(len(heaps) - 1) % len(seats)], range(max(heaps[-1] - 3, 0), heaps[-1])
        heaps.append(max(options, key=lambda left: random.random() + (0 if model == "random" else 3 * model[left])))
    return heaps[1:]


@loop.init
def init(step):
    (step.out / "values.json").write_text(json.dumps([0.0] * HEAP))


@loop.load
def load(directory):
    print("loading", directory)
    return json.loads((directory / "values.json").read_text())


@loop.play
def play(model, step):
    games = [game([model] * loop.players) for _ in range(step.games)]
    (step.out / "games.json").write_text(json.dumps(games))
    ctypes.CDLL(None).printf(b"an unfinished line from C")
    ctypes.CDLL(None).fflush(None)
    return {"positions": sum(map(len, games))}


@loop.train
def train(model, step):
    counter = step.state / "parts"
    parts = int(counter.read_text()) if counter.exists() else 0
    games = [heaps for shard in step.window for heaps in json.loads((shard / "games.json").read_text())]
    rows = [(heap, back % loop.players == 0) for heaps in games for back, heap in enumerate(reversed(heaps))]
    step.log(before=sum(model))
    for part in step.parts(3, seconds=0):
        for heap, has_won in random.choices(rows, k=part.samples):
            step.log(gain=-((has_won - model[heap]) ** 2))
            model[heap] += step.settings["lr"] * (has_won - model[heap])
        parts += 1
        (step.out / "values.json").write_text(json.dumps(model))
        counter.write_text(str(parts))
        if part.index == step.settings["crash"] and os.environ["RINGRIFT_ATTEMPT"] == "1":
            os._exit(1)
    return {"parts": parts, "lr": step.settings["lr"], "diverged": float("nan")}


@loop.match
def match(seats, step):
    winner = (len(game(seats)) - 1) % len(seats)
    return [seat == winner for seat in range(len(seats))]
