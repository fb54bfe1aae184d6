"""A temporary agent on loopback."""

import json
import os
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from reference.agent import WAIT_SECONDS_MAX, launch


@dataclass
class Agent:
    url: str
    token: str
    home: Path

    def call(self, route: str, body: object = None) -> tuple[int, Any]:
        """The status and the JSON of the reply."""
        method, path = route.split()
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, headers, method=method)
        try:
            with urllib.request.urlopen(request, timeout=WAIT_SECONDS_MAX) as reply:
                return reply.status, json.load(reply)
        except urllib.error.HTTPError as refusal:
            return refusal.code, json.load(refusal)

    def ok(self, route: str, body: object = None) -> dict[str, Any]:
        status, reply = self.call(route, body)
        assert status == 200, f"{route}: {reply}"
        return reply


@contextmanager
def running(slots: int, *flags: str) -> Iterator[Agent]:
    """Starts the agent in the directory that the first argument names. An error in its log fails the check."""
    os.environ["no_proxy"] = "127.0.0.1"
    with launch(Path(sys.argv[1]), slots, *flags) as agent:
        yield Agent(*agent)
