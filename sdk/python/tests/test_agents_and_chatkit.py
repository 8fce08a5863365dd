"""The operations of the Agents SDK's session and of ChatKit's store that a plain conversation does not use."""

import asyncio
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from agents.memory import OpenAIResponsesCompactionSession
from chatkit.store import NotFoundError
from chatkit.types import (
    AssistantMessageContent,
    AssistantMessageItem,
    FileAttachment,
    HiddenContextItem,
    LockedStatus,
    SDKHiddenContextItem,
    ThreadMetadata,
)

from eunoe import content, errors, types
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


def session(client):
    return EunoeSession("s", client, person="anna", purpose="support")


def items_of(*texts, role="user"):
    return [{"role": role, "content": text} for text in texts]


def stored(client):
    threads = client.conversations("anna", purpose="support", by_activity=True)
    return [it for thread in threads for it in client.messages(thread.id, purpose="support")]


def compact(underlying, items):
    async def model(**_):
        return SimpleNamespace(output=items, usage=None)

    provider = SimpleNamespace(responses=SimpleNamespace(compact=model))
    history = OpenAIResponsesCompactionSession("s", underlying, client=provider, compaction_mode="input")
    asyncio.run(history.run_compaction({"force": True}))


def test_a_session_is_cleared_and_compacted_any_number_of_times(client):
    for turn in range(10):
        asyncio.run(session(client).clear_session())
        asyncio.run(session(client).add_items(items_of(f"question {turn}")))
        assert asyncio.run(session(client).get_items()) == items_of(f"question {turn}")
    for turn in range(10):
        compact(session(client), items_of(f"summary {turn}"))
        asyncio.run(session(client).add_items(items_of("next")))
        assert asyncio.run(session(client).get_items()) == items_of(f"summary {turn}", "next")
    assert [it.parts[0].text for it in stored(client) if it.parts and it.parts[0].text] == ["summary 9", "next"]


def test_a_pop_passes_annotations_and_a_compaction_redacts_them_with_their_item(client, monkeypatch):
    asyncio.run(session(client).add_items(items_of("old", "popped")))
    [thread] = client.conversations("anna", purpose="support")
    chat = client.conversation(id=thread.id, purpose="support", author=content.visitor("anna"))
    rated, plain, late = stored(client)[0].id, client.append_atomically, ["down"]
    chat.annotate(rated, "vote", "up")
    assert [asyncio.run(session(client).pop_item())] == items_of("popped")
    assert stored(client)[-1].annotation.value == "up"

    def annotate_first(*arguments, **options):
        if late:
            chat.annotate(rated, "vote", late.pop())
        return plain(*arguments, **options)

    monkeypatch.setattr(client, "append_atomically", annotate_first)
    compact(session(client), items_of("summary"))
    assert asyncio.run(session(client).get_items()) == items_of("summary")
    assert [it.HasField("redaction") for it in stored(client) if it.parent_message_id == rated] == [True, True]


def interrupt_each_batch(client, monkeypatch, interrupt):
    """Calls `interrupt` before the first batch and after each."""
    plain = client.append_atomically
    before = [interrupt]

    def append(*arguments, **options):
        while before:
            before.pop()()
        acks = plain(*arguments, **options)
        interrupt()
        return acks

    monkeypatch.setattr(client, "append_atomically", append)


