"""The bot's side of a streamed answer."""

import asyncio
import itertools
import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import grpc
import pytest
from google.rpc import error_details_pb2

import eunoe
from cluster import TIMEOUT, running_cluster, wait_until
from conftest import GENEROUS
from eunoe import errors, types
from eunoe._answer_text import AnswerText
from test_scripted_node import CHAT, ScriptedNode, status
from test_view import patch

BOT = eunoe.bot("bot/1")


class Model:
    """A source that the test feeds. It blocks or waits for each chunk, raises an exception, and ends at `None`."""

    def __init__(self):
        self._chunks = queue.SimpleQueue()
        self.closed = threading.Event()

    def write(self, *chunks):
        for chunk in chunks:
            self._chunks.put(chunk)

    def _take(self):
        if isinstance(chunk := self._chunks.get(timeout=TIMEOUT), BaseException):
            raise chunk
        return chunk

    def blocking(self):
        try:
            yield from iter(self._take, None)
        finally:
            self.closed.set()

    async def waiting(self):
        try:
            while True:
                while self._chunks.empty():
                    await asyncio.sleep(0.01)
                if (chunk := self._take()) is None:
                    return
                yield chunk
        finally:
            self.closed.set()


@pytest.fixture(params=["sync", "async"])
def answer(request):
    """Starts an answer in another thread, and returns its model and the future of its ack."""
    models = []

    def run(context, chat, model, options):
        if request.param == "sync":
            with eunoe.Client(context) as client:
                return client.stream_answer(chat, BOT, model.blocking(), purpose="support", **options)

        async def stream():
            async with eunoe.AsyncClient(context) as client:
                return await client.stream_answer(chat, BOT, model.waiting(), purpose="support", **options)

        return asyncio.run(stream())

    def start(context, chat, **options):
        models.append(model := Model())
        return model, threads.submit(run, context, chat, model, options)

    with ThreadPoolExecutor() as threads:
        yield start
        for model in models:
            model.write(None)


@pytest.fixture
def tail(client, chat):
    with client.tail(chat, purpose="support", drafts=True) as opened:
        yield opened


def until_draft(tail, text):
    """A tail connects at its first read, so it may get only the repetition."""
    return next(it.draft for it in tail if it.HasField("draft") and it.draft.text == text)


def stored(client, chat):
    return [eunoe.text_of(it) for it in client.messages(chat, purpose="support")]


def test_drafts_have_the_whole_text_and_the_id_of_the_one_message(context, client, chat, tail, answer):
    question = client.append(chat, eunoe.visitor("visitor/1"), "?", purpose="support").message_id
    # Nobody gets a draft about a person who is not stored.
    client.conversation(purpose="support", ref=f"ben/{chat}", author=eunoe.visitor("ben")).send("Hello")
    model, done = answer(context, chat, private=True, parent_id=question, about=["ben"], request_id="once")
    model.write("Try", "", " our")
    first = until_draft(tail, "Try our")
    model.write(" tea \ud83c")
    second = until_draft(tail, "Try our tea ")
    model.write("\udf75", None)
    ack = done.result(TIMEOUT)
    assert first.number < second.number and model.closed.is_set()
    assert (first.message_id, first.author.subject) == (ack.message_id, "bot/1")
    assert (first.private, first.parent_message_id) == (True, question)
    message = client.get_message(chat, "once", purpose="support")
    assert (message.seq, message.edits, message.private, message.parent_message_id) == (2, 0, True, question)
    assert (message.parts[0].text, list(message.parts[0].about)) == ("Try our tea 🍵", ["ben"])


def test_a_silent_source_has_its_draft_repeated_and_a_long_one_its_start(context, client, chat, tail, answer):
    model, done = answer(context, chat)
    model.write("€" * 11_000, "a")
    first, second = (until_draft(tail, "€" * 10_922) for _ in range(2))
    assert first.number < second.number
    model.write(None)
    done.result(TIMEOUT)
    assert stored(client, chat) == ["€" * 11_000 + "a"]


