"""A small network and its data, for the trainers of this directory. It learns the sum of eight numbers."""

import torch
from torch.utils.data import TensorDataset

BATCH = 64


def network() -> torch.nn.Module:
    return torch.nn.Sequential(torch.nn.Linear(8, 64), torch.nn.ReLU(), torch.nn.Linear(64, 1))


def rows(count: int, seed: int = 0) -> torch.Tensor:
    return torch.randn(count, 8, generator=torch.Generator().manual_seed(seed))


def dataset() -> TensorDataset:
    return TensorDataset(rows(16_384))


def loss(net: torch.nn.Module, inputs: torch.Tensor) -> torch.Tensor:
    return (net(inputs)[:, 0] - inputs.sum(dim=1)).square().mean()
