"""Plays Fairy-Stockfish through examples/variants, on one agent that gets the runner by upload."""

from __future__ import annotations

import json
import shlex
import tempfile
from pathlib import Path
from typing import Any

from nodes import START_SECONDS, Agents, wait_for

import ringrift

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/variants"
ENGINE = "/usr/games/fairy-stockfish"
STRONG = f"strong={ENGINE}@nodes=600"
WEAK = f"weak={ENGINE}@nodes=30"
PAIRS = 6
# Its argument is the shell command with which it answers `go`.
STAND_IN = """
while read -r word _; do
  case $word in
    uci) echo 'option name UCI_Variant type combo default chess var 3check'; echo uciok ;;
    isready) echo readyok ;;
    go) eval "$1" ;;
  esac
done
"""


class OneAgent(Agents):
    def start(self) -> None:
        """`Agents` waits for three voters."""
        (self.folder / "0").mkdir()
        self.running.append(self.spawn(0))
        wait_for("the agent writes the secret", START_SECONDS, self.token.exists)
        self.client = ringrift.Client(self.addresses, token_file=self.token)
        wait_for("the agent votes", START_SECONDS, lambda: self.client.status()["voters_alive"] == 1)


def tournament(agent: Agents, name: str, second: str, *flags: str, runner: str = "") -> tuple[int, str]:
    """Returns the exit status and the output."""
    command = ["tournament", "run", "--run-id", name, "--seed", "1", "--upload", str(EXAMPLE)]
    command += ["--runner", f"python3 runner.py {runner}", "--contestant", STRONG, "--contestant", second]
    done = agent.type(*command, *flags)
    return done.returncode, (done.stdout + done.stderr).decode()


def play(agent: Agents, name: str, variant: str, second: str, pairs: int, *flags: str, runner: str = "") -> list[Any]:
    """Returns the games, whose scores are those of the strong engine."""
    options = ["--option", f"UCI_Variant={variant}", "--pairs", str(pairs)]
    status, output = tournament(agent, name, second, *options, *flags, runner=runner)
    assert status == 0, output
    games = [game for line in agent.type("games", name).stdout.splitlines() for game in json.loads(line)["games"]]
    assert len(games) == 2 * pairs, games
    return games


def check_strength(agent: Agents, variant: str) -> None:
    games = play(agent, variant, variant, WEAK, PAIRS)
    for game in games:
        assert "fault" not in game, game
        assert f'[Variant "{variant}"]' in game["pgn"], game
        assert sum(line.endswith("}") for line in game["pgn"].splitlines()) == len(game["moves"]), game
    wins = sum(game["score"] == "win" for game in games)
    print(f"{variant}: 600 nodes win {wins} of {len(games)} games against 30")
    assert wins >= 0.75 * len(games)


def check_forfeit(agent: Agents, fault: str, answer: str, limit: str) -> None:
    script = agent.folder / "stand-in.sh"
    script.write_text(STAND_IN)
    broken = f"broken={shlex.join(['sh', str(script), answer])}@{limit}"
    games = play(agent, fault.replace("_", "-"), "3check", broken, 1, "--reply-timeout", "2")
    assert [(game["score"], game.get("fault")) for game in games] == [("win", fault)] * 2, games
    print(f"{fault}: {games[0]['detail']}")


def check_endings(agent: Agents) -> None:
    """Each game ends after one move. The side without a move wins in giveaway, and loses in the others."""
    for variant, fen, result in [
        ("giveaway", "8/8/8/8/8/8/r7/R7 b - - 0 9", "1-0"),
        ("3check", "4k3/8/8/8/8/8/8/R3K3 w - - 1+3 0 9", "1-0"),
        ("kingofthehill", "8/8/4k3/8/8/8/8/K7 b - - 0 9", "0-1"),
        ("shogi", "4k4/9/4P4/9/9/9/9/9/4K4[G] w - - 0 9", "1-0"),
    ]:
        book = agent.folder / f"{variant}.fen"
        book.write_text(f"{fen}\n")
        equal = f"equal={ENGINE}@depth=4"
        games = play(agent, f"end-{variant}", variant, equal, 1, "--runner-openings", "1", runner=f"--book {book}")
        assert [(game["result"], len(game["moves"])) for game in games] == [(result, 1)] * 2, games
        scores = ["loss", "win"] if variant == "giveaway" else ["win", "loss"]
        assert [game["score"] for game in games] == scores, games
    print("endings: each has the right winner")


def check_refusals(agent: Agents) -> None:
    for name, options, message in [
        ("differ", ["strong:UCI_Variant=shogi", "weak:UCI_Variant=3check"], "need the same option UCI_Variant"),
        ("unknown", ["UCI_Variant=nonsense"], "pyffish does not know the variant nonsense"),
        ("misspelt", ["UCI_Variant=shogi", "Hsah=1"], "strong does not offer Hsah=1"),
    ]:
        status, output = tournament(agent, name, WEAK, "--pairs", "1", *(f"--option={it}" for it in options))
        assert status == 4 and message in output, output
        print(f"refused: {message}")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="variants") as name, OneAgent(Path(name), slots=1, count=1) as agent:
        for variant in ["giveaway", "3check", "shogi"]:
            check_strength(agent, variant)
        check_forfeit(agent, "illegal_move", "echo bestmove a1a1", "nodes=30")
        check_forfeit(agent, "crash", "exit", "nodes=30")
        check_forfeit(agent, "hang", "true", "nodes=30")
        check_forfeit(agent, "time_loss", "true", "tc=0.2+0.01")
        check_endings(agent)
        check_refusals(agent)


if __name__ == "__main__":
    main()
