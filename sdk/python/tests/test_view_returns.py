"""A view that is gone comes back when its refusal ends."""

import pytest

import eunoe
from eunoe import types
from test_conversation import START
from test_conversation_events import Recorder, texts
from test_view import patch

VISITOR = "visitor/1"


def restrict(client):
    client.restrict(VISITOR, "accuracy")
    return lambda: client.lift_restriction(VISITOR, informed=True)


def erase(client):
    erasure = client.erase_subject(VISITOR, hold_seconds=600).erasure

    def cancel():
        client.cancel_erasure(erasure.id)
        client.wait_for_erasure(erasure.id, timeout=120, state=types.ErasureState.ERASURE_STATE_CANCELLED)

    return cancel


@pytest.fixture
def written(client, person, monkeypatch):
    patch(monkeypatch, "_feed._RECHECK_SECONDS", 0.2)
    with eunoe.Client(person("subject", VISITOR, agent="agent/1")) as visitor:
        chat = visitor.conversation(current=True, **START)
        chat.send("before")
        return chat.id


@pytest.mark.parametrize("refuse", [restrict, erase])
def test_the_views_of_all_roles_return_and_follow_again(context, client, person, written, connect, refuse):
    readers = (person("subject", VISITOR), person("agent", "agent/1"), context)
    views = [Recorder(connect(it).conversation(id=written, purpose="support"), "view") for it in readers]
    page = connect(context).conversation(id=written, purpose="support", author=eunoe.visitor(VISITOR))
    views.append(Recorder(page, "view"))
    for seen in views:
        seen.until_view("open", ["before"])
    end = refuse(client)
    for seen in views:
        seen.until_view("gone", [])
    end()
    for seen in views:
        seen.until_view("open", ["before"])
    client.append(written, eunoe.bot("bot/1"), "after", purpose="support")
    for seen in views:
        seen.until_view("open", ["before", "after"])


def test_the_other_handlers_end_with_one_final_error(client, person, written, connect):
    chat = connect(person("subject", VISITOR)).conversation(id=written, purpose="support")
    seen = Recorder(chat, "view", "message", "reset")
    seen.until_view("open", ["before"])
    seen.until_texts("before")
    end = restrict(client)
    seen.until(lambda: seen.connection[-1] == "stopped")
    assert (chat.connection, seen.view[-1]["state"]) == ("stopped", "gone")
    end()
    chat.send("after")
    seen.until_view("open", ["before", "after"])
    assert (texts(seen.message), seen.reset[-1], chat.connection) == (["before"], {"cause": "gone"}, "connected")
    assert [(it.reason, it.retryable) for it in seen.error] == [("RESTRICTED", False)]


def test_closing_the_client_ends_the_checks(client, person, written, connect):
    visitor = connect(person("subject", VISITOR))
    seen = Recorder(visitor.conversation(id=written, purpose="support"), "view")
    seen.until_view("open", ["before"])
    restrict(client)
    seen.until(lambda: seen.connection[-1] == "stopped")
    visitor.close()
    seen.until(lambda: len(seen.error) == 2)
    assert [it.reason for it in seen.error] == ["RESTRICTED", "CLIENT_CLOSED"]
