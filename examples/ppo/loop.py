"""PPO learns PettingZoo's tic-tac-toe in a league. It needs PyTorch and `pettingzoo[classic]`."""

from pathlib import Path

import ppo
import torch

import ringrift

loop = ringrift.Training(
    "tictactoe",
    games=600,
    games_per_shard=100,
    generations=25,
    on_policy=True,
    loss="train/loss",
    league={"champion": 30, "earlier": 30, "baselines": {"random": 40}},
    baselines=["random"],
    settings={"lr": 0.002, "entropy": 0.02},
)


@loop.init
def init(step: ringrift.Step) -> None:
    torch.save(ppo.network().state_dict(), step.out / "net.pt")


@loop.load
def load(directory: Path) -> torch.nn.Module:
    net = ppo.network()
    net.load_state_dict(torch.load(directory / "net.pt"))
    return net


@loop.play
def play(net: torch.nn.Module, step: ringrift.Step) -> dict[str, int]:
    # Only the champion's own moves are on-policy.
    moves = []
    for game in range(step.games):
        seats = [net, step.opponent] if game % 2 == 0 else [step.opponent, net]
        _returns, of_seats = ppo.play(seats)
        for seat, own in zip(seats, of_seats):
            if seat is net:
                moves += own
    torch.save(ppo.stacked(moves), step.out / "moves.pt")
    return {"positions": len(moves)}


@loop.train
def train(net: torch.nn.Module, step: ringrift.Step) -> None:
    adam = torch.optim.Adam(net.parameters())
    if (step.state / "adam.pt").exists():
        adam.load_state_dict(torch.load(step.state / "adam.pt"))
    adam.param_groups[0]["lr"] = step.settings["lr"]
    shards = [torch.load(shard / "moves.pt") for shard in step.window]
    moves = {name: torch.cat([shard[name] for shard in shards]) for name in shards[0]}
    for numbers in ppo.learn(net, adam, moves, step.samples, step.settings["entropy"]):
        step.log(numbers)
    torch.save(net.state_dict(), step.out / "net.pt")
    torch.save(adam.state_dict(), step.state / "adam.pt")


@loop.match
def match(seats: list[ppo.Player], step: ringrift.Step) -> list[float]:
    returns, _moves = ppo.play(seats)
    return returns
