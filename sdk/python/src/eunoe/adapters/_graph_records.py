"""The messages of a conversation that stores a LangGraph thread.

* A text has only text parts. It is an input that has no id yet.
* A message has the texts of a LangChain message, or refers to an earlier text, and the rest as data. Messages are
  numbered without gaps, so that a list of them is a range.
* A checkpoint has the channels that changed, and the positions of the checkpoints that have the others.
* Writes are those of one task.

The media type of the data has what is needed to find a record without decoding it.
"""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import ormsgpack
from langchain_core.messages import BaseMessage
from langgraph.checkpoint.base import WRITES_IDX_MAP, PendingWrite
from langgraph.checkpoint.serde.base import SerializerProtocol

from .. import types
from . import _graph_values, _texts
from ._threads import OK, Record, Threads, content_type_of, digest

_PREFIX = "application/vnd.eunoe.langgraph."


def namespace_key(namespace: str) -> str:
    return digest(namespace)[:16]


def checkpoint_key(namespace: str, checkpoint_id: str) -> str:
    return namespace_key(namespace) + digest(checkpoint_id)[:16]


def _fingerprint(message: BaseMessage) -> int:
    fields = (type(message).__name__, message.__dict__, message.__pydantic_extra__)
    try:
        return hash(ormsgpack.packb(fields, default=repr, option=ormsgpack.OPT_NON_STR_KEYS))
    except TypeError:
        return hash(repr(fields))


@dataclass(repr=False)
class Index:
    """What a writer must know of a conversation. It has no content."""

    head: int = 0
    next_number: int = 0
    numbers: dict[int, int] = field(default_factory=dict)
    """The number of each message, by its fingerprint."""
    texts: dict[int, tuple[int, str | None]] = field(default_factory=dict)
    """By their hash, the position of the current run's texts and the id of the message that has each."""
    checkpoints: set[str] = field(default_factory=set)
    channels: dict[str, dict[str, int]] = field(default_factory=dict)
    """The position of each channel's value, for the checkpoints that may become parents."""


class Reader:
    """A whole conversation, as one call reads it. It updates the index."""

    def __init__(self, threads: Threads, serde: SerializerProtocol, conversation: str, index: Index) -> None:
        self._threads, self._serde, self._conversation = threads, serde, conversation
        self.stored: dict[int, types.Message] = {}
        self.checkpoints: dict[str, int] = {}
        self._writes: dict[str, list[int]] = defaultdict(list)
        self._messages: dict[int, BaseMessage] = {}
        for stored in threads.messages(conversation):
            seq = index.head = stored.seq
            if stored.state != OK:
                continue
            self.stored[seq] = stored
            if not (content_type := content_type_of(stored)).startswith(_PREFIX):
                continue
            kind, number, key, _ = content_type[len(_PREFIX) :].split(";")
            index.next_number = max(index.next_number, int(number[2:]))
            if kind == "checkpoint":
                self.checkpoints[key[2:]] = seq
            elif kind == "writes":
                self._writes[key[2:]].append(seq)
            else:
                self._add_message(seq, int(number[2:]) - 1, index)
        index.checkpoints.update(self.checkpoints)

    def _add_message(self, seq: int, number: int, index: Index) -> None:
        message, paths, text_seq = self.payload(seq)
        if paths:
            if not (texts := self._texts(text_seq or seq)):
                return
            message.content = _texts.join(message.content, paths, texts)
        self._messages[number] = message
        index.numbers[_fingerprint(message)] = number

    def _texts(self, seq: int) -> list[str]:
        return _texts.texts_of(self.stored[seq]) if seq in self.stored else []

    def payload(self, seq: int) -> Any:
        stored = self.stored[seq]
        data = self._threads.data(self._conversation, stored.parts[-1])
        return self._serde.loads_typed((content_type_of(stored).rpartition(";s=")[2], data))

    def values(self, channels: dict[str, int]) -> dict[str, Any]:
        """Leaves out a channel whose value has expired."""
        inline = {seq: self.payload(seq)["values"] for seq in set(channels.values()) if seq in self.stored}
        values = {}
        for name, seq in channels.items():
            with suppress(_graph_values.GoneError):
                if seq in inline:
                    values[name] = _graph_values.decode(inline[seq][name], self._messages, self._texts)
        return values

    def writes(self, key: str) -> list[PendingWrite]:
        found: dict[tuple[str, int], tuple[str, str, Any]] = {}
        for task, path, writes in map(self.payload, self._writes.get(key, [])):
            for at, (channel, value) in enumerate(writes):
                place = (task, WRITES_IDX_MAP.get(channel, at))
                with suppress(_graph_values.GoneError):
                    if place[1] < 0 or place not in found:
                        found[place] = (path, channel, _graph_values.decode(value, self._messages, self._texts))
        order = sorted(found, key=lambda place: (found[place][0], *place))
        return [(place[0], *found[place][1:]) for place in order]


