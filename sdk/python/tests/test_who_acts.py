"""A client whose token changes never acts as another person than the one who began a call or opened a conversation."""

import asyncio
import contextvars
import queue
from dataclasses import replace

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types
from test_conversation import START
from test_conversation_events import Recorder, texts
from test_scripted_node import AGENT, CHAT, ScriptedNode, status
from test_view_notices import draft, until_drafts

JUNK = [RuntimeError("signed out"), '{"error":"slow_down"}', "<html> Too Many Requests </html>", "", None]


class Login:
    """A token function."""

    def __init__(self, token):
        self.token = token
        self.asks = 0

    def __call__(self):
        self.asks += 1
        if isinstance(token := self.token, Exception):
            raise token
        return token


def with_token(context, token):
    return replace(context, cert=None, key=None, token=token)


def end_streams(client):
    """Makes every subscription reconnect, as the loss of its node does."""
    for hub in list(client._hubs._hubs.values()):
        if (link := hub._link) is not None:
            hub._end(link, "again")


def test_an_object_sends_and_reads_nothing_as_the_next_person(person, context, client, connect):
    anna = person("subject", "anna").token
    login = Login(anna)
    shared = connect(with_token(context, login))
    chat = shared.conversation(name="help", **START)
    first = chat.send("from Anna")["id"]
    login.token = person("subject", "ben").token
    own = shared.conversation(name="help", **START)
    # The node would accept Ben's calls.
    name = types.ConversationName(id=chat.id)
    client.services.desk.add_participant(
        types.AddParticipantRequest(conversation=name, purpose="support", participant=eunoe.visitor("ben"))
    )
    for call in (
        lambda: chat.send("from Ben"),
        lambda: chat.send(files=[eunoe.File("a", b"a")]),
        lambda: chat.annotate(first, "vote", "up"),
        lambda: next(chat.follow()),
        lambda: chat.download("0" * 32),
        chat.history,
        chat.roots,
        chat.mark_read,
        chat.end,
        chat.erase,
    ):
        with pytest.raises(errors.UnauthenticatedError) as raised:
            call()
        error = raised.value
        assert (error.reason, error.retryable, error.outcome) == ("PERSON_CHANGED", False, "no_effect")
        assert "anna" not in str(error) and "ben" not in str(error)
    assert own.id != chat.id and own.send("from Ben")["seq"] == 1
    login.token = person("subject", "anna", ttl=900).token
    assert texts(chat.history()) == ["from Anna"]


def test_a_view_is_gone_when_its_stream_would_reconnect_as_another_person(person, context, client, connect):
    login = Login(person("subject", "anna", agent="tom").token)
    shared = connect(with_token(context, login))
    chat = shared.conversation(name="help", **START)
    chat.send("secret")
    seen = Recorder(chat, "view", "reset")
    seen.until_view("open", ["secret"])
    draft(client, chat.id, 1, "unfinished")
    until_drafts(seen, "unfinished")
    login.token = person("agent", "tom").token
    end_streams(shared)
    seen.until(lambda: seen.connection[-1] == "stopped")
    assert (seen.view[-1]["state"], seen.view[-1]["messages"], seen.reset) == ("gone", [], [{"cause": "gone"}])
    assert not any(it["drafts"] for it in seen.view if it["state"] == "gone")
    assert [(it.reason, it.retryable) for it in seen.error] == [("PERSON_CHANGED", False)]


@pytest.mark.parametrize("junk", JUNK)
def test_a_failing_token_function_delays_events_and_no_older_token_is_used(person, context, client, connect, junk):
    anna = person("subject", "anna").token
    login = Login(anna)
    shared = connect(with_token(context, login))
    chat = shared.conversation(name="help", **START)
    chat.send("1")
    seen = Recorder(chat, "message")
    seen.until_texts("1")
    login.token = junk
    end_streams(shared)
    seen.until(lambda: seen.error)
    client.append(chat.id, eunoe.visitor("anna"), "2", purpose="support")
    asks = login.asks
    seen.until(lambda: login.asks > asks)
    assert (texts(seen.message), chat.connection, seen.error[0].retryable) == (["1"], "offline", True)
    login.token = anna
    seen.until_texts("1", "2")


def test_closing_the_client_ends_a_wait_for_the_token_function(person, context, connect):
    login = Login(person("subject", "anna").token)
    shared = connect(with_token(context, login))
    chat = shared.conversation(name="help", **START)
    login.token = None
    seen = Recorder(chat, "view")
    seen.until(lambda: seen.error)
    shared.close()
    seen.until(lambda: seen.connection[-1] == "stopped")
    assert seen.error[-1].reason == "CLIENT_CLOSED"


