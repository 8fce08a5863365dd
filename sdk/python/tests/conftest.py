import asyncio
import itertools
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import grpc
import pytest

import eunoe
from cluster import running_cluster

TENANTS = itertools.count()
GENEROUS = eunoe.Timeouts(connect=30, call=120)
POLICY = """
controller = { name = "Shop", address = "1 Example Street", contact = "privacy@shop.example" }
tokens = { purposes = ["support"] }
notice = [{ name = "chat", language = "en", purposes = ["support"], text = "We store this chat." }]

[[purpose]]
name = "support"
description = "Answering questions."
basis = "consent"
categories = ["messages"]
subject_categories = ["visitors"]
masking = true
"""


@pytest.fixture(scope="session")
def cluster():
    with running_cluster() as running:
        yield running


@pytest.fixture
def context(cluster):
    return eunoe.Context.load(cluster.context, tenant=f"tenant-{next(TENANTS)}", timeouts=GENEROUS)


@pytest.fixture
def client(context):
    with eunoe.Client(context) as opened:
        yield opened


@pytest.fixture
def chat(client):
    return client.create_conversation(eunoe.visitor("visitor/1"), purposes=["support"]).id


@pytest.fixture
def person(cluster, context, tmp_path):
    """Applies the policy, and returns a function that gives the context of a person's token."""
    (tmp_path / "policy.toml").write_text(POLICY)
    cluster.run("policy", "apply", tmp_path / "policy.toml", "--tenant", context.tenant)
    signer = eunoe.TokenSigner.dev(cluster.context, tenant=context.tenant)
    return lambda *who, **options: replace(context, cert=None, key=None, token=signer.sign(*who, **options))


@pytest.fixture
def serve(cluster):
    """Starts a server for a scripted node, and returns its address."""
    tls = cluster.directory / "tls"
    identity = grpc.ssl_server_credentials([((tls / "node-1.key").read_bytes(), (tls / "node-1.pem").read_bytes())])
    servers = []

    def start(node):
        servers.append(server := grpc.server(ThreadPoolExecutor(4), [node]))
        port = server.add_secure_port("127.0.0.1:0", identity)
        server.start()
        return f"127.0.0.1:{port}"

    yield start
    for server in servers:
        server.stop(None).wait()


class Driven:
    """Runs an object of the asyncio client step by step, so that one test serves both transports."""

    def __init__(self, runner, target):
        self._runner, self._target = runner, target

    def _result(self, value):
        async def resolve():
            return await value

        result = self._runner.run(resolve()) if hasattr(value, "__await__") else value
        is_async = hasattr(result, "__anext__") or isinstance(result, eunoe.aio.Conversation)
        return Driven(self._runner, result) if is_async else result

    def __getattr__(self, name):
        if not callable(member := getattr(self._target, name)):
            return member

        async def call(arguments, options):
            result = member(*arguments, **options)
            return await result if hasattr(result, "__await__") else result

        return lambda *arguments, **options: self._result(call(arguments, options))

    def run_tasks(self):
        self._runner.run(asyncio.sleep(0.05))

    def __iter__(self):
        return self

    def __next__(self):
        if (item := self._result(anext(self._target, None))) is None:
            raise StopIteration
        return item


@pytest.fixture(params=["sync", "async"])
def connect(request):
    """Creates clients of one of the two kinds."""
    clients = []
    with asyncio.Runner() as runner:

        def create(context):
            is_sync = request.param == "sync"
            clients.append(eunoe.Client(context) if is_sync else Driven(runner, eunoe.AsyncClient(context)))
            return clients[-1]

        yield create
        for opened in clients:
            opened.close()
