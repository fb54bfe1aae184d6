"""Trains examples/katago on machines that share no directory, and kills those of a player and of the trainer.

Without a checkout of KataGo, the engine is real and the three scripts are the stand-ins in katago/.
usage: katago.py PROGRAMS [CHECKOUT]
"""

from __future__ import annotations

import json
import re
import shutil
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import numpy as np
from nodes import wait_for
from rented import RentedCluster

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/katago"
STAND_INS = Path(__file__).resolve().with_suffix("")
GENERATIONS = 5
STEP_SECONDS_MAX = 900
SHORT = (
    "generation.games=8",
    "generation.games_per_shard=4",
    "settings.selfplay.maxVisits=4",
    "settings.selfplay.cheapSearchVisits=2",
    "settings.selfplay.maxRowsPerTrainFile=60",
    "settings.selfplay.numGameThreads=4",
    "settings.match.maxVisits=2",
    "settings.batch=8",
    "gate.batch_pairs=2",
    "gate.stop.pairs_max=2",
    "gate.stop.pairs_min=2",
    "rating.back=[]",
)
"""The stand-ins export a net that is far larger than the example's."""
BEGAN = time.monotonic()


def say(text: str) -> None:
    print(f"[{time.monotonic() - BEGAN:4.0f} s] {text}", flush=True)


def checked_status(cluster: RentedCluster) -> dict[str, Any]:
    """A Training repeats a failed step without end, so the test stops at the first one."""
    status = cluster.client.training("katago").status()
    for run in status["runs"]:
        if run["failed"]:
            task = cluster.client.run(run["run_id"]).first_task("failed")
            raise SystemExit(f"a task of {run['run_id']} has failed: {task}")
    return status


def replace_machine_of(cluster: RentedCluster, run: str, states: set[str], hidden: Path) -> None:
    """Kills the machine of a task of this run as soon as that has one of these states, and rents a new one."""
    found = []

    def has_task() -> bool:
        checked_status(cluster)
        tasks = cluster.client._agents.get(f"/runs/{run}/tasks")["tasks"]
        found.extend(task["node_id"] for task in tasks if task["status"] in states)
        return bool(found)

    wait_for(f"a task of {run} runs", STEP_SECONDS_MAX, has_task)
    cluster.kill(found[0])
    say(f"killed {found[0]} during {run}, and rented {cluster.rent(hidden)}")


def hashes_of_rows(shard: Path) -> list[str]:
    """As KataGo prints them: two halves of 64 bits, each stored in three columns."""
    hashes = []
    for file in shard.glob("*.npz"):
        for row in np.load(file)["globalTargetsNC"][:, 41:47].astype(int).tolist():
            low, high = (first + (second << 22) + (third << 44) for first, second, third in (row[:3], row[3:]))
            hashes.append(f"{high:016X}{low:016X}")
    return hashes


def check_lineage(cluster: RentedCluster, export: Path) -> None:
    """Compares the players and the counts of each shard with the files that KataGo wrote."""
    cluster.type("training", "export", "katago", export)
    lines = [json.loads(line) for index in export.glob("g*/index.jsonl") for line in index.read_text().splitlines()]
    shards = {line["digest"]: line for line in lines if line["kind"] == "shard"}
    paths = {digest: next(export.glob(f"g*/shards/*-{digest[7:23]}")) for digest in shards}
    nets: dict[str, set[str]] = {}
    for path in paths.values():
        for sgf in (path / "games.sgfs").read_text().splitlines():
            game = re.findall(r"gameHash=(\w+)", sgf)[0]
            assert game not in nets, f"{game} was handed in twice"
            names = re.findall(r"PB\[(\w+)", sgf) + re.findall(r"newNeuralNetTurn\d+=(\w+)", sgf)
            nets[game] = {"g0" if name == "random" else name for name in names}
    listed = {}
    for model in range(1, GENERATIONS + 1):
        window = cluster.type("training", "model", "katago", f"g{model}", "--shards").splitlines()
        listed.update({digest: players for digest, _generation, _index, players in map(str.split, window)})
    assert listed.keys() == shards.keys(), (listed, shards)
    for digest, players in listed.items():
        rows = hashes_of_rows(paths[digest])
        played = set().union(*(nets[game] for game in rows))
        assert set(players.split(",")) == set(shards[digest]["players"]) == played, (digest, players, played)
        assert shards[digest]["positions"] == len(rows), shards[digest]
    assert sum(shard["games"] for shard in shards.values()) == len(nets)
    trained = set().union(*nets.values()) - {"g0"}
    assert trained, "no trained net has played"
    print(*window[-3:], sep="\n")
    mixed = sum("," in players for players in listed.values())
    say(f"{len(shards)} shards with {len(nets)} games name the nets of KataGo's files, {mixed} of them several")


def train(cluster: RentedCluster, own: Path, changes: tuple[str, ...]) -> dict[str, Any]:
    checkout = cluster.type("data", "put", "--snapshot", own / "checkout").split()[0]
    flags = ["--env", f"KATAGO_CHECKOUT=ringrift-data:{checkout}", f"--generations={GENERATIONS}"]
    # With a lag, the random first model would play most generations before a net exists.
    print(cluster.type("training", "start", own / "example/loop.py", "lag=0", *changes, *flags))
    # A player whose shard was ready replies at once, and plays on.
    replace_machine_of(cluster, "katago.g2.play", {"running", "done"}, own)
    replace_machine_of(cluster, "katago.g3.train", {"running"}, own)
    wait_for("the end", GENERATIONS * STEP_SECONDS_MAX, lambda: checked_status(cluster)["phase"] == "complete")
    print(cluster.type("training", "show", "katago"))
    return checked_status(cluster)


def main() -> None:
    programs, *checkout = map(Path, sys.argv[1:])
    with tempfile.TemporaryDirectory(prefix="katago") as name:
        directory = Path(name)
        own = directory / "laptop"
        shutil.copytree(EXAMPLE, own / "example")
        shutil.copytree(checkout[0] if checkout else STAND_INS, own / "checkout", symlinks=True)
        with RentedCluster(directory, programs, slots=2, head=["--store", str(directory / "store")]) as cluster:
            for _ in range(2):
                cluster.rent(hidden=own)
            status = train(cluster, own, () if checkout else SHORT)
            assert status["champion"] > 0, status
            assert all(generation["gate"]["pairs"] for generation in status["generations"][1:]), status
            check_lineage(cluster, directory / "export")


if __name__ == "__main__":
    main()
