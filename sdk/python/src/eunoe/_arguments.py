"""Checks the arguments of the SDK's functions. An error names the argument and says what to pass, but never its value.

Protobuf accepts a dictionary in place of a message, and a number or a full name in place of an enum, so these do too.
"""

import base64
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, TypeVar

from . import types
from .errors import InvalidArgumentError

_Message = TypeVar("_Message")

NEEDS_AUTHOR = "without a person's token, open the conversation with an author, such as author=eunoe.visitor(...)"
NEEDS_SUBJECT = "without a token that names the person in its claim sub, name them with subject=..."


def invalid(field: str, problem: str) -> InvalidArgumentError:
    return InvalidArgumentError("INVALID_ARGUMENT", problem, field=field)


@contextmanager
def needed(argument: str, value: object, advice: str, *fields: str) -> Iterator[None]:
    """Explains a node's refusal of one of `fields`, if the cause is an argument that only some roles may leave out."""
    try:
        yield
    except InvalidArgumentError as error:
        if not value and (error.field or "").rpartition(".")[2] in fields:
            error.field = argument
            error._reword(advice)
        raise


def _not_this(value: object, field: str, expected: str) -> InvalidArgumentError:
    return invalid(field, f"expected {expected}, not a value of the type {type(value).__name__}")


def _unknown_key(key: object, field: str) -> InvalidArgumentError:
    return invalid(field, f"unknown key {key!r}")


def _check_keys(value: object, known: Collection[str], field: str) -> None:
    """Refuses a dictionary with another key, which its caller expects to have an effect."""
    for key in value if isinstance(value, Mapping) else ():
        if key not in known:
            raise _unknown_key(key, field)


def _from_keys(kind: Callable[..., _Message], value: Mapping[str, Any], field: str) -> _Message:
    try:
        return kind(**value)
    except ValueError as error:
        if unknown := re.search(r'has no "(.*)" field', str(error)):
            raise _unknown_key(unknown[1], field) from None
        raise


def messages(values: Iterable[types.MessageInput]) -> list[types.MessageInput]:
    return [_from_keys(types.MessageInput, it, "messages") if isinstance(it, Mapping) else it for it in values]


def conversation_name(conversation: str | types.ConversationName) -> types.ConversationName:
    if isinstance(conversation, str):
        return types.ConversationName(id=conversation)
    if isinstance(conversation, Mapping):
        return _from_keys(types.ConversationName, conversation, "conversation")
    if isinstance(conversation, types.ConversationName):
        return conversation
    raise _not_this(conversation, "conversation", "a conversation's id or eunoe.by_ref(...)")


def conversation_id(value: str) -> str:
    if isinstance(value, types.ConversationName):
        raise invalid("conversation_id", "this call needs the id; get_conversation(eunoe.by_ref(...), ...).id has it")
    if not isinstance(value, str | bytes):
        raise _not_this(value, "conversation_id", "a conversation's id")
    return value


def participant(value: types.Participant | None, field: str) -> types.Participant | None:
    if isinstance(value, Mapping):
        return _from_keys(types.Participant, value, field)
    if value is None or isinstance(value, types.Participant):
        return value
    raise _not_this(value, field, "eunoe.visitor(...), eunoe.agent(...) or eunoe.bot(...)")


def participants(values: Iterable[types.Participant]) -> list[types.Participant]:
    return [participant(it, "participants") or types.Participant() for it in values]


def message_name(seq: int | str | None, message_id: str | None) -> dict[str, Any]:
    """Returns the field by which a request names a message."""
    if (seq is None) == (message_id is None):
        raise invalid("message_id", "give either message_id, or a sequence number or request id")
    if message_id is not None:
        if not isinstance(message_id, str):
            raise _not_this(message_id, "message_id", "a message's id")
        return {"message_id": message_id}
    if isinstance(seq, types.Participant | types.Part | Mapping):
        raise _not_this(seq, "seq", "a sequence number or a request id")
    return {"message_ref" if isinstance(seq, str) else "seq": seq}


def id_of(value: str | Mapping[str, object], field: str, *kinds: type) -> str:
    """`value` is an id, or a dictionary of one of the `kinds` in `eunoe.plain`."""
    _check_keys(value, [key for kind in kinds for key in kind.__annotations__], field)
    found = value.get("id") if isinstance(value, Mapping) else value
    if not isinstance(found, str):
        raise _not_this(value, field, f"an eunoe.plain.{kinds[0].__name__}, or its id")
    return found


def parts(values: Iterable[object]) -> list[types.Part]:
    return [_part(it) for it in values]


def _part(value: object) -> types.Part:
    if isinstance(value, str):
        return types.Part(text=value)
    if isinstance(value, types.Part):
        return value
    if isinstance(value, Mapping):
        return _plain_part(value) if "type" in value else _from_keys(types.Part, value, "parts")
    raise _not_this(value, "parts", "a string, eunoe.data(...), eunoe.quote(...) or eunoe.attachment(...)")


def _plain_part(value: Mapping[str, Any]) -> types.Part:
    match value:
        case {"type": "text", "text": str(text), **rest}:
            part = types.Part(text=text)
        case {"type": "quote", "message_id": str(message_id), **rest}:
            part = types.Part(quoted_message_id=message_id)
        case {"type": "data", "content_type": str(content_type), "base64": str(encoded), **rest}:
            try:
                decoded = base64.b64decode(encoded, validate=True)
            except ValueError:
                raise invalid("parts", "the key base64 of a data part is not in Base64") from None
            part = types.Part(data=types.Data(content_type=content_type, value=decoded))
        case _:
            raise invalid("parts", "a dictionary must be a TextPart, DataPart or QuotePart of eunoe.plain")
    _check_keys(rest, (), "parts")
    return part


def strings(values: Sequence[str], field: str) -> Sequence[str]:
    """Refuses a single string, which would be stored as one value per character."""
    if isinstance(values, str):
        raise invalid(field, "expected a list of strings, not a string")
    return values


def enum(kind: Any, value: object, field: str) -> Any:
    """Returns the number of a value of the enum `kind`. It accepts a label such as `checkbox`."""
    if isinstance(value, int):
        return value
    unspecified, *names = kind.keys()
    prefix = unspecified.removesuffix("UNSPECIFIED")
    if isinstance(value, str) and (name := prefix + value.upper().removeprefix(prefix)) in names:
        return kind.Value(name)
    raise invalid(field, f"expected one of {', '.join(it.removeprefix(prefix).lower() for it in names)}")
