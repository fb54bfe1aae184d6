"""The extras, groups and members that the run has chosen, with the options of `uv run`."""

from __future__ import annotations

import argparse
import os
import sys
from typing import NoReturn

WITH_VALUE = ("--extra", "--no-extra", "--group", "--no-group", "--only-group", "--package")
SWITCHES = ("--all-extras", "--all-groups", "--no-default-groups", "--no-dev", "--only-dev", "--all-packages")


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        sys.exit(f"error: ringrift-env takes only {', '.join(WITH_VALUE + SWITCHES)}; {message}")


def parse(words: list[str]) -> argparse.Namespace:
    parser = Parser(add_help=False, allow_abbrev=False)
    for option in WITH_VALUE:
        parser.add_argument(option, action="append", default=[])
    for option in SWITCHES:
        parser.add_argument(option, action="store_true")
    return parser.parse_args(words)


WORDS = os.environ.get("RINGRIFT_CHOICE", "").split()
CHOSEN = parse(WORDS)


def others_than(*options: str) -> list[str]:
    """The options that were given, except these."""
    given = [f"--{name.replace('_', '-')}" for name, value in vars(CHOSEN).items() if value]
    return [option for option in given if option not in options]
