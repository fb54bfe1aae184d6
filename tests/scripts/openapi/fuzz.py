"""Sends generated requests to an agent without slots. No reply may be a server error or contradict the document."""

import json
import os
import re
import socket
import subprocess
import tempfile
from pathlib import Path

from agent import running
from samples import SAMPLES

SEED = 70
EXAMPLES_OF_OPERATION = 20
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
#: Only these writes are tried. Others may start programs, call other hosts, or change members, modes or tokens.
WRITES = re.compile(r"/(work|queues|sessions|raft/lock|elo|uploads)\b|/data(/missing|/\{digest\}/name)?$")
#: Streams do not end, and the others start a program or ask other nodes.
SKIPPED = re.compile(r"/stream|/git/|/backup|/logs|/usage|/work/\{work_id\}/utilization")

assert not Path("/proc/net/route").read_text().splitlines()[1:], f"not isolated: {socket.if_nameindex()}"
with tempfile.TemporaryDirectory() as store, running(0, f"--store={store}") as agent:
    for sample in SAMPLES.values():
        agent.ok(*sample({}))
    document = agent.ok("GET /openapi.json")
    runs = [run["run_id"] for run in agent.ok("GET /runs")["runs"]]
    trainings = [it["training_id"] for it in agent.ok("GET /trainings")["trainings"]]
    existing = {"run_id": runs, "job_id": runs, "training_id": trainings, "work_id": ["w1"]}
    for path, item in document["paths"].items():
        for method, operation in list(item.items()):
            if SKIPPED.search(path) or not (method == "get" or WRITES.match(path)):
                del item[method]
            for parameter in operation.get("parameters", []):
                if parameter["name"] in existing:
                    parameter["schema"]["examples"] = existing[parameter["name"]]
    (agent.home / "openapi.json").write_text(json.dumps(document))
    flags = [f"--url={agent.url}", f"--header=Authorization: Bearer {agent.token}", f"--checks={CHECKS}"]
    flags += [f"--seed={SEED}", f"--max-examples={EXAMPLES_OF_OPERATION}", "--phases=examples,fuzzing"]
    flags += ["--generation-database=none", "--suppress-health-check=all", "--request-timeout=120"]
    env = {**os.environ, "SCHEMATHESIS_HOOKS": "hooks", "PYTHONPATH": str(Path(__file__).parent)}
    env["PYTHONDONTWRITEBYTECODE"] = "1"
    subprocess.run(["schemathesis", "run", "openapi.json", *flags], cwd=agent.home, env=env, check=True)
