"""A temporary agent on loopback."""

import json
import os
import re
import secrets
import select
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

#: Enough for a debug build on a machine that is busy compiling.
WAIT_SECONDS_MAX = 120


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
def running(slots: int) -> Iterator[Agent]:
    """Starts the agent in the directory that the first argument names. An error in its log fails the check."""
    os.environ["no_proxy"] = "127.0.0.1"
    command = [f"{sys.argv[1]}/ringrift-agent", "--listen=127.0.0.1:0", "--swim-port=0", "--raft-port=0"]
    command += [f"--slots={slots}", "--log=error"]
    token = secrets.token_hex()
    env = {"PATH": os.defpath, "RINGRIFT_CLUSTER_AUTH_TOKEN": token, "RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD": "100"}
    with (
        tempfile.TemporaryDirectory() as home,
        Path(home, "log").open("w") as log,
        subprocess.Popen(command, env={**env, "HOME": home}, stdout=subprocess.PIPE, stderr=log, text=True) as process,
    ):
        try:
            ready, _, _ = select.select([process.stdout], [], [], WAIT_SECONDS_MAX)
            url = re.search(r"http://127\.0\.0\.1:\d+", process.stdout.readline() if ready else "")
            assert url, "the agent did not print its address"
            yield Agent(url[0], token, Path(home))
        finally:
            process.kill()
            errors = Path(log.name).read_text()
            assert not errors, errors
