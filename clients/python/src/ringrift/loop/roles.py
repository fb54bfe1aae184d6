"""Calls a Training's functions for the payloads of its tasks."""

from __future__ import annotations

import json
import math
import os
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Callable

from ..problem import invalid
from . import metrics, saved
from .definition import Role, Training, function_of, loss_of
from .ranks import Ranks
from .request import as_json
from .settings import plain, typed_like
from .step import SEEDS, Step, seed_libraries
from .streaming import Payload, Stream
from .window import read_window

MODELS_KEPT = 8
"""With the default ratings, at most seven other models are used between two uses of one."""
TWO_SEATS = [[0, 1], [1, 0]]


class Roles:
    """The functions of a Training, with the models that were used last."""

    def __init__(self, loop: Training) -> None:
        self._loop = loop
        self._models: dict[str, Any] = {}
        self._stream: Stream | None = None

    def run(self, payload: Payload) -> dict[str, Any]:
        """The result of a task. Its inputs show the role, also where the contract does not name it."""
        if "contestants" in payload:
            return self._match(payload)
        if "samples" in payload:
            return self._train(payload) if "model" in payload else self._prepare(payload)
        if "model_name" in payload:
            return self._hand_in(payload)
        if "model" in payload and self._loop.stream.function:
            raise invalid("stream", "cannot play single shards; set play.stream to true, or use @loop.play")
        if "model" in payload:
            return self._play(payload)
        return produce(self._loop.init, Step("init", **self._fields(payload)))

    def play_ahead(self, peek: Callable[[], Payload | None]) -> None:
        """Lets a streaming player go on after its reply."""
        if self._stream:
            self._stream.play_ahead(peek)

    def close(self) -> None:
        """Lets a streaming player end its engine. On a node, the agent ends all processes."""
        if self._stream:
            self._stream.close()

    def model(self, path: str) -> Any:
        """A model's path contains its digest, so it serves as the key."""
        if path in self._models:
            model = self._models.pop(path)
        else:
            if len(self._models) >= self._loop.load.options.get("keep", MODELS_KEPT):
                del self._models[next(iter(self._models))]
            model = self._load(Path(path))
        self._models[path] = model
        return model

    def _load(self, directory: Path) -> Any:
        model = self._loop.load.function(directory) if self._loop.load.function else directory
        if model is None:
            raise invalid("load", "must return the model, but returned None")
        return model

    def _settings(self, payload: Payload) -> Any:
        given = payload.get("settings") or os.environ.get("RINGRIFT_SETTINGS") or "{}"
        return typed_like(self._loop.settings, {**as_json(plain(self._loop.settings), "settings"), **json.loads(given)})

    def _fields(self, payload: Payload, *factors: str) -> dict[str, Any]:
        return {
            "seed": int(payload["seed"]) % SEEDS,
            "generation": int(payload["generation"]),
            "out": Path(payload["out"]),
            "settings": self._settings(payload),
            **{name: float(payload.get(name, 1)) for name in factors},
        }

    def _play(self, payload: Payload) -> dict[str, Any]:
        fields = self._fields(payload, "exploration_factor", "search_factor")
        model, word = self.model(payload["model"]), payload.get("opponent")
        fields["opponent"] = self._side(word, is_in_training=True) if word else model
        fields["opponent_name"] = payload.get("opponent_name")
        step = Step("play", games=int(payload["games"]), shard=int(payload["shard"]), **fields)
        return {"games": step.games, **produce(self._loop.play, step, model)}

    def _hand_in(self, payload: Payload) -> dict[str, Any]:
        stream = self._stream or Stream(function_of(self._loop.stream), self._load, self._stream_fields, payload)
        # A generator that has raised an error cannot go on.
        self._stream = None
        result = stream.hand_in(payload)
        self._stream = stream
        return result

    def _stream_fields(self, payload: Payload) -> dict[str, Any]:
        return {**self._fields(payload, "exploration_factor", "search_factor"), "games": int(payload["games"])}

    def _prepare(self, payload: Payload) -> dict[str, Any]:
        return produce(self._loop.prepare, Step("prepare", **self._fields(payload), **games_of(payload)))

    def _train(self, payload: Payload) -> dict[str, Any]:
        fields, resumed = self._fields(payload, "rate_factor"), saved.latest()
        ranks = Ranks(fields["out"].with_name("ringrift-ranks"))
        ranks.begin()
        with tempfile.TemporaryDirectory(prefix="ringrift-") as scratch:
            model, state = Path(payload["model"]), Path(payload.get("state_out") or Path(scratch, "state"))
            step = Step("train", resumed, state=state, **fields, **games_of(payload))
            step._ranks, step.rank, step.processes = ranks, ranks.own, ranks.count
            step._loss = loss_of(self._loop)
            step._curves = Path(payload["curves"]) if "curves" in payload and ranks.own == 0 else None
            state.mkdir(parents=True, exist_ok=True)
            if resumed:
                # A model may keep reading its files, while `out` and the checkpoint are overwritten.
                model = Path(scratch, "model")
                saved.copy(resumed.model, model)
            if ranks.own == 0:
                restore(step, resumed, payload.get("state"))
            ranks.meet()
            # The trainer changes its model, so it must not get the one that the players share.
            return produce(self._loop.train, step, self._load(model))

    def _match(self, payload: Payload) -> dict[str, Any]:
        pairs, players = payload.get("batch") or [payload], self._loop.players
        sides = [seats for pair in pairs for seats in pair.get("seats") or TWO_SEATS]
        seeds = [pair["opening"] % SEEDS for pair in pairs for _ in TWO_SEATS]
        if len(sides[0]) != players:
            raise invalid("players", f"is {players} in the file, but {len(sides[0])} here; use --players {players}")
        models = [self._side(one["argv"][0], is_in_training="role" in payload) for one in payload["contestants"]]
        seats, contestants = ([[two[at] for at in game] for game in sides] for two in (models, payload["contestants"]))
        if self._loop.match.options.get("batch"):
            games = self._games(payload, seats, seeds[0], contestants, seeds=seeds, models=models, sides=sides)
        else:
            games = [self._games(payload, *game)[0] for game in zip(seats, seeds, contestants)]
        reports = [{"games": games[at : at + 2]} for at in range(0, len(games), 2)]
        return {"pairs": reports} if "batch" in payload else reports[0]

    def _games(self, payload: Payload, seats: Any, seed: int, contestants: Any, **batch: Any) -> list[dict[str, Any]]:
        """One call of `match`."""
        step = Step("match", seed=seed, settings=self._settings(payload), contestants=contestants, **batch)
        seed_libraries(seed)
        returned = function_of(self._loop.match)(seats, step)
        # Each element of an array on a GPU would be fetched alone.
        returned = returned.tolist() if batch and hasattr(returned, "tolist") else returned
        if batch and not (isinstance(returned, (list, tuple)) and len(returned) == len(step.seeds)):
            raise invalid("match", f"must return a result for each of {len(step.seeds)} games, not {returned!r:.200}")
        games = [game_of(one, self._loop.players) for one in (returned if batch else [returned])]
        if step._collect():
            step._inbox.close()
            games[0]["metrics"] = metrics.result_of("match", step._log, None)
        return games

    def _side(self, word: str, is_in_training: bool) -> Any:
        """A model, or the name of a baseline. An update may add a baseline that the file does not list."""
        if word in self._loop.baselines or (is_in_training and not os.path.isabs(word)):
            return word
        if not os.path.exists(word):
            baselines = list(self._loop.baselines)
            raise invalid("contestant", f"must be a model's path or one of the baselines {baselines}, not {word!r}")
        return self.model(word)


