"""A session for the OpenAI Agents SDK."""

import asyncio
import threading
from collections.abc import Iterator
from typing import Any

from agents import SessionSettings, TResponseInputItem
from agents.memory.session import await_session_mutation
from agents.memory.session_settings import coerce_session_settings, resolve_session_limit

from .. import content, types
from ..sync import Client
from . import _texts
from ._threads import OK, Record, Threads, required

_REDACTED = types.ContentState.CONTENT_STATE_REDACTED


def _role(item: Any) -> str:
    if str(item.get("type")).endswith("_output"):
        return "tool"
    return {"user": "user", "system": "system", "developer": "system"}.get(item.get("role"), "assistant")


class EunoeSession:
    """The history of one person's session.

    An object stays with the conversation that it first used. Once that is erased, it refuses new items until
    `clear_session` is called on it, so a run that is in progress does not bring the session back.
    """

    def __init__(
        self,
        session_id: str,
        client: Client,
        *,
        person: str,
        purpose: str,
        application: str = "agents",
        retention_class: str = "",
        session_settings: SessionSettings | dict[str, Any] | None = None,
    ) -> None:
        self.session_id, self._person = session_id, required(person, "person")
        self.session_settings: SessionSettings | None = coerce_session_settings(session_settings or {})
        self._threads = Threads(client, purpose, application, retention_class)
        self._ref = self._threads.ref(self._person, session_id)
        self._id = ""
        self._binding = threading.Lock()

    async def get_items(self, limit: int | None = None) -> list[TResponseInputItem]:
        return await asyncio.to_thread(self._get, resolve_session_limit(limit, self.session_settings))

    async def add_items(self, items: list[TResponseInputItem]) -> None:
        records = [Record(self._threads.author(_role(it), self._person), *_texts.dumps(it)) for it in items]
        if records:
            await await_session_mutation(asyncio.to_thread(self._add, records))

    async def pop_item(self) -> TResponseInputItem | None:
        """Redacts the newest item, which destroys no key."""
        return await await_session_mutation(asyncio.to_thread(self._pop))

    async def clear_session(self) -> None:
        """Erases the conversation."""
        await await_session_mutation(asyncio.to_thread(self._clear))

    def _conversation(self, *, creates: bool = False) -> str:
        with self._binding:
            if not self._id:
                found = self._threads.create(self._ref, self._person) if creates else self._threads.find(self._ref)
                self._id = found.id if found else ""
            return self._id

    def _newest_first(self, page_size: int) -> Iterator[tuple[int, Any]]:
        """Yields each item with its position, and None for one that has expired or is erased."""
        conversation = self._conversation()
        for message in self._threads.messages(conversation, backward=True, page_size=page_size) if conversation else []:
            if message.state == _REDACTED or message.private:
                continue
            item = self._threads.item(conversation, message)
            if item is None and message.state == OK:
                # Another program wrote or rectified it.
                is_visitor = message.author.kind == types.ParticipantKind.PARTICIPANT_KIND_VISITOR
                item = {"role": "user" if is_visitor else "assistant", "content": content.text_of(message)}
            yield message.seq, item

    def _get(self, limit: int | None) -> list[TResponseInputItem]:
        items: list[Any] = []
        if limit is not None and limit <= 0:
            return items
        for _, item in self._newest_first(min(limit or 1_000, 1_000)):
            if item is None:
                # A model refuses a tool's result without its call, so the rest starts with a turn of the user.
                while items and items[-1].get("role") != "user":
                    items.pop()
                break
            items.append(item)
            if len(items) == limit:
                break
        return items[::-1]

    def _add(self, records: list[Record]) -> None:
        self._threads.append(self._conversation(creates=True), records)

    def _pop(self) -> TResponseInputItem | None:
        threads, reason = self._threads, types.RedactionReason.REDACTION_REASON_WITHDRAWN
        for seq, item in self._newest_first(16):
            # A concurrent call may have taken the item.
            if item is None or not threads.client.redact(self._id, seq, reason, purpose=threads.purpose).replayed:
                return item
        return None

    def _clear(self) -> None:
        with self._binding:
            self._threads.erase(self._ref)
            self._id = ""
