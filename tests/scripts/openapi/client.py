"""Generates a client without a warning, and runs a Job with it."""

import os
import subprocess
import sys
from pathlib import Path

from agent import running

with running(slots=1) as agent:
    (agent.home / "generator.yaml").write_text("content_type_overrides: {image/png: application/octet-stream}")
    flags = [f"--url={agent.url}/openapi.json", "--config=generator.yaml", "--meta=none", "--fail-on-warning"]
    subprocess.run(["openapi-python-client", "generate", *flags], cwd=agent.home, check=True)
    env = {**os.environ, "PYTHONPATH": str(agent.home), "AGENT": agent.url, "TOKEN": agent.token}
    subprocess.run([sys.executable, Path(__file__).with_name("job.py")], env=env, check=True)
