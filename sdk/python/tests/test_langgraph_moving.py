"""Threads that another saver, or release 0.2.0 of this one, has stored."""

import importlib
import operator
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Annotated

import pytest
from langchain_core.messages import AIMessage, ToolMessage
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.postgres import PostgresSaver
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command, interrupt

import eunoe
from eunoe import errors
from eunoe.adapters.langgraph import EunoeSaver

CONFIG = {"configurable": {"thread_id": "thread", "user_id": "anna"}}
RELEASE = "e9747810:sdk/python/src/eunoe/adapters"


class State(MessagesState):
    plain: Annotated[list, operator.add]
    language: str


def agent(saver):
    def answer(state):
        call = AIMessage("", tool_calls=[{"name": "tool", "args": {}, "id": "1"}])
        text = f"answer {len(state['messages'])} {interrupt('sure?')}"
        return {"messages": [call, ToolMessage("found", tool_call_id="1"), AIMessage(text)]}

    inner = StateGraph(MessagesState).add_node("answer", answer).add_edge(START, "answer").compile()
    return StateGraph(State).add_node("inner", inner).add_edge(START, "inner").compile(checkpointer=saver)


def start(saver):
    """Stops at an interrupt in the second turn."""
    agent(saver).invoke({"messages": "first question", "plain": [1], "language": "de"}, CONFIG)
    agent(saver).invoke(Command(resume="yes"), CONFIG)
    agent(saver).invoke({"messages": [{"role": "user", "content": "second question"}]}, CONFIG)


def finish(saver):
    agent(saver).invoke(Command(resume="no"), CONFIG)
    agent(saver).invoke({"messages": "third question", "plain": [2]}, CONFIG)


def history(saver):
    states = agent(saver).get_state_history(CONFIG)
    return [(it.values | {"messages": [each.content for each in it.values["messages"]]}, it.next) for it in states]


def assert_continues(client, saver):
    start(memory := InMemorySaver())
    assert history(saver) == history(memory)
    finish(memory)
    finish(saver)
    assert history(saver) == history(memory)
    saver.prune(["thread"])
    assert history(saver) == history(memory)[:1]
    for text in ["first question", "second question", "answer 1 yes"]:
        assert len(list(client.search(f'"{text}"', purpose="support", subject="anna"))) == 1


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """The adapters of release 0.2.0, as a further package of this SDK."""
    root = tmp_path_factory.mktemp("released")
    archive = subprocess.check_output(["git", "archive", RELEASE], cwd=Path(__file__).parents[3])
    (root / "released").mkdir()
    subprocess.run(["tar", "-x", "-C", root / "released"], input=archive, check=True)
    eunoe.__path__.append(str(root))
    yield importlib.import_module("eunoe.released.langgraph")
    eunoe.__path__.remove(str(root))


def test_a_thread_of_the_last_release_loads_and_continues(client, released):
    start(released.EunoeSaver(client, purpose="support"))
    assert_continues(client, EunoeSaver(client, purpose="support"))
    # It would otherwise continue from an older checkpoint.
    with pytest.raises(ValueError, match="unpack"):
        released.EunoeSaver(client, purpose="support").get(CONFIG)


@pytest.fixture
def postgres():
    with tempfile.TemporaryDirectory() as directory:
        user = "postgres" if os.getuid() == 0 else None
        if user:
            shutil.chown(directory, user)

        def run(program, *arguments):
            command = [f"/usr/lib/postgresql/15/bin/{program}", "-D", "data", *arguments]
            subprocess.run(command, cwd=directory, user=user, check=True, stdout=subprocess.DEVNULL)

        run("initdb", "--username", "test", "--auth", "trust", "--encoding", "UTF8", "--no-sync")
        run("pg_ctl", "start", "--log", "log", "--options", f"-c listen_addresses= -k {directory}")
        try:
            with PostgresSaver.from_conn_string(f"host={directory} user=test dbname=postgres") as saver:
                saver.setup()
                yield saver
        finally:
            run("pg_ctl", "stop", "--mode", "immediate")


def test_a_thread_is_copied_from_postgresql_and_continues(client, postgres, monkeypatch):
    start(postgres)
    saver, people = EunoeSaver(client, purpose="support"), {"thread": "anna", "unknown": "ben"}
    count, plain, calls = len(list(postgres.list(None))), postgres.get_tuple, iter(range(5))
    with monkeypatch.context() as patch, pytest.raises(StopIteration):
        patch.setattr(postgres, "get_tuple", lambda config: (next(calls), plain(config))[1])
        saver.copy_from(postgres, people)
    assert saver.copy_from(postgres, people) == {"thread": count - 5, "unknown": 0}
    assert saver.copy_from(postgres, people) == {"thread": 0, "unknown": 0}
    assert_continues(client, saver)
    assert saver.copy_from(postgres, people)["thread"] == 0
    client.erase_subject("anna")
    assert saver.copy_from(postgres, people)["thread"] == 0
    with pytest.raises(errors.NotFoundError):
        client.subject_status("anna")
