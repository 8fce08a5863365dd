"""Responses that a healthy node never gives: those of a proxy or a faulty node."""

from dataclasses import replace

import grpc
import pytest
from google.protobuf.any_pb2 import Any
from google.rpc import error_details_pb2, status_pb2

import eunoe
from eunoe import errors, types

CHAT, AGENT = "0" * 32, eunoe.agent("agent/1")


class ScriptedNode(grpc.GenericRpcHandler):
    """Gives each call the next entry of its RPC's script: a response, a list of them, or a status."""

    def __init__(self):
        self.script, self.requests, self.headers = {}, [], []

    def service(self, details):
        name = details.method.rpartition("/")[2]

        def respond(request, call):
            self.requests.append((name, getattr(types, f"{name}Request").FromString(request)))
            entry = self.script[name].pop(0)
            if self.headers:
                call.send_initial_metadata(self.headers)
            if isinstance(entry, status_pb2.Status):
                call.set_trailing_metadata([("grpc-status-details-bin", entry.SerializeToString())])
                call.abort(next(code for code in grpc.StatusCode if code.value[0] == entry.code), entry.message)
            for response in entry if isinstance(entry, list) else [entry]:
                yield response.SerializeToString()

        return grpc.unary_stream_rpc_method_handler(respond) if name in self.script else None


@pytest.fixture
def node():
    return ScriptedNode()


@pytest.fixture
def client(context, node, serve, connect):
    return connect(replace(context, endpoints=[serve(node)]))


def status(code, reason, outcome, domain="eunoe"):
    info = Any()
    info.Pack(error_details_pb2.ErrorInfo(reason=reason, domain=domain, metadata={"outcome": outcome}))
    return status_pb2.Status(code=getattr(grpc.StatusCode, code).value[0], message="text for jane", details=[info])


def test_an_unknown_outcome_outranks_a_partial_one_and_names_the_request_id(client, node):
    node.script["AppendMessage"] = [
        status("UNAVAILABLE", "NO_QUORUM", "unknown"),
        status("UNAVAILABLE", "NO_QUORUM", "partial"),
        status("FAILED_PRECONDITION", "LEGAL_HOLD", "partial"),
    ]
    with pytest.raises(errors.FailedPreconditionError, match="may or may not") as raised:
        client.append(CHAT, AGENT, "text", purpose="support")
    assert [request.message.request_id for _, request in node.requests] == [raised.value.request_id] * 3
    assert len(raised.value.request_id) == 32


def test_the_text_of_a_foreign_status_is_dropped(client, node):
    node.script["GetConversation"] = [status("PERMISSION_DENIED", "JANE", "no_effect", domain="proxy")]
    with pytest.raises(errors.PermissionDeniedError) as raised:
        client.get_conversation(CHAT, purpose="support")
    assert "jane" not in f"{raised.value} {raised.value!r}".lower()


def test_a_batch_resends_what_has_no_ack_and_remembers_unknown_outcomes(client, node):
    def results(*entries):
        return types.AppendMessagesResponse(
            results=[{"ack": {"seq": it}} if isinstance(it, int) else {"error": it} for it in entries]
        )

    closed = status("FAILED_PRECONDITION", "CONVERSATION_CLOSED", "no_effect")
    lost = status("UNAVAILABLE", "NO_QUORUM", "unknown")
    node.script["AppendMessages"] = [results(1, lost, lost, closed), results(2, closed, closed), lost, results(closed)]
    messages = [eunoe.message(CHAT, AGENT, "text", purpose="support") for _ in range(4)]
    first, second, third, fourth = client.append_many(messages)
    assert (first.seq, second.seq, third.outcome, fourth.outcome) == (1, 2, "unknown", "no_effect")
    assert node.requests[0][1].messages[1:] == node.requests[1][1].messages[:]
    assert client.append_many(messages[:1])[0].outcome == "unknown"


