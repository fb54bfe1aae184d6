"""A Training whose steps run in two processes."""

from pathlib import Path

import model
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

import ringrift

loop = ringrift.Training("sums", games=4_000, games_per_shard=2_000, generations=2)


@loop.init
def init(step: ringrift.Step) -> None:
    torch.save(model.network().state_dict(), step.out / "net.pt")


@loop.load
def load(directory: Path) -> torch.nn.Module:
    net = model.network()
    net.load_state_dict(torch.load(directory / "net.pt"))
    return net


@loop.play
def play(net: torch.nn.Module, step: ringrift.Step) -> dict[str, int]:
    torch.save(model.rows(step.games, step.seed), step.out / "rows.pt")
    return {"positions": step.games}


@loop.train(processes=2)
def train(net: torch.nn.Module, step: ringrift.Step) -> None:
    dist.init_process_group("gloo")
    parallel = DistributedDataParallel(net)
    adam = torch.optim.Adam(net.parameters())
    if (step.state / "adam.pt").exists():
        adam.load_state_dict(torch.load(step.state / "adam.pt"))
    rows = torch.cat([torch.load(shard / "rows.pt") for shard in step.window])
    for part in step.parts():
        for _ in range(part.samples // (model.BATCH * step.processes)):
            loss = model.loss(parallel, rows[torch.randint(len(rows), [model.BATCH])])
            adam.zero_grad()
            loss.backward()
            adam.step()
            step.log(loss=loss)
        if step.rank == 0:
            torch.save(net.state_dict(), step.out / "net.pt")
            torch.save(adam.state_dict(), step.state / "adam.pt")
