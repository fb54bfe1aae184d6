"""Games of Stockfish that take a second or more, through three agents, beside the game runner alone.

`make bench-games` installs what this needs, and writes a page. All setups must play the same games. They play as many pairs
at a time as there are processors: with more, one slot would hide the waiting of another.

With `FASTCHESS=PATH`, that program plays the same openings too. No package has it, so you must build it.
"""

from __future__ import annotations

import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, Dict, Iterator, List, Set, Tuple

from figures import hardware, rounded
from nodes import NODES, SLOTS, Agents, stolen_seconds

TURNS = 5
SEED = 1
STOCKFISH = "/usr/games/stockfish"
PLAYERS = {"strong": 8_000, "weak": 4_000}
AT_ONCE = min(SLOTS, NODES)
PAIRS = 12 * AT_ONCE
ALONE = "the game runner alone"
FASTCHESS = os.environ.get("FASTCHESS")

# The seconds that the games took, and their PGN.
Played = Tuple[float, str]


def feed_runner(indices: Iterator[int]) -> List[str]:
    """Gives pairs to one runner after the other, and returns the games."""
    contestants = [{"name": name, "argv": [STOCKFISH], "limit": {"nodes": nodes}} for name, nodes in PLAYERS.items()]
    command = [str(Path(os.environ.get("RINGRIFT_PROGRAMS") or Path(sys.executable).parent, "ringrift-match")), "pairs"]
    games: List[str] = []
    index = next(indices, None)
    while index is not None:
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as runner:
            assert runner.stdin and runner.stdout
            replies = open(runner.stdout.fileno(), closefd=False)
            while index is not None:
                pair = {"contestants": contestants, "seed": SEED, "index": index}
                try:
                    runner.stdin.write(json.dumps({"id": "w1", "payload": pair}).encode() + b"\n")
                except BrokenPipeError:
                    break
                # A runner ends after 20 pairs. The next one gets this pair.
                if not (line := replies.readline()):
                    break
                [report] = json.loads(line)["result"].values()
                assert all(game["score"] and "at_fault" not in game for game in report["games"]), report
                games += [game["pgn"] for game in report["games"]]
                index = next(indices, None)
        assert runner.returncode == 0
    return games


def alone(pairs: int) -> Played:
    begin, indices = time.perf_counter(), iter(range(pairs))
    with ThreadPoolExecutor(AT_ONCE) as threads:
        games = [game for of_runner in threads.map(feed_runner, [indices] * AT_ONCE) for game in of_runner]
    return time.perf_counter() - begin, "\n".join(games)


def tournament(pairs: int) -> Played:
    players = [f"--contestant={name}={STOCKFISH}@nodes={nodes}" for name, nodes in PLAYERS.items()]
    with tempfile.TemporaryDirectory(prefix="bench") as folder, Agents(Path(folder), slots=1) as agents:
        # The first agent leads. If it plays no pair, all claims and results cross the network.
        for number in range(NODES - AT_ONCE):
            agents.type("drain", f"n{number}").check_returncode()
        begin = time.perf_counter()
        command = ["tournament", "run", "--run-id=bench", f"--pairs={pairs}", f"--seed={SEED}", *players]
        agents.type(*command).check_returncode()
        return time.perf_counter() - begin, agents.type("games", "bench").stdout.decode()


def fastchess(program: str, pairs: int, games: str) -> Played:
    """Plays the openings of these games. Like the game runner, it ends a game after 400 plies."""
    engines = [word for name, nodes in PLAYERS.items() for word in ("-engine", f"cmd={STOCKFISH}", f"name={name}", f"nodes={nodes}")]
    flags = f"-rounds {pairs} -repeat -concurrency {AT_ONCE} -maxmoves 196 -autosaveinterval 0"
    files = "-openings file=book.pgn format=pgn order=sequential -pgnout file=games.pgn min=true"
    with tempfile.TemporaryDirectory(prefix="bench") as folder:
        # Versions of fastchess count `plies=` differently, so the book ends with the opening.
        openings = (game.split("\n\n", 1)[1].rsplit("{book}", 1)[0].replace("{book}", "") for game in games.split("[Event ")[1::2])
        Path(folder, "book.pgn").write_text("".join(f'[Event "?"]\n\n{opening}*\n\n' for opening in openings))
        begin = time.perf_counter()
        subprocess.run([program, *engines, *flags.split(), *files.split()], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        return time.perf_counter() - begin, Path(folder, "games.pgn").read_text()


def moves(pgn: str) -> Set[str]:
    """The moves of each game, without tags, comments and numbers."""
    games = (game.split("\n\n", 1)[1] for game in pgn.split("[Event ")[1:])
    return {" ".join(re.sub(r"\{.*?\}|\d+\.+", "", game, flags=re.S).split()) for game in games}


def page(rates: Dict[str, List[float]], stolen: float) -> str:
    def row(title: str) -> str:
        turns = [own / other for own, other in zip(rates[title], rates[ALONE])]
        figures = " | ".join(rounded(pick(rates[title])) for pick in (statistics.median, min, max))
        return f"| {title} | {figures} | {rounded(statistics.median(turns))} ({rounded(min(turns))} to {rounded(max(turns))}) |"

    said = subprocess.run([STOCKFISH], input="quit\n", capture_output=True, text=True, check=True).stdout
    rows = "\n".join(map(row, rates))
    return f"""# Game throughput

`make bench-games` writes this page. Do not edit it.

{said.split(" by ")[0]} with {PLAYERS["strong"]:,} nodes a move against {PLAYERS["weak"]:,}: {PAIRS} pairs, {AT_ONCE} at a time, \
in {TURNS} rounds on one machine with {hardware()}. CPU steal time was {stolen:.0%}. All setups played the \
same games. The tournaments ran on {NODES} agents. They are timed from the start of the command to its end, including the engine check.

A game took {rounded(AT_ONCE / statistics.median(rates[ALONE]))} s.

|  | games/s: median | min | max | relative to the runner alone (range) |
|---|---|---|---|---|
{rows}
"""


def main() -> None:
    if len(sys.argv) != 2:
        raise SystemExit("usage: games.py PAGE")
    ways: List[Tuple[str, int, Callable[[int], Played]]] = [
        (ALONE, PAIRS, alone),
        ("a tournament", PAIRS, tournament),
    ]
    rates: Dict[str, List[float]] = {}
    first = ""
    if FASTCHESS:
        version = subprocess.run([FASTCHESS, "-version"], capture_output=True, text=True, check=True).stdout.strip()
        ways.append((version, PAIRS, lambda pairs: fastchess(FASTCHESS, pairs, first)))
    begin, stolen_before = time.monotonic(), stolen_seconds()
    for turn in range(TURNS):
        for title, pairs, play in reversed(ways) if turn % 2 else ways:
            seconds, pgn = play(pairs)
            first = first or pgn
            assert moves(pgn) == moves(first) and len(moves(pgn)) == 2 * pairs, f"{title} played other games"
            rates.setdefault(title, []).append(2 * pairs / seconds)
        print(f"turn {turn + 1} of {TURNS} done", flush=True)
    text = page(rates, (stolen_seconds() - stolen_before) / SLOTS / (time.monotonic() - begin))
    Path(sys.argv[1]).write_text(text)
    print(text)


if __name__ == "__main__":
    main()
