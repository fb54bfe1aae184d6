"""Many short programs on three agents, while agents, leashes and programs get SIGKILL at random.

`make kills` installs what this needs. Each task must be done once, with its own result, and no program may be left over.
The memory and the open files of the agents are written down and drawn. One agent is never killed, because a restart
hides a leak. Its memory and its open files must not grow.
"""

from __future__ import annotations

import argparse
import contextlib
import csv
import doctest
import fcntl
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Dict, List, NamedTuple, Optional, Tuple

import matplotlib
from nodes import NODES, Agents, children, wait_for

matplotlib.use("Agg")
from matplotlib import pyplot  # noqa: E402

# A killed program has failed, so its task needs further attempts.
ATTEMPTS = 20
# A run of this length must be able to judge growth.
MINUTES = 20.0
LATER_TASKS_MAX = 20_000
SAMPLE_SECONDS = 5.0
# An agent is started again as soon as a service manager does it.
RESTART_SECONDS = 0.5
# Leases end within 30 s, and with them whatever no agent holds.
ORPHANS_SECONDS = 45.0
# The sweep takes five seconds.
SWEEP_SECONDS_MAX = 120.0
MARK = "KILLS_MARK"
RESTARTS = {"RINGRIFT_RESTARTS_WITHIN": "15"}
ADOPTED = 100
ADOPTION = "adopting a program started by the previous agent"
# This agent is never killed; its leashes and programs are.
SPARED = NODES - 1
# An agent keeps 20,000 finished items (ITEMS_FINISHED_MAX), so it grows for good reasons until then.
WARM_TASKS_MIN = 20_000
# Runs that must end in each of the two compared thirds. A single sample may fall on a snapshot.
RUNS_MIN = 2
# Growth is clear above the noise of the allocator, or of connections that come and go.
NOISE_MIB = 4
NOISE_FILES = 16


class Rest(NamedTuple):
    """The spared agent between two runs, when it has no results to keep."""

    seconds: float
    tasks_done: int
    mib: float
    files: int


class Killer(threading.Thread):
    """Kills something every half a second or two, and counts it."""

    def __init__(self, agents: Agents, seed: int) -> None:
        super().__init__(daemon=True)
        self.agents = agents
        self.random = random.Random(seed)
        self.is_over = threading.Event()
        self.killed: Dict[str, int] = {"agents": 0, "leashes": 0, "programs": 0}

    def run(self) -> None:
        while not self.is_over.wait(self.random.uniform(0.5, 2.0)):
            number = self.random.randrange(NODES)
            leashes = children(self.agents.running[number].pid)
            programs = [program for leash in leashes for program in children(leash)]
            what = self.random.choice(["agents", "leashes", "leashes", "programs", "programs", "programs"])
            if what == "agents":
                number = self.random.choice([other for other in range(NODES) if other != SPARED])
                # Otherwise the spared agent would soon lead for ever, and no leader would be killed.
                if self.random.random() < 0.5:
                    self.agents.ask_to_lead(number)
                self.agents.kill_and_restart(number, RESTART_SECONDS)
                self.killed[what] += 1
                continue
            victims = leashes if what == "leashes" else programs
            if victims:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(self.random.choice(victims), signal.SIGKILL)
                    self.killed[what] += 1


class Meter(threading.Thread):
    """Writes down what the agents use."""

    def __init__(self, agents: Agents) -> None:
        super().__init__(daemon=True)
        self.agents = agents
        self.is_over = threading.Event()
        self.rows: List[Dict[str, float]] = []

    def run(self) -> None:
        begin = time.monotonic()
        while not self.is_over.wait(SAMPLE_SECONDS):
            row: Dict[str, float] = {"seconds": round(time.monotonic() - begin)}
            for number, agent in enumerate(self.agents.running):
                # An agent may have just been killed.
                with contextlib.suppress(OSError, IndexError):
                    row[f"n{number} MiB"], row[f"n{number} files"] = usage(agent.pid)
            self.rows.append(row)


def usage(process: int) -> Tuple[float, int]:
    """The memory of a process in MiB, and the number of its open files."""
    status = Path(f"/proc/{process}/status").read_text()
    return round(int(status.split("VmRSS:")[1].split()[0]) / 1_024), len(os.listdir(f"/proc/{process}/fd"))


