"""The checkpointer, in LangGraph's conformance suite and in graphs that the suite does not cover."""

import asyncio
import operator
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Annotated, TypedDict

import pytest
from langchain_core.messages import AIMessage, HumanMessage, RemoveMessage, SystemMessage, ToolMessage
from langgraph.channels import DeltaChannel
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command, Send, interrupt

from eunoe import content, errors, types
from eunoe.adapters import _threads
from eunoe.adapters.langgraph import EunoeSaver

CONFIG = {"configurable": {"thread_id": "thread", "user_id": "anna"}}
DURABILITIES = ["sync", "async", "exit"]


class State(MessagesState):
    notes: Annotated[list, operator.add]


@pytest.fixture
def saver(client):
    return EunoeSaver(client, purpose="support")


def graph(checkpointer, *nodes):
    builder = StateGraph(State).add_sequence([(f"node{at}", node) for at, node in enumerate(nodes)])
    return builder.add_edge(START, "node0").compile(checkpointer=checkpointer)


def echo(state):
    return {"messages": [AIMessage(f"echo {len(state['messages'])}")]}


def contents(state):
    return [message.content for message in state["messages"]]


def stored(client):
    [thread] = client.conversations("anna", purpose="support", by_activity=True)
    return list(client.messages(thread.id, purpose="support"))


@pytest.mark.parametrize("has_ids", [True, False])
def test_an_annotation_after_each_batch_of_a_long_write_stores_nothing_twice(client, saver, monkeypatch, has_ids):
    graph(saver, echo).invoke({"messages": [HumanMessage("first")]}, CONFIG)
    [thread] = client.conversations("anna", purpose="support")
    chat = client.conversation(id=thread.id, purpose="support", author=content.visitor("anna"))
    rated = stored(client)[0].id
    plain = client.append_atomically

    def append(*arguments, **options):
        acks = plain(*arguments, **options)
        chat.annotate(rated, "vote", "up")
        return acks

    monkeypatch.setattr(client, "append_atomically", append)
    texts = [f"text {number}" for number in range(450)]
    messages = [HumanMessage(text, id=text if has_ids else None) for text in texts]
    graph(saver, echo).invoke({"messages": messages}, CONFIG, durability="sync")
    state = graph(EunoeSaver(client, purpose="support"), echo).get_state(CONFIG).values
    assert contents(state) == ["first", "echo 1", *texts, "echo 452"]
    found = [part.text for it in stored(client) for part in it.parts if part.text.startswith("text ")]
    assert sorted(found) == sorted(texts)


def test_the_conformance_suite_passes(client):
    @checkpointer_test(name="EunoeSaver")
    async def savers():
        yield EunoeSaver(client, purpose="support", person="anna")

    results = asyncio.run(validate(savers)).results.values()
    assert [failure for result in results for failure in result.failures] == []
    assert sum(result.tests_passed for result in results) == 66


@pytest.mark.parametrize("durability", DURABILITIES)
def test_subgraphs_interrupts_and_forks_give_the_states_of_langgraphs_own_saver(client, durability):
    def play(new_saver):
        def ask(state):
            return {"notes": [interrupt({"last": state["messages"][-1]})]}

        def fan_out(state):
            return Command(goto=[Send("node3", state | {"notes": [number]}) for number in range(2)])

        def edit(state):
            first, *_, last = state["messages"]
            return {"messages": [RemoveMessage(first.id), AIMessage([{"type": "text", "text": "new"}], id=last.id)]}

        def new_graph():
            return graph(new_saver(), graph(None, echo, ask), edit, fan_out, lambda state: {"notes": state["notes"]})

        for given in ["a", [("user", "a")], [HumanMessage("a"), {"role": "assistant", "content": "b"}]]:
            new_graph().invoke({"messages": given, "notes": [{"__eunoe__": 1}]}, CONFIG, durability=durability)
            new_graph().invoke(Command(resume="yes"), CONFIG, durability=durability)
        fork = new_graph().update_state([*new_graph().get_state_history(CONFIG)][1].config, {"messages": "fork"})
        assert contents(new_graph().get_state(fork).values)[-1] == "fork"
        history = new_graph().get_state_history(CONFIG)
        return [(contents(it.values), it.values["notes"], it.next, it.metadata["step"]) for it in history]

    memory = InMemorySaver()
    assert play(lambda: EunoeSaver(client, purpose="support")) == play(lambda: memory)


def test_a_thread_needs_its_person(client, saver):
    agent = graph(saver, echo)
    with pytest.raises(errors.InvalidArgumentError, match="user_id"):
        agent.invoke({"messages": "a"}, {"configurable": {"thread_id": "thread"}})
    asyncio.run(agent.ainvoke({"messages": "a"}, CONFIG))
    for other in (agent, graph(EunoeSaver(client, purpose="support"), echo)):
        with pytest.raises(errors.AlreadyExistsError, match="CONVERSATION_DIFFERS"):
            other.invoke({"messages": "b"}, {"configurable": {"thread_id": "thread", "user_id": "ben"}})
    assert contents(agent.get_state({"configurable": {"thread_id": "thread"}}).values) == ["a", "echo 1"]


