"""Compares the built programs with docs/reference and tests/surface.txt.

check    fail if a page is out of date, or if the released surface is broken
write    rewrite the generated part of each page
release  add the current surface to the list
"""

import argparse
import sys
import unittest
from pathlib import Path

from . import ROOT, agent, client, commands, kubernetes, routes, sources, surface, tests
from .page import Page

PAGES = ROOT / "docs/reference"
SURFACE = ROOT / "tests/surface.txt"


def read_product(programs: Path) -> dict[str, Page]:
    openapi, events, scrape = agent.fetch(programs, "/openapi.json", "/events/schema", "/metrics")
    http = routes.page(openapi)
    http.surface |= routes.events(events)
    return {
        "cli.md": commands.page(programs, "ringrift", "ringrift-match"),
        "agent.md": commands.page(programs, "ringrift-agent", "ringrift-controller"),
        "resources.md": kubernetes.resources(),
        "helm.md": kubernetes.chart(),
        "http.md": http,
        "python.md": client.page(),
        "metrics.md": sources.metrics(scrape),
        "errors.md": sources.errors(),
        "limits.md": sources.limits(),
    }


def main() -> int:
    parser = argparse.ArgumentParser(
        "xtask/reference/run", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("programs", type=Path, help="directory of the built programs, such as target/debug")
    parser.add_argument("action", choices=["check", "write", "release"])
    args = parser.parse_args()
    if not (args.programs / "ringrift-agent").is_file():
        parser.error(f"{args.programs} has no ringrift-agent; run `make debug`")

    pages = read_product(args.programs.resolve())
    if args.action == "write":
        for name, page in pages.items():
            page.write(PAGES / name)
        return 0

    current = {key: entry for page in pages.values() for key, entry in page.surface.items()}
    faults = [f"tests/surface.txt: {fault}" for fault in surface.breaks(surface.parse(SURFACE.read_text()), current)]
    if args.action == "check":
        for name, page in pages.items():
            if diff := page.drift(PAGES / name):
                faults.append(f"{diff}\ndocs/reference/{name} is out of date; run `make fix`")
        if not unittest.TextTestRunner().run(unittest.defaultTestLoader.loadTestsFromModule(tests)).wasSuccessful():
            faults.append("the tests of xtask/reference failed")
    elif not faults:
        # Nothing is broken, so the current surface includes every earlier release.
        SURFACE.write_text(surface.render(current))
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
