"""Replays a PGN file with python-chess, checks each ending, and prints the number of games."""

import sys
from pathlib import Path

import chess.pgn


def check(game: chess.pgn.Game) -> None:
    assert not game.errors, game.errors
    board = game.end().board()
    assert board.is_valid(), game
    assert len(board.move_stack) == int(game.headers["PlyCount"]), game
    for ending, holds in {
        "checkmate": board.is_checkmate(),
        "stalemate": board.is_stalemate(),
        "threefold repetition": board.is_repetition(),
        "fifty moves": board.is_fifty_moves(),
    }.items():
        assert holds == (ending in str(game)), game
    if board.is_game_over():
        assert board.result() == game.headers["Result"], game


with Path(sys.argv[1]).open(encoding="utf-8") as file:
    games = list(iter(lambda: chess.pgn.read_game(file), None))
for one in games:
    check(one)
print(len(games))