def test_a_failed_source_is_withdrawn_and_a_second_try_has_higher_numbers(context, client, chat, tail, answer):
    model, done = answer(context, chat, request_id="once")
    model.write("half")
    until_draft(tail, "half")
    model.write(failure := RuntimeError("overloaded"))
    assert done.exception(TIMEOUT) is failure
    withdrawal = until_draft(tail, "")
    assert stored(client, chat) == []
    model, done = answer(context, chat, request_id="once")
    model.write("again")
    again = until_draft(tail, "again")
    assert again.message_id == withdrawal.message_id and again.number > withdrawal.number


@pytest.mark.parametrize("since", ["nothing", "edited", "redacted", "closed"])
def test_a_repeated_answer_returns_the_ack_of_the_stored_one(context, client, chat, answer, since):
    first = client.stream_answer(chat, BOT, ["First"], purpose="support", request_id="once")
    if since == "edited":
        client.edit(chat, 1, BOT, "Edited", purpose="support")
    elif since == "redacted":
        client.redact(chat, 1, "sensitive", purpose="support")
    elif since == "closed":
        client.close_conversation(chat, purpose="support")
    before = stored(client, chat)
    model, done = answer(context, chat, request_id="once")
    model.write("Second")
    if since == "closed":
        wait_until(lambda: model.write(".") or done.done(), "a draft is refused")
    model.write(None)
    ack = done.result(TIMEOUT)
    assert (ack.message_id, ack.seq, ack.replayed, stored(client, chat)) == (first.message_id, 1, True, before)


@pytest.mark.parametrize(("author", "private"), [(eunoe.bot("bot/2"), False), (BOT, True)])
def test_an_answer_is_no_repetition_of_another_authors_or_of_a_note(client, chat, author, private):
    client.append(chat, author, "First", purpose="support", private=private, request_id="once")
    with pytest.raises(errors.AlreadyExistsError, match="REQUEST_ID_REUSED"):
        client.stream_answer(chat, BOT, ["Second"], purpose="support", request_id="once")


def test_a_cancelled_answer_is_withdrawn(context, client, chat, tail):
    async def run():
        async with eunoe.AsyncClient(context) as own:
            opened = await own.conversation(id=chat, purpose="support", author=BOT)
            task = asyncio.create_task(opened.stream_answer(model.waiting()))
            await asyncio.to_thread(until_draft, tail, "half")
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            await asyncio.to_thread(until_draft, tail, "")

    model = Model()
    model.write("half")
    asyncio.run(run())
    assert model.closed.is_set() and stored(client, chat) == []


@pytest.mark.parametrize("cause", ["closed", "erased"])
def test_a_final_refusal_closes_an_endless_source(context, client, chat, tail, answer, cause):
    model, done = answer(context, chat, request_id="once")
    model.write("half")
    until_draft(tail, "half")
    if cause == "closed":
        client.close_conversation(chat, purpose="support")
    else:
        client.erase_subject("visitor/1")
    wait_until(lambda: model.write(".") or done.done(), "the answer has failed")
    with pytest.raises(errors.EunoeError) as refused:
        client.append(chat, BOT, "text", purpose="support")
    assert (done.exception().reason, done.exception().request_id) == (refused.value.reason, "once")
    assert model.closed.is_set() and stored(client, chat) == []


def test_the_erasure_of_a_person_in_about_stops_the_answer(context, client, chat, tail, answer):
    model, done = answer(context, chat, about=["ben"])
    model.write("Ben is new", None)
    done.result(TIMEOUT)
    assert stored(client, chat) == ["Ben is new"]
    model, done = answer(context, chat, about=["ben"])
    # The second draft shows that the bot has the response to the first.
    for chunk, text in (("Ben", "Ben"), (" lives at", "Ben lives at")):
        model.write(chunk)
        until_draft(tail, text)
    erasure = client.erase_subject("ben").erasure
    client.wait_for_erasure(erasure.id, timeout=TIMEOUT, state="fenced")
    model.write(None)
    assert done.exception(TIMEOUT).reason == "ABOUT_UNKNOWN"
    assert model.closed.is_set() and stored(client, chat) == [""]


