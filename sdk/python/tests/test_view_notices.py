"""The drafts, typists and read markers of a view."""

import itertools
from dataclasses import replace

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types
from proxy import Proxy
from test_conversation import START
from test_conversation_events import OPTIONS, VISITOR, Recorder, texts
from test_view import patch

BOT = eunoe.bot("bot/1")
AGENT = eunoe.agent("agent/1")


@pytest.fixture(autouse=True)
def nothing_expires(monkeypatch):
    """Otherwise a test would pass with a draft that is dropped only for its age."""
    monkeypatch.setattr("eunoe._notices._DRAFT_SECONDS", 10 * TIMEOUT)
    monkeypatch.setattr("eunoe._notices._TYPING_SECONDS", 10 * TIMEOUT)


@pytest.fixture
def context(context):
    """One node delivers the notices in the order in which they were sent."""
    return replace(context, endpoints=context.endpoints[:1])


def draft(client, chat, number, text, *, request_id="answer", author=BOT):
    message = eunoe.message(chat, author, text, purpose="support", request_id=request_id)
    client.services.chat.send_draft(types.SendDraftRequest(message=message, number=number))


def viewing(opened, *events):
    seen = Recorder(opened, "view", *events)
    seen.until_view("open", texts(opened.history()))
    return seen


def until_drafts(seen, *expected):
    seen.until(lambda: texts(seen.view[-1]["drafts"]) == list(expected))


def until_typing(seen, *expected):
    seen.until(lambda: [it["subject"] for it in seen.view[-1]["typing"]] == list(expected))


def markers(seen):
    return {it["participant"]["subject"]: it["seq"] for it in seen.view[-1]["read_markers"]}


@pytest.fixture
def seen(context, client, chat, connect):
    """A view that shows a draft."""
    seen = viewing(connect(context).conversation(id=chat, **OPTIONS), "reset")
    draft(client, chat, 5, "Try")
    until_drafts(seen, "Try")
    return seen


@pytest.mark.parametrize("request_id", ["answer", "another"])
def test_a_message_replaces_its_authors_draft_in_one_step(client, chat, seen, request_id):
    ack = client.append(chat, BOT, "Try tea", purpose="support", request_id=request_id)
    seen.until_view("open", ["Try tea"])
    assert [(texts(it["messages"]), texts(it["drafts"])) for it in seen.view[-2:]] == [([], ["Try"]), (["Try tea"], [])]
    [shown] = seen.view[-2]["drafts"]
    assert (shown["id"] == ack.message_id) == (request_id == "answer")
    assert (shown["subject"], shown["kind"], shown["private"], shown["parent_id"]) == ("bot/1", "bot", False, None)


def test_an_overtaken_draft_is_ignored_even_after_an_empty_one(client, chat, seen):
    client.append(chat, VISITOR, "Hello?", purpose="support")
    seen.until_view("open", ["Hello?"])
    assert texts(seen.view[-1]["drafts"]) == ["Try"]
    draft(client, chat, 7, "")
    until_drafts(seen)
    draft(client, chat, 6, "old")
    draft(client, chat, 1, "other", author=eunoe.bot("bot/2"), request_id="other")
    until_drafts(seen, "other")
    assert not any("old" in texts(it["drafts"]) for it in seen.view)


def test_a_draft_and_a_typist_expire(client, chat, seen, monkeypatch):
    client.append(chat, AGENT, "Hello", purpose="support")
    seen.until_view("open", ["Hello"])
    monkeypatch.setattr("eunoe._notices._DRAFT_SECONDS", 0.5)
    monkeypatch.setattr("eunoe._notices._TYPING_SECONDS", 0.5)
    draft(client, chat, 6, "Try our")
    client.typing(chat, AGENT)
    seen.until(lambda: any(it["typing"] for it in seen.view))
    until_drafts(seen)
    until_typing(seen)


@pytest.mark.parametrize("cause", ["closed", "bot erased", "visitor erased", "restricted"])
def test_a_draft_ends_with_its_conversation_or_its_keys(client, chat, seen, cause):
    if cause == "closed":
        client.close_conversation(chat, purpose="support")
    elif cause == "restricted":
        client.restrict("visitor/1", "accuracy")
    else:
        client.erase_subject("bot/1" if cause == "bot erased" else "visitor/1")
    until_drafts(seen)


@pytest.mark.parametrize("reason", ["ERASED_MEANWHILE", "POLICY_CHANGED"])
def test_a_draft_ends_with_a_voided_tail_before_that_resumes(context, client, chat, connect, reason):
    reader = connect(context)
    opened = reader.conversation(id=chat, **OPTIONS)
    seen = viewing(opened)
    draft(client, chat, 1, "Try")
    until_drafts(seen, "Try")
    error = errors.AbortedError(reason, "resume from the last position", retryable=True)
    error.retry_after = 10 * TIMEOUT
    hub, _ = opened._feed._subscription._place
    hub._end(hub._link, error)
    until_drafts(seen)


def test_a_draft_ends_when_the_events_do(context, client, chat, connect):
    reader = connect(context)
    seen = viewing(reader.conversation(id=chat, **OPTIONS))
    draft(client, chat, 1, "Try")
    until_drafts(seen, "Try")
    reader.close()
    seen.until(lambda: seen.error)
    assert seen.view[-1]["drafts"] == []


