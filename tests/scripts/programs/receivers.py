"""Notifications as a receiver on the internet gets them: over TLS, and checked by the library of Standard Webhooks.

`make receivers` installs what this needs. It takes more than a minute, since voters wait so long before they raise the alarm.
"""

from __future__ import annotations

import json
import ssl
import subprocess
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import List

import ringrift
from standardwebhooks import Webhook

from nodes import Agents, wait_for

SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
WAIT_SECONDS = 120


class Receiver(ThreadingHTTPServer):
    """A server with a certificate that it has signed itself. It keeps the messages whose signature is right."""

    def __init__(self, certificate: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        key, tls = certificate.with_suffix(".key"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        request = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={certificate.stem} -addext subjectAltName=DNS:localhost"
        files = ["-addext", "basicConstraints=CA:false", "-keyout", key, "-out", certificate]
        subprocess.run([*request.split(), *files], check=True, capture_output=True)
        tls.load_cert_chain(certificate, key)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.entry = {"kind": "webhook", "url": f"https://localhost:{self.server_port}/", "secret": SECRET}
        self.messages: List[dict] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def with_words(self, words: str) -> List[dict]:
        return [message for message in self.messages if words in message["text"]]


class Handler(BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        self.server.messages.append(Webhook(SECRET).verify(body, dict(self.headers))["data"])
        self.send_response(204)
        self.end_headers()

    def log_request(self, *_: object) -> None:
        pass


def main(folder: Path) -> None:
    known, stranger = Receiver(folder / "known.pem"), Receiver(folder / "stranger.pem")
    (folder / "receivers").write_text(json.dumps({"known": known.entry, "stranger": stranger.entry}))
    settings = {"RINGRIFT_RECEIVERS_FILE": str(folder / "receivers"), "SSL_CERT_FILE": str(folder / "known.pem")}
    with Agents(folder, settings) as agents:
        ringrift.send_webhook_notification("training_complete", "net-7 is done", details={"loss": 0.31}, client=agents.client)
        wait_for("the note arrives", WAIT_SECONDS, lambda: bool(known.with_words("net-7 is done")))
        print("a note from Python came over TLS, with a right signature")

        test = agents.type("notify", "test")
        printed = (test.stdout + test.stderr).decode()
        assert test.returncode != 0 and "certificate" in printed and not stranger.messages, test
        print(f"a server with an unknown certificate got no message:\n{printed}", end="", flush=True)

        for agent in agents.running[:2]:
            agent.kill()
        wait_for("the last voter raises the alarm", WAIT_SECONDS, lambda: bool(known.with_words("no leader")))
        (alarm,) = known.with_words("no leader")
        assert alarm["severity"] == "critical" and "n2" in alarm["subject"], alarm
        print(f"without a majority: {alarm['subject']}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="receivers") as name:
        main(Path(name))
