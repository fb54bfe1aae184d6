"""Ranks that torchrun starts, each with a DataLoader."""

import os
import signal
import sys
import threading
from pathlib import Path

import model
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, DistributedSampler

import ringrift

STEPS = int(sys.argv[1])
SAVED = Path(os.environ.get("RINGRIFT_CHECKPOINT", "."), "last.pt")


def ignore_sigterm(_worker: int) -> None:
    """torchrun sends the signal to the workers of each rank too."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)


def is_true_anywhere(condition: bool) -> bool:
    count = torch.tensor(int(condition))
    dist.all_reduce(count)
    return bool(count > 0)


def train() -> None:
    net = model.network()
    adam = torch.optim.Adam(net.parameters())
    step = 0
    if SAVED.exists():
        saved = torch.load(SAVED)
        net.load_state_dict(saved["net"])
        adam.load_state_dict(saved["adam"])
        step = saved["step"]
    if dist.get_rank() == 0:
        print("starts at step", step)

    parallel = DistributedDataParallel(net)
    evicted = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: evicted.set())
    data = model.dataset()
    sampler = DistributedSampler(data)
    loader = DataLoader(
        data, model.BATCH, sampler=sampler, num_workers=1, worker_init_fn=ignore_sigterm, persistent_workers=True
    )
    while True:
        sampler.set_epoch(step)
        for (inputs,) in loader:
            adam.zero_grad()
            model.loss(parallel, inputs).backward()
            adam.step()
            step += 1
            # All ranks must stop after the same step.
            stops = is_true_anywhere(evicted.is_set()) or step >= STEPS
            if (stops or step % 500 == 0) and dist.get_rank() == 0:
                torch.save({"net": net.state_dict(), "adam": adam.state_dict(), "step": step}, SAVED)
                if ringrift.checkpoint():
                    print("stored step", step)
            if stops:
                return


if __name__ == "__main__":
    dist.init_process_group("gloo")
    train()
    dist.destroy_process_group()
