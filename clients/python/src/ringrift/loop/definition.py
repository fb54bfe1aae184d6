"""The functions and options that a file declares."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Callable, TypeVar, overload

from ..deferred import signature_of
from ..problem import invalid
from .settings import is_record

Function = TypeVar("Function", bound=Callable[..., Any])

PARAMETERS = {
    "init": ("step",),
    "load": ("directory",),
    "play": ("model", "step"),
    "stream": ("step",),
    "prepare": ("step",),
    "train": ("model", "step"),
    "match": ("seats", "step"),
}
RESOURCES = ("cpu", "gpus", "memory_mib", "gpu_memory_mib", "disk_free_mib", "stay_seconds")
MATCH_OPTIONS = (*RESOURCES, "env", "labels", "timeout", "batch")
JOB_OPTIONS = (*RESOURCES, "env", "labels", "attempts", "timeout", "parallelism")
OPTIONS = {
    **dict.fromkeys(PARAMETERS, JOB_OPTIONS),
    "load": ("keep",),
    "train": (*JOB_OPTIONS, "processes"),
    "match": MATCH_OPTIONS,
}
GATE_MODES = {None: "none", "none": "none", "not worse": "not_worse", "not_worse": "not_worse", "better": "better"}
PLAYERS = range(2, 9)
BATCH_GAMES = range(2, 1025, 2)
ON_DIVERGENCE = (None, "pause", "rollback", "continue")


class Role:
    """A decorator, with or without options. The function stays as it is."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.function: Callable[..., Any] | None = None
        self.options: dict[str, Any] = {}

    @overload
    def __call__(self, function: Function, /) -> Function: ...

    @overload
    def __call__(self, /, **options: Any) -> Callable[[Function], Function]: ...

    def __call__(self, function: Any = None, /, **options: Any) -> Any:
        if "cpus" in options and "cpu" in OPTIONS[self.name]:
            options["cpu"] = options.pop("cpus")
        if unknown := sorted(options.keys() - set(OPTIONS[self.name])):
            raise invalid(self.name, f"has no option {unknown[0]!r}; it has {', '.join(OPTIONS[self.name])}")
        if "keep" in options:
            check_count("keep", options["keep"])
        if options.get("processes") is not None:
            check_count("processes", options["processes"])
        if options.get("batch") is not None and options["batch"] not in BATCH_GAMES:
            raise invalid("batch", f"must be an even number of games up to {BATCH_GAMES[-1]}, not {options['batch']!r}")

        def register(function: Function) -> Function:
            self._check(function)
            self.function, self.options = function, options
            return function

        return register if function is None else register(function)

    def _check(self, function: Callable[..., Any]) -> None:
        parameters = PARAMETERS[self.name]
        if self.function is not None:
            raise invalid(self.name, "is defined twice; a Training has one function for each role")
        if self.name == "stream":
            if not inspect.isgeneratorfunction(function):
                raise invalid(self.name, "must be a generator, which plays for ever and has a `yield` for each shard")
        elif inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function):
            advice = "; a player that yields its shards needs @loop.stream" if self.name == "play" else ""
            raise invalid(self.name, f"must be a plain function, without `async` or `yield`{advice}")
        try:
            signature_of(function).bind(*parameters)
        except TypeError:
            raise invalid(self.name, f"must be a function of ({', '.join(parameters)})") from None


