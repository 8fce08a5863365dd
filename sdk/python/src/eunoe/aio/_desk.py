"""The inbox, search, assignment, labels and read markers."""

from collections.abc import AsyncIterator, Mapping, Sequence

from .. import _arguments, types
from ..content import Conversation
from ._base import Base, as_one_person
from ._streams import InboxWatch


class Desk(Base):
    async def inbox(self, selection: types.InboxFilter, *, page_size: int = 0) -> AsyncIterator[types.InboxEntry]:
        """Yields conversations by last activity, newest first."""
        request = types.ListInboxRequest(filter=selection, page_size=page_size)
        async for page in self.services.desk.list_inbox_pages(request):
            for entry in page.entries:
                yield entry

    async def watch_inbox(
        self, selection: types.InboxFilter, *, position: str | None = None, updates: bool = False
    ) -> InboxWatch:
        """Follows an inbox from a position, or from the time of this call. To miss nothing, list it afterwards.

        With `updates`, an entry that the watch has sent is only updated if its conversation just got a message.
        """
        client = as_one_person(self)
        if not position:
            first = types.ListInboxRequest(filter=selection, page_size=1)
            position = (await client.services.desk.list_inbox(first)).position
        request = types.WatchInboxRequest(filter=selection, position=position, updates=updates)
        return InboxWatch(client._calls, request)

    async def search(
        self,
        query: str,
        *,
        purpose: str,
        conversation: Conversation | None = None,
        subject: str = "",
        page_size: int = 0,
    ) -> AsyncIterator[types.SearchHit]:
        """Yields the messages that contain all words of `query`, newest first.

        `subject` only selects conversations, so a platform also gets their private notes. For a visitor's view, use
        their token, or `conversation=types.ConversationName(as_visitor=…)`.
        """
        name = None if conversation is None else _arguments.conversation_name(conversation)
        request = types.SearchMessagesRequest(
            query=query, purpose=purpose, conversation=name, subject=subject, page_size=page_size
        )
        async for page in self.services.desk.search_messages_pages(request):
            for hit in page.hits:
                yield hit

    async def assign(
        self, conversation: Conversation, assignee: str | None, *, purpose: str, remove_previous: bool = False
    ) -> types.Conversation:
        """Makes an agent a participant and the assignee. `None` ends the assignment."""
        request = types.AssignConversationRequest(
            conversation=_arguments.conversation_name(conversation),
            assignee=assignee,
            purpose=purpose,
            remove_previous=remove_previous,
        )
        return (await self.services.desk.assign_conversation(request)).conversation

    async def update_conversation(
        self,
        conversation: Conversation,
        *,
        purpose: str,
        add_labels: Sequence[str] = (),
        remove_labels: Sequence[str] = (),
        fields: Mapping[str, str] | None = None,
        title: str | None = None,
    ) -> types.Conversation:
        """Changes the title, labels and custom fields. An empty value deletes a field."""
        request = types.UpdateConversationRequest(
            conversation=_arguments.conversation_name(conversation),
            purpose=purpose,
            add_labels=_arguments.strings(add_labels, "add_labels"),
            remove_labels=_arguments.strings(remove_labels, "remove_labels"),
            fields=fields,
            title=title,
        )
        return (await self.services.desk.update_conversation(request)).conversation

    async def reopen_conversation(self, conversation: Conversation, *, purpose: str) -> types.Conversation:
        request = types.ReopenConversationRequest(
            conversation=_arguments.conversation_name(conversation), purpose=purpose
        )
        return (await self.services.desk.reopen_conversation(request)).conversation

    async def mark_read(
        self, conversation: Conversation, subject: str, *, purpose: str, seq: int = 0
    ) -> types.Conversation:
        """Advances a participant's read marker to `seq`, or to the newest message."""
        request = types.MarkReadRequest(
            conversation=_arguments.conversation_name(conversation), subject=subject, purpose=purpose, seq=seq
        )
        return (await self.services.desk.mark_read(request)).conversation
