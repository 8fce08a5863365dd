"""A copy that is kept from changes, and an open view, both equal a fresh read after every kind of change."""

import json
import logging
from contextlib import suppress
from dataclasses import replace

import pytest

import eunoe
from eunoe import errors, types
from test_changes import write_old
from test_conversation_events import Recorder, texts
from test_scripted_node import CHAT, ScriptedNode, status

ANNA, BEN, IDA = eunoe.visitor("visitor/anna"), eunoe.visitor("visitor/ben"), eunoe.agent("agent/ida")
SUPPORT = {"purpose": "support"}
EVERYTHING = {"kind": "removed", "conversation_id": None, "seq": None, "message": None}


class Keeper:
    def __init__(self, client, positions=None, **options):
        self.copy, self.positions = {}, {} if positions is None else positions
        self.start(client, **options)

    def start(self, client, **options):
        self.changes = client.changes(**SUPPORT, positions=self.positions, history=True, **options)

    def step(self):
        change = next(self.changes)
        chat, seq = change["conversation_id"], change["seq"]
        if change["kind"] == "removed":
            kept = [it for it in self.copy if chat not in (None, it[0]) or seq not in (None, it[1])]
            self.copy = {it: self.copy[it] for it in kept}
        else:
            self.copy[chat, seq] = change["message"]["text"]
        return change["kind"], seq

    def until(self, expected):
        """Returns the kinds and sequence numbers of the changes that lead to this copy."""
        steps = []
        while self.copy != expected:
            steps.append(self.step())
        return steps


class OnWarning(logging.Handler):
    """Calls a function once `changes` says that it waits."""

    def __init__(self, action):
        super().__init__()
        self.emit = lambda _: action()


@pytest.fixture
def when_waiting():
    logger, handlers = logging.getLogger("eunoe"), []
    yield lambda action: handlers.append(handler := OnWarning(action)) or logger.addHandler(handler)
    for handler in handlers:
        logger.removeHandler(handler)


def create(client, *messages):
    people = {author.subject: author for author, _ in messages}
    chat = client.create_conversation(*people.values(), purposes=["support"]).id
    for author, text in messages:
        client.append(chat, author, text, **SUPPORT)
    return chat


def test_a_copy_and_a_view_follow_every_kind_of_change(context, client, connect):
    chat = create(client, (ANNA, "one"), (BEN, "two"), (ANNA, "three"))
    keeper = Keeper(connect(context))
    opened = connect(context).conversation(id=chat, **SUPPORT)
    seen = Recorder(opened, "view")

    def settle(*expected):
        fresh = opened.history()
        assert [it["text"] for it in fresh if it["state"] == "ok"] == list(expected)
        seen.until(lambda: seen.view and seen.view[-1]["messages"] == fresh)
        return keeper.until({(chat, it["seq"]): it["text"] for it in fresh if it["state"] == "ok"})

    assert settle("one", "two", "three") == [("message", 1), ("message", 2), ("message", 3)]
    client.edit(chat, 1, ANNA, "first", **SUPPORT)
    assert settle("first", "two", "three") == [("edited", 1)]
    client.redact(chat, 3, "sensitive", **SUPPORT)
    assert settle("first", "two") == [("removed", 3)]
    client.restrict(BEN.subject, "accuracy")
    assert settle("first") == [("removed", None), ("restored", 1)]
    client.lift_restriction(BEN.subject, informed=True)
    assert settle("first", "two")[-1] == ("restored", 2)
    erasure = client.erase_subject(BEN.subject, hold_seconds=3_600).erasure
    assert settle("first")[0] == ("removed", None)
    client.cancel_erasure(erasure.id)
    client.wait_for_erasure(erasure.id, state="cancelled", timeout=150)
    assert settle("first", "two")[-1] == ("restored", 2)
    assert not seen.error


def test_the_erasure_of_a_person_removes_40_chats_from_a_stopped_copy(context, client, connect, tmp_path):
    kept = {(create(client, (BEN, "stays")), 1): "stays"}
    erased = {(create(client, (ANNA, "goes")), 1): "goes" for _ in range(40)}
    keeper = Keeper(first := connect(context), eunoe.file_positions(tmp_path))
    keeper.until(kept | erased)
    # The position of a conversation is saved when the next change is asked for.
    kept[create(client, (BEN, "later")), 1] = "later"
    keeper.until(kept | erased)
    first.close()
    client.erase_subject(ANNA.subject)
    keeper.start(connect(context))
    assert keeper.until(kept).count(("removed", None)) == 40