@pytest.mark.parametrize("count", [1, 200, 450])
def test_a_compaction_passes_annotations_and_notes_between_its_batches(client, monkeypatch, count):
    asyncio.run(session(client).add_items(items_of("old")))
    [thread] = client.conversations("anna", purpose="support")
    desk = client.conversation(id=thread.id, purpose="support", author=content.agent("tom"))
    rated = stored(client)[0].id
    interrupt_each_batch(
        client, monkeypatch, lambda: (desk.annotate(rated, "vote", "up"), desk.send("note", private=True))
    )
    items = items_of(*(f"item {number}" for number in range(count)))
    compact(session(client), items)
    assert asyncio.run(session(client).get_items()) == items
    texts = [content.text_of(it) for it in stored(client)]
    assert (texts.count("item 0"), texts.count("old"), texts.count("note")) == (1, 0, count // 200 + 2)


def test_a_compaction_fails_if_an_item_comes_between_its_batches(client, monkeypatch):
    asyncio.run(session(client).add_items(items_of("old")))
    [thread] = client.conversations("anna", purpose="support")
    plain = client.append_atomically

    def append(*arguments, **options):
        acks = plain(*arguments, **options)
        client.append(thread.id, content.visitor("anna"), "new", purpose="support")
        return acks

    monkeypatch.setattr(client, "append_atomically", append)
    with pytest.raises(errors.AbortedError, match="HEAD_DIFFERS"):
        compact(session(client), items_of(*["long"] * 250))
    assert asyncio.run(session(client).get_items()) == items_of("old", "new")


def test_a_compaction_leaves_the_summary_or_the_old_items(client, cluster, context, monkeypatch):
    asyncio.run(session(client).add_items(items_of("old")))
    plain, calls = client.append_atomically, []

    def fail_second_batch(*arguments, **options):
        calls.append(1)
        if len(calls) == 2:
            raise errors.UnavailableError("NO_LEADER", "no leader")
        return plain(*arguments, **options)

    with monkeypatch.context() as patch, pytest.raises(errors.UnavailableError):
        patch.setattr(client, "append_atomically", fail_second_batch)
        compact(session(client), items_of(*["long"] * 250))
    assert asyncio.run(session(client).get_items()) == items_of("old")
    cluster.hold(context.tenant, "anna")
    compact(session(client), items_of("summary"))
    assert asyncio.run(session(client).get_items()) == items_of("summary")
    assert stored(client)[0].parts[0].text == "old"


@pytest.mark.parametrize("is_known", [True, False])
def test_a_session_never_stores_its_erased_person_again(client, is_known):
    if is_known:
        asyncio.run(EunoeSession("other", client, person="anna", purpose="support").add_items(items_of("a")))
    old = session(client)
    asyncio.run(old.get_items() if is_known else old.add_items(items_of("a")))
    client.erase_subject("anna")
    asyncio.run(old.clear_session())
    for call in (old.add_items, old._atomic_replace_items):
        with pytest.raises(errors.FailedPreconditionError, match="ERASED"):
            asyncio.run(call(items_of("secret")))
    with pytest.raises(errors.NotFoundError):
        client.subject_status("anna")
    asyncio.run(session(client).add_items(items_of("new")))
    for late in (old.clear_session(), old.add_items(items_of("secret"))):
        with pytest.raises(errors.FailedPreconditionError, match="ERASED"):
            asyncio.run(late)
    assert asyncio.run(session(client).get_items()) == items_of("new")


def test_system_items_and_hidden_context_are_private(client):
    items = [*items_of("hidden", role="system"), *items_of("hidden", role="developer"), *items_of("shown")]
    asyncio.run(session(client).add_items(items))
    assert asyncio.run(session(client).get_items()) == items
    store = EunoeStore(client, person=lambda user: user, purpose="support")
    asyncio.run(store.save_thread(ThreadMetadata(id="a", created_at=NOW), "anna"))
    for kind in (HiddenContextItem, SDKHiddenContextItem):
        item = kind(id=kind.__name__, thread_id="a", created_at=NOW, content="hidden")
        asyncio.run(store.add_thread_item("a", item, "anna"))
        assert asyncio.run(store.load_item("a", item.id, "anna")) == item
    assert sorted((it.parts[0].text, it.private) for it in stored(client)) == [
        *[("hidden", True)] * 4,
        ("shown", False),
    ]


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
        first, after = await ids(store.load_threads, 2, None, "desc")
        assert first == "ac"
        for cursor in (after, "c"):
            assert await ids(store.load_threads, 2, cursor, "desc") == ("b", None)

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


def test_a_store_keeps_each_answer_pages_through_changes_and_deletes_a_threads_attachments(client):
    store = EunoeStore(client, person=lambda user: user, purpose="support")

    async def second_page(order, change):
        page = await store.load_threads(2, None, order, "anna")
        await change(page.data[-1].id)
        return "".join(it.id for it in (await store.load_threads(2, page.after, order, "anna")).data)

    async def play():
        for name in "abcdef":
            await store.save_thread(ThreadMetadata(id=name, created_at=NOW), "anna")
        assert await second_page("desc", lambda name: store.delete_thread(name, "anna")) == "dc"
        assert await second_page("desc", lambda name: store.save_item(name, answer("x", "x"), "anna")) == "cb"
        assert await second_page("asc", lambda name: store.save_item(name, answer("x", "x"), "anna")) == "cf"

        for text in ("first", "second"):
            await store.add_thread_item("a", answer("__fake_id__", text), "anna")
        page = await store.load_thread_items("a", None, 9, "asc", "anna")
        assert [it.content[0].text for it in page.data] == ["first", "second"]

        for name in "ab":
            await store.save_attachment(FileAttachment(id=name, name="n", mime_type="a/b", thread_id=name), "anna")
        await store.delete_thread("a", "anna")
        assert (await store.load_attachment("b", "anna")).id == "b"
        with pytest.raises(NotFoundError):
            await store.load_attachment("a", "anna")

    asyncio.run(play())
