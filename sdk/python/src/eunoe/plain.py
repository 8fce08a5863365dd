"""The values that a conversation object returns. `json.dumps` accepts them. Times are in RFC 3339.

The SDK sets every key. `NotRequired` is for programs that build such a value themselves.
"""

import base64
from typing import Literal, NotRequired, TypedDict

from . import types
from .content import text_of

ConnectionState = Literal["connecting", "connected", "offline", "stopped"]
"""`offline` follows several failed attempts, and more are made. After `stopped`, none is."""


class Ack(TypedDict):
    id: str
    seq: int
    time: str
    replayed: bool
    masked: int
    """How many card numbers and IBANs the node masked."""
    annotator_joined: bool
    """Whether an annotation has made its author a participant, who can now read the conversation."""
    state: NotRequired[str]
    """`ok`, or why the message is not readable, such as `erased` when a call is repeated after an erasure."""


class Attachment(TypedDict):
    id: str
    name: str
    content_type: str
    size: int


class TextPart(TypedDict):
    type: Literal["text"]
    text: str


class DataPart(TypedDict):
    type: Literal["data"]
    content_type: str
    base64: str


class QuotePart(TypedDict):
    type: Literal["quote"]
    message_id: str


class AttachmentPart(Attachment):
    type: Literal["attachment"]


class UnreadablePart(TypedDict):
    type: Literal["unreadable"]
    state: str


Part = TextPart | DataPart | QuotePart | AttachmentPart | UnreadablePart


class Redaction(TypedDict):
    reason: str
    time: str


class Annotation(TypedDict):
    """One author's state on a message, such as a reaction or a rating."""

    name: str
    """Empty if the annotation is unreadable."""
    value: str
    """Empty if the author takes it back."""
    author: str
    subject: NotRequired[str]
    """The same as `author`, under the name that every SDK has."""
    kind: NotRequired[str]
    seq: int
    """Of the message that stores it."""
    private: bool


class Message(TypedDict):
    id: str
    seq: int
    time: str | None
    author: str
    """The author's reference. Empty if it is erased or withheld."""
    subject: NotRequired[str]
    """The same as `author`, under the name that every SDK has."""
    kind: str
    """`visitor`, `agent` or `bot`."""
    text: str
    parts: NotRequired[list[Part]]
    attachments: list[Attachment]
    private: bool
    state: str
    """`ok`, or why content is missing, such as `erased`."""
    edits: NotRequired[int]
    edit_time: NotRequired[str | None]
    redaction: NotRequired[Redaction | None]
    parent_id: NotRequired[str | None]
    """The message that it replies to or annotates. `None` for a root."""
    replies: NotRequired[int]
    """The number of its replies. Only `history`, `roots`, `thread` and the view compute it and `annotations`."""
    annotations: NotRequired[list[Annotation]]
    """The current annotation of each author, name and privacy, oldest first."""
    more_annotations: NotRequired[bool]
    """Whether `roots` or `thread` computed `annotations` from only the newest 256."""
    annotation: NotRequired[Annotation | None]
    """Set if the message itself is an annotation of its parent."""


class Erasure(TypedDict):
    id: str
    erasure_id: NotRequired[str]
    """The same as `id`, under the name that every SDK has."""
    state: NotRequired[str]
    ticket: str
    """Keep it: nothing else can prove whom the receipt is about."""
    braked: NotRequired[bool]
    """Whether it exceeded the tenant's budget, and so waits until `hold_end_time` unless a DPO releases it."""
    hold_end_time: NotRequired[str | None]
    """Until then its keys are kept, and it can be cancelled. `None` without a hold."""


class Participant(TypedDict):
    subject: str
    """Empty if it is erased."""
    kind: str


class Typing(TypedDict):
    participant: Participant
    active: bool


class Draft(TypedDict):
    """A bot's unfinished message. Show it, and never store it: no event would tell you to delete it."""

    id: str
    """The id that the finished message will have."""
    author: str
    subject: str
    """The same as `author`, under the name that every SDK has."""
    kind: str
    text: str
    """The whole text so far."""
    private: bool
    parent_id: str | None


class ReadMarker(TypedDict):
    participant: Participant
    seq: int
    """Of the last message that they have read."""


class Edit(TypedDict):
    id: str
    seq: int
    edits: int
    """The number of this edit, which is the `expected_edits` of the next."""
    time: str
    replayed: bool
    masked: int
    state: str


class Reset(TypedDict):
    cause: Literal["erased", "withheld", "gone"]
    """Discard your copies and read again. After `gone`, nothing is readable."""


class View(TypedDict):
    """What a page shows of a conversation. Each change gives a new dictionary."""

    state: Literal["loading", "open", "closed", "gone"]
    """`gone` if it is erased, or may no longer be read. It then has no messages."""
    messages: list[Message]
    """The newest messages without a gap, oldest first, each with its current content. None is an annotation."""
    has_older: bool
    drafts: NotRequired[list[Draft]]
    """The answers that bots are writing. The view that gets the finished message no longer has its draft."""
    typing: NotRequired[list[Participant]]
    """The others who are typing now."""
    read_markers: NotRequired[list[ReadMarker]]


class Summary(TypedDict):
    """A conversation as one person sees it. A visitor's has nothing of private notes."""

    id: str
    title: str
    state: str
    time: str
    """Of the last message, or of the creation."""
    preview: str
    """The first 200 characters of the last readable message."""
    preview_author: Participant | None
    unread: int
    """The messages of others after the person's read marker and last message, among the last 100."""


