"""Runs the manual's Slurm recipe on one node, and cancels its job while tasks run."""

import json
import os
import re
import subprocess
import time
from pathlib import Path

from machines import shell, wait_for

ROOT = Path(__file__).resolve().parents[3]
ROUNDS = 4
# linuxproc signals every process of a job, children first.
SLURM = """ClusterName=test
SlurmctldHost=head
SlurmUser=root
StateSaveLocation=/run/test/state
SlurmdSpoolDir=/run/test/spool
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
SlurmdParameters=config_overrides
MpiDefault=none
GresTypes=gpu
NodeName=head CPUs=16 RealMemory=70000 Gres=gpu:4
PartitionName=all Nodes=head Default=YES
"""
# Half of the tasks save and exit with 0, and the others die of the signal. `sleep` gets it before its shell.
TASK = """[ -e finish ] && exec cp -r "$RINGRIFT_CHECKPOINT" "resumed-$RINGRIFT_INDEX"
[ "$RINGRIFT_INDEX" -lt 2 ] && trap 'trap "" TERM; touch "$RINGRIFT_CHECKPOINT/$RINGRIFT_ATTEMPT"; exit 0' TERM
echo "$CUDA_VISIBLE_DEVICES" >>began
while :; do sleep 600 & wait; done"""


def spawn(name, script):
    with Path(f"{name}.log").open("w") as log:
        return subprocess.Popen(["sh", "-ec", script], stdout=log, stderr=log)


def output(*command):
    return subprocess.run(command, check=False, capture_output=True, text=True, timeout=120).stdout.strip()


def start_slurm():
    Path("hosts").write_text("127.0.0.1 localhost\n10.1.0.1 head\n")
    Path("slurm.conf").write_text(SLURM)
    Path("gres.conf").write_text("Name=gpu File=/run/test/gpu[0-3]\n")
    shell("""ip link set lo up
        ip address add 10.1.0.1/32 dev lo
        mount --bind hosts /etc/hosts
        mkdir state spool /run/munge
        for number in 0 1 2 3; do ln -s /dev/null gpu$number; done
        mungekey --keyfile key
        munged --force --key-file "$PWD/key" --log-file "$PWD/munge.log" --seed-file "$PWD/seed" """)
    for daemon in ["slurmctld", "slurmd"]:
        spawn(daemon, f"exec unshare --uts sh -c 'hostname head; exec {daemon} -D'")
    wait_for("Slurm has a node", lambda: output("sinfo", "-ho", "%t") == "idle")


def simulate_gpus():
    Path("cards").write_text("".join(f"0:{number} GPU-{number} 24576 ok L4\n" for number in range(4)))
    source = ROOT / "agent/tests/agent/gpus/nvml.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "libnvidia-ml.so.1", source], check=True)
    os.environ["LD_LIBRARY_PATH"] = os.getcwd()


def cancel_job():
    began = Path("began")
    wait_for("each GPU has a task", lambda: sorted(began.read_text().split()) == list("0123"), 180)
    began.unlink()
    time.sleep(3)
    job, name = output("squeue", "-h", "-t", "R", "-o", "%i %j").split()
    shell(f"scancel --name {name}")
    wait_for("the job has ended", lambda: job not in output("squeue", "-ho", "%i").split())
    run = json.loads(output("ringrift", "get", "long", "--json"))
    assert (run["done"], run["failed"]) == (0, 0), run
    assert "--until is empty" not in Path(f"slurm-{job}.out").read_text()


def follow_recipe():
    manual = (ROOT / "docs/operations/autoscale.md").read_text()
    invite, batch, autoscale = re.findall(r"```sh provider\n(.*?)\n```", manual, re.DOTALL)[:3]
    Path("agent.sbatch").write_text(batch.replace("/tmp/", "/run/test/") + "\n")
    spawn("head", "exec ringrift-agent --slots 0 --listen 0.0.0.0:8770 --advertise head --swim-port 0")
    wait_for("the head is ready", lambda: "ready:" in Path("head.log").read_text())
    assert output("ringrift", "submit", "--run-id", "long", "--count", "4", "--gpus", "1", "--", "sh", "-c", TASK)
    spawn("autoscale", f"{invite}\nexec {autoscale} --idle-timeout 20s --lost-timeout 5s")
    for _ in range(ROUNDS):
        cancel_job()
    Path("finish").touch()
    shell("timeout 180 ringrift wait long")
    saved = [os.listdir(f"resumed-{index}") for index in range(4)]
    assert list(map(len, saved)) == [ROUNDS, ROUNDS, 0, 0], saved
    wait_for("all jobs have ended", lambda: not output("squeue", "-h"), 180)
    print(f"slurm: {4 * ROUNDS} attempts were evicted by scancel; none counted as done or failed")


def main():
    assert os.getpid() == 1, "start this by tests/scripts/network/run"
    shell("mount -t tmpfs -o mode=755 names /run; mkdir /run/test")
    os.chdir("/run/test")
    os.environ.update(SLURM_CONF="/run/test/slurm.conf", XDG_STATE_HOME="/run/test")
    try:
        start_slurm()
        simulate_gpus()
        follow_recipe()
    except BaseException:
        shell("tail -n 15 ./*.log ./*.out || true")
        raise


if __name__ == "__main__":
    main()
