"""A cluster on a hard network: no UDP to or from m2 and m3, and m4 behind NAT that lets no connection in."""

import re

from machines import firewall, network, shell, wait_for

HARD = [
    "ip saddr { 10.1.2.2, 10.1.3.2 } ip protocol udp drop",
    "ip daddr { 10.1.2.2, 10.1.3.2 } ip protocol udp drop",
    "ip daddr 10.1.4.2 ct state new drop",
]

with network(5) as machines:
    leader, other, by_tcp, by_heartbeats, far = machines
    firewall(*HARD)
    shell("""nft 'add chain ip test out { type nat hook postrouting priority 100; }'
        nft add rule ip test out ip saddr 10.1.4.2 masquerade""")
    for machine, flags in zip(machines, ["", "", "", "--client --membership-mode http", "--behind-nat --voters 5"]):
        machine.start_agent("--heartbeat-interval", "2", *flags.split())
        wait_for(f"{machine.name} is healthy", lambda: machine.get("/health"))
    for machine, link in [(other, "udp"), (by_tcp, "tcp"), (by_heartbeats, "heartbeats"), (far, "relay")]:
        wait_for(f"{machine.name} is reached by {link}", lambda: leader.peer(machine)["link"] == link)
        wait_for(f"the facts of {machine.name} are known", lambda: leader.peer(machine)["facts"])
        name = f"on-{machine.name}"
        other.ringrift("submit", "--wait", "--run-id", name, "--label", f"machine={machine.name}", "--", "ip", "address")
        assert machine.address in other.ringrift("logs", name), name
    # A file of two blocks comes from behind NAT.
    run = ["--wait", "--run-id", "file", "--label", "machine=m4", "--", "sh", "-c", 'seq 1000000 >"$0"', "ringrift-output:numbers"]
    other.ringrift("submit", *run)
    digest, copy = re.search("blake3:[0-9a-f]+", other.ringrift("results", "file", "--format", "jsonl"))[0], other.folder / "copy"
    other.ringrift("data", "get", digest, str(copy))
    assert copy.read_text().split() == [str(number) for number in range(1, 1_000_001)]
    status = leader.ringrift("status")
    print(status)
    assert "UDP blocked" in status and "behind NAT" in status and "udp does not reach" in leader.log()
    assert "settings differ from the leader's: m4;" in status

    # The machines of two agents fall silent.
    firewall("ip saddr { 10.1.2.2, 10.1.4.2 } drop", *HARD)
    for machine in (by_tcp, far):
        wait_for(f"{machine.name} has failed", lambda: leader.peer(machine)["state"] == "failed")
    wait_for("the circuit to m2 is open", lambda: leader.get("/status")["http"]["circuits"]["10.1.2.2:8770"]["open"])
    wait_for("the stream of m4 is closed", lambda: not leader.get("/relay/status")["nat_blocked_nodes"])
    firewall(*HARD)
    wait_for("all are back", lambda: all(machine.get("/status")["alive_peers"] == 5 for machine in machines))
    wait_for("the stream of m4 is open", lambda: leader.get("/relay/status")["nat_blocked_nodes"])
    assert far.address in other.ringrift("logs", "on-m4")
    print("work ran on each machine, and its output came back, also after a silence")
