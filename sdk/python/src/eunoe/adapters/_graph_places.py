"""Where a run has found or stored each text and message. It keeps hashes, and no content.

LangGraph repeats all of a state in every checkpoint. A copy would be encrypted under that day's key, so the texts of an
active thread would never expire.
"""

import time
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple, TypeVar

# A record, and the number of one of its texts.
Place = tuple[int, int]
_Position = TypeVar("_Position", int, Place)


def today() -> int:
    return int(time.time()) // 86_400


def text_key(value: str | bytes) -> int:
    """A string and its bytes can have the same hash."""
    return hash((value, type(value)))


class Claim(NamedTuple):
    """Who uses a text. Another message may refer to it only if it is the same one in another form."""

    day: int
    role: str | None = None
    owner: str | None = None
    """The id of the message that has it."""
    forms: frozenset[int] = frozenset()
    """The hashes of the messages without an id that have it."""

    def admits(self, key: int, role: str, message_id: str | None) -> bool:
        if self.owner is not None:
            return self.owner == message_id
        return self.day == today() and self.role in (None, role) and key not in self.forms

    def taken(self, key: int, role: str, message_id: str | None) -> "Claim":
        return Claim(self.day, role, self.owner or message_id, self.forms if message_id else self.forms | {key})


def _merged(known: list[_Position] | None, seen: list[_Position]) -> list[_Position]:
    if not known or known == seen:
        return sorted(seen)
    return sorted((Counter(known) | Counter(seen)).elements())


@dataclass(repr=False)
class Known:
    """Each list has one position for each time that a value has the same text or message, the newest last.

    A list is replaced and never changed, so that a shallow copy can be discarded.
    """

    texts: dict[int, list[Place]] = field(default_factory=dict)
    claims: dict[Place, Claim] = field(default_factory=dict)
    messages: dict[int, list[int]] = field(default_factory=dict)
    days: dict[int, int] = field(default_factory=dict)
    """The day of each message."""
    needs: dict[int, set[int]] = field(default_factory=dict)
    """The records with the texts of each message."""

    def add_texts(self, key: int, places: list[Place]) -> None:
        self.texts[key] = _merged(self.texts.get(key), places)

    def add_messages(self, key: int, seqs: list[int]) -> None:
        self.messages[key] = _merged(self.messages.get(key), seqs)

    def copy(self) -> "Known":
        return Known(dict(self.texts), dict(self.claims), dict(self.messages), dict(self.days), dict(self.needs))

    def replace(self, other: "Known") -> None:
        self.__dict__.update(other.__dict__)

    def adopt(self, other: "Known", before: int, head: int) -> None:
        """Takes from `other` what it knows of the records after `before`, of which only those up to `head` exist."""
        stored = range(before + 1, head + 1)
        used = {seq for message in stored for seq in other.needs.get(message, ())}
        # A message that was not stored has no claim to a text.
        self.claims = {
            place: claim if place[0] in used else self.claims.get(place, Claim(claim.day))
            for place, claim in other.claims.items()
            if place[0] <= head
        }
        self.texts = {key: [it for it in places if it[0] <= head] for key, places in other.texts.items()}
        self.messages = {key: [it for it in own if it <= head] for key, own in other.messages.items()}
        self.days = {seq: day for seq, day in other.days.items() if seq <= head}
        self.needs = {seq: needs for seq, needs in other.needs.items() if seq <= head}

    def keep(self, seqs: set[int]) -> None:
        """Forgets all other records."""
        self.texts = {key: [it for it in places if it[0] in seqs] for key, places in self.texts.items()}
        self.messages = {key: [it for it in own if it in seqs] for key, own in self.messages.items()}
