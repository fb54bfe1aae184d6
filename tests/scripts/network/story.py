"""The tutorial with a laptop, a head, two rented machines behind NAT and a bucket, from the install to the bill.

$WHEELS is a folder with the wheels of RingRift and cloudpickle, and $SEAWEEDFS the path of the S3 server.
"""

from __future__ import annotations

import contextlib
import io
import json
import math
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
import time
from pathlib import Path
from typing import Any

from machines import HEAD, ROOT, Block, Machine, blocks, hide_behind_nat, network, read_page, shell, wait_for

TUTORIAL = "docs/tutorials/whole-story.md"
EXAMPLE = "examples/connect4"
WHEELS = Path(os.environ["WHEELS"]).resolve()
SEAWEEDFS = Path(os.environ["SEAWEEDFS"]).resolve()
# Each machine has its own folder at this path, so none of them finds the programs or packages of another.
HOME = "/run/home"
S3_PORT = 8333
KEY_ID, SECRET_KEY = "YOUR_KEY_ID", "YOUR_SECRET_KEY"
GENERATIONS, GAMES, GAMES_PER_SHARD = 10, 1000, 200
PRICE = 0.40
# The two rented machines share these, so that the Training cannot outrun the test on a large host.
CPUS = sorted(os.sched_getaffinity(0))[:2]
PATIENCE_SECONDS = 300
# The cluster's clock and this process's may differ by so much on a busy machine.
SLACK_SECONDS = 5

UNUSED = read_page(TUTORIAL)


def take(place: str, words: str) -> Block:
    """Returns the tutorial's next block, which must be for this place and have these words."""
    block = UNUSED.pop(0)
    assert block.place == place and words in block.commands, f"expected `{words}` on the {place}, not {block}"
    return block


class Computer:
    """A machine with a host name, a home and Python, but without RingRift."""

    def __init__(self, machine: Machine, hostname: str, **variables: str) -> None:
        self.machine, self.hostname, self.home = machine, hostname, machine.folder
        self.variables = {
            "HOME": HOME,
            "PATH": f"{Path(sys.executable).resolve().parent}:/usr/bin:/bin",
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(WHEELS),
            "RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD": "100",
            **variables,
        }
        # What the user's terminal keeps from one block to the next.
        self.profile = ""

    def inside(self, script: str) -> str:
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        command = shlex.join(["env", "-i", *variables, "sh", "-ec", f"{self.profile}\n{script}"])
        outer = f"hostname {self.hostname}; mount --bind . {HOME}; cd {HOME}; exec {command}"
        return f"exec unshare --mount --uts sh -ec {shlex.quote(outer)}"

    def begin(self, script: str) -> subprocess.Popen[bytes]:
        return self.machine.begin(self.inside(script))

    def run(self, script: str) -> str:
        return self.machine.run(self.inside(script), seconds=PATIENCE_SECONDS)

    def ask(self, words: str) -> Any:
        return json.loads(self.run(f"ringrift {words} --json"))

    def follow(self, block: Block) -> str:
        output = self.run(block.commands)
        block.check(output)
        return output

    def processes(self) -> list[int]:
        return [int(pid) for pid in subprocess.check_output(["ip", "netns", "pids", self.machine.name]).split()]


