"""States of any shape: each text is stored once, masked, and gone after its redaction."""

import dataclasses
import operator
import random
import sys
import uuid
from collections import deque
from datetime import UTC, datetime
from typing import Annotated, Any, NamedTuple, TypedDict

import pytest
from langchain_core.documents import Document
from langchain_core.messages import AIMessage, HumanMessage, ToolMessage
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from langgraph.func import entrypoint, task
from langgraph.graph import START, StateGraph
from langgraph.graph.message import add_messages
from langgraph.types import Command, Send, interrupt
from pydantic import BaseModel

from eunoe import types
from eunoe.adapters import _graph_places, _graph_writer
from eunoe.adapters.langgraph import EunoeSaver

CONFIG = {"configurable": {"thread_id": "thread", "user_id": "anna"}}
CARD, MASKED = "4111 1111 1111 1111", "**** **** **** 1111"
POLICY = """
controller = {name = "Shop", contact = "privacy@shop.example"}
purpose = [{name = "support", description = "Answers", basis = "contract", categories = ["messages"], masking = true}]
"""


class Model(BaseModel):
    value: Any


@dataclasses.dataclass
class Box:
    value: Any


class Pair(NamedTuple):
    value: Any
    score: float


class State(TypedDict):
    messages: Annotated[list, add_messages]
    history: Annotated[list, operator.add]
    other: Any


class Values:
    """Generates values in which each text has a marker of its own."""

    def __init__(self, seed):
        self.random, self.markers = random.Random(seed), []

    def text(self):
        self.markers.append(f"marker{len(self.markers)}x")
        return f"{self.markers[-1]} {CARD}"

    def one_of(self, *kinds):
        return self.random.choice(kinds)()

    def content(self):
        return self.one_of(self.text, lambda: [self.text()], lambda: [{"type": "text", "text": self.text()}])

    def message(self, name=None):
        def call():
            calls = [{"name": "tool", "args": {"query": self.text()}, "id": "call"}]
            return AIMessage(self.content(), tool_calls=calls, id=name)

        return self.one_of(
            lambda: HumanMessage(self.content(), id=name),
            lambda: ToolMessage(self.content(), tool_call_id="call", id=name),
            lambda: {"role": "user", "content": self.content(), "id": name},
            call,
        )

    def value(self, depth=3):
        def child():
            return self.value(depth - 1)

        leaves = [self.text, self.message, lambda: ["user", self.text()], lambda: Document(self.text())]
        leaves += [lambda: {self.text()}, lambda: [7, None, 0.5, b"\0", datetime(2026, 1, 1, tzinfo=UTC), ""]]
        return self.one_of(
            *(leaves if depth == 0 else [lambda: self.one_of(*leaves)]),
            *[
                lambda: [child() for _ in range(self.random.randrange(4))],
                lambda: {"name": child(), 2: child(), "content": child()},
                lambda: deque([child()]),
                lambda: Model(value=child()),
                lambda: Box(child()),
                lambda: Pair(child(), 0.5),
            ][: 6 * depth],
        )

    def update(self):
        history = [self.message(), self.value()]
        return {"messages": [self.message(f"id-{len(self.markers)}")], "history": history, "other": self.value()}


@pytest.fixture
def masking(cluster, context):
    (cluster.root / "policy.toml").write_text(POLICY)
    cluster.run("policy", "apply", "policy.toml", "--tenant", context.tenant)


def records(client):
    [thread] = client.conversations("anna", purpose="support")
    return thread.id, list(client.messages(thread.id, purpose="support"))


def copies(client, markers):
    stored = b"".join(it.SerializeToString() for it in records(client)[1])
    return [stored.count(it.encode()) for it in markers]


def redact(client, marker):
    conversation, stored = records(client)
    for it in (it for it in stored if marker.encode() in it.SerializeToString()):
        client.redact(conversation, it.seq, types.RedactionReason.REDACTION_REASON_SENSITIVE, purpose="support")


def play(new_saver, seed):
    """Each turn has an input, an update, a `Send` with the whole state, and an interrupt with its answer."""
    values = Values(seed)

    def new_graph(update=None, question=None):
        builder = StateGraph(State).add_edge(START, "work")
        builder.add_node("work", lambda state: Command(update=update, goto=[Send("ask", state)]))
        builder.add_node("ask", lambda _: {"other": [interrupt(question)]})
        return builder.compile(checkpointer=new_saver())

    for _ in range(3):
        nodes, durability = (values.update(), values.value()), values.random.choice(["sync", "async"])
        new_graph(*nodes).invoke(values.update(), CONFIG, durability=durability)
        new_graph(*nodes).invoke(Command(resume=[values.value()]), CONFIG, durability=durability)

    def history():
        states = new_graph().get_state_history(CONFIG)
        return [repr((it.values, it.next, [each.value for each in it.interrupts])) for it in states]

    return values, history


