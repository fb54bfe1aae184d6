"""A game runner for chess variants and shogi: UCI engines play, and pyffish judges."""

from __future__ import annotations

import argparse
import contextlib
import json
import queue
import random
import re
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

import pyffish

START_SECONDS = 300  # An engine may load a large net.


class Fault(Exception):
    """A forfeit. Its arguments are the contract's `fault` and `detail`."""


class Engine:
    """One process of a contestant, and its clock."""

    def __init__(self, contestant: dict[str, Any], options: list[dict[str, Any]]) -> None:
        self.name: str = contestant["name"]
        self.limit: dict[str, Any] = contestant["limit"]
        self.clock: dict[str, int] = self.limit.get("clock", {})
        self.left_ms = 0.0
        self.lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self.process = subprocess.Popen(
            contestant["argv"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, errors="replace", bufsize=1
        )
        threading.Thread(target=self.listen, daemon=True).start()
        try:
            offer = self.ask("uci", "uciok", START_SECONDS).lower()
            for option in options:
                name = option["name"]
                value = option["value"] if isinstance(option["value"], str) else json.dumps(option["value"])
                # Engines ignore what they do not know, and would play chess in place of an unknown variant.
                choice = rf".* var {re.escape(value)}\s" if name == "UCI_Variant" else ""
                if not re.search(f"option name {re.escape(name.lower())} type {choice}", offer):
                    raise ValueError(f"{self.name} does not offer {name}={value}")
                self.ask(f"setoption name {name} value {value}\nisready", "readyok", START_SECONDS)
        except Fault as fault:
            raise ValueError(f"{self.name} does not start: {fault.args[1]}") from fault

    def listen(self) -> None:
        for line in self.process.stdout or []:
            self.lines.put(line)
        self.lines.put(None)

    def ask(self, command: str, last_word: str, seconds: float, timed: bool = False) -> str:
        """Returns the reply. Unless it is timed, `seconds` limits only the silence between its lines."""
        end = time.monotonic() + seconds
        with contextlib.suppress(BrokenPipeError):  # The end of the output reports the crash.
            print(command, file=self.process.stdin)
        reply: list[str] = []
        with contextlib.suppress(queue.Empty):
            while (wait := end - time.monotonic() if timed else seconds) > 0:
                if (line := self.lines.get(timeout=wait)) is None:
                    raise Fault("crash", f"{self.name} exits before {last_word}")
                reply.append(line)
                if line.split()[:1] == [last_word]:
                    return "".join(reply)
        raise Fault("time_loss" if timed else "hang", f"{self.name} sends no {last_word} in {seconds:.3f} s")

    def think(self, position: str, players: dict[str, Engine], moved: int, pair: dict[str, Any]) -> tuple[str, str]:
        """Returns a move and its comment. `moved` counts this side's earlier moves."""
        words = [f"{key.removesuffix('_ms')} {value}" for key, value in self.limit.items() if key != "clock"]
        for side, it in players.items():
            if self.clock and it.clock:
                words.append(f"{side}time {max(1, int(it.left_ms))} {side}inc {it.clock.get('increment_ms', 0)}")
        if period := self.clock.get("moves"):
            words.append(f"movestogo {period - moved % period}")
        allowed_ms = self.left_ms if self.clock else self.limit.get("movetime_ms")
        wait_ms = pair["reply_timeout_ms"] if allowed_ms is None else allowed_ms + pair["time_margin_ms"]
        began = time.monotonic()
        reply = self.ask(f"{position}\ngo {' '.join(words)}", "bestmove", wait_ms / 1000, allowed_ms is not None)
        used = time.monotonic() - began
        self.left_ms = max(0, self.left_ms - used * 1000) + self.clock.get("increment_ms", 0)
        if period and (moved + 1) % period == 0:
            self.left_ms += self.clock["base_ms"]
        return "".join(reply.splitlines()[-1].split()[1:2]), f"{used:.3f}s"


def ending(variant: str, fen: str, moves: list[str]) -> tuple[int, str] | None:
    """Returns the value and the reason of a finished game. As in pyffish, the value is for the side to move."""
    over, value = pyffish.is_immediate_game_end(variant, fen, moves)
    if over:
        return value, "rule of the variant"
    if not pyffish.legal_moves(variant, fen, moves):
        return pyffish.game_result(variant, fen, moves), "no legal move"
    # These are not always draws: perpetual check loses in shogi.
    over, value = pyffish.is_optional_game_end(variant, fen, moves)
    if over:
        return value, "repetition or move count"
    return (0, "insufficient material") if all(pyffish.has_insufficient_material(variant, fen, moves)) else None


def opening(variant: str, number: int, book: list[str] | None, plies: int) -> tuple[str, list[str]]:
    """Returns a FEN and the moves after it, which depend only on the number."""
    if book is not None:
        if number >= len(book):
            raise ValueError(f"the book has {len(book)} positions, so pass --runner-openings {len(book)}")
        if pyffish.validate_fen(book[number], variant) != pyffish.FEN_OK or ending(variant, book[number], []):
            raise ValueError(f"no game of {variant} can start from {book[number]}")
        return pyffish.get_fen(variant, book[number], []), []
    fen = pyffish.start_fen(variant)
    rng = random.Random(number)
    for _ in range(100):
        moves: list[str] = []
        while not ending(variant, fen, moves):
            if len(moves) >= plies:
                return fen, moves
            moves.append(rng.choice(sorted(pyffish.legal_moves(variant, fen, moves))))
    raise ValueError(f"random games of {variant} end within {plies} plies, so lower --opening-plies")


def play(variant: str, fen: str, start: list[str], players: dict[str, Engine], pair: dict[str, Any]) -> dict[str, Any]:
    """Plays one game between the players of "w" and "b", and returns its report."""
    moves = list(start)
    comments = ["book"] * len(moves)
    turns = "wb" if fen.split()[1] == "w" else "bw"
    report: dict[str, Any] = {"moves": moves}
    try:
        for side in turns:
            engine = players[side]
            engine.left_ms = engine.clock.get("base_ms") or engine.clock.get("increment_ms", 0)
            engine.ask("ucinewgame\nisready", "readyok", pair["reply_timeout_ms"] / 1000)
        while not (end := ending(variant, fen, moves)) and len(moves) < pair["plies_max"]:
            side = turns[len(moves) % 2]
            position = " ".join(["position fen", fen, "moves", *moves])
            move, comment = players[side].think(position, players, len(moves) // 2, pair)
            if move not in pyffish.legal_moves(variant, fen, moves):
                raise Fault("illegal_move", f"{players[side].name} plays the illegal move {move[:20]!r}")
            moves.append(move)
            comments.append(comment)
        side = turns[len(moves) % 2]
        report["cut_at_plies_max"] = not end
        value, reason = end or (0, "ply limit")
    except Fault as fault:
        # It may still be searching, and its late move must not reach the next game.
        players[side].process.kill()
        players[side].process.wait()
        report["fault"], report["detail"] = fault.args
        value = -1
        reason = report["detail"].replace("}", ")")
    result = "1/2-1/2" if value == 0 else "1-0" if (value > 0) == (side == "w") else "0-1"
    tags = {"Event": "?", "Site": "?", "Date": "????.??.??", "Round": str(pair["index"] + 1)}
    tags |= {"White": players["w"].name, "Black": players["b"].name, "Result": result}
    tags |= {"Variant": variant, "SetUp": "1", "FEN": fen}
    return report | {"result": result, "pgn": pgn(tags, moves, comments, reason)}


def pgn(tags: dict[str, str], moves: list[str], comments: list[str], reason: str) -> str:
    """Some readers need each comment on its move's line, and only one comment for each move."""
    fields = tags["FEN"].split()
    first_ply = 2 * int(fields[-1]) + (fields[1] == "b")
    names = pyffish.get_san_moves(tags["Variant"], tags["FEN"], moves, False, pyffish.NOTATION_SAN)
    lines = [f"[{tag} {json.dumps(value, ensure_ascii=False)}]" for tag, value in tags.items()] + [""]
    for ply, (name, comment) in enumerate(zip(names, comments), first_ply):
        lines.append(f"{ply // 2}{'...' if ply % 2 else '.'} {name} {{{comment}}}")
    last = f"{lines.pop()[:-1]}, {reason}}}" if moves else f"{{{reason}}}"
    return "\n".join([*lines, last, tags["Result"], ""])


def play_pair(pair: dict[str, Any], engines: dict[str, Engine], book: list[str] | None, plies: int) -> list[Any]:
    contestants = pair["contestants"]
    options = [
        it if isinstance(it, list) else [{"name": name, "value": value} for name, value in it.items()]
        for it in pair.get("ordered_options") or [it.get("options", {}) for it in contestants]
    ]
    settings = [{it["name"]: it["value"] for it in own} for own in options]
    variant, other = (it.get("UCI_Variant") for it in settings)
    if variant is None or variant != other:
        raise ValueError(f"both contestants need the same option UCI_Variant, but have {variant} and {other}")
    if variant not in pyffish.variants():
        raise ValueError(f"pyffish does not know the variant {variant}")
    if any(it.get("UCI_Chess960") in (True, "true") for it in settings):
        raise ValueError("this runner does not support UCI_Chess960, which changes how castling is written")
    fen, start = opening(variant, pair["opening"], book, plies)
    games = []
    for sides in ("wb", "bw") if fen.split()[1] == "w" else ("bw", "wb"):
        # A worker of a tournament changes between match-ups, so the key holds all that defines an engine.
        keys = [json.dumps(it) for it in zip(contestants, options)]
        for key in [key for key, it in engines.items() if key not in keys or it.process.poll() is not None]:
            engines[key].process.kill()
            engines.pop(key).process.wait()
        for key, contestant, own in zip(keys, contestants, options):
            engines[key] = engines.get(key) or Engine(contestant, own)
        game = play(variant, fen, start, {side: engines[key] for side, key in zip(sides, keys)}, pair)
        own_win = "1-0" if sides[0] == "w" else "0-1"
        games.append(game | {"score": {own_win: "win", "1/2-1/2": "draw"}.get(game["result"], "loss")})
    return games


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--book", type=Path, help="a file with one FEN on each line")
    parser.add_argument("--opening-plies", type=int, default=6, help="random plies without a book")
    flags = parser.parse_args()
    book = [line.strip() for line in flags.book.read_text().splitlines() if line.strip()] if flags.book else None
    engines: dict[str, Engine] = {}
    for task in map(json.loads, sys.stdin):
        reply: dict[str, Any]
        try:
            reply = {"result": {"games": play_pair(task["payload"], engines, book, flags.opening_plies)}}
        except OSError as error:
            reply = {"error": f"cannot run on this node: {error}"}
        except ValueError as error:
            reply = {"error": str(error)}
        print(json.dumps({"id": task["id"], **reply}), flush=True)
        if "error" in reply:
            return  # The agent then ends any half-started engine, with the rest of the process group.


if __name__ == "__main__":
    main()
