"""Valid requests, by the schema whose fields can be put into them."""

import itertools
from collections.abc import Callable
from typing import Any

Json = dict[str, Any]
NUMBERS = itertools.count()
CONTESTANTS = [{"name": name, "argv": [name], "limit": {"nodes": 1}} for name in "ab"]
PLAY = {"runner": {"argv": ["true"]}}
PROGRAM = {"argv": ["true"]}


def run(kind: str, spec: Json) -> tuple[str, Json]:
    return "POST /runs", {"run_id": f"run-{next(NUMBERS)}", "spec": {kind: spec}}


def gauntlet(fields: Json) -> tuple[str, Json]:
    return run("gauntlet", {"candidate": CONTESTANTS[0], "baselines": CONTESTANTS[1:], "play": PLAY, **fields})


def training(fields: Json) -> tuple[str, Json]:
    programs = {"initial": {"program": PROGRAM}, "play": PROGRAM, "train": PROGRAM}
    return run("training", {**programs, "generation": {"games": 2, "games_per_shard": 1}, "generations": 1, **fields})


SAMPLES: dict[str, Callable[[Json], tuple[str, Json]]] = {
    "AcquireLock": lambda fields: ("POST /raft/lock/sample", {"owner": "sample", **fields}),
    "Add": lambda fields: ("POST /work/add", {"work_type": "sample", **fields}),
    "AddArray": lambda fields: ("POST /work/add_array", {"item": {"work_type": "sample"}, "count": 9, **fields}),
    "Claim": lambda fields: ("POST /work/claim", {"node_id": "sample", **fields}),
    "Heartbeat": lambda fields: ("POST /work/heartbeat", {"node_id": "sample", "claims": [], **fields}),
    "RedriveDead": lambda fields: ("POST /work/redrive_dead", fields),
    "QueueSettings": lambda fields: ("PUT /queues/sample", fields),
    "JobSpec": lambda fields: run("job", {**PROGRAM, **fields}),
    "TournamentSpec": lambda fields: run("tournament", {"contestants": CONTESTANTS, "play": PLAY, **fields}),
    "Play": lambda fields: gauntlet({"play": {**PLAY, **fields}}),
    "Stop": lambda fields: gauntlet({"stop": fields}),
    "TrainingSpec": training,
}
