"""Notes for the people behind a cluster."""

from __future__ import annotations

from typing import List, Mapping, Optional

from .client import Client
from .wire import Receivers


def send_webhook_notification(
    event_type: str,
    title: str,
    message: str = "",
    severity: str = "info",
    details: Optional[Mapping[str, object]] = None,
    *,
    client: Optional[Client] = None,
) -> List[str]:
    """Has the cluster send a note to Slack, Discord and its other receivers. Returns their names.

    The cluster keeps the note, and tries for a day. `severity` is `info`, `warning`, `error` or `critical`.
    """
    note = {"event_type": event_type, "title": title, "message": message, "severity": severity, "details": dict(details or {})}
    reply: Receivers = (client or Client())._agents.post_once("/notify", note)
    return [receiver["name"] for receiver in reply["receivers"]]
