"""The memory, the idle CPU time and a backup's traffic with large catalogs.

`make bench-catalog` runs this, and it writes a page.
usage: catalog.py PAGE [BLOBS...]
"""

from __future__ import annotations

import contextlib
import http.client
import json
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from blake3 import blake3
from figures import hardware, rounded
from nodes import NODES, Agents, wait_for

SIZES = [100, 100_000, 1_000_000]
"""The first is the baseline."""
DIRECTORY_BLOBS = 100
BATCH_BLOBS = 1_000
BLOB_BYTES = 4
"""The size of the objects with which the stand-in for S3 begins."""
IDLE_SECONDS = 130
"""The rarest duty, a node's comparison of its disk, comes every 120 s."""
SLOW_SECONDS = 600
S3_SERVER = Path(__file__).resolve().parent.parent / "tests/product/tests/cli/store/s3.py"


def write_blob(files: Path, number: int) -> str:
    """Returns its digest. The file must be real: an agent reports a missing one as lost, and removes a wrong one."""
    content = number.to_bytes(BLOB_BYTES)
    name = blake3(content).hexdigest()
    (files / name).write_bytes(content)
    return name


class Cluster:
    """Agents that all hold `count` blobs, and their figures by the titles of the rows."""

    def __init__(self, agents: Agents, count: int) -> None:
        self.agents = agents
        self.count = count
        self.directory = agents.folder
        self.figures: dict[str, float] = {}

    def leader(self) -> int:
        return int(self.agents.client.status()["leader_id"].removeprefix("n"))

    def leader_seconds(self) -> float:
        """By the scheduler's nanoseconds, since an idle agent uses only a few ticks."""
        clock = ~self.agents.running[self.leader()].pid << 3 | 2  # clock_getcpuclockid(3)
        return time.clock_gettime(clock)

    def memory(self, field: str) -> list[int]:
        """The bytes of each agent."""
        texts = [Path(f"/proc/{agent.pid}/status").read_text() for agent in self.agents.running]
        return [1024 * int(re.findall(rf"{field}:\s*(\d+)", text)[0]) for text in texts]

    def fill(self) -> list[str]:
        """Returns the keys that the blobs would have in a store."""
        files = self.share_directory()
        names: list[str] = []
        connection = http.client.HTTPConnection(self.agents.addresses[self.leader()])
        secret = self.agents.token.read_text().split()[0]
        headers = {"x-ringrift-auth": secret, "content-type": "application/json"}

        def send(method: str, path: str, body: Any) -> None:
            connection.request(method, path, json.dumps(body), headers)
            reply = connection.getresponse()
            text = reply.read()
            assert reply.status == 200, (path, text)

        for first in range(0, self.count, BATCH_BLOBS):
            batch = [write_blob(files, number) for number in range(first, min(first + BATCH_BLOBS, self.count))]
            names += batch
            digests = [f"blake3:{name}" for name in batch]
            for node in range(NODES):
                send("POST", f"/nodes/n{node}/data", {"held": dict.fromkeys(digests, BLOB_BYTES), "lost": []})
            for start in range(0, len(digests), DIRECTORY_BLOBS):
                manifest, *parts = digests[start : start + DIRECTORY_BLOBS]
                send("POST", f"/data/{manifest}/parts", {"blobs": parts})
                send("PUT", f"/data/{manifest}/name", {"name": f"directory-{first + start}"})
        cluster_id = json.loads(self.run("cluster", "members", "--json"))["cluster_id"]
        return [f"lab/{cluster_id}/blobs/{name}" for name in names]

    def share_directory(self) -> Path:
        """Gives all agents the same directory of blobs."""
        files = self.directory / "blobs"
        files.mkdir()
        for node in range(NODES):
            data = self.directory / f"{node}/ringrift/data"
            data.mkdir(exist_ok=True)
            (data / "blobs").symlink_to(files)
        return files

    def run(self, *command: str) -> str:
        done = self.agents.type(*command)
        assert done.returncode == 0, (command, done.stderr)
        return done.stdout.decode()

    @contextlib.contextmanager
    def with_store(self, keys: list[str]) -> Iterator[None]:
        """Restarts the agents with a store that has all blobs already."""
        (self.directory / "keys").write_text("\n".join(keys))
        (self.directory / "faults").touch()
        log = self.directory / "s3.log"
        with log.open("wb") as output:
            server = subprocess.Popen([sys.executable, S3_SERVER], cwd=self.directory, stdout=output)
        try:
            wait_for("the store listens", SLOW_SECONDS, lambda: "\n" in log.read_text())
            url = f"http://127.0.0.1:{log.read_text().split()[1]}"
            self.agents.settings = {
                "RINGRIFT_STORE": "s3://fleet/lab",
                "RINGRIFT_BACKUP_EVERY": "1h",
                "RINGRIFT_BACKUPS_KEPT": "2",
                "AWS_ACCESS_KEY_ID": "bench",
                "AWS_SECRET_ACCESS_KEY": "bench",
                "AWS_ENDPOINT_URL": url,
                "AWS_METADATA_ENDPOINT": url,
                "AWS_ALLOW_HTTP": "true",
                "NO_PROXY": "127.0.0.1",
            }
            for agent in self.agents.running:
                agent.kill()
                agent.wait()
            self.agents.running = [self.agents.spawn(node) for node in range(NODES)]
            manifest = re.compile(r"200 (put|complete) .*\.json")
            wait_for("the first backup", SLOW_SECONDS, lambda: manifest.search(log.read_text()) is not None)
            yield
        finally:
            server.kill()
            server.wait()

    def check_holders(self) -> None:
        page = json.loads(self.run("data", "ls", "--json"))
        assert (page["count"], page["lost"]) == (self.count, 0), (self.count, page["count"], page["lost"])
        assert all(len(blob["holders"]) == NODES for blob in page["blobs"])

    def measure_backup(self) -> None:
        log = self.directory / "s3.log"
        known = log.stat().st_size
        seconds = self.leader_seconds()
        self.run("cluster", "backup", "--store")
        # The deletions follow the reply.
        time.sleep(5)
        self.figures["backup CPU"] = self.leader_seconds() - seconds
        lines = [line.split() for line in log.read_bytes()[known:].decode().splitlines()]
        self.figures["listed"] = sum(int(words[1]) for words in lines if words[0] == "listed")
        self.figures["up"] = sum(int(words[1]) for words in lines if words[0] == "bytes") / 1e6
        self.figures["down"] = sum(int(words[2]) for words in lines if words[0] == "bytes") / 1e6
        self.figures["requests"] = sum(words[0] == "bytes" for words in lines)
        self.figures["manifests"] = sum(words[1] == "get" and words[-1].endswith(".json") for words in lines)
        assert json.loads(self.run("status", "--json"))["store"]["stored"] == self.count
        self.check_holders()


