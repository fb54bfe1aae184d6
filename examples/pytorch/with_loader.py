"""One process with a DataLoader. Submit it with `--sigterm main`."""

import os
import signal
import sys
import threading
from pathlib import Path

import model
import torch
from torch.utils.data import DataLoader

import ringrift

STEPS = int(sys.argv[1])
SAVED = Path(os.environ.get("RINGRIFT_CHECKPOINT", "."), "last.pt")


def main() -> None:
    net = model.network()
    adam = torch.optim.Adam(net.parameters())
    step = 0
    if SAVED.exists():
        saved = torch.load(SAVED)
        net.load_state_dict(saved["net"])
        adam.load_state_dict(saved["adam"])
        step = saved["step"]
    print("starts at step", step)

    evicted = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: evicted.set())
    loader = DataLoader(model.dataset(), model.BATCH, shuffle=True, num_workers=2)
    while True:
        for (inputs,) in loader:
            adam.zero_grad()
            model.loss(net, inputs).backward()
            adam.step()
            step += 1
            stops = evicted.is_set() or step >= STEPS
            if stops or step % 500 == 0:
                torch.save({"net": net.state_dict(), "adam": adam.state_dict(), "step": step}, SAVED)
                if ringrift.checkpoint():
                    print("stored step", step)
            if stops:
                return


if __name__ == "__main__":
    main()