def test_a_tail_drops_repeats_and_resumes_before_a_gap(client, node):
    def events(*seqs):
        return [types.TailConversationResponse(message={"seq": seq}, position=f"p{seq}") for seq in seqs]

    changed = status("ABORTED", "POLICY_CHANGED", "no_effect")
    closed = types.TailConversationResponse(closed={})
    node.script["TailConversation"] = [events(1, 2, 4), changed, [*events(2, 3, 4), closed]]
    assert [event.message.seq for event in client.tail(CHAT, purpose="support", after_seq=0)] == [1, 2, 3, 4, 0]
    assert [request.position for _, request in node.requests] == ["", "p2", "p2"]


def test_an_export_without_its_summary_fails(client, node):
    node.script["ExportSubject"] = [status("UNAVAILABLE", "NO_QUORUM", "no_effect")]
    node.script["ExportSubject"] += [[types.ExportSubjectResponse(header={})]]
    items = client.export_subject("visitor/1")
    assert next(items).HasField("header")
    with pytest.raises(errors.UnavailableError, match="without its summary"):
        next(items)


def test_calls_that_name_a_conversation_follow_the_hint_of_its_shard(context, serve, connect):
    nodes = follower, leader = ScriptedNode(), ScriptedNode()
    endpoints = [serve(node) for node in nodes]
    follower.headers = [("eunoe-leader", endpoints[1])]
    for node in nodes:
        node.script["AppendMessage"] = [types.AppendMessageResponse()] * 3
        node.script["ListMessages"] = [types.ListMessagesResponse()] * 2
        node.script["GetConversation"] = [types.GetConversationResponse()] * 4
        node.script["TailConversation"] = [types.TailConversationResponse(closed={})] * 2
        node.script["GetAttachment"] = [types.GetAttachmentResponse()] * 2
        node.script["Typing"] = [types.TypingResponse()] * 2
    client = connect(replace(context, endpoints=endpoints))
    client.append(CHAT, AGENT, "text", purpose="support")
    follower.requests.clear()
    same_shard = "00" + "f" * 30
    for call in (
        lambda: client.append(same_shard, AGENT, "text", purpose="support"),
        lambda: list(client.messages(same_shard, purpose="support")),
        lambda: client.get_conversation(same_shard, purpose="support"),
        lambda: list(client.tail(same_shard, purpose="support", after_seq=0)),
        lambda: list(client.download(same_shard, "id", purpose="support")),
        lambda: client.typing(same_shard, AGENT),
    ):
        # Without a hint, one of two calls would go to each node.
        call()
        call()
    assert follower.requests == []


def test_a_response_that_cannot_have_a_hint_names_no_leader(context, serve, connect):
    nodes = [ScriptedNode(), ScriptedNode()]
    for node in nodes:
        node.script["GetConversation"] = [types.GetConversationResponse()] * 2
    client = connect(replace(context, endpoints=[serve(node) for node in nodes]))
    for _ in nodes:
        client.get_conversation(CHAT, purpose="support")
    assert [len(node.requests) for node in nodes] == [1, 1]


def test_the_calls_that_move_replicas_are_repeated_after_an_unknown_outcome(context, node, serve):
    for name, method in [
        ("SetReplicas", "set_replicas"),
        ("MoveReplica", "move_replica"),
        ("DrainReplicas", "drain_replicas"),
    ]:
        node.script[name] = [status("UNAVAILABLE", "NO_QUORUM", "unknown"), getattr(types, f"{name}Response")()]
        with eunoe.Client(replace(context, endpoints=[serve(node)])) as client:
            getattr(client.services.cluster, method)(getattr(types, f"{name}Request")())
        assert node.script[name] == []


def test_appends_follow_each_change_of_leader_after_one_call(context, serve, connect):
    nodes = [ScriptedNode(), ScriptedNode()]
    addresses = {node: serve(node) for node in nodes}
    for node in nodes:
        node.script["AppendMessage"] = [types.AppendMessageResponse()] * 9
    client = connect(replace(context, endpoints=list(addresses.values())))
    for follower, leader in (nodes, reversed(nodes), nodes):
        leader.headers = []
        follower.headers = [("eunoe-leader", addresses[leader])]
        client.append(CHAT, AGENT, "text", purpose="support")
        follower.requests.clear()
        client.append(CHAT, AGENT, "text", purpose="support")
        client.append(CHAT, AGENT, "text", purpose="support")
        assert follower.requests == []
