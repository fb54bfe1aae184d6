"""Requests to the agents of a cluster. If one does not reply, the next one is asked.

A lost reply leaves open whether the request took effect. Reading, submitting and cancelling may be repeated
as they are. Any other request is sent in a session: there a repeat gets the first reply again.
"""

from __future__ import annotations

import collections
import contextlib
import http.client
import json
import os
import socket
import ssl
import tempfile
import time
import weakref
from multiprocessing.reduction import ForkingPickler
from typing import IO, Any, Deque, Dict, Iterator, List, NamedTuple, Optional, Sequence, Tuple, Union
from urllib.parse import urlsplit

from . import clusters, secret
from .clusters import DEFAULT_PORT
from .network import CA_FILE, CONNECT_SECONDS_MAX, PROXY, Network, OtherSecret, host_and_port, is_loopback
from .pickle_context import IS_FOR_CLUSTER, READER
from .problem import RingRiftError, invalid
from .wire import Session, Status

AGENTS = "RINGRIFT_AGENTS"
DEFAULT_AGENT = "127.0.0.1:8770"

KEPT_SECONDS_MAX = 5.0
"""A connection serves the next read within this time. Agents close unused ones after 10 s."""
CONNECTIONS_KEPT = 6
"""As many as there are parallel fetches of results."""
TRANSFER_SECONDS_MAX = 600.0
"""An agent is silent while it copies a blob to or from another node."""
TRANSFER_BLOCK_BYTES = 1 << 20
PASSING_CODES = frozenset(
    {
        "BACKPRESSURE",
        "COMMIT_TIMEOUT",
        "LEADER_UNKNOWN",
        "LEADER_UNREACHABLE",
        "NO_CLUSTER",
        "UNAVAILABLE",
    }
)
"""Refusals that pass within seconds, such as those during an election."""
AGENT_AWAY = (502, 503, 504)
"""The statuses with which a gateway says that its agent does not reply."""
PAUSES = (0.25, 0.5, 1.0, 2.0, 4.0)
"""Seconds before each repeat after such a refusal. Together they are longer than an election."""

NAME_THE_SECRET = (
    f"Give the content of the cluster's token file with token= or {secret.TOKEN}, or its path with "
    f"token_file= or {secret.TOKEN_FILE}"
)
NO_CREDENTIALS = (
    "this client comes from a pickle, which holds no credentials, and this machine has none for its cluster. "
    'In a task, make a new one with Client(ADDRESS, token=os.environ["TOKEN"]), and pass the token as a secret: '
    f'ringrift.task(env={{"TOKEN": "ringrift-secret:NAME"}}). Elsewhere, set {secret.TOKEN} or {secret.TOKEN_FILE}'
)


class Request(NamedTuple):
    """A request to any agent."""

    method: str
    path: str
    body: Optional[bytes] = None
    session: Optional[str] = None
    may_repeat: bool = True
    is_slow: bool = False
    """Whether the agent reads or copies blobs before it replies."""
    source: Optional[IO[bytes]] = None
    """A file to send in place of `body`."""
    sink: Optional[IO[bytes]] = None
    """A file for the body of a successful reply."""


class Reply(NamedTuple):
    """The reply of an agent."""

    address: str
    status: int
    body: bytes

    def read(self) -> Any:
        """The JSON of the body; a refusal is an error."""
        try:
            value = json.loads(self.body)
        except ValueError as error:
            raise self.foreign() from error
        if self.status < 300:
            return value
        if not isinstance(value, dict) or "code" not in value:
            raise self.foreign()
        text = str(value.get("error"))
        if self.status == 401:
            text = f"{self.address} asks for the cluster's secret. {NAME_THE_SECRET}"
        raise RingRiftError(str(value["code"]), text, value.get("field"))

    def content(self) -> bytes:
        """The body; a refusal is an error."""
        if self.status >= 300:
            self.read()
        return self.body

    def code(self) -> Optional[str]:
        """The code of a refusal; `None` if it was none."""
        if self.status < 300:
            return None
        try:
            return str(json.loads(self.body)["code"])
        except (ValueError, LookupError, TypeError):
            return None

    def foreign(self) -> RingRiftError:
        """The error for a reply that no agent sent."""
        if self.status == 413:
            text = "a proxy there limits the size of requests; for nginx, set client_max_body_size 0"
            return RingRiftError("FOREIGN_REPLY", f"{self.address} replied 413: {text}")
        text = f"{self.address} replied {self.status} with a body that is not from RingRift"
        return RingRiftError("FOREIGN_REPLY", f"{text}: give the address of an agent with agents=")


