"""Replies as dicts whose fields are attributes too. make_types.py writes this file; do not edit it.

A TypedDict cannot have attributes, so overloads give each key its type.
"""

# mypy: disable-error-code="override, no-overload-impl"

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Dict, List, Literal, Optional, overload

from . import wire


class MatchupStatusView(Dict[str, Any]):
    def __init__(self, fields: wire.MatchupStatus) -> None:
        super().__init__(fields)
        self.contestants = fields["contestants"]
        self.decision = fields.get("decision")
        self.draws = fields["draws"]
        self.elo = fields.get("elo")
        self.elo_lower = fields.get("elo_lower")
        self.elo_upper = fields.get("elo_upper")
        self.faults = fields.get("faults", [])
        self.llr = fields.get("llr")
        self.llr_bounds = fields.get("llr_bounds")
        self.los = fields.get("los")
        self.losses = fields["losses"]
        self.pairs_done = fields["pairs_done"]
        self.pairs_expected = fields.get("pairs_expected")
        self.pairs_max = fields["pairs_max"]
        self.pairs_used = fields["pairs_used"]
        self.pentanomial = fields["pentanomial"]
        self.score = fields["score"]
        self.wins = fields["wins"]

    if TYPE_CHECKING:
        @overload
        def __getitem__(self, key: Literal["contestants"]) -> List[str]: ...
        @overload
        def __getitem__(self, key: Literal["decision"]) -> Optional[wire.Decision]: ...
        @overload
        def __getitem__(self, key: Literal["draws", "losses", "pairs_done", "pairs_max", "pairs_used", "wins"]) -> int: ...
        @overload
        def __getitem__(self, key: Literal["elo", "elo_lower", "elo_upper", "llr", "los"]) -> Optional[float]: ...
        @overload
        def __getitem__(self, key: Literal["faults"]) -> List[wire.Faults]: ...
        @overload
        def __getitem__(self, key: Literal["llr_bounds"]) -> Optional[List[float]]: ...
        @overload
        def __getitem__(self, key: Literal["pairs_expected"]) -> Optional[int]: ...
        @overload
        def __getitem__(self, key: Literal["pentanomial"]) -> List[int]: ...
        @overload
        def __getitem__(self, key: Literal["score"]) -> float: ...
        @overload
        def __getitem__(self, key: str) -> object: ...


class StandingView(Dict[str, Any]):
    def __init__(self, fields: wire.Standing) -> None:
        super().__init__(fields)
        self.draws = fields["draws"]
        self.elo = fields.get("elo")
        self.elo_lower = fields.get("elo_lower")
        self.elo_upper = fields.get("elo_upper")
        self.games = fields["games"]
        self.losses = fields["losses"]
        self.name = fields["name"]
        self.place = fields.get("place")
        self.points = fields["points"]
        self.wins = fields["wins"]

    if TYPE_CHECKING:
        @overload
        def __getitem__(self, key: Literal["draws", "games", "losses", "wins"]) -> int: ...
        @overload
        def __getitem__(self, key: Literal["elo", "elo_lower", "elo_upper"]) -> Optional[float]: ...
        @overload
        def __getitem__(self, key: Literal["name"]) -> str: ...
        @overload
        def __getitem__(self, key: Literal["place"]) -> Optional[int]: ...
        @overload
        def __getitem__(self, key: Literal["points"]) -> float: ...
        @overload
        def __getitem__(self, key: str) -> object: ...


class RunStatusView(Dict[str, Any]):
    def __init__(self, fields: wire.RunStatus) -> None:
        super().__init__(fields)
        self.budget = fields.get("budget")
        self.builds = fields.get("builds")
        self.command = fields.get("command")
        self.compared = fields.get("compared")
        self.cwd = fields.get("cwd")
        self.declined = fields.get("declined")
        self.done = fields["done"]
        self.ended_at = fields.get("ended_at")
        self.failed = fields["failed"]
        self.failures = fields.get("failures", [])
        self.images = fields.get("images", [])
        self.kind = fields["kind"]
        self.left_out = fields.get("left_out", [])
        self.log_index = fields["log_index"]
        self.matchups = [MatchupStatusView(entry) for entry in fields.get("matchups", [])]
        self.message = fields["message"]
        self.openings = fields.get("openings")
        self.output = fields.get("output", [])
        self.parallelism = fields.get("parallelism")
        self.phase = fields["phase"]
        self.pool = fields.get("pool")
        self.priority = fields.get("priority")
        self.queue = fields["queue"]
        self.queue_full = fields.get("queue_full")
        self.reason = fields.get("reason")
        self.resources = fields.get("resources")
        self.results = fields.get("results")
        self.run_id = fields["run_id"]
        self.running = fields["running"]
        self.setup = fields.get("setup")
        self.standings = [StandingView(entry) for entry in fields.get("standings", [])]
        self.submitted_at = fields["submitted_at"]
        self.submitted_by = fields.get("submitted_by")
        self.suspended = fields.get("suspended")
        self.total = fields["total"]
        self.upload = fields.get("upload")
        self.verdict = fields.get("verdict")
        self.version = fields["version"]
        self.waits = fields.get("waits", [])
        self.warnings = fields.get("warnings", [])
        self.without_image = fields.get("without_image", [])

    if TYPE_CHECKING:
        @overload
        def __getitem__(self, key: Literal["budget"]) -> Optional[wire.BudgetStatus]: ...
        @overload
        def __getitem__(self, key: Literal["builds"]) -> Optional[wire.Builds]: ...
        @overload
        def __getitem__(self, key: Literal["command", "cwd", "declined", "pool", "setup", "submitted_by", "upload"]) -> Optional[str]: ...
        @overload
        def __getitem__(self, key: Literal["compared"]) -> Optional[wire.ComparedPairs]: ...
        @overload
        def __getitem__(self, key: Literal["done", "failed", "log_index", "parallelism", "priority", "running", "total", "version"]) -> int: ...
        @overload
        def __getitem__(self, key: Literal["ended_at"]) -> Optional[float]: ...
        @overload
        def __getitem__(self, key: Literal["failures"]) -> List[wire.FailureStatus]: ...
        @overload
        def __getitem__(self, key: Literal["images", "left_out", "output", "warnings", "without_image"]) -> List[str]: ...
        @overload
        def __getitem__(self, key: Literal["kind"]) -> wire.RunKind: ...
        @overload
        def __getitem__(self, key: Literal["matchups"]) -> List[wire.MatchupStatus]: ...
        @overload
        def __getitem__(self, key: Literal["message", "queue", "run_id"]) -> str: ...
        @overload
        def __getitem__(self, key: Literal["openings"]) -> Optional[wire.OpeningsStatus]: ...
        @overload
        def __getitem__(self, key: Literal["phase"]) -> wire.Phase: ...
        @overload
        def __getitem__(self, key: Literal["queue_full", "suspended"]) -> bool: ...
        @overload
        def __getitem__(self, key: Literal["reason"]) -> Optional[wire.RunFailure]: ...
        @overload
        def __getitem__(self, key: Literal["resources"]) -> wire.Resources: ...
        @overload
        def __getitem__(self, key: Literal["results"]) -> Dict[str, str]: ...
        @overload
        def __getitem__(self, key: Literal["standings"]) -> List[wire.Standing]: ...
        @overload
        def __getitem__(self, key: Literal["submitted_at"]) -> float: ...
        @overload
        def __getitem__(self, key: Literal["verdict"]) -> Optional[wire.Verdict]: ...
        @overload
        def __getitem__(self, key: Literal["waits"]) -> List[wire.Pending]: ...
        @overload
        def __getitem__(self, key: str) -> object: ...
