"""Ports for agents on loopback."""

import socket
from collections.abc import Iterator

# Below the ports of outgoing connections, so that they stay free while an agent is away, and below the Rust tests'.
BLOCKS = range(10_000, 18_000, 100)


def reserved_ports() -> Iterator[int]:
    """An abstract socket keeps other processes off each block until this one ends."""
    for first in BLOCKS:
        with socket.socket(socket.AF_UNIX) as reservation:
            try:
                reservation.bind(f"\0ringrift-ports-{first}")
            except OSError:
                continue
            reservation.detach()
        yield from range(first, first + BLOCKS.step)


untried = reserved_ports()


def free_port() -> int:
    """A port that is free for TCP and UDP. None is given twice, since its agent may not have bound it yet."""
    for port in untried:
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            try:
                tcp.bind(("127.0.0.1", port))
                udp.bind(("127.0.0.1", port))
            except OSError:
                continue
        return port
    raise SystemExit("no free port is left")
