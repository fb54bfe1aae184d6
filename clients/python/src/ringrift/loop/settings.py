"""Settings that are a dataclass. They travel as JSON, and the functions get them in their own type."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Mapping
from pathlib import PurePath
from typing import Any


def is_record(value: Any) -> bool:
    return dataclasses.is_dataclass(value) and not isinstance(value, type)


def plain(value: Any) -> Any:
    if is_record(value):
        return {field.name: plain(getattr(value, field.name)) for field in dataclasses.fields(value) if field.init}
    if isinstance(value, enum.Enum):
        return value.value
    return str(value) if isinstance(value, PurePath) else value


def typed_like(original: Any, value: Any) -> Any:
    if is_record(original) and isinstance(value, Mapping):
        names = plain(original).keys() & value.keys()
        changes = {name: typed_like(getattr(original, name), value[name]) for name in names}
        return dataclasses.replace(original, **changes)
    has_lost_type = isinstance(original, (enum.Enum, PurePath)) or (type(original), type(value)) == (tuple, list)
    return type(original)(value) if has_lost_type and value is not None else value
