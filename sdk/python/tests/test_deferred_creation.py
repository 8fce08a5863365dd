"""A current conversation that is created at its first message."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types
from test_conversation import START
from test_conversation_events import OPTIONS, Recorder, texts

DEFERRED = {"current": True, "defer_creation": True}
CONSENT = {"notice": "chat", "purposes": ["support"], "method": "checkbox"}


def inbox(client):
    return [it.conversation.id for it in client.inbox(types.InboxFilter(purpose="support"))]


def test_a_page_load_stores_nothing_and_the_first_message_creates_the_conversation(client, person, connect):
    visitor = connect(person("subject", "visitor/1"))
    chat = visitor.conversation(title="Tea", purpose="support", **DEFERRED)
    seen = Recorder(chat, "view", "message")
    followed = chat.follow()
    seen.until_view("open", [])
    for call in (chat.typing, chat.mark_read, chat.load_older, chat.close_conversation):
        call()
    assert (chat.id, chat.connection, chat.history(), chat.roots(), inbox(client)) == ("", "stopped", [], [], [])
    with pytest.raises(errors.NotFoundError):
        client.services.consent.list_consents(types.ListConsentsRequest(subject="visitor/1"))

    visitor.consent(**CONSENT)
    chat.send("Hello")
    seen.until_view("open", ["Hello"])
    seen.until_texts("Hello")
    assert next(followed)["text"] == "Hello"
    assert inbox(client) == [chat.id] and client.get_conversation(chat.id, purpose="support").title == "Tea"
    assert {it["state"] for it in seen.view} == {"open"} and seen.connection == ["connecting", "connected"]
    reloaded = visitor.conversation(purpose="support", **DEFERRED)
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
        connect(context).conversation(**DEFERRED, **OPTIONS)


@pytest.mark.parametrize(
    ("field", "options"), [("consent", START), ("notice", {"purpose": "support", "notice": "chat"})]
)
def test_neither_a_consent_nor_a_notice_can_be_deferred(client, person, connect, field, options):
    with pytest.raises(errors.InvalidArgumentError, match="without defer_creation") as raised:
        connect(person("subject", "visitor/1")).conversation(**DEFERRED, **options)
    assert raised.value.field == field
    with pytest.raises(errors.NotFoundError):
        client.services.consent.list_consents(types.ListConsentsRequest(subject="visitor/1"))


def test_a_visitor_who_has_only_seen_the_notice_consents_after_the_page_load(client, person, connect):
    client.services.consent.record_notice_shown(types.RecordNoticeShownRequest(subject="visitor/1", notice="chat"))
    visitor = connect(person("subject", "visitor/1"))
    chat = visitor.conversation(purpose="support", **DEFERRED)
    with pytest.raises(errors.FailedPreconditionError, match="CONSENT_REQUIRED"):
        chat.send("Too early")
    visitor.consent(**CONSENT)
    chat.send("Hello")
    assert texts(chat.history()) == ["Hello"]


@pytest.mark.parametrize("eraser", ["itself", "platform"])
def test_it_is_gone_after_the_erasure_of_its_visitor(client, person, connect, eraser):
    visitor = connect(person("subject", "visitor/1"))
    visitor.consent(**CONSENT)
    chat = visitor.conversation(purpose="support", **DEFERRED)
    seen = Recorder(chat, "view")
    seen.until_view("open", [])
    if eraser == "itself":
        chat.erase()
        seen.until_view("gone", [])
        visitor.consent(**CONSENT)
    else:
        client.erase_subject("visitor/1")
    with pytest.raises(errors.FailedPreconditionError, match="ERASED"):
        chat.send("Hello")
    seen.until_view("gone", [])
    assert (chat.id, inbox(client)) == ("", [])


def test_it_is_gone_after_a_change_of_person(client, person, connect):
    first = person("subject", "visitor/1")
    tokens = [first.token]
    chat = connect(replace(first, token=lambda: tokens[-1])).conversation(purpose="support", **DEFERRED)
    seen = Recorder(chat, "view")
    for token in (person("subject", "visitor/2").token, first.token):
        tokens.append(token)
        with pytest.raises(errors.UnauthenticatedError, match="PERSON_CHANGED"):
            chat.send("Hello")
        seen.until_view("gone", [])
    assert inbox(client) == []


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