@pytest.mark.parametrize("durability", DURABILITIES)
@pytest.mark.parametrize("same_process", [True, False])
def test_a_late_run_writes_nothing_to_the_thread_that_replaced_its_own(client, saver, durability, same_process):
    def replace(_):
        other = saver if same_process else EunoeSaver(client, purpose="support")
        other.delete_thread("thread")
        with ThreadPoolExecutor() as pool:
            pool.submit(graph(other, echo).invoke, {"messages": "new"}, CONFIG).result()
        return {"messages": [AIMessage("secret")]}

    graph(saver, echo).invoke({"messages": "secret"}, CONFIG)
    with pytest.raises(errors.FailedPreconditionError, match="ERASED"):
        graph(saver, replace, graph(None, echo)).invoke({"messages": "secret"}, CONFIG, durability=durability)
    assert b"secret" not in b"".join(message.SerializeToString() for message in stored(client))
    assert contents(graph(saver, echo).get_state(CONFIG).values) == ["new", "echo 1"]


def test_two_processes_write_to_one_thread(client):
    def talk(name):
        agent = graph(EunoeSaver(client, purpose="support"), lambda _: {"messages": [AIMessage(f"to {name}")]})
        for _ in range(3):
            agent.invoke({"messages": name}, CONFIG)

    with ThreadPoolExecutor() as pool:
        list(pool.map(talk, "ab"))
    history = list(graph(EunoeSaver(client, purpose="support"), echo).get_state_history(CONFIG))
    assert len(history) == 18
    for texts in (contents(it.values) for it in history if not it.next):
        assert texts[-1] == f"to {texts[-2]}"


def test_large_values_and_texts_come_back_whole(client, saver):
    texts = ["ü" * 600_000, "x" * 190_000] * 3
    graph(saver, lambda _: {"notes": [b"\0" * 1_000_000]}).invoke({"messages": texts}, CONFIG)
    values = graph(EunoeSaver(client, purpose="support"), echo).get_state(CONFIG).values
    assert (contents(values), values["notes"]) == (texts, [b"\0" * 1_000_000])


def test_a_redacted_result_takes_its_call_along(client, saver):
    call = AIMessage("", tool_calls=[{"name": "tool", "args": {}, "id": "1"}])
    agent = graph(saver, lambda _: {"messages": [call, ToolMessage("result", tool_call_id="1"), AIMessage("done")]})
    agent.invoke({"messages": "a"}, CONFIG)
    [hit] = client.search("result", purpose="support", subject="anna")
    reason = types.RedactionReason.REDACTION_REASON_SENSITIVE
    client.redact(hit.conversation_id, hit.message.seq, reason, purpose="support")
    assert contents(agent.get_state(CONFIG).values) == ["a", "done"]


@pytest.mark.parametrize("durability", DURABILITIES)
@pytest.mark.parametrize("thread", ["thread", uuid.UUID(int=1)])
def test_a_first_run_does_not_store_its_erased_person_again(client, saver, durability, thread):
    def erase(_):
        client.erase_subject("anna")

    agent, config = graph(saver, erase, graph(None, echo)), {"configurable": {"thread_id": thread, "user_id": "anna"}}
    with pytest.raises(errors.FailedPreconditionError, match="ERASED"):
        agent.invoke({"messages": "secret"}, config, durability=durability)
    assert agent.get_state(config).values == {}
    with pytest.raises(errors.NotFoundError):
        client.subject_status("anna")


def test_a_thread_is_deleted_and_used_any_number_of_times(saver):
    agent = graph(saver, graph(True, echo))
    for turn in range(10):
        assert contents(agent.invoke({"messages": f"{turn}"}, CONFIG, durability="exit")) == [f"{turn}", "echo 1"]
        saver.delete_thread("thread")


def test_a_streamed_checkpoint_has_nothing_of_its_run(saver):
    *_, last = graph(saver, echo).stream({"messages": "a"}, CONFIG, stream_mode="checkpoints")
    assert last["config"]["configurable"].keys() == {"thread_id", "user_id", "checkpoint_ns", "checkpoint_id"}


def test_a_run_may_name_an_unknown_checkpoint(saver):
    graph(saver, echo).invoke({"messages": "a"}, CONFIG)
    config = {"configurable": CONFIG["configurable"] | {"checkpoint_id": str(uuid.uuid4())}}
    assert contents(graph(saver, echo).invoke({"messages": "b"}, config)) == ["b", "echo 1"]


def test_a_system_message_is_private(client, saver):
    given = [SystemMessage("hidden 1", id="1"), {"role": "developer", "content": "hidden 2"}, ("user", "shown")]
    assert contents(graph(saver, echo).invoke({"messages": given}, CONFIG))[:2] == ["hidden 1", "hidden 2"]
    assert [it.private for it in stored(client) if b"hidden" in it.SerializeToString()] == [True, True]
    assert sum(it.private for it in stored(client)) == 2