class Training:
    """A self-play loop, whose attributes `init`, `load`, `play`, `train` and `match` decorate its functions.

    `stream` decorates a generator that takes the place of `play`, and keeps its games in flight from shard to shard.
    `prepare` decorates a function that turns the window into the input of `train`.
    `train(processes=4, gpus=4)` calls its function in a process for each GPU, as the ranks of `torch.distributed`.

    - `games`: the games of a generation; `games_per_shard`: those of one call of `play`, by default a hundredth.
    - `players`: the seats of a game, 2 to 8.
    - `baselines`: names of fixed opponents. `match` gets such a name in place of a model.
    - `settings`: a dict or a dataclass of JSON values. The functions get it as `step.settings`, with any updates.
    - `gate`: `"not worse"` or `"better"` tests each model against the champion. By default each one is promoted.
    - `league`: shares of the opponents in `play`, such as `{"champion": 30, "earlier": 70, "prioritized": True}`.
    - `loss`: the name under which `train` reports its loss, such as `"train/loss"`. The default is `"loss"`.
    - `on_divergence`: after a loss that is not finite, `"pause"` (the default), `"rollback"` or `"continue"`.
    - `generations`: the last generation, by default 10,000.
    - `archive`: keeps every shard, model and state in the cluster's object store. By default old ones are deleted.
    - `positions_min`: nothing trains before so many positions have been played or imported.
    - `share_gpus`: the processes of `play`, `train` and `match` fit onto one GPU together, and all stay loaded.
    - `on_policy`: each model learns only from the games that it has played itself, as PPO needs.
    - `env`: environment variables of all functions.
    - `spec`: any other fields of a Training's spec, such as `{"rating": {"pairs": 50}}`.
    """

    def __init__(
        self,
        name: str,
        *,
        games: int = 1_000,
        games_per_shard: int | None = None,
        players: int = 2,
        baselines: Sequence[str] = (),
        settings: Any = None,
        gate: str | None = None,
        league: Mapping[str, Any] | None = None,
        loss: str | None = None,
        on_divergence: str | None = None,
        generations: int | None = None,
        archive: bool = False,
        positions_min: int | None = None,
        share_gpus: bool = False,
        on_policy: bool = False,
        seed: int = 0,
        queue: str = "default",
        env: Mapping[str, str] | None = None,
        spec: Mapping[str, Any] | None = None,
    ) -> None:
        self.name = name
        self.games = games
        self.games_per_shard = games_per_shard
        self.players = players
        self.baselines = baselines
        try:
            self.settings: Any = settings if is_record(settings) else dict(settings or {})
        except (TypeError, ValueError):
            raise invalid("settings", f"must be a dict or an instance of a dataclass, not {settings!r:.200}") from None
        self.gate = gate
        self.league = league
        self.loss = loss
        self.on_divergence = on_divergence
        self.generations = generations
        self.archive = archive
        self.positions_min = positions_min
        self.share_gpus = share_gpus
        self.on_policy = on_policy
        self.seed = seed
        self.queue = queue
        self.env = dict(env or {})
        self.spec = dict(spec or {})
        self.init = Role("init")
        self.load = Role("load")
        self.play = Role("play")
        self.stream = Role("stream")
        self.prepare = Role("prepare")
        self.train = Role("train")
        self.match = Role("match")
        file = sys._getframe(1).f_globals.get("__file__")
        self.file = Path(file).absolute() if file else None

    def __repr__(self) -> str:
        return f"Training({self.name!r})"


def check(loop: Training) -> None:
    """Refuses a definition that could not run. The agents check the rest of its spec."""
    check_count("games", loop.games)
    if loop.games_per_shard is not None:
        check_count("games_per_shard", loop.games_per_shard)
    if not isinstance(loop.gate, (str, type(None))) or loop.gate not in GATE_MODES:
        raise invalid("gate", f'must be None, "not worse" or "better", not {loop.gate!r}')
    if isinstance(loop.baselines, str) or not all(isinstance(name, str) for name in loop.baselines):
        raise invalid("baselines", f'must be a list of names, such as ["mcts"], not {loop.baselines!r}')
    if loop.on_divergence not in ON_DIVERGENCE:
        raise invalid("on_divergence", f'must be "pause", "rollback" or "continue", not {loop.on_divergence!r}')
    if not isinstance(loop.loss, (str, type(None))):
        raise invalid("loss", f'must be the name of a number, such as "train/loss", not {loop.loss!r}')
    if not isinstance(loop.league, (Mapping, type(None))):
        raise invalid("league", f'must be a dict, such as {{"champion": 50, "earlier": 50}}, not {loop.league!r}')
    if loop.play.function and loop.stream.function:
        raise invalid("stream", "takes the place of play; decorate only one function with either")
    if loop.stream.function and loop.league is not None:
        raise invalid("league", "needs play: each shard would have one opponent, but streamed games span shards")
    if loop.stream.function and loop.on_policy:
        raise invalid("on_policy", "needs play: streamed games span several models")
    function_of(player_of(loop))
    function_of(loop.train)
    if loop.baselines or GATE_MODES[loop.gate] != "none" or (loop.league or {}).get("prioritized"):
        function_of(loop.match)
    if loop.match.function and loop.players not in PLAYERS:
        raise invalid("players", f"must be {PLAYERS[0]} to {PLAYERS[-1]}, not {loop.players!r}")


def loss_of(loop: Training) -> str:
    return str(loop.spec.get("learning", {}).get("loss") or loop.loss or "loss")


def player_of(loop: Training) -> Role:
    return loop.stream if loop.stream.function else loop.play


def function_of(role: Role) -> Callable[..., Any]:
    if role.function is None:
        parameters = ", ".join(PARAMETERS[role.name])
        raise invalid(role.name, f"is missing; decorate a function of ({parameters}) with @loop.{role.name}")
    return role.function


def check_count(name: str, count: Any) -> None:
    if not hasattr(count, "__index__") or count < 1:
        raise invalid(name, f"must be a positive integer, not {count!r}")
