"""AlphaZero in JAX as a Training, with batched play and matches: `ringrift training start loop.py`.

For GPUs, list `jax[cuda12]` in requirements.txt, and give the decorators `gpus=1`.
"""

import dataclasses
import pickle
from pathlib import Path
from typing import Any

import jax
import numpy as np
import zero

import ringrift

MATCH_PAIRS = 64
"""Matches have a multiple of these, since JAX compiles again for each size."""
selfplay = jax.jit(zero.selfplay, static_argnames=("games", "simulations"))
learn = jax.jit(zero.learn)
contest = jax.jit(zero.match, static_argnames="simulations")


@dataclasses.dataclass
class Settings:
    lr: float = 0.002
    simulations: int = 16
    batch: int = 256


loop = ringrift.Training(
    "four",
    games=2_048,
    games_per_shard=256,
    generations=20,
    gate="not worse",
    baselines=["random"],
    settings=Settings(),
    spec={"gate": {"stop": {"pairs_max": 8 * MATCH_PAIRS}}, "rating": {"pairs": MATCH_PAIRS}},
)


@loop.init
def init(step: ringrift.Step) -> None:
    np.savez(step.out / "net.npz", **zero.new_network(step.seed))


@loop.load
def load(directory: Path) -> Any:
    return jax.device_put(dict(np.load(directory / "net.npz")))


@loop.play
def play(params: zero.Params, step: ringrift.Step) -> dict[str, int]:
    rows, is_played = jax.device_get(selfplay(params, jax.random.key(step.seed), step.games, step.settings.simulations))
    np.savez_compressed(step.out / "rows.npz", **{name: column[is_played] for name, column in rows.items()})
    return {"positions": is_played.sum()}


@loop.train
def train(params: zero.Params, step: ringrift.Step) -> None:
    saved = step.state / "adam.pickle"
    adam = pickle.loads(saved.read_bytes()) if saved.exists() else zero.ADAM.init(params)
    shards = [dict(np.load(shard / "rows.npz")) for shard in step.window]
    rows = {name: np.concatenate([shard[name] for shard in shards]) for name in shards[0]}
    # Newer games come from stronger players.
    weights = np.concatenate([np.full(it.positions, 0.9 ** (step.generation - it.generation)) for it in step.window])
    for part in step.parts():
        shape = max(1, part.samples // step.settings.batch), step.settings.batch
        for drawn in np.random.default_rng(part.seed).choice(len(weights), shape, p=weights / weights.sum()):
            params, adam, losses = learn(params, adam, {name: rows[name][drawn] for name in rows}, step.settings.lr)
            step.log(losses)
        np.savez(step.out / "net.npz", **params)
        saved.write_bytes(pickle.dumps(adam))


def games_of(seats: list[Any], seeds: list[int], settings: Settings) -> list[dict[str, Any]]:
    players = [None if seat == "random" else seat for seat in seats]
    returns, moves = jax.device_get(contest(players, np.array(seeds, np.uint32), settings.simulations))
    return [{"returns": [won, -won], "moves": line[line >= 0].tolist()} for won, line in zip(returns, moves)]


@loop.match(batch=2 * MATCH_PAIRS)
def match(games: list[list[Any]], step: ringrift.Step) -> list[dict[str, Any]]:
    # With two players, the two seatings alternate.
    halves = [games_of(games[at], step.seeds[at::2], step.settings) for at in (0, 1)]
    return [game for pair in zip(*halves) for game in pair]
