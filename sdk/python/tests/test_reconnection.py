"""A client that has found no node connects again when one is back."""

import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace

import pytest

import eunoe
from cluster import TIMEOUT
from eunoe import errors
from proxy import Proxy


def read_after_an_outage(context_file, tenant, endpoint, chat):
    """Makes single attempts to connect, because retries would show the fault only as a delay."""
    context = eunoe.Context.load(context_file, tenant=tenant, timeouts=eunoe.Timeouts(connect=30, call=30))
    with Proxy(endpoint, refusing=True) as proxy, eunoe.Client(replace(context, endpoints=[proxy.address])) as client:
        pool = client._calls.pool
        with pytest.raises(errors.UnavailableError, match="CONNECT_FAILED"):
            pool._connect(proxy.address, TIMEOUT)
        proxy.refusing = False
        pool._connect(proxy.address, TIMEOUT)
        return client.get_conversation(chat, purpose="support").id


def test_the_first_attempt_after_an_outage_connects(cluster, context, chat):
    # Any other gRPC call that waits in the same process would complete the connection for this client.
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        done = process.submit(read_after_an_outage, cluster.context, context.tenant, cluster.endpoints[1], chat)
        assert done.result(TIMEOUT) == chat