def test_a_restart_continues_within_the_first_response(context, client, connect):
    chats = [create(client, (ANNA, "text")) for _ in range(3)]
    keeper = Keeper(first := connect(context))
    steps = [keeper.step(), keeper.step()]
    first.close()
    keeper.start(connect(context))
    steps += keeper.until({(it, 1): "text" for it in chats})
    # Only the change that was being handled is repeated.
    assert steps == [("message", 1)] * 4


def test_a_chat_that_is_erased_while_its_first_page_is_handled_is_removed(context, client, connect):
    chat = create(client, (ANNA, "one"), (ANNA, "two"))
    keeper = Keeper(first := connect(context))
    keeper.step()
    first.close()
    client.erase_conversation(chat, reason="subject_request")
    keeper.start(connect(context))
    assert keeper.until({}) == [("removed", 1)]


def test_what_changes_while_a_page_is_unfinished_is_not_missed(context, client, connect):
    chat = create(client, (ANNA, "one"))
    keeper = Keeper(connect(context))
    keeper.step()
    client.append(chat, ANNA, "my password", **SUPPORT)
    assert keeper.step() == ("message", 2)
    client.redact(chat, 2, "sensitive", **SUPPORT)
    keeper.start(connect(context))
    assert keeper.step() == ("removed", 2)
    client.restrict(ANNA.subject, "accuracy")
    keeper.until({})
    client.lift_restriction(ANNA.subject, informed=True)
    keeper.start(connect(context))
    keeper.until({(chat, 1): "one"})


@pytest.mark.parametrize("annotations", [False, True])
def test_annotations_come_only_on_request(context, client, connect, annotations):
    opened = client.conversation(**SUPPORT, current=True, author=ANNA)
    opened.annotate(opened.send("first")["id"], "vote", "up")
    opened.send("last")
    keeper = Keeper(connect(context), annotations=annotations)
    assert [keeper.step()[1] for _ in range(2)] == [1, 2 if annotations else 3]


def test_a_tenant_is_waited_for_and_read_from_its_first_message(context, client, connect, when_waiting):
    when_waiting(lambda: write_old(client, "one", "two"))
    positions = {}
    for _ in range(2):
        change = next(connect(context).changes(**SUPPORT, positions=positions))
        assert (change["kind"], change["seq"], change["message"]["text"]) == ("message", 1, "one")


def test_the_erasure_of_the_tenant_removes_the_copy(cluster, context, client, connect, when_waiting):
    keeper = Keeper(first := connect(context))
    keeper.until({(create(client, (ANNA, "old")), 1): "old"})
    first.close()
    for role in ("dpo", "platform"):
        request = types.RequestErasureRequest(whole_tenant=True, request_id="end", urgent=True, reason=1)
        with eunoe.Client(eunoe.Context.load(cluster.context, tenant=context.tenant, role=role)) as person:
            erasure = person.services.erasure.request_erasure(request).erasure
    with suppress(errors.NotFoundError):
        client.wait_for_erasure(erasure.id, timeout=150)
    old = dict(keeper.positions)
    # The removal is repeated until it has been handled.
    for _ in range(2):
        keeper.start(connect(context))
        assert next(keeper.changes) == EVERYTHING and keeper.positions == old
    when_waiting(lambda: keeper.positions or create(client, (BEN, "new")))
    assert next(keeper.changes)["message"]["text"] == "new"

    # A reader that was stopped meanwhile finds another tenant under the name.
    late = Keeper(connect(context), old)
    assert [next(late.changes)["kind"] for _ in range(2)] == ["removed", "message"]


def test_a_reset_clears_the_positions(context, connect, serve, tmp_path):
    node, positions = ScriptedNode(), eunoe.file_positions(tmp_path)
    client = connect(replace(context, endpoints=[serve(node)]))
    saved = {"stream": "old", CHAT: "old", "1" * 32: "old", "other": "not a position"}
    positions.update(saved)
    reset = types.WatchChangesResponse(
        reset=True,
        position="new",
        conversations=[{"conversation_id": CHAT}],
        since_time={"seconds": 7},
        handled_time={"seconds": 9},
    )
    node.script["WatchChanges"] = [status("UNAVAILABLE", "FEED_REPLACED", "no_effect"), reset]
    node.script["ListChanges"] = [
        types.ListChangesResponse(position="page", has_more=True),
        types.ListChangesResponse(changes=[{"kind": "CHANGE_KIND_REMOVED", "seq": 7}]),
    ]
    changes = client.changes(**SUPPORT, positions=positions)
    assert next(changes) == EVERYTHING and dict(positions) == saved
    assert next(changes)["seq"] == 7
    assert dict(positions) == {"stream": f"new {CHAT}", CHAT: "page 7", "other": "not a position"}
    assert [request.position for _, request in node.requests] == ["old", "old", "", "page"]
    assert (node.requests[2][1].since_time.seconds, node.requests[2][1].handled_time.seconds) == (7, 9)


