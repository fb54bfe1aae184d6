"""The processes of a training step with `processes`. They wait for each other through files."""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path

VARIABLE = "RINGRIFT_RANK"
PAUSE_SECONDS_MIN = 0.0005
PAUSE_SECONDS_MAX = 0.02
REMEDY = "let RingRift start the ranks, with @loop.train(processes=N)"
"""For a trainer that starts ranks in a way that cannot work."""


class Ranks:
    """This process and the others of its step. `directory` is new for each attempt, and the same for all."""

    def __init__(self, directory: Path | None = None) -> None:
        is_in_group = directory is not None and VARIABLE in os.environ
        self.own = int(os.environ[VARIABLE]) if is_in_group else 0
        self.count = int(os.environ["LOCAL_WORLD_SIZE"]) if is_in_group else 1
        self._directory = directory if is_in_group else None
        self._meetings = 0

    def begin(self) -> None:
        """Makes this rank's GPU the one that `cuda` means."""
        torch = sys.modules.get("torch")
        if self._directory and torch and self.own < torch.cuda.device_count():
            torch.cuda.set_device(self.own)

    def meet(self) -> None:
        """Waits until each other rank has come as far, or has finished its step."""
        if self._directory is None:
            return
        self._meetings += 1
        self._attend(self._directory, str(self._meetings))

    def end(self) -> None:
        """Waits for all, and closes their process group, so that the next step can open its own."""
        if self._directory is None:
            return
        self._attend(self._directory, "end")
        distributed = sys.modules.get("torch.distributed")
        if distributed and distributed.is_available() and distributed.is_initialized():
            distributed.destroy_process_group()

    def _attend(self, directory: Path, meeting: str) -> None:
        """This needs no timeout, since a rank that fails ends the others."""
        directory.mkdir(exist_ok=True)
        (directory / f"{self.own}.{meeting}").touch()
        pause = PAUSE_SECONDS_MIN
        for rank in range(self.count):
            while not any((directory / f"{rank}.{name}").exists() for name in (meeting, "end")):
                time.sleep(pause)
                pause = min(2 * pause, PAUSE_SECONDS_MAX)
