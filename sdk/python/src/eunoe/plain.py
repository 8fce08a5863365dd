"""The values that a conversation object returns. `json.dumps` accepts them. Times are in RFC 3339."""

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


class Attachment(TypedDict):
    id: str
    name: str
    content_type: str
    size: int


class Annotation(TypedDict):
    """One author's state on a message, such as a reaction or a rating."""

    name: str
    """Empty if the annotation is unreadable."""
    value: str
    """Empty if the author takes it back."""
    author: str
    seq: int
    """Of the message that stores it."""
    private: bool


class Message(TypedDict):
    """The SDK sets every key. `NotRequired` is for programs that build a message themselves."""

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
    ticket: str
    """Keep it: nothing else can prove whom the receipt is about."""


class Participant(TypedDict):
    subject: str
    """Empty if it is erased."""
    kind: str


class Typing(TypedDict):
    participant: Participant
    active: bool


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


class Change(TypedDict):
    conversation_id: str
    message: Message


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
        replayed=stored.replayed,
        masked=stored.masked,
        annotator_joined=stored.annotator_joined,
    )


def message(stored: types.Message) -> Message:
    files = [part.attachment for part in stored.parts if part.HasField("attachment")]
    return Message(
        id=stored.id,
        seq=stored.seq,
        time=stored.time.ToJsonString() if stored.HasField("time") else None,
        author=stored.author.subject,
        kind=participant(stored.author)["kind"],
        text=text_of(stored),
        attachments=[Attachment(id=it.id, name=it.name, content_type=it.content_type, size=it.size) for it in files],
        private=stored.private,
        state=_label(types.ContentState.items(), stored.state, "CONTENT_STATE_"),
        parent_id=stored.parent_message_id or None,
        replies=stored.replies,
        annotations=[_annotation(it) for it in stored.annotations],
        more_annotations=stored.more_annotations,
        annotation=_annotation(stored.annotation) if stored.HasField("annotation") else None,
    )


def _annotation(stored: types.Annotation) -> Annotation:
    author = stored.author.subject
    return Annotation(name=stored.name, value=stored.value, author=author, seq=stored.seq, private=stored.private)


def _label(names: list[tuple[str, int]], value: int, prefix: str) -> str:
    """A newer node may send a value that this release does not know."""
    return next((name.removeprefix(prefix).lower() for name, it in names if it == value), "unspecified")