def test_with_asyncio_a_final_refusal_ends_the_wait_for_a_silent_source(context, client, chat):
    async def run():
        async with eunoe.AsyncClient(context) as own, asyncio.timeout(TIMEOUT):
            with pytest.raises(errors.FailedPreconditionError, match="CONVERSATION_CLOSED"):
                await own.stream_answer(chat, BOT, model.waiting(), purpose="support")
            assert not asyncio.current_task().cancelling()

    client.close_conversation(chat, purpose="support")
    model = Model()
    model.write("half")
    asyncio.run(run())
    assert model.closed.is_set()


@pytest.mark.parametrize(
    ("chunks", "reason"),
    [
        ([], "EMPTY_ANSWER"),
        (["", ""], "EMPTY_ANSWER"),
        (["\n", " \u00a0\n"], "EMPTY_ANSWER"),
        (["text", b"bytes"], "INVALID_ARGUMENT"),
        (["a" * 1_024] * 257, "INVALID_ARGUMENT"),
    ],
)
def test_a_stream_that_makes_no_message_stores_nothing(context, client, chat, answer, chunks, reason):
    model, done = answer(context, chat)
    model.write(*chunks, None)
    error = done.exception(TIMEOUT)
    assert (error.reason, error.field, stored(client, chat)) == (reason, "chunks", [])


@pytest.mark.parametrize("author", [None, eunoe.agent("agent/1")])
def test_only_a_bot_streams(context, chat, connect, author):
    with pytest.raises(errors.InvalidArgumentError, match=r"\(author\): only a bot"):
        connect(context).conversation(id=chat, purpose="support", author=author).stream_answer(["text"])


def test_drafts_continue_on_another_node(answer):
    with running_cluster() as cluster:
        context = eunoe.Context.load(cluster.context, tenant="acme", timeouts=GENEROUS)
        with eunoe.Client(replace(context, endpoints=[cluster.endpoints[3]])) as client:
            chat = client.create_conversation(eunoe.visitor("visitor/1"), purposes=["support"]).id
            tail = client.tail(chat, purpose="support", drafts=True)
            model, done = answer(replace(context, endpoints=[cluster.endpoints[1], cluster.endpoints[2]]), chat)
            model.write("one")
            until_draft(tail, "one")
            cluster.kill(1)
            model.write(" two")
            until_draft(tail, "one two")
            model.write(None)
            done.result(TIMEOUT)
            assert stored(client, chat) == ["one two"]


def scripted(context, serve, drafts):
    node = ScriptedNode()
    node.script["AppendMessage"] = [types.AppendMessageResponse(ack=types.Ack(seq=1))]
    if drafts is not None:
        node.script["SendDraft"] = drafts
    return node, replace(context, endpoints=[serve(node)])


def test_temporary_failures_of_drafts_are_ignored(context, serve, answer, monkeypatch):
    patch(monkeypatch, "_drafter._REPEAT_SECONDS", TIMEOUT)
    failures = [
        status("RESOURCE_EXHAUSTED", "DRAFT_RATE", "no_effect"),
        status("RESOURCE_EXHAUSTED", "TENANT_QUOTA", "no_effect"),
        status("UNAVAILABLE", "NO_LEADER", "no_effect"),
    ]
    node, context = scripted(context, serve, [*failures, types.SendDraftResponse()])
    model, done = answer(context, CHAT)
    model.write("text")
    wait_until(lambda: not node.script["SendDraft"], "a draft is accepted")
    model.write(None)
    assert done.result(TIMEOUT).seq == 1
    *drafts, append = (request for _, request in node.requests)
    assert [it.message for it in drafts] == [append.message] * 4
    assert all(one.number < other.number for one, other in itertools.pairwise(drafts))


def test_drafts_stay_on_one_node_also_beyond_its_rate(context, serve, answer):
    refusal = status("RESOURCE_EXHAUSTED", "DRAFT_RATE", "no_effect")
    refusal.details.add().Pack(error_details_pb2.RetryInfo(retry_delay={"nanos": 1_000_000}))
    nodes = [ScriptedNode() for _ in range(3)]
    for node in nodes:
        node.script["SendDraft"] = [refusal, types.SendDraftResponse()] * 99
        node.script["AppendMessage"] = [types.AppendMessageResponse()]
    context = replace(context, endpoints=[serve(it) for it in nodes])

    def counts():
        return sorted(sum(name == "SendDraft" for name, _ in it.requests) for it in nodes)

    with eunoe.Client(context) as client:
        for number in (1, 2, 3):
            message = eunoe.message(CHAT, BOT, "text", purpose="support", request_id="answer")
            client.services.chat.send_draft(types.SendDraftRequest(message=message, number=number))
    assert counts() == [0, 0, 6]
    model, done = answer(context, CHAT)
    model.write("text")
    wait_until(lambda: sum(counts()) >= 8, "a draft is accepted")
    model.write(None)
    done.result(TIMEOUT)
    assert counts()[:2] == [0, 0]


