"""How the shared stream follows leaders, against scripted nodes."""

import threading
import time
from contextlib import suppress
from dataclasses import dataclass, replace

import grpc
import pytest

from cluster import wait_until
from eunoe import types
from proxy import Proxy

CHAT = "ab" * 16
OTHER_CHAT = "cd" * 16


@dataclass
class Log:
    """The number of messages in every conversation."""

    head: int = 0


@dataclass
class Cursor:
    id: int
    conversation_id: str
    seq: int
    # None before the first event.
    named: str | None = None


class TailNode(grpc.GenericRpcHandler):
    """Serves the messages of a log, and names leaders as a real node does."""

    def __init__(self, log, serve):
        self.log = log
        # The other node that leads each conversation.
        self.leaders = {}
        self.fault = None
        self.streams = []
        # How many subscriptions have started from a position.
        self.resumed = 0
        self.typings = 0
        self.address = serve(self)

    def service(self, details):
        name = details.method.rpartition("/")[2]
        if name == "TailConversations":
            return grpc.stream_stream_rpc_method_handler(self._tails, types.TailConversationsRequest.FromString)
        answers = {"GetConversation": self._conversation, "Typing": self._typing}
        return grpc.unary_unary_rpc_method_handler(answers[name]) if name in answers else None

    def is_idle(self):
        return not any(call.is_active() for call in self.streams)

    def _conversation(self, request, call):
        name = types.GetConversationRequest.FromString(request).conversation
        return types.GetConversationResponse(conversation={"id": name.id}).SerializeToString()

    def _typing(self, request, call):
        self.typings += 1
        return b""

    def _tails(self, requests, call):
        self.streams.append(call)
        if self.fault == "stream":
            call.abort(grpc.StatusCode.UNIMPLEMENTED, "no such method")
        cursors = []
        threading.Thread(target=self._subscribe, args=(requests, cursors), daemon=True).start()
        while call.is_active():
            time.sleep(0.002)
            if cursors:
                events = [event for cursor in cursors if (event := self._event(cursor))]
                yield types.TailConversationsResponse(events=events).SerializeToString()

    def _subscribe(self, requests, cursors):
        with suppress(grpc.RpcError):
            for request in requests:
                for subscription in request.subscribe:
                    tail = subscription.tail
                    self.resumed += bool(tail.position)
                    cursors.append(Cursor(subscription.id, tail.conversation.id, int(tail.position or 0)))

    def _event(self, cursor):
        if self.fault == "subscription":
            return types.SubscriptionEvent(id=cursor.id, error={"code": grpc.StatusCode.RESOURCE_EXHAUSTED.value[0]})
        if cursor.named is None:
            tail = types.TailConversationResponse(heartbeat={})
        elif cursor.seq < self.log.head:
            cursor.seq += 1
            # Unlike a message, an edit has no sequence number by which the client could drop a repeat.
            tail = types.TailConversationResponse(edited={"seq": cursor.seq})
        else:
            return None
        tail.position = str(cursor.seq)
        leader = self.leaders.get(cursor.conversation_id, "")
        hint = "" if leader == cursor.named else leader
        cursor.named = leader
        return types.SubscriptionEvent(id=cursor.id, tail=tail, leader=hint)


class Follower:
    """What the handlers of one conversation object have been told."""

    def __init__(self, chat):
        self.changes = []
        self.states = []
        self.errors = []
        chat.on("error", self.errors.append)
        chat.on("connection", self.states.append)
        chat.on("change", self.changes.append)


class Scene:
    """Two nodes, and a client whose stream starts on the first."""

    def __init__(self, context, serve, connect):
        self.log = Log()
        self.first = TailNode(self.log, serve)
        self.second = TailNode(self.log, serve)
        self._context = context
        self._connect = connect
        self._followers = []

    def follow(self, *conversation_ids):
        self.client = self._connect(replace(self._context, endpoints=[self.first.address, self.second.address]))
        # The nodes take turns, so an even number of calls leaves the stream to the first.
        chats = [self.client.conversation(id=it, purpose="support") for it in conversation_ids * 2]
        for chat in chats[: len(conversation_ids)]:
            self._followers.append(Follower(chat))
            self._until(lambda: "connected" in self._followers[-1].states)

    def step(self):
        """Adds events, and checks that every follower has got each once, in order and without a failure."""
        self.log.head += 3
        self._until(lambda: all(len(it.changes) >= self.log.head for it in self._followers))
        for follower in self._followers:
            assert [change["seq"] for change in follower.changes] == list(range(1, self.log.head + 1))
            assert follower.states == ["connecting", "connected"]
            assert follower.errors == []

    def steps(self):
        for _ in range(10):
            self.step()

    def step_until(self, condition):
        wait_until(lambda: self.step() or condition(), "the stream has moved")

    def _until(self, condition):
        run_tasks = getattr(self.client, "run_tasks", lambda: None)
        wait_until(lambda: run_tasks() or condition(), "the events have arrived")


