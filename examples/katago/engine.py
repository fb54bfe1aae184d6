"""Runs `katago selfplay` and the scripts of a checkout, and reads their files. It does not depend on RingRift."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

import numpy as np

NET = "model.bin.gz"
NETS_KEPT = 8
"""KataGo writes the last games of a net soon after it has loaded the next one."""
RECORDS_KEPT = 100_000
"""A record waits until the rows of its game have filled a file. Some games have no rows."""
HASH_COLUMNS = slice(41, 47)
HASH_SHIFTS = (0, 22, 44, 64, 86, 108)
"""These columns of `globalTargetsNC` hold the parts of a game's hash, from its lowest bits on."""


def checkout() -> Path:
    directory = Path(os.environ.get("KATAGO_CHECKOUT", ""))
    if not (directory / "python/train.py").is_file():
        raise SystemExit(f"KATAGO_CHECKOUT must name a checkout of KataGo, but {directory}/python/train.py is missing")
    return directory


def run_script(name: str, *arguments: object) -> None:
    # The checkout is shared by all tasks, and the checkpoints are our own.
    env = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1", "TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD": "1"}
    command = [sys.executable, str(checkout() / "python" / name), *map(str, arguments)]
    status = subprocess.call(command, env=env, stdout=sys.stderr)
    if status != 0:
        raise SystemExit(f"{name} has ended with the status {status}; the task's log has its output")


def config_flags(settings: Mapping[str, Any], role: str, **more: object) -> list[str]:
    """Names a config of the checkout, and the values that replace its own."""
    board = {"bSizes": settings["board"], "bSizeRelProbs": 1, "allowRectangleProb": 0}
    values = ",".join(f"{key}={value}" for key, value in {**board, **settings[role], **more}.items())
    return ["-config", str(checkout() / settings[f"{role}_config"]), "-override-config", values]


@dataclass
class Shard:
    """The files that have been moved so far."""

    games: int = 0
    positions: int = 0
    models: set[str] = field(default_factory=set)


@dataclass
class Record:
    """A finished game. Its `sgf` goes into the first shard that has rows of it."""

    nets: set[str]
    sgf: bytes


class Selfplay:
    """One process of `katago selfplay`, which looks for a new net every 20 seconds."""

    def __init__(self, directory: Path) -> None:
        self.shard = Shard()
        self._nets = directory / "nets"
        self._output = directory / "output"
        self._nets.mkdir(parents=True)
        self._flags: list[str] = []
        self._process: subprocess.Popen[bytes] | None = None
        self._offered = ""
        self._name_of_random = ""
        self._sgf_files: list[IO[bytes]] = []
        self._records: dict[int, Record] = {}

    def offer(self, model: Path, name: str) -> None:
        """KataGo takes the newest file, and names a net after its directory."""
        if name == self._offered:
            return
        self._offered = name
        if not (model / NET).exists():
            self._name_of_random = name
            return
        (self._nets / name).mkdir(exist_ok=True)
        shutil.copyfile(model / NET, self._nets.with_name("incoming")).replace(self._nets / name / NET)
        for old in sorted(self._nets.iterdir(), key=os.path.getmtime)[:-NETS_KEPT]:
            shutil.rmtree(old)

    def run_with(self, flags: list[str]) -> None:
        """Starts the process, and again if an update has changed its flags."""
        if flags != self._flags:
            self.stop()
            self._flags = flags
            directories = ["-models-dir", str(self._nets), "-output-dir", str(self._output)]
            self._process = subprocess.Popen(["katago", "selfplay", *flags, *directories], stdout=sys.stderr)
        self._check_process()

    def stop(self) -> None:
        """KataGo writes its finished games before it ends."""
        if self._process:
            self._process.terminate()
            self._process.wait()

    def move_files(self, out: Path) -> None:
        """Adds the finished files of rows to the shard in `out`, with the records of their games."""
        for file in self._output.glob("*/tdata/*.npz"):
            with np.load(file) as arrays:
                parts = arrays["globalTargetsNC"][:, HASH_COLUMNS].astype(int)
            self.shard.positions += len(parts)
            with (out / "games.sgfs").open("ab") as sgfs:
                for row in np.unique(parts, axis=0).tolist():
                    record = self._record(sum(part << shift for part, shift in zip(row, HASH_SHIFTS)))
                    self.shard.models |= {self._name_of_random if net == "random" else net for net in record.nets}
                    self.shard.games += bool(record.sgf)
                    sgfs.write(record.sgf)
                    record.sgf = b""
            file.rename(out / file.name)

    def next_shard(self) -> Shard:
        """Returns the present one."""
        finished = self.shard
        self.shard = Shard()
        return finished

    def _check_process(self) -> None:
        if self._process and self._process.poll() is not None:
            raise SystemExit(f"katago selfplay has ended with the status {self._process.returncode}")

    def _record(self, game_hash: int) -> Record:
        """A file can be full in the middle of a game, whose record then follows a moment later."""
        while game_hash not in self._records:
            if not self._read_records():
                self._check_process()
                time.sleep(0.05)
        return self._records[game_hash]

    def _read_records(self) -> bool:
        """Returns whether there were new ones."""
        for path in sorted(self._output.glob("*/sgfs/*.sgfs"), key=os.path.getmtime):
            self._sgf_files.append(path.open("rb"))
            # Its room becomes free when both processes have closed it.
            path.unlink()
        lines = [line for file in self._sgf_files for line in whole_lines(file)]
        for line in lines:
            text = line.decode()
            nets = re.findall(r"(?:P[BW]\[|newNeuralNetTurn\d+=)(\w+)", text)
            self._records[int(re.findall(r"gameHash=(\w+)", text)[0], 16)] = Record(set(nets), line)
        while len(self._sgf_files) > NETS_KEPT:
            self._sgf_files.pop(0).close()
        while len(self._records) > RECORDS_KEPT:
            del self._records[next(iter(self._records))]
        return bool(lines)


def whole_lines(file: IO[bytes]) -> list[bytes]:
    """The new lines of a file that grows. An unfinished one is left for the next call."""
    lines = file.readlines()
    if lines and not lines[-1].endswith(b"\n"):
        file.seek(-len(lines.pop()), os.SEEK_CUR)
    return lines
