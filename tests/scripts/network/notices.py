"""Spot machines get the notice of each provider, from stand-ins on loopback that follow the providers' manuals."""

import json
import signal
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from machines import network, wait_for

# It saves when it is evicted, and ends when it finds what it has saved.
TASK = """cat "$RINGRIFT_CHECKPOINT/saved" && exit
trap 'echo resumed >"$RINGRIFT_CHECKPOINT/saved"; exit 0' TERM
touch "$0"
while :; do sleep 0.1; done"""


def aws(request, path, query, has_notice):
    """An instance that requires IMDSv2, and counts requests without a token. Its first token ends at the notice."""
    token = f"session-{has_notice}"
    if (request.command, path) == ("PUT", "/latest/api/token"):
        seconds = int(request.headers.get("X-aws-ec2-metadata-token-ttl-seconds", 0))
        return (200, token) if 1 <= seconds <= 21_600 else (400, "")
    request.server.without_token += "X-aws-ec2-metadata-token" not in request.headers
    if request.headers["X-aws-ec2-metadata-token"] != token:
        return 401, ""
    if path == "/latest/meta-data/spot/instance-action" and has_notice:
        return 200, json.dumps({"action": "terminate", "time": "2017-09-18T08:22:00Z"})
    return 404, "Not Found"


def gcp(request, path, query, has_notice):
    if request.headers["Metadata-Flavor"] != "Google":
        return 403, "Missing Metadata-Flavor:Google header."
    if path == "/computeMetadata/v1/instance/preempted":
        return 200, "TRUE" if has_notice else "FALSE"
    return 404, ""


def azure(request, path, query, has_notice):
    """A machine of a scale set, which is also told of a pause and of its neighbour's end."""
    if request.headers["Metadata"] != "true" or "api-version" not in query:
        return 400, ""
    if path == "/metadata/instance/compute/name" and query.get("format") == ["text"]:
        return 200, "set_1"
    if path != "/metadata/scheduledevents":
        return 404, ""
    # The first request starts the service, which takes up to two minutes.
    time.sleep(max(0, request.server.starts.setdefault("events", time.monotonic() + 5) - time.monotonic()))
    coming = [("Freeze", "set_1"), ("Preempt", "set_10"), *([("Preempt", "set_1")] if has_notice else [])]
    rest = {"ResourceType": "VirtualMachine", "EventStatus": "Scheduled", "NotBefore": "Mon, 11 Apr 2022 22:26:58 GMT"}
    events = [{"EventId": kind + name, "EventType": kind, "Resources": [name], **rest} for kind, name in coming]
    return 200, json.dumps({"DocumentIncarnation": len(events), "Events": events})


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlsplit(self.path)
        status, body = self.server.provider(self, url.path, parse_qs(url.query), self.server.has_notice)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def do_PUT(self):
        self.do_GET()

    def log_message(self, *_arguments):
        pass


def start_spot(provider, name, spot, *more):
    """The agent runs in the router's namespace, whose loopback has the stand-in. `spot` is its directory."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.provider = provider
    server.has_notice = False
    server.without_token = 0
    server.starts = {}
    threading.Thread(target=server.serve_forever, daemon=True).start()
    flags = f"--node-id {name} --data-dir {spot / name} --listen 10.1.0.1:8770 --disk-limit 100 --leave-exit-code 7"
    notices = f"--spot-notices {provider.__name__} --spot-endpoint http://127.0.0.1:{server.server_port}"
    with (spot / f"{name}.log").open("wb") as log:
        command = ["ringrift-agent", *flags.split(), *notices.split(), *more]
        return server, subprocess.Popen(command, stdout=log, stderr=log)


def reclaim_the_founder(head):
    """The only voter is a spot machine. The head joins it, and inherits the cluster with its runs."""
    server, agent = start_spot(aws, "founder", head.folder)
    head.start_agent("--slots", "0", "--join", "10.1.0.1:8770")
    wait_for("the head is healthy", lambda: head.get("/health"))
    head.ringrift("submit", "--wait", "--run-id", "early", "--", "echo", '{"kept": 1}')
    server.has_notice = True
    assert agent.wait(30) == 7, (head.folder / "founder.log").read_text()
    wait_for("the head is the only voter", lambda: head.get("/status")["voter_node_ids"] == ["m0"])
    assert "0,1" in head.ringrift("results", "early", "--csv")


def reclaim(provider, head, spot):
    name = provider.__name__
    server, agent = start_spot(provider, name, spot, "--join", head.address)
    started = spot / f"{name}.started"
    head.ringrift("submit", "--scratch", "--run-id", name, "--", "sh", "-c", TASK, str(started))
    wait_for("the task runs", started.exists)
    wait_for("the agent watches", lambda: "watching for a spot notice" in (spot / f"{name}.log").read_text())
    assert agent.poll() is None and name not in head.get("/status")["voter_node_ids"]

    server.has_notice = True
    if provider is gcp:
        # Google shuts the machine down at the same time.
        agent.send_signal(signal.SIGINT)
    assert agent.wait(30) == 7, (spot / f"{name}.log").read_text()
    assert "cannot ask" not in (spot / f"{name}.log").read_text() and not server.without_token
    assert f" {name} " not in head.ringrift("nodes")
    head.ringrift("suspend", name)


with network(2) as (head, heir):
    reclaim_the_founder(head)
    for provider in (aws, gcp, azure):
        reclaim(provider, head, heir.folder)
    heir.start_agent()
    for run in ("aws", "gcp", "azure"):
        head.ringrift("resume", run)
        head.ringrift("wait", run)
        assert head.ringrift("logs", run) == "resumed\n", run
    print("each machine left at its notice, and its task went on from the checkpoint")
