"""The delays of a Training, the errors of its gate, the time of ratings, and the demonstration with five seeds.

`make bench-training` installs what this needs, and writes a page.
"""

from __future__ import annotations

import itertools
import math
import random
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable, Dict, Iterator, List, Tuple

import gpus
import league
import loops
import ringrift
from figures import hardware, rounded
from nodes import NODES, SLOTS, Agents, stolen_seconds

GENERATIONS = 100
GATES = 100
PLAYERS = 1_000
GAMES_OF_MEETING = 20
SEEDS = range(1, 6)
WAIT_SECONDS = 600

# What is measured, and its figure.
Row = Tuple[str, str]


def timed(call: Callable[[], object]) -> float:
    begin = time.perf_counter()
    call()
    return time.perf_counter() - begin


def spread(seconds: List[float]) -> str:
    high = sorted(seconds)[math.ceil(0.99 * len(seconds)) - 1]
    return f"median {rounded(1_000 * statistics.median(seconds))} ms, p99 {rounded(1_000 * high)} ms of {len(seconds)}"


def times(trace: Path) -> Dict[Tuple[str, int], List[Tuple[float, float]]]:
    """The beginnings and ends of the programs, by their kind and generation."""
    found: Dict[Tuple[str, int], List[Tuple[float, float]]] = {}
    for kind, generation, begin, end in map(str.split, trace.read_text().splitlines()):
        found.setdefault((kind, int(generation)), []).append((float(begin), float(end)))
    return found


def finish(agents: Agents, name: str) -> None:
    assert agents.client.run(name).wait(timeout=WAIT_SECONDS)["phase"] == "succeeded"


def delays(agents: Agents) -> Iterator[Row]:
    trace = loops.start(agents, "quick", NODES, 0, 1_024, 1, generations=GENERATIONS, lag=0)
    finish(agents, "quick")
    seen, numbers = times(trace), range(1, GENERATIONS + 1)

    def gap(before: str, after: str, number: int) -> float:
        return min(seen[after, number])[0] - max(end for _, end in seen[before, number])

    yield "the last player ends → the trainer runs", spread([gap("play", "train", it) for it in numbers])
    yield "the trainer ends → the first pair of its gate", spread([gap("train", "pair", it) for it in numbers])
    events = agents.client._agents.get("/events?kinds=model_promoted&max=1000")["events"]
    verdicts = {event["data"]["generation"]: event["time"] for event in events}
    after = [min(seen["play", it + 1])[0] - verdicts[it] for it in numbers[:-1]]
    yield "the verdict → the first shard of the new champion", spread(after)

    def command(*words: str) -> float:
        return timed(lambda: agents.type("training", *words).check_returncode())

    listed = [command("model", "quick", f"g{it}", "--shards") for it in numbers[-20:]]
    yield "`training model --shards`: the games that made a model", spread(listed)
    yield "`training rollback`", spread([command("rollback", "quick", "--reason=bench") for _ in range(10)])


def gates(agents: Agents) -> Iterator[Row]:
    for elo in (0, -30, 30):
        runs = [f"gate{elo}.{seed}" for seed in range(GATES)]
        ends = []
        # One after the other, since a node starts the runner anew when it changes to another run.
        for run in runs:
            loops.coin_gauntlet(agents, run, elo)
            ends.append(agents.client.run(run).wait(timeout=WAIT_SECONDS))
        passed = sum(end["verdict"] == "promote" for end in ends)
        games = statistics.mean(2 * end["matchups"][0]["pairs_used"] for end in ends)
        yield f"the default gate promotes a candidate of {elo:+} Elo", f"{passed} of {GATES}, in {games:.0f} games"


