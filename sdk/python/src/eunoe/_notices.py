"""The parts of a view that come from events which no node stores or repeats."""

import math
import time
from dataclasses import dataclass

from . import plain, types

_DRAFT_SECONDS = 10.0
# The notice that a person has stopped can get lost.
_TYPING_SECONDS = 6.0


@dataclass(repr=False)
class _Answer:
    number: int
    until: float
    draft: plain.Draft | None
    """`None` once it is dropped. Its number is kept, so that a draft that was overtaken does not bring it back."""


@dataclass(repr=False)
class _Typist:
    participant: plain.Participant
    until: float


class Notices:
    """The drafts, and who is typing."""

    def __init__(self) -> None:
        self._answers: dict[str, _Answer] = {}
        self._typists: dict[str, _Typist] = {}

    @property
    def drafts(self) -> list[plain.Draft]:
        return [it.draft for it in self._answers.values() if it.draft is not None]

    @property
    def typing(self) -> list[plain.Participant]:
        return [it.participant for it in self._typists.values()]

    @property
    def next_expiry(self) -> float:
        times = [it.until for it in self._answers.values()] + [it.until for it in self._typists.values()]
        return min(times, default=math.inf)

    def expire(self) -> None:
        now = time.monotonic()
        self._answers = {key: it for key, it in self._answers.items() if it.until > now}
        self._typists = {key: it for key, it in self._typists.items() if it.until > now}

    def add_draft(self, draft: types.Draft) -> None:
        known = self._answers.get(draft.message_id)
        if known is None or draft.number > known.number:
            shown = plain.draft(draft) if draft.text else None
            self._answers[draft.message_id] = _Answer(draft.number, time.monotonic() + _DRAFT_SECONDS, shown)

    def add_typing(self, notice: types.TypingNotice) -> None:
        who = plain.participant(notice.participant)
        if notice.active and who["subject"]:
            self._typists[who["subject"]] = _Typist(who, time.monotonic() + _TYPING_SECONDS)
        else:
            self._typists.pop(who["subject"], None)

    def end_with(self, message: plain.Message) -> None:
        """Drops what a new message replaces."""
        if message["annotation"] is not None:
            return
        self._typists.pop(message["author"], None)
        for message_id, answer in self._answers.items():
            if answer.draft and (message_id == message["id"] or answer.draft["subject"] == message["author"]):
                answer.draft = None

    def clear(self) -> None:
        self._typists = {}
        for answer in self._answers.values():
            answer.draft = None
