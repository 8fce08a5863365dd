"""What a store of threads needs: atomic batches, own references, titles and an order by activity."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import eunoe
from eunoe import errors, types

VISITOR, AGENT = eunoe.visitor("visitor/1"), eunoe.agent("agent/1")
SUPPORT = {"purpose": "support"}
WITHDRAWN = types.RedactionReason.REDACTION_REASON_WITHDRAWN


def batch(chat, *texts):
    return [eunoe.message(chat, VISITOR, text, request_id=text[:20], **SUPPORT) for text in texts]


def texts(client, chat):
    return [eunoe.text_of(message) for message in client.messages(chat, page_size=1_000, **SUPPORT)]


def refusal(call, *arguments, **options):
    with pytest.raises(eunoe.EunoeError) as raised:
        call(*arguments, **options)
    return raised.value.reason, raised.value.field


def test_a_refused_batch_stores_nothing(client, chat):
    append, other = client.append_atomically, client.create_conversation(VISITOR, purposes=["support"]).id
    assert [ack.seq for ack in append(batch(chat, "a", "b"), expected_head_seq=0)] == [1, 2]
    assert [(ack.seq, ack.replayed) for ack in append(batch(chat, "a", "b"), expected_head_seq=0)] == [(1, 1), (2, 1)]
    assert refusal(append, batch(chat, "c"), expected_head_seq=1) == ("HEAD_DIFFERS", "expected_head_seq")
    assert refusal(append, batch(chat, "c", "b"))[0] == "REQUEST_ID_REUSED"
    unknown = eunoe.message(chat, VISITOR, "d", purpose="unknown")
    assert refusal(append, [*batch(chat, "c"), unknown])[1] == "messages[1].purpose"
    assert refusal(append, batch(chat, "c") + batch(other, "d"))[1] == "messages[1].conversation_id"
    for messages in ([], batch(chat, *map(str, range(201))), batch(chat, *(it * 250_000 for it in "cde"))):
        assert refusal(append, messages)[1] == "messages"
    assert (texts(client, chat), texts(client, other)) == (["a", "b"], [])
    assert append(batch(chat, *(it * 250_000 for it in "cd")))[-1].seq == 4


def test_concurrent_batches_do_not_interleave_and_one_wins_a_head(client, chat):
    def append(name, head=None):
        try:
            return client.append_atomically(batch(chat, *(f"{name}{n}" for n in range(200))), expected_head_seq=head)
        except errors.AbortedError:
            return None

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(append, "abcd"))
        assert sum(map(bool, pool.map(append, "efgh", [800] * 4))) == 1
    stored = texts(client, chat)
    assert len(stored) == 1_000
    assert stored == [f"{first[0]}{n}" for first in stored[::200] for n in range(200)]


@pytest.mark.parametrize("profile", [types.Profile.PROFILE_SUPPORT, types.Profile.PROFILE_PEER])
def test_a_reference_names_a_message_until_its_person_is_erased(client, profile):
    chat = client.create_conversation(VISITOR, AGENT, purposes=["support"], profile=profile).id
    client.append_atomically(batch(chat, "a", "b"))
    client.edit(chat, "b", VISITOR, "edited", **SUPPORT)
    assert client.redact(chat, "a", WITHDRAWN, **SUPPORT).seq == 1
    assert eunoe.text_of(client.get_message(chat, "b", **SUPPORT)) == "edited"
    unknown = refusal(client.get_message, chat, "c", **SUPPORT)
    assert unknown == ("NOT_FOUND", "message") and refusal(client.get_message, chat, "", **SUPPORT)[1] == "message_ref"
    client.wait_for_erasure(client.erase_subject("visitor/1", urgent=True).erasure.id, timeout=120)
    assert refusal(client.get_message, chat, "b", **SUPPORT) == refusal(client.get_message, chat, "c", **SUPPORT)


def test_a_title_changes_unless_it_is_held(cluster, context, client):
    chat = client.create_conversation(VISITOR, purposes=["support"], external_ref="ref", title="old").id
    changed = client.update_conversation(chat, title="Grüße", fields={"a": "b"}, **SUPPORT)
    assert (changed.title, changed.external_ref, dict(changed.fields)) == ("Grüße", "ref", {"a": "b"})
    assert client.update_conversation(chat, add_labels=["vip"], **SUPPORT).title == "Grüße"
    assert refusal(client.update_conversation, chat, title="x" * 1_025, fields={"a": "c"}, **SUPPORT)[1] == "title"
    cluster.hold(context.tenant, "visitor/1")
    assert refusal(client.update_conversation, chat, title="", fields={"b": "c"}, **SUPPORT)[0] == "LEGAL_HOLD"
    stored = client.get_conversation(eunoe.by_ref("ref"), **SUPPORT)
    assert (stored.title, dict(stored.fields)) == ("Grüße", {"a": "b"})


def test_conversations_are_listed_by_their_last_message(client):
    def listed():
        return [it.id for it in client.conversations("visitor/1", by_activity=True, page_size=2, **SUPPORT)]

    chats = [client.create_conversation(VISITOR, purposes=["support"]).id for _ in range(5)]
    times = {chat: client.append(chat, VISITOR, "text", **SUPPORT).time.ToNanoseconds() for chat in chats[::-1]}
    expected = sorted(chats, key=lambda chat: (times[chat], chat), reverse=True)
    assert listed() == expected
    client.erase_conversation(expected.pop(1), reason=types.ErasureReason.ERASURE_REASON_SUBJECT_REQUEST)
    assert listed() == expected
    client.restrict("visitor/1", types.RestrictionGround.RESTRICTION_GROUND_ACCURACY)
    assert refusal(listed)[0] == "RESTRICTED"
