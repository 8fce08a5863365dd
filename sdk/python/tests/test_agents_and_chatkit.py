"""The operations of the Agents SDK's session and of ChatKit's store that a plain conversation does not use."""

import asyncio
from datetime import UTC, datetime

import pytest
from chatkit.store import NotFoundError
from chatkit.types import AssistantMessageContent, AssistantMessageItem, FileAttachment, LockedStatus, ThreadMetadata

from eunoe import errors, types
from eunoe.adapters.agents import EunoeSession
from eunoe.adapters.chatkit import EunoeStore

NOW = datetime.now(UTC)


def test_a_session_limits_pops_and_clears(client):
    async def play():
        session = EunoeSession("s", client, person="anna", purpose="support", session_settings={"limit": 2})
        items = [{"role": "user", "content": text} for text in ["ü" * 500_000, "\0\ud800", "", *"abcdefgh"]]
        await session.add_items(items)
        assert (await session.get_items(), await session.get_items(99)) == (items[-2:], items)
        assert await EunoeSession("s", client, person="ben", purpose="support").get_items() == []
        popped = await asyncio.gather(*(session.pop_item() for _ in range(8)))
        assert sorted(item["content"] for item in popped) == [*"abcdefgh"]
        assert await session.get_items() == items[1:3]
        await session.clear_session()
        assert await session.pop_item() is None
        await session.add_items(items[-1:])
        assert await session.get_items() == items[-1:]

    asyncio.run(play())
    with pytest.raises(errors.InvalidArgumentError, match="person"):
        EunoeSession("s", client, person="", purpose="support")


def answer(item_id, text):
    return AssistantMessageItem(id=item_id, thread_id="a", created_at=NOW, content=[AssistantMessageContent(text=text)])


def test_a_store_pages_replaces_and_deletes(client):
    store = EunoeStore(client, person=lambda user: user, purpose="support")

    async def ids(call, *arguments):
        page = await call(*arguments, "anna")
        return "".join(it.id for it in page.data), page.after

    async def play():
        threads = {name: ThreadMetadata(id=name, created_at=NOW) for name in "abc"}
        for thread in threads.values():
            await store.save_thread(thread, "anna")
        for name in "xyz":
            await store.add_thread_item("a", answer(name, "draft"), "anna")
        await store.save_item("a", answer("y", "ü" * 300_000), "anna")
        assert await store.load_item("a", "y", "anna") == answer("y", "ü" * 300_000)
        await store.delete_thread_item("a", "z", "anna")
        assert await ids(store.load_thread_items, "a", None, 1, "desc") == ("y", "y")
        assert await ids(store.load_thread_items, "a", "y", 1, "desc") == ("x", None)
        assert await ids(store.load_threads, 2, None, "desc") == ("ac", "c")
        assert await ids(store.load_threads, 2, "c", "desc") == ("b", None)

        changes = {"title": "Grüße", "status": LockedStatus(), "metadata": {"long": "€" * 5_000}}
        await store.save_thread(changed := threads["a"].model_copy(update=changes), "anna")
        assert await store.load_thread("a", "anna") == changed
        file = FileAttachment(id="f", name="plan.txt", mime_type="text/plain")
        await store.save_attachment(file, "anna")
        assert await store.load_attachment("f", "anna") == file
        await store.delete_attachment("f", "anna")
        await store.delete_thread("b", "anna")
        for missing in (
            store.load_thread("a", "ben"),
            store.load_thread("b", "anna"),
            store.load_item("a", "z", "anna"),
            store.load_attachment("f", "anna"),
        ):
            with pytest.raises(NotFoundError):
                await missing
        assert (await store.load_threads(9, None, "desc", "ben")).data == []
        client.restrict("anna", types.RestrictionGround.RESTRICTION_GROUND_ACCURACY)
        with pytest.raises(errors.FailedPreconditionError, match="RESTRICTED"):
            await store.load_threads(9, None, "desc", "anna")

    asyncio.run(play())
