"""The handlers of conversation objects, and the one stream that they share."""

import importlib
from dataclasses import replace

import pytest

import eunoe
from cluster import running_cluster, wait_until
from conftest import GENEROUS
from eunoe import errors, types
from proxy import Proxy

VISITOR = eunoe.visitor("visitor/1")
OPTIONS = {"purpose": "support", "author": VISITOR}


class Recorder:
    """Keeps the values of a conversation's events."""

    def __init__(self, chat, *events):
        self._run_tasks = getattr(chat, "run_tasks", lambda: None)
        for event in ("error", "connection", *events):
            setattr(self, event, values := [])
            chat.on(event, values.append)

    def until(self, condition):
        wait_until(lambda: self._run_tasks() or condition(), "the events have arrived")

    def until_texts(self, *expected):
        self.until(lambda: len(self.message) >= len(expected))
        assert texts(self.message) == list(expected)

    def until_view(self, state, expected):
        self.until(
            lambda: self.view and (self.view[-1]["state"], texts(self.view[-1]["messages"])) == (state, expected)
        )


def texts(messages):
    return [message["text"] for message in messages]


def fill(client, chat, count):
    numbers = [str(number) for number in range(1, count + 1)]
    client.append_many(eunoe.message(chat, VISITOR, text, purpose="support") for text in numbers)
    return numbers


@pytest.mark.parametrize("fault", [RuntimeError("down"), "<html> Bad Gateway </html>", "garbage", None])
def test_a_token_function_may_fail_for_a_while(cluster, context, client, chat, connect, fault):
    good, faults = cluster.token(context.tenant, "platform"), [fault] * 2

    def token():
        if isinstance(result := faults.pop() if faults else good, Exception):
            raise result
        return result

    opened = connect(replace(context, cert=None, key=None, token=token)).conversation(id=chat, **OPTIONS)
    faults += [fault] * 2
    assert opened.send("1")["seq"] == 1
    good, valid = fault, good
    seen = Recorder(opened, "message")
    seen.until(lambda: seen.error)
    assert (opened.connection, seen.error[0].retryable) == ("offline", True)
    client.append(chat, VISITOR, "2", purpose="support")
    good = valid
    seen.until_texts("1", "2")
    assert seen.connection == ["connecting", "offline", "connected"]


def test_a_token_function_that_always_fails_is_the_cause_of_the_error(context, chat, connect):
    timeouts = replace(context.timeouts, call=3)
    client = connect(replace(context, cert=None, key=None, token=lambda: {}["token"], timeouts=timeouts))
    with pytest.raises(errors.UnauthenticatedError, match="TOKEN_UNAVAILABLE") as raised:
        client.conversation(id=chat, purpose="support")
    assert isinstance(raised.value.__cause__, KeyError)


def test_handlers_and_iterators_survive_the_loss_of_their_node(connect, monkeypatch):
    # The stream must stay on node 1, even if a later call finds that the spare node leads.
    for flavour in ("aio", "sync"):
        monkeypatch.setattr(f"eunoe.{flavour}._hub._REVIEW_SECONDS", 3_600)
    with running_cluster() as cluster, Proxy(cluster.endpoints[2]) as spare:
        context = eunoe.Context.load(cluster.context, tenant="acme", timeouts=GENEROUS)
        writer = connect(replace(context, endpoints=[cluster.endpoints[3]])).conversation(name="help", **OPTIONS)
        # The first call goes to the spare node, and the stream to node 1.
        reader = connect(replace(context, endpoints=[spare.address, cluster.endpoints[1]]))
        chat = reader.conversation(id=writer.id, purpose="support")
        seen, followed = Recorder(chat, "message"), chat.follow()
        writer.send("1")
        seen.until_texts("1")
        assert next(followed)["text"] == "1"
        cluster.kill(1)
        writer.send("2")
        seen.until_texts("1", "2")
        assert next(followed)["text"] == "2"
        assert seen.connection[:3] == ["connecting", "connected", "connecting"] and chat.connection == "connected"


def test_all_conversations_and_handlers_of_a_client_share_one_stream(context, connect, monkeypatch):
    streams = []
    for name in ("_asyncio_transport", "_blocking_transport"):
        channel = importlib.import_module(f"eunoe.{name}").Channel
        for kind in ("stream", "duplex"):
            real = getattr(channel, kind)
            monkeypatch.setattr(channel, kind, lambda *it, real=real: streams.append(it[1].path) or real(*it))
    # With more endpoints, a move to a leader would open further streams.
    client = connect(replace(context, endpoints=context.endpoints[:1]))
    ids = [client.conversation(name=name, **OPTIONS).id for name in "abc"]
    chats = [client.conversation(id=it, purpose="support", author=eunoe.bot("bot/1")) for it in ids]
    recorders = [[Recorder(chat, "message") for _ in range(3)] for chat in chats]
    for name, chat, group in zip("abc", chats, recorders, strict=True):
        chat.send(name)
        assert next(chat.follow())["text"] == name
        for seen in group:
            seen.until_texts(name)
    chats[0].close()
    chats[1].send("more")
    recorders[1][0].until_texts("b", "more")
    assert [chat.connection for chat in chats] == ["stopped", "connected", "connected"]
    assert streams == ["/eunoe.chat.v1.ChatService/TailConversations"]


