"""Reads the records that release 0.2.0 stored for a LangGraph thread.

Messages are numbered without gaps, and a list of them is a range. Only the whole thread shows where they are.
"""

import copy
import dataclasses
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from langchain_core.messages import BaseMessage

from .. import types
from . import _texts
from ._graph_places import Claim, Known, text_key, today
from ._graph_values import GONE, Codec, accepted
from ._threads import OK, content_type_of

_MARK = "__eunoe__"
_MESSAGE = "application/vnd.eunoe.langgraph.message;n="


class _GoneError(Exception):
    """A value refers to a message that has expired or was redacted."""


def is_legacy(content_type: str) -> bool:
    return ";n=" in content_type


def _rebuilt(value: Any, change: Callable[[object, Any], Any]) -> Any:
    """Changes each element of a container, which it gets with its key. Other values stay as they are."""
    if type(value) is dict:
        return {key: change(key, child) for key, child in value.items()}
    if type(value) in (list, tuple):
        return type(value)(change(None, child) for child in value)
    if isinstance(value, tuple) and hasattr(value, "_make"):
        return value._make(change(None, child) for child in value)
    # A Send has an argument, which is often the whole state.
    names = ["arg"] if type(value).__name__ == "Send" else []
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        names = [field.name for field in dataclasses.fields(value) if field.init]
    result = copy.copy(value) if names else value
    for name in names:
        object.__setattr__(result, name, change(name, getattr(value, name)))
    return result


def _fields(message: Any) -> dict[str, Any]:
    """The serializer returns a dictionary for a message whose class has moved."""
    return message if isinstance(message, dict) else message.__dict__


def _with_content(message: Any, content: object) -> Any:
    update = {"content": content}
    return message.model_copy(update=update) if isinstance(message, BaseMessage) else message | update


class Legacy:
    """Adds the texts that it returns to `known`, so that later records refer to them, and its records to `used`."""

    def __init__(
        self, stored: Iterable[types.Message], payload: Callable[[types.Message], Any], codec: Codec, known: Known
    ) -> None:
        self._payload, self._codec, self._known = payload, codec, known
        self._stored = {it.seq: it for it in stored if it.state == OK}
        kinds = ((seq, content_type_of(it)) for seq, it in self._stored.items())
        self._seqs = {int(it[len(_MESSAGE) :].split(";")[0]) - 1: seq for seq, it in kinds if it.startswith(_MESSAGE)}
        self.used: set[int] = set()

    def value(self, stored: Any) -> Any:
        with suppress(_GoneError):
            return self._decode(stored)
        return GONE

    def _texts(self, seq: int, owner: str | None) -> list[str]:
        if not (texts := _texts.texts_of(self._stored[seq]) if seq in self._stored else []):
            raise _GoneError
        self.used.add(seq)
        for part, text in enumerate(texts):
            self._known.add_texts(text_key(text), [(seq, part)])
            if owner or (seq, part) not in self._known.claims:
                # With this day, the message that takes the place of a draft makes no copy.
                self._known.claims[seq, part] = Claim(today(), owner=owner)
        return texts

    def _message(self, number: int) -> Any:
        if number not in self._seqs:
            raise _GoneError
        self.used.add(seq := self._seqs[number])
        message, paths, text_seq = self._payload(self._stored[seq])
        fields = _fields(message)
        texts = self._texts(text_seq or seq, fields.get("id")) if paths else []
        return _with_content(message, _texts.join(fields["content"], paths, texts))

    def _messages(self, numbers: Iterable[int]) -> list[Any]:
        messages = []
        for number in numbers:
            try:
                messages.append(self._message(number))
            except _GoneError:
                messages.append(GONE)
        return accepted(messages, self._codec.tree)

    def _decode(self, value: Any) -> Any:
        if type(value) is not dict or _MARK not in value:
            return _rebuilt(value, lambda _, child: self._decode(child))
        kind, content, *rest = value[_MARK]
        if kind == "messages":
            return self._messages(number for start, end in content for number in range(start, end))
        if kind == "dict":
            return {key: self._decode(child) for key, child in content}
        if kind == "message":
            return self._message(content)
        text = "\n".join(self._texts(content, None))
        return _with_content(rest[0], text) if kind == "draft" else text
