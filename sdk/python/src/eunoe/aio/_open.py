"""Lists a person's conversations, and opens one as a conversation object."""

import hashlib
from collections.abc import AsyncIterator, Sequence

from .. import _arguments, _person, content, plain, types
from .._arguments import NEEDS_AUTHOR, NEEDS_SUBJECT, invalid
from ..errors import NotFoundError
from . import _spelling, _start
from ._base import as_one_person
from ._conversation import Conversation, Parts


async def _as_visitor(
    client: Parts, found: types.Conversation, purpose: str, author: types.Participant
) -> types.Conversation | None:
    """Returns what an agent or a bot may see if they are one of the visitors, as on their own HR ticket."""
    # Only the node knows who is one person, by another spelling or by a link.
    if not author.subject or all(it.kind != _start.VISITOR for it in found.participants):
        return None
    try:
        name = types.ConversationName(id=found.id, as_visitor=author.subject)
        return await client.get_conversation(name, purpose=purpose)
    except NotFoundError as error:
        if error.reason == "VISITOR_WITHOUT_ACCESS":
            raise
        return None


class Conversations(Parts):
    async def conversation(
        self,
        *,
        purpose: str,
        current: bool = False,
        name: str = "",
        id: str = "",
        ref: str = "",
        title: str = "",
        author: types.Participant | None = None,
        notice: str = "",
        consent: Sequence[str] = (),
        method: types.ConsentMethod | str | None = None,
        defer_creation: bool = False,
    ) -> Conversation:
        """Opens a conversation by `current`, `name`, `id` or `ref`. A person's token needs no `author`.

        `current` is the visitor's newest open conversation. If they have none, it is created like one with a new name.
        `name` is a name among the visitor's own conversations.

        A visitor's conversation of this name is created with `title` if it does not exist, as is one with this `ref`
        if `author` is a visitor. That records that `notice` was shown, and a consent by `method` to each purpose in
        `consent` about which the visitor has never decided. Only the client's `consent` changes a decision.

        If `author` is a visitor, the object reads as that visitor with any credential: it has no private notes, and its
        sequence numbers count none. So does one whose agent or bot is a visitor of this conversation.

        With `current` and `defer_creation`, a visitor without a conversation gets an empty one that has no `id`.
        Nothing is stored until its first `send`, so it takes no `notice` or `consent`.
        """
        author = _arguments.participant(author, "author")
        visitor = _start.visitor_of(author)
        if sum(map(bool, (current, name, id, ref))) != 1:
            raise invalid("name", "give one of current, name, id and ref")
        if _arguments.strings(consent, "consent") and not notice:
            raise invalid("notice", "a consent needs the notice that was shown")
        if name and author is not None and not visitor:
            raise invalid("name", "only a visitor's conversation has a name")
        if current and author is not None and not visitor:
            raise invalid("author", "only a visitor has a current conversation")
        if defer_creation and not current:
            raise invalid("defer_creation", "needs current=True")
        if defer_creation and notice:
            # By the first message, the notice may have changed, or the person may have decided otherwise.
            problem = "cannot be deferred; record it when the person gives or sees it, or open without defer_creation"
            raise invalid("consent" if consent else "notice", problem)
        opener = as_one_person(self)
        # Without an author, the token says who writes, so it must keep naming this person.
        user = opener if author is None else self
        if not (current or name or (ref and visitor)):
            if notice:
                raise invalid("notice", "a notice needs a name, or a ref and a visitor as the author")
            existing = types.ConversationName(id=id, as_visitor=visitor) if id else content.by_ref(ref)
            found = await opener.get_conversation(existing, purpose=purpose)
            if author is not None and not visitor and (own := await _as_visitor(opener, found, purpose, author)):
                return Conversation(user, own, purpose, content.visitor(author.subject))
            return Conversation(user, found, purpose, author)
        if name and author is not None:
            # A node keeps the request ids of each person's token apart, but not those of the role platform.
            subject = await _spelling.settled(opener, author.subject)
            name = hashlib.sha256(f"{len(name)} {name} {subject}".encode()).hexdigest()
        creation = types.CreateConversationRequest(
            external_ref=ref,
            title=title,
            profile=types.Profile.PROFILE_SUPPORT,
            participants=[] if author is None else [author],
            purposes=[purpose],
        )
        start = types.StartConversationRequest(
            conversation=creation, notice=notice, consented_purposes=consent, if_undecided=True
        )
        if consent or (notice and method):
            start.method = _arguments.enum(types.ConsentMethod, method, "method")
        with _arguments.needed("author", author, NEEDS_AUTHOR, "participants", "subject"):
            if defer_creation and not await _start.has_current(opener, start):
                person = content.visitor(visitor or _person.subject_of(opener._calls.token()))
                planned = types.Conversation(title=title, participants=[person])
                deferred = _start.Deferred(start, was_stored=await _start.is_stored(opener, start))
                return Conversation(user, planned, purpose, author, deferred)
            found = await (_start.current(opener, start) if current else _start.named(opener, start, name))
        return Conversation(user, found, purpose, author)

    async def summaries(
        self, *, purpose: str, subject: str = "", own_only: bool = False
    ) -> AsyncIterator[plain.Summary]:
        """Yields a person's conversations with previews and unread counts, newest activity first.

        A person's token needs no `subject`. A person who is not stored has none. `own_only` leaves out those that
        the person has only joined.
        """
        with _arguments.needed("subject", subject, NEEDS_SUBJECT, "subject"):
            async for entry in _start.entries(self, purpose, subject, own_only=own_only):
                yield plain.summary(entry)
