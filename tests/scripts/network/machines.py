"""Machines in network namespaces. Machine 7 has the address 10.1.7.2, and all its packets pass this process's namespace."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import tempfile
import time
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Callable, Iterator

ROOT = Path(__file__).resolve().parents[3]
SECRET = "secret-of-this-test"
# The public address of the head in the manual.
HEAD = "203.0.113.1"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def firewall(*rules: str) -> None:
    """Replaces the rules for packets between machines."""
    lines = ["flush chain ip test between", *(f"add rule ip test between {rule}" for rule in rules)]
    subprocess.run(["nft", "-f", "-"], input="\n".join(lines).encode(), check=True)


def pieces(document: str) -> list[tuple[str, str, str]]:
    """The fenced blocks and the hidden patterns of a document: a block's kind and text, or else the patterns."""
    piece = r"^```([^\n]*)\n(.*?)^```$|^<!-- expect\n(.*?)^-->$"
    return re.findall(piece, (ROOT / document).read_text(), re.MULTILINE | re.DOTALL)


def blocks(document: str, kind: str) -> list[str]:
    """The blocks of a document that begin with these words, such as `sh head`."""
    return [body for own_kind, body, _patterns in pieces(document) if own_kind == kind]


@dataclass
class Block:
    """Commands of a document for one place, such as `head`, and the output that it shows for them."""

    place: str
    commands: str
    shown: str = ""
    patterns: list[str] = field(default_factory=list)

    def check(self, output: str) -> None:
        """Checks the patterns, or without any the shown lines, by the rule of tests/product/src/documents.rs."""
        print(f"--- {self.place}\n{self.commands}--- printed\n{output}")
        for pattern in self.patterns:
            assert has_line(self.shown, pattern.split("...")), f"the shown output lacks: {pattern}"
            assert has_line(output, pattern.split("...")), f"the output lacks: {pattern}"
        if not self.patterns:
            for line in self.shown.splitlines():
                assert has_line(output, [line]), f"the output lacks: {line}"


def has_line(text: str, parts: list[str]) -> bool:
    """Whether one line has all parts, in this order. A run of blanks counts as one."""
    expression = ".*".join(re.escape(" ".join(part.split())) for part in parts)
    return any(re.search(expression, " ".join(line.split())) for line in text.splitlines())


def read_page(document: str) -> list[Block]:
    """The blocks of commands that name their place, in order."""
    found: list[Block] = []
    for kind, body, patterns in pieces(document):
        if kind.startswith("sh "):
            found.append(Block(kind.removeprefix("sh "), body))
        elif kind == "text":
            found[-1].shown += body
        elif patterns:
            found[-1].patterns += patterns.splitlines()
    return found


def wait_for(what: str, condition: Callable[[], object], seconds: float = 60) -> float:
    """Returns the seconds that it took."""
    begin = time.monotonic()
    while time.monotonic() < begin + seconds:
        with contextlib.suppress(OSError, KeyError):
            if condition():
                return time.monotonic() - begin
        time.sleep(0.1)
    raise AssertionError(f"not within {seconds} s: {what}")


class Machine:
    def __init__(self, number: int, folder: Path) -> None:
        self.name, self.address, self.folder = f"m{number}", f"10.1.{number}.2", folder / f"m{number}"
        self.folder.mkdir()
        shell(f"""ip netns add {self.name}
            ip link add {self.name} up type veth peer name eth0 netns {self.name}
            ip address add 10.1.{number}.1/24 dev {self.name}
            ip -n {self.name} address add {self.address}/24 dev eth0
            ip -n {self.name} link set eth0 up
            ip -n {self.name} link set lo up
            ip -n {self.name} route add default via 10.1.{number}.1""")

    def spawn(self, *command: str) -> None:
        with (self.folder / "log").open("wb") as log:
            self.process = subprocess.Popen(["nsenter", f"--net=/run/netns/{self.name}", *command], stdout=log, stderr=log)

    def begin(self, script: str, log: str = "log") -> subprocess.Popen[bytes]:
        """Starts a script as this machine's user would, who has a home of their own and no secret."""
        env = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "PYTHONPATH": os.environ["CLIENT_PATH"]}
        env |= {"RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD": "100", "PYTHONDONTWRITEBYTECODE": "1"}
        command = ["nsenter", f"--net=/run/netns/{self.name}", "sh", "-ec", script]
        with (self.folder / log).open("wb") as file:
            streams = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
            return subprocess.Popen(command, env=env, cwd=self.folder, start_new_session=True, **streams)

    def run(self, script: str, status: int = 0, seconds: float = 120) -> str:
        """Runs such a script to its end, and returns all that it printed."""
        ended = self.begin(script, "output").wait(timeout=seconds)
        output = (self.folder / "output").read_text()
        assert ended == status, f"{script}\nended with {ended}:\n{output}"
        return output

    def start_agent(self, *flags: str) -> None:
        own = ["--node-id", self.name, "--label", f"machine={self.name}", "--data-dir", str(self.folder / "data")]
        join = [] if self.name == "m0" else ["--join", "10.1.0.2:8770"]
        self.spawn("ringrift-agent", *own, *join, "--listen", f"{self.address}:8770", "--disk-limit", "100", *flags)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def get(self, path: str) -> Any:
        request = urllib.request.Request(f"http://{self.address}:8770{path}", headers={"X-RingRift-Auth": SECRET})
        with HTTP.open(request, timeout=5) as reply:
            return json.load(reply)

    def peer(self, other: Machine) -> Any:
        return self.get("/status")["peers"][other.name]

    def ringrift(self, *words: str) -> str:
        command = ["ringrift", "--agent", f"{self.address}:8770", *words]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=60).stdout


def hide_behind_nat(head: Machine, *exceptions: str) -> None:
    """Gives the head its public address. The others reach only its port 8770, through NAT, and nothing reaches them."""
    shell(f"""ip -n {head.name} address add {HEAD}/32 dev eth0
        ip -n {head.name} route replace default via {head.address[:-1]}1 src {HEAD}
        ip route add {HEAD} via {head.address}
        nft 'add chain ip test out {{ type nat hook postrouting priority 100; }}'
        nft add rule ip test out ip daddr {HEAD} masquerade""")
    firewall(f"ip daddr {HEAD} tcp dport 8770 accept", *exceptions, "ct state new drop")


@contextlib.contextmanager
def network(count: int) -> Iterator[list[Machine]]:
    assert os.getpid() == 1, "start this by tests/scripts/network/run"
    os.environ["RINGRIFT_CLUSTER_AUTH_TOKEN"] = SECRET
    shell("""mount -t tmpfs names /run
        ip link set lo up
        echo 1 >/proc/sys/net/ipv4/ip_forward
        nft add table ip test
        nft 'add chain ip test between { type filter hook forward priority 0; }'""")
    with tempfile.TemporaryDirectory(prefix="network") as folder:
        machines = [Machine(number, Path(folder)) for number in range(count)]
        try:
            yield machines
        except BaseException:
            shell(f"tail -n 12 {folder}/m[0-5]/log {folder}/m[0-5]/output || true")
            raise
        finally:
            for machine in machines:
                if hasattr(machine, "process"):
                    machine.kill()
