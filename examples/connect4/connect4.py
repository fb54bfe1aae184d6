"""Connect Four, and a linear model that judges its positions. This file does not import RingRift.

`python3 connect4.py weights.json` plays a model against random moves.
"""

from __future__ import annotations

import json
import math
import random
import sys
from collections import Counter
from pathlib import Path
from typing import NamedTuple

Weights = dict[str, float]
"""A weight for each way to fill a line of four cells, with either side to move. Missing weights are 0."""

ROWS, COLUMNS = 6, 7
EMPTY = "." * (ROWS * COLUMNS)
"""A board has a character for each cell, from the bottom row up. The first player is x, and the second o."""

LINES = [
    slice(row * COLUMNS + column, (row + 3 * up) * COLUMNS + column + 3 * right + 1, up * COLUMNS + right)
    for row in range(ROWS)
    for column in range(COLUMNS)
    for up, right in [(0, 1), (1, 0), (1, 1), (1, -1)]
    if row + 3 * up < ROWS and 0 <= column + 3 * right < COLUMNS
]
RANDOM: Weights = {}
"""Without weights all moves look equally good, so this model moves at random."""
LEARNING_RATE = 0.00002
LAMBDA = 0.7


class Game(NamedTuple):
    moves: str
    """The column of each move."""
    result: int


def side_to_move(board: str) -> str:
    return "o" if board.count(".") % 2 else "x"


def drop(board: str, column: int) -> str:
    """Returns the board after a move. Columns count from 1."""
    cell = board[column - 1 :: COLUMNS].index(".") * COLUMNS + column - 1
    return board[:cell] + side_to_move(board) + board[cell + 1 :]


def result(board: str) -> int | None:
    """Returns 1 if x has won, -1 if o has won, 0 for a draw, and None if the game goes on."""
    lines = [board[line] for line in LINES]
    if "xxxx" in lines:
        return 1
    if "oooo" in lines:
        return -1
    return None if "." in board else 0


def features(board: str) -> list[str]:
    """Returns the contents of each line and the side to move, such as `xx.x o`."""
    to_move = side_to_move(board)
    return [f"{board[line]} {to_move}" for line in LINES]


def value(weights: Weights, board: str) -> float:
    """Predicts the result."""
    return math.tanh(sum(weights.get(feature, 0) for feature in features(board)))


def play(first: Weights, second: Weights, exploration: float = 0) -> Game:
    """Plays one game, in which a share of the moves, `exploration`, is random."""
    board, moves = EMPTY, ""
    while (outcome := result(board)) is None:
        weights, sign = (second, -1) if len(moves) % 2 else (first, 1)
        columns = [column for column, top in enumerate(board[-COLUMNS:], 1) if top == "."]
        random.shuffle(columns)
        # The first move of each side is always random, so that the games between two models differ.
        if len(moves) < 2 or random.random() < exploration:
            choice = columns[0]
        else:
            choice = max(columns, key=lambda column: sign * value(weights, drop(board, column)))
        board, moves = drop(board, choice), moves + str(choice)
    return Game(moves, outcome)


def learn(weights: Weights, games: list[str], samples: int) -> float:
    """Fits the weights to about so many positions of these games by TD(lambda). Returns the mean squared error."""
    errors: list[float] = []
    while len(errors) < samples:
        boards = [EMPTY]
        for move in random.choice(games):
            boards.append(drop(boards[-1], int(move)))
        target = float(result(boards[-1]) or 0)
        for board in reversed(boards[1:]):
            predicted = value(weights, board)
            error = target - predicted
            for feature in features(board):
                weights[feature] = weights.get(feature, 0) + LEARNING_RATE * error
            errors.append(error**2)
            target = predicted + LAMBDA * error
    return sum(errors) / len(errors)


def main() -> None:
    weights = json.loads(Path(sys.argv[1]).read_text())
    random.seed(0)
    results = Counter(play(weights, RANDOM).result for _ in range(500))
    results.update(-play(RANDOM, weights).result for _ in range(500))
    print(f"against random moves: {results[1]} wins, {results[0]} draws, {results[-1]} losses")


if __name__ == "__main__":
    main()