def restore(step: Step, resumed: saved.Saved | None, parents_state: str | None) -> None:
    """Fills the directories that a training step begins with."""
    if resumed:
        print(f"resuming generation {step.generation} after part {resumed.parts}", file=sys.stderr)
        saved.copy(resumed.model, step.out)
        saved.copy(resumed.state, step.state)
        saved.copy_curves(resumed.curves, step._curves)
    elif parents_state is not None:
        saved.copy(Path(parents_state), step.state)


def games_of(payload: Payload) -> dict[str, Any]:
    """The fields of a step that learns from games, or prepares them."""
    if "prepared" in payload:
        games: dict[str, Any] = {"prepared": Path(payload["prepared"])}
    else:
        games = {"window": read_window(payload["window"], payload.get("window_info"))}
    # Older agents do not send the total.
    in_window = sum(getattr(shard, "positions", 0) for shard in games.get("window", ()))
    total = int(payload.get("total_positions", in_window))
    return {**games, "samples": int(payload["samples"]), "total_positions": total}


def produce(role: Role, step: Step, *model: Any) -> dict[str, float]:
    step.out.mkdir(parents=True, exist_ok=True)
    seed_libraries(step.seed, step._ranks.own)
    returned = function_of(role)(*model, step)
    step._ranks.end()
    if step._ranks.own > 0:
        return {}
    if role.name in ("prepare", "train") and isinstance(returned, Mapping) and returned.get("not_yet") is True:
        return {"not_yet": True}
    if not saved.files_in(step.out):
        beside = ", ".join(path.name for path in step.out.parent.glob(f"{step.out.name}.*"))
        found = f", but {beside} beside it" if beside else ""
        raise invalid(role.name, f'saved no file in the directory step.out{found}; write to step.out / "NAME"')
    return metrics.result_of(role.name, step._collect(), returned, step._loss)


def game_of(returned: Any, players: int) -> dict[str, Any]:
    """One game of a pair's report, from the returns alone or from a dict with `returns` and `moves`."""
    game = dict(returned) if isinstance(returned, Mapping) else {"returns": returned}
    try:
        returns = [float(number) for number in game.pop("returns")]
    except (KeyError, TypeError, ValueError):
        returns = []
    if len(returns) != players or not all(map(math.isfinite, returns)):
        raise invalid("match", f"must return a finite number for each of {players} seats, not {returned!r:.200}")
    if "moves" in game:
        game["moves"] = [str(move) for move in game["moves"]]
    return {**as_json(game, "match"), "returns": returns}
