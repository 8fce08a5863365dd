"""Replies and annotations in conversation objects, their events and the tenant's changes."""

import json

import pytest

import eunoe
from eunoe import errors, types
from test_conversation import START
from test_conversation_events import OPTIONS, VISITOR, Recorder, fill, texts

AGENT = eunoe.agent("agent/1")
WITHDRAWN = types.RedactionReason.REDACTION_REASON_WITHDRAWN


def values(message):
    return [it["value"] for it in message["annotations"]]


def until_values(seen, expected):
    seen.until(lambda: seen.view and [values(it) for it in seen.view[-1]["messages"]] == expected)


def vote_often(client, chat, message_id, count):
    fields = {"conversation_id": chat, "author": VISITOR, "purpose": "support", "parent_message_id": message_id}
    client.append_atomically(
        types.MessageInput(annotation={"name": "vote", "value": str(number)}, **fields) for number in range(count)
    )


def test_the_history_has_the_replies_and_annotations_of_the_nodes_views(context, client, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    desk = connect(context).conversation(id=chat, purpose="support", author=AGENT)
    root = opened.send("question")["id"]
    reply = desk.send("answer", parent_id=root)["id"]
    opened.send("other", parent_id=None)
    opened.annotate(root, "vote", "down")
    desk.annotate(root, "vote", "public")
    desk.annotate(root, "vote", "private", private=True)
    opened.annotate(root, "vote", "up")
    opened.annotate(root, "flag", "red")
    opened.annotate(root, "flag", "")
    ack = opened.annotate(reply, "stars", "5", request_id="stars")
    assert opened.annotate(reply, "stars", "5", request_id="stars") == {**ack, "replayed": True}

    first, second, third = history = desk.history()
    assert [(it["parent_id"], it["replies"], it["annotation"]) for it in history] == [
        (None, 1, None),
        (root, 0, None),
        (None, 0, None),
    ]
    assert values(first) == ["public", "private", "up"]
    assert second["annotations"] == [
        {
            "name": "stars",
            "value": "5",
            "author": "visitor/1",
            "subject": "visitor/1",
            "kind": "visitor",
            # The visitor's number does not count the private annotation.
            "seq": ack["seq"] + 1,
            "private": False,
        }
    ]
    assert (desk.roots(), desk.thread(root), desk.thread(third["id"])) == ([first, third], [second], [])
    assert json.loads(json.dumps(history)) == history
    for call in (lambda: opened.thread(None), lambda: opened.annotate(root, "vote", None)):
        with pytest.raises(errors.InvalidArgumentError):
            call()

    client.redact(chat, first["annotations"][-1]["seq"], WITHDRAWN, purpose="support")
    assert values(desk.history()[0]) == values(desk.roots()[0]) == ["public", "private"]
    with pytest.raises(errors.FailedPreconditionError, match="PARENT_NESTED"):
        opened.send("nested", parent_id=reply)
    with pytest.raises(errors.NotFoundError):
        opened.thread("0" * 32)
    for call in (lambda: opened.thread(""), lambda: opened.annotate("", "vote", "up")):
        with pytest.raises(errors.InvalidArgumentError):
            call()


def test_a_redaction_takes_the_annotations_from_an_open_view(context, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    root = opened.send("Hallo")["id"]
    opened.annotate(root, "translation", "Hello")
    seen = Recorder(opened, "view")
    until_values(seen, [["Hello"]])
    opened.redact(root)
    # The message and its annotation change in two events.
    seen.until(lambda: seen.view[-1]["messages"][0]["state"] == "redacted")
    until_values(seen, [[]])
    assert seen.view[-1]["messages"] == opened.history() == opened.roots()
    with pytest.raises(errors.FailedPreconditionError, match="MESSAGE_REDACTED"):
        opened.annotate(root, "translation", "Hello")


def test_roots_has_all_pages_and_reports_more_annotations(context, client, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    root = opened.send("0")["id"]
    for _ in range(2):
        vote_often(client, chat, root, 150)
    numbers = fill(client, chat, 1_000)
    roots = opened.roots()
    assert texts(roots) == ["0", *numbers]
    assert (values(roots[0]), roots[0]["more_annotations"], roots[1]["more_annotations"]) == (["149"], True, False)


def test_only_the_event_annotation_has_annotations(context, client, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    root = opened.send("1")["id"]
    opened.annotate(root, "vote", "down")
    seen = Recorder(opened, "message", "annotation", "view", "closed")
    until_values(seen, [["down"]])
    newest = opened.annotate(root, "vote", "up")
    opened.send("2", parent_id=root)
    until_values(seen, [["up"], []])
    assert seen.view[-1]["messages"] == opened.history()
    client.redact(chat, newest["seq"], WITHDRAWN, purpose="support")
    until_values(seen, [[], []])
    opened.end()
    seen.until(lambda: seen.closed)
    assert texts(seen.message) == texts(opened.follow()) == ["1", "2"]
    assert [(it["parent_id"], it["annotation"]["value"]) for it in seen.annotation] == [(root, "down"), (root, "up")]


def test_the_view_reads_past_pages_that_have_only_annotations(context, client, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    vote_often(client, chat, opened.send("1")["id"], 170)
    vote_often(client, chat, opened.send("2")["id"], 120)
    seen = Recorder(opened, "view")
    until_values(seen, [["169"], ["119"]])
    assert [(it["state"], it["has_older"]) for it in seen.view] == [("loading", False), ("open", False)]


def test_a_visitor_rates_after_closing(person, connect, monkeypatch):
    for flavour in ("aio", "sync"):
        monkeypatch.setattr(f"eunoe.{flavour}._subscription._CLOSED_POLL_SECONDS", 3_600)
    chat = connect(person("subject", "visitor/1", agent="agent/1")).conversation(name="help", **START)
    desk = connect(person("agent", "agent/1")).conversation(id=chat.id, purpose="support")
    desk.send("note", private=True)
    answer = desk.send("answer")["id"]
    desk.annotate(answer, "review", "secret", private=True)
    seen = Recorder(chat, "view")
    seen.until_view("open", ["answer"])
    desk.end()
    seen.until_view("closed", ["answer"])
    closed_at = len(seen.view) - 1
    for value in ("4", "", "5"):
        chat.annotate(answer, "stars", value)
        until_values(seen, [[value] if value else []])
    assert {it["state"] for it in seen.view[closed_at:]} == {"closed"}
    assert seen.view[-1]["messages"] == chat.history() == chat.roots()
    assert values(desk.history()[1]) == ["secret", "5"]
    with pytest.raises(errors.FailedPreconditionError, match="CLOSED"):
        chat.send("reply", parent_id=answer)
