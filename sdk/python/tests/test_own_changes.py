"""An author edits and redacts their messages through the conversation object."""

import pytest

import eunoe
from conftest import POLICY
from eunoe import errors
from test_conversation import START
from test_conversation_events import OPTIONS, texts


def test_a_visitor_changes_only_their_own_messages_and_only_if_the_policy_allows_it(
    cluster, context, person, connect, tmp_path
):
    chat = connect(person("subject", "visitor/1")).conversation(current=True, **START)
    mine = chat.send("Helo")["id"]
    others = connect(context).conversation(id=chat.id, purpose="support", author=eunoe.agent("tom")).send("Hi")["id"]
    with pytest.raises(errors.PermissionDeniedError, match="ROLE"):
        chat.edit(mine, "Hello")
    (tmp_path / "policy.toml").write_text(POLICY.replace("tokens = { ", "tokens = { own_changes = true, "))
    cluster.run("policy", "apply", tmp_path / "policy.toml", "--tenant", context.tenant)
    edit = chat.edit(mine, "Hello", expected_edits=0)
    assert (edit["id"], edit["seq"], edit["edits"], texts(chat.history())) == (mine, 1, 1, ["Hello", "Hi"])
    for change in (lambda: chat.edit(others, "Bye"), lambda: chat.redact(others)):
        with pytest.raises(errors.PermissionDeniedError, match="NOT_THE_AUTHOR"):
            change()
    chat.redact(mine)
    assert texts(chat.history()) == ["", "Hi"] and chat.history()[0]["redaction"]["reason"] == "withdrawn"


def test_an_older_edit_does_not_overwrite_a_newer_one(context, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    sent = opened.send("0")["id"]
    [shown] = opened.history()
    for is_replay in (False, True):
        assert opened.edit(sent, "newer", expected_edits=0, request_id="once")["replayed"] == is_replay
    with pytest.raises(errors.AbortedError, match="EDITS_DIFFER") as raised:
        opened.edit(shown, "older")
    assert not raised.value.retryable and texts(opened.history()) == ["newer"]


def test_a_send_that_is_repeated_after_an_edit_needs_the_present_content(context, chat, connect):
    opened = connect(context).conversation(id=chat, **OPTIONS)
    opened.edit(opened.send("old", request_id="once"), "new")
    assert opened.send("new", request_id="once")["replayed"]
    with pytest.raises(eunoe.EunoeError, match="EDITED_SINCE"):
        opened.send("other", request_id="once")
    assert texts(opened.history()) == ["new"]