class Upsert(TypedDict):
    """Store this message, in the place of any that has its `conversation_id` and `seq`."""

    kind: Literal["message", "edited", "restored"]
    """`restored` is a message that was removed, or that could not be read when it was new."""
    conversation_id: str
    seq: int
    message: Message


class Removal(TypedDict):
    """Delete one message, without `seq` the whole conversation, and without `conversation_id` the whole copy."""

    kind: Literal["removed"]
    conversation_id: str | None
    seq: int | None
    message: None


Change = Upsert | Removal
"""One step that keeps a copy equal to a fresh read."""


def participant(stored: types.Participant) -> Participant:
    kind = _label(types.ParticipantKind.items(), stored.kind, "PARTICIPANT_KIND_")
    return Participant(subject=stored.subject, kind=kind)


def summary(entry: types.InboxEntry) -> Summary:
    return Summary(
        id=entry.conversation.id,
        title=entry.conversation.title,
        state=_label(types.ConversationState.items(), entry.conversation.state, "CONVERSATION_STATE_"),
        time=entry.activity_time.ToJsonString(),
        preview=entry.preview,
        preview_author=participant(entry.preview_author) if entry.HasField("preview_author") else None,
        unread=entry.unread,
    )


def ack(stored: types.Ack) -> Ack:
    time = stored.time.ToJsonString()
    return Ack(
        id=stored.message_id,
        seq=stored.seq,
        time=time,
        state=_content_state(stored.state),
        replayed=stored.replayed,
        masked=stored.masked,
        annotator_joined=stored.annotator_joined,
    )


def draft(event: types.Draft) -> Draft:
    return Draft(
        id=event.message_id,
        author=event.author.subject,
        subject=event.author.subject,
        kind=participant(event.author)["kind"],
        text=event.text,
        private=event.private,
        parent_id=event.parent_message_id or None,
    )


def read_marker(stored: types.ReadMarker) -> ReadMarker:
    return ReadMarker(participant=participant(stored.participant), seq=stored.seq)


def edit(response: types.EditMessageResponse) -> Edit:
    return Edit(
        id=response.message_id,
        seq=response.seq,
        edits=response.edit,
        time=response.time.ToJsonString(),
        replayed=response.replayed,
        masked=response.masked,
        state=_content_state(response.state),
    )


def erasure(response: types.RequestErasureResponse) -> Erasure:
    stored = response.erasure
    return Erasure(
        id=stored.id,
        erasure_id=stored.id,
        state=_label(types.ErasureState.items(), stored.state, "ERASURE_STATE_"),
        ticket=response.ticket,
        braked=stored.braked,
        hold_end_time=stored.hold_end_time.ToJsonString() if stored.HasField("hold_end_time") else None,
    )


def message(stored: types.Message) -> Message:
    files = [part.attachment for part in stored.parts if part.HasField("attachment")]
    return Message(
        id=stored.id,
        seq=stored.seq,
        time=stored.time.ToJsonString() if stored.HasField("time") else None,
        author=stored.author.subject,
        subject=stored.author.subject,
        kind=participant(stored.author)["kind"],
        text=text_of(stored),
        parts=[_part(it) for it in stored.parts],
        attachments=[_attachment(it) for it in files],
        private=stored.private,
        state=_content_state(stored.state),
        edits=stored.edits,
        edit_time=stored.edit_time.ToJsonString() if stored.HasField("edit_time") else None,
        redaction=_redaction(stored.redaction) if stored.HasField("redaction") else None,
        parent_id=stored.parent_message_id or None,
        replies=stored.replies,
        annotations=[_annotation(it) for it in stored.annotations],
        more_annotations=stored.more_annotations,
        annotation=_annotation(stored.annotation) if stored.HasField("annotation") else None,
    )


def _part(stored: types.Part) -> Part:
    match stored.WhichOneof("content"):
        case "text":
            return TextPart(type="text", text=stored.text)
        case "data":
            encoded = base64.b64encode(stored.data.value).decode()
            return DataPart(type="data", content_type=stored.data.content_type, base64=encoded)
        case "quoted_message_id":
            return QuotePart(type="quote", message_id=stored.quoted_message_id)
        case "attachment":
            return {"type": "attachment", **_attachment(stored.attachment)}
    return UnreadablePart(type="unreadable", state=_content_state(stored.state))


def _attachment(stored: types.Attachment) -> Attachment:
    return Attachment(id=stored.id, name=stored.name, content_type=stored.content_type, size=stored.size)


def _redaction(stored: types.Redaction) -> Redaction:
    reason = _label(types.RedactionReason.items(), stored.reason, "REDACTION_REASON_")
    return Redaction(reason=reason, time=stored.time.ToJsonString())


def _annotation(stored: types.Annotation) -> Annotation:
    return Annotation(
        name=stored.name,
        value=stored.value,
        author=stored.author.subject,
        subject=stored.author.subject,
        kind=participant(stored.author)["kind"],
        seq=stored.seq,
        private=stored.private,
    )


def _content_state(value: int) -> str:
    return _label(types.ContentState.items(), value, "CONTENT_STATE_")


def _label(names: list[tuple[str, int]], value: int, prefix: str) -> str:
    """A newer node may send a value that this release does not know."""
    return next((name.removeprefix(prefix).lower() for name, it in names if it == value), "unspecified")
