"""Notes for the people behind a cluster."""

from __future__ import annotations

import os
import warnings
from typing import List, Mapping, Optional

from .client import Client
from .wire import Receivers

_VARIABLES = {"slack": "RINGRIFT_SLACK_WEBHOOK_URL", "discord": "RINGRIFT_DISCORD_WEBHOOK_URL", "webhook": "RINGRIFT_WEBHOOK_URL"}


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
    Warns if a webhook variable is set in this process, but the cluster has no such receiver.
    """
    note = {"event_type": event_type, "title": title, "message": message, "severity": severity, "details": dict(details or {})}
    reply: Receivers = (client or Client())._agents.post_once("/notify", note)
    kinds = {receiver["kind"] for receiver in reply["receivers"]}
    for kind, variable in _VARIABLES.items():
        if os.environ.get(variable) and kind not in kinds:
            text = f"the note was not sent to {variable}: the agents send notifications, so set it on the voters"
            warnings.warn(text, RuntimeWarning, stacklevel=2)
    return [receiver["name"] for receiver in reply["receivers"]]
