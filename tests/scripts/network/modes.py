"""A firewall closes the Raft port: Bully steps in and Raft returns, and the seeds' variables bring a cluster back without it."""

import json
import subprocess
import time

from machines import firewall, network, wait_for

CLOSED = "tcp dport 4321 drop"
SOON = ["--raft-fallback-after", "2", "--election-timeout", "1"]


def state(machine):
    return json.loads(machine.ringrift("mode", "--json"))


def runs_on(protocol):
    return all(machine.get("/cluster/mode/own")["files"] == protocol for machine in machines)


def restart(*flags):
    for machine in machines:
        machine.kill()
    for machine in machines:
        machine.start_agent(*flags)


def work(name):
    machines[1].ringrift("submit", "--wait", "--run-id", name, "--", "true")


with network(3) as machines:
    for machine in machines:
        machine.start_agent(*SOON)
        wait_for(f"{machine.name} is healthy", lambda: machine.get("/health"))
    wait_for("there are three voters", lambda: len(machines[0].get("/status")["voter_node_ids"]) == 3)

    machines[0].ringrift("mode", "set", "4")
    firewall(CLOSED)
    wait_for("Bully has stepped in", lambda: runs_on("bully"))
    assert machines[2].get("/status")["swim_raft"]["hybrid_status"]["raft_fallback_active"]
    work("by-bully")
    print(machines[0].ringrift("mode"))
    for step in ("plan", "set"):
        try:
            machines[0].ringrift("mode", step, "5")
            raise AssertionError(f"mode {step} 5 must see that the Raft port is closed")
        except subprocess.CalledProcessError:
            pass
    firewall()
    assert wait_for("Raft has returned", lambda: runs_on("raft")) > 3, "the return waits for twice the time"
    machines[0].ringrift("mode", "rollback")
    assert state(machines[0])["cluster"]["modes"]["phase"] == 5
    work("by-raft")

    # All voters start while the port is closed. Bully steps in once, and Raft is not tried in between.
    machines[0].ringrift("mode", "set", "4")
    firewall(CLOSED)
    restart(*SOON)
    wait_for("Bully has stepped in again", lambda: runs_on("bully"))
    assert all(machine.log().count("falling back to bully election") <= 1 for machine in machines)

    # Their wish for Raft alone would leave the cluster without a leader.
    restart(*SOON, "--consensus-mode", "raft")
    wait_for("the wish is put off", lambda: any("does not reach" in machine.log() for machine in machines), 30)
    firewall()
    wait_for("the wish is granted", lambda: runs_on("raft") and state(machines[0])["cluster"]["modes"]["phase"] == 5)

    # With Raft alone there is no leader now. The way out is the rollback of the seeds.
    firewall(CLOSED, "ip protocol udp drop")
    restart("--swim-enabled", "false", "--raft-enabled", "false")
    wait_for("the cluster runs Bully", lambda: runs_on("bully"))
    assert state(machines[0])["cluster"]["modes"]["phase"] == 1
    assert "succeeded" in machines[2].ringrift("get", "by-bully").lower()

    leader = next(machine for machine in machines if machine.get("/status")["role"] == "leader")
    other = next(machine for machine in machines if machine is not leader)
    leader.kill()
    begin = time.monotonic()
    wait_for("another voter leads", lambda: other.get("/status")["leader_id"] not in (None, leader.name), 30)
    other.ringrift("queues", "set", "after-the-kill")
    seconds = time.monotonic() - begin
    print(f"with Bully, the next write came {seconds:.1f} s after the leader was killed")
    assert seconds <= 30