@pytest.mark.parametrize(("new", "handled"), [([], "9"), ([{"kind": "CHANGE_KIND_MESSAGE", "seq": 8}], "7")])
def test_a_copy_that_was_emptied_in_vain_is_restored(context, connect, serve, new, handled):
    node, positions = ScriptedNode(), {"stream": "old", CHAT: "page 0"}
    named = [{"conversation_id": CHAT, "head_seq": 9}]
    node.script["WatchChanges"] = [types.WatchChangesResponse(position="new", conversations=named)]
    node.script["ListChanges"] = [
        types.ListChangesResponse(position="next", changes=[{"kind": "CHANGE_KIND_EDITED", "seq": 1}], has_more=True),
        types.ListChangesResponse(position="last", changes=new),
        types.ListChangesResponse(
            changes=[{"kind": "CHANGE_KIND_REMOVED"}, {"kind": "CHANGE_KIND_RESTORED", "seq": 1}]
        ),
    ]
    keeper = Keeper(connect(replace(context, endpoints=[serve(node)])), positions)
    assert [keeper.step(), keeper.step()] == [("removed", None), ("restored", 1)]
    assert [request.position for _, request in node.requests] == ["old", "page", "next", handled]


def test_a_reopened_view_is_open_at_its_next_check(context, client, chat, connect, monkeypatch):
    for flavour in ("aio", "sync"):
        monkeypatch.setattr(f"eunoe.{flavour}._subscription._CLOSED_POLL_SECONDS", 0.1)
    seen = Recorder(connect(context).conversation(id=chat, **SUPPORT), "view")
    for _ in range(2):
        seen.until_view("open", [])
        client.close_conversation(chat, **SUPPORT)
        seen.until_view("closed", [])
        client.reopen_conversation(chat, **SUPPORT)
    seen.until_view("open", [])


def test_no_message_is_lost_or_repeated_when_the_reader_becomes_a_visitor(cluster, context, client, connect, tmp_path):
    purpose = 'name = "support", description = "Help", basis = "contract", categories = ["messages"], linking = true'
    policy = f'controller = {{ name = "Shop", contact = "privacy@shop.example" }}\npurpose = [{{ {purpose} }}]'
    (tmp_path / "policy.toml").write_text(policy)
    cluster.run("policy", "apply", tmp_path / "policy.toml", "--tenant", context.tenant)
    create(client, (BEN, "elsewhere"))
    chat = client.create_conversation(ANNA, IDA, eunoe.agent("agent/ben"), purposes=["support"]).id
    cluster.run("subject", "link", BEN.subject, "agent/ben", "--tenant", context.tenant)
    for text in ("one", "note", "note"):
        client.append(chat, IDA, text, **SUPPORT, private=text == "note")
    reader = replace(context, cert=None, key=None, token=cluster.token(context.tenant, "agent", "agent/ben"))
    opened = connect(reader).conversation(id=chat, **SUPPORT)
    seen, following = Recorder(opened, "message", "view", "reset"), opened.follow()
    tail = connect(reader).tail(chat, **SUPPORT, after_seq=0)
    seen.until_texts("one", "note", "note")
    assert [next(following)["seq"] for _ in range(3)] == [next(tail).message.seq for _ in range(3)] == [1, 2, 3]

    cluster.run("conversation", "add", "--id", chat, "--visitor", BEN.subject, "--tenant", context.tenant)
    for text in ("secret", "two", "three"):
        client.append(chat, IDA, text, **SUPPORT, private=text == "secret")
    seen.until_texts("one", "note", "note", "two", "three")
    seen.until_view("open", ["one", "two", "three"])
    assert seen.reset[0] == {"cause": "withheld"} and "secret" not in json.dumps(seen.view)
    assert texts(next(following) for _ in range(2)) == ["two", "three"]
    assert next(tail).HasField("withheld")
    assert eunoe.text_of(next(it.message for it in tail if it.HasField("message"))) == "two"