class NoReply(Exception):
    """One agent did not reply."""

    def __init__(self, address: str, cause: Exception, was_sent: bool) -> None:
        super().__init__(str(cause) or type(cause).__name__)
        self.address = address
        self.was_sent = was_sent
        self.is_other_secret = isinstance(cause, OtherSecret)


class Connection:
    """An open connection to an agent. It is kept for the next read, since a handshake costs more than ten reads do."""

    def __init__(self, address: str, opened: http.client.HTTPConnection) -> None:
        self.address = address
        self.http = opened
        self._process = os.getpid()
        self._kept_until = 0.0
        weakref.finalize(self, opened.close)

    def keep(self) -> bool:
        """Returns whether it can be kept. The system must be able to notice a machine that has vanished meanwhile."""
        option = getattr(socket, "TCP_USER_TIMEOUT", None)
        if self.http.sock is None or option is None:
            return False
        try:
            self.http.sock.setsockopt(socket.IPPROTO_TCP, option, round(CONNECT_SECONDS_MAX * 1_000))
        except OSError:
            return False
        self._kept_until = time.monotonic() + KEPT_SECONDS_MAX
        return True

    def serves(self, address: str) -> bool:
        """Whether a request that may be repeated can use it. A forked process must leave it to its parent."""
        return (self.address, self._process) == (address, os.getpid()) and time.monotonic() < self._kept_until


def usual_agents() -> List[str]:
    """The agents of the variable or the default one, and then the others of their cluster, as far as they are known."""
    named, known = (os.environ.get(AGENTS) or DEFAULT_AGENT).split(","), secret.known_agents()
    # An agent of another cluster must not reply for those that the variable names.
    is_same_cluster = named == [DEFAULT_AGENT] or all(agent in known for agent in named)
    return named + [agent for agent in known if is_same_cluster and agent not in named]


