"""A session for the OpenAI Agents SDK."""

import asyncio
import threading
from collections.abc import Iterator
from typing import Any

from agents import SessionSettings, TResponseInputItem
from agents.memory.session import await_session_mutation
from agents.memory.session_settings import coerce_session_settings, resolve_session_limit

from .. import content, types
from ..errors import AbortedError, FailedPreconditionError
from ..sync import Client
from . import _texts
from ._threads import OK, Record, Threads, content_type_of, erased, required

_REDACTED = types.ContentState.CONTENT_STATE_REDACTED
# Follows the items of a compaction, and has its distance from the first of them. They count only with it, and then
# nothing earlier does.
_COMPACTION = "application/vnd.eunoe.compaction"
# No person has it.
_ERASED_GENERATION = bytes(16)


def _role(item: Any) -> str:
    if str(item.get("type")).endswith("_output"):
        return "tool"
    return {"user": "user", "system": "system", "developer": "system"}.get(item.get("role"), "assistant")


def _is_foreign(message: types.Message) -> bool:
    """Returns whether a message is an annotation or a desk's own note, which is a private one without an item."""
    if message.HasField("annotation"):
        return True
    return message.private and (message.state != OK or content_type_of(message) != _texts.JSON)


class EunoeSession:
    """The history of one person's session.

    An object stays with the conversation and the person that it first used, so a run that is in progress brings
    neither back. It refuses new items once the conversation is erased, until `clear_session` is called on it, and
    permanently once the person is erased.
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
        self._generation: bytes | None = None
        self._binding = threading.Lock()

    async def get_items(self, limit: int | None = None) -> list[TResponseInputItem]:
        return await asyncio.to_thread(self._get, resolve_session_limit(limit, self.session_settings))

    async def add_items(self, items: list[TResponseInputItem]) -> None:
        if records := [self._record(item) for item in items]:
            await await_session_mutation(asyncio.to_thread(self._add, records))

    async def pop_item(self) -> TResponseInputItem | None:
        """Redacts the newest item, which destroys no key."""
        return await await_session_mutation(asyncio.to_thread(self._pop))

    async def clear_session(self) -> None:
        """Erases the conversation."""
        await await_session_mutation(asyncio.to_thread(self._clear))

    async def _atomic_replace_items(self, items: list[TResponseInputItem]) -> bool:
        """The framework's compaction calls this instead of `clear_session` and `add_items`, unless it returns False."""
        if type(self).add_items is not EunoeSession.add_items:
            # A subclass changes the items.
            return False
        await asyncio.to_thread(self._replace, [self._record(item, is_compacted=True) for item in items])
        return True

    def _record(self, item: TResponseInputItem, *, is_compacted: bool = False) -> Record:
        role = _role(item)
        author = self._threads.author(role, self._person)
        return Record(author, *_texts.dumps(item, is_compacted=is_compacted), private=role == "system")

    def _conversation(self, *, creates: bool = False) -> str:
        with self._binding:
            if not self._id:
                found, generation = self._threads.find(self._ref), self._threads.generation(self._person)
                self._generation = generation if self._generation is None else self._generation
                self._id = found.id if found and generation == self._generation else ""
            if not self._id and creates:
                self._id = self._threads.create(self._ref, self._person, generation=self._generation or b"").id
            if self._id and self._generation is None:
                generation = self._threads.generation(self._person)
                self._generation = _ERASED_GENERATION if generation is None else generation
            return self._id

    def _newest_first(self, page_size: int) -> Iterator[tuple[int, Any]]:
        """Yields each item with its position, and None for one that has expired or is erased."""
        conversation, first = self._conversation(), 0
        for message in self._threads.messages(conversation, backward=True, page_size=page_size) if conversation else []:
            if message.seq < first:
                return
            if message.state == OK and content_type_of(message) == _COMPACTION:
                first = message.seq - int(message.parts[-1].data.value)
            elif message.state == OK and content_type_of(message) == _texts.JSON:
                data = self._threads.data(conversation, message.parts[-1])
                if first or not _texts.is_compacted(data):
                    yield message.seq, _texts.loads(_texts.texts_of(message), data)
            elif message.state == OK and not message.private:
                # Another program wrote or rectified it.
                is_visitor = message.author.kind == types.ParticipantKind.PARTICIPANT_KIND_VISITOR
                yield message.seq, {"role": "user" if is_visitor else "assistant", "content": content.text_of(message)}
            elif message.state != _REDACTED and not message.private:
                yield message.seq, None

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

    def _replace(self, records: list[Record]) -> None:
        conversation = self._conversation(creates=True)
        old = list(self._threads.messages(conversation, annotations=True))
        self._append_compaction(conversation, old[-1].seq if old else 0, records)
        try:
            for message in old:
                if message.state == OK and not _is_foreign(message):
                    self._threads.redact(conversation, message.seq)
        except FailedPreconditionError as error:
            # The history is replaced. The next compaction removes what the hold has kept.
            if error.reason != "LEGAL_HOLD":
                raise

    def _append_compaction(self, conversation: str, head: int, records: list[Record]) -> None:
        """Fails if the history gets another item after `head`. Other messages may come before and between batches."""
        end = Record(self._threads.author("state", self._person), [], b"0", _COMPACTION)
        batches = self._threads.batches(conversation, [*records, end])
        first = 0
        while batches:
            batch = batches[0]
            start = first or head + 1
            if len(batches) == 1:
                batch[-1].parts[-1].data.value = str(head + len(batch) - start).encode()
            try:
                head = self._threads.store(batch, head)
            except AbortedError as error:
                if error.reason != "HEAD_DIFFERS":
                    raise
                newer = list(self._threads.messages(conversation, from_seq=head + 1, annotations=True))
                if not newer or not all(map(_is_foreign, newer)):
                    raise
                head = newer[-1].seq
                continue
            first = start
            del batches[0]

    def _pop(self) -> TResponseInputItem | None:
        for seq, item in self._newest_first(16):
            # A concurrent call may have taken the item.
            if item is None or self._threads.redact(self._id, seq):
                return item
        return None

    def _clear(self) -> None:
        self._conversation()
        with self._binding:
            if self._generation in (None, self._threads.generation(self._person)):
                self._threads.erase(self._ref)
            elif self._threads.find(self._ref):
                # That session started after the erasure, and a compaction that rolls back must not clear it.
                raise erased()
            self._id = ""
