"""Only a person's action changes a decision. Opening a conversation, as a page does when it loads, is none."""

from dataclasses import replace

import pytest

import eunoe
from conftest import POLICY
from eunoe import errors, types
from test_scripted_node import CHAT, ScriptedNode, status

OFFERS = """
[[purpose]]
name = "offers"
description = "Sending offers."
basis = "consent"
categories = ["messages"]
subject_categories = ["visitors"]
"""
CONSENTED = types.PurposeState.PURPOSE_STATE_CONSENTED
WITHDRAWN = types.PurposeState.PURPOSE_STATE_WITHDRAWN
LOAD = {"purpose": "support", "current": True, "notice": "chat", "method": "checkbox"}
BOTH = ["support", "offers"]


class Page:
    """Anna's page, which acts with her token or through the platform."""

    def __init__(self, client, has_token):
        self._client = client
        self._author = None if has_token else eunoe.visitor("anna")
        self._subject = "" if has_token else "anna"

    def load(self, consent=BOTH, **options):
        return self._client.conversation(author=self._author, consent=consent, **(LOAD | options))

    def agree(self, *purposes):
        return self._client.consent(notice="chat", purposes=purposes, method="button", subject=self._subject)


@pytest.fixture(params=[True, False], ids=["token", "platform"])
def page(request, cluster, person, context, connect, tmp_path):
    policy = POLICY.replace('purposes = ["support"], text', 'purposes = ["support", "offers"], text') + OFFERS
    (tmp_path / "offers.toml").write_text(policy)
    cluster.run("policy", "apply", tmp_path / "offers.toml", "--tenant", context.tenant)
    return Page(connect(person("subject", "anna") if request.param else context), request.param)


def states(client):
    return {it.purpose: it.state for it in client.subject_status("anna").decisions}


def history(client):
    return list(client.services.consent.list_consents(types.ListConsentsRequest(subject="anna")).history)


def test_current_records_only_the_first_decision_about_a_purpose(page, client):
    first = page.load(["support"])
    assert page.load(method="form").id == page.load(method="button").id == first.id
    recorded = [(it.purpose, types.ConsentMethod.Name(it.method)) for it in history(client)]
    assert recorded == [("support", "CONSENT_METHOD_CHECKBOX"), ("offers", "CONSENT_METHOD_FORM")]


def test_a_withdrawal_of_another_purpose_stays(page, client):
    first = page.load()
    client.withdraw_consent("anna", purpose="offers")
    assert page.load().id == first.id
    first.end()
    assert page.load().id != first.id
    assert states(client) == {"support": CONSENTED, "offers": WITHDRAWN}
    assert page.agree("offers") is None
    assert states(client) == {"support": CONSENTED, "offers": CONSENTED}


def test_a_withdrawal_of_the_chats_purpose_refuses_current_until_the_person_consents(page, client):
    page.load().send("before")
    client.withdraw_consent("anna", purpose="support")
    with pytest.raises(errors.FailedPreconditionError, match="PURPOSE_ENDED"):
        page.load()
    assert states(client)["support"] == WITHDRAWN
    page.agree("support")
    chat = page.load()
    chat.send("after")
    assert [it["text"] for it in chat.history()] == ["after"]


def test_a_new_name_undoes_no_withdrawal(page, client):
    page.load(current=False, name="first")
    client.withdraw_consent("anna", purpose="offers")
    page.load(current=False, name="second")
    assert states(client) == {"support": CONSENTED, "offers": WITHDRAWN}
    client.withdraw_consent("anna", purpose="support")
    with pytest.raises(errors.FailedPreconditionError, match="PURPOSE_ENDED"):
        page.load(current=False, name="third")
    assert states(client) == {"support": WITHDRAWN, "offers": WITHDRAWN}
    page.agree("support")
    assert page.load(current=False, name="third").send("text")["seq"] == 1


def test_a_stored_person_gives_their_first_consent_with_current(page, client):
    page.agree("offers")
    assert page.load().send("text")["seq"] == 1
    assert states(client) == {"support": CONSENTED, "offers": CONSENTED}


def test_a_back_ends_token_does_not_consent_for_its_own_subject(person, connect):
    with pytest.raises(errors.InvalidArgumentError) as raised:
        connect(person("platform", "service/1")).consent(notice="chat", purposes=["support"], method="form")
    assert raised.value.field == "subject"


@pytest.mark.parametrize("is_open", [True, False])
def test_current_sends_each_consent_with_if_undecided(context, serve, connect, is_open):
    node = ScriptedNode()
    found = {"id": CHAT, "profile": 1, "state": 1, "content_state": 1, "participants": [eunoe.visitor("anna")]}
    node.script = {
        "ListSummaries": [types.ListSummariesResponse(entries=[{"conversation": found}] * is_open)],
        "RecordNoticeShown": [types.RecordNoticeShownResponse()],
        "RecordConsent": [status("UNAVAILABLE", "NO_QUORUM", "unknown"), *[types.RecordConsentResponse()] * 2],
        "StartConversation": [types.StartConversationResponse(conversation=found)],
    }
    Page(connect(replace(context, endpoints=[serve(node)])), has_token=False).load()
    sent = [it for name, it in node.requests if name in ("RecordConsent", "StartConversation")]
    assert all(it.if_undecided for it in sent)
    if is_open:
        assert [it.purpose for it in sent] == ["support", "support", "offers"]
        assert sent[0].request_id == sent[1].request_id != ""
    else:
        assert [it.consented_purposes for it in sent] == [BOTH]
