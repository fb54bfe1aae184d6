"""Runs the recipes of the PyTorch guide, and evicts each at random moments. Then trains examples/ppo.

usage: pytorch.py [--seed N] [PART...]
"""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from nodes import Agents, wait_for

import ringrift

ROOT = Path(__file__).resolve().parents[3]
GUIDE = (ROOT / "docs/guides/pytorch.md").read_text()
EVICTIONS = 10
SECONDS_MAX = 600
PPO_SCORE_MIN = 0.8
PPO_GAMES = 2_000
REPORTED_PARTS = """
from ringrift.loop import saved

def reported_checkpoint():
    if ringrift.checkpoint():
        print("stored step", saved.latest().parts)

def reported_parts(step):
    saved.checkpoint = reported_checkpoint
    for number, part in enumerate(step.parts(100_000, seconds=1)):
        if number == 0 and step.rank == 0:
            print("starts at step", part.index)
        yield part
"""
LIGHTNING_TRAINER = """
class Module(Sums):
    def __init__(self, net):
        super().__init__()
        self.net = net

@loop.train(attempts=1, OPTIONS)
def train(net, step):
    rows = torch.cat([torch.load(shard / "rows.pt") for shard in step.window])
    trainer = lightning.Trainer(devices=2, max_steps=20, logger=False, enable_checkpointing=False)
    trainer.fit(Module(net), torch.utils.data.DataLoader(torch.utils.data.TensorDataset(rows), 64, num_workers=1))
    if trainer.is_global_zero:
        torch.save(net.state_dict(), step.out / "net.pt")
    return {"loss": trainer.callback_metrics["loss"], "world": trainer.world_size}
"""


