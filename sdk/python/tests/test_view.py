"""The pages of the view, and what it shows after a reset."""

import asyncio
import threading
from concurrent.futures import Future

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types
from test_conversation_events import OPTIONS, VISITOR, Recorder, fill, texts


def fill_with_states(client, chat, count):
    """Gives each message three annotations."""
    numbers = [str(number) for number in range(count)]
    for text in numbers:
        parent = client.append(chat, VISITOR, text, purpose="support").message_id
        fields = {"conversation_id": chat, "parent_message_id": parent, **OPTIONS}
        states = ({"name": "status", "value": value} for value in ("sent", "delivered", "read"))
        client.append_atomically(types.MessageInput(annotation=it, **fields) for it in states)
    return numbers


def load_older(opened):
    if isinstance(loaded := opened.load_older(), Future):
        loaded.result(TIMEOUT)


def shown(seen):
    return [(it["state"], texts(it["messages"])) for it in seen.view]


def patch(monkeypatch, name, value):
    for flavour in ("aio", "sync"):
        monkeypatch.setattr(f"eunoe.{flavour}.{name}", value)


def test_a_page_has_50_messages_however_many_annotations_lie_between(context, client, chat, connect):
    numbers = fill_with_states(client, chat, 110)
    opened = connect(context).conversation(id=chat, **OPTIONS)
    seen = Recorder(opened, "view")
    for _ in range(3):
        load_older(opened)
    assert shown(seen) == [("loading", []), *(("open", numbers[first:]) for first in (60, 10, 0))]
    assert [it["has_older"] for it in seen.view] == [False, True, True, False]
    assert seen.view[-1]["messages"] == opened.history()


def test_a_page_ends_after_a_bounded_number_of_reads(context, client, chat, connect, monkeypatch):
    patch(monkeypatch, "_timeline._REQUESTS_MAX", 1)
    numbers = fill_with_states(client, chat, 20)
    opened = connect(context).conversation(id=chat, **OPTIONS)
    seen = Recorder(opened, "view")
    load_older(opened)
    assert shown(seen)[1:] == [("open", numbers[8:]), ("open", numbers)]
    assert seen.view[-1]["messages"] == opened.history()


def test_a_handler_may_load_older_messages_and_wait_for_the_result(context, client, chat):
    numbers = fill(client, chat, 120)

    async def run():
        async with eunoe.AsyncClient(context) as own, asyncio.timeout(TIMEOUT):
            opened = await own.conversation(id=chat, **OPTIONS)
            views = asyncio.Queue()
            opened.on("view", lambda view: opened.load_older() if view["has_older"] else None)
            opened.on("view", views.put)
            assert [texts((await views.get())["messages"]) for _ in range(4)][1:] == [
                numbers[first:] for first in (70, 20, 0)
            ]

    asyncio.run(run())
    opened = client.conversation(id=chat, **OPTIONS)
    opened.on("view", lambda view: opened.load_older().result() if view["has_older"] else None)
    Recorder(opened, "view").until_view("open", numbers)


def test_a_wait_for_older_messages_ends_with_the_view(context, client, chat):
    fill(client, chat, 60)

    async def run():
        async with eunoe.AsyncClient(context) as own, asyncio.timeout(TIMEOUT):
            opened = await own.conversation(id=chat, **OPTIONS)
            opened.on("view", lambda _: None)
            opened.load_older().cancel()
            loaded = opened.load_older()
            opened.stop()
            await loaded

    asyncio.run(run())


def with_an_agent(context, client, chat, connect):
    client.append(chat, VISITOR, "question", purpose="support")
    client.append(chat, eunoe.agent("tom"), "answer", purpose="support")
    seen = Recorder(connect(context).conversation(id=chat, **OPTIONS), "view", "reset")
    seen.until_view("open", ["question", "answer"])
    return seen


def test_a_reset_replaces_the_view_in_one_step(context, client, chat, connect, monkeypatch):
    patch(monkeypatch, "_reload._STALE_SECONDS", TIMEOUT)
    seen = with_an_agent(context, client, chat, connect)
    client.erase_subject("tom")
    seen.until(lambda: seen.view[-1]["messages"][1:] and not seen.view[-1]["messages"][1]["subject"])
    assert seen.reset[0] == {"cause": "erased"}
    assert {(state, len(messages)) for state, messages in shown(seen)[1:]} == {("open", 2)}
    assert seen.view[-1]["messages"][1] == eunoe.plain.message(client.get_message(chat, 2, purpose="support"))


@pytest.mark.parametrize("fault", ["fails", "is slow"])
def test_the_view_is_loading_while_the_read_after_a_reset(context, client, chat, connect, monkeypatch, fault):
    seen = with_an_agent(context, client, chat, connect)
    client.mark_read(chat, "tom", purpose="support")
    seen.until(lambda: seen.view[-1]["read_markers"])
    healthy = threading.Event()
    real_sync = eunoe.sync._timeline.Timeline.newest
    real_async = eunoe.aio._timeline.Timeline.newest

    def is_waiting():
        if fault == "fails" and not healthy.is_set():
            raise errors.UnavailableError("NO_LEADER", "no leader", retryable=True)
        return not healthy.is_set()

    def newest_sync(timeline):
        if is_waiting():
            healthy.wait(TIMEOUT)
        return real_sync(timeline)

    async def newest_async(timeline):
        while is_waiting():
            await asyncio.sleep(0.01)
        return await real_async(timeline)

    monkeypatch.setattr("eunoe.sync._timeline.Timeline.newest", newest_sync)
    monkeypatch.setattr("eunoe.aio._timeline.Timeline.newest", newest_async)
    client.erase_subject("tom")
    seen.until_view("loading", [])
    healthy.set()
    seen.until(lambda: seen.view[-1]["state"] == "open")
    assert all(it["drafts"] == it["typing"] == it["read_markers"] == [] for it in seen.view if it["state"] == "loading")
    assert seen.view[-1]["messages"][1]["subject"] == "" and ("open", []) not in shown(seen)
