"""Finds a task's secrets in pickles. The agent masks only texts, and sees a pickle as bytes or base64."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

SECRET = "ringrift-secret:"
"""A variable whose value begins so gets the text of a secret on its node."""
HIDDEN = "[secret]"
LINE_BYTES_MIN = len(HIDDEN)
"""The agent's rule too: values have shorter lines by chance."""
LINE_BYTES_MAX = 64 * 1024
"""The agent reads no longer secret."""
BLOCK_BYTES = 1 << 20
"""A large array is searched in blocks, which spares a copy of it."""


class TaskSecrets:
    """The secrets of a task, given by the names of their variables."""

    def __init__(self, secrets: Mapping[str, str]) -> None:
        variables = {encoded(line): variable for variable, text in secrets.items() for line in lines_of(text)}
        # One secret may be a part of another.
        self._variables = {line: variables[line] for line in sorted(variables, key=len, reverse=True)}

    def __bool__(self) -> bool:
        return bool(self._variables)

    def variables_in(self, chunks: Iterable[Any]) -> list[str]:
        """The variables whose secrets a pickle holds. Pickle never divides a text or a buffer between two chunks."""
        found: set[str] = set()
        for chunk in chunks:
            for at in range(0, len(chunk), BLOCK_BYTES):
                block = bytes(chunk[at : at + BLOCK_BYTES + LINE_BYTES_MAX])
                found.update(variable for line, variable in self._variables.items() if line in block)
        return sorted(found)

    def mask(self, content: bytes) -> bytes:
        """Overwrites each secret with asterisks, as in a log. The length stays, so a pickle remains valid."""
        for line in self._variables:
            content = content.replace(line, b"*" * len(line))
        return content

    def mask_text(self, text: str) -> str:
        """Replaces each secret as the agent does in an error."""
        content = encoded(text)
        for line in self._variables:
            content = content.replace(line, HIDDEN.encode())
        return content.decode(errors="surrogatepass")


NO_SECRETS = TaskSecrets({})


def lines_of(secret: str) -> Iterable[str]:
    """A program may use one line of a long secret. Many exceptions quote their argument with `repr`."""
    for ended in secret.split("\n"):
        line = ended.removesuffix("\r")
        if len(encoded(line)) >= LINE_BYTES_MIN:
            yield line
            yield repr(line)[1:-1]


def encoded(text: str) -> bytes:
    """As pickle writes it."""
    return text.encode(errors="surrogatepass")
