"""All roles of a Training in which the newer model always wins. Usage: roles.py NAME FILE_OF_STARTS"""

import json
import math
import os
import sys
import time
from pathlib import Path


def read(directory: str) -> int:
    return int(Path(directory, "number").read_text())


def write(directory: str, number: int) -> dict[str, float]:
    Path(directory).mkdir()
    Path(directory, "number").write_text(str(number))
    return {"games": 1, "positions": 1, "entropy": math.nan}


with Path(sys.argv[2]).open("a") as starts:
    print(sys.argv[1], os.getpid(), file=starts)
if "RINGRIFT_OUT" in os.environ:
    print(json.dumps(write(os.environ["RINGRIFT_OUT"], int(os.environ["RINGRIFT_GENERATION"]))))
    sys.exit()
for task in map(json.loads, sys.stdin):
    payload = task["payload"]
    if payload["role"] == "play":
        assert read(payload["model"]) == int(payload["generation"]) - 1
        result = write(payload["out"], int(payload["seed"]))
    else:
        # The verdict cancels this pair while it is played.
        time.sleep(2 if payload["index"] == 10 else 0)
        models = [read(contestant["argv"][0]) for contestant in payload["contestants"]]
        assert payload["seats"][0].index(0) == payload["index"] % 3
        result = {"games": [{"returns": [models[at] for at in seats]} for seats in payload["seats"]]}
    print(json.dumps({"id": task["id"], "result": result}), flush=True)
