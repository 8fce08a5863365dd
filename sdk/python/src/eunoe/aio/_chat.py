"""Conversations, messages and attachments."""

from collections.abc import AsyncIterator, Iterable, Sequence
from typing import Any

from .. import content, types
from ..content import Conversation, name_of
from ..errors import EunoeError, InvalidArgumentError
from . import _batch
from ._base import Base, as_one_person
from ._streams import Download, Tail


def _message_name(seq: int | str) -> dict[str, Any]:
    return {"message_ref" if isinstance(seq, str) else "seq": seq}


class Chat(Base):
    async def create_conversation(
        self,
        *participants: types.Participant,
        purposes: Sequence[str],
        external_ref: str = "",
        title: str = "",
        profile: types.Profile = types.Profile.PROFILE_SUPPORT,
        retention_class: str = "",
        request_id: str = "",
    ) -> types.Conversation:
        """Creates a conversation, or returns the one that has this `external_ref`."""
        request = types.CreateConversationRequest(
            participants=participants,
            purposes=content.strings(purposes, "purposes"),
            external_ref=external_ref,
            title=title,
            profile=profile,
            retention_class=retention_class,
            request_id=request_id,
        )
        return (await self.services.chat.create_conversation(request)).conversation

    async def get_conversation(self, conversation: Conversation, *, purpose: str) -> types.Conversation:
        request = types.GetConversationRequest(conversation=name_of(conversation), purpose=purpose)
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
        request = types.CloseConversationRequest(conversation=name_of(conversation), purpose=purpose)
        return (await self.services.chat.close_conversation(request)).conversation

    async def append(
        self,
        conversation_id: str,
        author: types.Participant,
        *parts: str | types.Part,
        purpose: str,
        private: bool = False,
        request_id: str = "",
    ) -> types.Ack:
        """Appends a message. A private note is not sent to a cluster that would store it as a public message."""
        message = content.message(
            conversation_id, author, *parts, purpose=purpose, private=private, request_id=request_id
        )
        return (await self.services.chat.append_message(types.AppendMessageRequest(message=message))).ack

    async def append_many(self, messages: Iterable[types.MessageInput]) -> list[types.Ack | EunoeError]:
        """Appends up to 1,000 messages or 4 MiB, and returns an ack or an error for each.

        If a message is rejected, the later messages of its conversation are rejected too.
        """
        return await _batch.append_many(self._calls, messages)

    async def append_atomically(
        self, messages: Iterable[types.MessageInput], *, expected_head_seq: int | None = None
    ) -> list[types.Ack]:
        """Appends up to 200 messages to one conversation, all or none.

        With `expected_head_seq`, it fails with the reason `HEAD_DIFFERS` unless that is the last message.
        """
        request = types.AppendAtomicallyRequest(messages=messages, expected_head_seq=expected_head_seq)
        return list((await self.services.chat.append_atomically(request)).acks)

    async def get_message(self, conversation: Conversation, seq: int | str, *, purpose: str) -> types.Message:
        """Returns a message. A string names it by the `request_id` of its append, as in `edit` and `redact`."""
        request = types.GetMessageRequest(conversation=name_of(conversation), purpose=purpose, **_message_name(seq))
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
            conversation=name_of(conversation),
            purpose=purpose,
            order=types.Order.ORDER_BACKWARD if backward else types.Order.ORDER_FORWARD,
            from_seq=from_seq,
            page_size=page_size,
        )
        async for page in self.services.chat.list_messages_pages(request):
            for message in page.messages:
                yield message

    async def tail(
        self, conversation: Conversation, *, purpose: str, after_seq: int | None = None, position: str | None = None
    ) -> Tail:
        """Follows a conversation after a sequence number, after a position, or from the time of this call."""
        if after_seq is not None and position is not None:
            raise InvalidArgumentError("INVALID_ARGUMENT", "give either after_seq or position", field="position")
        client = as_one_person(self)
        if after_seq is None and position is None:
            # If the node resolved "now", reconnecting before the first event would move the start.
            after_seq = (await client.get_conversation(conversation, purpose=purpose)).head_seq
        request = types.TailConversationRequest(
            conversation=name_of(conversation), purpose=purpose, after_seq=after_seq, position=position
        )
        return Tail(client._calls, request)

    async def edit(
        self,
        conversation: Conversation,
        seq: int | str,
        author: types.Participant,
        *parts: str | types.Part,
        purpose: str,
        request_id: str = "",
    ) -> types.EditMessageResponse:
        """Replaces the content of a message on behalf of its author."""
        request = types.EditMessageRequest(
            conversation=name_of(conversation),
            author=author,
            parts=content.parts_of(parts),
            purpose=purpose,
            request_id=request_id,
            **_message_name(seq),
        )
        return await self.services.chat.edit_message(request)

    async def redact(
        self, conversation: Conversation, seq: int | str, reason: types.RedactionReason, *, purpose: str
    ) -> types.RedactMessageResponse:
        """Permanently removes the content of a message. Unlike an erasure, this destroys no key."""
        request = types.RedactMessageRequest(
            conversation=name_of(conversation), reason=reason, purpose=purpose, **_message_name(seq)
        )
        return await self.services.chat.redact_message(request)

    async def typing(self, conversation_id: str, participant: types.Participant, *, active: bool = True) -> None:
        """Notifies a conversation's tails that a participant started or stopped typing."""
        request = types.TypingRequest(conversation_id=conversation_id, participant=participant, active=active)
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
            conversation_id=conversation_id,
            author=author,
            purpose=purpose,
            about=content.strings(about, "about"),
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
            conversation=name_of(conversation), attachment_id=attachment_id, purpose=purpose, offset=offset
        )
        return Download(self._calls, request)
