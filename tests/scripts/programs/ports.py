"""Ports for agents on loopback."""

import os
import socket

# Below the ports of outgoing connections, so that they stay free while an agent is away, and below those of the Rust
# tests. Programs that run at once begin at different places.
untried = iter(range(10_000 + os.getpid() % 50 * 100, 18_000))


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
