"""Arguments and return values on their way between this program and a node."""

from __future__ import annotations

import base64
import json
import pickle
import sys
from typing import Any, Dict

VARIABLE = "FUNCTION_OF_RINGRIFT"
"""The variable by which a node gets the function."""
RETRY_VARIABLE = "RETRY_ON_OF_RINGRIFT"
"""The variable by which a runner gets `retry_on`. The agent does not apply that list to an error in a reply."""
VERSION = f"{sys.version_info[0]}.{sys.version_info[1]}"
PLAIN = "value"
"""The field of a value as JSON, which others can read."""
PICKLED = "pickled"
"""The field of the exact value, where JSON would change it: a tuple, an array, a number with many digits."""
BYTES_MAX = 60 * 1024
"""A value that is longer in both forms has the exact one alone."""
DIGITS_EXACT = 15
"""Numbers with so many digits are the same for every reader of JSON."""
INTEGER_MAX = 2**63 - 1


def pack(value: Any) -> Dict[str, Any]:
    """A value as JSON."""
    try:
        if is_exact(value):
            return {PLAIN: value}
        text = json.dumps(value, allow_nan=False)
    except (TypeError, ValueError, RecursionError):
        text = None
    pickled = base64.b64encode(pickle.dumps(value)).decode()
    if text is None or len(text) + len(pickled) > BYTES_MAX:
        return {PICKLED: pickled}
    return {PLAIN: value, PICKLED: pickled}


def unpack(packed: Dict[str, Any]) -> Any:
    """The value that `pack` packed."""
    if PICKLED in packed:
        return pickle.loads(base64.b64decode(packed[PICKLED]))
    return packed.get(PLAIN)


def is_exact(value: Any) -> bool:
    """Whether each reader of JSON gets the same value of the same type."""
    if type(value) is float:
        return float(f"{value:.{DIGITS_EXACT}g}") == value and (value == 0 or 1e-7 < abs(value) < 1e15)
    if type(value) is int:
        return abs(value) <= INTEGER_MAX
    if type(value) is list:
        return all(map(is_exact, value))
    if type(value) is dict:
        return all(type(key) is str and is_exact(inner) for key, inner in value.items())
    return value is None or type(value) in (bool, str)