def measure_idle(clusters: list[Cluster], title: str) -> None:
    """All clusters rest at the same time. The first period lets each duty see the last change."""
    time.sleep(IDLE_SECONDS)
    before = [cluster.leader_seconds() for cluster in clusters]
    time.sleep(IDLE_SECONDS)
    for cluster, seconds in zip(clusters, before):
        cluster.figures[title] = 1_000 * (cluster.leader_seconds() - seconds) / IDLE_SECONDS


def table(clusters: list[Cluster]) -> str:
    baseline, *large = clusters

    def plain(key: str, unit: str) -> list[str]:
        return [f"{rounded(cluster.figures[key])} {unit}" for cluster in clusters]

    def counts(key: str) -> list[str]:
        return [f"{cluster.figures[key]:,.0f}" for cluster in clusters]

    def with_ratio(key: str) -> list[str]:
        first, *others = plain(key, "ms/s")
        ratios = [cluster.figures[key] / baseline.figures[key] for cluster in large]
        return [first, *(f"{text} ({ratio:.1f}x)" for text, ratio in zip(others, ratios))]

    def memory(key: str) -> list[str]:
        first, *others = [f"{cluster.figures[key] / 2**20:,.0f} MiB" for cluster in clusters]
        each = [(cluster.figures[key] - baseline.figures[key]) / cluster.count for cluster in large]
        return [first, *(f"{text} ({size:,.0f} bytes a blob)" for text, size in zip(others, each))]

    rows = [
        ["Blobs", *(f"{cluster.count:,}" for cluster in clusters)],
        ["---"] * (len(clusters) + 1),
        ["Memory of a follower at rest", *memory("follower")],
        ["Memory of the leader at rest", *memory("leader")],
        ["Peak memory of any voter, with its restart and two backups", *memory("peak")],
        ["CPU time of the idle leader without a store", *with_ratio("idle")],
        ["CPU time of the idle leader between two backups", *with_ratio("idle with store")],
        ["CPU time of the leader for a backup", *plain("backup CPU", "s")],
        ["Uploads of a backup", *plain("up", "MB")],
        ["Downloads of a backup", *plain("down", "MB")],
        ["Requests of a backup", *counts("requests")],
        ["Objects that it lists", *counts("listed")],
        ["Manifests that it reads", *counts("manifests")],
    ]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> None:
    if len(sys.argv) < 2:
        raise SystemExit(__doc__)
    sizes = [int(word) for word in sys.argv[2:]] or SIZES
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench")))
        clusters = [Cluster(stack.enter_context(Agents(directory / str(size), slots=1)), size) for size in sizes]
        keys = [cluster.fill() for cluster in clusters]
        measure_idle(clusters, "idle")
        for cluster in clusters:
            cluster.check_holders()
        for cluster, its_keys in zip(clusters, keys):
            stack.enter_context(cluster.with_store(its_keys))
        measure_idle(clusters, "idle with store")
        for cluster in clusters:
            resident = cluster.memory("VmRSS")
            cluster.figures["leader"] = resident.pop(cluster.leader())
            cluster.figures["follower"] = max(resident)
            cluster.measure_backup()
            cluster.figures["peak"] = max(cluster.memory("VmHWM"))
        figures = table(clusters)
    print(figures)
    Path(sys.argv[1]).write_text(
        f"""# Large catalogs

`make bench-catalog` writes this page. Do not edit it.

Three clusters of {NODES} voters share one machine with {hardware()}. \
Each voter holds all blobs of its cluster, which form named directories of {DIRECTORY_BLOBS} blobs each. \
Each blob has {BLOB_BYTES} bytes, and the voters share the files. \
The store is a stand-in for S3 on the same machine, and has all blobs. \
Traffic counts the bodies of requests and replies.

Memory is the resident size after a restart. \
Idle time is measured over {IDLE_SECONDS} s, which includes each periodic duty. \
The figures in parentheses are relative to the smallest cluster.

{figures}

A backup writes the whole replicated state, so its uploads and its CPU time grow with the catalog.
"""
    )


if __name__ == "__main__":
    main()
