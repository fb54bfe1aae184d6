from pathlib import Path

import numpy as np
import torch
import zero

import ringrift

settings = {"lr": 0.003, "simulations": 32}
loop = ringrift.Training("hex", games=150, games_per_shard=25, generations=10, baselines=["mcts"], settings=settings)


@loop.init
def init(step: ringrift.Step) -> None:
    torch.save(zero.Network().state_dict(), step.out / "net.pt")


@loop.load
def load(directory: Path) -> torch.nn.Module:
    net = zero.Network()
    net.load_state_dict(torch.load(directory / "net.pt"))
    return net


@loop.play
def play(net: torch.nn.Module, step: ringrift.Step) -> dict[str, int]:
    rows = zero.selfplay(net, step.games, step.settings["simulations"], step.seed)
    np.save(step.out / "rows.npy", rows)
    return {"positions": len(rows)}


@loop.train
def train(net: torch.nn.Module, step: ringrift.Step) -> None:
    adam, saved = torch.optim.Adam(net.parameters()), step.state / "adam.pt"
    if saved.exists():
        adam.load_state_dict(torch.load(saved))
    adam.param_groups[0]["lr"] = step.settings["lr"]
    rows = np.concatenate([np.load(shard / "rows.npy") for shard in step.window])
    for part in step.parts():
        step.log(zero.learn(net, adam, rows, part.samples, part.seed), lr=step.settings["lr"])
        torch.save(net.state_dict(), step.out / "net.pt")
        torch.save(adam.state_dict(), saved)


@loop.match
def match(seats: list[torch.nn.Module], step: ringrift.Step) -> list[float]:
    return zero.match([None if seat == "mcts" else seat for seat in seats], step.settings["simulations"], step.seed)
