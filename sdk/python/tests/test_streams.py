"""How streams end, and how they notice a node that stops responding."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

import eunoe
from cluster import TIMEOUT, wait_until
from eunoe import errors
from proxy import Proxy

VISITOR = eunoe.visitor("visitor/1")


def test_a_tail_leaves_a_connection_that_delivers_nothing(cluster, context, client, chat, connect):
    with Proxy(cluster.endpoints[1]) as first, Proxy(cluster.endpoints[2]) as second:
        timeouts = replace(context.timeouts, stream_silence=4)
        reader = connect(replace(context, endpoints=[first.address, second.address], timeouts=timeouts))
        tail = reader.tail(chat, purpose="support", after_seq=0)
        for seq in (1, 2):
            client.append(chat, VISITOR, "text", purpose="support")
            assert next(tail).message.seq == seq
            first.lose("response")
        assert first.lost_bytes and second.forwarded["response"]


def test_a_stalled_upload_moves_to_another_node(cluster, context, chat, connect):
    with Proxy(cluster.endpoints[1]) as first:
        timeouts = replace(context.timeouts, attempt=3)
        client = connect(replace(context, endpoints=[first.address, cluster.endpoints[2]], timeouts=timeouts))
        for _ in range(2):
            client.get_conversation(chat, purpose="support")
        first.lose("request")
        assert client.upload(chat, VISITOR, bytes(300_000), purpose="support") and first.lost_bytes


def test_another_thread_can_end_a_tail_or_the_client(client, chat):
    client.append(chat, VISITOR, "text", purpose="support")
    tails = [client.tail(chat, purpose="support", after_seq=0) for _ in range(2)]
    assert [next(tail).message.seq for tail in tails] == [1, 1]
    with ThreadPoolExecutor() as threads:
        ended, failed = (threads.submit(list, tail) for tail in tails)
        tails[0].close()
        assert ended.result(TIMEOUT) == []
        client.close()
        assert failed.exception(TIMEOUT).reason == "CLIENT_CLOSED"
    with pytest.raises(errors.FailedPreconditionError, match="CLIENT_CLOSED"):
        client.get_conversation(chat, purpose="support")


def test_an_abandoned_tail_is_released(client, chat):
    client.append(chat, VISITOR, "text", purpose="support")
    before = set(threading.enumerate())
    tail = client.tail(chat, purpose="support", after_seq=0)
    next(tail)
    [watchdog] = [thread for thread in set(threading.enumerate()) - before if thread.name == "eunoe-watchdog"]
    del tail
    wait_until(lambda: not watchdog.is_alive(), "the stream is cancelled")


def test_a_cancelled_read_loses_nothing_and_another_task_can_end_a_tail(context, chat):
    async def scenario():
        async with eunoe.AsyncClient(context) as client:
            tail, other = [await client.tail(chat, purpose="support") for _ in range(2)]
            for seq in (1, 2):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(anext(tail), 0.2)
                await client.append(chat, VISITOR, "text", purpose="support")
                assert (await anext(tail)).message.seq == (await anext(other)).message.seq == seq
            ended, failed = (asyncio.ensure_future(anext(it, None)) for it in (tail, other))
            await asyncio.sleep(0)
            tail.close()
            assert await ended is None
        with pytest.raises(errors.FailedPreconditionError, match="CLIENT_CLOSED"):
            await failed

    asyncio.run(asyncio.wait_for(scenario(), TIMEOUT))