class Agents:
    """The addresses of a cluster's agents. The one that replied last is asked first."""

    # Pickles of released versions lack these.
    _network = Network()
    reconnect_timeout: Optional[float] = None
    has_had_reply = False
    _token_file: Optional[str] = None
    _marks: Tuple[bytes, ...] = ()
    """They name the cluster of an unpickled client until it has found its credentials."""

    def __init__(
        self,
        addresses: Union[str, Sequence[str], None],
        secrets: List[str],
        timeout: float,
        token_file: Union[str, os.PathLike[str], None] = None,
        network: Network = Network(),
    ) -> None:
        if addresses is None:
            addresses = usual_agents()
        if isinstance(addresses, str):
            addresses = addresses.split(",")
        self._secrets = secrets
        self._token_file = None if token_file is None else os.path.abspath(token_file)
        self._timeout = timeout
        self._addresses: Tuple[str, ...] = tuple(map(self._url, addresses))
        if not self._addresses:
            raise invalid("agents", "must have at least one HOST:PORT")
        urls = [self._url(address) for address in addresses if address.strip().startswith("https://")]
        self._network = network._replace(gateways=tuple(urls))
        self._first = 0
        self.is_known_upgraded = False
        self.wait_seconds_max = (timeout or TRANSFER_SECONDS_MAX) / 2
        """How long a request may wait for a task. It becomes 0 if the agents are too old for that."""
        self.looks = 0
        self.confirmed: Dict[str, float] = {}
        """When the cluster last had each blob of code."""
        # A thread takes the connection out while it uses it.
        self._kept: Deque[Connection] = collections.deque(maxlen=CONNECTIONS_KEPT)

    def __getstate__(self) -> Dict[str, Any]:
        """A pickle for the cluster never has credentials. The user's own has them only if it would not work without."""
        if IS_FOR_CLUSTER.get():
            return {**self._state_without_credentials(), "_token_file": None}
        if self._can_find_credentials_again():
            return self._state_without_credentials()
        return self._state()

    def __setstate__(self, state: Dict[str, Any]) -> None:
        """A handle that a call returns works like its reader, whose credentials may be in no file or variable."""
        self.__dict__.update(state)
        reader = READER.get()
        if reader is not None:
            self._adopt(reader._secrets, reader._network.proxy)

    def __deepcopy__(self, _memo: Dict[int, Any]) -> Agents:
        return restored(self._state())

    def _state(self) -> Dict[str, Any]:
        """A copy makes its own connections."""
        return {**self.__dict__, "confirmed": {}, "_kept": collections.deque(maxlen=CONNECTIONS_KEPT)}

    def _state_without_credentials(self) -> Dict[str, Any]:
        state = self._state()
        # The proxy belongs to this machine, and may have a password.
        state["_network"] = self._network._replace(proxy=None)
        if state["_secrets"]:
            state["_marks"] = tuple(map(secret.mark_of, state["_secrets"]))
            state["_secrets"] = []
            # An address may mean another server elsewhere. With TLS, only an agent of this cluster gets a request.
            state["_addresses"] = tuple(f"https://{url.partition('://')[2]}" for url in self._addresses)
        return state

    def _can_find_credentials_again(self) -> bool:
        if any(urlsplit(url).scheme == "http" for url in self._addresses):
            return False
        # A pipe can be read only once.
        path = self._token_file or os.environ.get(secret.TOKEN_FILE)
        if path and not os.path.isfile(path):
            return False
        marks = set(map(secret.mark_of, self._secrets))
        # An unpickled client takes the first ones of its cluster.
        found = (pair for pair in self._credentials_here() if marks & set(map(secret.mark_of, pair[0])))
        return next(found, ([], None)) == (self._secrets, self._network.proxy)

    def _credentials_here(self) -> Iterator[Tuple[List[str], Optional[str]]]:
        """The secrets that this machine has, each with its proxy."""
        proxy = os.environ.get(PROXY) or None
        yield credentials_here(self._token_file), proxy
        if self._token_file is not None:
            yield credentials_here(None), proxy
        with contextlib.suppress(RingRiftError):
            for cluster in clusters.read()[1].values():
                yield cluster.secrets, proxy or cluster.proxy

    def _adopt(self, secrets: List[str], proxy: Optional[str]) -> None:
        """Takes the credentials if it has been unpickled without any, and they belong to its cluster."""
        if self._marks and any(secret.mark_of(one) in self._marks for one in secrets):
            self._secrets = secrets
            self._network = self._network._replace(proxy=proxy)
            self._marks = ()

    def _need_credentials(self) -> None:
        """Loading a pickle must not fail, since a function may name a client without using it."""
        if not self._marks:
            return
        for secrets, proxy in self._credentials_here():
            self._adopt(secrets, proxy)
        if self._marks:
            raise RingRiftError("UNAUTHORIZED", NO_CREDENTIALS)

    def __repr__(self) -> str:
        return ", ".join(self._addresses)

    def close(self) -> None:
        """Closes the kept connections."""
        self._kept.clear()

    def get(self, path: str) -> Any:
        """Reads JSON."""
        return self._ask(Request("GET", path)).read()

    def get_text(self, path: str) -> str:
        """Reads text."""
        return self.get_bytes(path).decode("utf-8", "replace")

    def get_bytes(self, path: str, is_slow: bool = False) -> bytes:
        """Reads bytes."""
        return self._ask(Request("GET", path, is_slow=is_slow)).content()

    def post(self, path: str, body: object, is_slow: bool = False) -> Any:
        """Sends a request that is as good twice as once."""
        return self._ask(Request("POST", path, encode(body), is_slow=is_slow)).read()

    def upload(self, path: str, source: IO[bytes]) -> Any:
        """Sends a file."""
        return self._ask(Request("POST", path, is_slow=True, source=source)).read()

    def download(self, path: str, sink: IO[bytes]) -> None:
        """Reads into a file."""
        self._ask(Request("GET", path, is_slow=True, sink=sink)).content()

    def takes_large_values(self) -> bool:
        """Whether all agents know unnamed blobs and tables in blobs. Before format 10, the leader refuses this request."""
        if not self.is_known_upgraded:
            reply = self._ask(Request("POST", "/data/missing", encode({"blobs": []})))
            if reply.code() in PASSING_CODES:
                reply.read()
            self.is_known_upgraded = reply.status < 300
        return self.is_known_upgraded

    @contextlib.contextmanager
    def environment(self) -> Iterator[Dict[str, str]]:
        """The environment in which the `ringrift` command uses these agents."""
        self._need_credentials()
        own = {
            AGENTS: ",".join(map(self._as_given, self._turns())),
            secret.TOKEN: "\n".join(self._secrets),
            secret.TOKEN_FILE: None,
            PROXY: self._network.proxy,
            CA_FILE: None,
            clusters.CLUSTER: None,
        }
        inherited = {name: value for name, value in os.environ.items() if name not in own}
        variables = {**inherited, **{name: value for name, value in own.items() if value}}
        if self._network.authorities is None:
            yield variables
            return
        with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".pem") as file:
            file.write(self._network.authorities)
            file.flush()
            yield {**variables, CA_FILE: file.name}

    def _as_given(self, url: str) -> str:
        """The command would take an https:// address for a gateway."""
        return url.removeprefix("https://") if self._secrets and url not in self._network.gateways else url

    def put(self, path: str, body: object) -> Any:
        """Replaces a setting, which is harmless to repeat."""
        return self._ask(Request("PUT", path, encode(body))).read()

    def patch(self, path: str, body: object) -> Any:
        """Changes something once. A repeat could undo a later change of somebody else."""
        return self._once(Request("PATCH", path, encode(body)))

    def post_once(self, path: str, body: object) -> Any:
        """Sends a request that must take effect once."""
        return self._once(Request("POST", path, encode(body)))

    def _once(self, request: Request) -> Any:
        """Sends a request in a session, if the agents have room for one."""
        try:
            session: Session = self.post("/sessions", {})
        except RingRiftError as error:
            if error.code == "UNREACHABLE":
                raise
            return self._ask(request._replace(may_repeat=False)).read()
        number = session["session_id"]
        try:
            return self._ask(request._replace(session=number)).read()
        finally:
            # It ends by itself otherwise.
            with contextlib.suppress(RingRiftError):
                self._ask(Request("DELETE", f"/sessions/{number}", b"{}"))

    def learn(self) -> Status:
        """Reads the status of the cluster, and asks its other agents too from now on."""
        status: Status = self.get("/status")
        alive = [peer for peer in status["peers"].values() if peer["state"] == "alive"]
        urls = [self._url(peer["http_address"]) for peer in alive if peer.get("link") != "relay"]
        self._addresses += tuple(url for url in urls if url not in self._addresses)
        return status

    def _ask(self, request: Request) -> Reply:
        """Asks each agent, and all of them again while the cluster has no leader or is busy."""
        self._need_credentials()
        reply = self._ask_each(request)
        for pause in PAUSES if request.may_repeat else ():
            if reply.code() not in PASSING_CODES:
                break
            time.sleep(pause)
            self._first += 1
            reply = self._ask_each(request)
        return reply

    def _ask_each(self, request: Request) -> Reply:
        lost = None
        for address in self._turns():
            try:
                reply = self._send(address, request)
                self.has_had_reply = True
                return reply
            except NoReply as error:
                if error.was_sent and not request.may_repeat:
                    text = f"{address} did not reply ({error}); the request may or may not have taken effect"
                    raise RingRiftError("UNANSWERED", text) from error
                # Another secret or a gateway explains more than a port where no agent listens.
                explains_more = lost is not None and (lost.is_other_secret or lost.address in self._network.gateways)
                lost = lost if explains_more else error
                self._first += 1
        if lost is not None and lost.is_other_secret:
            text = f"{lost.address} has a different secret from this client. {NAME_THE_SECRET}"
            raise RingRiftError("UNAUTHORIZED", text) from lost
        raise RingRiftError("UNREACHABLE", f"no agent replies at {self} ({lost}){self._remedy()}") from lost

    def _remedy(self) -> str:
        if is_loopback(urlsplit(self._addresses[0]).hostname or ""):
            return f". Start one with `ringrift-agent`, or give another address with agents= or {AGENTS}"
        if self._network.proxy is None and (os.environ.get("HTTPS_PROXY") or os.environ.get("https_proxy")):
            return f". HTTPS_PROXY does not count here; if the way needs it, give it as proxy= or {PROXY}"
        return ""

    def _turns(self) -> Iterator[str]:
        """All addresses, beginning with the preferred one."""
        addresses, first = self._addresses, self._first
        return (addresses[(first + turn) % len(addresses)] for turn in range(len(addresses)))

    def _send(self, address: str, request: Request) -> Reply:
        """Sends a request to one agent and reads the whole reply."""
        was_sent = False
        try:
            is_light = request.may_repeat and not request.is_slow and request.session is None
            if (request.method == "GET" or is_light) and (reply := self._send_by_kept(address, request)):
                return reply
            connection = Connection(address, self._connect(address))
            was_sent = True
            return self._exchange(connection, request)
        except (OSError, http.client.HTTPException) as error:
            raise NoReply(address, error, was_sent) from error

    def _send_by_kept(self, address: str, request: Request) -> Optional[Reply]:
        """`None` if no connection to this agent is kept, or if it has broken meanwhile."""
        try:
            kept = self._kept.pop()
        except IndexError:
            return None
        try:
            return self._exchange(kept, request) if kept.serves(address) else None
        except (OSError, http.client.HTTPException) as error:
            # Python's own timeout has no number. That agent hangs, and would hang again.
            if isinstance(error, socket.timeout) and error.errno is None:
                raise
            return None

    def _exchange(self, connection: Connection, request: Request) -> Reply:
        """Sends a request and reads its reply. Then the connection is kept or closed."""
        try:
            connection.http.sock.settimeout(TRANSFER_SECONDS_MAX if request.is_slow else self._timeout)
            # An agent may refuse an upload before it has read it. Its reply says why.
            with contextlib.suppress(*((ConnectionError, ssl.SSLEOFError) if request.source else ())):
                body = request.source or request.body
                path = urlsplit(connection.address).path + request.path
                connection.http.request(request.method, path, body, self._headers(request))
            response = connection.http.getresponse()
            reply = Reply(connection.address, response.status, receive(response, request.sink))
        except BaseException:
            connection.http.close()
            raise
        if reply.status in AGENT_AWAY and reply.code() is None:
            connection.http.close()
            raise http.client.HTTPException(f"it replied {reply.status}: a proxy there gets no reply from an agent")
        if connection.keep():
            self._kept.append(connection)
        return reply

    def _headers(self, request: Request) -> Dict[str, str]:
        headers: Dict[str, str] = {}
        if self._secrets:
            headers["authorization"] = f"Bearer {self._secrets[0]}"
        if request.body is not None:
            headers["content-type"] = "application/json"
        if request.source is not None:
            headers["content-type"] = "application/octet-stream"
            headers["content-length"] = str(request.source.seek(0, os.SEEK_END))
            request.source.seek(0)
        if request.session is not None:
            headers["x-ringrift-session"] = request.session
            headers["x-ringrift-seq"] = headers["x-ringrift-acknowledged"] = "0"
        return headers

    def _connect(self, address: str) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(*host_and_port(urlsplit(address)), blocksize=TRANSFER_BLOCK_BYTES)
        connection.sock = self._network.connect(address, self._secrets, self._timeout)
        return connection

    def _url(self, address: str) -> str:
        """The URL of an agent. The secret is sent by TLS, unless the address says http."""
        text = address.strip().rstrip("/")
        if not any(sign in text.rpartition("]")[2] for sign in ":/") and not text.isdigit():
            text += f":{DEFAULT_PORT}"
        try:
            parts = urlsplit(text if "://" in text else f"//{text}")
            host, port, scheme = parts.hostname, parts.port, parts.scheme
        except ValueError:
            host, port, scheme = None, None, ""
        if not host or port == 0 or not (port or scheme) or scheme not in ("", "http", "https"):
            raise invalid("agents", f"must be HOST:PORT, not {address!r}")
        if scheme:
            return text
        return f"https://{text}" if self._secrets else f"http://{text}"