def ratings(agents: Agents) -> Iterator[Row]:
    chance, http = random.Random(1), agents.client._agents
    elo = [chance.gauss(0, 200) for _ in range(PLAYERS)]

    def row(first: int, second: int, games: int) -> dict:
        share = 1 / (1 + 10 ** ((elo[second] - elo[first]) / 400))
        wins = sum(chance.random() < share for _ in range(games))
        return {"players": [f"p{first}", f"p{second}"], "counts": [games - wins, 0, wins]}

    meetings = itertools.combinations(range(PLAYERS), 2)
    while rows := [row(*players, GAMES_OF_MEETING) for players in itertools.islice(meetings, 5_000)]:
        games = http.post("/elo/sync/upload", {"pool": "large", "rows": rows})["pools"][0]["games"]
    # Each agent makes its own fit.
    each = [ringrift.Client([address], token_file=agents.token)._agents for address in agents.addresses]
    whole = [round(timed(lambda: agent.get("/elo/table?pool=large")), 2) for agent in each]
    yield f"the first table of {PLAYERS:,} players with {games:,} games, at each agent", f"at most {max(whole)} s of {whole}"
    unchanged, changed = [], []
    for _ in range(50):
        unchanged.append(timed(lambda: http.get("/elo/table?pool=large&limit=1")))
        http.post("/elo/sync/upload", {"pool": "large", "rows": [row(*chance.sample(range(PLAYERS), 2), 1)]})
        changed.append(timed(lambda: http.get("/elo/table?pool=large&limit=1")))
    yield "a request for that table, with a new connection", spread(unchanged)
    yield "the same after one more result", spread(changed)


def demonstration(demo: str, programs: str) -> Iterator[Row]:
    """The program fails if a game is lost or counted twice, or if the kills change the champion."""
    elos, seconds = [], []
    for seed in SEEDS:
        begin, command = time.perf_counter(), [demo, f"--seed={seed}", f"--bin-dir={programs}"]
        ended = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        assert ended.returncode == 0, ended.stdout
        seconds.append(round(time.perf_counter() - begin))
        elos += map(int, re.findall(r"the same champion, rated ([+-]\d+)", ended.stdout))
    yield "`make demo`: no game lost or duplicated, and the same champion with kills", f"{len(elos)} of {len(SEEDS)} seeds"
    yield "its champion's rating", f"median {statistics.median(elos):+,} of {elos}"
    yield "its time, with two clusters at once", f"median {statistics.median(seconds)} s of {seconds}"


def main() -> None:
    if len(sys.argv) != 5:
        raise SystemExit("usage: training.py PAGE DEMO PROGRAMS PREVIOUS_PROGRAMS")
    rows: List[str] = []

    def add(*found: Row) -> None:
        for row in found:
            rows.append(f"| {' | '.join(row)} |")
            print(rows[-1], flush=True)

    begin, stolen = time.monotonic(), stolen_seconds()
    with tempfile.TemporaryDirectory(prefix="bench") as folder, Agents(Path(folder), slots=1) as agents:
        add(*delays(agents))
        add(*ratings(agents))
        add(*gates(agents))
    add(*demonstration(*sys.argv[2:4]))
    gate = subprocess.check_output([sys.executable, Path(loops.__file__).with_name("demo_jax.py"), "--gate-pairs=768"], text=True)
    add(("the gate of `examples/pgx`, with and without batches", gate.strip()))
    command = [Path(loops.__file__).with_name("run-torch"), sys.argv[3], Path(__file__).with_name("selfplay.py"), "--rounds=3"]
    selfplay = subprocess.check_output(command, text=True)
    print(selfplay)
    share = (stolen_seconds() - stolen) / SLOTS / (time.monotonic() - begin)
    table = "\n".join(rows)
    Path(sys.argv[1]).write_text(
        f"""# Training performance

`make bench-training` writes this page. Do not edit it.

{NODES} agents with one slot each, on one machine with {hardware()}. CPU steal time was {share:.0%}. \
In the first table, except in the demo and the example, the programs are Python stubs, and their startup CPU time is not counted as overhead. \
No file crosses a real network.

| Measurement | Result |
|---|---|
{table}

{gpus.section(*map(Path, sys.argv[3:]))}
{league.section()}
{selfplay}"""
    )


if __name__ == "__main__":
    main()
