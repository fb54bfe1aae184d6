"""Starts a temporary agent on loopback, to read what it serves."""

import os
import re
import secrets
import select
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

#: Enough for a debug build on a machine that is busy compiling.
WAIT_SECONDS_MAX = 120


@contextmanager
def launch(programs: Path, slots: int = 0, *flags: str) -> Iterator[tuple[str, str, Path]]:
    """Yields the agent's URL, token and home directory. An error in its log ends the program."""
    command = [f"{programs}/ringrift-agent", "--listen=127.0.0.1:0", "--swim-port=0", "--raft-port=0"]
    command += [f"--slots={slots}", "--disk-limit=100", "--log=error", *flags]
    token = secrets.token_hex()
    env = {"PATH": os.defpath, "RINGRIFT_CLUSTER_AUTH_TOKEN": token}
    with (
        tempfile.TemporaryDirectory() as home,
        Path(home, "log").open("w") as log,
        subprocess.Popen(command, env={**env, "HOME": home}, stdout=subprocess.PIPE, stderr=log, text=True) as agent,
    ):
        try:
            assert agent.stdout is not None
            ready, _, _ = select.select([agent.stdout], [], [], WAIT_SECONDS_MAX)
            url = re.search(r"http://127\.0\.0\.1:\d+", agent.stdout.readline()) if ready else None
            if url is None:
                raise SystemExit("ringrift-agent did not print its address")
            yield url[0], token, Path(home)
        finally:
            agent.kill()
            if errors := Path(log.name).read_text():
                raise SystemExit(errors)


def fetch(programs: Path, *paths: str) -> list[str]:
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with launch(programs) as (url, token, _):
        without_proxy.addheaders = [("Authorization", f"Bearer {token}")]
        return [without_proxy.open(url + path, timeout=WAIT_SECONDS_MAX).read().decode() for path in paths]
