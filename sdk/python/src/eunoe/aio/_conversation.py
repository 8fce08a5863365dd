"""One conversation, for one purpose and one author."""

import hashlib
import weakref
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any, Literal, Self, overload

from .. import content, plain, types
from .._asyncio_transport import call_back, spawn
from ..errors import InvalidArgumentError
from ._chat import Chat
from ._erasure import Erasures
from ._streams import Tail

_VISITOR = types.ParticipantKind.PARTICIPANT_KIND_VISITOR


def _invalid(field: str, problem: str) -> InvalidArgumentError:
    return InvalidArgumentError("INVALID_ARGUMENT", problem, field=field)


class Conversations(Chat, Erasures):
    async def conversation(
        self,
        *,
        purpose: str,
        name: str = "",
        id: str = "",
        ref: str = "",
        author: types.Participant | None = None,
        notice: str = "",
        consent: Sequence[str] = (),
        method: types.ConsentMethod | str | None = None,
    ) -> "Conversation":
        """Opens a conversation by one of `name`, `id` and `ref`. A person's token needs no `author`.

        A visitor's conversation of this `name` is created if it does not exist, as is one with this `ref` if
        `author` is a visitor. That records that `notice` was shown, and a consent by `method` to each purpose in
        `consent`. Each call records them again, so name only a choice that the visitor has just made.
        """
        if [bool(name), bool(id), bool(ref)].count(True) != 1:
            raise _invalid("name", "give one of name, id and ref")
        if content.strings(consent, "consent") and not notice:
            raise _invalid("notice", "a consent needs the notice that was shown")
        if name and author is not None and author.kind != _VISITOR:
            raise _invalid("name", "only a visitor's conversation has a name")
        if not (name or (ref and author is not None and author.kind == _VISITOR)):
            if notice:
                raise _invalid("notice", "a notice needs a name, or a ref and a visitor as the author")
            found = await self.get_conversation(id or content.by_ref(ref), purpose=purpose)
            return Conversation(self, found, purpose, author)
        if name and author is not None:
            # A node keeps the request ids of each person's token apart, but not those of the role platform.
            name = hashlib.sha256(f"{len(name)} {name} {author.subject}".encode()).hexdigest()
        creation = types.CreateConversationRequest(
            request_id=name,
            external_ref=ref,
            profile=types.Profile.PROFILE_SUPPORT,
            participants=[] if author is None else [author],
            purposes=[purpose],
        )
        if notice:
            start = types.StartConversationRequest(
                conversation=creation,
                notice=notice,
                consented_purposes=consent,
                method=None if method is None else content.consent_method(method),
            )
            found = (await self.services.consent.start_conversation(start)).conversation
        else:
            found = (await self.services.chat.create_conversation(creation)).conversation
        return Conversation(self, found, purpose, author)


class Conversation:
    """The result of `Client.conversation`. Its methods return the dictionaries of `eunoe.plain`."""

    def __init__(
        self, client: Conversations, found: types.Conversation, purpose: str, author: types.Participant | None
    ) -> None:
        self.id = found.id
        self._client, self._purpose, self._author = client, purpose, author
        people = [author] if author is not None and author.kind == _VISITOR else found.participants
        self._visitors = [person.subject for person in people if person.kind == _VISITOR]
        self._tails: weakref.WeakSet[Tail] = weakref.WeakSet()
        self._error_handlers: list[Callable[[Exception], object]] = []
        self._closed = False

    async def send(self, *parts: str | types.Part, private: bool = False, request_id: str = "") -> plain.Ack:
        """Appends a message, or an agent's private note."""
        message = types.MessageInput(
            conversation_id=self.id,
            author=self._author,
            parts=content.parts_of(parts),
            purpose=self._purpose,
            private=private,
            request_id=request_id,
        )
        response = await self._client.services.chat.append_message(types.AppendMessageRequest(message=message))
        return plain.ack(response.ack)

    async def history(self) -> list[plain.Message]:
        """Returns all messages, oldest first."""
        return [plain.message(it) async for it in self._client.messages(self.id, purpose=self._purpose)]

    async def follow(self, *, after_seq: int = 0) -> AsyncIterator[plain.Message]:
        """Yields the history and then each new message, once and in order, until `end` or `close`."""
        async with await self._client.tail(self.id, purpose=self._purpose, after_seq=after_seq) as tail:
            self._tails.add(tail)
            if self._closed:
                return
            async for event in tail:
                if event.HasField("message"):
                    yield plain.message(event.message)

    @overload
    def on(self, event: Literal["message"], handler: Callable[[plain.Message], object]) -> None: ...

    @overload
    def on(self, event: Literal["error"], handler: Callable[[Exception], object]) -> None: ...

    def on(self, event: str, handler: Callable[[Any], object]) -> None:
        """Calls a `message` handler with each message of `follow`, in a thread or task of its own.

        If the stream or the handler fails, the handler is not called again, and the `error` handlers get the cause.
        """
        if event == "message":
            spawn(lambda: self._deliver(handler))
        elif event == "error":
            self._error_handlers.append(handler)
        else:
            raise _invalid("event", "expected message or error")

    async def _deliver(self, handler: Callable[[plain.Message], object]) -> None:
        try:
            async for message in self.follow():
                await call_back(handler, message)
        except Exception as error:
            if not self._error_handlers:
                raise
            for report in self._error_handlers:
                await call_back(report, error)

    async def end(self) -> None:
        """Closes the conversation for everyone. It accepts no more messages."""
        await self._client.close_conversation(self.id, purpose=self._purpose)

    async def erase(self, *, urgent: bool = False) -> plain.Erasure:
        """Erases the visitor, with all their conversations."""
        if len(self._visitors) != 1:
            raise _invalid("author", "the conversation does not have exactly one visitor, so name one as the author")
        response = await self._client.erase_subject(self._visitors[0], urgent=urgent)
        return plain.Erasure(id=response.erasure.id, ticket=response.ticket)

    def close(self) -> None:
        """Stops the handlers and iterators of this object. The conversation stays open."""
        self._closed = True
        for tail in list(self._tails):
            tail.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()
