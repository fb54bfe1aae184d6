"""Turns the items of a `map` into rows. A small item is in its row, and a large one in a pack: a blob of many."""

from __future__ import annotations

import functools
import hashlib
import io
import json
from collections.abc import Iterable
from concurrent.futures import Future
from typing import Any

from .blobs import REFERENCE, Uploads
from .fetching import in_background
from .pickling import Definitions
from .values import FIRST_PACK_VARIABLE, PIECES, PLAIN, checked_size, is_exact, with_pickle

PACK_BYTES = 16 << 20
"""A pack is closed at this size. Tasks whose rows name a pack are not batched, so the first one goes to all nodes."""
PACKED_BYTES_MIN = 1024
"""From this size on, the first pack is faster than base64 in a row."""
FEW_BYTES = 32 * 1024
"""Up to this total, rows are faster than the upload of a pack."""
ROW_ITEM_BYTES_MAX = 128 * 1024
ROW_ITEMS_BYTES_MAX = 256 << 20
"""Both leave room for the escaping of JSON within the limits of a table."""
SHARED_BYTES_MIN = 64 * 1024
"""Pickle writes such a buffer as a chunk of its own, so that items with the same array can share one copy."""
SAMPLE_BYTES = 256
UPLOADS_AT_ONCE = 2
"""One travels while the agents write the other to their disks."""
PACKS_OF_ITEM_MAX = 8
"""Bounds what a node fetches for one item."""

Piece = tuple[int, int, int]
"""The number of a pack, an offset and a length."""

compact = json.JSONEncoder(separators=(",", ":")).encode


class Pickled:
    """An item that is pickled already."""

    def __init__(self, chunks: list[bytes]) -> None:
        self.chunks = chunks


class Hashed(bytes):
    """A chunk that knows its SHA-256."""

    digest: bytes


class Packs:
    """Uploads each pack when it is full, while the next one fills."""

    def __init__(self, uploads: Uploads) -> None:
        self.digests: list[Future[str]] = []
        self.env: dict[str, str] = {}
        self._uploads = uploads
        self._open = io.BytesIO()
        self._samples: set[int] = set()
        self._shared: dict[bytes, Piece] = {}

    def add(self, chunks: list[Any]) -> list[Piece]:
        """Stores the pickle of one item."""
        pieces, used = [], set[int]()
        for chunk in chunks:
            piece = fresh = (len(self.digests), self._open.tell(), len(chunk))
            if len(chunk) >= SHARED_BYTES_MIN and len(used) < PACKS_OF_ITEM_MAX and self._may_repeat(chunk):
                digest = chunk.digest if type(chunk) is Hashed else hashlib.sha256(chunk).digest()
                piece = self._shared.setdefault(digest, fresh)
            if piece is fresh:
                self._open.write(chunk)
            pieces.append(piece)
            used.add(piece[0])
        if self._open.tell() >= PACK_BYTES:
            self.close()
        return pieces

    def _may_repeat(self, chunk: Any) -> bool:
        """Hashing takes as long as uploading. So after the first pack, a buffer is shared from its second use on."""
        sample = hash(bytes(chunk[:: len(chunk) // SAMPLE_BYTES | 1]))
        is_known = sample in self._samples
        self._samples.add(sample)
        return is_known or not self.digests or type(chunk) is Hashed

    def close(self) -> None:
        """Uploads the open pack."""
        if content := self._open.getvalue():
            if len(self.digests) >= UPLOADS_AT_ONCE:
                self.digests[-UPLOADS_AT_ONCE].result()
            self.digests.append(in_background(functools.partial(self._uploads.put, [content])))
            # The memory of a huge item must be free before the next one is read.
            if len(content) > 2 * PACK_BYTES:
                self.digests[-1].result()
            elif len(self.digests) == 1:
                self.env[FIRST_PACK_VARIABLE] = self._reference(0)
            self._open = io.BytesIO()

    def _reference(self, number: int) -> str:
        return REFERENCE + self.digests[number].result()

    def row(self, pieces: list[Piece]) -> dict[str, str]:
        """The row of a stored item. Each piece names the column with its pack; none stands for the first pack."""
        numbers = sorted({number for number, _, _ in pieces if number or not self.env})
        columns = {number: f"pack{at}" for at, number in enumerate(numbers)}
        item = compact({PIECES: [(columns.get(number), *place) for number, *place in pieces]})
        return {"item": item, **{column: self._reference(number) for number, column in columns.items()}}


def rows_of_calls(items: Iterable[Any], definitions: Definitions, packs: Packs | None) -> list[dict[str, str]]:
    """A row for each item. Without `packs`, all items are in their rows."""
    rows: list[dict[str, str]] = []
    packed: dict[int, list[Piece]] = {}
    in_rows = 0
    for index, item in enumerate(items):
        most = ROW_ITEM_BYTES_MAX if in_rows < ROW_ITEMS_BYTES_MAX else 0
        text = compact({PLAIN: item}) if is_exact(item) else ""
        if not text or (packs and len(text) > most):
            chunks = item.chunks if type(item) is Pickled else definitions.dump_item(item)
            size = checked_size(f"item {index}", chunks)
            is_slow_in_row = size >= PACKED_BYTES_MIN and in_rows + size > FEW_BYTES
            if packs and (size > most or (is_slow_in_row and not packs.digests)):
                text, packed[index] = "", packs.add(chunks)
            else:
                text = compact(with_pickle(item, b"".join(chunks)))
        in_rows += len(text)
        rows.append({"item": text})
    if not packs or not packed:
        return rows
    packs.close()
    for index, pieces in packed.items():
        rows[index] = packs.row(pieces)
    blank = {column: "" for row in rows for column in row}
    return [{**blank, **row} for row in rows]