def credentials_here(token_file: Optional[str]) -> List[str]:
    """Those that a new client would find; empty if it could not read them."""
    try:
        return secret.find(None, token_file)
    except (RingRiftError, OSError):
        return []


def restored(state: Dict[str, Any]) -> Agents:
    agents = Agents.__new__(Agents)
    agents.__dict__.update(state)
    return agents


def reduce_for_pipe(agents: Agents) -> Tuple[Any, ...]:
    """`multiprocessing` stores nothing, and a pool may have begun before the token's variable was set."""
    return restored, (agents.__getstate__() if IS_FOR_CLUSTER.get() else agents._state(),)


ForkingPickler.register(Agents, reduce_for_pipe)


def receive(response: http.client.HTTPResponse, sink: Optional[IO[bytes]]) -> bytes:
    """The body of a reply, unless it goes to `sink`."""
    if sink is None or response.status >= 300:
        return response.read()
    sink.seek(0)
    sink.truncate()
    while block := response.read(TRANSFER_BLOCK_BYTES):
        try:
            sink.write(block)
        except OSError as error:
            raise RingRiftError("TRANSFER_FAILED", f"cannot write the download: {error}") from error
    if response.length:
        raise http.client.IncompleteRead(b"", response.length)
    return b""


def plain(value: Any) -> Any:
    return value.item() if hasattr(value, "item") else os.fspath(value)


ENCODER = json.JSONEncoder(default=plain, allow_nan=False)


def encode(body: object) -> bytes:
    """JSON of a request. Numbers of numpy become plain ones, and paths become texts."""
    try:
        return ENCODER.encode(body).encode()
    except (TypeError, ValueError) as error:
        raise RingRiftError("INVALID_VALUE", f"the request cannot be JSON: {error}") from error
