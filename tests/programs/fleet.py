"""Large clusters on one machine. `make bench-fleet` runs this, and it writes a page."""

from __future__ import annotations

import argparse
import os
import tempfile
from pathlib import Path

import fleet_agents
import fleet_workers

PAGE = """# Large clusters

`make bench-fleet` writes this page. Do not edit it.

Three voters with default settings and all workers share one machine with {cpus} CPUs and one disk. Each figure is \
from one run.
"""


def table(columns: dict[str, dict[str, str]]) -> str:
    titles = next(iter(columns.values()))
    rows = [["", *columns], ["---", *["---:"] * len(columns)]]
    rows += [[title, *(column[title] for column in columns.values())] for title in titles]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("page", type=Path)
    parser.add_argument("driver", type=Path, help="the example `fleet` of ringrift-agent")
    parser.add_argument("--workers", type=int, nargs="*", default=[20, 200, 2000], help="simulated workers")
    parser.add_argument("--agents", type=int, nargs="*", default=[400], help="real agents under overload")
    parser.add_argument("--peers", type=int, nargs="*", default=[100], help="real workers beside HyperQueue")
    args = parser.parse_args()
    page = PAGE.format(cpus=os.cpu_count())
    for text, sizes, measure in [
        (fleet_workers.METHOD, args.workers, lambda home, size: fleet_workers.measure(home, size, args.driver)),
        (fleet_agents.OVERLOAD_METHOD, args.agents, fleet_agents.overload),
        (fleet_agents.PEER_METHOD, args.peers, fleet_agents.beside_hyperqueue),
    ]:
        columns = {}
        for size in sizes:
            with tempfile.TemporaryDirectory() as home:
                columns[f"{size:,} workers"] = measure(Path(home), size)
            print(table(columns), flush=True)
        if columns:
            page += f"\n{text}\n{table(columns)}"
    args.page.write_text(page)


if __name__ == "__main__":
    main()
