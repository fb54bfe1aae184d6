"""A Training whose player streams, and whose games are prepared. A game is a number of moves that counts down."""

import json
import random

import ringrift

loop = ringrift.Training("stream", games=12, games_per_shard=4, generations=3, settings={"note": "first"})


@loop.init
def init(step):
    (step.out / "number").write_text("0")


@loop.load
def load(directory):
    print("loading", directory)
    return int((directory / "number").read_text())


def new_game():
    return {"left": random.randint(1, 40), "numbers": [], "models": []}


@loop.stream
def play(step):
    games = [new_game() for _ in range(8)]
    finished = []
    while True:
        number, name = step.champion()
        for game in games:
            game["left"] -= 1
            game["numbers"].append(number)
            game["models"].append(name)
        finished += [game for game in games if not game["left"]]
        games = [game if game["left"] else new_game() for game in games]
        if len(finished) >= step.games:
            shard = {"games": [game["numbers"] for game in finished], "note": step.settings["note"]}
            (step.out / "games.json").write_text(json.dumps(shard))
            models = [name for game in finished for name in game["models"]]
            yield {"games": len(finished), "positions": len(models), "models": models}
            finished = []


@loop.prepare
def prepare(step):
    rows = []
    for shard in step.window:
        numbers = [number for game in json.loads((shard / "games.json").read_text())["games"] for number in game]
        assert shard.players == [f"g{number}" for number in sorted(set(numbers))], (shard.players, numbers)
        rows += numbers
    (step.out / "rows.json").write_text(json.dumps(rows))


@loop.train
def train(number, step):
    (step.out / "number").write_text(str(step.generation))
    return {"rows": len(json.loads((step.prepared / "rows.json").read_text())), "total": step.total_positions}