def test_a_draft_that_hangs_delays_neither_the_source_nor_the_append(context, serve, answer, monkeypatch):
    patch(monkeypatch, "_drafter._ATTEMPT_SECONDS", TIMEOUT)
    node, context = scripted(replace(context, timeouts=replace(GENEROUS, attempt=TIMEOUT)), serve, None)
    drafts = []
    released = threading.Event()
    hang = grpc.unary_unary_rpc_method_handler(lambda request, _: drafts.append(request) or released.wait(TIMEOUT))
    others = node.service
    node.service = lambda details: hang if details.method.endswith("/SendDraft") else others(details)
    model, done = answer(context, CHAT)
    model.write("a")
    wait_until(lambda: drafts, "a draft has arrived")
    model.write(*"b" * 800, None)
    try:
        assert done.result(TIMEOUT).seq == 1
    finally:
        released.set()
    assert len(drafts) == 1 and node.requests[0][1].message.parts[0].text == "a" + "b" * 800


UNKNOWN = status("FAILED_PRECONDITION", "ABOUT_UNKNOWN", "no_effect")


@pytest.mark.parametrize(
    ("last", "reason"),
    [(UNKNOWN, "ABOUT_UNKNOWN"), (status("UNAVAILABLE", "NO_LEADER", "no_effect"), None)],
    ids=["erased", "unavailable"],
)
def test_an_answer_about_someone_has_a_first_and_a_last_draft(context, serve, answer, monkeypatch, last, reason):
    patch(monkeypatch, "_drafter._REPEAT_SECONDS", TIMEOUT)
    patch(monkeypatch, "_drafter._REPEAT_AFTER_FAILURE_SECONDS", TIMEOUT)
    patch(monkeypatch, "_drafter._ATTEMPT_SECONDS", TIMEOUT)
    node, context = scripted(context, serve, [types.SendDraftResponse(), types.SendDraftResponse(), last])
    model, done = answer(context, CHAT, about=["ben"])
    wait_until(lambda: len(node.script["SendDraft"]) == 2, "the empty draft has arrived")
    model.write("text")
    wait_until(lambda: len(node.script["SendDraft"]) == 1, "the text has arrived")
    model.write(None)
    assert getattr(done.exception(TIMEOUT), "reason", None) == reason
    parts = [request.message.parts[0] for _, request in node.requests]
    assert [(it.text, list(it.about)) for it in parts[:3]] == [("", ["ben"]), ("text", ["ben"]), ("text", ["ben"])]
    assert len(node.script["AppendMessage"]) == (1 if reason else 0)


def test_an_answer_about_a_new_person_is_stored(context, serve, answer, monkeypatch):
    patch(monkeypatch, "_drafter._REPEAT_SECONDS", TIMEOUT)
    patch(monkeypatch, "_drafter._ATTEMPT_SECONDS", TIMEOUT)
    node, context = scripted(context, serve, [UNKNOWN, UNKNOWN])
    model, done = answer(context, CHAT, about=["ben"])
    wait_until(lambda: len(node.script["SendDraft"]) == 1, "the empty draft has arrived")
    model.write("text")
    wait_until(lambda: not node.script["SendDraft"], "the text has arrived")
    model.write(None)
    assert done.result(TIMEOUT).seq == 1 and len(node.requests) == 3


def test_half_a_surrogate_pair_is_replaced():
    text = AnswerText()
    for chunk in ("\udf75a\ud83c", "b\ud83c"):
        text.add(chunk)
    assert (text.draft, text.finish()) == ("\ufffda\ufffdb", "\ufffda\ufffdb\ufffd")
