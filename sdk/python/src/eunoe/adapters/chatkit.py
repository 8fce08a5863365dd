"""A store for OpenAI's ChatKit."""

import asyncio
import itertools
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from chatkit.store import NotFoundError, Store, TContext
from chatkit.types import Attachment, Page, ThreadItem, ThreadMetadata
from pydantic import TypeAdapter

from .. import content, errors, types
from ..sync import Client
from . import _texts
from ._threads import Record, Threads, digest, required

_ITEM: TypeAdapter[ThreadItem] = TypeAdapter(ThreadItem)
_ATTACHMENT: TypeAdapter[Attachment] = TypeAdapter(Attachment)
_ROLES = {
    "user_message": "user",
    "client_tool_call": "tool",
    "hidden_context_item": "system",
    "sdk_hidden_context": "system",
}
# The Agents SDK gives this id to every answer of a Chat Completions model.
_PLACEHOLDER_ID = "__fake_id__"
# A thread's JSON is cut into fields. One has 1 KiB, which is at least 256 characters.
_FIELDS = [f"chatkit.{number:02}" for number in range(32)]
_FIELD_CHARACTERS = 256
_CURSOR_SEPARATOR = "\x1f"
_TITLE_BYTES_MAX = 1_024
_WITHDRAWN = types.RedactionReason.REDACTION_REASON_WITHDRAWN
Entry = TypeVar("Entry", ThreadItem, ThreadMetadata)


def _page(entries: Iterable[Entry], limit: int) -> Page[Entry]:
    found = list(itertools.islice(entries, limit + 1))
    data, has_more = found[:limit], len(found) > limit
    return Page(data=data, has_more=has_more, after=data[-1].id if has_more and data else None)


def _start(threads: list[ThreadMetadata], cursor: str, order: str) -> int:
    """A cursor names the threads on both sides of a page's end. Either may have been deleted or become the newest."""
    last, _, following = cursor.partition(_CURSOR_SEPARATOR)
    starts = [at + (it.id == last) for at, it in enumerate(threads) if it.id in (last, following)]
    if not starts:
        raise NotFoundError("no such thread")
    return max(starts) if order == "desc" else min(starts)


def _thread_of(conversation: types.Conversation) -> ThreadMetadata | None:
    stored = "".join(conversation.fields.get(name, "") for name in _FIELDS)
    thread = ThreadMetadata.model_validate_json(stored) if stored else None
    return thread and thread.model_copy(update={"title": conversation.title or thread.title})


