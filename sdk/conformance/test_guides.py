"""Runs the pages that use only the command line and stock tools, the desk's copy, and the streamed answer."""

import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Any

import pytest

import eunoe
from cluster import TIMEOUT, Cluster, running_cluster, wait_until
from model_server import running_model
from test_quickstarts import ROOT, blocks, shell


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with running_cluster() as running:
        yield running


def test_the_grpcurl_commands_print_what_they_show(cluster: Cluster) -> None:
    printed = shell(cluster, "echo ---\n".join(blocks("grpc.md", "sh")))
    assert printed.split("---\n") == blocks("grpc.md", "text")


def test_the_quickstart_verifies_its_own_receipt_where_the_readme_has_left_a_cluster(cluster: Cluster) -> None:
    for name in ("data", "docs"):
        (cluster.root / name).symlink_to(ROOT / name)
    for name in ("ticket.json", "receipt.json"):
        (cluster.root / name).write_text("from the README")
    script = "".join(blocks("quickstart.md", "sh"))
    for shown, run in {
        "make build\n": f"export EUNOE_TENANT=shop TMPDIR={cluster.root}\n",
        "--detach\n": "--detach\ntrap 'eunoe dev stop --dir .eunoe || true' EXIT\n",
        "--from-seq 1": "--from-seq 1 --limit 1",
        '.png"\n': '.png" >attached\n',
        "ATTACHMENT": '"$(cut -c 1-32 attached)"',
        "ERASURE": '"$(eunoe erasure list --tenant acme | grep -oE "[0-9a-f]{32}")"',
    }.items():
        assert script.count(shown) == 1, shown
        script = script.replace(shown, run)
    printed = shell(cluster, script)
    assert 'the ticket identifies the erased data: "visitor/1"' in printed
    [copy] = cluster.root.glob("*/copy.png")
    assert copy.read_bytes() == (ROOT / "docs/images/live-chat.png").read_bytes()


def test_the_full_text_index_forgets(cluster: Cluster) -> None:
    [code] = blocks("desk.md", "python")
    path = cluster.root / "copy.db"

    def until_indexed(*expected: str) -> None:
        def is_current() -> bool:
            assert keeper.poll() is None
            with closing(sqlite3.connect(path, timeout=60)) as db:
                has_table = db.execute("SELECT 1 FROM sqlite_master").fetchone()
                found = db.execute("SELECT text FROM copy('kite')").fetchall() if has_table else []
            return sorted(text for (text,) in found) == sorted(expected)

        wait_until(is_current, f"the index has {expected}")

    keeper = subprocess.Popen([sys.executable, "-c", code], cwd=cluster.root)
    try:
        with eunoe.Client(eunoe.Context.load(cluster.context, tenant="acme")) as client:
            anna, ben = (
                client.conversation(purpose="support", current=True, author=eunoe.visitor(it)) for it in ("anna", "ben")
            )
            for chat, text in ((anna, "kite marzipan"), (ben, "kite nougat"), (ben, "kite praline")):
                chat.send(text)
            until_indexed("kite marzipan", "kite nougat", "kite praline")
            client.edit(ben.id, 1, eunoe.visitor("ben"), "kite toffee", purpose="support")
            client.redact(ben.id, 2, "sensitive", purpose="support")
            anna.erase()
            until_indexed("kite toffee")
    finally:
        keeper.kill()
        keeper.wait()
    assert [word for word in (b"marzipan", b"nougat", b"praline", b"toffee") if word in path.read_bytes()] == [
        b"toffee"
    ]


@contextmanager
def running_bot(cluster: Cluster, model_url: str) -> Iterator[subprocess.Popen[bytes]]:
    _, code = blocks("streaming.md", "python")
    environment = {**os.environ, "MODEL_URL": model_url, "MODEL_KEY": "none", "MODEL": "test", "NO_PROXY": "*"}
    with subprocess.Popen([sys.executable, "-c", code], cwd=cluster.root, env=environment) as bot:
        try:
            wait_until((cluster.root / "bot-positions/stream").exists, "the bot has started")
            yield bot
        finally:
            bot.kill()


def test_the_bot_answers_only_visitors_and_outlasts_a_closed_chat_and_a_repeated_question(cluster: Cluster) -> None:
    requests: list[Any] = []
    with eunoe.Client(eunoe.Context.load(cluster.context, tenant="acme")) as client:
        anna, ben = (client.conversation(purpose="support", ref=it, author=eunoe.visitor(it)) for it in ("anna", "ben"))

        def until_answered(question: str, answer: str) -> None:
            anna.send(question)
            wait_until(lambda: bot.poll() is not None or anna.history()[-1]["text"] == answer, "the bot has answered")
            assert bot.poll() is None

        positions, saved = cluster.root / "bot-positions", cluster.root / "saved"
        with running_model([], requests) as url, running_bot(cluster, url):
            pass
        shutil.copytree(positions, saved)
        ben.send("Bye")
        ben.close_conversation()
        client.append(anna.id, eunoe.agent("agent/1"), "secret", purpose="support", private=True)
        client.append(anna.id, eunoe.agent("agent/1"), "Hello", purpose="support")
        with running_model(["One"], requests) as url, running_bot(cluster, url) as bot:
            wait_until(lambda: requests, "the model has the closed chat's question")
            until_answered("Tea?", "One")
        # As after a crash, the questions come again.
        shutil.rmtree(positions)
        saved.rename(positions)
        with running_model(["Two"], requests) as url, running_bot(cluster, url) as bot:
            until_answered("Milk?", "Two")
        assert [it["text"] for it in anna.history()] == ["Hello", "Tea?", "One", "Milk?", "Two"]
    assert {it["content"] for request in requests for it in request["messages"]} == {"Bye", "Tea?", "Milk?"}


def test_a_reader_shows_a_models_answer_as_a_draft_and_then_as_a_message(cluster: Cluster) -> None:
    reader_code, _ = blocks("streaming.md", "python")
    asked, drafted, answered = blocks("streaming.md", "text")[0].splitlines()
    printed = cluster.root / "printed"

    def until_printed(line: str) -> None:
        wait_until(lambda: line in printed.read_text().splitlines(), f"the reader has printed {line}")

    def texts() -> Iterator[str]:
        until_printed(asked)
        yield "Try our"
        until_printed(drafted)
        yield " Darjeeling."

    with eunoe.Client(eunoe.Context.load(cluster.context, tenant="acme")) as client:
        client.create_conversation(eunoe.visitor("visitor/ben"), purposes=["support"])
    requests: list[Any] = []
    command = [sys.executable, "-X", "utf8", "-c", reader_code]
    with (
        printed.open("w") as output,
        running_model(texts(), requests) as url,
        running_bot(cluster, url),
        subprocess.Popen(command, cwd=cluster.root, stdin=subprocess.PIPE, stdout=output) as reader,
        ExitStack() as cleanup,
    ):
        # Otherwise a failure would wait for the reader for ever.
        cleanup.callback(reader.kill)
        until_printed(answered)
        reader.communicate(b"\n", TIMEOUT)
    assert reader.returncode == 0
    assert printed.read_text().splitlines()[-1] == answered
    assert requests == [{"model": "test", "messages": [{"role": "user", "content": "Which tea?"}], "stream": True}]


def test_drafts_work_over_json(cluster: Cluster) -> None:
    assert shell(cluster, "".join(blocks("streaming.md", "sh"))) == blocks("streaming.md", "text")[1]
