"""Lightning with two devices. Submit it with `--sigterm main`."""

import os
import sys
from typing import Any

import lightning
import model
import torch
from lightning.pytorch.callbacks import Checkpoint, ModelCheckpoint
from torch.utils.data import DataLoader

import ringrift


class Store(Checkpoint):  # type: ignore[misc]
    """Has the cluster store the files of the callbacks before it."""

    def on_train_epoch_end(self, trainer: lightning.Trainer, _module: lightning.LightningModule) -> None:
        if trainer.is_global_zero and ringrift.checkpoint():
            print("stored step", trainer.global_step)


class MovableCheckpoint(ModelCheckpoint):  # type: ignore[misc]
    """Keeps its state on a node where its directory has another path."""

    def load_state_dict(self, state: dict[str, Any]) -> None:
        def moved(path: str) -> str:
            return path.replace(state["dirpath"], self.dirpath)

        names = ("dirpath", "best_model_path", "kth_best_model_path", "last_model_path")
        paths = {name: moved(state[name]) for name in names}
        best = {moved(path): score for path, score in state["best_k_models"].items()}
        super().load_state_dict({**state, **paths, "best_k_models": best})


class Sums(lightning.LightningModule):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        self.net = model.network()

    def on_train_start(self) -> None:
        self.print("starts at step", self.global_step)

    def training_step(self, batch: list[torch.Tensor]) -> torch.Tensor:
        loss = model.loss(self.net, batch[0])
        self.log("loss", loss)
        return loss

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.Adam(self.parameters())


if __name__ == "__main__":
    files = {"dirpath": os.environ.get("RINGRIFT_CHECKPOINT"), "enable_version_counter": False}
    best = MovableCheckpoint(monitor="loss", **files)
    last = MovableCheckpoint(filename="last", **files)
    trainer = lightning.Trainer(
        devices=2, max_epochs=int(sys.argv[1]), callbacks=[best, last, Store()], logger=False, enable_progress_bar=False
    )
    loader = DataLoader(model.dataset(), model.BATCH, shuffle=True, num_workers=1, persistent_workers=True)
    trainer.fit(Sums(), loader, ckpt_path="last")