def typed(*words, check=True):
    ended = subprocess.run(["ringrift", *words], capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    assert ended.returncode == 0 or not check, ended
    return ended.stdout + ended.stderr


def command_with(word):
    """The words of the guide's first command that has this one, without `ringrift`."""
    lines = "".join(re.findall(r"^```sh pytorch\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)).replace("\\\n", "")
    return next(shlex.split(line)[1:] for line in lines.splitlines() if word in line)


def running_item(client, run, start):
    """The item of a run's task, as soon as it has begun for this time."""
    found = {}

    def has_begun():
        task = client.run(run).task(0)
        assert task["status"] not in ("failed", "done"), (task, typed("logs", f"{run}/0"))
        if task.get("work_id"):
            found.update(client._agents.get(f"/work/{task['work_id']}"))
        return found.get("status") == "running" and found.get("starts", found["attempts"]) >= start

    wait_for(f"start {start} of {run}", SECONDS_MAX, has_begun)
    return found


def log_of(run, start):
    return typed("logs", f"{run}/0", "--attempt", str(start), check=False)


def evict_often(client, run, chance, saves_on_sigterm=True):
    """Returns the log of each start. A quarter of the evictions hit the start-up, and half move the task."""
    startup_seconds = 0.0
    for start in range(1, EVICTIONS + 2):
        node = running_item(client, run, start)["claimed_by"]
        began = time.monotonic()
        if 1 < start <= EVICTIONS and chance.random() < 0.25:
            time.sleep(chance.uniform(0, startup_seconds))
        else:
            wait_for(f"{run} trains", SECONDS_MAX, lambda start=start: "starts at step" in log_of(run, start))
            startup_seconds = time.monotonic() - began
            if start > EVICTIONS:
                break
            # An epoch can take longer than the pause below, and later attempts need a checkpoint to resume from.
            if start == 1 and not saves_on_sigterm:
                wait_for(f"{run} stores a checkpoint", SECONDS_MAX, lambda: "stored step" in log_of(run, 1))
            time.sleep(chance.uniform(0, 4))
        others = [f"n{number}" for number in range(3) if f"n{number}" != node and start % 2]
        for name in (*others, node):
            typed("drain", name, "--deadline", "1s", *(["--wait"] if name == node else []))
        if not others:
            running_item(client, run, start + 1)
        for name in (node, *others):
            typed("undrain", name)
    item = running_item(client, run, EVICTIONS + 1)
    assert item["attempts"] == 1 and "fallback" not in item, item
    return [log_of(run, start) for start in range(1, EVICTIONS + 2)]


def check_progress(name, logs):
    acknowledged, starts = 0, []
    for log in logs:
        assert "dirpath has changed" not in log, log
        for step in map(int, re.findall(r"starts at step (\d+)", log)):
            assert step >= acknowledged, f"{name} starts at {step}, although {acknowledged} was stored:\n{log}"
            starts.append(step)
        acknowledged = max([acknowledged, *map(int, re.findall(r"stored step (\d+)", log))])
    assert starts[-1] > 0, logs
    print(f"{name}: {EVICTIONS} evictions, no failure; the attempts that got so far began at the steps {starts}")


def recipe(client, chance, name):
    *words, length = command_with(f"with_{name}.py")
    assert "stored step" in typed(*words, length)
    words = [{"--wait": "--again"}.get(word, word) for word in words]
    typed(*words, "1000000000")
    # Lightning's recipe saves only at the end of an epoch.
    saves_on_sigterm = name != "lightning"
    logs = evict_often(client, name, chance, saves_on_sigterm)
    typed("cancel", name)
    check_progress(name, logs)
    if saves_on_sigterm:
        assert all("stored step" in log for log in logs[:-1] if "starts at step" in log), logs


def processes(client, chance):
    assert "loss=" in typed(*command_with("training try"))
    typed(*command_with("training start"))
    assert list(client.training("sums").metrics())[-1]["loss"] < 1
    text = Path("loop.py").read_text().replace('"sums"', '"long"').replace("step.parts()", "reported_parts(step)")
    Path("long.py").write_text(text + REPORTED_PARTS)
    typed("training", "start", "long.py", "learning.reuse_milli=32000000")
    logs = evict_often(client, "long.g1.train", chance)
    typed("training", "pause", "long")
    typed("cancel", "long.g1.train", check=False)
    check_progress("processes", logs)


def lightning_in_workers(client):
    """Lightning uses the ranks of `processes`, and its own way to start them fails with the remedy."""
    common = Path("loop.py").read_text().partition("@loop.train")[0]
    common += "import lightning\nfrom with_lightning import Sums\n"
    for name, options in [("ranks", "processes=2"), ("alone", "")]:
        trainer = LIGHTNING_TRAINER.replace("OPTIONS", options)
        Path(f"{name}.py").write_text(common.replace('"sums"', repr(name)) + trainer)
    assert "world=2" in typed("training", "try", "ranks.py")
    typed("training", "start", "ranks.py", "--wait")
    assert [row.get("world") for row in list(client.training("ranks").metrics())[1:]] == [2, 2]
    remedy = "@loop.train(processes=N)"
    assert remedy in typed("training", "try", "alone.py", check=False)
    typed("training", "start", "alone.py")
    wait_for("the remedy", SECONDS_MAX, lambda: remedy in typed("training", "show", "alone"))
    typed("training", "pause", "alone")

    def fit(strategy):
        import lightning
        import model
        import torch
        from with_lightning import Sums

        trainer = lightning.Trainer(devices=2, strategy=strategy, max_steps=5, logger=False, enable_checkpointing=False)
        trainer.fit(Sums(), torch.utils.data.DataLoader(model.dataset(), 64))
        return trainer.world_size

    task = ringrift.task(fit, upload=".")
    assert list(client.map(task, ["ddp_spawn"])) == [2]
    try:
        list(client.map(task, ["auto"]))
    except ringrift.RingRiftError as error:
        assert "ddp_spawn" in str(error), error
    else:
        raise AssertionError("a call has started ranks through __main__")
    print("Lightning: works in processes=2 and with ddp_spawn, and names the remedy otherwise")


def failed_torchrun(client):
    Path("fails.py").write_text(
        "import torch, torch.distributed as dist\n"
        "dist.init_process_group('gloo')\n"
        "assert dist.get_rank() == 0, 'shard 13 is missing'\n"
        "dist.all_reduce(torch.ones(1))\n"
    )
    words = [word.replace("with_torchrun.py", "fails.py") for word in command_with("with_torchrun.py")]
    words[words.index("--run-id") + 1] = "fails"
    typed(*words, check=False)
    table = typed("tasks", "fails")
    assert "AssertionError: shard 13 is missing" in table, table
    print(table, end="")


def ppo(client):
    os.chdir(shutil.copytree(ROOT / "examples/ppo", "../ppo"))
    sys.path.insert(0, ".")
    import ppo
    import torch

    for seed in (1, 2, 3):
        Path(f"seed{seed}.py").write_text(f"{Path('loop.py').read_text()}\nloop.seed = {seed}\n")
        training = client.train(f"seed{seed}.py", training_id=f"ppo{seed}")
        assert training.wait(timeout=3 * SECONDS_MAX)["phase"] == "complete"
        last = list(training.metrics())[-1]
        assert last["loss"] == last["train/loss"], last
        net = ppo.network()
        net.load_state_dict(torch.load(Path(training.download(f"../champion{seed}"), "net.pt")))
        torch.manual_seed(seed)
        returns = [ppo.play([net, "random"])[0][0] + ppo.play(["random", net])[0][1] for _ in range(PPO_GAMES // 2)]
        score = (sum(returns) / PPO_GAMES + 1) / 2
        print(f"PPO, seed {seed}: {score:.3f} in {PPO_GAMES} games against random play")
        assert score >= PPO_SCORE_MIN
    print(typed("training", "show", "ppo3"))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("parts", nargs="*")
    given = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    print(f"seed {given.seed}")
    chance = random.Random(given.seed)
    # PyTorch looks up host names, and its store listens on all addresses.
    os.unshare(os.CLONE_NEWNET)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    os.environ["PATH"] += f":{sys.base_prefix}/bin"
    with tempfile.TemporaryDirectory(prefix="pytorch") as directory, Agents(Path(directory), slots=1) as agents:
        os.environ.pop("RINGRIFT_CLUSTER_AUTH_TOKEN", None)
        os.environ["RINGRIFT_CLUSTER_AUTH_TOKEN_FILE"] = str(agents.token)
        os.environ["RINGRIFT_AGENTS"] = ",".join(agents.addresses)
        client = agents.client
        parts = {
            "loader": lambda: recipe(client, chance, "loader"),
            "torchrun": lambda: recipe(client, chance, "torchrun"),
            "lightning": lambda: recipe(client, chance, "lightning"),
            "processes": lambda: processes(client, chance),
            "workers": lambda: lightning_in_workers(client),
            "error": lambda: failed_torchrun(client),
            "ppo": lambda: ppo(client),
        }
        project = shutil.copytree(ROOT / "examples/pytorch", Path(directory, "project"))
        for name in given.parts or parts:
            with contextlib.chdir(project):
                parts[name]()


if __name__ == "__main__":
    main()
