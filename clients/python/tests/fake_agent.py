"""An agent that replies as a test tells it."""

from __future__ import annotations

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Callable, Dict, List, Optional, Tuple

Answer = Optional[Tuple[int, Any]]
"""Status and body; `None` ends the connection without a reply."""


class Seen:
    """A request that arrived."""

    def __init__(self, method: str, path: str, headers: Dict[str, str], body: Any, port: int) -> None:
        self.route = f"{method} {path}"
        self.headers = headers
        self.body = body
        self.port = port
        """The client's port, which tells its connections apart."""


class FakeAgent:
    """Serves on a free port until the end of a `with` block."""

    def __init__(self, answer: Callable[[Seen], Answer]) -> None:
        self.seen: List[Seen] = []
        self._answer = answer
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), self._handler())
        self.address = f"http://127.0.0.1:{self._server.server_port}"

    def __enter__(self) -> FakeAgent:
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_error: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def routes(self) -> List[str]:
        """The requests so far, each as method and path."""
        return [seen.route for seen in self.seen]

    def _handler(agent) -> type[BaseHTTPRequestHandler]:
        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def reply(self) -> None:
                size = int(self.headers.get("content-length", 0))
                body = json.loads(self.rfile.read(size) or b"null")
                headers = {name.lower(): value for name, value in self.headers.items()}
                agent.seen.append(Seen(self.command, self.path, headers, body, self.client_address[1]))
                answer = agent._answer(agent.seen[-1])
                self.close_connection = answer is None
                if answer is not None:
                    status, value = answer
                    content = value if isinstance(value, bytes) else json.dumps(value).encode()
                    self.send_response(status)
                    self.send_header("content-length", str(len(content)))
                    self.end_headers()
                    self.wfile.write(content)

            do_GET = do_POST = do_DELETE = reply

            def log_message(self, format: str, *args: object) -> None:
                """Tests print nothing."""

        return Handler


def refusal(status: int, code: str) -> Answer:
    """A refusal with this code."""
    return status, {"error": "no", "status": status, "code": code}
