"""The cluster's secret: where it is found, and how agents on other machines are known by it.

Every agent has a certificate, signed by an authority that is derived from the secret. Python's TLS library
needs the certificate of that authority. It is made here from the secret, as the agents make it. A certificate
that is trusted by itself needs no valid signature, so this one has none.
"""

from __future__ import annotations

import functools
import hashlib
import hmac
import os
import re
import ssl
from pathlib import Path
from typing import List, Optional, Tuple, Union

from .problem import RingRiftError

TOKEN = "RINGRIFT_CLUSTER_AUTH_TOKEN"
TOKEN_FILE = "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE"
KNOWN_AGENTS_MAX = 4
"""Known agents that are asked when the one on this machine does not reply."""
SECRETS_MAX = 2
"""One secret, or two while it is changed: the new one, which is sent, and the old one."""

API_TOKEN = re.compile("rrt_([0-9a-f]{16})([0-9a-f]{64})_.*")
SALT = b"ringrift secret v1"
PRIME = 2**255 - 19
CURVE = -121665 * pow(121666, -1, PRIME) % PRIME
GENERATOR = (
    15112221349535400772501151409588531511454012693041857206046113283949847762202,
    46316835694926478169428394003475163141307993866256225615783033603165251855960,
)
Point = Tuple[int, int, int, int]


def find(token: Optional[str], token_file: Union[str, os.PathLike[str], None]) -> List[str]:
    """The secrets that the arguments name, else the environment, else the first agent of this user made.

    Without any the list is empty, since some views need no secret.
    """
    if token is None and token_file is None:
        token, token_file = os.environ.get(TOKEN) or None, os.environ.get(TOKEN_FILE) or None
    if token is not None:
        return parse(token, "the token")
    return of_this_machine() if token_file is None else read(Path(token_file))


def of_this_machine() -> List[str]:
    """The secrets that the first agent of this user made, if there is one."""
    path = default_file()
    return read(path) if path is not None and path.exists() else []


def read(path: Path) -> List[str]:
    """The secrets in a token file."""
    try:
        return parse(path.read_text(encoding="utf-8"), f"the token file {path}")
    except (OSError, UnicodeDecodeError) as error:
        text = f"cannot read the token file {path}: {error}; name a file with token_file="
        raise RingRiftError("UNREADABLE_TOKEN", text, "token_file") from error


def default_file() -> Optional[Path]:
    """The token file in an agent's default data directory."""
    for variable, inside in (("XDG_STATE_HOME", "ringrift"), ("HOME", ".local/state/ringrift")):
        folder = os.environ.get(variable, "")
        if os.path.isabs(folder):
            return Path(folder, inside, "token")
    return None


def known_agents() -> List[str]:
    """Agents of the same cluster, as the first agent of this user knows them."""
    token = default_file()
    try:
        text = "" if token is None else token.with_name("peers").read_text(encoding="utf-8")
    except (OSError, UnicodeDecodeError):
        return []
    return text.splitlines()[:KNOWN_AGENTS_MAX]


def parse(text: str, source: str) -> List[str]:
    """The secrets in the content of a token file, one a line."""
    secrets = [line.strip() for line in text.splitlines() if line.strip()]
    is_plain = all(secret.isascii() and secret.isprintable() and " " not in secret for secret in secrets)
    if not is_plain or not 1 <= len(secrets) <= SECRETS_MAX:
        rule = f"must have one line of ASCII without spaces, or {SECRETS_MAX} while the secret is changed"
        raise RingRiftError("UNREADABLE_TOKEN", f"{source} {rule}", "token")
    return secrets


def is_api_token(secret: str) -> bool:
    """Whether it comes from `ringrift token create`."""
    return API_TOKEN.fullmatch(secret) is not None


