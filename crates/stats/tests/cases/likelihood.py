"""Prints likelihood.json: log-likelihood ratios over the whole range of hypotheses. Needs SciPy.

It shares no method with the product: a general optimizer maximizes the likelihood over the
probabilities themselves, from several starting points.
"""

import json
import math

import numpy as np
from numpy.typing import NDArray
from scipy.optimize import NonlinearConstraint, minimize

Vector = NDArray[np.float64]

UNSEEN_WEIGHT = 0.001
ELO = [-1000, -700, -400, -240, -100, -30, 0.001, 5, 30, 60, 150, 220, 240, 330, 500, 700, 1000]
RECORDS = [
    [0, 0, 0, 0, 1],
    [0, 0, 0, 0, 60],
    [0, 0, 0, 25, 0],
    [0, 0, 40, 0, 0],
    [9, 0, 0, 0, 11],
    [0, 1, 3, 12, 30],
    [0, 7, 18, 28, 3],
    [6, 66, 216, 102, 6],
    [30, 12, 5, 1, 0],
    [729, 5234, 10174, 5154, 898],
    # With this many level pairs, the likelihood has two local maxima.
    [0, 0, 507, 2, 0],
    [0, 0, 15494, 14, 0],
    [0, 257, 52605, 133, 0],
    [55, 52, 677, 44, 2],
    [0, 0, 12],
    [0, 30, 0],
    [96, 111, 136],
]


def log_likelihood(counts: list[int], model: str, elo: float) -> float:
    """The largest log-likelihood of the record among the distributions with this Elo."""
    weights = np.maximum(np.array(counts, dtype=float), UNSEEN_WEIGHT)
    shares: Vector = weights / weights.sum()
    scores = np.linspace(0, 1, len(counts))
    deviations = elo * math.log(10) / 800 * math.sqrt((len(counts) - 1) / 2)

    def loss(logs: Vector) -> float:
        return float(-shares @ logs)

    def gradient(_logs: Vector) -> Vector:
        return -shares

    def constraints(logs: Vector) -> list[float]:
        fit = np.exp(logs)
        mean = fit @ scores / fit.sum()
        if model == "logistic":
            return [fit.sum() - 1, mean - 1 / (1 + 10 ** (-elo / 400))]
        return [fit.sum() - 1, mean - 0.5 - deviations * math.sqrt(fit @ (scores - mean) ** 2)]

    fits = [
        minimize(
            loss,
            np.log((1 - pull) * shares + pull * corner),
            jac=gradient,
            method="SLSQP",
            bounds=[(-40, 0)] * len(counts),
            constraints=NonlinearConstraint(constraints, 0, 0),
            options={"ftol": 1e-14, "maxiter": 200},
        )
        for corner in np.eye(len(counts))
        for pull in (0.1, 0.95)
    ]
    return max(float(weights @ it.x) for it in fits if max(map(abs, constraints(it.x))) < 1e-11)


def case(counts: list[int], model: str) -> dict[str, object]:
    """The ratios of each hypothesis in `ELO` against 0."""
    level = log_likelihood(counts, model, 0)
    return {
        "id": f"{model}-{'-'.join(map(str, counts))}",
        "kind": "llr_range",
        "input": {"counts": counts, "model": model, "elo1": ELO},
        "expect": {"llr": [round(log_likelihood(counts, model, it) - level, 6) for it in ELO]},
        # The optimizer resolves the smallest probabilities only this well.
        "tolerance": {"abs": max(sum(counts), 50) / 500_000},
    }


if __name__ == "__main__":
    cases = [json.dumps(case(it, model)) for it in RECORDS for model in ("normalized", "logistic")]
    print('{"cases": [\n ' + ",\n ".join(cases) + "\n]}")