class EunoeStore(Store[TContext]):
    """Threads, items and the metadata of attachments. `person` names the user of a request's context."""

    def __init__(
        self,
        client: Client,
        *,
        person: Callable[[TContext], str],
        purpose: str,
        application: str = "chatkit",
        retention_class: str = "",
    ) -> None:
        self._threads = Threads(client, purpose, application, retention_class)
        self._client, self._purpose, self._person_of = client, purpose, person

    async def _call(self, work: Callable[..., Any], context: TContext, *arguments: object) -> Any:
        return await asyncio.to_thread(work, required(self._person_of(context), "person"), *arguments)

    async def load_thread(self, thread_id: str, context: TContext) -> ThreadMetadata:
        thread = _thread_of(await self._call(self._conversation, context, thread_id))
        if thread is None:
            raise NotFoundError("no such thread")
        return thread

    async def save_thread(self, thread: ThreadMetadata, context: TContext) -> None:
        await self._call(self._save_thread, context, thread)

    async def load_threads(self, limit: int, after: str | None, order: str, context: TContext) -> Page[ThreadMetadata]:
        """Orders the threads by their last item."""
        page: Page[ThreadMetadata] = await self._call(self._load_threads, context, limit, after, order)
        return page

    async def delete_thread(self, thread_id: str, context: TContext) -> None:
        """Erases the conversation, and redacts the metadata of its attachments."""
        await self._call(self._delete_thread, context, thread_id)

    async def load_thread_items(
        self, thread_id: str, after: str | None, limit: int, order: str, context: TContext
    ) -> Page[ThreadItem]:
        page: Page[ThreadItem] = await self._call(self._load_items, context, thread_id, after, limit, order)
        return page

    async def add_thread_item(self, thread_id: str, item: ThreadItem, context: TContext) -> None:
        if item.id == _PLACEHOLDER_ID:
            item = item.model_copy(update={"id": f"msg_{uuid.uuid4().hex}"})
        await self.save_item(thread_id, item, context)

    async def save_item(self, thread_id: str, item: ThreadItem, context: TContext) -> None:
        await self._call(self._save, context, thread_id, _ROLES.get(item.type, "assistant"), item)

    async def load_item(self, thread_id: str, item_id: str, context: TContext) -> ThreadItem:
        return _ITEM.validate_python(await self._call(self._load, context, thread_id, item_id))

    async def delete_thread_item(self, thread_id: str, item_id: str, context: TContext) -> None:
        """Redacts the item, which destroys no key."""
        await self._call(self._delete, context, thread_id, item_id)

    async def save_attachment(self, attachment: Attachment, context: TContext) -> None:
        await self._call(self._save, context, None, "user", attachment)

    async def load_attachment(self, attachment_id: str, context: TContext) -> Attachment:
        return _ATTACHMENT.validate_python(await self._call(self._load, context, None, attachment_id))

    async def delete_attachment(self, attachment_id: str, context: TContext) -> None:
        await self._call(self._delete, context, None, attachment_id)

    def _ref(self, person: str, thread_id: str | None) -> str:
        """An attachment exists before its thread, so each person has one more conversation for them."""
        return self._threads.ref(person) if thread_id is None else self._threads.ref(person, thread_id)

    def _conversation(self, person: str, thread_id: str | None) -> types.Conversation:
        if found := self._threads.find(self._ref(person, thread_id)):
            return found
        raise NotFoundError("no such thread or attachment")

    def _save_thread(self, person: str, thread: ThreadMetadata) -> None:
        title = (thread.title or "").encode()[:_TITLE_BYTES_MAX].decode(errors="ignore")
        stored = thread.model_dump_json(include=set(ThreadMetadata.model_fields) - {"title"})
        if len(stored) > len(_FIELDS) * _FIELD_CHARACTERS:
            problem = "a thread's metadata may have at most 8,192 characters of JSON"
            raise errors.InvalidArgumentError("INVALID_ARGUMENT", problem, field="metadata")
        fields = {name: stored[at * _FIELD_CHARACTERS :][:_FIELD_CHARACTERS] for at, name in enumerate(_FIELDS)}
        # The origin outlives an erasure, and keeps a late call from creating this thread again.
        origin = digest(thread.id, thread.created_at.isoformat())
        found = self._threads.create(self._ref(person, thread.id), person, origin)
        is_same = all(found.fields.get(name, "") == value for name, value in fields.items())
        if not is_same or title != found.title:
            new_title = None if title == found.title else title
            changes = None if is_same else fields
            self._client.update_conversation(found.id, purpose=self._purpose, title=new_title, fields=changes)

    def _load_threads(self, person: str, limit: int, after: str | None, order: str) -> Page[ThreadMetadata]:
        def newest_first() -> Iterator[ThreadMetadata]:
            try:
                for found in self._client.conversations(person, purpose=self._purpose, by_activity=True):
                    thread = _thread_of(found)
                    if thread and found.external_ref == self._ref(person, thread.id):
                        yield thread
            except errors.NotFoundError:
                return

        threads = newest_first() if order == "desc" else reversed(list(newest_first()))
        found = list(itertools.islice(threads, limit + 1) if after is None else threads)
        found = found[0 if after is None else _start(found, after, order) :]
        page = _page(found, limit)
        page.after = page.after and f"{page.after}{_CURSOR_SEPARATOR}{found[limit].id}"
        return page

    def _delete_thread(self, person: str, thread_id: str) -> None:
        threads = self._threads
        # The erasure is first, because a restriction prevents the read. A repeated call finishes the rest.
        threads.erase(self._ref(person, thread_id))
        if found := threads.find(self._ref(person, None)):
            for message in threads.messages(found.id):
                if (threads.item(found.id, message) or {}).get("thread_id") == thread_id:
                    threads.redact(found.id, message.seq)

    def _message(self, conversation: str, item_id: str) -> types.Message | None:
        try:
            return self._client.get_message(conversation, digest(item_id), purpose=self._purpose)
        except errors.NotFoundError:
            return None

    def _load_items(self, person: str, thread_id: str, after: str | None, limit: int, order: str) -> Page[ThreadItem]:
        found = self._threads.find(self._ref(person, thread_id))
        if found is None:
            return Page(data=[], has_more=False, after=None)
        start = None if after is None else self._message(found.id, after)
        if after is not None and start is None:
            raise NotFoundError("no such item")
        seq, size = start.seq if start else None, min(limit + 2, 1_000)
        messages = self._threads.messages(found.id, backward=order == "desc", from_seq=seq, page_size=size)
        items = (self._threads.item(found.id, message) for message in messages if message.seq != seq)
        return _page((_ITEM.validate_python(item) for item in items if item is not None), limit)

    def _load(self, person: str, thread_id: str | None, item_id: str) -> Any:
        conversation = self._conversation(person, thread_id).id
        message = self._message(conversation, item_id)
        if item := message and self._threads.item(conversation, message):
            return item
        raise NotFoundError("no such item or attachment")

    def _save(self, person: str, thread_id: str | None, role: str, item: ThreadItem | Attachment) -> None:
        threads, ref = self._threads, self._ref(person, thread_id)
        conversation = (threads.create(ref, person) if thread_id is None else self._conversation(person, thread_id)).id
        texts, data = _texts.dumps(item.model_dump(mode="json"))
        record = Record(threads.author(role, person), texts, data, reference=digest(item.id), private=role == "system")
        if (stored := self._message(conversation, item.id)) is None:
            threads.append(conversation, [record])
        elif threads.item(conversation, stored) != _texts.loads(texts, data):
            author = types.Participant(subject=stored.author.subject, kind=stored.author.kind)
            parts = threads.parts(conversation, Record(author, texts, data), stored.id)
            self._client.edit(conversation, stored.seq, author, *parts, purpose=self._purpose)

    def _delete(self, person: str, thread_id: str | None, item_id: str) -> None:
        name = content.by_ref(self._ref(person, thread_id))
        try:
            self._client.redact(name, digest(item_id), _WITHDRAWN, purpose=self._purpose)
        except errors.NotFoundError:
            return
