"""The Python client of RingRift: runs commands on a cluster, and tests game-playing models.

    import ringrift

    client = ringrift.Client()
    for result in client.map("python3 train.py --lr {lr}", {"lr": [0.1, 0.01]}):
        print(result["lr"], result["loss"])

Tasks can be Python functions too:

    def twice(number):
        return 2 * number

    print(list(client.map(twice, range(100))))
"""

import importlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .checkpoints import checkpoint
    from .client import Client, JobOptions
    from .coroutines import AsyncClient, AsyncResults, AsyncRun, AsyncTrainingRun, P2PClient
    from .executor import Executor
    from .functions import Calls, task
    from .isolation import shared
    from .loop.definition import Training
    from .loop.step import Part, Step
    from .loop.window import Shard
    from .notify import send_webhook_notification
    from .problem import RingRiftError
    from .run import Outcome, Results, Run
    from .spec import engine
    from .training import calculate_training_priority, should_trigger_training
    from .training_run import TrainingRun
else:
    # Names are imported at their first use. Each runner imports this file, and needs neither TLS nor asyncio.
    def __getattr__(name):
        if name in __all__:
            light = ("checkpoints", "problem", "spec", "loop.definition", "loop.step", "loop.window")
            for part in (*light, "run", "functions", "isolation", "client", "coroutines", "training", "notify"):
                names = vars(importlib.import_module(f"{__name__}.{part}"))
                if name in names:
                    return globals().setdefault(name, names[name])
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__():
        return sorted({*globals(), *__all__})


__all__ = [
    "AsyncClient",
    "AsyncResults",
    "AsyncRun",
    "AsyncTrainingRun",
    "Calls",
    "Client",
    "Executor",
    "JobOptions",
    "Outcome",
    "P2PClient",
    "Part",
    "Results",
    "RingRiftError",
    "Run",
    "Shard",
    "Step",
    "Training",
    "TrainingRun",
    "calculate_training_priority",
    "checkpoint",
    "engine",
    "send_webhook_notification",
    "shared",
    "should_trigger_training",
    "task",
]
