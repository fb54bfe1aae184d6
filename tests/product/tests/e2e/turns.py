"""The streaming Training of the client's tests on a GPU. Its trainer reports who else is in its pod."""

import os
from pathlib import Path

from stream import loop, prepare, train

loop.share_gpus = True
loop.spec["lag"] = 0
loop.stream.options = {"gpus": 1, "parallelism": 1}
loop.train.options = {"gpus": 1}
steps = []


def prepare_without_gpu(step):
    assert not os.environ["CUDA_VISIBLE_DEVICES"]
    prepare(step)


def train_and_look(number, step):
    steps.append(step.generation)
    states = [path.read_text().rpartition(") ")[2][0] for path in Path("/proc").glob("[0-9]*/stat")]
    return {**train(number, step), "steps": len(steps), "paused": states.count("T")}


loop.prepare.function = prepare_without_gpu
loop.train.function = train_and_look
