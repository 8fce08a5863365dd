"""Whom a conversation object erases."""

import pytest

import eunoe
from eunoe import errors, types

FIRST = eunoe.visitor("visitor/1")
SECOND = eunoe.visitor("visitor/2")
BOT = eunoe.bot("bot/1")


def join(client, chat):
    name = types.ConversationName(id=chat)
    request = types.AddParticipantRequest(conversation=name, participant=SECOND, purpose="support")
    client.services.desk.add_participant(request)


def visitors(client, chat):
    """The reference of an erased one is empty."""
    return [it.subject for it in client.get_conversation(chat, purpose="support").participants]


def test_a_second_visitor_erases_themselves_with_their_token(client, person, connect):
    for visitor in (FIRST, SECOND):
        client.consent(subject=visitor.subject, notice="chat", purposes=["support"], method="checkbox")
    chat = client.create_conversation(FIRST, purposes=["support"]).id
    join(client, chat)
    connect(person("subject", SECOND.subject)).conversation(id=chat, purpose="support").erase()
    assert visitors(client, chat) == [FIRST.subject, ""]


def test_a_bot_erases_nobody_once_a_second_visitor_has_joined(context, client, chat, connect):
    opened = connect(context).conversation(id=chat, purpose="support", author=BOT)
    join(client, chat)
    with pytest.raises(errors.InvalidArgumentError, match=r"\(author\)"):
        opened.erase()
    assert visitors(client, chat) == [FIRST.subject, SECOND.subject]


@pytest.mark.parametrize("is_withdrawn", [False, True])
def test_a_bot_erases_the_only_visitor(context, client, person, connect, is_withdrawn):
    client.consent(subject=FIRST.subject, notice="chat", purposes=["support"], method="checkbox")
    chat = client.create_conversation(FIRST, purposes=["support"]).id
    opened = connect(context).conversation(id=chat, purpose="support", author=BOT)
    if is_withdrawn:
        client.withdraw_consent(FIRST.subject, purpose="support")
    opened.erase()
    assert visitors(client, chat) == [""]
