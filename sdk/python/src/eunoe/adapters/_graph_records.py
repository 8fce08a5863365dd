"""The messages of a conversation that stores a LangGraph thread. Each refers to earlier ones by their position.

* A text has only a text part, and a `blob` has an image or another binary value.
* An `item` is a message without its texts. If the message has an id, its new texts are the parts of the same record.
* A `checkpoint` has the channels that changed, and the positions of the checkpoints that have the others.
* `writes` are those of one task. They follow their checkpoint.
* `pruned` names the earlier checkpoints that remain, and the records that those need.

The media type of the data has what is needed to find a record without decoding it. Release 0.2.0 cannot parse it, and
so does not continue from an older checkpoint.
"""

import itertools
import zlib
from collections.abc import Iterable
from typing import Any, NamedTuple

from ._graph_values import pack, unpack
from ._threads import digest

PREFIX = "application/vnd.eunoe.langgraph."
# The MessagePack extensions that stand for what is stored elsewhere. LangGraph's own have low numbers.
TEXT, PIECES, MESSAGE, MESSAGES, OPAQUE = range(100, 105)


def namespace_key(namespace: str) -> str:
    return digest(namespace)[:16]


def checkpoint_key(namespace: str, checkpoint_id: str) -> str:
    return namespace_key(namespace) + digest(checkpoint_id)[:16]


def media_type(kind: str, key: str, encoding: str) -> str:
    return f"{PREFIX}{kind};k={key or 0};s={encoding}"


def kind_and_key(content_type: str) -> tuple[str, str]:
    """Both are empty for a text, and for a message of another program."""
    if not content_type.startswith(PREFIX):
        return "", ""
    kind, *_, key, _ = content_type[len(PREFIX) :].split(";")
    return kind, key[2:]


def differences(seqs: Iterable[int]) -> list[int]:
    """They repeat with each turn, so a long list of them compresses to a few bytes."""
    return [new - old for old, new in itertools.pairwise([0, *seqs])]


class Value(NamedTuple):
    """A channel's value or a write: its MessagePack without messages and texts, and all records that it needs."""

    data: bytes
    needs: list[int]

    def dumps(self) -> bytes:
        return zlib.compress(pack([self.data, differences(self.needs)]), 1)

    @staticmethod
    def loads(stored: Any) -> "Value":
        data, needs = unpack(zlib.decompress(stored))
        return Value(data, list(itertools.accumulate(needs)))