def tls(secrets: List[str]) -> ssl.SSLContext:
    """Settings that accept agents with one of these secrets, and nobody else."""
    if not ssl.HAS_TLSv1_3:
        text = f"agents need TLS 1.3, which this Python's {ssl.OPENSSL_VERSION} lacks"
        raise RingRiftError("UNSUPPORTED", f"{text}; use a Python from uv, Homebrew or python.org")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    for secret in secrets:
        context.load_verify_locations(cadata=authority(secret))
    return context


def pin(secret: str) -> Tuple[bytes, bytes]:
    """The mark in the authority's name, and its public key. A token of `ringrift token create` carries both."""
    token = API_TOKEN.fullmatch(secret)
    if token:
        return bytes.fromhex(token[1]), bytes.fromhex(token[2])
    derived = hmac.digest(SALT, secret.encode(), "sha256")
    return expand(derived, b"name")[:8], public_key(expand(derived, b"certificate authority"))


@functools.lru_cache(maxsize=16)
def mark_of(secret: str) -> bytes:
    """Names the cluster of a secret or token. Every agent shows it in its certificate to anyone who connects."""
    return pin(secret)[0]


def authority(secret: str) -> bytes:
    """The certificate of the authority that this secret stands for, in DER."""
    mark, key = pin(secret)
    name = f"RingRift cluster {mark.hex()}"
    common_name = der(0x30, der(0x06, b"\x55\x04\x03"), der(0x0C, name.encode()))
    subject = der(0x30, der(0x31, common_name))
    ed25519 = der(0x30, der(0x06, b"\x2b\x65\x70"))
    years = der(0x30, der(0x18, b"19750101000000Z"), der(0x18, b"40960101000000Z"))
    is_authority = der(0x04, der(0x30, der(0x01, b"\xff")))
    constraint = der(0x30, der(0x06, b"\x55\x1d\x13"), der(0x01, b"\xff"), is_authority)
    content = der(
        0x30,
        der(0xA0, der(0x02, b"\x02")),
        der(0x02, b"\x01"),
        ed25519,
        subject,
        years,
        subject,
        der(0x30, ed25519, der(0x03, b"\x00", key)),
        der(0xA3, der(0x30, constraint)),
    )
    return der(0x30, content, ed25519, der(0x03, bytes(65)))


def expand(derived: bytes, purpose: bytes) -> bytes:
    """The first block of HKDF with SHA-256 (RFC 5869)."""
    return hmac.digest(derived, purpose + b"\x01", "sha256")


def der(tag: int, *parts: bytes) -> bytes:
    """One value in the encoding of certificates; its content is shorter than 64 KiB."""
    content = b"".join(parts)
    size = len(content)
    length = bytes([size]) if size < 0x80 else b"\x82" + size.to_bytes(2, "big")
    if 0x80 <= size <= 0xFF:
        length = bytes([0x81, size])
    return bytes([tag]) + length + content


def public_key(seed: bytes) -> bytes:
    """The public key of an Ed25519 seed (RFC 8032, 5.1.5)."""
    number = int.from_bytes(hashlib.sha512(seed).digest()[:32], "little")
    number = number & ((1 << 254) - 8) | (1 << 254)
    x, y = GENERATOR
    power: Point = (x, y, 1, x * y % PRIME)
    total: Point = (0, 1, 1, 0)
    for bit in range(number.bit_length()):
        if number >> bit & 1:
            total = add(total, power)
        power = add(power, power)
    inverse = pow(total[2], -1, PRIME)
    x, y = total[0] * inverse % PRIME, total[1] * inverse % PRIME
    return (y | (x & 1) << 255).to_bytes(32, "little")


def add(one: Point, other: Point) -> Point:
    """The sum of two points of the curve, in extended coordinates (RFC 8032, 5.1.4)."""
    a = (one[1] - one[0]) * (other[1] - other[0]) % PRIME
    b = (one[1] + one[0]) * (other[1] + other[0]) % PRIME
    c = 2 * one[3] * other[3] * CURVE % PRIME
    d = 2 * one[2] * other[2] % PRIME
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % PRIME, g * h % PRIME, f * g % PRIME, e * h % PRIME
