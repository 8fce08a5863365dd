"""One conversation, for one purpose and one author."""

import copy
import secrets
import warnings
import weakref
from collections.abc import AsyncIterable, AsyncIterator, Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, Self, overload

from .. import _arguments, content, plain, types
from .._arguments import NEEDS_AUTHOR, invalid
from .._asyncio_transport import Future
from .._fold import fold
from .._person import PERSON_CHANGED, subject_of
from .._target import Target
from ..errors import EunoeError, FailedPreconditionError, NotFoundError
from . import _start
from ._base import as_one_person
from ._chat import Chat
from ._desk import Desk
from ._erasure import Erasures
from ._feed import EVENTS, Feed
from ._start import VISITOR
from ._subscription import Subscription
from ._typing import TypingSender


def _erased() -> EunoeError:
    return FailedPreconditionError("ERASED", "the visitor was erased; open the conversation again to start a new one")


def _message_id(message: str | plain.Message) -> str:
    return _arguments.id_of(message, "message", plain.Message, plain.Ack, plain.Edit)


class Parts(Chat, Desk, Erasures):
    """The parts of the client that a conversation object uses."""


class Conversation:
    """The result of `Client.conversation`. Its methods return the dictionaries of `eunoe.plain`."""

    def __init__(
        self,
        client: Parts,
        found: types.Conversation,
        purpose: str,
        author: types.Participant | None,
        deferred: _start.Deferred | None = None,
    ) -> None:
        """With `deferred`, `found` has no id, and the first message creates the conversation."""
        self.id = found.id
        """Empty until the first message, if the creation is deferred."""
        self.title = found.title
        """The title when the conversation was opened."""
        self._client = client
        self._purpose = purpose
        self._author = author
        self._participants = list(found.participants)
        self._deferred = deferred
        self._target = Target(found.id, purpose, _start.visitor_of(author))
        self._feed = Feed(client, self._target, "" if author is None else author.subject)
        self._typing = TypingSender(client, self._target, author)
        self._followers: weakref.WeakSet[Subscription] = weakref.WeakSet()
        self._stops = 0
        self._closed = False

    @property
    def connection(self) -> plain.ConnectionState:
        """The state of the handlers' events. It is `stopped` while there are only `connection` and `error` handlers."""
        return self._feed.connection

    async def send(
        self,
        *parts: str | types.Part | plain.TextPart | plain.DataPart | plain.QuotePart,
        files: Sequence[content.File] = (),
        private: bool = False,
        parent_id: str | None = None,
        request_id: str = "",
    ) -> plain.Ack:
        """Appends a message, or an agent's private note. To repeat a failed call, pass its error's `request_id`.

        `parent_id` makes it a reply to that message, which must be a root.
        """
        if not isinstance(files, Sequence) or not all(isinstance(it, content.File) for it in files):
            raise invalid("files", "expected a list of eunoe.File")
        request_id = request_id or secrets.token_hex(16)
        message = types.MessageInput(
            author=self._author,
            parts=_arguments.parts(it for it in parts if it != "" or not files),
            purpose=self._purpose,
            private=private,
            parent_message_id=parent_id,
            request_id=request_id,
        )
        if message.parts and not files and all(it.HasField("text") and not it.text.strip() for it in message.parts):
            warnings.warn("a message with nothing but blank text is stored; check it before sending", stacklevel=2)
        client = as_one_person(self._client)
        try:
            await self._create(client)
            message.conversation_id = self.id
            for number, file in enumerate(files):
                stored = await client.upload(
                    self.id, self._author, file.data, purpose=self._purpose, request_id=f"{request_id}/{number}"
                )
                message.parts.append(content.attachment(stored, file.name, file.content_type))
            ack = await self._append(client, message)
        except EunoeError as error:
            error.request_id = request_id
            raise
        self._typing.reset()
        return ack

    async def _create(self, client: Parts) -> None:
        """Concurrent calls get the same conversation, as concurrent pages do."""
        if (deferred := self._deferred) is None:
            return
        try:
            if deferred.was_stored and not await _start.is_stored(client, deferred.start):
                self._abandon(_erased())
            if self._target.refusal is not None:
                raise self._target.refusal
            found = await _start.current(client, copy.deepcopy(deferred.start))
        except EunoeError as error:
            if error.reason == PERSON_CHANGED:
                self._abandon(error)
            raise
        self._participants = list(found.participants)
        self.title = found.title
        self.id = found.id
        self._target.id = found.id
        self._deferred = None
        self._wake_readers()

    def _abandon(self, refusal: EunoeError) -> None:
        """Ends an object whose creation is still deferred. It has no stream that could tell it."""
        if not self.id and self._target.refusal is None:
            self._target.refusal = refusal
            self._wake_readers()

    def _wake_readers(self) -> None:
        self._feed.refresh()
        for subscription in list(self._followers):
            subscription.wake()

    async def stream_answer(
        self,
        chunks: AsyncIterable[str],
        *,
        about: Sequence[str] = (),
        private: bool = False,
        parent_id: str | None = None,
        request_id: str = "",
    ) -> plain.Ack:
        """Shows a bot's text in drafts while `chunks` yields it, and then appends it. See `Client.stream_answer`."""
        ack = await self._client.stream_answer(
            self.id,
            self._author or types.Participant(),
            chunks,
            purpose=self._purpose,
            about=about,
            private=private,
            parent_id=parent_id,
            request_id=request_id,
        )
        return plain.ack(ack)

    async def edit(
        self,
        message: str | plain.Message,
        *parts: str | types.Part | plain.TextPart | plain.DataPart | plain.QuotePart,
        expected_edits: int | None = None,
        request_id: str = "",
    ) -> plain.Edit:
        """Replaces the content of one of the author's messages. A person's token needs `own_changes` in the policy.

        It fails with the reason `EDITS_DIFFER` unless the message has had `expected_edits`. Given the message instead
        of its id, that defaults to its `edits`.
        """
        if expected_edits is None and isinstance(message, Mapping):
            expected_edits = message.get("edits")
        request = types.EditMessageRequest(
            message_id=_message_id(message),
            conversation=self._target.name,
            author=self._author,
            parts=_arguments.parts(parts),
            purpose=self._purpose,
            expected_edits=expected_edits,
            request_id=request_id,
        )
        with _arguments.needed("author", self._author, NEEDS_AUTHOR, "author"):
            return plain.edit(await self._client.services.chat.edit_message(request))

    async def redact(self, message: str | plain.Message, reason: types.RedactionReason | str = "withdrawn") -> None:
        """Permanently removes the content of a message.

        A person's token needs `own_changes` in the policy, and reaches only their own. So does a platform's object
        whose author is a visitor. Any other object of a platform reaches every message.
        """
        message_id = _message_id(message)
        await self._client.redact(self._target.name, message_id=message_id, reason=reason, purpose=self._purpose)
        self._feed.refresh()

    async def typing(self, active: bool = True) -> None:
        """Tells the others that the author is typing, or has stopped. Call it at each keystroke.

        It sends one notice in three seconds, and ignores a temporary failure. A platform's agent or bot becomes a
        participant, as with their first message.
        """
        if self.id:
            await self._typing.send(active)

    async def annotate(
        self, message_id: str, name: str, value: str, *, private: bool = False, request_id: str | None = None
    ) -> plain.Ack:
        """Sets the author's annotation of a message, also in a closed conversation. An empty value takes it back."""
        if not isinstance(value, str):
            raise invalid("value", 'must be a string; "" takes the annotation back')
        if not self.id:
            raise invalid("message_id", "the conversation has no message yet")
        message = types.MessageInput(
            conversation_id=self.id,
            author=self._author,
            purpose=self._purpose,
            private=private,
            parent_message_id=message_id,
            annotation=types.Annotation(name=name, value=value),
            request_id=request_id,
        )
        ack = await self._append(self._client, message)
        self._feed.refresh()
        return ack

    async def _append(self, client: Parts, message: types.MessageInput) -> plain.Ack:
        request = types.AppendMessageRequest(message=message, as_visitor=bool(self._target.visitor))
        with _arguments.needed("author", self._author, NEEDS_AUTHOR, "author"):
            return plain.ack((await client.services.chat.append_message(request)).ack)

    async def history(self) -> list[plain.Message]:
        """Returns all messages, replies included, oldest first. Annotations are in the messages that they are for."""
        return fold(await self._list(types.ListMessagesRequest()))

    async def roots(self) -> list[plain.Message]:
        """Returns the messages without a parent, oldest first."""
        return await self._list(types.ListMessagesRequest(roots_only=True))

    async def thread(self, message_id: str) -> list[plain.Message]:
        """Returns the replies to a message, oldest first."""
        return await self._list(types.ListMessagesRequest(replies_to=message_id or ""))

    async def _list(self, request: types.ListMessagesRequest) -> list[plain.Message]:
        if not self.id:
            return []
        request.conversation.CopyFrom(self._target.name)
        request.purpose = self._purpose
        pages = self._client.services.chat.list_messages_pages(request)
        return [plain.message(it) async for page in pages for it in page.messages]

    def follow(self, *, after_seq: int = 0) -> AsyncIterator[plain.Message]:
        """Yields the history and then each new message, once and in order, until `stop` or the closing.

        It leaves annotations out. Temporary failures are retried without a deadline.
        """
        return self._follow(after_seq, self._stops)

    async def _follow(self, after_seq: int, stops: int) -> AsyncIterator[plain.Message]:
        self._followers.add(subscription := self._feed.subscribe(after_seq))
        try:
            while not self._closed and stops == self._stops:
                if (event := await subscription.next()) is None or stops != self._stops:
                    continue
                if event.HasField("closed"):
                    return
                if event.HasField("message") and not event.message.HasField("annotation"):
                    yield plain.message(event.message)
        finally:
            subscription.close()

    @overload
    def on(
        self, event: Literal["message", "change", "annotation"], handler: Callable[[plain.Message], object]
    ) -> Callable[[], None]: ...

    @overload
    def on(self, event: Literal["reset"], handler: Callable[[plain.Reset], object]) -> Callable[[], None]: ...

    @overload
    def on(self, event: Literal["typing"], handler: Callable[[plain.Typing], object]) -> Callable[[], None]: ...

    @overload
    def on(self, event: Literal["closed"], handler: Callable[[None], object]) -> Callable[[], None]: ...

    @overload
    def on(self, event: Literal["view"], handler: Callable[[plain.View], object]) -> Callable[[], None]: ...

    @overload
    def on(
        self, event: Literal["connection"], handler: Callable[[plain.ConnectionState], object]
    ) -> Callable[[], None]: ...

    @overload
    def on(self, event: Literal["error"], handler: Callable[[Exception], object]) -> Callable[[], None]: ...

    def on(self, event: str, handler: Callable[[Any], object]) -> Callable[[], None]:
        """Calls `handler` for each such event, until the returned function is called.

        One thread or task calls the handlers of this object in turn. A handler that raises is removed, and the `error`
        handlers get the exception. They also get failures of the stream, which continues if the error is `retryable`.

        `message` leaves out the messages that are annotations, and `annotation` has only those. Both end with `closed`.
        """
        if event not in EVENTS:
            raise invalid("event", f"expected one of {', '.join(EVENTS)}")
        return (lambda: None) if self._closed else self._feed.on(event, handler)

    def load_older(self) -> Future:
        """Asks for the previous page of the `view`, and returns immediately. The handlers get the longer view.

        The future is done when they have it, or when the view has ended. You need not wait for it. In one of this
        object's handlers it is done at once, because the page is read after the handler.
        """
        return self._feed.load_older()

    async def download(self, attachment_id: str | plain.Attachment) -> bytes:
        """Returns the content of one of a message's `attachments`, or of the attachment with this id."""
        attachment_id = _arguments.id_of(attachment_id, "attachment_id", plain.Attachment, plain.AttachmentPart)
        chunks = self._client.download(self._target.name, attachment_id, purpose=self._purpose)
        return b"".join([it async for it in chunks])

    async def mark_read(self, seq: int = 0) -> None:
        """Records that the author has read up to a message, by default the newest."""
        if not self.id:
            return
        subject = "" if self._author is None else self._author.subject
        with _arguments.needed("author", self._author, NEEDS_AUTHOR, "subject"):
            await self._client.mark_read(self._target.name, subject, purpose=self._purpose, seq=seq)
        self._feed.refresh()

    async def close_conversation(self) -> None:
        """Closes the conversation for everyone. It accepts no more messages."""
        if self.id:
            await self._client.close_conversation(self._target.name, purpose=self._purpose)

    async def end(self) -> None:
        """The same as `close_conversation`."""
        await self.close_conversation()

    async def erase(self, *, urgent: bool = False) -> plain.Erasure:
        """Erases the visitor, with all their conversations."""
        client = as_one_person(self._client)
        visitors = await self._visitors(client)
        if len(visitors) != 1:
            raise invalid("author", "the conversation does not have exactly one visitor, so name one as the author")
        response = await client.erase_subject(visitors[0], urgent=urgent)
        self._abandon(_erased())
        return plain.erasure(response)

    async def _visitors(self, client: Parts) -> list[str]:
        """Returns the visitor who acts, or else all that the conversation has now."""
        if self._target.visitor:
            return [self._target.visitor]
        visitors = [it.subject for it in self._participants if it.kind == VISITOR]
        caller = subject_of(client._calls.token())
        if self.id and not (caller and caller in visitors):
            # A restriction or a withdrawal hides the participants, and must not prevent an erasure.
            with suppress(FailedPreconditionError, NotFoundError):
                found = await client.get_conversation(self.id, purpose=self._purpose)
                if found.content_state == types.ContentState.CONTENT_STATE_OK:
                    visitors = [it.subject for it in found.participants if it.kind == VISITOR]
        return [caller] if caller and caller in visitors else visitors

    def stop(self) -> None:
        """Removes the handlers and ends the iterators of this object, which stays usable."""
        self._stops += 1
        self._feed.close()
        for subscription in list(self._followers):
            subscription.close()
            subscription.wake()

    def close(self) -> None:
        """Like `stop`, but later handlers and iterators get nothing either. The conversation stays open."""
        self._closed = True
        self.stop()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()
