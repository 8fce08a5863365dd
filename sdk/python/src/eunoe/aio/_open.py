"""Lists a person's conversations, and finds or creates the one for a conversation object."""

import hashlib
import secrets
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress

from .. import _arguments, content, plain, types
from .._arguments import invalid
from ..errors import AlreadyExistsError, FailedPreconditionError, NotFoundError
from ._base import as_one_person
from ._conversation import NEEDS_AUTHOR, VISITOR, Conversation, Parts


def _is_usable(found: types.Conversation) -> bool:
    return (
        found.profile == types.Profile.PROFILE_SUPPORT
        and found.state == types.ConversationState.CONVERSATION_STATE_OPEN
        and found.content_state == types.ContentState.CONTENT_STATE_OK
    )


class Conversations(Parts):
    async def conversation(
        self,
        *,
        purpose: str,
        current: bool = False,
        name: str = "",
        id: str = "",
        ref: str = "",
        author: types.Participant | None = None,
        notice: str = "",
        consent: Sequence[str] = (),
        method: types.ConsentMethod | str | None = None,
    ) -> Conversation:
        """Opens a conversation by one of `current`, `name`, `id` and `ref`. A person's token needs no `author`.

        `current` is the visitor's newest open conversation. If they have none, it is created like one with a new name.

        A visitor's conversation of this `name` is created if it does not exist, as is one with this `ref` if
        `author` is a visitor. That records that `notice` was shown, and a consent by `method` to each purpose in
        `consent`. Repeating a `name` or `ref` changes no decision. With `current`, each call records the consents
        again, so name only a choice that the visitor has just made.
        """
        author = _arguments.participant(author, "author")
        if [bool(current), bool(name), bool(id), bool(ref)].count(True) != 1:
            raise invalid("name", "give one of current, name, id and ref")
        if _arguments.strings(consent, "consent") and not notice:
            raise invalid("notice", "a consent needs the notice that was shown")
        if name and author is not None and author.kind != VISITOR:
            raise invalid("name", "only a visitor's conversation has a name")
        if current and author is not None and author.kind != VISITOR:
            raise invalid("author", "only a visitor has a current conversation")
        opener = as_one_person(self)
        # Without an author, the token says who writes, so it must keep naming this person.
        user = opener if author is None else self
        if not (current or name or (ref and author is not None and author.kind == VISITOR)):
            if notice:
                raise invalid("notice", "a notice needs a name, or a ref and a visitor as the author")
            found = await opener.get_conversation(id or content.by_ref(ref), purpose=purpose)
            return Conversation(user, found, purpose, author)
        if name and author is not None:
            # A node keeps the request ids of each person's token apart, but not those of the role platform.
            name = hashlib.sha256(f"{len(name)} {name} {author.subject}".encode()).hexdigest()
        creation = types.CreateConversationRequest(
            external_ref=ref,
            profile=types.Profile.PROFILE_SUPPORT,
            participants=[] if author is None else [author],
            purposes=[purpose],
        )
        start = types.StartConversationRequest(
            conversation=creation,
            notice=notice,
            consented_purposes=consent,
            method=_arguments.enum(types.ConsentMethod, method, "method") if consent or (notice and method) else None,
        )
        subject = "" if author is None else author.subject
        with _arguments.needed("author", author, NEEDS_AUTHOR, "participants", "subject"):
            found = await (opener._current(start, purpose, subject) if current else opener._create(start, name))
        return Conversation(user, found, purpose, author)

    async def summaries(self, *, purpose: str, subject: str = "") -> AsyncIterator[plain.Summary]:
        """Yields a person's conversations with previews and unread counts, newest activity first.

        A person's token needs no `subject`. A person who is not stored has none.
        """
        with _arguments.needed("subject", subject, "without a person's token, name the person: subject=...", "subject"):
            async for entry in self._entries(purpose, subject):
                yield plain.summary(entry)

    async def _entries(self, purpose: str, subject: str, *, own_only: bool = False) -> AsyncIterator[types.InboxEntry]:
        request = types.ListSummariesRequest(purpose=purpose, subject=subject, own_only=own_only)
        try:
            async for page in self.services.desk.list_summaries_pages(request):
                for entry in page.entries:
                    yield entry
        except NotFoundError as error:
            if error.field != "subject":
                raise

    async def _create(self, start: types.StartConversationRequest, name: str) -> types.Conversation:
        start.conversation.request_id = name
        if start.notice:
            return (await self.services.consent.start_conversation(start)).conversation
        return (await self.services.chat.create_conversation(start.conversation)).conversation

    async def _record_choices(self, start: types.StartConversationRequest, subject: str) -> None:
        """Records what starting a conversation would have."""
        service, notice = self.services.consent, start.notice
        if notice:
            await service.record_notice_shown(types.RecordNoticeShownRequest(subject=subject, notice=notice))
        for purpose in start.consented_purposes:
            await service.record_consent(
                types.RecordConsentRequest(subject=subject, purpose=purpose, notice=notice, method=start.method)
            )

    async def _current(self, start: types.StartConversationRequest, purpose: str, subject: str) -> types.Conversation:
        for is_first in (True, False):
            newest, found = "", None
            try:
                async for entry in self._entries(purpose, subject, own_only=True):
                    if _is_usable(entry.conversation):
                        found = entry.conversation
                        break
                    newest = newest or entry.conversation.id
            except FailedPreconditionError:
                if not start.consented_purposes:
                    raise
                # The consent may follow a withdrawal, which only a new name undoes.
                break
            if found is not None:
                visitors = (it.subject for it in found.participants if it.kind == VISITOR)
                await self._record_choices(start, subject or next(visitors, ""))
                return found
            if is_first:
                # Callers that do this at the same time choose the same name in every SDK, and get one conversation.
                suffix = f"/{hashlib.sha256(subject.encode()).hexdigest()}" if subject else ""
                with suppress(AlreadyExistsError, FailedPreconditionError):
                    created = await self._create(start, f"current/{newest}{suffix}")
                    if _is_usable(created) and (not subject or subject in (it.subject for it in created.participants)):
                        return created
        return await self._create(start, secrets.token_hex(16))
