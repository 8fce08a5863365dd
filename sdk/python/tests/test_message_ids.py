"""A message's id means the same message to every caller, although their sequence numbers differ."""

import eunoe
from eunoe import types
from test_conversation import START

VISITOR = eunoe.visitor("visitor/1")
SUPPORT = {"purpose": "support"}


def test_a_platform_reads_edits_and_redacts_what_a_visitor_names(person, context, connect):
    client = connect(context)
    chat = connect(person("subject", "visitor/1")).conversation(name="help", **START)
    client.append(chat.id, eunoe.agent("tom"), "note", private=True, **SUPPORT)
    chat.send("my password")
    [shown] = chat.history()
    named = {"message_id": shown["id"], **SUPPORT}

    def texts():
        return [eunoe.text_of(it) for it in client.messages(chat.id, **SUPPORT)]

    assert (shown["seq"], client.get_message(chat.id, **named).seq) == (1, 2)
    client.edit(chat.id, VISITOR, "one", **named)
    assert texts() == ["note", "one"]
    client.edit(chat.id, VISITOR, "one", "two", **named)
    assert texts() == ["note", "one\ntwo"]
    client.redact(chat.id, reason="sensitive", **named)
    assert texts() == ["note", ""]
    assert client.get_message(chat.id, **named).redaction.reason == types.RedactionReason.REDACTION_REASON_SENSITIVE


def test_append_replies_to_a_message(context, chat, connect):
    client = connect(context)
    root = client.append(chat, VISITOR, "question", **SUPPORT).message_id
    reply = client.append(chat, eunoe.agent("tom"), "answer", parent_id=root, **SUPPORT).message_id
    assert client.get_message(chat, message_id=reply, **SUPPORT).parent_message_id == root
