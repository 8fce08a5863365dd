"""Compares EunoeSaver with LangGraph's checkpointer for PostgreSQL. scripts/bench/langgraph.sh runs this.

Usage: bench_langgraph.py POSTGRES_URL [TURNS...]. The stores take turns, so that all see the same machine.
"""

import random
import statistics
import string
import sys
import time
from collections.abc import Callable
from typing import Any

from langchain_core.messages import AIMessage
from langgraph.checkpoint.postgres import PostgresSaver
from langgraph.graph import START, MessagesState, StateGraph

import eunoe
from cluster import running_cluster
from eunoe import types
from eunoe.adapters.langgraph import EunoeSaver

QUESTION_BYTES, ANSWER_BYTES = 150, 450
TABLES = ("checkpoints", "checkpoint_blobs", "checkpoint_writes")


def text(size: int) -> str:
    return "".join(random.choices(string.ascii_lowercase + "     ", k=size))


def talker(saver: Any, thread: str) -> Callable[[], float]:
    builder = StateGraph(MessagesState).add_node("reply", lambda state: {"messages": [AIMessage(text(ANSWER_BYTES))]})
    graph: Any = builder.add_edge(START, "reply").compile(checkpointer=saver)

    def talk() -> float:
        started = time.perf_counter()
        config = {"configurable": {"thread_id": thread, "user_id": "user/1"}}
        graph.invoke({"messages": [{"role": "user", "content": text(QUESTION_BYTES)}]}, config)
        return time.perf_counter() - started

    return talk


def main(url: str, lengths: list[int]) -> None:
    with (
        running_cluster() as cluster,
        eunoe.Client(eunoe.Context.load(cluster.context, tenant="bench")) as client,
        PostgresSaver.from_conn_string(url) as postgres,
    ):
        postgres.setup()
        connection: Any = postgres.conn

        def sizes() -> tuple[int, int]:
            groups = client.services.cluster.get_status(types.GetStatusRequest()).groups
            query = "select pg_total_relation_size(%s) as size"
            tables = sum(connection.execute(query, [table]).fetchone()["size"] for table in TABLES)
            return sum(group.log_bytes for group in groups if group.id), tables

        print("turns  store       bytes per turn  ms per turn: all  last tenth")
        for turns in lengths:
            talkers = [talker(saver, f"thread-{turns}") for saver in (EunoeSaver(client, purpose="support"), postgres)]
            before = sizes()
            times = zip(*([talk() * 1e3 for talk in talkers] for _ in range(turns)), strict=True)
            for name, own, start, end in zip(("Eunoe", "PostgreSQL"), times, before, sizes(), strict=True):
                mean, last = statistics.mean(own), statistics.mean(own[-turns // 10 :])
                print(f"{turns:5}  {name:10}  {(end - start) / turns:14.0f}  {mean:16.1f}  {last:10.1f}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1], [int(turns) for turns in sys.argv[2:]] or [100, 1_000])
