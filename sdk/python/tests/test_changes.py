import time
from datetime import UTC, datetime, timedelta

import pytest

import eunoe
from eunoe import errors

VISITOR = eunoe.visitor("visitor/1")


class Started(dict):
    """Positions that call a function when the first one is saved."""

    def __init__(self, action):
        self._action = action

    def __setitem__(self, key, value):
        is_first = not self
        super().__setitem__(key, value)
        if is_first:
            self._action()


def take(changes, count):
    return [(it["conversation_id"], it["message"]["text"]) for it in (next(changes) for _ in range(count))]


def steps(changes, count):
    return [(it["kind"], it["seq"]) for it in (next(changes) for _ in range(count))]


def write_old(client, *texts):
    """Returns a new conversation whose messages are an hour old."""
    then = datetime.now(UTC) - timedelta(hours=1)
    request = eunoe.types.CreateConversationRequest(
        profile="PROFILE_SUPPORT", participants=[VISITOR], purposes=["support"], create_time=then
    )
    chat = client.services.chat.create_conversation(request).conversation.id
    client.append_atomically(eunoe.message(chat, VISITOR, it, purpose="support", time=then) for it in texts)
    return chat


@pytest.mark.parametrize("history", [False, True])
def test_only_the_history_has_old_messages_and_every_reader_hears_of_removals(context, client, connect, history):
    chat = write_old(client, "old")
    positions = Started(lambda: client.append(chat, VISITOR, "new", purpose="support"))
    changes = connect(context).changes(purpose="support", positions=positions, **({"history": True} if history else {}))
    expected = [("message", 1)] * history + [("message", 2)]
    assert steps(changes, len(expected)) == expected
    client.edit(chat, 2, VISITOR, "newer", purpose="support")
    assert steps(changes, 1) == [("edited", 2)]
    client.redact(chat, 2, "sensitive", purpose="support")
    assert steps(changes, 1) == [("removed", 2)]
    client.erase_subject(VISITOR.subject)
    assert next(changes) == {"kind": "removed", "conversation_id": chat, "seq": None, "message": None}


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_cancelled_erasure_restores_the_handled_messages(context, client, chat, connect, is_interrupted):
    positions = Started(lambda: client.append(chat, VISITOR, "refund", purpose="support"))
    changes = connect(context).changes(purpose="support", positions=positions)
    assert steps(changes, 1) == [("message", 1)]
    erasure = client.erase_subject(VISITOR.subject, hold_seconds=3_600).erasure
    assert steps(changes, 1) == [("removed", None)]
    client.cancel_erasure(erasure.id)
    client.wait_for_erasure(erasure.id, state="cancelled", timeout=150)
    client.append(chat, VISITOR, "new", purpose="support")
    if is_interrupted:
        changes = connect(context).changes(purpose="support", positions=dict(positions))
        assert steps(changes, 1) == [("removed", None)]
    assert steps(changes, 2) == [("restored", 1), ("message", 2)]


def test_the_positions_that_0_4_0_saved_for_new_messages_continue(context, client, connect):
    untouched, chat = write_old(client, "old"), write_old(client, "one", "two", "three")
    client.append(untouched, VISITOR, "new", purpose="support")
    positions = {"stream": f"{round(time.time() - 600) * 1_000} AQIDBA", chat: "2"}
    changes = connect(context).changes(purpose="support", positions=positions)
    taken = {chat: [], untouched: []}
    for change in (next(changes) for _ in range(5)):
        taken[change["conversation_id"]].append((change["kind"], change["seq"]))
    assert taken == {
        chat: [("removed", None), ("restored", 1), ("restored", 2), ("message", 3)],
        untouched: [("message", 2)],
    }
    client.append(chat, VISITOR, "four", purpose="support")
    assert steps(changes, 1) == [("message", 4)]


def test_the_positions_that_0_4_0_saved_for_a_copy_continue(context, client, connect):
    chat, positions = write_old(client, "one"), {}
    changes = connect(context).changes(purpose="support", positions=positions, history=True)
    assert steps(changes, 1) == [("message", 1)]
    client.append(chat, VISITOR, "two", purpose="support")
    assert steps(changes, 1) == [("message", 2)]
    old = {key: f"complete {value}" for key, value in positions.items()}
    client.append(chat, VISITOR, "three", purpose="support")
    assert steps(connect(context).changes(purpose="support", positions=old), 2) == [("message", 2), ("message", 3)]


def test_a_restart_repeats_only_the_page_that_was_not_handled(context, client, chat, connect, tmp_path):
    def send(conversation, *texts):
        for text in texts:
            client.append(conversation, VISITOR, text, purpose="support")

    first, positions = connect(context), Started(lambda: send(chat, "one", "two"))
    changes = first.changes(purpose="support", positions=positions)
    assert take(changes, 2) == [(chat, "one"), (chat, "two")]
    send(chat, "three")
    assert take(changes, 1) == [(chat, "three")]
    first.close()
    eunoe.file_positions(tmp_path / "positions").update(positions)

    other = client.create_conversation(VISITOR, purposes=["support"]).id
    send(chat, "four")
    send(other, "five")
    saved = eunoe.file_positions(tmp_path / "positions")
    changes = connect(context).changes(purpose="support", positions=saved)
    taken = take(changes, 3)
    assert [text for id, text in taken if id == chat] == ["three", "four"] and (other, "five") in taken
    send(other, "six")
    assert take(changes, 1) == [(other, "six")]
    assert set(saved) == {chat, other, "stream"}


def test_a_busy_conversation_does_not_delay_another_without_end(context, client, chat, connect):
    other = client.create_conversation(VISITOR, purposes=["support"]).id

    def send(*conversations):
        for conversation in conversations:
            client.append(conversation, VISITOR, "text", purpose="support")

    changes = connect(context).changes(purpose="support", positions=Started(lambda: send(*[chat] * 50)))
    assert take(changes, 1) == [(chat, "text")]
    send(other)
    for _ in range(200):
        if next(changes)["conversation_id"] == other:
            return
        send(chat)
    pytest.fail("only the busy conversation was read")


@pytest.mark.parametrize(("value", "field"), [("", "positions"), ("a b", "positions"), ("nonsense", "position")])
def test_a_damaged_position_is_refused(context, chat, connect, value, field):
    with pytest.raises(errors.InvalidArgumentError) as raised:
        next(connect(context).changes(purpose="support", positions={"stream": value}))
    assert raised.value.field == field


def test_file_positions_stay_in_their_directory(tmp_path):
    positions = eunoe.file_positions(tmp_path / "positions")
    positions["a"] = "1"
    assert (dict(positions), positions.pop("a"), positions.pop("a", None), len(positions)) == ({"a": "1"}, "1", None, 0)
    with pytest.raises(errors.InvalidArgumentError):
        positions["../a"] = "1"