def has_grown(rests: List[Rest]) -> Optional[bool]:
    """Prints and compares the lowest use in the middle and the last third of the time. A leak raises it; a peak does not.

    >>> has_grown([Rest(run, run * 100_000, 300 if run == 9 else 100, 40) for run in range(1, 10)])
    middle third: 100 MiB, 40 files; last third: 100 MiB, 40 files
    False
    >>> has_grown([Rest(run, run * 100_000, 100 + 6 * run, 40) for run in range(1, 10)])
    middle third: 124 MiB, 40 files; last third: 142 MiB, 40 files
    True
    >>> has_grown([Rest(run, run * 100_000, 100, 40 + 20 * run) for run in range(1, 10)])
    middle third: 100 MiB, 120 files; last third: 100 MiB, 180 files
    True
    >>> has_grown([Rest(1, 100_000, 100, 40)])  # doctest: +ELLIPSIS
    too short, cannot judge growth: ...
    """
    third = rests[-1].seconds / 3
    warm = [rest for rest in rests if rest.tasks_done >= WARM_TASKS_MIN]
    middle = [rest for rest in warm if third < rest.seconds <= 2 * third]
    last = [rest for rest in warm if 2 * third < rest.seconds]
    if min(len(middle), len(last)) < RUNS_MIN:
        print(
            f"too short, cannot judge growth: after the first {WARM_TASKS_MIN:,} tasks, {len(middle)} runs ended in the "
            f"middle third and {len(last)} in the last, and each needs {RUNS_MIN}. Give more --minutes or fewer --tasks"
        )
        return None
    mib, mib_last = (min(rest.mib for rest in part) for part in (middle, last))
    files, files_last = (min(rest.files for rest in part) for part in (middle, last))
    print(f"middle third: {mib:.0f} MiB, {files} files; last third: {mib_last:.0f} MiB, {files_last} files")
    return mib_last > mib + NOISE_MIB or files_last > files + NOISE_FILES


def left_over(mark: str) -> List[str]:
    """Processes with this mark in their environment."""
    found = []
    for process in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            if process.name.isdigit() and f"{MARK}={mark}".encode() in (process / "environ").read_bytes():
                found.append(process.name)
    return found


def one_run(agents: Agents, count: int, mark: str) -> None:
    """Runs this many programs, and checks each result."""
    command = ["sh", "-c", 'echo "{\\"index\\": $RINGRIFT_INDEX}"']
    run = agents.client.submit(command, count=count, attempts=ATTEMPTS, env={MARK: mark}, scratch=True)
    status = run.wait()
    assert (status["phase"], status["done"], status["failed"]) == ("succeeded", count, 0), status["message"]
    expected = 0
    for result in run.results():
        assert result == {"task": expected, "index": expected}, f"task {expected} has the result {result}"
        expected += 1
    assert expected == count, f"{expected} results of {count}"
    # Results use memory until their run is forgotten.
    run.forget()


def sweep_of_the_documentation(agents: Agents) -> None:
    """Runs the first program of the package's README, and kills the agent that it asks."""
    root = Path(__file__).parents[1]
    readme = (root / "clients/python/README.md").read_text()
    program = readme.split("```python\n")[1].split("```")[0]
    slow = "import time; time.sleep(0.3)\n" + readme.split("cat > train.py <<'END'\n")[1].split("END\n")[0]
    (agents.folder / "train.py").write_text(slow)
    token = agents.token
    settings = {**os.environ, "RINGRIFT_AGENTS": ",".join(agents.addresses), "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE": str(token)}
    sweep = subprocess.Popen([sys.executable, "-c", program], cwd=agents.folder, env=settings, stdout=subprocess.PIPE, text=True)
    wait_for("the sweep runs", ORPHANS_SECONDS, lambda: agents.client.status()["local_jobs"] > 0)
    agents.kill_and_restart(0, RESTART_SECONDS)
    assert sweep.poll() is None, "the sweep ended before the kill"
    output, _ = sweep.communicate(timeout=SWEEP_SECONDS_MAX)
    print(f"the sweep of the documentation, with n0 killed meanwhile:\n{output}", flush=True)
    assert sweep.returncode == 0 and "all 60 tasks done" in output and "0.03" in output


