"""Holds the client's arguments to the fields of the HTTP API, but for a list of omissions."""

from __future__ import annotations

import inspect
import runpy
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from ringrift import Client, engine

GENERATOR = runpy.run_path(
    str(Path(__file__).resolve().parent.parent / "make_types.py")
)
SCHEMAS = GENERATOR["schemas"](GENERATOR["DOCUMENT"].read_text(encoding="utf-8"))

OMITTED_FOR_GAMES = [
    "play.opening_plies",
    "play.players",
    "play.plies_max",
    "play.reply_timeout_seconds",
    "play.runner",
    "play.window",
    "resources.disk_free_mib",
    "resources.gpu_memory_mib",
    "resources.stay_seconds",
]
OMITTED = {
    "job.task_deadline_seconds",
    "gauntlet.stop.model",
    *(
        f"{kind}.{field}"
        for kind in ("gauntlet", "tournament")
        for field in OMITTED_FOR_GAMES
    ),
    "optimization",
    "training",
}

PLAYERS = [
    engine("a", "own", nodes=1),
    engine("b", "own", depth=1),
    engine("c", "own", movetime_ms=1),
    engine("d", "own", clock=(1, 1), clock_moves=1, options=[("Hash", 1)]),
]
# Any other argument is given as 1.
ARGUMENTS: dict[str, Any] = {
    "against": {"a": (0, 1)},
    "baselines": PLAYERS,
    "command": "true",
    "contestants": PLAYERS,
    "cwd": None,
    "each": [{"a": 1}],
    "elo": None,
    "env": {"A": "b"},
    "output": "plots",
    "retry_on": "exit",
    "rules": {
        "variant": "chess960",
        "draw": {"move_number": 1, "move_count": 1, "score": 1},
        "resign": {"move_count": 1, "score": 1, "two_sided": True},
        "scale_nps": 1,
        "log_dialogue": True,
        "keep_engines": 1,
        "pgn_nodes": True,
    },
    "scratch": False,
    "upload": "blake3:" + "0" * 64,
}


def properties(schema: dict[str, Any]) -> dict[str, Any]:
    """The fields of an object, of all its variants, or of the items of a list."""
    if "$ref" in schema:
        return properties(SCHEMAS[schema["$ref"].rpartition("/")[2]])
    if "items" in schema:
        return properties(schema["items"])
    fields = dict(schema.get("properties", {}))
    for variant in schema.get("oneOf", []):
        fields.update(properties(variant))
    return fields


def differences(schema: dict[str, Any], *sent: Any) -> set[str]:
    """The paths that only the schema has, or only the sent values."""
    fields = properties(schema)
    if not fields:
        return set()
    objects = [
        one for value in sent for one in (value if isinstance(value, list) else [value])
    ]
    names = {name for one in objects for name in one}
    found: set[str] = names ^ set(fields)
    for name in names & set(fields):
        inner = differences(
            fields[name], *(one[name] for one in objects if name in one)
        )
        found.update(f"{name}.{path}" for path in inner)
    return found


class Fields(unittest.TestCase):
    def test_all_arguments_together_set_every_field_but_the_listed_ones(self) -> None:
        client = Client("127.0.0.1:1", token="secret")
        with mock.patch.object(Client, "_submit") as submit:
            for method in (
                getattr(client, name) for name in ("submit", "gauntlet", "tournament")
            ):
                for candidate in PLAYERS:
                    given = {**ARGUMENTS, "candidate": candidate}
                    method(
                        **{
                            name: given.get(name, 1)
                            for name in inspect.signature(method).parameters
                        }
                    )
            client.gauntlet(PLAYERS[0], PLAYERS, cwd="/")
            client.tournament(PLAYERS, cwd="/")
            with mock.patch("ringrift.blobs.Uploads"):
                client.submit("true", each=[{"a": "x" * 300_000}], cwd="/")
        specs = [call.args[2] for call in submit.call_args_list]
        self.assertEqual(differences(SCHEMAS["RunSpec"], *specs), OMITTED)
