"""The time and the size of large pages, and the cost of 200 open ones. `make bench-pages` runs this, and it writes a page."""

from __future__ import annotations

import http.client
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import List, Sequence, Tuple

import loops
from figures import hardware, rounded
from nodes import NODES, Agents, processor_seconds, wait_for

PAIRS = 10_000
TASKS = 1_000_000
OPEN = 200
# The pause of `crates/web/assets/live.js`, the rounds of one measurement, and the turns of all of them.
PAUSE_SECONDS = 2
ROUNDS = 6
TURNS = 5
PATHS = ["/dashboard", "/ui/runs", "/ui/runs/pairs", "/ui/runs/tasks", "/ui/nodes", "/work_queue", "/ui/events", "/ui/work/tasks/0"]


class Reader:
    """A browser with one connection."""

    def __init__(self, agents: Agents, node: int, path: str) -> None:
        self.connection, self.path = http.client.HTTPConnection(agents.addresses[node]), path
        secret = agents.token.read_text().split()[0]
        self.connection.request("POST", "/ui/login", f"secret={secret}", {"content-type": "application/x-www-form-urlencoded"})
        reply = self.connection.getresponse()
        reply.read()
        self.cookie = reply.headers["set-cookie"].split(";")[0]

    def load(self, **headers: str) -> Tuple[float, int]:
        begin = time.perf_counter()
        self.connection.request("GET", self.path, headers={"cookie": self.cookie, **headers})
        reply = self.connection.getresponse()
        size = len(reply.read())
        assert reply.status == 200, (self.path, reply.status)
        return time.perf_counter() - begin, size


def load_of_leader(agents: Agents, nodes: List[int]) -> float:
    """In percent of a core, while pages are open at these nodes."""
    readers = [Reader(agents, nodes[at // len(PATHS) % len(nodes)], PATHS[at % len(PATHS)]) for at in range(OPEN if nodes else 0)]
    begin, before = time.monotonic(), processor_seconds([agents.running[0].pid])
    for turn in range(ROUNDS * OPEN):
        time.sleep(max(0.0, begin + turn * PAUSE_SECONDS / OPEN - time.monotonic()))
        if readers:
            readers[turn % OPEN].load(**{"hx-request": "true"})
    assert agents.client.status()["leader_id"] == "n0"
    assert time.monotonic() - begin < 1.05 * ROUNDS * PAUSE_SECONDS, "the pages came too slowly for so many readers"
    return 100 * (processor_seconds([agents.running[0].pid]) - before) / (time.monotonic() - begin)


def spread(loads: Sequence[float]) -> str:
    # Adding zero drops the sign of -0.0.
    return f"median {round(statistics.median(loads), 1) + 0:.1f} % of a core; {min(loads):.1f} to {max(loads):.1f} in {TURNS} rounds"


def main() -> None:
    if len(sys.argv) != 2:
        raise SystemExit("usage: pages.py PAGE")
    rows = []
    with tempfile.TemporaryDirectory(prefix="bench") as folder, Agents(Path(folder)) as agents:
        loops.coin_gauntlet(agents, "pairs", 0, elo1_milli=1_000, pairs_max=5 * PAIRS)
        agents.client.submit(loops.stand_in("losses"), run_id="tasks", count=TASKS, persistent=True)
        for name, most in [("pairs", PAIRS), ("tasks", TASKS * 95 // 100)]:
            wait_for(f"{name} has come far", 1_200, lambda: agents.client.run(name).status()["done"] >= most)
            agents.client.run(name).update(suspended=True)
        for name, title in [("pairs", "a gauntlet with {done:,} pairs"), ("tasks", "a Job of {total:,} tasks, {done:,} of them done")]:
            reader = Reader(agents, 1, f"/ui/runs/{name}")
            seconds, sizes = zip(*(reader.load() for _ in range(50)))
            figure = f"median {rounded(1_000 * statistics.median(seconds))} ms, at most {rounded(1_000 * max(seconds))} ms; {max(sizes) / 1_000:.1f} KB"
            rows.append((f"the page of {title.format(**agents.client.run(name).status())}", figure))
        idle, followers, leader = zip(*([load_of_leader(agents, nodes) for nodes in ([], [1, 2], [0])] for _ in range(TURNS)))
        rows.append(("the leader without open pages", spread(idle)))
        for where, loads in [("followers", followers), ("the leader", leader)]:
            more = spread([load - base for load, base in zip(loads, idle)])
            rows.append((f"the leader's extra load with {OPEN} pages open at {where}", more))
    table = "\n".join(f"| {' | '.join(row)} |" for row in rows)
    print(table)
    Path(sys.argv[1]).write_text(
        f"""# Web UI performance

`make bench-pages` writes this page. Do not edit it.

{NODES} agents on one machine with {hardware()}. Both runs are suspended \
during the measurement. The browsers show {len(PATHS)} different pages, each refreshed every {PAUSE_SECONDS} s.

| Measurement | Result |
|---|---|
{table}
"""
    )


if __name__ == "__main__":
    main()