def send(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Bucket:
    """SeaweedFS on a machine of its own. This process reads it without RingRift."""

    def __init__(self, machine: Machine) -> None:
        self.endpoint = f"http://{machine.address}:{S3_PORT}"
        flags = f"""-logtostderr server -dir=. -ip={machine.address} -master.telemetry=false -master.raftHashicorp
            -master.electionTimeout=1s -master.volumeSizeLimitMB=64 -volume.max=32 -volume.minFreeSpace=0
            -s3 -s3.port={S3_PORT} -s3.port.iceberg=0"""
        server = Computer(machine, "bucket", AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET_KEY)
        # The server leaves sockets in /tmp, so it gets one of its own, which might hide the program.
        server.begin(f"""touch weed
            mount --bind {shlex.quote(str(SEAWEEDFS))} weed
            mount -t tmpfs sockets /tmp
            exec ./weed {shlex.join(flags.split())}""")

    def request(self, method: str, path: str) -> subprocess.CompletedProcess[bytes]:
        login = ["--aws-sigv4", "aws:amz:eu-west-1:s3", "--user", f"{KEY_ID}:{SECRET_KEY}"]
        command = ["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "60", *login, "--request", method]
        return subprocess.run([*command, f"{self.endpoint}/my-bucket{path}"], stdout=subprocess.PIPE)

    def create(self) -> None:
        def exists() -> bool:
            self.request("PUT", "")
            return self.request("GET", "").returncode == 0

        wait_for("the bucket exists", exists, PATIENCE_SECONDS)

    def shards(self) -> list[str]:
        listing = self.request("GET", "?list-type=2&prefix=lab%2Farchive%2Fconnect4%2F").stdout.decode()
        return re.findall(r"<Key>([^<]*/shards/[^<]*)</Key>", listing)

    def games(self, shard: str) -> list[str]:
        with tarfile.open(fileobj=io.BytesIO(self.request("GET", f"/{shard}").stdout)) as archive:
            [member] = [member for member in archive if member.name.endswith("games.txt")]
            return archive.extractfile(member).read().decode().split()


def is_python_at_work(pid: int) -> bool:
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return False
    return "Name:\tpython" in status and "State:\tR" in status


class Rental(Computer):
    """A machine on which the line has been pasted. Its agent has started between `pasted_at` and `ready_at`."""

    def __init__(self, machine: Machine, hostname: str, line: str) -> None:
        super().__init__(machine, hostname)
        self.pasted_at = time.time()
        self.terminal = self.begin(f"taskset --cpu-list --pid {','.join(map(str, CPUS))} $$\n{line}")
        wait_for(f"{hostname} is ready", lambda: "ready: offers" in machine.log(), PATIENCE_SECONDS)
        self.ready_at = time.time()
        assert "it is a client behind NAT" in machine.log(), machine.log()
        self.node = re.search(r"ringrift-agent (\S+) listens", machine.log())[1]

    def check_cost(self, usage: Any, earliest_end: float, latest_end: float) -> None:
        """Its tasks and its idle time together must cost the price for the time that it was in the cluster."""
        cost = sum(row["cost"] for row in usage["rows"] if row["node"] == self.node)
        paid = cost / PRICE * 3600
        least, most = earliest_end - self.ready_at, latest_end - self.pasted_at
        print(f"{self.node} was billed for {paid:.1f} s, and was there for {least:.1f} to {most:.1f} s")
        assert least - SLACK_SECONDS <= paid <= most + SLACK_SECONDS, usage


def install(head: Computer, laptop: Computer) -> None:
    [wheel] = WHEELS.glob("ringrift-*.whl")
    (laptop.home / "target/wheel").mkdir(parents=True)
    shutil.copy(wheel, laptop.home / "target/wheel")
    shutil.copy(wheel, head.home)
    shutil.copytree(ROOT / EXAMPLE, laptop.home / EXAMPLE)
    for computer in laptop, head:
        block = take(computer.hostname, "pip install")
        computer.follow(block)
        computer.profile = re.search(r"\. \S+/activate", block.commands)[0]


def line_to_paste(head: Computer, command: str, place: str) -> Block:
    """Runs a command that prints a line. Returns the block that pastes it, with the real line for the shown one."""
    printing = take("head", command)
    line = head.follow(printing).splitlines()[0]
    shown = printing.shown.splitlines()[0]
    pasting = take(place, shown)
    pasting.commands = pasting.commands.replace(shown, line)
    return pasting


def nodes(laptop: Computer) -> dict[str, Any]:
    return {node["node_id"]: node for node in laptop.ask("nodes")["nodes"]}


def connect(head: Computer, laptop: Computer, machines: list[Machine]) -> list[Rental]:
    head.begin(take("head", "ringrift-agent").commands)
    wait_for("the head is ready", lambda: "ready: offers" in head.machine.log(), PATIENCE_SECONDS)
    head.follow(take("head", "cluster backup"))
    line = line_to_paste(head, "ca invite", "node").commands
    rentals = [Rental(machine, f"rented-{number}", line) for number, machine in enumerate(machines, 1)]
    laptop.follow(line_to_paste(head, "token create", "laptop"))

    def have_prices() -> bool:
        return [node.get("price") for node in nodes(laptop).values()] == [PRICE] * len(rentals)

    wait_for("both machines have a price", have_prices, PATIENCE_SECONDS)
    laptop.follow(take("laptop", "ringrift nodes"))
    return rentals


def start_training(laptop: Computer) -> None:
    assert blocks(TUTORIAL, "py")[0] == (ROOT / EXAMPLE / "loop.py").read_text(), "the tutorial shows another loop.py"
    laptop.follow(take("laptop", "training try"))
    laptop.follow(take("laptop", "training start"))

    def has_learnt() -> bool:
        return laptop.ask("training show connect4")["champion"] not in (None, 0)

    wait_for("a trained model is the champion", has_learnt, PATIENCE_SECONDS)
    laptop.follow(take("laptop", "training show"))


def busy_nodes(laptop: Computer) -> set[str]:
    """The nodes that play a shard or train. Matches do not count, since a slow pair is also given to a second node."""
    busy = set()
    for run in laptop.ask("training show connect4")["runs"]:
        if run["kind"] == "job" and run["running"]:
            tasks = map(json.loads, laptop.run(f"ringrift tasks {run['run_id']} --json 2>/dev/null").splitlines())
            busy |= {task["node_id"] for task in tasks if task["status"] == "running"}
    return busy


def kill_at_work(laptop: Computer, victim: Rental) -> None:
    """The machine stands still while the head is asked, so that it cannot finish its task before it dies."""

    def is_frozen_with_a_task() -> bool:
        pids = victim.processes()
        if not any(map(is_python_at_work, pids)):
            return False
        send(pids, signal.SIGSTOP)
        if victim.node in busy_nodes(laptop):
            return True
        send(pids, signal.SIGCONT)
        return False

    def is_dead() -> bool:
        send(victim.processes(), signal.SIGKILL)
        return not victim.processes()

    wait_for("the machine works on a task", is_frozen_with_a_task, PATIENCE_SECONDS)
    # Without its link, it cannot even close its connections.
    shell(f"ip link set {victim.machine.name} down")
    wait_for("its processes end", is_dead)
    assert laptop.ask("training show connect4")["phase"] == "running"


def finish_training(laptop: Computer, victim: Rental) -> None:
    laptop.follow(take("laptop", "training watch"))
    _first, *generations = laptop.ask("training show connect4")["generations"]
    assert [generation["games"] for generation in generations] == [GAMES] * GENERATIONS, generations

    def has_failed() -> bool:
        return victim.node not in nodes(laptop) and "failed or left" in laptop.run("ringrift status")

    wait_for("the killed machine counts as failed", has_failed, PATIENCE_SECONDS)
    assert f"failed or left: {victim.node}\n" in laptop.follow(take("laptop", "ringrift status"))


def fetch_model(laptop: Computer) -> None:
    output = laptop.follow(take("laptop", "training model"))
    wins, draws, losses = map(int, re.search(r"(\d+) wins, (\d+) draws, (\d+) losses", output).groups())
    assert wins > 0.9 * (wins + draws + losses), output


def fetch_games(laptop: Computer, bucket: Bucket) -> None:
    count = GENERATIONS * GAMES // GAMES_PER_SHARD
    wait_for("the bucket has all shards", lambda: len(bucket.shards()) >= count, PATIENCE_SECONDS)
    laptop.follow(take("laptop", "training export"))
    stored = {"/".join(shard.split("/")[-3:]).removesuffix(".tar"): bucket.games(shard) for shard in bucket.shards()}
    folder = laptop.home / "games"
    files = folder.glob("*/shards/*/games.txt")
    assert stored == {str(file.parent.relative_to(folder)): file.read_text().split() for file in files}
    for generation in range(1, GENERATIONS + 1):
        sizes = [len(games) for shard, games in stored.items() if shard.startswith(f"g{generation:05}/")]
        assert sizes == [GAMES_PER_SHARD] * (GAMES // GAMES_PER_SHARD), (generation, sizes)


def read_bill(laptop: Computer, survivor: Rental, victim: Rental) -> None:
    laptop.follow(take("laptop", "ringrift usage"))
    asked_at = time.time()
    usage = laptop.ask("usage --by node")
    survivor.check_cost(usage, asked_at, time.time())
    gone = laptop.ask("events --kind node_gone")
    victim.check_cost(usage, gone["time"], gone["time"])

    tasks = {row["node"]: row for row in usage["rows"] if not row["idle"]}
    assert tasks[victim.node]["lost_attempts"] > 0, usage
    cpus = nodes(laptop)[survivor.node]["capacity"]["cpu_milli"] / 1000
    for row in tasks.values():
        assert math.isclose(row["cost"], row["cpu_hours"] * PRICE / cpus, rel_tol=0.05), row


def end_rentals(head: Computer, laptop: Computer, survivor: Rental, victim: Rental) -> None:
    block = take("head", "ringrift drain")
    block.commands = re.sub(rf"{survivor.hostname}-\w+", survivor.node, block.commands)
    head.follow(block)
    assert survivor.terminal.wait(timeout=PATIENCE_SECONDS) == 0
    block = take("head", "ca revoke")
    block.commands = re.sub(rf"{victim.hostname}-\w+", victim.node, block.commands)
    head.follow(block)
    # The results do not depend on the rented machines.
    laptop.run("ringrift training model connect4 -o again; cmp again/weights.json champion/weights.json")


with network(5) as (first, second, third, fourth, fifth):
    os.mkdir(HOME)
    bucket = Bucket(fifth)
    head = Computer(first, "head", AWS_ENDPOINT_URL=bucket.endpoint, AWS_ALLOW_HTTP="true")
    laptop = Computer(second, "laptop")
    hide_behind_nat(first, f"ip saddr {HEAD} tcp dport {S3_PORT} accept")
    install(head, laptop)
    bucket.create()
    survivor, victim = connect(head, laptop, [third, fourth])
    start_training(laptop)
    kill_at_work(laptop, victim)
    finish_training(laptop, victim)
    fetch_model(laptop)
    fetch_games(laptop, bucket)
    read_bill(laptop, survivor, victim)
    end_rentals(head, laptop, survivor, victim)
    assert not UNUSED, f"these blocks have not run: {UNUSED}"
    print("the Training outlasted a killed machine, and its model, its games and its cost are right")
