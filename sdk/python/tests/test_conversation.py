import asyncio
import json
import queue
from dataclasses import replace

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types

POLICY = """
controller = { name = "Shop", address = "1 Example Street", contact = "privacy@shop.example" }
tokens = { purposes = ["support"] }
notice = [{ name = "chat", language = "en", purposes = ["support"], text = "We store this chat." }]

[[purpose]]
name = "support"
description = "Answering questions."
basis = "consent"
categories = ["messages"]
subject_categories = ["visitors"]
masking = true
"""
START = {"purpose": "support", "notice": "chat", "consent": ["support"], "method": "checkbox"}


@pytest.fixture
def person(cluster, context, tmp_path):
    """Applies the policy, and returns a function that gives the context of a person's token."""
    (tmp_path / "policy.toml").write_text(POLICY)
    cluster.run("policy", "apply", tmp_path / "policy.toml", "--tenant", context.tenant)
    signer = eunoe.TokenSigner.dev(cluster.context, tenant=context.tenant)
    return lambda *who, **options: replace(context, cert=None, key=None, token=signer.sign(*who, **options))


def texts(messages):
    return [message["text"] for message in messages]


def test_a_visitor_and_an_agent_chat_with_their_tokens(person, connect):
    visitor = connect(person("subject", "visitor/1", agent="agent/1"))
    chat = visitor.conversation(name="help", **START)
    assert visitor.conversation(name="help", purpose="support").id == chat.id
    ack = chat.send("Card 4111 1111 1111 1111")
    assert (ack["seq"], ack["masked"]) == (1, 1)

    desk = connect(person("agent", "agent/1")).conversation(id=chat.id, purpose="support")
    desk.send("note", private=True)
    followed = chat.follow()
    assert "4111 1111" not in next(followed)["text"]
    desk.send("answer")
    answer = next(followed)
    assert [answer[it] for it in ("seq", "text", "author", "kind", "state")] == [2, "answer", "agent/1", "agent", "ok"]
    assert [message["private"] for message in desk.history()] == [False, True, False]
    with pytest.raises(errors.PermissionDeniedError):
        desk.erase()
    desk.end()
    assert list(followed) == []

    values = [ack, chat.history(), chat.erase()]
    assert json.loads(json.dumps(values)) == values
    assert visitor.get_erasure(values[2]["id"], ticket=values[2]["ticket"]).state


def test_the_platform_keeps_the_names_of_visitors_apart(person, context, connect):
    client = connect(context)
    one, two = (client.conversation(name="help", author=eunoe.visitor(f"visitor/{n}"), **START) for n in (1, 2))
    assert one.id != two.id
    ticket = client.conversation(ref="ticket-1", author=eunoe.visitor("visitor/1"), purpose="support")
    ticket.send("question")
    desk = client.conversation(ref="ticket-1", author=eunoe.agent("agent/1"), purpose="support")
    desk.send("answer")
    assert texts(ticket.history()) == ["question", "answer"]
    two.send("kept")
    desk.erase()
    assert "question" not in texts(desk.history())
    assert texts(two.history()) == ["kept"]


def test_a_handler_gets_the_history_then_live_messages_and_its_failure_is_reported(client):
    received = queue.Queue()
    with client.conversation(name="help", author=eunoe.visitor("visitor/1"), purpose="support") as chat:
        chat.send("1")
        chat.on("error", received.put)
        chat.on("message", lambda message: received.put(int(message["text"])))
        for text in ("2", "3", "no number"):
            chat.send(text)
        assert [received.get(timeout=TIMEOUT) for _ in range(3)] == [1, 2, 3]
        assert isinstance(received.get(timeout=TIMEOUT), ValueError)


def test_an_asyncio_handler_is_awaited_and_close_ends_its_task(context):
    async def run():
        async with eunoe.AsyncClient(context) as client, asyncio.timeout(TIMEOUT):
            chat = await client.conversation(name="help", author=eunoe.visitor("visitor/1"), purpose="support")
            received = asyncio.Queue()
            await chat.send("1")
            chat.on("message", received.put)
            await chat.send("2")
            assert texts([await received.get(), await received.get()]) == ["1", "2"]
            [task] = (task for task in asyncio.all_tasks() if task.get_name() == "eunoe-handler")
            chat.close()
            await task

    asyncio.run(run())


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({}, "name"),
        ({"name": "a", "ref": "b"}, "name"),
        ({"name": "a", "author": eunoe.agent("agent/1")}, "name"),
        ({"name": "a", "consent": ["support"]}, "notice"),
        ({"id": "0" * 32, "notice": "chat"}, "notice"),
        ({"name": "a", "notice": "chat", "method": "nod"}, "method"),
    ],
)
def test_contradictory_options_are_refused(client, options, field):
    with pytest.raises(errors.InvalidArgumentError) as raised:
        client.conversation(purpose="support", **options)
    assert raised.value.field == field


def test_a_consent_takes_the_short_name_of_its_method(person, client):
    client.record_notice_shown("visitor/1", "chat")
    decision = client.record_consent("visitor/1", purpose="support", notice="chat", method="checkbox")
    assert decision.method == types.ConsentMethod.CONSENT_METHOD_CHECKBOX
