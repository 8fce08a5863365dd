"""The typed methods, against real nodes. The conformance scenario covers retries and failover."""

import pickle
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

import eunoe
from eunoe import errors, types

VISITOR, AGENT = eunoe.visitor("visitor/1"), eunoe.agent("agent/1")
SAMPLE_POLICY = Path(__file__).parents[3] / "data/sample-policy.toml"


def texts(client, chat, **options):
    return [eunoe.text_of(message) for message in client.messages(chat, purpose="support", **options)]


def test_a_tail_from_now_reports_every_kind_of_change(client, chat):
    first = client.append(chat, VISITOR, "before", purpose="support")
    with client.tail(chat, purpose="support") as tail:
        client.append(chat, AGENT, eunoe.quote(first.message_id), "after", purpose="support")
        assert eunoe.text_of(next(tail).message) == "after"
        client.edit(chat, 1, VISITOR, "edited", purpose="support")
        assert eunoe.text_of(next(tail).edited) == "edited"
        client.redact(chat, 2, types.RedactionReason.REDACTION_REASON_OTHER, purpose="support")
        assert next(tail).redacted.seq == 2
        client.typing(chat, VISITOR)
        assert next(tail).typing.active
        assert texts(client, chat) == ["edited", ""] and texts(client, chat, from_seq=2) == [""]
        client.erase_subject("visitor/1")
        assert next(tail).HasField("erased")


def test_a_batch_has_a_result_for_each_message(client, chat):
    closed = client.create_conversation(VISITOR, purposes=["support"], external_ref="closed")
    client.close_conversation(eunoe.by_ref("closed"), purpose="support")
    messages = [eunoe.message(to, VISITOR, "text", purpose="support") for to in (chat, closed.id, closed.id, chat)]
    first, refused, later, second = client.append_many(messages)
    assert (first.seq, second.seq) == (1, 2)
    assert (type(refused), refused.reason) == (errors.FailedPreconditionError, "CONVERSATION_CLOSED")
    assert refused.outcome == later.outcome == "no_effect"
    assert vars(pickle.loads(pickle.dumps(refused))) == vars(refused)
    assert not messages[0].request_id and client.append_many([]) == []
    assert {it.id for it in client.conversations("visitor/1", purpose="support", page_size=1)} == {chat, closed.id}


def test_a_batch_is_not_repeated_after_a_permanent_refusal(client, chat, monkeypatch):
    monkeypatch.setattr("eunoe.sync._batch.sleep", lambda _: pytest.fail("the batch was repeated"))
    messages = [eunoe.message(chat, VISITOR, "text", purpose=it) for it in ("support", "unknown", "support")]
    first, refused, later = client.append_many(messages)
    assert (first.seq, refused.field, later.reason) == (1, "message.purpose", "PREDECESSOR_REFUSED")


def test_an_imported_message_keeps_its_time(client):
    written = datetime.now(UTC) - timedelta(days=1)
    request = types.CreateConversationRequest(
        profile=types.Profile.PROFILE_SUPPORT, participants=[VISITOR], purposes=["support"], create_time=written
    )
    chat = client.services.chat.create_conversation(request).conversation.id
    [ack] = client.append_many([eunoe.message(chat, VISITOR, "old", purpose="support", time=written)])
    assert ack.time.seconds == int(written.timestamp()) and not request.tenant


def test_bad_arguments_are_refused(client, chat):
    for field, call in [
        ("purposes", lambda: client.create_conversation(VISITOR, purposes="support")),
        ("add_labels", lambda: client.update_conversation(chat, purpose="support", add_labels="vip")),
        ("position", lambda: client.tail(chat, purpose="support", after_seq=0, position="x")),
        ("time", lambda: eunoe.message(chat, VISITOR, "text", purpose="support", time=datetime.now())),
    ]:
        with pytest.raises(errors.InvalidArgumentError) as raised:
            call()
        assert raised.value.field == field


