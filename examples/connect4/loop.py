import json
from pathlib import Path

import connect4

import ringrift

loop = ringrift.Training("connect4", games=1000, games_per_shard=200, generations=10, baselines=["random"])


@loop.init
def init(step: ringrift.Step) -> None:
    (step.out / "weights.json").write_text("{}")


@loop.load
def load(directory: Path) -> connect4.Weights:
    return dict(json.loads((directory / "weights.json").read_text()))


@loop.play(cpu=1)
def play(weights: connect4.Weights, step: ringrift.Step) -> dict[str, int]:
    games = [connect4.play(weights, weights, exploration=0.1).moves for _ in range(step.games)]
    (step.out / "games.txt").write_text("\n".join(games) + "\n")
    return {"positions": sum(len(moves) for moves in games)}


@loop.train(cpu=1)
def train(weights: connect4.Weights, step: ringrift.Step) -> dict[str, float]:
    games = [moves for shard in step.window for moves in (shard / "games.txt").read_text().split()]
    loss = connect4.learn(weights, games, step.samples)
    (step.out / "weights.json").write_text(json.dumps(weights))
    return {"loss": loss}


@loop.match
def match(seats: list[connect4.Weights | str], step: ringrift.Step) -> list[int]:
    first, second = (connect4.RANDOM if isinstance(seat, str) else seat for seat in seats)
    result = connect4.play(first, second).result
    return [result, -result]
