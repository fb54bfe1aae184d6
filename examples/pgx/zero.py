"""Gumbel AlphaZero for Connect Four in JAX. It works on whole batches, and knows nothing of RingRift."""

from __future__ import annotations

import functools
import math
from typing import Any

import jax
import jax.numpy as jnp
import mctx
import optax
import pgx

Params = dict[str, Any]

GAME = pgx.make("connect_four")
PLIES_MAX = 42
OPENING_PLIES = 4
"""Matches begin with so many random moves, so that each seed gives another game."""
WIDTH = 128
ADAM = optax.scale_by_adam()


def new_network(seed: int) -> Params:
    sizes = [math.prod(GAME.observation_shape), WIDTH, WIDTH, GAME.num_actions + 1]
    params = {}
    for at, key in enumerate(jax.random.split(jax.random.key(seed), len(sizes) - 1)):
        params[f"w{at}"] = jax.random.normal(key, sizes[at : at + 2]) / math.sqrt(sizes[at])
        params[f"b{at}"] = jnp.zeros(sizes[at + 1])
    return params


def forward(params: Params, boards: Any) -> tuple[Any, Any]:
    """The logits of the moves, and the value for the player to move."""
    hidden = boards.reshape(len(boards), -1).astype(jnp.float32)
    for at in range(len(params) // 2):
        hidden = jax.nn.relu(hidden) @ params[f"w{at}"] + params[f"b{at}"]
    return hidden[:, 1:], jnp.tanh(hidden[:, 0])


def of_player(values: Any, player: Any) -> Any:
    return jnp.where(player == 0, values[..., 0], values[..., 1])


def expand(params: Params, _key: Any, move: Any, before: Any) -> tuple[Any, Any]:
    state = jax.vmap(GAME.step)(before, move)
    logits, value = forward(params, state.observation)
    node = mctx.RecurrentFnOutput(
        reward=of_player(state.rewards, before.current_player),
        discount=jnp.where(state.terminated, 0.0, -1.0),
        prior_logits=jnp.where(state.legal_action_mask, logits, -1e9),
        value=jnp.where(state.terminated, 0.0, value),
    )
    return node, state


def search(params: Params, key: Any, state: Any, simulations: int, noise: float) -> Any:
    logits, value = forward(params, state.observation)
    root = mctx.RootFnOutput(prior_logits=logits, value=value, embedding=state)
    illegal = ~state.legal_action_mask
    return mctx.gumbel_muzero_policy(params, key, root, expand, simulations, illegal, gumbel_scale=noise)


def selfplay(params: Params, key: Any, games: int, simulations: int) -> tuple[dict[str, Any], Any]:
    """The boards and their targets by ply and game, and which of them were played."""

    def ply(state: Any, key: Any) -> tuple[Any, Any]:
        found = search(params, key, state, simulations, noise=1)
        after = jax.vmap(GAME.step)(state, found.action)
        return after, (state, found.action_weights, after.rewards)

    start = jax.vmap(GAME.init)(jax.random.split(key, games))
    _, (states, policies, rewards) = jax.lax.scan(ply, start, jax.random.split(key, PLIES_MAX))
    values = of_player(rewards.sum(0), states.current_player)
    return {"boards": states.observation, "policies": policies, "values": values}, ~states.terminated


def learn(params: Params, adam: Any, rows: dict[str, Any], rate: float) -> tuple[Params, Any, dict[str, Any]]:
    def loss(params: Params) -> tuple[Any, dict[str, Any]]:
        logits, values = forward(params, rows["boards"])
        policy = optax.softmax_cross_entropy(logits, rows["policies"]).mean()
        value = optax.squared_error(values, rows["values"]).mean()
        return policy + value, {"loss": policy + value, "policy_loss": policy, "value_loss": value}

    gradients, losses = jax.grad(loss, has_aux=True)(params)
    steps, adam = ADAM.update(gradients, adam)
    return jax.tree.map(lambda weight, step: weight - rate * step, params, steps), adam, losses


def choose(params: Params | None, keys: Any, state: Any, simulations: int) -> Any:
    if params is None:
        return jax.vmap(jax.random.categorical)(keys, jnp.log(state.legal_action_mask))
    return search(params, keys[0], state, simulations, noise=0).action


def match(seats: list[Params | None], seeds: Any, simulations: int) -> tuple[Any, Any]:
    """A game for each seed: the first seat's return, and the moves, padded with -1. `None` plays at random."""
    keys = jax.vmap(jax.random.key)(seeds)
    start = jax.vmap(GAME.init)(keys)
    players = [functools.partial(choose, seat, simulations=simulations) for seat in (*seats, None)]

    def ply(carry: Any) -> Any:
        number, state, returns, moves = carry
        own = jax.vmap(jax.random.fold_in, (0, None))(keys, number)
        move = jax.lax.switch(jnp.where(number < OPENING_PLIES, 2, number % 2), players, own, state)
        after, moves = jax.vmap(GAME.step)(state, move), moves.at[:, number].set(jnp.where(state.terminated, -1, move))
        return number + 1, after, returns + of_player(after.rewards, start.current_player), moves

    empty = 0, start, jnp.zeros(len(seeds)), jnp.full((len(seeds), PLIES_MAX), -1)
    *_, returns, moves = jax.lax.while_loop(lambda carry: ~carry[1].terminated.all(), ply, empty)
    return returns, moves
