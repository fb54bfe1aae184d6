"""Programs of a Training that do no work. They note their times in the file `trace`, so the time between them is the loop's own.

Importing `json` doubles the start time, so only the programs that need it do so. Other programs would wait for the processors.
"""

import os
import sys
import time

# The start of Python belongs to the program. It has taken at least its processor time.
BEGIN = time.time() - time.process_time()


def note(kind: str, begin: float) -> None:
    with open("trace", "a") as trace:
        trace.write(f"{kind} {os.environ.get('RINGRIFT_GENERATION', 0)} {begin} {time.time()}\n")


def write(kind: str, seconds: str, size: str) -> None:
    time.sleep(float(seconds))
    with open(os.environ["RINGRIFT_OUT"], "w") as file:
        file.write(f"{os.environ['RINGRIFT_GENERATION']} {os.environ['RINGRIFT_SEED']}\n".ljust(int(size)))
    note(kind, BEGIN)
    # The usual exit of Python takes some milliseconds, and they would count as the loop's time.
    os._exit(0)


def generation_of(contestant: dict) -> int:
    with open(contestant["argv"][0]) as file:
        return int(file.readline().split()[0])


def pairs(every: str) -> None:
    """The model of every so many generations wins all its games, and the others lose all."""
    import json

    note("runner", BEGIN)
    for line in sys.stdin:
        begin, task = time.time(), json.loads(line)
        generation = generation_of(task["payload"]["contestants"][0])
        os.environ["RINGRIFT_GENERATION"] = str(generation)
        game = {"score": "loss" if generation % int(every) else "win"}
        reply = json.dumps({"id": task["id"], "result": {"games": [game, game]}})
        note("pair", begin)
        print(reply, flush=True)


def coins() -> None:
    """The first contestant is stronger by the Elo of its argument. There are no draws."""
    import json
    import random

    for line in sys.stdin:
        task = json.loads(line)
        chance = random.Random(task["payload"]["opening"])
        share = 1 / (1 + 10 ** (-float(task["payload"]["contestants"][0]["argv"][1]) / 400))
        games = [{"score": "win" if chance.random() < share else "loss"} for _ in range(2)]
        print(json.dumps({"id": task["id"], "result": {"games": games}}), flush=True)


def losses() -> None:
    """Each task has a small result."""
    import json

    for line in sys.stdin:
        print(json.dumps({"id": json.loads(line)["id"], "result": {"loss": 0.25}}), flush=True)


{"write": write, "pairs": pairs, "coins": coins, "losses": losses}[sys.argv[1]](*sys.argv[2:])
