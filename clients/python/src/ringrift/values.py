"""Arguments and return values on their way between this program and a node."""

from __future__ import annotations

import base64
import binascii
import contextlib
import io
import itertools
import json
import sys
import zlib
from typing import Any, Dict, Iterable, Iterator, List

from .masking import HIDDEN, NO_SECRETS, TaskSecrets
from .pickling import Definitions
from .problem import invalid

VARIABLE = "FUNCTION_OF_RINGRIFT"
"""The variable by which a node gets the function."""
RETRY_VARIABLE = "RETRY_ON_OF_RINGRIFT"
"""The variable by which a runner gets `retry_on`. The agent does not apply that list to an error in a reply."""
FIRST_PACK_VARIABLE = "ITEMS_OF_RINGRIFT"
"""The variable with the path of the first pack of items."""
BYTES_VARIABLE = "BYTES_OF_RINGRIFT"
"""The agent changes its value to `accepted` if a reply may be bytes."""
REUSE_VARIABLE = "REUSE_OF_RINGRIFT"
"""Runs with the same value share their workers."""
PLAIN = "value"
"""The field of a value as JSON, which others can read."""
PICKLED = "pickled"
"""The field of the exact value, where JSON would change it: a tuple, an array, a number with many digits."""
PIECES = "pieces"
"""The field with the places of a pickle in packs."""
HOLDS_SECRET = "holds_secret"
"""The field of a return value with a secret of its task. It names the form that has it: `PLAIN` or `PICKLED`."""
SECRET_WARNINGS = {
    PLAIN: f"a secret in a returned text becomes {HIDDEN}",
    PICKLED: "a secret cannot be masked in a pickle, so every read token can see it; stop returning it, and replace it",
}
PICKLED_START = f'{{"{PICKLED}":"'.encode()
PICKLED_END = b'"}'
VALUE_BYTES_MAX = (1 << 30) + (1 << 20)
"""1 GiB, and room for what pickle adds. Both ends hold a few copies in memory."""
PLAIN_LENGTH_MAX = 100_000
"""A longer text or collection is smaller and faster as a pickle."""
PLAIN_DEPTH_MAX = 90
"""The agents refuse JSON with more than 100 levels."""
BYTES_MAX = 60 * 1024
"""A value that is longer in both forms has the exact one alone."""
INLINE_PICKLE_BYTES_MAX = BYTES_MAX // 4 * 3
"""A longer pickle does not fit into the agents' log as base64."""
ESCAPED_AT_ONCE_BYTES = 256 * 1024
DIGITS_EXACT = 15
"""Numbers with so many digits are the same for every reader of JSON."""
INTEGER_MAX = 2**63 - 1

readable = json.JSONEncoder(allow_nan=False, ensure_ascii=False).encode


def reply(
    task: str, value: Any, definitions: Definitions, may_be_bytes: bool = False, secrets: TaskSecrets = NO_SECRETS
) -> Iterable[bytes]:
    """The line with a return value, in parts that spare a large one further copies."""
    start = f'{{"id":"{task}"'.encode()
    if is_exact(value):
        warning = warn_of_secrets(secrets, definitions.dump_result(value), PLAIN) if secrets else {}
        return [start, b',"result":', json.dumps({PLAIN: value, **warning}).encode(), b"}\n"]
    chunks = definitions.dump_result(value)
    size = checked_size("result", chunks)
    warning = warn_of_secrets(secrets, chunks, PICKLED) if secrets else {}
    if size <= INLINE_PICKLE_BYTES_MAX:
        return [start, b',"result":', json.dumps({**with_pickle(value, b"".join(chunks)), **warning}).encode(), b"}\n"]
    # A reply of bytes has no fields, and so no room for a warning.
    if may_be_bytes and not warning:
        return itertools.chain([start, b"="], escaped(chunks), [b"\n"])
    end = f'","{HOLDS_SECRET}":"{PICKLED}"}}'.encode() if warning else PICKLED_END
    return [start, b',"result":', PICKLED_START, base64.b64encode(b"".join(chunks)), end, b"}\n"]