class Writer:
    """Collects the records of one batch. The index changes only once they are stored."""

    def __init__(self, threads: Threads, serde: SerializerProtocol, person: str, index: Index) -> None:
        self._threads, self._serde, self._person, self._index = threads, serde, person, index
        self._records: list[Record] = []
        self._next_number = index.next_number
        self._numbers: dict[int, int] = {}
        self._texts = dict(index.texts)
        self._channels: dict[str, dict[str, int]] = {}

    def _add(self, record: Record) -> int:
        self._records.append(record)
        return self._index.head + len(self._records)

    def _add_data(self, kind: str, key: str, payload: object, role: str = "state", *texts: str) -> int:
        encoding, data = self._serde.dumps_typed(payload)
        content_type = f"{_PREFIX}{kind};n={self._next_number};k={key or 0};s={encoding}"
        return self._add(Record(self._threads.author(role, self._person), texts, data, content_type))

    def start_run(self) -> None:
        """A text that is repeated in a later run is a new one, with its own day."""
        self._texts.clear()

    def text(self, role: str, text: str) -> int:
        if (key := hash((role, text))) not in self._texts:
            self._texts[key] = self._add(Record(self._threads.author(role, self._person), [text])), None
        return self._texts[key][0]

    def number(self, message: BaseMessage) -> int:
        fingerprint = _fingerprint(message)
        number = self._index.numbers.get(fingerprint, self._numbers.get(fingerprint))
        if number is None:
            number = self._numbers[fingerprint] = self._next_number
            self._next_number += 1
            self._add_message(message)
        return number

    def _add_message(self, message: BaseMessage) -> None:
        role = _graph_values.role_of(message)
        content, paths, texts = _texts.split(message.content)
        rest, key = message.model_copy(update={"content": content}), hash((role, *texts))
        seq, owner = self._texts.get(key, (0, None))
        if seq and owner in (None, message.id):
            self._add_data("message", "", (rest, paths, seq))
        else:
            seq = self._add_data("message", "", (rest, paths, 0), role if texts else "state", *texts)
        if texts:
            self._texts[key] = seq, message.id

    def add_checkpoint(
        self, key: str, parent: str, fields: dict[str, Any], values: dict[str, Any], changed: Any
    ) -> None:
        kept = {name: seq for name, seq in self._index.channels.get(parent, {}).items() if name not in changed}
        kept = {name: seq for name, seq in kept.items() if name in values}
        inline = {name: _graph_values.encode(it, self, name) for name, it in values.items() if name not in kept}
        channels = self._channels[key] = kept | dict.fromkeys(inline, self._index.head + len(self._records) + 1)
        self._add_data("checkpoint", key, fields | {"values": inline, "channels": channels})

    def add_writes(self, key: str, task: str, path: str, writes: list[tuple[str, Any]]) -> None:
        encoded = [(channel, _graph_values.encode(value, self, channel)) for channel, value in writes]
        self._add_data("writes", key, (task, path, encoded))

    def store(self, conversation: str) -> None:
        index = self._index
        self._threads.append(conversation, self._records, index.head)
        index.head, index.next_number, index.texts = index.head + len(self._records), self._next_number, self._texts
        index.numbers.update(self._numbers)
        index.checkpoints.update(self._channels)
        index.channels.update(self._channels)
