"""Proximal policy optimization for a turn-based PettingZoo game with action masks. It knows nothing of RingRift."""

from collections.abc import Iterator
from typing import Union

import pettingzoo
import torch
from torch.distributions import Categorical

Player = Union[torch.nn.Module, str]
"""A network, or any name for a player that moves at random."""
Move = dict[str, torch.Tensor]

GAME = pettingzoo.make("aec", "classic/tictactoe-v3")
INPUTS, ACTIONS, WIDTH = 18, 9, 128
BATCH = 128
CLIP = 0.2
LAMBDA = 0.9
"""Of generalized advantage estimation. Games are short, so rewards are not discounted."""

torch.set_num_threads(1)


def network() -> torch.nn.Module:
    """Its outputs are the logits of the actions, and then the value."""
    hidden = [torch.nn.Linear(INPUTS, WIDTH), torch.nn.ReLU(), torch.nn.Linear(WIDTH, WIDTH), torch.nn.ReLU()]
    return torch.nn.Sequential(*hidden, torch.nn.Linear(WIDTH, ACTIONS + 1))


def evaluate(net: torch.nn.Module, board: torch.Tensor, legal: torch.Tensor) -> tuple[Categorical, torch.Tensor]:
    outputs = net(board)
    logits = outputs[..., :ACTIONS].masked_fill(~legal, -1e9)
    return Categorical(logits=logits, validate_args=False), outputs[..., ACTIONS]


def choose(player: Player, board: torch.Tensor, legal: torch.Tensor) -> Move:
    if isinstance(player, str):
        return {"action": torch.multinomial(legal.float(), 1)[0], "value": torch.zeros(())}
    with torch.no_grad():
        policy, value = evaluate(player, board, legal)
    action = policy.sample()
    return {"board": board, "legal": legal, "action": action, "log_chance": policy.log_prob(action), "value": value}


def play(seats: list[Player]) -> tuple[list[float], list[list[Move]]]:
    """One game. Returns the reward and the moves of each seat."""
    GAME.reset()
    returns = [0.0 for _ in seats]
    moves: list[list[Move]] = [[] for _ in seats]
    for agent in GAME.agent_iter():
        seat = GAME.possible_agents.index(agent)
        seen, reward, has_ended, is_cut, _info = GAME.last()
        returns[seat] += float(reward)
        if has_ended or is_cut:
            GAME.step(None)
            continue
        board = torch.tensor(seen["observation"]).flatten().float()
        move = choose(seats[seat], board, torch.tensor(seen["action_mask"]).bool())
        moves[seat].append(move)
        GAME.step(int(move["action"]))
    for own, reward in zip(moves, returns):
        add_advantages(own, reward)
    return returns, moves


def add_advantages(moves: list[Move], reward: float) -> None:
    next_value = torch.tensor(reward)
    advantage = torch.zeros(())
    for move in reversed(moves):
        advantage = next_value - move["value"] + LAMBDA * advantage
        move["advantage"] = advantage
        next_value = move["value"]


def stacked(moves: list[Move]) -> Move:
    return {name: torch.stack([move[name] for move in moves]) for name in moves[0]}


def learn(
    net: torch.nn.Module, optimizer: torch.optim.Optimizer, moves: Move, samples: int, entropy_weight: float
) -> Iterator[dict[str, torch.Tensor]]:
    """Trains about so many samples, and yields the numbers of each batch."""
    count = len(moves["action"])
    for _epoch in range(max(1, round(samples / count))):
        for rows in torch.randperm(count).split(BATCH):
            batch = {name: column[rows] for name, column in moves.items()}
            policy, value = evaluate(net, batch["board"], batch["legal"])
            ratio = (policy.log_prob(batch["action"]) - batch["log_chance"]).exp()
            advantage = batch["advantage"]
            gain = torch.minimum(ratio * advantage, ratio.clamp(1 - CLIP, 1 + CLIP) * advantage).mean()
            value_loss = (value - batch["value"] - advantage).square().mean()
            entropy = policy.entropy().mean()
            loss = value_loss / 2 - gain - entropy_weight * entropy
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            yield {"train/loss": loss, "train/value_loss": value_loss, "train/entropy": entropy}
