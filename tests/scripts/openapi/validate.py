"""Validates the document, and compares its numeric bounds and its open routes with the agent's behaviour."""

import re
from dataclasses import replace

from agent import running
from openapi_spec_validator import validate
from samples import SAMPLES

#: Other fields of the samples rule out an end of these, or make the agent ignore them.
DEPENDENT = {"elo0_milli", "elo1_milli", "opening_plies"}

with running(slots=0) as agent:
    document = agent.ok("GET /openapi.json")
    validate(document)
    faults, bounded, guarded = [], 0, 0
    for name, sample in SAMPLES.items():
        for field, schema in document["components"]["schemas"][name]["properties"].items():
            if "maximum" not in schema or field in DEPENDENT:
                continue
            bounded += 1
            least, most = schema["minimum"], schema["maximum"]
            for value, expected in [(least - 1, 400), (least, 200), (most, 200), (most + 1, 400)]:
                status, reply = agent.call(*sample({field: value}))
                if status != expected:
                    faults.append(f"{name}.{field} = {value}: {status} {reply}")
    stranger = replace(agent, token="")
    for path, item in document["paths"].items():
        for method, operation in item.items():
            if operation["security"] or "application/json" in operation["responses"]["200"]["content"]:
                status, _reply = stranger.call(f"{method.upper()} {re.sub('{.*?}', 'x', path)}")
                guarded += status == 401
                if (status == 401) != bool(operation["security"]):
                    faults.append(f"{method} {path} without a token: {status}")
    assert not faults, "\n".join(faults)
    assert bounded >= len(SAMPLES)
    print(f"valid; the agent agrees on {bounded} bounded fields and {guarded} guarded routes")
