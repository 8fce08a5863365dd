"""Conversations, messages and attachments."""

from collections.abc import AsyncIterable, AsyncIterator, Iterable, Sequence
from typing import Any, overload

from .. import _arguments, content, types
from ..content import Conversation
from ..errors import EunoeError
from . import _answer, _batch
from ._base import Base, as_one_person
from ._streams import Download, Tail


class Chat(Base):
    async def create_conversation(
        self,
        *participants: types.Participant,
        purposes: Sequence[str],
        external_ref: str = "",
        title: str = "",
        profile: types.Profile | str = types.Profile.PROFILE_SUPPORT,
        retention_class: str = "",
        request_id: str = "",
    ) -> types.Conversation:
        """Creates a conversation, or returns the one that has this `external_ref`."""
        request = types.CreateConversationRequest(
            participants=_arguments.participants(participants),
            purposes=_arguments.strings(purposes, "purposes"),
            external_ref=external_ref,
            title=title,
            profile=_arguments.enum(types.Profile, profile, "profile"),
            retention_class=retention_class,
            request_id=request_id,
        )
        return (await self.services.chat.create_conversation(request)).conversation

    async def get_conversation(self, conversation: Conversation, *, purpose: str) -> types.Conversation:
        request = types.GetConversationRequest(conversation=_arguments.conversation_name(conversation), purpose=purpose)
        return (await self.services.chat.get_conversation(request)).conversation

    async def conversations(
        self, subject: str, *, purpose: str, page_size: int = 0, by_activity: bool = False
    ) -> AsyncIterator[types.Conversation]:
        """Yields the conversations that a person takes part in, by id or by their last message, newest first."""
        request = types.ListConversationsRequest(
            subject=subject, purpose=purpose, page_size=page_size, by_activity=by_activity
        )
        async for page in self.services.chat.list_conversations_pages(request):
            for conversation in page.conversations:
                yield conversation

    async def close_conversation(self, conversation: Conversation, *, purpose: str) -> types.Conversation:
        request = types.CloseConversationRequest(
            conversation=_arguments.conversation_name(conversation), purpose=purpose
        )
        return (await self.services.chat.close_conversation(request)).conversation

    async def append(
        self,
        conversation_id: str,
        author: types.Participant,
        *parts: str | types.Part,
        purpose: str,
        private: bool = False,
        parent_id: str | None = None,
        request_id: str = "",
    ) -> types.Ack:
        """Appends a message, or a reply to the message `parent_id`.

        A private note is not sent to a cluster that would store it as a public message.
        """
        message = content.message(
            conversation_id,
            author,
            *parts,
            purpose=purpose,
            private=private,
            parent_id=parent_id,
            request_id=request_id,
        )
        return (await self.services.chat.append_message(types.AppendMessageRequest(message=message))).ack

    async def stream_answer(
        self,
        conversation_id: str,
        author: types.Participant,
        chunks: AsyncIterable[str],
        *,
        purpose: str,
        about: Sequence[str] = (),
        private: bool = False,
        parent_id: str | None = None,
        request_id: str = "",
    ) -> types.Ack:
        """Shows a bot's text in drafts while `chunks` yields it, and then appends it as one message.

        Nothing is stored if `chunks` fails or has only white space, or if a node refuses a draft for good.
        `chunks` is closed once it has been read. If this bot has stored an answer with this `request_id`, the call
        returns its ack, whatever the new text is.
        """
        part = types.Part(text="", about=_arguments.strings(about, "about"))
        message = content.message(
            conversation_id, author, part, purpose=purpose, private=private, parent_id=parent_id, request_id=request_id
        )
        return await _answer.stream_answer(as_one_person(self), message, chunks)

    async def append_many(self, messages: Iterable[types.MessageInput]) -> list[types.Ack | EunoeError]:
        """Appends up to 1,000 messages or 4 MiB, and returns an ack or an error for each.

        If a message is rejected, the later messages of its conversation are rejected too.
        """
        return await _batch.append_many(self._calls, _arguments.messages(messages))

    async def append_atomically(
        self, messages: Iterable[types.MessageInput], *, expected_head_seq: int | None = None
    ) -> list[types.Ack]:
        """Appends up to 200 messages to one conversation, all or none.

        With `expected_head_seq`, it fails with the reason `HEAD_DIFFERS` unless that is the last message.
        """
        request = types.AppendAtomicallyRequest(
            messages=_arguments.messages(messages), expected_head_seq=expected_head_seq
        )
        return list((await self.services.chat.append_atomically(request)).acks)

    async def get_message(
        self, conversation: Conversation, seq: int | str | None = None, *, message_id: str | None = None, purpose: str
    ) -> types.Message:
        """Returns the message with this `message_id` or `seq`, as `edit` and `redact` name it.

        A string as `seq` is the `request_id` of its append. A visitor's numbers do not count private notes, so only
        an id means the same message to every caller.
        """
        request = types.GetMessageRequest(
            conversation=_arguments.conversation_name(conversation),
            purpose=purpose,
            **_arguments.message_name(seq, message_id),
        )
        return (await self.services.chat.get_message(request)).message

    async def messages(
        self,
        conversation: Conversation,
        *,
        purpose: str,
        from_seq: int | None = None,
        backward: bool = False,
        page_size: int = 0,
    ) -> AsyncIterator[types.Message]:
        """Yields a conversation's messages, and fetches each page when it is needed."""
        request = types.ListMessagesRequest(
            conversation=_arguments.conversation_name(conversation),
            purpose=purpose,
            order=types.Order.ORDER_BACKWARD if backward else types.Order.ORDER_FORWARD,
            from_seq=from_seq,
            page_size=page_size,
        )
        async for page in self.services.chat.list_messages_pages(request):
            for message in page.messages:
                yield message

    async def tail(
        self,
        conversation: Conversation,
        *,
        purpose: str,
        after_seq: int | None = None,
        position: str | None = None,
        drafts: bool = False,
        read_markers: bool = False,
    ) -> Tail:
        """Follows a conversation after a sequence number, after a position, or from the time of this call.

        `drafts` and `read_markers` add the events `draft` and `read_marker`.
        """
        if after_seq is not None and position is not None:
            raise _arguments.invalid("position", "give either after_seq or position")
        client = as_one_person(self)
        if after_seq is None and position is None:
            # If the node resolved "now", reconnecting before the first event would move the start.
            after_seq = (await client.get_conversation(conversation, purpose=purpose)).head_seq
        request = types.TailConversationRequest(
            conversation=_arguments.conversation_name(conversation),
            purpose=purpose,
            after_seq=after_seq,
            position=position,
            drafts=drafts,
            read_markers=read_markers,
        )
        return Tail(client._calls, request)

    @overload
    async def edit(
        self,
        conversation: Conversation,
        seq: int | str,
        author: types.Participant,
        *parts: str | types.Part,
        purpose: str,
        expected_edits: int | None = None,
        request_id: str = "",
    ) -> types.EditMessageResponse: ...

    @overload
    async def edit(
        self,
        conversation: Conversation,
        author: types.Participant,
        /,
        *parts: str | types.Part,
        message_id: str,
        purpose: str,
        expected_edits: int | None = None,
        request_id: str = "",
    ) -> types.EditMessageResponse: ...

    async def edit(
        self,
        conversation: Conversation,
        seq: Any = None,
        author: Any = None,
        *parts: Any,
        message_id: str | None = None,
        purpose: str,
        expected_edits: int | None = None,
        request_id: str = "",
    ) -> types.EditMessageResponse:
        """Replaces the content of a message on behalf of its author. With `message_id`, leave `seq` out.

        With `expected_edits`, it fails with the reason `EDITS_DIFFER` unless the message has that many `edits`.
        """
        if message_id is not None and isinstance(seq, types.Participant):
            parts = parts if author is None else (author, *parts)
            author = seq
            seq = None
        request = types.EditMessageRequest(
            **_arguments.message_name(seq, message_id),
            conversation=_arguments.conversation_name(conversation),
            author=_arguments.participant(author, "author"),
            parts=_arguments.parts(parts),
            purpose=purpose,
            expected_edits=expected_edits,
            request_id=request_id,
        )
        return await self.services.chat.edit_message(request)

    async def redact(
        self,
        conversation: Conversation,
        seq: int | str | None = None,
        reason: types.RedactionReason | str | None = None,
        *,
        message_id: str | None = None,
        purpose: str,
    ) -> types.RedactMessageResponse:
        """Permanently removes the content of a message, for a `reason`. Unlike an erasure, this destroys no key."""
        if message_id is not None and seq is not None and reason is None:
            raise _arguments.invalid("reason", "with message_id, pass the reason by keyword, and no sequence number")
        request = types.RedactMessageRequest(
            **_arguments.message_name(seq, message_id),
            conversation=_arguments.conversation_name(conversation),
            reason=_arguments.enum(types.RedactionReason, reason, "reason"),
            purpose=purpose,
        )
        return await self.services.chat.redact_message(request)

    async def typing(self, conversation_id: str, participant: types.Participant, *, active: bool = True) -> None:
        """Notifies a conversation's tails that a participant started or stopped typing."""
        request = types.TypingRequest(
            conversation_id=_arguments.conversation_id(conversation_id),
            participant=_arguments.participant(participant, "participant"),
            active=active,
        )
        await self.services.chat.typing(request)

    async def upload(
        self,
        conversation_id: str,
        author: types.Participant | None,
        data: bytes,
        *,
        purpose: str,
        about: Sequence[str] = (),
        edited_message_id: str = "",
        request_id: str = "",
    ) -> str:
        """Uploads at most 64 MiB, and returns the id for `eunoe.attachment`."""
        # A copy of a mutable buffer, so that a retry sends the same bytes.
        data = data if isinstance(data, bytes) else memoryview(data).tobytes()
        header = types.AttachmentHeader(
            conversation_id=_arguments.conversation_id(conversation_id),
            author=_arguments.participant(author, "author"),
            purpose=purpose,
            about=_arguments.strings(about, "about"),
            size=len(data),
            edited_message_id=edited_message_id,
            request_id=request_id,
        )
        return await self._calls.upload(header, data)

    def download(
        self, conversation: Conversation, attachment_id: str, *, purpose: str, offset: int = 0
    ) -> AsyncIterator[bytes]:
        """Yields the chunks of an attachment. After a failure it resumes from the last offset."""
        request = types.GetAttachmentRequest(
            conversation=_arguments.conversation_name(conversation),
            attachment_id=attachment_id,
            purpose=purpose,
            offset=offset,
        )
        return Download(self._calls, request)
