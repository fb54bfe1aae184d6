"""Trains a tiny net the way users do: with Adam, DataLoader workers and a cache in the home directory."""

import getpass
import json
from pathlib import Path

import torch
from torch.utils.data import DataLoader, TensorDataset


def main() -> None:
    torch.manual_seed(1)
    # More than the 64 MB that container runtimes give to /dev/shm.
    positions = torch.zeros(6_000_000, 4).share_memory_()[:512].normal_()
    games = TensorDataset(positions, positions.sum(dim=1, keepdim=True))
    loader = DataLoader(games, batch_size=16, num_workers=2, persistent_workers=True)
    net = torch.nn.Linear(4, 1)
    optimizer = torch.optim.Adam(net.parameters(), lr=0.1)
    losses = []
    for _ in range(4):
        for batch, values in loader:
            optimizer.zero_grad()
            loss = torch.nn.functional.mse_loss(net(batch), values)
            loss.backward()
            optimizer.step()
            losses.append(loss.item())
    cache = Path(torch.hub.get_dir())
    cache.mkdir(parents=True, exist_ok=True)
    torch.save(net.state_dict(), cache / "net.pt")
    print(json.dumps({"user": getpass.getuser(), "cache": str(cache), "gain": losses[0] / losses[-1]}))


if __name__ == "__main__":
    main()
