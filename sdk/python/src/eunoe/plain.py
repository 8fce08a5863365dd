"""The values that a conversation object returns. `json.dumps` accepts them. Times are in RFC 3339."""

from typing import TypedDict

from . import types
from .content import text_of


class Ack(TypedDict):
    id: str
    seq: int
    time: str
    replayed: bool
    masked: int
    """How many card numbers and IBANs the node masked."""


class Attachment(TypedDict):
    id: str
    name: str
    content_type: str
    size: int


class Message(TypedDict):
    id: str
    seq: int
    time: str | None
    author: str
    """The author's reference. Empty if it is erased or withheld."""
    kind: str
    """`visitor`, `agent` or `bot`."""
    text: str
    attachments: list[Attachment]
    private: bool
    state: str
    """`ok`, or why content is missing, such as `erased`."""


class Erasure(TypedDict):
    id: str
    ticket: str
    """Keep it: nothing else can prove whom the receipt is about."""


def ack(stored: types.Ack) -> Ack:
    time = stored.time.ToJsonString()
    return Ack(id=stored.message_id, seq=stored.seq, time=time, replayed=stored.replayed, masked=stored.masked)


def message(stored: types.Message) -> Message:
    files = [part.attachment for part in stored.parts if part.HasField("attachment")]
    return Message(
        id=stored.id,
        seq=stored.seq,
        time=stored.time.ToJsonString() if stored.HasField("time") else None,
        author=stored.author.subject,
        kind=_label(types.ParticipantKind.items(), stored.author.kind, "PARTICIPANT_KIND_"),
        text=text_of(stored),
        attachments=[Attachment(id=it.id, name=it.name, content_type=it.content_type, size=it.size) for it in files],
        private=stored.private,
        state=_label(types.ContentState.items(), stored.state, "CONTENT_STATE_"),
    )


def _label(names: list[tuple[str, int]], value: int, prefix: str) -> str:
    """A newer node may send a value that this release does not know."""
    return next((name.removeprefix(prefix).lower() for name, it in names if it == value), "unspecified")
