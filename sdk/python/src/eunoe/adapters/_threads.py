"""A framework's threads as conversations. Each is about one person, whose erasure therefore reaches all of it."""

import bisect
import hashlib
import json
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from .. import content, types
from ..errors import FailedPreconditionError, InvalidArgumentError, NotFoundError
from ..sync import Client
from . import _texts

OK = types.ContentState.CONTENT_STATE_OK
_ERASED = types.ContentState.CONTENT_STATE_ERASED
_WITHHELD = types.ContentState.CONTENT_STATE_WITHHELD
_MESSAGE_BYTES_MAX = 240 << 10
_BATCH_MESSAGES_MAX = 200
_BATCH_BYTES_MAX = 400 << 10
_PAGE_MAX = 1_000
# How long a creation waits for the re-key that frees a name which was erased four times.
_REKEY_SECONDS = 60


def digest(*names: object) -> str:
    """Fits ids of any length into a reference."""
    return hashlib.sha256(json.dumps([str(name) for name in names]).encode()).hexdigest()


def erased() -> FailedPreconditionError:
    return FailedPreconditionError("ERASED", "the thread was erased, and a late write does not create it again")


def required(person: object, field: str) -> str:
    if person is None or not str(person):
        raise InvalidArgumentError("INVALID_ARGUMENT", "name the person whom the thread is about", field=field)
    return str(person)


@dataclass(frozen=True, repr=False)
class Record:
    """A message to store."""

    author: types.Participant
    texts: Sequence[str]
    data: bytes = b""
    content_type: str = _texts.JSON
    reference: str = ""
    private: bool = False


