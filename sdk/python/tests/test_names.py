"""A name belongs to the person, in each spelling of their reference that the tenant takes for them."""

import hashlib

import pytest

import eunoe
from eunoe import types

SPELLINGS = ["jose\u0301", "jos\u00e9", " jos\u00e9\u00a0", "\u200ejos\u00e9\ufe0f\n"]


def opened(client, subject):
    return client.conversation(purpose="support", name="help", author=eunoe.visitor(subject)).id


def created(client, subject):
    """Opens the name by the bytes of the reference, as 0.4.0 did."""
    request_id = hashlib.sha256(f"4 help {subject}".encode()).hexdigest()
    return client.create_conversation(eunoe.visitor(subject), purposes=["support"], request_id=request_id).id


@pytest.mark.parametrize("has_tenant", [False, True])
def test_all_spellings_open_one_conversation(context, connect, has_tenant):
    client = connect(context)
    if has_tenant:
        opened(client, "another")
    assert {opened(client, it) for it in SPELLINGS} == {created(client, "jos\u00e9")}


def test_a_token_opens_its_name_in_its_own_spelling(person, connect):
    client = connect(person("subject", SPELLINGS[0]))
    client.consent(notice="chat", purposes=["support"], method="checkbox")
    assert opened(client, SPELLINGS[0]) == created(client, SPELLINGS[0])


def test_a_tenant_that_compares_bytes_keeps_its_names(client, monkeypatch):
    policy = types.GetProcessingPolicyResponse(reference_rule="REFERENCE_RULE_EXACT")
    monkeypatch.setattr(type(client.services.policy), "get_processing_policy", lambda *_: policy)
    assert [created(client, it) for it in SPELLINGS] == [opened(client, it) for it in SPELLINGS]


def test_a_person_who_was_stored_before_the_rule_keeps_their_names(client, monkeypatch):
    def separate(_, request):
        return types.GetSubjectResponse(generation=request.subject.encode())

    monkeypatch.setattr(type(client.services.subject), "get_subject", separate)
    assert [created(client, it) for it in SPELLINGS] == [opened(client, it) for it in SPELLINGS]
