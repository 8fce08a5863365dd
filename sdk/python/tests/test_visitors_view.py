"""A platform's object whose author is a visitor has what that visitor's token would get."""

import json
from dataclasses import replace

import pytest

import eunoe
from eunoe import errors
from proxy import Proxy
from test_conversation import START
from test_conversation_events import OPTIONS, VISITOR, Recorder, texts

AGENT = eunoe.agent("agent/1")


@pytest.fixture
def desk(client, chat):
    return client.conversation(id=chat, purpose="support", author=AGENT)


def numbered(messages):
    return [(it["seq"], it["text"]) for it in messages]


def test_its_calls_have_no_note_and_the_visitors_numbers(context, chat, desk, connect):
    note = desk.send("secret", files=[eunoe.File("secret.txt", b"secret")], private=True)["id"]
    [attachment] = desk.history()[0]["attachments"]
    page = connect(context).conversation(id=chat, **OPTIONS)
    question = page.send("question", files=[eunoe.File("a.txt", b"own")])
    desk.send("secret", private=True, parent_id=question["id"])
    desk.annotate(question["id"], "risk", "secret", private=True)
    answer = desk.send("answer", parent_id=question["id"])
    assert (question["seq"], answer["seq"], page.annotate(answer["id"], "vote", "up")["seq"]) == (1, 5, 3)
    assert numbered(page.history()) == [(1, "question"), (2, "answer")]
    assert numbered(page.thread(question["id"])) == [(2, "answer")]
    [root] = page.roots()
    assert (root["seq"], root["replies"], root["annotations"]) == (1, 1, [])
    assert page.download(root["attachments"][0]) == b"own"
    assert page.edit(root, "edited")["seq"] == 1
    for call in (
        lambda: page.download(attachment),
        lambda: page.thread(note),
        lambda: page.redact(note),
        lambda: page.edit(note, "text"),
    ):
        with pytest.raises(errors.NotFoundError):
            call()
    for call in (
        lambda: page.send("reply", parent_id=note),
        lambda: page.annotate(note, "vote", "up"),
        lambda: desk.send(eunoe.quote(note), "answer"),
    ):
        with pytest.raises(errors.FailedPreconditionError, match="PARENT_IS_PRIVATE"):
            call()
    assert texts(desk.history()) == ["secret", "edited", "secret", "answer"]


def test_its_events_have_no_note_and_the_visitors_numbers(context, client, chat, desk, connect):
    desk.send("secret", private=True)
    desk.send("one")
    with Proxy(context.endpoints[0]) as proxy:
        page = connect(replace(context, endpoints=[proxy.address])).conversation(id=chat, **OPTIONS)
        seen, followed = Recorder(page, "message", "change", "view"), page.follow()
        seen.until_view("open", ["one"])
        note = desk.send("secret", private=True)["id"]
        desk.edit(note, "more secret")
        desk.send("two")
        seen.until_texts("one", "two")
        proxy.cut()
        desk.send("secret", private=True)
        desk.send("three")
        seen.until_view("open", ["one", "two", "three"])
        desk.mark_read()
        page.mark_read(2)
        expected = [{"participant": {"subject": "agent/1", "kind": "agent"}, "seq": 3}]
        expected += [{"participant": {"subject": "visitor/1", "kind": "visitor"}, "seq": 2}]
        seen.until(lambda: sorted(seen.view[-1]["read_markers"], key=str) == expected)
        desk.close_conversation()
        seen.until_view("closed", ["one", "two", "three"])
        assert numbered(followed) == numbered(seen.message) == [(1, "one"), (2, "two"), (3, "three")]
    assert "secret" not in json.dumps(seen.view) and seen.change == []
    markers = client.get_conversation(chat, purpose="support").read_markers
    assert {it.participant.subject: it.seq for it in markers} == {"agent/1": 6, "visitor/1": 4}


@pytest.mark.parametrize(
    "naming", [{"name": "help"}, {"ref": "ticket"}, {"current": True}, {"current": True, "defer_creation": True}]
)
def test_every_opening_gives_the_visitors_view(context, client, connect, naming):
    page = connect(context).conversation(**naming, **OPTIONS)
    page.send("question")
    client.append(page.id, AGENT, "secret", purpose="support", private=True)
    assert texts(page.history()) == ["question"]
    assert texts(client.conversation(id=page.id, purpose="support").history()) == ["question", "secret"]


def test_a_stranger_does_not_find_the_conversation(context, chat, connect):
    client = connect(context)
    with pytest.raises(errors.NotFoundError):
        client.conversation(id=chat, purpose="support", author=eunoe.visitor("stranger"))
    with pytest.raises(errors.InvalidArgumentError, match=r"\(author\)"):
        client.conversation(id=chat, purpose="support", author=eunoe.visitor(""))


def test_a_visitors_token_may_name_them_as_the_author(person, connect):
    page = connect(person("subject", VISITOR.subject)).conversation(name="help", author=VISITOR, **START)
    seen = Recorder(page, "view")
    assert page.send("question")["seq"] == 1
    seen.until_view("open", ["question"])


@pytest.mark.parametrize("subject", ["visitor/1", "visitor/1 "])
def test_an_agent_reads_their_own_ticket_as_its_visitor(context, chat, desk, connect, subject):
    desk.send("secret", private=True)
    own = connect(context).conversation(id=chat, purpose="support", author=eunoe.agent(subject))
    seen = Recorder(own, "view")
    assert own.send("complaint")["seq"] == 1
    assert numbered(own.history()) == [(1, "complaint")]
    seen.until_view("open", ["complaint"])
    other = connect(context).conversation(id=chat, purpose="support", author=eunoe.agent("Visitor/1"))
    assert texts(other.history()) == ["secret", "complaint"]


def test_an_agent_reads_a_linked_visitors_ticket_as_that_visitor(cluster, context, client, tmp_path):
    purpose = 'name = "support", description = "Help", basis = "contract", categories = ["messages"], linking = true'
    policy = f'controller = {{ name = "Shop", contact = "privacy@shop.example" }}\npurpose = [{{ {purpose} }}]'
    (tmp_path / "policy.toml").write_text(policy)
    cluster.run("policy", "apply", tmp_path / "policy.toml", "--tenant", context.tenant)
    ben = eunoe.agent("agent/ben")
    chat = client.create_conversation(VISITOR, AGENT, ben, purposes=["support"]).id
    cluster.run("subject", "link", VISITOR.subject, ben.subject, "--tenant", context.tenant)
    client.append(chat, AGENT, "secret", purpose="support", private=True)
    client.append(chat, AGENT, "answer", purpose="support")
    own = client.conversation(id=chat, purpose="support", author=ben)
    assert own.send("thanks")["seq"] == 2
    assert numbered(own.history()) == [(1, "answer"), (2, "thanks")]

    # A link grants no access, so until the agent takes part they get neither view.
    without_ben = client.create_conversation(VISITOR, AGENT, purposes=["support"]).id
    with pytest.raises(errors.NotFoundError) as refusal:
        client.conversation(id=without_ben, purpose="support", author=ben)
    assert refusal.value.reason == "VISITOR_WITHOUT_ACCESS"
    assert client.conversation(id=without_ben, purpose="support", author=eunoe.agent("agent/eva")).id == without_ben


def test_a_search_as_the_visitor_has_no_note(client, chat, desk):
    desk.send("kite secret", private=True)
    desk.send("kite")
    name = eunoe.types.ConversationName(id=chat, as_visitor=VISITOR.subject)
    hits = client.search("kite", purpose="support", conversation=name)
    assert [(it.message.seq, eunoe.text_of(it.message)) for it in hits] == [(1, "kite")]
