"""Changes of a Training as merge patches of its spec."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..problem import invalid
from .request import as_json, merged

FIELDS = {"games": "generation.games", "games_per_shard": "generation.games_per_shard", "generations": "generations"}


def patch_of(spec: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """A name is a setting, a size, or a path with dots. A misspelled one must not become a new setting."""
    settings = spec.get("settings", {})
    patch: dict[str, Any] = {}
    for name, value in changes.items():
        if name not in {*settings, *FIELDS} and "." not in name:
            raise invalid(name, f"is none of {', '.join([*settings, *FIELDS])}; a new setting is `settings.{name}`")
        path, value = [name] if name in settings else FIELDS.get(name, name).split("."), as_json(value, name)
        for key in reversed(["settings", *path] if name in settings or name.split(".")[0] in settings else path):
            value = {key: value}
        patch = merged(patch, value)
    return patch
