"""Runs the Python file of a Training. `ringrift training try` and `start` call this program."""

from __future__ import annotations

import argparse
import io
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

from ..protocol import take_streams
from . import source
from .local import Reported
from .serving import report, serve
from .trial import Trial


def assignment(text: str) -> tuple[str, Any]:
    name, value = text.split("=", 1)
    try:
        return name, json.loads(value)
    except ValueError:
        return name, value


def absolute(text: str) -> Path:
    return Path(text).absolute()


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m ringrift.loop", description=__doc__)
    commands = "call each function once; print the spec; or run tasks, also as a gauntlet's game runner"
    parser.add_argument("command", choices=("try", "spec", "serve"), help=commands)
    parser.add_argument("file", type=absolute)
    parser.add_argument("changes", nargs="*", default=[], type=assignment, metavar="NAME=VALUE", help="try: settings")
    parser.add_argument("--model", type=absolute, help="try: the first model")
    parser.add_argument("--games", type=absolute, action="append", default=[], help="try: a further shard")
    parser.add_argument("--bundle", type=absolute, help="spec: write this package there, for nodes without it")
    return parser.parse_intermixed_args()


def print_spec(file: Path, bundle: Path | None) -> None:
    from ..bundle import build_for_training

    _, output = take_streams()
    with output:
        output.write(f"{json.dumps(source.read_request(file, bundle is not None), indent=2)}\n".encode())
    if bundle:
        bundle.write_bytes(build_for_training())


def main() -> None:
    given = arguments()
    if isinstance(sys.stdout, io.TextIOWrapper):
        # The log of a long step should show its progress.
        sys.stdout.reconfigure(line_buffering=True)
    try:
        if given.command == "serve":
            return serve(given.file)
        if given.command == "spec":
            return print_spec(given.file, given.bundle)
        with tempfile.TemporaryDirectory(prefix="ringrift-") as directory:
            Trial(given.file, dict(given.changes), Path(directory)).run(given.model, given.games)
    except Reported:
        sys.exit(1)
    except (Exception, SystemExit) as error:
        report(error)
        sys.exit(1)


if __name__ == "__main__":
    main()
