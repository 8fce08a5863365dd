"""A current conversation that is created at its first message."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types
from test_conversation import START
from test_conversation_events import OPTIONS, Recorder, texts

DEFERRED = {"current": True, "defer_creation": True}


def inbox(client):
    return [it.conversation.id for it in client.inbox(types.InboxFilter(purpose="support"))]


def test_a_page_load_stores_nothing_and_the_first_message_creates_the_conversation(client, person, connect):
    visitor = connect(person("subject", "visitor/1"))
    chat = visitor.conversation(title="Tea", **DEFERRED, **START)
    seen = Recorder(chat, "view", "message")
    followed = chat.follow()
    seen.until_view("open", [])
    for call in (chat.typing, chat.mark_read, chat.load_older, chat.close_conversation):
        call()
    assert (chat.id, chat.connection, chat.history(), chat.roots(), inbox(client)) == ("", "stopped", [], [], [])
    with pytest.raises(errors.NotFoundError):
        client.services.consent.list_consents(types.ListConsentsRequest(subject="visitor/1"))

    chat.send("Hello")
    seen.until_view("open", ["Hello"])
    seen.until_texts("Hello")
    assert next(followed)["text"] == "Hello"
    assert inbox(client) == [chat.id] and client.get_conversation(chat.id, purpose="support").title == "Tea"
    assert {it["state"] for it in seen.view} == {"open"} and seen.connection == ["connecting", "connected"]
    reloaded = visitor.conversation(**DEFERRED, **START)
    assert (reloaded.id, texts(reloaded.history())) == (chat.id, ["Hello"])


def test_pages_that_write_at_once_share_a_conversation_and_wake_their_iterators(client):
    pages = [client.conversation(**DEFERRED, **OPTIONS) for _ in range(2)]
    with ThreadPoolExecutor(4) as threads:
        waiting = threads.submit(next, pages[0].follow())
        acks = list(threads.map(lambda page: page.send("Hello"), [*pages, pages[0]]))
        assert waiting.result(TIMEOUT)["seq"] == 1
    assert sorted(it["seq"] for it in acks) == [1, 2, 3] and [pages[0].id] == [pages[1].id] == inbox(client)


def test_a_withdrawal_is_reported_at_the_page_load(context, client, person, connect):
    options = {"author": eunoe.visitor("visitor/1"), **START}
    client.conversation(current=True, **options)
    client.withdraw_consent("visitor/1", purpose="support")
    with pytest.raises(errors.FailedPreconditionError, match="PURPOSE_ENDED"):
        connect(context).conversation(**DEFERRED, **options)


def test_closing_the_client_stops_the_handlers_of_a_conversation_that_was_never_created(context, connect):
    client = connect(context)
    seen = Recorder(client.conversation(**DEFERRED, **OPTIONS), "view")
    seen.until_view("open", [])
    client.close()
    seen.until(lambda: seen.error)
    assert [error.reason for error in seen.error] == ["CLIENT_CLOSED"]


def test_only_a_current_conversation_can_be_deferred(client):
    with pytest.raises(errors.InvalidArgumentError, match=r"\(defer_creation\)"):
        client.conversation(name="help", defer_creation=True, **OPTIONS)
