"""A wrong argument gives a typed error that names it and says what to pass."""

import inspect
import re
from dataclasses import replace

import pytest
from google.protobuf.any_pb2 import Any
from google.protobuf.internal.enum_type_wrapper import EnumTypeWrapper
from google.rpc import error_details_pb2

import eunoe
from eunoe import errors, types
from test_scripted_node import CHAT, ScriptedNode, status

VISITOR = eunoe.visitor("visitor/1")
SUPPORT = {"purpose": "support"}
SHOWN = {"notice": "chat"}
# The method, its other arguments, the argument that is an enum, and the RPC.
ENUMS = [
    ("create_conversation", {"purposes": ["support"]}, "profile", "CreateConversation"),
    ("redact", {"conversation": CHAT, "seq": 1, **SUPPORT}, "reason", "RedactMessage"),
    ("erase_subject", {"subject": "a"}, "reason", "RequestErasure"),
    ("erase_conversation", {"conversation": CHAT}, "reason", "RequestErasure"),
    ("restrict", {"subject": "a"}, "ground", "RestrictSubject"),
    ("record_consent", {"subject": "a", **SUPPORT, **SHOWN}, "method", "RecordConsent"),
    ("consent", {"subject": "a", "purposes": ["support"], **SHOWN}, "method", "RecordConsent"),
    ("conversation", {"name": "a", "consent": ["support"], **SUPPORT, **SHOWN}, "method", "StartConversation"),
    ("wait_for_erasure", {"erasure_id": CHAT, "timeout": 0}, "state", "GetErasure"),
]


def enum_arguments():
    """Reads the source, because an enum's annotation is an ordinary object at run time."""
    found = {}
    for name, method in inspect.getmembers(eunoe.AsyncClient, inspect.isfunction):
        for argument, kind in re.findall(r"(\w+): types\.(\w+)", inspect.getsource(method).partition('"""')[0]):
            if isinstance(getattr(types, kind), EnumTypeWrapper) and not name.startswith("_"):
                found[name, argument] = getattr(types, kind)
    return found


def test_the_table_has_every_enum_argument():
    assert {(name, argument) for name, _, argument, _ in ENUMS} == enum_arguments().keys()


@pytest.mark.parametrize(("name", "others", "argument", "rpc"), ENUMS, ids=[it[0] for it in ENUMS])
def test_an_enum_accepts_its_labels_and_lists_them(context, serve, connect, name, others, argument, rpc):
    node = ScriptedNode()
    call = getattr(connect(replace(context, endpoints=[serve(node)])), name)
    (unspecified, _), *values = enum_arguments()[name, argument].items()
    labels = [full.removeprefix(unspecified.removesuffix("UNSPECIFIED")).lower() for full, _ in values]
    for label, (full, number) in zip(labels, values, strict=True):
        for value in (label, full, number):
            node.script["RecordNoticeShown"] = [types.RecordNoticeShownResponse()]
            if name == "wait_for_erasure":
                node.script[rpc] = [types.GetErasureResponse(erasure={"state": number})]
                assert call(**others, **{argument: value}).state == number
            else:
                node.script[rpc] = [getattr(types, f"{rpc}Response")()]
                call(**others, **{argument: value})
                assert getattr(node.requests[-1][1], argument) == number
    node.requests.clear()
    for wrong in ("jane", "unspecified", "", None, 1.5):
        with pytest.raises(errors.InvalidArgumentError) as raised:
            call(**others, **{argument: wrong})
        assert (raised.value.field, raised.value.message) == (argument, f"expected one of {', '.join(labels)}")
    assert node.requests == []


