"""Connections to agents: direct, through an HTTP proxy on this side, or through a gateway such as nginx on theirs."""

from __future__ import annotations

import base64
import functools
import http.client
import ipaddress
import os
import socket
import ssl
from pathlib import Path
from typing import NamedTuple
from urllib.parse import SplitResult, unquote, urlsplit

from . import secret
from .problem import invalid

PROXY = "RINGRIFT_PROXY"
CA_FILE = "RINGRIFT_CA_FILE"
AGENT_NAME = "agent.ringrift.internal"
"""The name in the certificate of every agent."""
CONNECT_SECONDS_MAX = 2.0
"""A machine that vanished does not refuse a connection; it stays silent."""
PARTIAL_CHAIN = 0x80000
"""`ssl.VERIFY_X509_PARTIAL_CHAIN`, which Python 3.9 lacks. It lets a site's certificate be its own authority."""
NO_AGENT = (
    "a web server or proxy with a certificate of its own answers there. It can be used by an https:// address and "
    "an API token, never with the cluster's secret"
)


class OtherSecret(OSError):
    """An agent of another cluster answers."""


class Network(NamedTuple):
    """How a client reaches its addresses."""

    proxy: str | None = None
    authorities: str | None = None
    """Those of gateways as PEM, in place of the public ones."""
    gateways: tuple[str, ...] = ()
    """The addresses that were given as `https://` URLs. Only there may an API token go to a server that is no agent."""

    def connect(self, url: str, secrets: list[str], timeout: float | None) -> socket.socket:
        """Opens a connection on which the first secret may be sent."""
        parts = urlsplit(url)
        if parts.scheme != "https":
            return self._open(parts, timeout)
        may_be_gateway = url in self.gateways and bool(secrets) and secret.is_api_token(secrets[0])
        if may_be_gateway:
            try:
                return self._shake_hands(parts, timeout, for_gateways(self.authorities), parts.hostname)
            except ssl.SSLCertVerificationError as error:
                if not self._is_agent(parts, timeout):
                    text = f"its certificate is neither the cluster's nor a trusted one: {error.verify_message}"
                    raise OSError(f"{text.rstrip('.')}. Name its authority with ca_file=") from error
        try:
            return self._shake_hands(parts, timeout, for_agents(tuple(secrets)), AGENT_NAME)
        except ssl.SSLError as error:
            if not self._is_agent(parts, timeout):
                raise OSError(NO_AGENT) from error
            if isinstance(error, ssl.SSLCertVerificationError):
                raise OtherSecret(str(error)) from error
            raise

    def _is_agent(self, parts: SplitResult, timeout: float | None) -> bool:
        """Looks at the certificate without trusting it. The answer only chooses an error, or the next check."""
        with self._shake_hands(parts, timeout, for_looking(), parts.hostname) as stream:
            return AGENT_NAME.encode() in (stream.getpeercert(binary_form=True) or b"")

    def _shake_hands(
        self, parts: SplitResult, timeout: float | None, context: ssl.SSLContext, name: str | None
    ) -> ssl.SSLSocket:
        # Wrapping takes the socket over, so this closes it only after a failure.
        with self._open(parts, timeout) as stream:
            return context.wrap_socket(stream, server_hostname=name)

    def _open(self, parts: SplitResult, timeout: float | None) -> socket.socket:
        target = host_and_port(parts)
        if self.proxy is None or is_loopback(target[0]):
            stream = socket.create_connection(target, CONNECT_SECONDS_MAX)
        else:
            stream = tunnel(parse_proxy(self.proxy), target)
        stream.settimeout(timeout)
        # Otherwise the request waits 40 ms until the agent has acknowledged the end of the TLS handshake.
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return stream


def find(proxy: str | None, ca_file: str | os.PathLike[str] | None) -> Network:
    """The network that the arguments name, else the environment."""
    proxy = proxy or os.environ.get(PROXY) or None
    if proxy is not None:
        parse_proxy(proxy)
    ca_file = ca_file or os.environ.get(CA_FILE)
    if not ca_file:
        return Network(proxy)
    try:
        # The TLS library takes only ASCII, and bundles have names in their comments.
        authorities = Path(ca_file).read_text(encoding="ascii", errors="ignore")
        for_gateways(authorities)
    except (OSError, ValueError) as error:
        raise invalid("ca_file", f"must be a file with certificates in PEM, unlike {ca_file}: {error}") from error
    return Network(proxy, authorities)


def host_and_port(parts: SplitResult) -> tuple[str, int]:
    return parts.hostname or "", parts.port or (443 if parts.scheme == "https" else 80)


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def parse_proxy(text: str) -> SplitResult:
    """The error does not quote the text, which may have a password."""
    try:
        parts = urlsplit(text if "://" in text else f"http://{text}")
        if parts.scheme == "http" and host_and_port(parts)[0]:
            return parts
    except ValueError:
        pass
    raise invalid("proxy", "must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT")


def tunnel(proxy: SplitResult, target: tuple[str, int]) -> socket.socket:
    """A connection by `CONNECT`. That of `http.client` omits the brackets of IPv6 addresses."""
    host, port = target
    authority = f"[{host}]:{port}" if ":" in host else f"{host.encode('idna').decode()}:{port}"
    lines = [f"CONNECT {authority} HTTP/1.1", f"Host: {authority}"]
    if proxy.username is not None:
        login = f"{unquote(proxy.username)}:{unquote(proxy.password or '')}"
        lines.append(f"Proxy-Authorization: Basic {base64.b64encode(login.encode()).decode()}")
    proxy_host, proxy_port = host_and_port(proxy)
    try:
        with socket.create_connection((proxy_host, proxy_port), CONNECT_SECONDS_MAX) as stream:
            stream.sendall("\r\n".join([*lines, "", ""]).encode())
            with http.client.HTTPResponse(stream, method="CONNECT") as reply:
                reply.begin()
            if not 200 <= reply.status < 300:
                raise http.client.HTTPException(f"it replied {reply.status} {reply.reason}")
            return stream.dup()
    except (OSError, http.client.HTTPException) as error:
        raise OSError(f"the proxy at {proxy_host}:{proxy_port} gives no tunnel: {error}") from error


@functools.lru_cache(maxsize=16)
def for_agents(secrets: tuple[str, ...]) -> ssl.SSLContext:
    return secret.tls(list(secrets))


@functools.lru_cache(maxsize=16)
def for_gateways(authorities: str | None) -> ssl.SSLContext:
    if authorities is None:
        return ssl.create_default_context()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=authorities.encode("ascii", "ignore").decode())
    context.verify_flags |= PARTIAL_CHAIN
    return context


def for_looking() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
