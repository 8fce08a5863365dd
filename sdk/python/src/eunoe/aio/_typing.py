"""Tells a conversation that its author is typing."""

import math
import time

from .. import _person, types
from .._arguments import NEEDS_AUTHOR, invalid
from .._method import Method
from .._retry import Attempts
from .._target import Target
from ..errors import EunoeError, InvalidArgumentError
from ._base import Base
from ._spelling import folded

_TYPING = Method("/eunoe.chat.v1.ChatService/Typing", types.TypingResponse)
# Half of the time for which a view shows a notice.
_INTERVAL_SECONDS = 3.0
# A notice that takes longer is out of date, and its caller is handling a keystroke.
_CALL_SECONDS = 1.0


class TypingSender:
    def __init__(self, client: Base, target: Target, author: types.Participant | None) -> None:
        self._calls = client._calls
        self._services = client.services
        self._target = target
        self._author = author
        self._sent_at = -math.inf

    def reset(self) -> None:
        """A message has ended the typing, so the next keystroke is news."""
        self._sent_at = -math.inf

    async def send(self, active: bool) -> None:
        now = time.monotonic()
        is_known = now < self._sent_at + _INTERVAL_SECONDS if active else self._sent_at == -math.inf
        if is_known:
            return
        self._sent_at = now if active else -math.inf
        try:
            await self._notify(
                types.TypingRequest(conversation_id=self._target.id, participant=self._who(), active=active)
            )
        except EunoeError as error:
            if not self._calls.is_temporary(error):
                self.reset()
                raise

    async def _notify(self, request: types.TypingRequest) -> None:
        try:
            await self._calls.unary(_TYPING, request, Attempts(_CALL_SECONDS))
        except InvalidArgumentError as error:
            # Only a platform gets this error. A person's token does not find the conversation.
            if not (error.field == "participant.subject" and request.active and await self._join(request.participant)):
                raise
            await self._calls.unary(_TYPING, request, Attempts(_CALL_SECONDS))

    async def _join(self, author: types.Participant) -> bool:
        """Adds an author whom their first message would add, and so gives no access back to one who was removed."""
        # A visitor took part when the object was opened, and so has been removed or erased.
        if self._target.visitor:
            return False
        name, purpose = self._target.name, self._target.purpose
        request = types.GetConversationRequest(conversation=name, purpose=purpose)
        found = (await self._services.chat.get_conversation(request)).conversation
        was_removed = any(folded(it.subject) == folded(author.subject) for it in found.former_participants)
        if was_removed or found.state != types.ConversationState.CONVERSATION_STATE_OPEN:
            return False
        addition = types.AddParticipantRequest(conversation=name, purpose=purpose, participant=author)
        await self._services.desk.add_participant(addition)
        return True

    def _who(self) -> types.Participant:
        if self._author is not None:
            return self._author
        if not (subject := _person.subject_of(self._calls.token())):
            raise invalid("author", NEEDS_AUTHOR)
        # A node requires a kind, but reports the one that the conversation has for this person.
        return types.Participant(subject=subject, kind=types.ParticipantKind.PARTICIPANT_KIND_VISITOR)
