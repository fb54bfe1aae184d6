"""Large clusters on one machine. `make bench-fleet` runs this, and it writes a page."""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

import fleet_agents
import fleet_workers
from figures import hardware

Measure = Callable[[Path, int], dict[str, str]]

PAGE = f"""# Large clusters

`make bench-fleet` writes this page. Do not edit it.

Three voters with default settings and all workers share one machine with {hardware()} and one disk. Each \
figure is from one run. [Scale](../design/scale.md) derives the limits of a cluster from them.
"""


def table(columns: dict[str, dict[str, str]]) -> str:
    titles = next(iter(columns.values()))
    rows = [["", *columns], ["---", *["---:"] * len(columns)]]
    rows += [[title, *(column[title] for column in columns.values())] for title in titles]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def of_sizes(measure: Measure, sizes: list[int], kind: str = "workers") -> dict[str, tuple[Measure, int]]:
    return {f"{size:,} {kind}": (measure, size) for size in sizes}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("page", type=Path)
    parser.add_argument("driver", type=Path, help="the program `fleet` of benches/drivers")
    parser.add_argument("--workers", type=int, nargs="*", default=[20, 200, 1000, 2000], help="simulated workers")
    parser.add_argument("--reserving", type=int, nargs="*", default=[1000], help="such workers with spare slots")
    parser.add_argument("--burst", type=int, nargs="*", default=[100], help="real agents, idle and then filled")
    parser.add_argument("--agents", type=int, nargs="*", default=[400], help="real agents under overload")
    parser.add_argument("--peers", type=int, nargs="*", default=[100], help="real workers beside HyperQueue")
    args = parser.parse_args()
    page = PAGE
    simulated = partial(fleet_workers.measure, driver=args.driver)
    reserving = of_sizes(partial(simulated, reserves=True), args.reserving, "reserving")
    slow = of_sizes(partial(fleet_agents.overload, niceness=fleet_agents.SLOW_NICENESS), args.agents, "slow workers")
    for text, measurements in [
        (fleet_workers.METHOD, of_sizes(simulated, args.workers) | reserving),
        (fleet_agents.BURST_METHOD, of_sizes(fleet_agents.burst, args.burst)),
        (fleet_agents.OVERLOAD_METHOD, of_sizes(fleet_agents.overload, args.agents) | slow),
        (fleet_agents.PEER_METHOD, of_sizes(fleet_agents.beside_hyperqueue, args.peers)),
    ]:
        columns = {}
        for title, (measure, size) in measurements.items():
            with tempfile.TemporaryDirectory() as home:
                columns[title] = measure(Path(home), size)
            print(table(columns), flush=True)
        if columns:
            page += f"\n{text}\n{table(columns)}"
    args.page.write_text(page)


if __name__ == "__main__":
    main()
