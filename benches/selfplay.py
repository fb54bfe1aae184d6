"""Games an hour of examples/openspiel as a Training, on Ray actors and with multiprocessing.

It prints a section for the page of training.py.
"""

from __future__ import annotations

import argparse
import multiprocessing
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Callable

import numpy as np
import torch
from figures import rounded
from nodes import NODES, SLOTS, Agents
from offline import evaluate_offline, keep_ray_local

HERE = Path(__file__).resolve().parent
EXAMPLE = HERE.parent / "examples/openspiel"
sys.path.insert(0, str(EXAMPLE))

import zero  # noqa: E402
from loop import loop  # noqa: E402

REUSE = 4
# Generations before the measurement. After the first, some processes may still be behind with their imports.
WARM_UP = 3
WAIT_SECONDS = 900

Weights = dict[str, np.ndarray]
Submit = Callable[[Weights, range], Iterable[np.ndarray]]
"""Queues a shard for each seed. Iterating waits for them."""


def play(weights: Weights, seed: int) -> np.ndarray:
    net = zero.Network()
    net.load_state_dict({name: torch.tensor(array) for name, array in weights.items()})
    return zero.selfplay(net, loop.games_per_shard, loop.settings["simulations"], seed)


def play_packed(arguments: tuple[Weights, int]) -> np.ndarray:
    return play(*arguments)


def by_script(submit: Submit, generations: int, games: int) -> tuple[float, int]:
    """The seconds and positions of a loop in memory. Like a Training, it plays a generation while it trains another."""
    torch.manual_seed(0)
    net, shards, window = zero.Network(), games // loop.games_per_shard, []
    adam = torch.optim.Adam(net.parameters(), loop.settings["lr"])

    def queue(generation: int) -> Iterable[np.ndarray]:
        weights = {name: tensor.numpy().copy() for name, tensor in net.state_dict().items()}
        return submit(weights, range(generation * shards, (generation + 1) * shards))

    playing, ends = queue(0), []
    for generation in range(WARM_UP + generations):
        played, playing = playing, queue(generation + 1)
        window.append(np.concatenate(list(played)))
        zero.learn(net, adam, np.concatenate(window), REUSE * len(window[-1]), len(window))
        ends.append(time.perf_counter())
    return ends[-1] - ends[WARM_UP - 1], sum(map(len, window[WARM_UP:]))


def of_multiprocessing(generations: int, games: int) -> tuple[float, int]:
    with multiprocessing.get_context("spawn").Pool(NODES) as pool:
        return by_script(lambda net, seeds: pool.imap(play_packed, [(net, seed) for seed in seeds]), generations, games)


def of_ray(generations: int, games: int) -> tuple[float, int]:
    return evaluate_offline("selfplay", f"on_ray_actors({generations}, {games})")


class Player:
    def play(self, weights: Weights, seed: int) -> np.ndarray:
        return play(weights, seed)


def on_ray_actors(generations: int, games: int) -> tuple[float, int]:
    with tempfile.TemporaryDirectory(prefix="ray") as directory:
        keep_ray_local(Path(directory))
        import ray

        def submit(weights: Any, seeds: range) -> Iterable[np.ndarray]:
            weights = ray.put(weights)
            return map(ray.get, [players[seed % NODES].play.remote(weights, seed) for seed in seeds])

        ray.init("local", num_cpus=NODES, include_dashboard=False, log_to_driver=False, _temp_dir=directory)
        try:
            players = [ray.remote(num_cpus=1)(Player).remote() for _ in range(NODES)]
            return by_script(submit, generations, games)
        finally:
            ray.shutdown()


def of_ringrift(generations: int, games: int) -> tuple[float, int]:
    # A Training that completes ends its programs, so this one goes on from before the measurement until after it.
    changes = {"games": games, "generations": 2 * WARM_UP + generations, "rating.back": [], "rating.baselines": []}
    with tempfile.TemporaryDirectory(prefix="bench") as directory, Agents(Path(directory), slots=1) as agents:
        file = Path(shutil.copytree(EXAMPLE, Path(directory, "project")), "loop.py")
        # The first optimizer of a process imports for seconds. As in the scripts, that belongs to the warm-up.
        file.write_text(file.read_text() + "torch.optim.Adam([torch.zeros(1)])\n")
        training = agents.client.train(file, settings={**changes, "learning.reuse_milli": 1_000 * REUSE})
        ends = []
        for generation in (WARM_UP, WARM_UP + generations):
            training.wait(timeout=WAIT_SECONDS, generation=generation)
            ends.append(agents.client.run(f"{training.training_id}.g{generation}.train").status()["ended_at"])
        measured = [row for row in training.metrics() if WARM_UP < row["generation"] <= WARM_UP + generations]
        return ends[1] - ends[0], sum(int(row["play/positions"]) for row in measured)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--generations", type=int, default=10)
    parser.add_argument("--shards", type=int, default=loop.games // loop.games_per_shard)
    given = parser.parse_args()
    games = given.shards * loop.games_per_shard
    systems = {"RingRift": of_ringrift, "Ray actors": of_ray, "`multiprocessing`": of_multiprocessing}
    rounds = [{name: run(given.generations, games) for name, run in systems.items()} for _ in range(given.rounds)]
    rates = {name: [round(3_600 * given.generations * games / it[name][0]) for it in rounds] for name in systems}
    print(
        "## Self-play with PyTorch\n\n"
        f"The research code of `examples/openspiel`, with {NODES} players on {SLOTS} CPUs. After {WARM_UP} generations "
        f"to warm up, {given.generations} generations of {games} games are played and trained, without rating matches. "
        "The two scripts train in a further process and keep everything in memory. RingRift trains in a player's slot, "
        "and stores each shard, checkpoint and model on two agents. "
        "Its seeds differ from theirs, and so do the lengths of its games.\n\n"
        "| Loop | Games an hour, median | Each round | Positions a second | RingRift's games, relative |\n"
        "|---|---|---|---|---|"
    )
    ours = statistics.median(rates["RingRift"])
    for name, each in rates.items():
        rate, positions = statistics.median(each), statistics.median(it[name][1] / it[name][0] for it in rounds)
        listed = "; ".join(map(rounded, each))
        print(f"| {name} | {rounded(rate)} | {listed} | {rounded(positions)} | {rounded(ours / rate)} |")


if __name__ == "__main__":
    main()