@pytest.mark.usefixtures("masking")
@pytest.mark.parametrize("seed", range(20))
def test_a_generated_state_is_that_of_langgraphs_own_saver(client, seed):
    memory = InMemorySaver()
    expected = [it.replace(CARD, MASKED) for it in play(lambda: memory, seed)[1]()]
    values, history = play(lambda: EunoeSaver(client, purpose="support"), seed)
    assert history() == expected
    assert copies(client, [CARD, *values.markers]) == [0, *[1] * len(values.markers)]
    marker = values.random.choice(values.markers)
    redact(client, marker)
    after = history()
    assert (len(after), marker in "".join(after)) == (len(expected), False)
    # The rest of its message goes too, and what a model would refuse without that.
    assert sum(it not in "".join(after) for it in values.markers) <= len(values.markers) // 4


@pytest.mark.usefixtures("masking")
def test_the_functional_api_stores_each_text_once(client):
    @task
    def answer(number):
        return f"answer{number}x {CARD}"

    @entrypoint(checkpointer=EunoeSaver(client, purpose="support"))
    def talk(question, *, previous):
        return [*(previous or []), question, answer(len(previous or [])).result()]

    for turn in range(3):
        talk.invoke(f"question{turn}x {CARD}", CONFIG)
    assert copies(client, [CARD, "question0x", "answer0x", "answer4x"]) == [0, 1, 1, 1]
    redact(client, "answer0x")
    assert talk.invoke("last", CONFIG)[:3] == [f"question0x {MASKED}", "", f"question1x {MASKED}"]


def agent(saver, node=lambda _: None):
    return StateGraph(State).add_node("node", node).add_edge(START, "node").compile(checkpointer=saver)


@pytest.mark.usefixtures("masking")
def test_a_long_text_is_masked_and_an_image_is_stored_once(client):
    image = {"type": "image_url", "image_url": {"url": "data:image/png;base64," + "QUJD" * 1_000}}
    text, talk = f"card {CARD}, " * 20_000, agent(EunoeSaver(client, purpose="support"))
    talk.invoke({"messages": [{"role": "user", "content": [image]}], "other": text}, CONFIG)
    values = talk.get_state(CONFIG).values
    assert (values["other"], values["messages"][0].content) == (text.replace(CARD, MASKED), [image])
    assert copies(client, [CARD, "base64,QUJD"]) == [0, 1]


@pytest.mark.parametrize("given", [{"history": [("user", "yes")]}, {"history": ["yes"]}, {"other": "yes"}])
def test_what_is_given_again_on_a_later_day_has_its_own_record(client, monkeypatch, given):
    talk = agent(EunoeSaver(client, purpose="support"))
    talk.invoke(given, CONFIG)
    conversation, stored = records(client)
    for module in (_graph_places, _graph_writer):
        monkeypatch.setattr(module, "today", lambda: stored[0].time.seconds // 86_400 + 1)
    talk.invoke({"messages": "something else"}, CONFIG)
    assert copies(client, ["yes"]) == [1]
    talk.invoke(given, CONFIG)
    # The first one expires.
    client.redact(conversation, stored[0].seq, types.RedactionReason.REDACTION_REASON_OTHER, purpose="support")
    assert repr(talk.get_state(CONFIG).values).count("yes") == 1


def test_a_redaction_takes_one_message_of_a_plain_list(client):
    talk, history = agent(EunoeSaver(client, purpose="support")), []
    for text in ["hello", "marzipan", "hello"]:
        history = talk.invoke({"other": [*history, {"role": "user", "content": text}]}, CONFIG)["other"]
    assert copies(client, ["hello", "marzipan"]) == [2, 1]
    redact(client, "marzipan")
    assert talk.get_state(CONFIG).values["other"] == [{"role": "user", "content": "hello"}] * 2


class Pickled:
    def __eq__(self, other):
        return type(other) is Pickled

    __hash__ = None


def test_odd_values_come_back_as_from_langgraphs_own_saver(client, monkeypatch):
    moved = type("Moved", (AIMessage,), {"__module__": __name__})
    odd = [Pickled(), "x" * 300, b"x" * 300, bytearray(b"x"), "\ud800", 2**63, {uuid.UUID(int=1): "a", (1, 2): "b"}]

    def state(kind, **options):
        talk = agent(kind(**options, serde=JsonPlusSerializer(pickle_fallback=True)))
        with monkeypatch.context() as patch:
            patch.setattr(sys.modules[__name__], "Moved", moved, raising=False)
            talk.invoke({"messages": [moved("cited", id="1")], "other": {"a": odd[:4]}, "history": odd[4:]}, CONFIG)
        return talk.invoke({"messages": [HumanMessage("next", id="2")]}, CONFIG)

    assert state(EunoeSaver, client=client, purpose="support") == state(InMemorySaver)
