import asyncio
import hashlib
import json
import queue
from datetime import datetime

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors, types

START = {"purpose": "support", "notice": "chat", "consent": ["support"], "method": "checkbox"}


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
        ({"name": "a", "current": True}, "name"),
        ({"current": True, "author": eunoe.agent("agent/1")}, "author"),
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


def test_files_are_sent_once_and_downloaded(person, connect):
    chat = connect(person("subject", "visitor/1")).conversation(name="help", **START)
    files = [eunoe.File("a.txt", b"first", "text/plain"), eunoe.File("b.bin", bytes(300_000))]
    acks = [chat.send("two files", files=files, request_id="r1") for _ in range(2)]
    assert [(ack["seq"], ack["replayed"]) for ack in acks] == [(1, False), (1, True)]
    chat.send(files=files[:1])
    both, alone = chat.history()
    described = [(it["name"], it["content_type"], it["size"]) for it in both["attachments"]]
    assert described == [("a.txt", "text/plain", 5), ("b.bin", "application/octet-stream", 300_000)]
    assert [chat.download(it["id"]) for it in both["attachments"]] == [it.data for it in files]
    assert (both["text"], alone["text"], len(alone["attachments"])) == ("two files", "", 1)
    assert "first" not in repr(files) and "a.txt" not in repr(files)
    with pytest.raises(errors.InvalidArgumentError, match="eunoe.File"):
        chat.send(files=["a.txt"])


@pytest.mark.parametrize("has_token", [True, False])
def test_current_is_the_open_conversation_or_a_new_one(person, context, connect, has_token):
    def current(subject="visitor/1"):
        if has_token:
            return connect(person("subject", subject)).conversation(current=True, **START)
        return connect(context).conversation(current=True, author=eunoe.visitor(subject), **START)

    first = current()
    first.send("1")
    assert current().id == first.id != current("visitor/2").id
    first.end()
    second = current()
    assert second.id != first.id and second.history() == []
    assert current().id == second.id
    own, target = current("visitor/3"), types.ConversationName(id=second.id)
    guest = types.AddParticipantRequest(conversation=target, purpose="support", participant=eunoe.visitor("visitor/3"))
    with eunoe.Client(context) as platform:
        platform.services.desk.add_participant(guest)
    second.send("newer")
    assert current("visitor/3").id == own.id


def test_a_message_has_its_parts_its_edits_and_its_redaction(context, connect):
    client = connect(context)
    visitor = eunoe.visitor("visitor/1")
    chat = client.conversation(name="help", title="Kites", author=visitor, purpose="support")
    assert chat.title == client.conversation(id=chat.id, purpose="support").title == "Kites"
    first = chat.send("Which kite?")
    assert first["state"] == "ok"
    file = eunoe.File("a.txt", b"abc", "text/plain")
    chat.send("red", eunoe.data("application/x-button", b"\xff\0"), eunoe.quote(first["id"]), files=[file])
    last = chat.send("oops")
    chat.annotate(first["id"], "vote", "up")
    client.edit(chat.id, 1, visitor, "Which colour?", purpose="support")
    client.redact(chat.id, message_id=last["id"], reason="withdrawn", purpose="support")
    edited, button, redacted = chat.history()
    [attachment] = button["attachments"]
    assert button["parts"] == [
        {"type": "text", "text": "red"},
        {"type": "data", "content_type": "application/x-button", "base64": "/wA="},
        {"type": "quote", "message_id": first["id"]},
        {"type": "attachment", "id": attachment["id"], "name": "a.txt", "content_type": "text/plain", "size": 3},
    ]
    assert chat.download(attachment) == chat.download(button["parts"][3]) == b"abc"
    assert [button[it] for it in ("subject", "edits", "edit_time", "redaction")] == ["visitor/1", 0, None, None]
    assert edited["edits"] == 1 and datetime.fromisoformat(edited["edit_time"])
    assert [edited["annotations"][0][it] for it in ("author", "subject", "kind")] == [
        "visitor/1",
        "visitor/1",
        "visitor",
    ]
    assert redacted["redaction"]["reason"] == "withdrawn" and datetime.fromisoformat(redacted["redaction"]["time"])
    chat.send(*button["parts"][:3])
    assert chat.history()[-1]["parts"] == button["parts"][:3]


