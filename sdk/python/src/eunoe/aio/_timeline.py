"""Keeps the view of a conversation current, and deletes the content that Eunoe no longer serves."""

from .. import plain, types
from .._fold import fold
from ._chat import Chat

_PAGE_SIZE = 50
_PAGE_SIZE_MAX = 1_000


class Timeline:
    def __init__(self, client: Chat, conversation_id: str, purpose: str) -> None:
        self._client, self._id, self._purpose = client, conversation_id, purpose
        self.view = plain.View(state="loading", messages=[], has_older=False)
        self.wants_older = False
        # The messages of the view and the annotations among them, oldest first.
        self._rows: list[plain.Message] = []
        # How many of the newest messages must be read before the view is current.
        self._lacks = _PAGE_SIZE
        self._head = 0

    @property
    def is_behind(self) -> bool:
        return bool(self._lacks) or self.wants_older

    async def read(self) -> None:
        """Reads one page that the view lacks, and further ones while they have only annotations."""
        if self._lacks:
            await self._read_newest()
            self._lacks = 0
        elif self.wants_older:
            if self.view["has_older"]:
                older, has_older = await self._read_back(_PAGE_SIZE, self._rows[0]["seq"] - 1)
                self._rows = older + self._rows
                self.view = {**self.view, "messages": fold(self._rows), "has_older": has_older}
            self.wants_older = False

    async def _read_newest(self) -> None:
        found = await self._client.get_conversation(self._id, purpose=self._purpose)
        if found.content_state != types.ContentState.CONTENT_STATE_OK:
            self._rows, self.view = [], plain.View(state="gone", messages=[], has_older=False)
            return
        self._rows, has_older = await self._read_back(self._lacks, None)
        self.view = plain.View(
            state="open" if found.state == types.ConversationState.CONVERSATION_STATE_OPEN else "closed",
            messages=fold(self._rows),
            has_older=has_older,
        )

    async def _read_back(self, size: int, from_seq: int | None) -> tuple[list[plain.Message], bool]:
        """Returns rows, oldest first, and whether there are older ones. Without `from_seq`, it sets the head."""
        request = types.ListMessagesRequest(
            conversation=types.ConversationName(id=self._id),
            purpose=self._purpose,
            order=types.Order.ORDER_BACKWARD,
            from_seq=from_seq,
            page_size=size,
        )
        rows: list[plain.Message] = []
        while True:
            page = await self._client.services.chat.list_messages(request)
            if not request.HasField("from_seq"):
                self._head = page.head_seq
            rows += map(plain.message, page.messages)
            has_older = bool(page.messages and page.next_page_token)
            if not has_older or not all(it.HasField("annotation") for it in page.messages):
                return rows[::-1], has_older
            request.from_seq = rows[-1]["seq"] - 1

    def add(self, message: plain.Message) -> None:
        if self._lacks or self.view["state"] == "gone" or message["seq"] <= self._head:
            return
        if message["seq"] > self._head + 1:
            self._read_again()
            return
        self._head += 1
        self._rows.append(message)
        if message["annotation"] is None:
            self.view = {**self.view, "state": "open"}
        self._refold()

    def change(self, changed: plain.Message) -> None:
        self._rows = [changed if it["id"] == changed["id"] else it for it in self._rows]
        self._refold()

    def _refold(self) -> None:
        if (messages := fold(self._rows)) != self.view["messages"]:
            self.view = {**self.view, "messages": messages}

    def reset(self, is_gone: bool) -> None:
        """The event does not name the content, so this drops all of it before it reads what remains."""
        self._read_again()
        self._rows = []
        self.view = plain.View(state="gone" if is_gone else self.view["state"], messages=[], has_older=False)

    def _read_again(self) -> None:
        self._lacks = min(_PAGE_SIZE_MAX, max(_PAGE_SIZE, self._lacks, len(self._rows)))

    def close(self) -> None:
        if self.view["state"] == "open":
            self.view = {**self.view, "state": "closed"}
