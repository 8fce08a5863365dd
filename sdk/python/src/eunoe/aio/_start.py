"""Finds or creates a visitor's conversation, and records what they saw and chose."""

import hashlib
import secrets
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass

from .. import types
from .._arguments import invalid
from ..errors import AlreadyExistsError, FailedPreconditionError, NotFoundError
from ._base import Base

VISITOR = types.ParticipantKind.PARTICIPANT_KIND_VISITOR


@dataclass(frozen=True, repr=False)
class Deferred:
    """The creation that a conversation object's first message makes."""

    start: types.StartConversationRequest
    was_stored: bool
    """Whether the visitor was stored at the opening. If they no longer are, they have been erased."""


def visitor_of(author: types.Participant | None) -> str:
    """Returns the reference of an author who is a visitor, or else an empty string."""
    if author is None or author.kind != VISITOR:
        return ""
    if not author.subject:
        raise invalid("author", "a visitor needs a reference")
    return author.subject


async def entries(client: Base, purpose: str, subject: str, *, own_only: bool) -> AsyncIterator[types.InboxEntry]:
    """A person or a tenant that is not stored yet has no conversations."""
    request = types.ListSummariesRequest(purpose=purpose, subject=subject, own_only=own_only)
    try:
        async for page in client.services.desk.list_summaries_pages(request):
            for entry in page.entries:
                yield entry
    except NotFoundError as error:
        if error.field not in ("subject", "tenant"):
            raise


async def named(client: Base, start: types.StartConversationRequest, name: str) -> types.Conversation:
    start.conversation.request_id = name
    if start.notice:
        return (await client.services.consent.start_conversation(start)).conversation
    return (await client.services.chat.create_conversation(start.conversation)).conversation


async def current(client: Base, start: types.StartConversationRequest) -> types.Conversation:
    [purpose] = start.conversation.purposes
    subject = next((it.subject for it in start.conversation.participants), "")
    for is_first in (True, False):
        try:
            newest = await _newest(client, purpose, subject)
        except FailedPreconditionError as error:
            # The read may only lack the first consent, which this call brings.
            may_start = is_first and purpose in start.consented_purposes and error.reason != "PURPOSE_ENDED"
            if not may_start:
                raise
            newest = types.Conversation()
        if _is_usable(newest):
            visitor = subject or next((it.subject for it in newest.participants if it.kind == VISITOR), "")
            await _record_choices(client, start, visitor)
            return newest
        if is_first:
            # Callers that do this at the same time choose the same name in every SDK, and get one conversation.
            suffix = f"/{hashlib.sha256(subject.encode()).hexdigest()}" if subject else ""
            with suppress(AlreadyExistsError, FailedPreconditionError):
                created = await named(client, start, f"current/{newest.id}{suffix}")
                if _is_usable(created) and (not subject or subject in (it.subject for it in created.participants)):
                    return created
    return await named(client, start, secrets.token_hex(16))


async def has_current(client: Base, start: types.StartConversationRequest) -> bool:
    """Returns whether `current` would find a conversation. It stores nothing."""
    [purpose] = start.conversation.purposes
    subject = next((it.subject for it in start.conversation.participants), "")
    try:
        return _is_usable(await _newest(client, purpose, subject))
    except FailedPreconditionError as error:
        # The person may still consent before their first message.
        if error.reason != "CONSENT_REQUIRED":
            raise
        return False


async def is_stored(client: Base, start: types.StartConversationRequest) -> bool:
    """Returns false for a visitor who was never seen, or is erased."""
    [purpose] = start.conversation.purposes
    subject = next((it.subject for it in start.conversation.participants), "")
    request = types.ListSummariesRequest(purpose=purpose, subject=subject, own_only=True, page_size=1)
    try:
        await client.services.desk.list_summaries(request)
    except NotFoundError:
        return False
    except FailedPreconditionError as error:
        return error.reason != "ERASED"
    return True


def _is_usable(found: types.Conversation) -> bool:
    return (
        found.profile == types.Profile.PROFILE_SUPPORT
        and found.state == types.ConversationState.CONVERSATION_STATE_OPEN
        and found.content_state == types.ContentState.CONTENT_STATE_OK
    )


async def _newest(client: Base, purpose: str, subject: str) -> types.Conversation:
    """Returns the newest usable conversation, or else the newest one, or else an empty value."""
    newest = types.Conversation()
    async for entry in entries(client, purpose, subject, own_only=True):
        if _is_usable(entry.conversation):
            return entry.conversation
        newest = newest if newest.id else entry.conversation
    return newest


async def _record_choices(client: Base, start: types.StartConversationRequest, subject: str) -> None:
    """Records what starting a conversation would have."""
    service = client.services.consent
    if start.notice:
        await service.record_notice_shown(types.RecordNoticeShownRequest(subject=subject, notice=start.notice))
    for purpose in start.consented_purposes:
        request = types.RecordConsentRequest(
            subject=subject, purpose=purpose, notice=start.notice, method=start.method, if_undecided=True
        )
        await service.record_consent(request)
