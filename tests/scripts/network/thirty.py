"""Thirty agents under faults, and then Serf with its default settings on the same machines. `make gossip` runs this."""

from __future__ import annotations

import random
import re
import signal
import socket
import statistics
import struct
import time
from pathlib import Path
from typing import Callable

from machines import Machine, firewall, network, wait_for

KILLS = 5
# Gossip about the last join has ended after the first time; the second one is measured.
SETTLE_SECONDS, IDLE_SECONDS = 10, 30
FAILED = "member failed or left"


def spread(values: list[float], unit: str) -> str:
    return f"{statistics.median(values):.2f} {unit} (largest of {len(values)}: {max(values):.2f})"


def idle(title: str, machines: list[Machine]) -> None:
    """Prints the median and the largest use."""

    def used(machine: Machine) -> tuple[float, int, float]:
        process = Path(f"/proc/{machine.process.pid}")
        ticks = (process / "stat").read_text().rsplit(")", 1)[1].split()[11:13]
        packets = int((process / "net/dev").read_text().split("eth0:")[1].split()[9])
        return sum(map(int, ticks)), packets, int((process / "status").read_text().split("VmRSS:")[1].split()[0]) / 1_024

    time.sleep(SETTLE_SECONDS)
    before = [used(machine) for machine in machines]
    time.sleep(IDLE_SECONDS)
    after = [used(machine) for machine in machines]
    # A tick is a hundredth of a second, so ticks a second are percent.
    core, packets = ([(new[at] - old[at]) / IDLE_SECONDS for old, new in zip(before, after)] for at in (0, 1))
    memory = spread([new[2] for new in after], "MiB")
    print(f"{title}, {len(machines)} idle: {memory}, {spread(core, '% of a core')}, {spread(packets, 'packets/s')}")


def until_logged(observers: list[Machine], pattern: str, act: Callable[[], object]) -> float:
    """Seconds from an action until each observer has logged a new line with the pattern."""
    read = [len(observer.log()) for observer in observers]
    act()
    return wait_for(pattern, lambda: all(re.search(pattern, it.log()[at:]) for it, at in zip(observers, read)))


def kills(title: str, machines: list[Machine], line: str) -> float:
    """Kills machines one after the other, and returns the median time until all others know."""
    times = [until_logged(machines[:-at], rf"{line}{machines[-at].name}\b", machines[-at].kill) for at in range(1, KILLS + 1)]
    print(f"{title}, SIGKILL: all know after {spread(times, 's')}")
    return statistics.median(times)


def all_alive(machines: list[Machine]) -> float:
    return wait_for("all are alive", lambda: all(it.get("/swim/status")["summary"]["alive"] == len(machines) for it in machines), 120)


def attack(target: Machine, machines: list[Machine]) -> None:
    """Records datagrams to an agent, and sends them again: as they were, cut, and with one bit changed."""
    chance, recorded = random.Random(1), []
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(3)) as wire:
        wire.bind((target.name, 0))
        wire.settimeout(10)
        while len(recorded) < 20:
            packet = wire.recv(2_000)
            if packet[9] == socket.IPPROTO_UDP and struct.unpack("!4s2xH", packet[16:24]) == (socket.inet_aton(target.address), 7947):
                recorded.append(packet[28:])

    def datagrams_sent() -> int:
        return int(Path(f"/proc/{target.process.pid}/net/snmp").read_text().split("\nUdp:")[2].split()[3])

    before = datagrams_sent()
    with socket.socket(type=socket.SOCK_DGRAM) as out:
        for datagram in recorded * 50:
            forged = bytearray(datagram)
            forged[chance.randrange(len(forged))] ^= 1
            for bad in (datagram, datagram[: chance.randrange(len(datagram))], forged):
                out.sendto(bad, (target.address, 7947))
            time.sleep(0.002)
    sent = datagrams_sent() - before
    # About half of the recorded ones are probes, so an agent that took repeats would send 500 replies.
    assert sent < 100 and not any(FAILED in machine.log().split("ready:")[-1] for machine in machines), sent
    print(f"RingRift, 3,000 replayed, cut and forged datagrams: the agent sent {sent} meanwhile, and no member failed")


def of_ringrift(machines: list[Machine]) -> float:
    joins = []
    for count, machine in enumerate(machines, 1):
        machine.start_agent()
        joins.append(all_alive(machines[:count]))
        if count in (3, len(machines)):
            idle("RingRift", machines[:count])
    print(f"RingRift, join: all know each other after {spread(joins[1:], 's')}")
    assert max(joins[1:]) < 5, joins
    attack(machines[9], machines)

    *others, last = machines
    no_udp = [f"ip {end} {last.address} ip protocol udp drop" for end in ("saddr", "daddr")]
    for title, rules in [("SIGSTOP", []), ("SIGSTOP of an agent without UDP", no_udp)]:
        firewall(*rules)
        time.sleep(SETTLE_SECONDS)
        all_alive(machines)
        found = until_logged(others, rf"{FAILED} node={last.name}\b", lambda: last.process.send_signal(signal.SIGSTOP))
        last.process.send_signal(signal.SIGCONT)
        print(f"RingRift, {title}: all know after {found:.2f} s; back {all_alive(machines):.2f} s after SIGCONT")
    firewall()
    time.sleep(SETTLE_SECONDS)

    firewall("ip saddr 10.1.0.0/20 ip daddr 10.1.16.0/20 drop", "ip daddr 10.1.0.0/20 ip saddr 10.1.16.0/20 drop")
    failed = [14] * 16 + [16] * 14
    found = wait_for("each side misses the other", lambda: [it.get("/swim/status")["summary"]["failed"] for it in machines] == failed)
    firewall()
    print(f"RingRift, partition of 16 and 14: all know after {found:.2f} s; whole {all_alive(machines):.2f} s after its end")
    time.sleep(SETTLE_SECONDS)
    return kills("RingRift", machines, f"{FAILED} node=")


def of_serf(machines: list[Machine]) -> float:
    for machine in machines:
        machine.kill()
    for machine in machines:
        machine.spawn("serf", "agent", f"-node={machine.name}", f"-bind={machine.address}", "-join=10.1.0.2")
        wait_for(f"{machine.name} has joined", lambda: "EventMemberJoin: m0" in machine.log())
    wait_for("all have joined", lambda: all(it.log().count("EventMemberJoin") >= len(machines) for it in machines), 120)
    idle("Serf", machines)
    return kills("Serf", machines, "EventMemberFailed: ")


with network(30) as thirty:
    ours, theirs = of_ringrift(thirty), of_serf(thirty)
    print(f"With the default settings of each, Serf took {theirs / ours:.1f} times as long (medians of {KILLS} kills)")
