"""Replaces the messages in a LangGraph value with references, and puts them back.

LangGraph repeats all messages in every checkpoint. A copy would be encrypted under that day's key, so the messages of
an active thread would never expire.
"""

import copy
import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Protocol

from langchain_core.messages import AIMessage, BaseMessage, HumanMessage, ToolMessage

from . import _texts

_MARK = "__eunoe__"
_ROLES = {"human": "user", "user": "user", "system": "system", "developer": "system", "tool": "tool"}


class GoneError(Exception):
    """A value refers to a message that has expired or was redacted."""


class Store(Protocol):
    def number(self, message: BaseMessage) -> int:
        """Stores a message that has an id, unless it is stored, and returns its number."""

    def text(self, role: str, text: str) -> int:
        """Stores a text, unless this run has, and returns its position."""


def role_of(message: BaseMessage) -> str:
    return _ROLES.get(getattr(message, "role", message.type), "assistant")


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


def _ranges(numbers: Iterator[int]) -> list[list[int]]:
    ranges: list[list[int]] = []
    for number in numbers:
        if ranges and ranges[-1][1] == number:
            ranges[-1][1] += 1
        else:
            ranges.append([number, number + 1])
    return ranges


def _encode_draft(value: Any, store: Store) -> Any:
    """Handles the forms of a message that `add_messages` accepts, before it has an id."""

    def text(role: object, content: object) -> Any:
        if isinstance(content, str) and _texts.fits(content):
            return {_MARK: ["text", store.text(_ROLES.get(str(role), "assistant"), content)]}
        return encode(content, store)

    if isinstance(value, str):
        return text("user", value)
    if isinstance(value, tuple) and len(value) == 2 and isinstance(value[0], str):
        return value[0], text(*value)
    if type(value) is dict and "content" in value and _MARK not in value:
        rest = encode(value | {"content": ""}, store)
        return rest | {"content": text(value.get("role", value.get("type")), value["content"])}
    return encode(value, store)


def encode(value: Any, store: Store, name: object = None) -> Any:
    """`name` is the value's channel or key."""
    if type(value) is list and value and all(isinstance(it, BaseMessage) and it.id for it in value):
        return {_MARK: ["messages", _ranges(map(store.number, value))]}
    if isinstance(value, BaseMessage):
        if not value.id and isinstance(value.content, str) and _texts.fits(value.content):
            return {
                _MARK: ["draft", store.text(role_of(value), value.content), value.model_copy(update={"content": ""})]
            }
        return {_MARK: ["message", store.number(value)]}
    if name == "messages":
        return [_encode_draft(it, store) for it in value] if type(value) is list else _encode_draft(value, store)
    result = _rebuilt(value, lambda key, child: encode(child, store, key))
    return {_MARK: ["dict", list(result.items())]} if type(result) is dict and _MARK in result else result


def _valid(messages: Sequence[BaseMessage | None]) -> list[BaseMessage]:
    """Returns what a model accepts of a list with gaps: it starts with the user, and each tool call has a result."""
    kept = [message for message in messages if message is not None]
    if len(kept) == len(messages):
        return kept
    if messages[0] is None:
        kept = kept[next((at for at, it in enumerate(kept) if isinstance(it, HumanMessage)), len(kept)) :]
    results = {it.tool_call_id for it in kept if isinstance(it, ToolMessage)}

    def calls(message: BaseMessage) -> set[str | None]:
        return {call["id"] for call in message.tool_calls} if isinstance(message, AIMessage) else set()

    # The results of the last message may be yet to come.
    kept = [it for it in kept if calls(it) <= results or it is messages[-1]]
    made = set().union(*map(calls, kept))
    return [it for it in kept if not isinstance(it, ToolMessage) or it.tool_call_id in made]


def decode(value: Any, messages: Mapping[int, BaseMessage], texts: Callable[[int], list[str]]) -> Any:
    if type(value) is not dict or _MARK not in value:
        return _rebuilt(value, lambda _, child: decode(child, messages, texts))
    kind, content, *rest = value[_MARK]
    if kind == "messages":
        return _valid([messages.get(number) for start, end in content for number in range(start, end)])
    if kind == "dict":
        return {key: decode(child, messages, texts) for key, child in content}
    if kind == "message" and content in messages:
        return messages[content]
    if kind != "message" and (text := "\n".join(texts(content))):
        return rest[0].model_copy(update={"content": text}) if kind == "draft" else text
    raise GoneError