def test_a_mistake_names_its_argument_and_the_remedy(person, context, connect):
    client = connect(context)
    chat = client.conversation(name="a", author=VISITOR, consent=["support"], method="form", **SUPPORT, **SHOWN)
    reader = client.conversation(id=chat.id, **SUPPORT)
    ref = eunoe.by_ref("jane")
    mistakes = [
        (lambda: client.append(ref, VISITOR, "a", **SUPPORT), "conversation_id", "get_conversation"),
        (lambda: client.typing(ref, VISITOR), "conversation_id", "get_conversation"),
        (lambda: client.upload(ref, VISITOR, b"a", **SUPPORT), "conversation_id", "get_conversation"),
        (lambda: client.append(chat, VISITOR, "a", **SUPPORT), "conversation_id", "conversation's id"),
        (lambda: client.get_conversation(chat, **SUPPORT), "conversation", "by_ref"),
        (lambda: client.erase_conversation(7, reason="unlawful"), "conversation", "by_ref"),
        (lambda: client.append(chat.id, "jane", "a", **SUPPORT), "author", "eunoe.visitor"),
        (lambda: client.edit(chat.id, 1, "jane", "a", **SUPPORT), "author", "eunoe.visitor"),
        (lambda: client.upload(chat.id, "jane", b"a", **SUPPORT), "author", "eunoe.visitor"),
        (lambda: client.conversation(name="a", author="jane", **SUPPORT), "author", "eunoe.visitor"),
        (lambda: client.typing(chat.id, "jane"), "participant", "eunoe.visitor"),
        (lambda: client.create_conversation("jane", purposes=["support"]), "participants", "eunoe.visitor"),
        (lambda: client.append(chat.id, VISITOR, b"jane", **SUPPORT), "parts", "eunoe.data"),
        (lambda: chat.send({"type": "image"}), "parts", "DataPart"),
        (lambda: chat.send({"type": "data", "content_type": "a/b", "base64": "jane?"}), "parts", "Base64"),
        (lambda: client.get_message(chat.id, **SUPPORT), "message_id", "either"),
        (lambda: client.get_message(chat.id, 1, message_id=CHAT, **SUPPORT), "message_id", "either"),
        (lambda: client.edit(chat.id, 1, VISITOR, "a", message_id=CHAT, **SUPPORT), "message_id", "either"),
        (lambda: client.edit(chat.id, VISITOR, "a", **SUPPORT), "seq", "sequence number"),
        (lambda: client.redact(chat.id, "abuse", message_id=CHAT, **SUPPORT), "reason", "keyword"),
        (lambda: list(client.summaries(**SUPPORT)), "subject", "subject="),
        (lambda: client.conversation(name="a", consent=["support"], **SUPPORT, **SHOWN), "method", "checkbox"),
        (lambda: client.conversation(name="a", **SUPPORT), "author", "author="),
        (lambda: client.conversation(name="a", **SUPPORT, **SHOWN), "author", "author="),
        (lambda: client.conversation(current=True, **SUPPORT), "author", "author="),
        (lambda: client.consent(purposes=["support"], method="form", **SHOWN), "subject", "subject="),
        (lambda: client.consent(purposes="support", method="form", **SHOWN), "purposes", "list"),
        (lambda: client.consent(purposes=[], method="form", **SHOWN), "purposes", "name the purposes"),
        (lambda: reader.send("a"), "author", "author="),
        (reader.mark_read, "author", "author="),
    ]
    for call, field, remedy in mistakes:
        with pytest.raises(errors.InvalidArgumentError) as raised:
            call()
        assert raised.value.field == field and remedy in raised.value.message
        assert "jane" not in str(raised.value)


def test_a_dictionary_still_stands_for_a_message(client, chat):
    author = {"subject": "visitor/1", "kind": "PARTICIPANT_KIND_VISITOR"}
    client.append(chat, author, {"text": "a"}, **SUPPORT)
    assert eunoe.text_of(client.get_message({"id": chat}, 1, **SUPPORT)) == "a"


def test_an_unknown_key_or_option_is_refused_and_named(context, client, chat, connect):
    own, mark = connect(context), {"visibility": "jane"}
    opened = own.conversation(id=chat, author=VISITOR, **SUPPORT)
    ack = opened.send("a")
    message = {"conversation_id": chat, "author": VISITOR, "parts": [{"text": "a"}], **SUPPORT}
    mistakes = [
        (lambda: opened.send({"type": "text", "text": "a", **mark}), "parts"),
        (lambda: opened.send({"type": "quote", "message_id": ack["id"], **mark}), "parts"),
        (lambda: opened.send({"type": "data", "content_type": "a/b", "base64": "", **mark}), "parts"),
        (lambda: opened.send({"text": "a", **mark}), "parts"),
        (lambda: opened.send({"data": {"content_type": "a/b", **mark}}), "parts"),
        (lambda: opened.edit(ack | mark, "b"), "message"),
        (lambda: opened.redact(ack | mark), "message"),
        (lambda: opened.download({"id": CHAT, **mark}), "attachment_id"),
        (lambda: own.append(chat, {"subject": "a", **mark}, "a", **SUPPORT), "author"),
        (lambda: own.get_conversation({"id": chat, **mark}, **SUPPORT), "conversation"),
        (lambda: own.append_many([message | mark]), "messages"),
        (lambda: own.append_atomically([message | mark]), "messages"),
    ]
    for call, field in mistakes:
        with pytest.raises(errors.InvalidArgumentError) as raised:
            call()
        assert (raised.value.field, raised.value.message) == (field, "unknown key 'visibility'")
    with pytest.raises(TypeError, match="visibility"):
        opened.send("a", **mark)
    assert [it["text"] for it in opened.history()] == ["a"]
    opened.redact(opened.edit(ack, "b"))


def test_a_context_without_a_tenant_is_named_as_the_cause(context, serve, connect):
    node = ScriptedNode()
    node.script["GetConversation"] = [refusal("tenant", "tenant: too short", "too short")]
    client = connect(replace(context, tenant="", endpoints=[serve(node)]))
    with pytest.raises(errors.InvalidArgumentError, match=r"\(tenant\): the context has no tenant, so pass tenant="):
        client.get_conversation(CHAT, **SUPPORT)


def refusal(field, message, description):
    refused = status("INVALID_ARGUMENT", "INVALID_FIELD", "no_effect")
    refused.message = message
    violations = Any()
    violations.Pack(error_details_pb2.BadRequest(field_violations=[{"field": field, "description": description}]))
    refused.details.append(violations)
    return refused


@pytest.mark.parametrize("message", ["must have 1 to 64 bytes", "purpose: must have 1 to 64 bytes"])
def test_an_error_names_its_field_once_with_old_and_new_nodes(context, serve, connect, message):
    node = ScriptedNode()
    node.script["GetConversation"] = [refusal("purpose", message, "must have 1 to 64 bytes")]
    with pytest.raises(errors.InvalidArgumentError) as raised:
        connect(replace(context, endpoints=[serve(node)])).get_conversation(CHAT, purpose="")
    assert str(raised.value) == "INVALID_FIELD (purpose): must have 1 to 64 bytes"
