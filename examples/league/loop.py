"""Rock, paper, scissors, in which plain self-play runs in a circle: each model learns to beat only the one before it.

`ringrift training start loop.py` has a league, and `league=null` turns it off.
"""

import json
import math
import random
from pathlib import Path

import ringrift

Policy = list[float]

MOVES = range(3)
THROWS = 200
"""The length of a match's game."""

loop = ringrift.Training(
    "cycle",
    games=4_000,
    games_per_shard=400,
    generations=24,
    league={"champion": 10, "earlier": 90, "size": 16, "prioritized": True},
    settings={"lr": 1.5},
    spec={"lag": 0, "window": {"positions_min": 1, "positions_max": 1}, "rating": {"pairs": 20, "back": [1]}},
)


def payoff(own: int, other: int) -> int:
    return (own - other + 1) % 3 - 1


def save(weights: list[float], step: ringrift.Step) -> None:
    (step.out / "policy.json").write_text(json.dumps([weight / sum(weights) for weight in weights]))


@loop.init
def init(step: ringrift.Step) -> None:
    save([random.expovariate(1) for _ in MOVES], step)


@loop.load
def load(directory: Path) -> Policy:
    return list(json.loads((directory / "policy.json").read_text()))


@loop.play
def play(_policy: Policy, step: ringrift.Step) -> dict[str, int]:
    (step.out / "seen.json").write_text(json.dumps(random.choices(MOVES, step.opponent, k=step.games)))
    return {"positions": step.games}


@loop.train
def train(policy: Policy, step: ringrift.Step) -> None:
    seen = [move for shard in step.window for move in json.loads((shard / "seen.json").read_text())]
    gains = [sum(payoff(own, other) for other in seen) / len(seen) for own in MOVES]
    save([share * math.exp(step.settings["lr"] * gain) for share, gain in zip(policy, gains)], step)


@loop.match(batch=40)
def match(games: list[list[Policy]], step: ringrift.Step) -> list[list[int]]:
    def game(seats: list[Policy], chance: random.Random) -> list[int]:
        lead = sum(map(payoff, *(chance.choices(MOVES, policy, k=THROWS) for policy in seats)))
        return [lead, -lead]

    return [game(seats, random.Random(seed)) for seats, seed in zip(games, step.seeds)]