def test_only_a_view_asks_for_drafts_and_markers(context, client, chat, connect, monkeypatch):
    asked = []
    for hub in (eunoe.aio._hub.Hub, eunoe.sync._hub.Hub):

        def add(self, request, *others, real=hub.add):
            asked.append((request.drafts, request.read_markers))
            return real(self, request, *others)

        monkeypatch.setattr(hub, "add", add)
    opened = connect(context).conversation(id=chat, **OPTIONS)
    opened.send("1")
    messages = Recorder(opened, "message")
    messages.until_texts("1")
    assert next(opened.follow())["text"] == "1" and set(asked) == {(False, False)}
    seen = viewing(opened)
    numbers = itertools.count(1)
    seen.until(lambda: draft(client, chat, next(numbers), "Try") or seen.view[-1]["drafts"])
    opened.send("2")
    messages.until_texts("1", "2")
    assert asked[-1] == (True, True)


def test_typing_is_throttled_has_no_echo_and_ends_with_a_message(person, connect, monkeypatch):
    patch(monkeypatch, "_typing._INTERVAL_SECONDS", TIMEOUT)
    patch(monkeypatch, "_typing._CALL_SECONDS", TIMEOUT)
    visitor = connect(person("subject", "visitor/1", agent="agent/1")).conversation(current=True, **START)
    agent = connect(person("agent", "agent/1")).conversation(id=visitor.id, purpose="support")
    own = viewing(agent, "typing")
    other = viewing(visitor, "typing")
    for _ in range(20):
        agent.typing()
    until_typing(other, "agent/1")
    assert other.view[-1]["typing"] == [{"subject": "agent/1", "kind": "agent"}]
    agent.send("Hello")
    other.until_view("open", ["Hello"])
    assert other.view[-1]["typing"] == []
    agent.typing()
    until_typing(other, "agent/1")
    agent.typing(False)
    until_typing(other)
    own.until(lambda: own.typing and not own.typing[-1]["active"])
    assert [it["active"] for it in other.typing] == [True, True, False]
    assert not any(it["typing"] for it in own.view)


def test_typing_shows_before_the_authors_first_message(context, chat, connect, monkeypatch):
    patch(monkeypatch, "_typing._CALL_SECONDS", TIMEOUT)
    seen = viewing(connect(context).conversation(id=chat, **OPTIONS))
    connect(context).conversation(id=chat, purpose="support", author=BOT).typing()
    until_typing(seen, BOT.subject)


@pytest.mark.parametrize("cause", ["removed", "respelt", "closed", "erased visitor"])
def test_typing_raises_a_lasting_refusal_and_adds_nobody(context, client, chat, connect, monkeypatch, cause):
    patch(monkeypatch, "_typing._CALL_SECONDS", TIMEOUT)
    author = eunoe.visitor("zoë") if cause == "erased visitor" else eunoe.agent("zoë")
    if cause != "closed":
        client.append(chat, author, "Hello", purpose="support")
    spelt = eunoe.agent("zoe\u0308") if cause == "respelt" else author
    opened = connect(context).conversation(id=chat, purpose="support", author=spelt)
    if cause == "closed":
        client.close_conversation(chat, purpose="support")
    elif cause == "erased visitor":
        client.erase_subject(author.subject)
    else:
        request = types.RemoveParticipantRequest(conversation={"id": chat}, purpose="support", subject=author.subject)
        client.services.desk.remove_participant(request)
    for _ in range(2):
        with pytest.raises(errors.InvalidArgumentError, match="must be a participant"):
            opened.typing()
    participants = client.get_conversation(chat, purpose="support").participants
    assert [it.subject for it in participants if it.subject] == ["visitor/1"]


def test_typing_needs_an_author_and_ignores_a_temporary_failure(context, chat, connect):
    with pytest.raises(errors.InvalidArgumentError, match=r"\(author\)"):
        connect(context).conversation(id=chat, purpose="support").typing()
    with Proxy(context.endpoints[0]) as proxy:
        opened = connect(replace(context, endpoints=[proxy.address])).conversation(id=chat, **OPTIONS)
    opened.typing()


def test_read_markers_are_loaded_followed_and_read_again_after_a_gap(context, client, chat, connect):
    for text in "123":
        client.append(chat, AGENT, text, purpose="support")
    client.mark_read(chat, "visitor/1", purpose="support", seq=1)
    with Proxy(context.endpoints[0]) as proxy:
        seen = viewing(connect(replace(context, endpoints=[proxy.address])).conversation(id=chat, **OPTIONS))
        assert markers(seen)["visitor/1"] == 1
        client.mark_read(chat, "visitor/1", purpose="support", seq=2)
        seen.until(lambda: markers(seen)["visitor/1"] == 2)
        proxy.refusing = True
        proxy.cut()
        client.mark_read(chat, "visitor/1", purpose="support", seq=3)
        client.mark_read(chat, "agent/1", purpose="support", seq=3)
        proxy.refusing = False
        seen.until(lambda: markers(seen) == {"visitor/1": 3, "agent/1": 3})
        client.erase_subject("agent/1")
        seen.until(lambda: markers(seen) == {"visitor/1": 3})
