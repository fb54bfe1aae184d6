"""Three agents of the installed package on this machine, for tests with real programs."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import TracebackType
from typing import Callable, Dict, List, Optional, Type

import ringrift
from ports import free_port

NODES = 3
SLOTS = os.cpu_count() or 1
START_SECONDS = 30


def wait_for(what: str, seconds: float, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(ringrift.RingRiftError):
            if condition():
                return
        time.sleep(0.1)
    raise SystemExit(f"not within {seconds} s: {what}")


def children(process: int) -> List[int]:
    """The processes that any thread of this process has started."""
    found: List[int] = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in Path(f"/proc/{process}/task").iterdir():
            found += map(int, (thread / "children").read_text().split())
    return found


def processor_seconds(agents: List[int]) -> float:
    """What the agents and their leashes have used, without the programs that they ran."""
    used = 0
    for agent in agents:
        for process in [agent, *children(agent)]:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                fields = Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split()
                used += int(fields[11]) + int(fields[12])
    return used / os.sysconf("SC_CLK_TCK")


def stolen_seconds() -> float:
    """The time for which the host of this virtual machine gave its processors to others."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


class Agents:
    """The agents, each with a folder of its own. They end with the `with` block."""

    def __init__(
        self, folder: Path, settings: Optional[Dict[str, str]] = None, slots: int = SLOTS, count: int = NODES
    ) -> None:
        self.folder = folder
        self.token = folder / "0/ringrift/token"
        self.slots = slots
        self.program = Path(os.environ.get("RINGRIFT_PROGRAMS") or Path(sys.executable).parent, "ringrift-agent").absolute()
        self.settings = settings or {}
        self.addresses = [f"127.0.0.1:{free_port()}" for _ in range(count)]
        # A restarted agent needs the same ports.
        self.ports = [(free_port(), free_port()) for _ in range(count)]
        self.running: List[subprocess.Popen[bytes]] = []

    def __enter__(self) -> Agents:
        try:
            self.start()
        except BaseException:
            for number, agent in enumerate(self.running):
                if agent.poll() is not None:
                    print(f"n{number} has exited:", (self.folder / f"{number}/log").read_text(), file=sys.stderr)
            self.__exit__(None, None, None)
            raise
        return self

    def start(self) -> None:
        for number in range(len(self.addresses)):
            (self.folder / str(number)).mkdir(parents=True)
            self.running.append(self.spawn(number))
            wait_for("the first agent writes the secret", START_SECONDS, self.token.exists)
        self.client = ringrift.Client(self.addresses, token_file=self.token)
        wait_for("all agents vote", START_SECONDS, lambda: self.client.status()["voters_alive"] >= NODES)
        wait_for("all agents join", START_SECONDS, lambda: len(self.client.alive_peers()) == len(self.addresses))

    def __exit__(
        self, _kind: Optional[Type[BaseException]], _error: Optional[BaseException], _trace: Optional[TracebackType]
    ) -> None:
        for agent in self.running:
            agent.terminate()
        for agent in self.running:
            agent.wait()

    def spawn(self, number: int) -> subprocess.Popen[bytes]:
        home = self.folder / str(number)
        swim, raft = self.ports[number]
        flags = ["--node-id", f"n{number}", "--listen", self.addresses[number], "--slots", str(self.slots)]
        flags += ["--swim-port", str(swim), "--raft-port", str(raft), "--disk-limit", "100", "--label", f"name=n{number}"]
        if number > 0:
            flags += ["--join", self.addresses[0], "--token-file", str(self.token)]
        environment = {**os.environ, **self.settings, "HOME": str(home), "XDG_STATE_HOME": str(home)}
        with (home / "log").open("ab") as log:
            return subprocess.Popen([self.program, *flags], env=environment, stdout=log, stderr=log)

    def type(self, *command: str) -> subprocess.CompletedProcess[bytes]:
        """Runs `ringrift` against these agents."""
        flags = ["--agent", ",".join(self.addresses), "--token-file", str(self.token)]
        program = self.program.with_name("ringrift")
        return subprocess.run([program, *flags, *command], check=False, capture_output=True)

    def ask_to_lead(self, number: int) -> None:
        """An agent that has just started may refuse."""
        self.type("cluster", "transfer", f"n{number}")

    def kill_and_restart(self, number: int, pause: float, how: signal.Signals = signal.SIGKILL) -> None:
        self.running[number].send_signal(how)
        self.running[number].wait()
        time.sleep(pause)
        self.running[number] = self.spawn(number)
