"""Constructors for the most common messages."""

from dataclasses import dataclass
from datetime import datetime

from google.protobuf.timestamp_pb2 import Timestamp

from . import _arguments, types

Conversation = str | types.ConversationName
"""A conversation's id, or the result of `by_ref`."""


@dataclass(frozen=True, repr=False)
class File:
    """A file for a conversation object's `send`."""

    name: str
    data: bytes
    content_type: str = "application/octet-stream"


def visitor(subject: str) -> types.Participant:
    """The person being served, by the tenant's reference."""
    return types.Participant(subject=subject, kind=types.ParticipantKind.PARTICIPANT_KIND_VISITOR)


def agent(subject: str) -> types.Participant:
    """A person who serves visitors."""
    return types.Participant(subject=subject, kind=types.ParticipantKind.PARTICIPANT_KIND_AGENT)


def bot(subject: str) -> types.Participant:
    """A program."""
    return types.Participant(subject=subject, kind=types.ParticipantKind.PARTICIPANT_KIND_BOT)


def attachment(attachment_id: str, name: str, content_type: str) -> types.Part:
    """A part that references the result of an upload."""
    return types.Part(attachment=types.Attachment(id=attachment_id, name=name, content_type=content_type))


def data(content_type: str, value: bytes) -> types.Part:
    """A part for programs, such as a card with buttons or the answer to one."""
    return types.Part(data=types.Data(content_type=content_type, value=value))


def quote(message_id: str) -> types.Part:
    """A part that quotes a message of the same conversation."""
    return types.Part(quoted_message_id=message_id)


def message(
    conversation_id: str,
    author: types.Participant,
    *parts: str | types.Part,
    purpose: str,
    private: bool = False,
    parent_id: str | None = None,
    request_id: str = "",
    time: datetime | None = None,
) -> types.MessageInput:
    """A message for `append_many`. `time` is for importers, and needs a time zone."""
    return types.MessageInput(
        conversation_id=_arguments.conversation_id(conversation_id),
        author=_arguments.participant(author, "author"),
        parts=_arguments.parts(parts),
        purpose=purpose,
        private=private,
        parent_message_id=parent_id,
        request_id=request_id,
        time=None if time is None else _timestamp(time),
    )


def by_ref(external_ref: str) -> types.ConversationName:
    """Identifies a conversation by the tenant's own reference."""
    return types.ConversationName(external_ref=external_ref)


def text_of(stored: types.Message) -> str:
    """Joins the readable text parts of a message with line feeds."""
    return "\n".join(part.text for part in stored.parts if part.text)


def consent_method(method: types.ConsentMethod | str) -> types.ConsentMethod | str:
    """Accepts a short name too, such as `checkbox`."""
    if not isinstance(method, str):
        return method
    return types.ConsentMethod.Name(_arguments.enum(types.ConsentMethod, method, "method"))


def _timestamp(time: datetime) -> Timestamp:
    if time.utcoffset() is None:
        raise _arguments.invalid("time", "the time needs a time zone")
    timestamp = Timestamp()
    timestamp.FromDatetime(time)
    return timestamp
