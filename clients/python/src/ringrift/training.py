"""Two rules of Trainings, for scripts that drive a loop of their own. The agents compute them."""

from __future__ import annotations

from typing import Optional, Tuple
from urllib.parse import urlencode

from .client import Client
from .spec import present
from .wire import PriorityReply, TriggerReply


def should_trigger_training(
    games_available: int,
    hours_since_last_training: float,
    *,
    games_min: Optional[int] = None,
    hours_min: Optional[float] = None,
    hours_max: Optional[float] = None,
    client: Optional[Client] = None,
) -> Tuple[bool, str]:
    """Returns whether a training is due, and the figures that decide it.

    It is due after `games_min` new games (5,000) and `hours_min` (1), or after a quarter of them and `hours_max` (12).
    On agents with `--legacy-api`, a call without `games_min` and `hours_max` needs 1,000 games and `hours_min`.
    """
    query = present(
        games_available=games_available,
        hours_since_last_training=hours_since_last_training,
        games_min=games_min,
        hours_min=hours_min,
        hours_max=hours_max,
    )
    reply: TriggerReply = (client or Client())._agents.get(f"/training/trigger?{urlencode(query)}")
    return reply["should_train"], reply["reason"]


def calculate_training_priority(
    gpu_type: Optional[str],
    memory_gb: float,
    current_load: float,
    has_training_data: bool,
    *,
    client: Optional[Client] = None,
) -> float:
    """Returns the priority of a node for a training: the highest one trains. `current_load` is in percent."""
    query = {
        "gpu_type": gpu_type or "",
        "memory_gb": memory_gb,
        "current_load": current_load,
        "has_training_data": "true" if has_training_data else "false",
    }
    reply: PriorityReply = (client or Client())._agents.get(f"/training/priority?{urlencode(query)}")
    return reply["priority"]