class Threads:
    def __init__(self, client: Client, purpose: str, application: str, retention_class: str) -> None:
        if not isinstance(client, Client):
            raise InvalidArgumentError("INVALID_ARGUMENT", "expected a blocking eunoe.Client", field="client")
        self.client = client
        self.purpose = purpose
        self._application = application
        self._retention_class = retention_class

    def author(self, role: str, person: str) -> types.Participant:
        return content.visitor(person) if role == "user" else content.bot(f"{self._application}/{role}")

    def is_application(self, author: types.Participant) -> bool:
        return author.subject.startswith(f"{self._application}/")

    def ref(self, *names: object) -> str:
        return digest(self._application, *names)

    def find(self, ref: str) -> types.Conversation | None:
        try:
            found = self.client.get_conversation(content.by_ref(ref), purpose=self.purpose)
        except NotFoundError:
            return None
        return None if found.content_state == _ERASED else found

    def generation(self, person: str) -> bytes | None:
        """Returns what changes with the erasure of a person, or None if nothing is stored about them."""
        try:
            return self.client.services.subject.get_subject(types.GetSubjectRequest(subject=person)).generation
        except NotFoundError:
            return None

    def create(self, ref: str, person: str, origin: str = "", generation: bytes = b"") -> types.Conversation:
        """Returns the conversation if it exists. Fails if that is about someone else."""
        request = types.CreateConversationRequest(
            profile=types.Profile.PROFILE_SUPPORT,
            external_ref=ref,
            participants=[content.visitor(person)],
            purposes=[self.purpose],
            retention_class=self._retention_class,
            origin=bytes.fromhex(origin),
            visitor_generation=generation,
        )
        deadline = time.monotonic() + _REKEY_SECONDS
        while True:
            try:
                return self.client.services.chat.create_conversation(request).conversation
            except FailedPreconditionError as error:
                if error.reason != "ERASURE_UNDER_WAY" or time.monotonic() > deadline:
                    raise
            time.sleep(0.2)

    def erase(self, ref: str) -> None:
        reason = types.ErasureReason.ERASURE_REASON_PURPOSE_ENDED
        try:
            self.client.erase_conversation(content.by_ref(ref), reason=reason)
        except NotFoundError:
            return

    def redact(self, conversation: str, seq: int | str) -> bool:
        """Returns whether it was this call that redacted the message."""
        reason = types.RedactionReason.REDACTION_REASON_WITHDRAWN
        return not self.client.redact(conversation, seq, reason, purpose=self.purpose).replayed

    def messages(
        self,
        conversation: str,
        *,
        backward: bool = False,
        from_seq: int | None = None,
        page_size: int = _PAGE_MAX,
        annotations: bool = False,
    ) -> Iterator[types.Message]:
        """Yields also the messages that are gone. One that is only withheld raises an error.

        An annotation is no part of a thread, but it has a position. A caller that needs the head sets `annotations`.
        """
        stored = self.client.messages(
            conversation, purpose=self.purpose, backward=backward, from_seq=from_seq, page_size=page_size
        )
        return (_unless_withheld(it) for it in stored if annotations or not it.HasField("annotation"))

    def select(self, conversation: str, seqs: Iterable[int]) -> Iterator[types.Message]:
        """Like `messages`, but yields only these."""
        rest = sorted(seqs)
        while rest:
            request = types.ListMessagesRequest(
                conversation=types.ConversationName(id=conversation),
                purpose=self.purpose,
                seqs=rest[:_PAGE_MAX],
                page_size=_PAGE_MAX,
            )
            page = self.client.services.chat.list_messages(request).messages
            yield from map(_unless_withheld, page)
            rest = rest[bisect.bisect(rest, page[-1].seq) :] if page else []

    def parts(self, conversation: str, record: Record, edited_message_id: str = "") -> list[str | types.Part]:
        """Uploads data that is too large for a message."""
        if not record.data:
            return [*record.texts]
        if len(record.data) + sum(len(text.encode()) for text in record.texts) <= _MESSAGE_BYTES_MAX:
            return [*record.texts, types.Part(data=types.Data(content_type=record.content_type, value=record.data))]
        upload = self.client.upload(
            conversation, record.author, record.data, purpose=self.purpose, edited_message_id=edited_message_id
        )
        return [*record.texts, content.attachment(upload, "item", record.content_type)]

    def data(self, conversation: str, part: types.Part) -> bytes:
        if part.HasField("attachment"):
            return b"".join(self.client.download(conversation, part.attachment.id, purpose=self.purpose))
        return part.data.value

    def item(self, conversation: str, message: types.Message) -> Any:
        """Returns the JSON item that a message stores, or None."""
        if message.state != OK or content_type_of(message) != _texts.JSON:
            return None
        return _texts.loads(_texts.texts_of(message), self.data(conversation, message.parts[-1]))

    def append(self, conversation: str, records: Sequence[Record]) -> None:
        """Stores all records or none, unless they exceed one batch."""
        for batch in self.batches(conversation, records):
            self.store(batch, None)

    def batches(self, conversation: str, records: Sequence[Record]) -> list[list[types.MessageInput]]:
        batches: list[list[types.MessageInput]] = []
        size = 0
        for record in records:
            parts = self.parts(conversation, record)
            message = content.message(
                conversation,
                record.author,
                *parts,
                purpose=self.purpose,
                private=record.private,
                request_id=record.reference,
            )
            size += message.ByteSize()
            if not batches or size > _BATCH_BYTES_MAX or len(batches[-1]) == _BATCH_MESSAGES_MAX:
                batches.append([])
                size = message.ByteSize()
            batches[-1].append(message)
        return batches

    def store(self, batch: Sequence[types.MessageInput], head: int | None) -> int:
        """Returns the new head. Fails with `HEAD_DIFFERS` unless `head` is the last message."""
        last = self.client.append_atomically(batch, expected_head_seq=head)[-1]
        if last.state == _ERASED:
            raise erased()
        return last.seq


def _unless_withheld(message: types.Message) -> types.Message:
    if message.state == _WITHHELD and not message.HasField("annotation"):
        raise FailedPreconditionError("RESTRICTED", "a message of the thread may not be processed")
    return message


def content_type_of(message: types.Message) -> str:
    last = message.parts[-1]
    return last.data.content_type or last.attachment.content_type
