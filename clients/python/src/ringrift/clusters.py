"""The clusters that `ringrift login` has stored, and which of them a client uses."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import NamedTuple

from . import secret
from .problem import RingRiftError, invalid

CLUSTER = "RINGRIFT_CLUSTER"
LOCAL = "local"
"""The name that stands for the agent on this machine."""
DEFAULT_PORT = 8770


class Cluster(NamedTuple):
    """One entry of the file."""

    name: str
    agents: list[str]
    secrets: list[str]
    ca: str | None
    proxy: str | None

    def has(self, address: str) -> bool:
        bare = address.strip().rstrip("/")
        return bare in self.agents or f"{bare}:{DEFAULT_PORT}" in self.agents

    def secrets_for(self, addresses: list[str]) -> list[str]:
        """At HOST:PORT, only an agent of the token's cluster gets a request."""
        for address in addresses:
            if "://" in address and not self.has(address):
                text = f"must be HOST:PORT or an address of {self.name}; its stored token is not sent to {address}"
                raise invalid("agents", text)
        return self.secrets


def file() -> Path | None:
    for variable, inside in (("XDG_CONFIG_HOME", "ringrift"), ("HOME", ".config/ringrift")):
        directory = os.environ.get(variable, "")
        if os.path.isabs(directory):
            return Path(directory, inside, "clusters.json")
    return None


def read() -> tuple[str | None, dict[str, Cluster]]:
    """The name of the current cluster, and all clusters by name."""
    path = file()
    if path is None:
        return None, {}
    try:
        content = json.loads(path.read_text(encoding="utf-8-sig"))
        clusters = {}
        for name, entry in content["clusters"].items():
            secrets = secret.parse(entry["token"], f"the token of {name} in {path}")
            clusters[name] = Cluster(name, list(entry["agents"]), secrets, entry.get("ca"), entry.get("proxy"))
        return content.get("current"), clusters
    # A task of another user may have inherited `HOME`.
    except (FileNotFoundError, NotADirectoryError, PermissionError):
        return None, {}
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        text = f"cannot read the clusters in {path} ({error}); mend that file, or remove it and log in again"
        raise RingRiftError("UNREADABLE_TOKEN", text, "cluster") from None


def choose(name: str | None, addresses: list[str] | None, secrets: list[str]) -> Cluster | None:
    """The stored cluster that fills in what was not given, by the rules of the command line."""
    if name == LOCAL or (name is None and addresses is not None and secrets):
        return None
    current_name, clusters = read()
    if name is not None:
        cluster = named(name, clusters)
        if secrets and not is_same_cluster(secrets, cluster.secrets):
            raise invalid("token", f"must be one of the cluster {name}; leave it out to use the stored one")
        return cluster
    current = [] if current_name is None else [named(current_name, clusters)]
    if addresses is not None:
        return next((cluster for cluster in [*current, *clusters.values()] if all(map(cluster.has, addresses))), None)
    # A script that gives the secret of the agent on this machine still means that agent.
    return next((cluster for cluster in current if not secrets or is_same_cluster(secrets, cluster.secrets)), None)


def named(name: str, clusters: dict[str, Cluster]) -> Cluster:
    if name not in clusters:
        names = ", ".join([*clusters, LOCAL])
        raise invalid("cluster", f"must be one of {names}, not {name!r}; `ringrift login` stores another one")
    return clusters[name]


def is_same_cluster(one: list[str], other: list[str]) -> bool:
    return not set(map(secret.mark_of, one)).isdisjoint(map(secret.mark_of, other))