def test_an_encrypting_serializer_gets_the_data_and_a_warning(client):
    class Cipher:
        def encrypt(self, data):
            return "toy", bytes(it ^ 85 for it in data)

        def decrypt(self, _, data):
            return self.encrypt(data)[1]

    with pytest.warns(UserWarning, match="does not encrypt"):
        agent = graph(EunoeSaver(client, purpose="support", serde=EncryptedSerializer(Cipher())), echo)
    agent.invoke({"messages": [HumanMessage("a", id="marzipan")]}, CONFIG)
    assert agent.get_state(CONFIG).values["messages"][0] == HumanMessage("a", id="marzipan")
    assert b"marzipan" not in b"".join(it.SerializeToString() for it in stored(client))


def keep_ten(state):
    return {"messages": [*(RemoveMessage(it.id) for it in state["messages"][:-9]), AIMessage("answer " * 60)]}


@pytest.mark.parametrize("turns, has_subgraph", [(500, False), (60, True)])
def test_a_turn_reads_no_more_as_its_thread_grows(client, monkeypatch, turns, has_subgraph):
    sizes, plain = [], _threads._unless_withheld

    def counted(message):
        sizes[-1] += message.ByteSize()
        return plain(message)

    # Every record that an adapter receives passes this function.
    monkeypatch.setattr(_threads, "_unless_withheld", counted)
    for _ in range(turns):
        sizes.append(0)
        nodes = [graph(None, echo), keep_ten] if has_subgraph else [keep_ten]
        state = graph(EunoeSaver(client, purpose="support"), *nodes).invoke({"messages": "question " * 20}, CONFIG)
    assert len(state["messages"]) == 10
    assert sizes[19] > 3_000 and sizes[-1] <= 1.5 * sizes[19]


def test_writes_that_follow_the_last_checkpoint_cost_no_second_page(client, monkeypatch):
    late = []

    class Saver(EunoeSaver):
        def put_writes(self, config, writes, task_id, task_path=""):
            if any("answer" in str(value) for _, value in writes):
                late.append((config, writes, task_id, task_path))
            else:
                super().put_writes(config, writes, task_id, task_path)

    saver = Saver(client, purpose="support")
    graph(saver, keep_ten).invoke({"messages": [f"question {number}" for number in range(13)]}, CONFIG)
    EunoeSaver.put_writes(saver, *late.pop())
    kinds = [_threads.content_type_of(it) for it in stored(client)[-4:]]
    assert "writes" in kinds[-1] and not any("checkpoint" in it for it in kinds)

    pages, messages = [], _threads.Threads.messages

    def counted(self, conversation, **options):
        pages.append(options["page_size"])
        return messages(self, conversation, **options)

    monkeypatch.setattr(_threads.Threads, "messages", counted)
    assert len(EunoeSaver(client, purpose="support").get_tuple(CONFIG).checkpoint["channel_values"]["messages"]) == 10
    assert len(pages) == 1


def test_pruning_keeps_the_state_and_the_interrupt_and_redacts_the_rest(client, saver):
    def ask(_):
        return {"messages": [HumanMessage(interrupt("which?"))]}

    def forget(state):
        return {"messages": [RemoveMessage(state["messages"][0].id)]}

    graph(saver, echo, forget).invoke({"messages": "marzipan", "notes": [1]}, CONFIG)
    agent = graph(saver, graph(None, ask))
    agent.invoke({"messages": "b"}, CONFIG)
    for _ in range(2):
        saver.prune(["thread"])
        assert len(list(agent.get_state_history(CONFIG))) == 1
    assert b"marzipan" not in b"".join(it.SerializeToString() for it in stored(client))
    state = agent.invoke(Command(resume="this"), CONFIG)
    assert (contents(state), state["notes"][0]) == (["echo 1", "b", "this"], 1)


def test_a_run_loses_nothing_to_a_concurrent_pruning(client, saver):
    def prune(_):
        with ThreadPoolExecutor() as pool:
            pool.submit(graph(saver, echo).invoke, {"messages": "other", "notes": [2]}, CONFIG).result()
        saver.prune(["thread"])
        return {"messages": "last"}

    graph(saver, echo).invoke({"messages": "a", "notes": [1]}, CONFIG)
    result = graph(saver, prune).invoke({"messages": "b"}, CONFIG, durability="exit")
    assert graph(saver, echo).get_state(CONFIG).values == result


def test_pruning_keeps_what_a_delta_channel_is_made_of(saver):
    def joined(state, writes):
        return [*state, *(it for write in writes for it in write)]

    class Deltas(TypedDict):
        words: Annotated[list, DeltaChannel(joined, snapshot_frequency=5)]

    agent = StateGraph(Deltas).add_node("add", lambda _: {"words": ["and"]}).add_edge(START, "add").compile(saver)
    for turn in range(1, 9):
        agent.invoke({"words": [f"word {turn}"]}, CONFIG)
        saver.prune(["thread"])
        assert agent.get_state(CONFIG).values["words"] == [it for n in range(turn) for it in (f"word {n + 1}", "and")]
    assert len(list(agent.get_state_history(CONFIG))) < 10
