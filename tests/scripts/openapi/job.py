"""Runs a Job with the client that openapi-python-client generates."""

import os

from ring_rift_agent_client import AuthenticatedClient
from ring_rift_agent_client.api.runs import run_get, run_results, run_submit
from ring_rift_agent_client.models import JobSpec, RunSpecJob, Submit, Submitted

SCRIPT = r'''echo "{\"square\": $((RINGRIFT_INDEX * RINGRIFT_INDEX))}" > "$RINGRIFT_RESULT"'''

with AuthenticatedClient(os.environ["AGENT"], os.environ["TOKEN"]) as client:
    spec = RunSpecJob(JobSpec(argv=["sh", "-c", SCRIPT], completions=4))
    submitted = run_submit.sync(client=client, body=Submit(run_id="squares", spec=spec))
    assert isinstance(submitted, Submitted), submitted
    status = run_get.sync("squares", client=client, wait_seconds=60)
    assert status.phase == "succeeded", status
    squares = [row.result["square"] for row in run_results.sync("squares", client=client).results]
    assert squares == [0, 1, 4, 9], squares
    print("the generated client ran a Job:", squares)
