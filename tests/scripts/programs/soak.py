"""A Training that runs for an hour on three agents, and their memory and disk meanwhile. `make soak` runs it.

It fails if a figure is larger in the last third than in the middle one, beyond what a Training and a cluster keep, or
if the export of its archive does not have each shard of the lineage exactly once.
"""

from __future__ import annotations

import contextlib
import re
import sys
import tempfile
import time
from pathlib import Path
from typing import Dict, List

import loops
from nodes import NODES, Agents

SHARD_SECONDS = 3
SIZE = 64 << 10
PROMOTED_EVERY = 10
MIB = 1 << 20
# The champions of a third take 2 MiB, and all its shards and models 80. A file of the log has 64.
GROWTH_MAX_MIB = {"memory": 16, "blobs": 12, "other files": 64}


def sample(agents: Agents) -> Dict[str, float]:
    """Mebibytes of the agent that has the most."""
    most = dict.fromkeys(GROWTH_MAX_MIB, 0.0)
    for number, agent in enumerate(agents.running):
        [memory] = re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{agent.pid}/status").read_text())
        sizes = {"memory": 1_024 * int(memory), "blobs": 0, "other files": 0}
        for file in (agents.folder / str(number) / "ringrift").rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                sizes["blobs" if file.parent.name == "blobs" else "other files"] += file.stat().st_size
        most = {name: max(most[name], size / MIB) for name, size in sizes.items()}
    return most


def check_export(agents: Agents, directory: Path) -> None:
    def run(*command: str) -> str:
        ended = agents.type("training", *command)
        assert ended.returncode == 0, ended.stderr.decode()
        return ended.stdout.decode()

    run("pause", "long")
    status = agents.client.training("long").status()
    last = status["settled"]
    lineage = set()
    for model in range(1, last + 1):
        for line in run("model", "long", f"g{model}", "--shards").splitlines():
            digest, generation, index, _player = line.split()
            lineage.add(f"g{int(generation[1:]):05}/shards/{int(index):05}-{digest.split(':')[1][:16]}")
    print(run("export", "long", str(directory), "--to", f"g{last}"), end="")
    exported = sorted(directory.glob("*/shards/*"))
    assert [str(path.relative_to(directory)) for path in exported] == sorted(lineage)
    assert len({path.read_bytes() for path in exported}) == len(lineage)
    assert len(list(directory.glob("*/model-*"))) == last + 1
    archived = [row["generation"] for row in status["generations"] if row.get("model_file") == "archived"]
    run("model", "long", f"g{archived[0]}", "--output", str(directory / "model"))
    print(f"the export has the {len(lineage)} shards of the lineage once each; {len(archived)} models are only archived")


def main() -> None:
    minutes, samples = int(sys.argv[1]), []
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="soak")))
        agents = stack.enter_context(Agents(folder, {"RINGRIFT_STORE": str(folder / "store")}, slots=1))
        react = {"quality": True, "pace": {}, "rollback": {}, "audit_ppm": 10_000}
        fields = {"react": react, "rating": {"pairs": 10}, "archive": True}
        loops.start(agents, "long", NODES, SHARD_SECONDS, SIZE, PROMOTED_EVERY, **fields)
        begin, settled = time.monotonic(), 0
        for minute in range(1, minutes + 1):
            time.sleep(max(0.0, begin + 60 * minute - time.monotonic()))
            before, settled = settled, agents.client.run("long").status()["done"]
            samples.append(sample(agents))
            figures = ", ".join(f"{name} {size:.1f} MiB" for name, size in samples[-1].items())
            print(f"minute {minute}: {settled} generations, {figures}", flush=True)
            assert settled > before, agents.type("training", "show", "long").stdout.decode()
        check_export(agents, folder / "export")
    third = minutes // 3
    grown: List[str] = []
    for name, limit in GROWTH_MAX_MIB.items():
        middle, last = (max(it[name] for it in part) for part in (samples[third:-third], samples[-third:]))
        print(f"{name}: at most {middle:.1f} MiB in the middle third, and {last:.1f} in the last")
        grown += [name] * (last - middle > limit)
    if grown:
        raise SystemExit(f"too much growth: {', '.join(grown)}")


if __name__ == "__main__":
    main()
