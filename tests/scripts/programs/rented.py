"""A head, and machines with one simulated GPU each that can vanish. All are agents on this machine."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

from nodes import START_SECONDS, wait_for
from ports import free_port

import ringrift

GPU_MACHINE = ("--client", "--gpus", "1", "--cpus", "2")
HIDE = 'mount -t tmpfs none "$0" && exec "$@"'


class RentedCluster:
    """Its agents end with the `with` block. Only the head votes."""

    def __init__(self, directory: Path, programs: Path, slots: int = 1, head: Sequence[str] = ()) -> None:
        self.directory = directory
        self.programs = programs.absolute()
        self.machines: dict[str, subprocess.Popen[bytes]] = {}
        self._slots = slots
        self._head_flags = head
        self._address = f"127.0.0.1:{free_port()}"
        self._token = directory / "head/ringrift/token"
        self._rented = 0

    def __enter__(self) -> RentedCluster:
        flags = ["--listen", self._address, "--slots", "0", "--voters", "1", *self._head_flags]
        self._head = self._spawn("head", flags)
        try:
            wait_for("the head writes the secret", START_SECONDS, self._token.exists)
            self.client = ringrift.Client([self._address], token_file=self._token)
            wait_for("the head leads", START_SECONDS, lambda: self.client.status()["voters_alive"] == 1)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_error: object) -> None:
        for name in list(self.machines):
            self.kill(name)
        self._head.terminate()
        self._head.wait()

    def rent(self, hidden: Path | None = None) -> str:
        """Starts a new machine, and returns its name. It sees an empty directory in the place of `hidden`."""
        self._rented += 1
        name = f"gpu{self._rented}"
        flags = ["--listen", f"127.0.0.1:{free_port()}", "--join", self._address, "--token-file", str(self._token)]
        prefix = ["unshare", "--mount", "sh", "-c", HIDE, str(hidden)] if hidden else []
        self.machines[name] = self._spawn(name, [*flags, *GPU_MACHINE, "--slots", str(self._slots)], prefix)
        return name

    def wait_for_machines(self) -> None:
        wait_for("all machines join", START_SECONDS, lambda: set(self.machines) <= set(self.client.alive_peers()))

    def kill(self, name: str) -> None:
        """The machine vanishes without a notice."""
        agent = self.machines.pop(name)
        agent.kill()
        agent.wait()

    def type(self, *words: object) -> str:
        """Runs `ringrift`, and returns its output."""
        command = [self.programs / "ringrift", "--agent", self._address, "--token-file", self._token, *map(str, words)]
        return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True).stdout

    def _spawn(self, name: str, flags: Sequence[str], prefix: Sequence[str] = ()) -> subprocess.Popen[bytes]:
        home = self.directory / name
        home.mkdir(parents=True)
        ports = ["--swim-port", str(free_port()), "--raft-port", str(free_port())]
        command = [*prefix, self.programs / "ringrift-agent", "--node-id", name, "--disk-limit", "100", *ports, *flags]
        env = {**os.environ, "HOME": str(home), "XDG_STATE_HOME": str(home)}
        with (home / "log").open("ab") as log:
            return subprocess.Popen(command, cwd="/", env=env, stdout=log, stderr=log)