def adoption(folder: Path, mark: str) -> None:
    """One agent runs 100 programs. It gets SIGKILL, and then it is restarted from a new file, as in an upgrade."""
    with Agents(folder, RESTARTS, slots=ADOPTED) as agents, (folder / "gate").open("w") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        begun = folder / "begun"
        begun.touch()
        command = ["sh", "-c", f"echo $RINGRIFT_INDEX >>{begun}; exec flock --shared 9 9<{gate.name}"]
        run = agents.client.submit(command, count=ADOPTED, attempts=1, env={MARK: mark}, labels={"name": "n0"})
        wait_for("all programs run", ORPHANS_SECONDS, lambda: len(begun.read_text().split()) == ADOPTED)
        leashes = [Path(f"/proc/{leash}/status").read_text() for leash in children(agents.running[0].pid)]
        kib = max(int(status.split("RssAnon:")[1].split()[0]) for status in leashes)
        agents.program = Path(shutil.copy(agents.program, folder))
        for times, how in enumerate((signal.SIGKILL, signal.SIGTERM), start=1):
            agents.kill_and_restart(0, RESTART_SECONDS, how)
            log = folder / "0/log"
            wait_for(f"adoption after {how.name}", ORPHANS_SECONDS, lambda: log.read_text().count(ADOPTION) == times * ADOPTED)
        gate.close()
        status = run.wait()
        assert (status["phase"], status["done"]) == ("succeeded", ADOPTED), status["message"]
        assert sorted(map(int, begun.read_text().split())) == list(range(ADOPTED)), "a program began twice"
        wait_for("no program is left over", ORPHANS_SECONDS, lambda: not left_over(mark))
    print(f"{ADOPTED} programs were adopted twice, and each began once; a leash had at most {kib} KiB of its own", flush=True)
    assert kib < 1_024


def draw(rows: List[Dict[str, float]], out: Path) -> None:
    figure, plots = pyplot.subplots(2, 1, sharex=True, figsize=(9, 6))
    for plot, unit in zip(plots, ("MiB", "files")):
        for number in range(NODES):
            name = f"n{number} {unit}"
            points = [(row["seconds"] / 60, row[name]) for row in rows if name in row]
            plot.plot(*zip(*points), label=f"n{number}, never killed" if number == SPARED else f"n{number}", linewidth=1)
        plot.set_ylabel("memory, MiB" if unit == "MiB" else "open files")
        plot.set_ylim(bottom=0)
        plot.legend(loc="lower right")
    plots[1].set_xlabel("minutes")
    figure.tight_layout()
    figure.savefig(out)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="where the figures go")
    parser.add_argument("--tasks", type=int, default=100_000, help="tasks of the first run")
    parser.add_argument("--minutes", type=float, default=MINUTES, help="runs follow each other for this long")
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    assert not doctest.testmod().failed, "the check of growth fails its examples"
    args.folder.mkdir(parents=True, exist_ok=True)
    mark = str(os.getpid())
    begin, done = time.monotonic(), 0
    rests: List[Rest] = []
    with tempfile.TemporaryDirectory(prefix="kills") as folder:
        adoption(Path(folder) / "adoption", mark)
        with Agents(Path(folder), RESTARTS) as agents:
            sweep_of_the_documentation(agents)
            killer, meter = Killer(agents, args.seed), Meter(agents)
            killer.start()
            meter.start()
            while done == 0 or time.monotonic() - begin < args.minutes * 60:
                # Growth is judged between runs, so the later ones are shorter.
                count = args.tasks if done == 0 else min(args.tasks, LATER_TASKS_MAX)
                one_run(agents, count, mark)
                done += count
                spared = agents.running[SPARED]
                assert spared.poll() is None, f"n{SPARED} ended by itself with {spared.returncode}"
                rests.append(Rest(time.monotonic() - begin, done, *usage(spared.pid)))
                print(f"{done:,} tasks counted once after {time.monotonic() - begin:.0f} s; {killer.killed}", flush=True)
            assert killer.is_alive() and all(killer.killed.values()), f"too few kills: {killer.killed}"
            killer.is_over.set()
            killer.join()
            wait_for("no program is left over", ORPHANS_SECONDS, lambda: not left_over(mark))
            meter.is_over.set()
            meter.join()
        wait_for("no program outlives its agent", ORPHANS_SECONDS, lambda: not left_over(mark))
    columns = sorted({name for row in meter.rows for name in row}, key=lambda name: (name != "seconds", name))
    with (args.folder / "kills.csv").open("w", newline="") as out:
        table = csv.DictWriter(out, columns)
        table.writeheader()
        table.writerows(meter.rows)
    draw(meter.rows, args.folder / "kills.png")
    print(f"no program was left over; figures in {args.folder}")
    print(f"n{SPARED} was never killed; its lowest use between two runs:")
    grown = has_grown(rests)
    if grown is None and args.minutes >= MINUTES:
        raise SystemExit("the growth of memory was not judged")
    if grown:
        raise SystemExit(f"n{SPARED} has clearly grown, so it may leak; see {args.folder / 'kills.png'}")


if __name__ == "__main__":
    main()