def test_a_slow_iterator_delays_no_handler_and_loses_nothing(context, client, chat, connect, monkeypatch):
    for flavour in ("aio", "sync"):
        monkeypatch.setattr(f"eunoe.{flavour}._hub._BACKLOG_MAX", 5)
    opened = connect(context).conversation(id=chat, **OPTIONS)
    opened.send("0")
    seen, followed = Recorder(opened, "message"), opened.follow()
    assert next(followed)["text"] == "0"
    numbers = fill(client, chat, 40)
    seen.until_texts("0", *numbers)
    opened.end()
    assert texts(followed) == numbers


def test_the_view_starts_with_the_newest_page_and_loads_older_ones(context, client, chat, connect):
    numbers = fill(client, chat, 120)
    opened = connect(context).conversation(id=chat, **OPTIONS)
    with pytest.raises(errors.InvalidArgumentError, match="needs a handler"):
        opened.load_older()
    seen = Recorder(opened, "view")
    seen.until_view("open", numbers[70:])
    assert [(it["state"], it["has_older"]) for it in seen.view] == [("loading", False), ("open", True)]
    opened.load_older()
    seen.until_view("open", numbers[20:])
    opened.load_older()
    seen.until_view("open", numbers)
    assert not seen.view[-1]["has_older"]
    opened.send("new")
    client.edit(chat, 1, VISITOR, "edited", purpose="support")
    client.redact(chat, 2, types.RedactionReason.values()[1], purpose="support")
    seen.until_view("open", ["edited", "", *numbers[2:], "new"])
    opened.end()
    seen.until_view("closed", ["edited", "", *numbers[2:], "new"])


def test_the_view_of_an_erased_conversation_has_no_messages(person, connect):
    client = connect(person("subject", "visitor/1"))
    chat = client.conversation(current=True, purpose="support", notice="chat", consent=["support"], method="checkbox")
    chat.send("secret")
    seen = Recorder(chat, "view", "reset")
    seen.until_view("open", ["secret"])
    chat.erase()
    seen.until_view("gone", [])
    seen.until(lambda: seen.connection[-1] == "stopped")
    assert seen.reset[-1] == {"cause": "gone"} and not seen.error[-1].retryable


def test_the_platform_sees_an_erased_conversation_as_gone(context, chat, connect):
    opened = connect(context).conversation(id=chat, purpose="support", author=eunoe.bot("bot/1"))
    opened.send("secret")
    seen = Recorder(opened, "view", "reset")
    seen.until_view("open", ["secret"])
    opened.erase()
    seen.until_view("gone", [])
    assert seen.reset[0] == {"cause": "erased"}


def test_handlers_get_changes_and_typing_until_they_are_removed_or_the_end(context, client, chat, connect):
    opened, removed = connect(context).conversation(id=chat, **OPTIONS), []
    opened.send("1")
    seen = Recorder(opened, "message", "change", "typing", "closed")
    remove = opened.on("message", removed.append)
    seen.until(lambda: seen.message and removed)
    remove()
    client.edit(chat, 1, VISITOR, "edited", purpose="support")
    seen.until(lambda: client.typing(chat, VISITOR) or seen.typing and seen.change)
    assert seen.typing[0] == {"participant": {"subject": "visitor/1", "kind": "visitor"}, "active": True}
    opened.send("2")
    opened.end()
    seen.until(lambda: seen.connection[-1] == "stopped")
    assert [texts(it) for it in (seen.message, seen.change, removed)] == [["1", "2"], ["edited"], ["1"]]
    assert (seen.closed, seen.error) == ([None], [])

    late = Recorder(opened, "message", "closed")
    late.until(lambda: late.closed)
    late.until_texts("edited", "2")


def test_stop_ends_handlers_and_iterators_and_the_object_stays_usable(context, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    opened.send("1")
    before = Recorder(opened, "message")
    started = opened.follow()
    unstarted = opened.follow()
    before.until_texts("1")
    assert next(started)["text"] == "1"
    opened.stop()
    opened.send("2")
    assert (list(started), list(unstarted), opened.connection) == ([], [], "stopped")
    Recorder(opened, "message").until_texts("1", "2")
    opened.close_conversation()
    assert (texts(opened.follow()), texts(before.message)) == (["1", "2"], ["1"])
    opened.close()
    assert list(opened.follow()) == []


def test_closing_the_client_stops_the_handlers(context, chat, connect):
    client = connect(context)
    seen = Recorder(client.conversation(id=chat, purpose="support"), "view")
    seen.until_view("open", [])
    client.close()
    seen.until(lambda: seen.connection[-1] == "stopped")
    assert [error.reason for error in seen.error] == ["CLIENT_CLOSED"]
