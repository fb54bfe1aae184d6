"""A small AlphaZero for Hex on a 5x5 board, on OpenSpiel and PyTorch. It does not depend on RingRift."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np
import pyspiel
import torch
from open_spiel.python.observation import make_observation
from torch import nn

GAME = pyspiel.load_game("hex(board_size=5)")
ACTIONS = GAME.num_distinct_actions()
OBSERVATION = make_observation(GAME)
SHAPE = (GAME.observation_tensor_shape()[0] + 1, *GAME.observation_tensor_shape()[1:])
FEATURES, CHANNELS = math.prod(SHAPE), 24
EXPLORATION = 1.5
NOISE = 0.25
SAMPLED_PLIES = 4
"""After these, self-play takes the most visited move, so that results reflect positions rather than blunders."""
OPENING_PLIES = 2
BATCH = 64

# Each CPU has its own process.
torch.set_num_threads(1)


class Network(nn.Module):  # type: ignore[misc, unused-ignore]
    """Maps a position to a logit for each cell, and to its value for the first player."""

    def __init__(self) -> None:
        super().__init__()
        self.first, self.second = (nn.Conv2d(planes, CHANNELS, 3, padding=1) for planes in (SHAPE[0], CHANNELS))
        self.policy, self.value = nn.Linear(CHANNELS, 1), nn.Linear(2 * CHANNELS, 1)

    def forward(self, rows: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
        near = self.first(rows.reshape(-1, *SHAPE)).relu()
        cells = (near + self.second(near)).relu().flatten(2).mT
        return self.policy(cells)[..., 0], self.value(torch.cat([cells.mean(1), cells.amax(1)], 1))[:, 0].tanh()


def features(states: Sequence[pyspiel.State]) -> np.ndarray:
    """A row for each state: OpenSpiel's planes, and one for the player to move."""
    rows = np.empty((len(states), FEATURES), np.float32)
    for row, state in zip(rows, states):
        OBSERVATION.set_from(state, 0)
        row[:-ACTIONS], row[-ACTIONS:] = OBSERVATION.tensor, 1 - 2 * (state.move_number() % 2)
    return rows


class Node:
    """A position in a search tree. `total` sums its values for the first player."""

    def __init__(self, prior: float = 1.0, action: int = -1) -> None:
        self.prior, self.action = prior, action
        self.visits, self.total = 0, 0.0
        self.children: list[Node] = []
        self.untried: list[tuple[float, int]] = []

    def descend(self, state: pyspiel.State) -> list[Node]:
        """Follows the PUCT rule to a leaf, and plays its moves on `state`."""
        path = [self]
        while path[-1].children or path[-1].untried:
            path.append(path[-1].select(1 - 2 * state.current_player()))
            state.apply_action(path[-1].action)
        return path

    def select(self, sign: int) -> Node:
        # Of the moves without a visit, only the likeliest can be chosen.
        if self.untried and (not self.children or self.children[-1].visits):
            self.children.append(Node(*self.untried.pop()))
        bonus, mean = EXPLORATION * math.sqrt(self.visits), self.total / self.visits
        return max(
            self.children,
            key=lambda it: sign * (it.total / it.visits if it.visits else mean) + bonus * it.prior / (1 + it.visits),
        )

    def expand(self, legal: list[int], policy: list[float], rng: np.random.RandomState | None) -> None:
        weights = [policy[action] for action in legal]
        priors = np.divide(weights, sum(weights) or 1.0)
        if rng:
            priors += NOISE * (rng.dirichlet([0.5] * len(legal)) - priors)
        self.untried = sorted(zip(priors.tolist(), legal))


def search(
    net: nn.Module, states: Sequence[pyspiel.State], simulations: int, rng: np.random.RandomState | None = None
) -> np.ndarray:
    """Each move's share of the visits, for each state. The trees share batches, and `rng` adds noise at their roots."""
    roots = [Node() for _ in states]
    for _ in range(simulations):
        leaves = [state.clone() for state in states]
        paths = [root.descend(leaf) for root, leaf in zip(roots, leaves)]
        with torch.inference_mode():
            logits, values = net(torch.from_numpy(features(leaves)))
        for leaf, path, policy, value in zip(leaves, paths, logits.softmax(1).tolist(), values.tolist()):
            if leaf.is_terminal():
                value = leaf.returns()[0]
            else:
                path[-1].expand(leaf.legal_actions(), policy, rng if len(path) == 1 else None)
            for node in path:
                node.visits += 1
                node.total += value
    visits = np.zeros((len(roots), ACTIONS))
    for row, root in zip(visits, roots):
        row[[child.action for child in root.children]] = [child.visits for child in root.children]
    return visits / visits.sum(1, keepdims=True)


def selfplay(net: nn.Module, games: int, simulations: int, seed: int) -> np.ndarray:
    """One row for each position: its features, the search's policy and the game's result."""
    rng, states, seen = np.random.RandomState(seed), [GAME.new_initial_state() for _ in range(games)], []
    while states := [state for state in states if not state.is_terminal()]:
        for state, inputs, policy in zip(states, features(states), search(net, states, simulations, rng)):
            seen.append((inputs, policy, state))
            is_early = state.move_number() < SAMPLED_PLIES
            state.apply_action(rng.choice(ACTIONS, p=policy) if is_early else policy.argmax())
    return np.array([np.hstack([inputs, policy, state.returns()[0]]) for inputs, policy, state in seen], np.float16)


def learn(net: nn.Module, adam: torch.optim.Optimizer, rows: np.ndarray, samples: int, seed: int) -> dict[str, float]:
    """Trains on random rows, and returns the mean losses."""
    rng, losses = np.random.RandomState(seed), []
    for _ in range(max(1, samples // BATCH)):
        batch = torch.from_numpy(rows[rng.randint(len(rows), size=BATCH)]).float()
        inputs, policy, result = batch.split([FEATURES, ACTIONS, 1], 1)
        logits, values = net(inputs)
        policy_loss = nn.functional.cross_entropy(logits, policy)
        value_loss = nn.functional.mse_loss(values, result[:, 0])
        adam.zero_grad()
        (policy_loss + value_loss).backward()
        adam.step()
        losses.append([policy_loss.item(), value_loss.item()])
    policy_loss, value_loss = np.mean(losses, 0)
    return {"loss": policy_loss + value_loss, "policy_loss": policy_loss, "value_loss": value_loss}


def match(nets: Sequence[nn.Module | None], simulations: int, seed: int) -> list[float]:
    """The returns of one game from a random opening. `None` plays by OpenSpiel's MCTS with random rollouts."""
    rng, state = np.random.RandomState(seed), GAME.new_initial_state()
    rollouts = pyspiel.RandomRolloutEvaluator(1, rng.randint(2**31))
    plain = pyspiel.MCTSBot(
        GAME, rollouts, 2.0, simulations, max_memory_mb=100, solve=False, seed=rng.randint(2**31), verbose=False
    )
    for _ in range(OPENING_PLIES):
        state.apply_action(rng.choice(state.legal_actions()))
    while not state.is_terminal():
        net = nets[state.current_player()]
        state.apply_action(plain.step(state) if net is None else search(net, [state], simulations).argmax())
    return list(state.returns())