def warn_of_secrets(secrets: TaskSecrets, chunks: List[Any], form: str) -> Dict[str, str]:
    """Warns in the task's log if this pickle holds a secret, and returns the field that tells the caller."""
    variables = secrets.variables_in(chunks)
    if not variables:
        return {}
    text = f"the returned value holds the secret in {', '.join(variables)}"
    print(f"ringrift: {text}: {SECRET_WARNINGS[form]}", file=sys.__stderr__)
    return {HOLDS_SECRET: form}


def escaped(chunks: List[Any]) -> Iterator[bytes]:
    """The bytes without line ends, which the agent restores."""
    for chunk in chunks:
        for at in range(0, len(chunk), ESCAPED_AT_ONCE_BYTES):
            block = bytes(chunk[at : at + ESCAPED_AT_ONCE_BYTES])
            yield block.replace(b"\x1b", b"\x1b[").replace(b"\n", b"\x1bJ").replace(b"\r", b"\x1bM")


def decoded(content: bytes, definitions: Definitions) -> Any:
    """The value of a stored result in JSON."""
    if not content.startswith(PICKLED_START):
        return unpack(json.loads(content), definitions)
    start = len(PICKLED_START)
    return definitions.load(io.BytesIO(binascii.a2b_base64(memoryview(content)[start : content.index(b'"', start)])))


def with_pickle(value: Any, pickled: bytes) -> Dict[str, Any]:
    """A value that is not exact in JSON: its pickle, and if possible a readable form."""
    exact = base64.b64encode(pickled).decode()
    with contextlib.suppress(TypeError, ValueError, RecursionError):
        size = len(readable(value).encode())
        if size + len(exact) <= BYTES_MAX and (size < 2 * PLAIN_DEPTH_MAX or is_shallow(value)):
            return {PLAIN: value, PICKLED: exact}
    return {PICKLED: exact}


def unpack(packed: Dict[str, Any], definitions: Definitions) -> Any:
    """The value of a row or a result."""
    if PICKLED in packed:
        return definitions.load(io.BytesIO(base64.b64decode(packed[PICKLED])))
    return packed.get(PLAIN)


def unsealed(text: str) -> bytes:
    """The pickle in the text of `shipping.sealed`."""
    return zlib.decompress(base64.b64decode(text.partition(":")[2]))


def checked_size(name: str, chunks: List[Any]) -> int:
    """The size of a pickle, if it is within the limit."""
    size = sum(map(len, chunks))
    if size > VALUE_BYTES_MAX:
        raise invalid(name, f"takes {size} bytes, and at most 1 GiB is allowed; pass larger data as a file")
    return size


def is_shallow(value: Any, depth: int = 0) -> bool:
    if not isinstance(value, (list, tuple, dict)):
        return True
    inner = value.values() if isinstance(value, dict) else value
    return depth < PLAIN_DEPTH_MAX and all(is_shallow(one, depth + 1) for one in inner)


def is_exact(value: Any, depth: int = 0) -> bool:
    """Whether each reader of JSON gets the same value of the same type."""
    if type(value) is float:
        return float(f"{value:.{DIGITS_EXACT}g}") == value and (value == 0 or 1e-7 < abs(value) < 1e15)
    if type(value) is int:
        return abs(value) <= INTEGER_MAX
    kind = type(value)
    if kind not in (str, list, dict):
        return value is None or kind is bool
    if len(value) > PLAIN_LENGTH_MAX or depth >= PLAIN_DEPTH_MAX:
        return False
    if kind is str:
        # A file name that is not UTF-8 has surrogates.
        return bool(value.isascii() or value.encode(errors="replace").decode() == value)
    if kind is list:
        return all(map(is_exact, value, itertools.repeat(depth + 1)))
    return all(type(key) is str and is_exact(key) and is_exact(inner, depth + 1) for key, inner in value.items())
