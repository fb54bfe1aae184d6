"""Tells a client why it is pickled or unpickled. It also reaches a pickle that another object makes within ours."""

from __future__ import annotations

import contextvars
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .agents import Agents

IS_FOR_CLUSTER = contextvars.ContextVar("is_for_cluster", default=False)
"""Set while this package makes a pickle. Every `read` token may see it."""
READER: contextvars.ContextVar[Agents | None] = contextvars.ContextVar("reader", default=None)
"""Set while a client loads what a call has returned or raised."""