@pytest.mark.parametrize("outcome", ["no_effect", "unknown"])
def test_a_retry_is_not_sent_as_another_person(cluster, context, serve, connect, outcome):
    signer = eunoe.TokenSigner.dev(cluster.context, tenant=context.tenant)
    node = ScriptedNode()
    failure = status("UNAVAILABLE", "NO_QUORUM", outcome)
    node.script = {name: [failure] for name in ("AppendMessage", "AppendMessages", "GetAttachment")}
    node.script["ListMessages"] = [types.ListMessagesResponse(next_page_token="next")]

    def token():
        return signer.sign("agent", "ben" if node.requests else "anna")

    client = connect(replace(with_token(context, token), endpoints=[serve(node)]))

    def append_many():
        raise client.append_many([eunoe.message(CHAT, AGENT, "text", purpose="support")])[0]

    for call, expected in (
        (lambda: client.append(CHAT, AGENT, "text", purpose="support"), outcome),
        (append_many, outcome),
        (lambda: next(client.download(CHAT, CHAT, purpose="support")), outcome),
        (lambda: next(client.messages(CHAT, purpose="support")), "no_effect"),
    ):
        node.requests.clear()
        with pytest.raises(errors.UnauthenticatedError) as raised:
            call()
        assert (raised.value.reason, raised.value.outcome, len(node.requests)) == ("PERSON_CHANGED", expected, 1)


def test_an_object_with_an_author_follows_the_token_of_the_back_end(person, context, connect):
    login = Login(person("platform", "service/1").token)
    shared = connect(with_token(context, login))
    chat = shared.conversation(name="help", author=eunoe.visitor("anna"), **START)
    seen = Recorder(chat, "message")
    chat.send("1")
    seen.until_texts("1")
    login.token = person("platform", "service/2").token
    hub, _ = chat._feed._subscription._place
    hub._end(hub._link, "again")
    chat.send("2")
    seen.until_texts("1", "2")


def test_renewed_tokens_share_a_stream(cluster, person, context, connect):
    signer = eunoe.TokenSigner.dev(cluster.context, tenant=context.tenant)
    ttls = iter(range(600, 6_000))
    shared = connect(with_token(context, lambda: signer.sign("subject", "anna", ttl=next(ttls))))
    for name in "abc":
        Recorder(shared.conversation(name=name, **START), "view").until_view("open", [])
    assert len(shared._hubs._hubs) == 1


@pytest.mark.parametrize("has_author", [False, True])
def test_people_of_one_blocking_client_read_on_their_own_streams(person, context, has_author):
    token = contextvars.ContextVar("token")
    received = {"anna": queue.Queue(), "tom": queue.Queue()}
    with eunoe.Client(with_token(context, token.get)) as client:
        token.set(person("subject", "anna", agent="tom").token)
        chat = client.conversation(name="help", author=eunoe.visitor("anna") if has_author else None, **START)
        as_anna = contextvars.copy_context()
        token.set(person("agent", "tom").token)
        desk = client.conversation(id=chat.id, purpose="support")
        desk.on("message", received["tom"].put)
        as_anna.run(chat.on, "message", received["anna"].put)
        for _ in range(3):
            desk.send("note", private=True)
            desk.send("answer")
            assert received["anna"].get(timeout=TIMEOUT)["text"] == "answer"
            assert [received["tom"].get(timeout=TIMEOUT)["text"] for _ in range(2)] == ["note", "answer"]
            end_streams(client)


def test_people_of_one_asyncio_client_read_on_their_own_streams(person, context):
    token = contextvars.ContextVar("token")

    async def run():
        async with eunoe.AsyncClient(with_token(context, token.get)) as client, asyncio.timeout(TIMEOUT):
            token.set(person("subject", "anna", agent="tom").token)
            chat = await client.conversation(name="help", **START)
            as_anna = contextvars.copy_context()
            token.set(person("agent", "tom").token)
            desk = await client.conversation(id=chat.id, purpose="support")
            received = {"anna": asyncio.Queue(), "tom": asyncio.Queue()}
            desk.on("message", received["tom"].put)
            as_anna.run(chat.on, "message", received["anna"].put)
            for _ in range(3):
                await desk.send("note", private=True)
                await desk.send("answer")
                assert (await received["anna"].get())["text"] == "answer"
                assert [(await received["tom"].get())["text"] for _ in range(2)] == ["note", "answer"]
                end_streams(client)

    asyncio.run(run())
