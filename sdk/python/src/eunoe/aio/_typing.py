"""Tells a conversation that its author is typing."""

import math
import time

from .. import _person, types
from .._arguments import NEEDS_AUTHOR, invalid
from .._method import Method
from .._retry import Attempts
from ..errors import EunoeError
from ._calls import Calls

_TYPING = Method("/eunoe.chat.v1.ChatService/Typing", types.TypingResponse)
# Half of the time for which a view shows a notice.
_INTERVAL_SECONDS = 3.0
# A notice that takes longer is out of date, and its caller is handling a keystroke.
_CALL_SECONDS = 1.0


class TypingSender:
    def __init__(self, calls: Calls, author: types.Participant | None) -> None:
        self._calls = calls
        self._author = author
        self._sent_at = -math.inf

    def reset(self) -> None:
        """A message has ended the typing, so the next keystroke is news."""
        self._sent_at = -math.inf

    async def send(self, conversation_id: str, active: bool) -> None:
        now = time.monotonic()
        is_known = now < self._sent_at + _INTERVAL_SECONDS if active else self._sent_at == -math.inf
        if is_known:
            return
        self._sent_at = now if active else -math.inf
        try:
            request = types.TypingRequest(conversation_id=conversation_id, participant=self._who(), active=active)
            await self._calls.unary(_TYPING, request, Attempts(_CALL_SECONDS))
        except EunoeError as error:
            # Only a mistake of the program is worth an exception at a keystroke.
            if error.field == "author":
                raise

    def _who(self) -> types.Participant:
        if self._author is not None:
            return self._author
        if not (subject := _person.subject_of(self._calls.token())):
            raise invalid("author", NEEDS_AUTHOR)
        # A node requires a kind, but reports the one that the conversation has for this person.
        return types.Participant(subject=subject, kind=types.ParticipantKind.PARTICIPANT_KIND_VISITOR)
