"""Keeps the view of a conversation current, and deletes the content that Eunoe no longer serves."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Literal

from .. import plain, types
from .._fold import fold
from .._notices import Notices
from .._target import Target
from ._chat import Chat

_PAGE_SIZE = 50
_PAGE_SIZE_MAX = 1_000
# After this many requests, a page of the view ends with the messages that it has, if it has any.
_REQUESTS_MAX = 20


@dataclass(repr=False)
class Page:
    state: Literal["open", "closed", "gone"] = "open"
    rows: list[plain.Message] = field(default_factory=list)
    """The messages and the annotations among them, oldest first."""
    has_older: bool = False
    head: int = 0
    markers: list[types.ReadMarker] = field(default_factory=list)


class Timeline:
    def __init__(self, client: Chat, target: Target) -> None:
        self._client = client
        self._target = target
        self.view = plain.View(state="loading" if target.id else "open", messages=[], has_older=False)
        self.notices = Notices()
        self._markers: dict[str, plain.ReadMarker] = {}
        # The messages of the view and the annotations among them, oldest first.
        self._rows: list[plain.Message] = []
        # How many of the newest messages must be read before the view is current.
        self._lacks = _PAGE_SIZE
        self._head = 0
        self.may_be_reopened = False
        self.may_lack_markers = False

    @property
    def is_behind(self) -> bool:
        return bool(self._lacks)

    @property
    def needs_state(self) -> bool:
        return self.may_be_reopened or self.may_lack_markers

    def current(self) -> plain.View:
        """Returns the view with its drafts, typists and read markers. It is the same object until it changes."""
        self.notices.expire()
        view: plain.View = {
            **self.view,
            "drafts": self.notices.drafts,
            "typing": self.notices.typing,
            "read_markers": list(self._markers.values()),
        }
        if view != self.view:
            self.view = view
        return self.view

    async def newest(self) -> Page:
        """Reads the page for `replace`. It changes nothing, so a slow read may be abandoned."""
        found = await self._client.get_conversation(self._target.name, purpose=self._target.purpose)
        if found.content_state != types.ContentState.CONTENT_STATE_OK:
            return Page("gone")
        page = await self._read_back(max(_PAGE_SIZE, self._lacks), None)
        page.state = "open" if found.state == types.ConversationState.CONVERSATION_STATE_OPEN else "closed"
        page.markers = list(found.read_markers)
        return page

    def replace(self, page: Page) -> None:
        for message in page.rows:
            if message["seq"] > self._head:
                self.notices.end_with(message)
        if page.state != "open":
            self.notices.clear()
        self._rows = page.rows
        self._head = page.head
        self._lacks = 0
        self.view = plain.View(state=page.state, messages=fold(page.rows), has_older=page.has_older)
        # After a reset, a participant may be erased, and the sequence numbers may have changed.
        self._markers = {}
        self._take_markers(page.markers)

    async def read_state(self) -> None:
        found = await self._client.get_conversation(self._target.name, purpose=self._target.purpose)
        self.may_be_reopened = False
        if self.view["state"] == "closed" and found.state == types.ConversationState.CONVERSATION_STATE_OPEN:
            self.view = {**self.view, "state": "open"}
        self._take_markers(found.read_markers)

    def _take_markers(self, markers: Iterable[types.ReadMarker]) -> None:
        self.may_lack_markers = False
        for marker in markers:
            self.add_marker(marker)

    def add_marker(self, marker: types.ReadMarker) -> None:
        subject = marker.participant.subject
        known = self._markers.get(subject)
        if subject and self.view["state"] != "gone" and (known is None or marker.seq > known["seq"]):
            self._markers[subject] = plain.read_marker(marker)

    def add_draft(self, draft: types.Draft) -> None:
        if self.view["state"] == "open" and not any(it["id"] == draft.message_id for it in self._rows):
            self.notices.add_draft(draft)

    def add_typing(self, notice: types.TypingNotice) -> None:
        if self.view["state"] == "open":
            self.notices.add_typing(notice)

    async def read_older(self) -> None:
        if self.view["has_older"]:
            page = await self._read_back(_PAGE_SIZE, self._rows[0]["seq"] - 1)
            self._rows = page.rows + self._rows
            self.view = {**self.view, "messages": fold(self._rows), "has_older": page.has_older}

    async def _read_back(self, wanted: int, from_seq: int | None) -> Page:
        """Reads until it has `wanted` messages that are not annotations."""
        request = types.ListMessagesRequest(
            conversation=self._target.name,
            purpose=self._target.purpose,
            order=types.Order.ORDER_BACKWARD,
            from_seq=from_seq,
            page_size=wanted,
        )
        page = Page()
        found = 0
        requests = 0
        while found < wanted and (requests < _REQUESTS_MAX or not found):
            response = await self._client.services.chat.list_messages(request)
            requests += 1
            if requests == 1:
                page.head = response.head_seq
            page.has_older = bool(response.messages and response.next_page_token)
            for stored in response.messages:
                if found == wanted:
                    page.has_older = True
                    break
                page.rows.append(plain.message(stored))
                found += not stored.HasField("annotation")
            if not page.has_older:
                break
            request.from_seq = page.rows[-1]["seq"] - 1
            request.page_size = min(_PAGE_SIZE_MAX, request.page_size * 4)
        page.rows.reverse()
        return page

    def add(self, message: plain.Message) -> None:
        if self._lacks or self.view["state"] == "gone":
            return
        if message["seq"] > self._head + 1:
            self.read_again()
            return
        self.notices.end_with(message)
        if message["seq"] <= self._head:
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

    def read_again(self) -> None:
        """Asks for as many messages as the view has."""
        self._lacks = min(_PAGE_SIZE_MAX, max(_PAGE_SIZE, self._lacks, len(self.view["messages"])))

    def drop(self, state: Literal["loading", "gone"]) -> None:
        """Forgets all content until the next `replace`."""
        self.read_again()
        self._rows = []
        self._markers = {}
        self.notices.clear()
        if self.view["state"] not in (state, "gone"):
            self.view = plain.View(state=state, messages=[], has_older=False)

    def close(self) -> None:
        self.notices.clear()
        self.may_be_reopened = False
        if self.view["state"] == "open":
            self.view = {**self.view, "state": "closed"}