@pytest.fixture
def scene(context, serve, connect, monkeypatch):
    for flavour in ("aio", "sync"):
        monkeypatch.setattr(f"eunoe.{flavour}._hub._REVIEW_SECONDS", 0)
        monkeypatch.setattr(f"eunoe.{flavour}._hub._TRIAL_PAUSE_SECONDS", 0)
    monkeypatch.setattr("eunoe._routing._IGNORE_HINTS_SECONDS", 0)
    return Scene(context, serve, connect)


def test_the_stream_follows_the_first_leader_and_a_later_one(scene):
    first, second = scene.first, scene.second
    first.leaders[CHAT] = second.address
    scene.follow(CHAT)
    scene.step_until(lambda: second.resumed == 1 and first.is_idle())
    scene.steps()
    first.leaders.clear()
    second.leaders[CHAT] = first.address
    scene.step_until(lambda: first.resumed == 1 and second.is_idle())
    scene.steps()
    assert (first.resumed, second.resumed) == (1, 1)


@pytest.mark.parametrize("fault", ["stream", "subscription"])
def test_the_stream_stays_until_the_leader_serves_it(scene, fault):
    scene.first.leaders[CHAT] = scene.second.address
    scene.second.fault = fault
    scene.follow(CHAT)
    scene.step_until(lambda: len(scene.second.streams) > 1)
    assert (len(scene.first.streams), scene.second.resumed) == (1, 0)
    scene.second.fault = None
    scene.step_until(lambda: scene.second.resumed == 1)


def test_a_leader_that_has_failed_recently_is_not_contacted(scene, monkeypatch):
    monkeypatch.setattr("eunoe._routing._IGNORE_HINTS_SECONDS", 3_600)
    scene.follow(CHAT)
    scene.client._calls.pool.routing.penalise(scene.second.address)
    scene.first.leaders[CHAT] = scene.second.address
    scene.steps()
    assert scene.second.streams == []
    monkeypatch.setattr("eunoe._routing._IGNORE_HINTS_SECONDS", 0)
    scene.step_until(lambda: scene.second.resumed == 1)


def test_an_unreachable_leader_does_not_interrupt_the_stream(scene):
    with Proxy(scene.second.address) as proxy:
        scene.second.address = proxy.address
        scene.follow(CHAT)
    scene.first.leaders[CHAT] = scene.second.address
    scene.steps()
    assert (len(scene.first.streams), scene.second.streams) == (1, [])


def test_a_leader_that_is_not_an_endpoint_is_not_contacted(scene, serve):
    stranger = TailNode(scene.log, serve)
    scene.first.leaders[CHAT] = stranger.address
    scene.follow(CHAT)
    scene.steps()
    assert (len(scene.first.streams), scene.second.streams, stranger.streams) == (1, [], [])


def test_two_nodes_that_name_each_other_do_not_move_the_stream(scene):
    scene.first.leaders[CHAT] = scene.second.address
    scene.second.leaders[CHAT] = scene.first.address
    scene.follow(CHAT)
    scene.step_until(lambda: scene.second.streams)
    scene.steps()
    assert (len(scene.first.streams), len(scene.second.streams)) == (1, 1)


def test_conversations_with_different_leaders_do_not_move_the_stream(scene):
    scene.first.leaders[CHAT] = scene.second.address
    scene.second.leaders[OTHER_CHAT] = scene.first.address
    scene.follow(OTHER_CHAT, CHAT, CHAT)
    scene.steps()
    assert (len(scene.first.streams), scene.second.streams) == (1, [])
    scene.second.leaders.clear()
    scene.first.leaders[OTHER_CHAT] = scene.second.address
    scene.step_until(lambda: scene.second.resumed == 3)


def test_calls_follow_the_hint_of_a_subscription(scene):
    scene.first.leaders[CHAT] = scene.second.address
    scene.follow(CHAT)
    for _ in range(2):
        scene.client.typing(CHAT, types.Participant(subject="agent/1"))
    assert (scene.first.typings, scene.second.typings) == (0, 2)