@pytest.mark.parametrize("size", [0, 1, 256 * 1024, 256 * 1024 + 1])
def test_an_attachment_is_returned_unchanged(context, chat, connect, size):
    client, data = connect(context), bytes(index % 251 for index in range(size))
    uploaded = client.upload(chat, VISITOR, data, purpose="support")
    client.append(chat, VISITOR, eunoe.attachment(uploaded, "a.bin", "application/octet-stream"), purpose="support")
    for offset in (0, size // 2, size):
        assert b"".join(client.download(chat, uploaded, purpose="support", offset=offset)) == data[offset:]


def test_an_oversized_upload_reports_the_nodes_reason(context, chat, connect):
    with pytest.raises(eunoe.EunoeError) as raised:
        connect(context).upload(chat, VISITOR, bytes(64 * 2**20 + 1), purpose="support")
    assert (raised.value.from_node, raised.value.outcome) == (True, "no_effect")


def test_the_desk_follows_a_conversation(client, chat):
    selection = types.InboxFilter(purpose="support", assignee="agent/1")
    with client.watch_inbox(selection) as watch:
        client.append(chat, VISITOR, "Where is my parcel?", purpose="support")
        client.assign(chat, "agent/1", purpose="support")
        entry = next(entry for changes in watch for entry in changes.entries)
    assert (entry.preview, entry.unread) == ("Where is my parcel?", 1)
    client.mark_read(chat, "agent/1", purpose="support")
    client.update_conversation(chat, purpose="support", add_labels=["vip"], fields={"order": "7"})
    [entry] = client.inbox(selection)
    assert (entry.unread, entry.conversation.labels, entry.conversation.fields["order"]) == (0, ["vip"], "7")
    assert [hit.message.seq for hit in client.search("parcel", purpose="support", conversation=chat)] == [1]
    assert not client.assign(chat, None, purpose="support").HasField("assignee")
    client.close_conversation(chat, purpose="support")
    assert client.reopen_conversation(chat, purpose="support").state == types.ConversationState.CONVERSATION_STATE_OPEN


def test_a_watch_sends_updates_of_the_entries_that_it_has_sent(client, chat):
    with client.watch_inbox(types.InboxFilter(purpose="support"), updates=True) as watch:
        # A new index sends whole entries for about a second.
        for unread in range(1, 100):
            client.append(chat, VISITOR, f"Message {unread}", purpose="support")
            if updates := next(watch).updates:
                break
    assert [(it.conversation_id, it.preview, it.unread) for it in updates] == [(chat, f"Message {unread}", unread)]


def test_consent_and_restriction_bind_the_cluster(cluster, context, client):
    cluster.run("policy", "apply", SAMPLE_POLICY, "--tenant", context.tenant, "--role", "dpo")
    notice = client.get_notice("chat").notice
    client.record_notice_shown("visitor/1", "chat", version=notice.version)
    chat = client.create_conversation(VISITOR, purposes=["support", "marketing"]).id
    with pytest.raises(errors.FailedPreconditionError, match="CONSENT_REQUIRED"):
        client.append(chat, AGENT, "An offer", purpose="marketing")
    method = types.ConsentMethod.CONSENT_METHOD_CHECKBOX
    client.record_consent("visitor/1", purpose="marketing", notice="chat", method=method)
    assert client.append(chat, AGENT, "An offer", purpose="marketing").seq == 1
    client.withdraw_consent("visitor/1", purpose="marketing")
    [decision] = client.subject_status("visitor/1").decisions
    assert decision.state == types.PurposeState.PURPOSE_STATE_WITHDRAWN
    assert client.object_to_purpose("visitor/1", purpose="marketing").decision.case_id
    client.restrict("visitor/1", types.RestrictionGround.RESTRICTION_GROUND_ACCURACY)
    with pytest.raises(errors.FailedPreconditionError, match="RESTRICTED"):
        client.append(chat, VISITOR, "Hello", purpose="support")
    items = [item.WhichOneof("item") for item in client.export_subject("visitor/1")]
    assert (items[0], items[-1]) == ("header", "summary") and "notice_shown" in items
    assert not client.lift_restriction("visitor/1", informed=True).HasField("restriction")


def test_waiting_for_an_erasure_ends_at_a_timeout_or_a_cancellation(client, chat):
    client.append(chat, VISITOR, "kept", purpose="support")
    reason = types.ErasureReason.ERASURE_REASON_UNLAWFUL
    erasure = client.erase_conversation(chat, reason=reason, hold_seconds=3_600).erasure
    with pytest.raises(errors.DeadlineExceededError, match="WAIT_TIMED_OUT"):
        client.wait_for_erasure(erasure.id, timeout=0.1)
    client.cancel_erasure(erasure.id)
    with pytest.raises(errors.AbortedError, match="CANCELLED"):
        client.wait_for_erasure(erasure.id, timeout=120)
    *_, last = client.services.erasure.watch_erasure(types.WatchErasureRequest(erasure_id=erasure.id))
    assert last.erasure.state == types.ErasureState.ERASURE_STATE_CANCELLED
    assert [it.id for it in client.erasures()] == [erasure.id] and texts(client, chat) == ["kept"]


def test_a_braked_erasure_says_until_when_it_waits(cluster, context, client, chat):
    cluster.run("cluster", "set-erasure-brake", "--per-hour", "0", "--for-tenant", context.tenant)
    erasure = client.conversation(purpose="support", id=chat).erase(urgent=True)
    until = erasure["hold_end_time"]
    assert erasure["braked"] and round((datetime.fromisoformat(until) - datetime.now(UTC)) / timedelta(hours=1)) == 72
    assert client.wait_for_erasure(erasure["id"], state="fenced", timeout=120).braked
    with pytest.raises(errors.DeadlineExceededError, match=f"WAIT_TIMED_OUT.*brake keeps its keys until {until}"):
        client.wait_for_erasure(erasure["id"], timeout=0.1)
    cluster.run("erasure", "release-braked", "--tenant", context.tenant)
    assert not client.wait_for_erasure(erasure["id"], timeout=120).braked


@pytest.mark.parametrize(
    "role, service, rpc, request_type",
    [
        ("auditor", "audit", "get_policy", types.GetPolicyRequest),
        ("dpo", "breach", "list_breaches", types.ListBreachesRequest),
        ("dpo", "case", "list_cases", types.ListCasesRequest),
        ("dpo", "document", "list_documents", types.ListDocumentsRequest),
        ("dpo", "hold", "list_holds", types.ListHoldsRequest),
        ("dpo", "ledger", "list_unusual_readers", types.ListUnusualReadersRequest),
        ("dpo", "policy", "list_retentions", types.ListRetentionsRequest),
        ("dpo", "recipient", "list_recipients", types.ListRecipientsRequest),
        ("dpo", "report", "check_tenant", types.CheckTenantRequest),
    ],
)
def test_the_other_services_respond(cluster, context, chat, role, service, rpc, request_type):
    cluster.run("policy", "apply", SAMPLE_POLICY, "--tenant", context.tenant, "--role", "dpo")
    with eunoe.Client(eunoe.Context.load(cluster.context, tenant=context.tenant, role=role)) as client:
        response = getattr(getattr(client.services, service), rpc)(request_type())
    assert type(response).__name__ == request_type.__name__.replace("Request", "Response")
