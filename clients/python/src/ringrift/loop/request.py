"""Translates a definition into the body of `POST /trainings`."""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ..problem import invalid
from ..spec import present, resources_of
from .definition import GATE_MODES, RESOURCES, Training, check, player_of
from .settings import plain

BUNDLE = "{bundle}"
"""The argument that stands for the blob of this package until it is uploaded."""
UPLOAD_VARIABLE = "UPLOAD_OF_RINGRIFT"
"""Names the directory to upload, if that is not the one of the file."""
GAMES_PER_RATING_PAIR = 30
"""Ratings against three opponents then cost a fifth as many games as self-play."""
RATING_PAIRS_MIN, RATING_PAIRS_MAX = 10, 100


def request_of(loop: Training, is_bundled: bool, upload: Path | None = None) -> dict[str, Any]:
    """Its `upload` is still a path."""
    check(loop)
    if loop.file is None or not loop.file.is_file():
        raise invalid("loop", "must be defined in a .py file, which the nodes import; in a notebook, use %%writefile")
    root, file = upload or loop.file.parent / (loop.spec.get("upload") or "."), loop.file.name
    if loop.file.parent.resolve().is_relative_to(root.resolve()):
        file = str(loop.file.parent.resolve().relative_to(root.resolve()) / file)
    # Roles with the same command and resources share a process, and so its imports and models.
    argv = ["python3", *([BUNDLE] if is_bundled else ["-m", "ringrift.loop"]), "serve", file]
    is_in_environment = sys.prefix != sys.base_prefix or Path(sys.prefix, "conda-meta").is_dir()
    if is_bundled and is_in_environment and loop.spec.get("setup") in (None, "true"):
        argv += ["--python", sys.executable]
    spec = present(
        seed=loop.seed,
        seed_bits=32,
        generations=loop.generations,
        upload=None if "cwd" in loop.spec else str(loop.file.parent),
        on_disconnect="continue",
        settings=plain(loop.settings),
        league=loop.league,
        learning=present(on_divergence=loop.on_divergence, positions_min=loop.positions_min, loss=loop.loss) or None,
        archive=loop.archive or None,
        share_gpus=loop.share_gpus or None,
        on_policy=loop.on_policy or None,
        generation=present(games=loop.games, games_per_shard=loop.games_per_shard),
        initial={"program": program(loop, argv, loop.init.options)} if loop.init.function else {},
        play={**program(loop, argv, player_of(loop).options), **present(stream=True if loop.stream.function else None)},
        prepare=program(loop, argv, loop.prepare.options) if loop.prepare.function else None,
        train={**program(loop, argv, loop.train.options), "state": True},
        **(matches(loop, argv) if loop.match.function else {}),
    )
    if "model" in loop.spec.get("initial", ()):
        spec["initial"] = {}
    spec = merged(spec, loop.spec)
    if spec.get("upload") and root.is_dir():
        spec["upload"] = str(root)
    return {"training_id": loop.name, "queue": loop.queue, "spec": as_json(spec, "spec")}


def placement(loop: Training, options: Mapping[str, Any]) -> dict[str, Any]:
    return present(
        env={**loop.env, **options.get("env", {})} or None,
        labels=options.get("labels"),
        resources=resources_of(**{name: options.get(name, 0) for name in RESOURCES}),
    )


def program(loop: Training, argv: list[str], options: Mapping[str, Any]) -> dict[str, Any]:
    return present(
        argv=argv,
        persistent=True,
        max_attempts=options.get("attempts"),
        parallelism=options.get("parallelism"),
        timeout_seconds=timeout_of(options),
        processes=options.get("processes"),
        **placement(loop, options),
    )


def timeout_of(options: Mapping[str, Any]) -> int | None:
    return None if options.get("timeout") is None else math.ceil(options["timeout"])


def matches(loop: Training, argv: list[str]) -> dict[str, Any]:
    batch = loop.match.options.get("batch")
    gate = {
        "mode": GATE_MODES[loop.gate],
        # The spec needs a limit, but `match` decides how long it searches.
        "limit": {"nodes": 1},
        "play": {"runner": {"argv": argv}, "players": loop.players},
        **placement(loop, {**player_of(loop).options, **loop.match.options}),
        **present(batch_pairs=batch and int(batch) // 2, timeout_seconds=timeout_of(loop.match.options)),
    }
    pairs = min(max(loop.games // GAMES_PER_RATING_PAIR, RATING_PAIRS_MIN), RATING_PAIRS_MAX)
    return {"gate": gate, "rating": {"pairs": pairs, "baselines": [{"name": name} for name in loop.baselines]}}


def merged(base: Any, changes: Any) -> Any:
    """Merges nested dicts. A `limit` has exactly one key, so it is replaced."""
    if not (isinstance(base, Mapping) and isinstance(changes, Mapping)):
        return changes
    return {**base, **{key: new if key == "limit" else merged(base.get(key), new) for key, new in changes.items()}}


def as_json(value: Any, path: str) -> Any:
    """A copy as the cluster would return it."""
    if isinstance(value, Mapping):
        return {str(name): as_json(entry, f"{path}.{name}") for name, entry in value.items()}
    try:
        return json.loads(json.dumps(value, default=lambda array: array.tolist(), allow_nan=False))
    except (AttributeError, TypeError, ValueError):
        raise invalid(path, f"must be a finite number, string, bool, list or dict, not {value!r}") from None