def test_an_erased_part_is_unreadable_and_an_erasure_has_its_state(context, chat, connect):
    client = connect(context)
    visitor = client.conversation(id=chat, author=eunoe.visitor("visitor/1"), purpose="support")
    visitor.send("mine", types.Part(text="about Ben", about=["ben"]), request_id="r1")
    client.erase_subject("ben")
    assert visitor.history()[0]["parts"] == [
        {"type": "text", "text": "mine"},
        {"type": "unreadable", "state": "erased"},
    ]
    erasure = visitor.erase()
    assert erasure["erasure_id"] == erasure["id"] and erasure["state"] in ("fenced", "rekeyed", "destroyed")


def test_a_blank_message_is_stored_with_a_warning(context, chat, connect, recwarn):
    opened = connect(context).conversation(id=chat, author=eunoe.visitor("visitor/1"), purpose="support")
    opened.send(" ", eunoe.data("a/b", b"c"))
    opened.send("", files=[eunoe.File("a", b"a")])
    assert not [it for it in recwarn if "blank" in str(it.message)]
    with pytest.warns(UserWarning, match="blank text"):
        assert opened.send(" \n")["seq"] == 3


def test_current_and_summaries_work_as_the_first_call_of_a_tenant(context, connect):
    client = connect(context)
    assert list(client.summaries(purpose="support", subject="visitor/1")) == []
    options = {"purpose": "support", "current": True, "author": eunoe.visitor("visitor/1")}
    assert client.conversation(**options).id == client.conversation(**options).id


def test_own_only_leaves_out_a_joined_conversation(context, connect):
    client = connect(context)
    people = [eunoe.visitor("visitor/1"), eunoe.visitor("visitor/2")]
    own = client.create_conversation(*people, purposes=["support"]).id
    joined = client.create_conversation(*people[::-1], purposes=["support"]).id
    for own_only, expected in ((False, {own, joined}), (True, {own})):
        listed = client.summaries(purpose="support", subject="visitor/1", own_only=own_only)
        assert {it["id"] for it in listed} == expected


def test_a_name_follows_the_rule_that_the_sdks_share(person, context, connect):
    client = connect(context)
    visitor = eunoe.visitor("visitor/1")
    chat = client.conversation(name="hü🪁", author=visitor, **START)
    request_id = hashlib.sha256("3 hü🪁 visitor/1".encode()).hexdigest()
    assert client.create_conversation(visitor, purposes=["support"], request_id=request_id).id == chat.id
    assert client.conversation(name="hü🪁", author=visitor, purpose="support").id == chat.id
    own = connect(person("subject", "visitor/2"))
    assert own.conversation(name="help", **START).id == own.conversation(name="help", purpose="support").id


def test_a_summary_of_a_visitor_has_nothing_of_a_private_note(person, connect):
    visitor, agent = connect(person("subject", "visitor/1", agent="agent/1")), connect(person("agent", "agent/1"))
    assert list(visitor.summaries(purpose="support")) == []
    quiet, chat = (visitor.conversation(name=name, **START) for name in ("quiet", "help"))
    chat.send("question")
    desk = agent.conversation(id=chat.id, purpose="support")
    desk.send("answer")
    desk.send("note", private=True)
    newest, other = visitor.summaries(purpose="support")
    assert [newest[it] for it in ("id", "state", "preview", "unread")] == [chat.id, "open", "answer", 1]
    assert newest["preview_author"] == {"subject": "agent/1", "kind": "agent"}
    assert [other[it] for it in ("id", "preview", "preview_author", "unread")] == [quiet.id, "", None, 0]
    chat.mark_read()
    assert [it["unread"] for it in visitor.summaries(purpose="support")] == [0, 0]
