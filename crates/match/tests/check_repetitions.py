"""Replays the lines of runner/repetition.rs with python-chess, and prints those in which it finds something else."""

import sys
from pathlib import Path

import chess


def agrees(line):
    is_chess960, start, moves, square, is_repetition = line.split(";")
    board = chess.Board(start, chess960=is_chess960 == "true")
    first, *others = moves.split()
    board.push_uci(first)
    if board.epd().split()[3] != square:
        return False
    for move in others:
        if board.is_repetition():
            return False
        board.push_uci(move)
    return board.is_repetition() == (is_repetition == "true")


lines = Path(sys.argv[1]).read_text().splitlines()
for line in lines:
    if not agrees(line):
        print(line)
print(len(lines), "games")
