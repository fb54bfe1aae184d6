"""Trains examples/openspiel on three agents, through a killed node and a change of the learning rate."""

from __future__ import annotations

import argparse
import contextlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from matplotlib.figure import Figure
from nodes import Agents

import ringrift

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/openspiel"
SHORT = 'loop.games, loop.games_per_shard, loop.generations, loop.settings["simulations"] = 30, 10, 6, 8\n'
LOWER_RATE = 0.001
STEP_SECONDS_MAX = 600
BEGAN = time.monotonic()


def say(text: str) -> None:
    print(f"[{time.monotonic() - BEGAN:3.0f} s] {text}", flush=True)


def type_command(*words: str, check: bool = True) -> None:
    say(f"$ ringrift {shlex.join(words)}")
    subprocess.run(["ringrift", *words], stdin=subprocess.DEVNULL, check=check, timeout=STEP_SECONDS_MAX)


def node_with_checkpoint(client: ringrift.Client, run: ringrift.Run) -> str | None:
    """The trainer's node as soon as it has stored a checkpoint; `None` if it has finished before."""
    end = time.monotonic() + STEP_SECONDS_MAX
    while time.monotonic() < end:
        # The run exists only once its generation is played.
        with contextlib.suppress(ringrift.RingRiftError):
            task = run.task(0)
            if task["status"] in ("done", "failed"):
                return None
            if task.get("node_id") and client._agents.get(f"/work/{task['work_id']}").get("checkpoint"):
                return task["node_id"]
        time.sleep(0.05)
    raise SystemExit(f"{run.run_id} stored no checkpoint within {STEP_SECONDS_MAX} s")


def kill_trainer(agents: Agents, generation: int) -> bool:
    """Returns whether the kill interrupted the step, which takes about a second."""
    run = agents.client.run(f"hex.g{generation}.train")
    node = node_with_checkpoint(agents.client, run)
    if node is None:
        return False
    number = int(node.removeprefix("n"))
    agents.running[number].kill()
    agents.running[number].wait()
    say(f"killed {node} while it trained g{generation}")
    run.check(run.wait(timeout=STEP_SECONDS_MAX))
    successor = run.task(0)["node_id"]
    if successor != node:
        resumed = re.search("resuming .*", run.logs())
        if resumed is None:
            raise SystemExit(f"{successor} did not resume from the checkpoint:\n{run.logs()}")
        say(f"{successor} took over: {resumed[0]}")
    agents.running[number] = agents.spawn(number)
    say(f"restarted {node}")
    return successor != node


def train(agents: Agents, generations: int) -> tuple[list[dict[str, Any]], int]:
    """The metrics of the trained models, and the generation whose trainer was killed."""
    training, killed = agents.client.training("hex"), 0
    for generation in range(1, generations + 1):
        if not killed and generation >= generations // 4 and kill_trainer(agents, generation):
            killed = generation
        training.wait(timeout=STEP_SECONDS_MAX, generation=generation)
        rows = {row["generation"]: row for row in training.metrics()}
        figures = ", ".join(f"{name} {rows[generation][name]:.3f}" for name in ("policy_loss", "value_loss", "lr"))
        scores = [f"; g{at} won {it['score/mcts']:.0%} against MCTS" for at, it in rows.items() if "score/mcts" in it]
        say(f"g{generation}: {figures}{''.join(scores[-1:])}")
        if generation == max(1, generations // 2 - 2):
            type_command("training", "update", "hex", f"lr={LOWER_RATE}")
    training.wait(timeout=STEP_SECONDS_MAX)
    metrics = list(training.metrics())
    if not killed or metrics[-1]["lr"] != LOWER_RATE or "score/mcts" not in metrics[-1]:
        raise SystemExit(f"the kill (g{killed}), the new rate or the last score is missing: {metrics[-1]}")
    return metrics, killed


def plot(rows: list[dict[str, Any]], killed: int, picture: Path) -> None:
    def curve(name: str) -> tuple[list[int], list[float]]:
        return [row["generation"] for row in rows if name in row], [row[name] for row in rows if name in row]

    figure = Figure(figsize=(8, 5.5), layout="constrained")
    strength, losses = figure.subplots(2, sharex=True, height_ratios=(3, 2))
    strength.plot(*curve("score/mcts"), marker="o", label="champion")
    strength.axhline(0.5, color="gray", label="as strong as MCTS")
    strength.set(title="5×5 Hex against plain MCTS, at equal simulations", ylabel="games won", ylim=(-0.03, 1.03))
    strength.yaxis.set_major_formatter("{x:.0%}")
    changed = next(row["generation"] for row in rows if row.get("lr") == LOWER_RATE)
    strength.axvline(killed, color="tab:red", linestyle=":", label="trainer's node killed")
    strength.axvline(changed, color="tab:green", linestyle="--", label=f"learning rate lowered to {LOWER_RATE}")
    for name in ("policy_loss", "value_loss"):
        losses.plot(*curve(name), marker=".", label=name)
    losses.set(xlabel="generation", ylabel="loss", ylim=0, xticks=curve("generation")[0])
    strength.legend()
    losses.legend()
    picture.parent.mkdir(parents=True, exist_ok=True)
    figure.savefig(picture)
    say(f"wrote {picture}")


def gauntlet(client: ringrift.Client, pairs: int) -> str | None:
    type_command(
        *("gauntlet", "run", "--run-id", "final", "--upload", ".", "--env", "PYTHONPATH", "--seed", "1"),
        *("--runner", f"{shlex.quote(sys.executable)} -m ringrift.loop serve loop.py"),
        *("--candidate", f"champion=ringrift-data:{client.training('hex').model()}@nodes=1"),
        *("--baseline", "mcts=mcts@nodes=1", "--elo1", "50", "--pairs-max", str(pairs)),
        check=False,
    )
    return client.run("final").status().get("verdict")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("picture", type=lambda text: Path(text).absolute(), help="the PNG file to write")
    parser.add_argument("--short", action="store_true", help="few games and simulations; any verdict passes")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="demo") as directory, Agents(Path(directory), slots=1) as agents:
        os.environ.pop("RINGRIFT_CLUSTER_AUTH_TOKEN", None)
        os.environ["RINGRIFT_CLUSTER_AUTH_TOKEN_FILE"] = str(agents.token)
        os.environ["RINGRIFT_AGENTS"] = ",".join(agents.addresses)
        say("three agents run, each in a directory of its own")
        os.chdir(shutil.copytree(EXAMPLE, Path(directory, "project")))
        # A step takes only a second here, and the kill needs a checkpoint.
        text = Path("loop.py").read_text().replace("step.parts()", "step.parts(seconds=0)")
        Path("loop.py").write_text(text + (SHORT if given.short else ""))
        type_command("training", "try", "loop.py")
        type_command("training", "start", "loop.py")
        plot(*train(agents, agents.client.training("hex").status()["generations_max"]), given.picture)
        type_command("training", "show", "hex")
        verdict = gauntlet(agents.client, 10 if given.short else 300)
    if verdict != "promote" and not (given.short and verdict):
        raise SystemExit(f"the champion did not beat MCTS: the verdict is {verdict}")
    say("done")


if __name__ == "__main__":
    main()
