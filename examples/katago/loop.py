"""KataGo's pipeline as a Training. docs/guides/katago.md shows how to start it.

A model is a directory with `model.bin.gz`. The first one has no net, so KataGo plays at random.
"""

from __future__ import annotations

import gzip
import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from engine import NET, Selfplay, config_flags, run_script

import ringrift

POLL_SECONDS = 0.2
BATCHES_MIN = 4
ROWS_OF_FILE_MAX = 70_000
"""The shuffler's default. The trainer reads whole files, so smaller steps need smaller ones."""
METRICS = ("loss", "p0loss", "vloss", "pacc1")

small = {"nnCacheSizePowerOfTwo": 16, "nnMutexPoolSizePowerOfTwo": 10, "maxMovesPerGame": 150}
settings = {
    "board": 7,
    "net": "b2c16",
    "batch": 32,
    "train_flags": "-lr-scale 40 -swa-period-samples 192 -swa-scale 2",
    "selfplay_config": "cpp/configs/training/selfplay1_maxsize9.cfg",
    "selfplay": {
        **small,
        "numGameThreads": 16,
        "nnMaxBatchSize": 16,
        "maxVisits": 32,
        "cheapSearchVisits": 8,
        "reducedVisitsMin": 8,
        # KataGo aborts if the weaker side of an uneven game gets fewer than 5 visits.
        "handicapAsymmetricPlayoutProb": 0,
        "normalAsymmetricPlayoutProb": 0,
        "maxRowsPerTrainFile": 300,
        "logGamesEvery": 1_000,
    },
    "match_config": "cpp/configs/training/gatekeeper1_maxsize9.cfg",
    "match": {**small, "maxVisits": 8},
}
loop = ringrift.Training(
    "katago",
    games=120,
    games_per_shard=20,
    gate="not worse",
    share_gpus=True,
    archive=True,
    settings=settings,
    spec={
        "window": {"positions_min": 10_000},
        # KataGo's trainer goes on from its own weights, whatever the verdict.
        "learning": {"restart_after": 10_000},
        "gate": {"stop": {"elo1_milli": 100_000, "pairs_max": 32}},
        "rating": {"pairs": 16, "back": [1]},
    },
)


@loop.init
def init(step: ringrift.Step) -> None:
    (step.out / "random").touch()


@loop.stream(gpus=1)
def play(step: ringrift.Step) -> Iterator[dict[str, Any]]:
    engine = Selfplay(Path(os.environ["RINGRIFT_STREAM"], "katago"))
    try:
        while True:
            engine.offer(*step.champion())
            engine.run_with(config_flags(step.settings, "selfplay", dataBoardLen=step.settings["board"]))
            engine.move_files(step.out)
            if engine.shard.games >= step.games:
                yield vars(engine.next_shard())
            time.sleep(POLL_SECONDS)
    finally:
        engine.stop()


@loop.prepare(cpu=1)
def shuffle(step: ringrift.Step) -> dict[str, bool] | None:
    batch = step.settings["batch"]
    if sum(shard.positions for shard in step.window) < BATCHES_MIN * batch:
        return {"not_yet": True}
    samples = max(step.samples, BATCHES_MIN * batch)
    with tempfile.TemporaryDirectory(dir=step.out.parent) as scratch:
        # A command line has no room for a large window.
        Path(scratch, "window").mkdir()
        for number, shard in enumerate(step.window):
            Path(scratch, "window", str(number)).symlink_to(shard)
        Path(scratch, "parts").mkdir()
        run_script(
            "shuffle.py",
            Path(scratch, "window"),
            # The window is cut already. With these values the script takes all of it.
            *shlex.split("-min-rows 1 -expand-window-per-row 1 -taper-window-exponent 1 -add-to-data-rows 1e12"),
            *("-keep-target-rows", samples),
            *("-approx-rows-per-out-file", min(max(samples // 8, BATCHES_MIN * batch), ROWS_OF_FILE_MAX)),
            *("-out-dir", step.out / "train", "-out-tmp-dir", Path(scratch, "parts"), "-output-npz"),
            *("-num-processes", os.environ.get("OMP_NUM_THREADS", 1), "-batch-size", batch),
        )
    return None


@loop.train(gpus=1)
def train(model: Path, step: ringrift.Step) -> None:
    checkpoint = step.state / "checkpoint.ckpt"
    if (model / NET).exists() and not checkpoint.exists():
        raise SystemExit("KataGo cannot train an exported net; give the directory of its checkpoint.ckpt as --state")
    with tempfile.TemporaryDirectory(dir=step.out.parent) as scratch:
        run_script(
            "train.py",
            *("-traindir", scratch, "-datadir", step.prepared, "-quit-if-no-data"),
            *("-pos-len", step.settings["board"], "-model-kind", step.settings["net"]),
            *("-batch-size", step.settings["batch"], "-samples-per-epoch", step.samples),
            *("-max-epochs-this-instance", 1, "-no-export"),
            *(("-initial-checkpoint", checkpoint) if checkpoint.exists() else ()),
            *shlex.split(step.settings["train_flags"]),
        )
        shutil.move(Path(scratch, "checkpoint.ckpt"), checkpoint)
        for line in Path(scratch, "metrics_train.json").read_text().splitlines():
            step.log({name: value for name, value in json.loads(line).items() if name in METRICS})
        run_script(
            "export_model_pytorch.py",
            *("-checkpoint", checkpoint, "-use-swa", "-model-name", f"{loop.name}-g{step.generation}"),
            *("-export-dir", scratch, "-filename-prefix", "model"),
        )
        (step.out / NET).write_bytes(gzip.compress(Path(scratch, "model.bin").read_bytes(), mtime=0))


@loop.match(batch=32)
def match(games: list[list[Path]], step: ringrift.Step) -> list[dict[str, Any]]:
    """One `katago match` plays all games at once. It draws its own openings, so the two of a pair are unrelated."""
    bots: dict[str, Any] = {"numBots": 2, "numGamesTotal": len(games), "numGameThreads": len(games)}
    for side, model in enumerate(step.models):
        bots[f"botName{side}"] = f"side{side}"
        bots[f"nnModelFile{side}"] = model / NET if (model / NET).exists() else os.devnull
    with tempfile.TemporaryDirectory() as scratch:
        flags = config_flags(step.settings, "match", **bots)
        subprocess.run(["katago", "match", *flags, "-sgf-output-dir", scratch], stdout=sys.stderr, check=True)
        records = [line for file in Path(scratch).glob("*.sgfs") for line in file.read_text().splitlines()]
    # Short games end first, and a test may stop in the middle of a batch.
    random.shuffle(records)
    by_black = [[sgf for sgf in records if f"PB[side{side}]" in sgf] for side in (0, 1)]
    return [game_of(by_black[black].pop()) for black, _ in step.sides]


def game_of(sgf: str) -> dict[str, Any]:
    winner = re.search(r"RE\[([BW])\+", sgf)
    of_black = {"B": 1, "W": -1}[winner[1]] if winner else 0
    return {"returns": [of_black, -of_black], "sgf": sgf}
