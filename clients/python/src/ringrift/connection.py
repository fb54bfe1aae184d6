"""Finds a client's agents and credentials: in its arguments, the environment, a stored cluster, or on this machine."""

from __future__ import annotations

import os
from collections.abc import Sequence

from . import clusters, network, secret
from .agents import AGENTS, DEFAULT_AGENT, Agents


def find(
    agents: str | Sequence[str] | None,
    token: str | None,
    token_file: str | os.PathLike[str] | None,
    timeout: float,
    cluster: str | None,
    way: network.Network,
) -> Agents:
    """Arguments win over variables, also `cluster`, and both win over what is stored."""
    variables = os.environ if cluster is None else {}
    addresses = as_list((variables.get(AGENTS) or None) if agents is None else agents)
    has_token = token is not None or token_file is not None
    has_token = has_token or bool(variables.get(secret.TOKEN) or variables.get(secret.TOKEN_FILE))
    secrets = secret.find(token, token_file) if has_token else []
    stored = clusters.choose(cluster or variables.get(clusters.CLUSTER) or None, addresses, secrets)
    if stored is None:
        if cluster is not None and agents is None:
            agents = [DEFAULT_AGENT, *secret.known_agents()]
        return Agents(agents, secrets or secret.of_this_machine(), timeout, token_file, way)
    addresses = stored.agents if addresses is None else addresses
    way = way._replace(proxy=way.proxy or stored.proxy, authorities=way.authorities or stored.ca)
    return Agents(addresses, secrets or stored.secrets_for(addresses), timeout, token_file, way)


def as_list(addresses: str | Sequence[str] | None) -> list[str] | None:
    if addresses is None:
        return None
    return addresses.split(",") if isinstance(addresses, str) else list(addresses)
