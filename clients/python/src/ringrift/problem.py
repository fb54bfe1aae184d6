"""The one error of this package."""

from __future__ import annotations

from typing import Optional


class RingRiftError(Exception):
    """A request was refused or got no reply, or a run did not do its work.

    `code` is a word for programs. Most codes come from the agents, such as `RUN_UNKNOWN` or
    `INVALID_VALUE`. This package adds:

    - `UNREACHABLE`: no agent replied.
    - `UNANSWERED`: the request may or may not have taken effect.
    - `FOREIGN_REPLY`: the reply is not from RingRift.
    - `UNREADABLE_TOKEN`: the cluster's secret cannot be read.
    - `UNSUPPORTED`: this Python lacks TLS 1.3.
    - `OUTPUT_CUT`: a task printed more than its log keeps.
    - `TRANSFER_FAILED`: a file or directory could not be stored or fetched.
    - `RUN_ACTIVE`: the run did not end in the given time.
    - `TASKS_FAILED`, `RUN_FAILED`, `RUN_CANCELLED`: how a run ended that was to return results.
    """

    def __init__(self, code: str, text: str, field: Optional[str] = None) -> None:
        super().__init__(code, text, field)
        self.code = code
        """A stable word for programs."""
        self.text = text
        """A sentence for people: the failure, the value at fault, and what to do."""
        self.field = field
        """The field of the request at fault, such as `priority`; `None` if there is none."""
        self.original: Optional[BaseException] = None
        """The exception that a mapped function raised."""

    def __str__(self) -> str:
        return f"{self.text} ({self.code})"


def invalid(field: str, text: str) -> RingRiftError:
    """The error for an argument that breaks a rule."""
    return RingRiftError("INVALID_VALUE", f"{field} {text}", field)
