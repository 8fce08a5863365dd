"""Builds the records of one write to a LangGraph thread."""

from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Any

import ormsgpack

from . import _graph_records as records
from ._graph_places import Claim, Known, Place, text_key, today
from ._graph_values import Codec, Message, Opaque, Opened, Pieces, Search, Text, pack
from ._threads import Record, Threads

# The channels with what a caller passes to a run.
_INPUTS = ("__start__", "__resume__")
# A message has at most 16 parts and 256 KiB.
_PARTS_MAX = 15
_CHARACTERS_MAX = 48 << 10


def _listed(tree: Any) -> Any:
    """Marks each list that has messages, because those that are gone are left out of it."""
    if type(tree) is dict:
        return {key: _listed(child) for key, child in tree.items()}
    if type(tree) is Opened:
        return Opened(tree.code, _listed(tree.body))
    if type(tree) is not list:
        return tree
    if not (seqs := [it.seq for it in tree if type(it) is Message]):
        return [_listed(child) for child in tree]
    others = [[at, _listed(it)] for at, it in enumerate(tree) if type(it) is not Message]
    return Opened(records.MESSAGES, [records.differences(seqs), others])


def _reference(node: Text | Pieces | Message | Opaque) -> ormsgpack.Ext:
    if isinstance(node, Text):
        return ormsgpack.Ext(records.TEXT, pack(node.place))
    if isinstance(node, Pieces):
        return ormsgpack.Ext(records.PIECES, pack([it.place for it in node.texts]))
    if isinstance(node, Message):
        return ormsgpack.Ext(records.MESSAGE, pack(node.seq))
    return ormsgpack.Ext(records.OPAQUE, pack([node.encoding, node.data]))


class Writer:
    """`known` is a copy, which becomes the run's once `records` are stored after the message `head`."""

    def __init__(self, threads: Threads, codec: Codec, person: str, head: int, known: Known) -> None:
        self._threads, self._codec, self._person, self._head = threads, codec, person, head
        self.known = known.copy()
        self.records: list[Record] = []
        self.channels: dict[str, dict[str, int]] = {}
        """The position of each channel's value, for each new checkpoint."""

    def add_checkpoint(
        self, key: str, fields: dict[str, Any], values: dict[str, Any], changed: Collection[str], parent: dict[str, int]
    ) -> None:
        kept = {name: seq for name, seq in parent.items() if name in values and name not in changed}
        inline = {name: self._value(it, name, name in _INPUTS) for name, it in values.items() if name not in kept}
        channels = self.channels[key] = kept | dict.fromkeys(inline, self._next())
        self.add("checkpoint", key, fields | {"values": inline, "channels": channels})

    def add_writes(self, key: str, task: str, path: str, writes: Sequence[tuple[str, Any]]) -> None:
        self.add("writes", key, (task, path, [(name, self._value(it, name, True)) for name, it in writes]))

    def add(self, kind: str, key: str, payload: object, role: str = "state", texts: Sequence[str] = ()) -> int:
        encoding, data = self._codec.serde.dumps_typed(payload)
        return self._add(role, texts, data, records.media_type(kind, key, encoding))

    def _next(self) -> int:
        return self._head + len(self.records) + 1

    def _add(self, role: str, texts: Sequence[str], data: bytes = b"", content_type: str = "") -> int:
        author = self._threads.author(role, self._person)
        self.records.append(Record(author, texts, data, content_type, private=role == "system"))
        return self._next() - 1

    def _value(self, value: Any, name: str, is_update: bool) -> bytes:
        """An input is an update of each of its keys."""
        search, role = Search(self._codec), "user" if name in _INPUTS else "state"
        if name == "__start__" and type(value) is dict and "content" not in value and {*map(type, value)} <= {str}:
            ends, tree = [0], {}
            for key, child in value.items():
                tree[key] = search.value(child, key)
                ends.append(len(search.found))
            single = {id(search.found[at]) for at, end in zip(ends, ends[1:], strict=False) if end == at + 1}
        else:
            tree = search.value(value, name)
            single = {id(search.found[0])} if is_update and len(search.found) == 1 else set()
        needs = self._place_messages([it for it in search.found if isinstance(it, Message)], single)
        needs |= self._place_texts([it for it in search.found if isinstance(it, Text)], single, role)
        return records.Value(pack(_listed(tree), _reference), sorted(needs)).dumps()

    def _place_messages(self, found: list[Message], single: set[int]) -> set[int]:
        """Returns the records that the messages need.

        Without an id, equal messages are counted: the last ones are the newest. One that is a whole update is from
        today, and is not the one of an earlier day.
        """
        equal, known = defaultdict[int, list[Message]](list), self.known
        for message in found:
            equal[hash(message.data)].append(message)
        for key, messages in equal.items():
            seqs, last = known.messages.get(key, []), messages[-1]
            missing = (1 if last.id else len(messages)) - len(seqs)
            if missing <= 0 and not last.id and id(last) in single and known.days[seqs[-1]] != today():
                missing = 1
            if missing > 0:
                seqs = known.messages[key] = [*seqs, *(self._add_message(key, last) for _ in range(missing))]
            for at, message in enumerate(messages, len(seqs) - len(messages)):
                message.seq = seqs[-1 if last.id else at]
        return {seq for it in found for seq in (it.seq, *known.needs[it.seq])}

    def _add_message(self, key: int, message: Message) -> int:
        search, known = Search(self._codec), self.known
        tree = search.message(message)
        texts = [it for it in search.found if isinstance(it, Text)]
        places: dict[str | bytes, Place] = {}
        parts: list[str] = []
        for value, is_blob in {it.value: it.is_blob for it in texts}.items():
            earlier = reversed(known.texts.get(text_key(value), []))
            if place := next((it for it in earlier if known.claims[it].admits(key, message.role, message.id)), None):
                places[value] = place
                continue
            fits = len(parts) < _PARTS_MAX and sum(map(len, [value, *parts])) <= _CHARACTERS_MAX
            if message.id and fits and not is_blob and isinstance(value, str):
                parts.append(value)
            else:
                places[value] = self._add_text(Text(value, is_blob), message.role)
        places |= {value: (self._next(), at) for at, value in enumerate(parts)}
        for value, place in places.items():
            known.add_texts(text_key(value), [place])
            known.claims[place] = known.claims.get(place, Claim(today())).taken(key, message.role, message.id)
        for text in texts:
            text.place = places[text.value]
        payload = pack([pack(tree, _reference), message.role, message.id])
        seq = self.add("item", "", payload, message.role if parts else "state", parts)
        known.days[seq], known.needs[seq] = today(), {place[0] for place in places.values()}
        return seq

    def _add_text(self, text: Text, role: str) -> Place:
        if text.is_blob or isinstance(text.value, bytes):
            return self.add("blob", "", pack(text.value), role), 0
        return self._add(role, [text.value]), 0

    def _place_texts(self, found: list[Text], single: set[int], role: str) -> set[int]:
        """Like `_place_messages`, for the texts outside of messages. Equal texts of one day share their record."""
        equal, known = defaultdict[int, list[Text]](list), self.known
        for text in found:
            equal[text_key(text.value)].append(text)
        for key, texts in equal.items():
            places = known.texts.get(key, [])
            newest = places[-1] if places and known.claims[places[-1]].day == today() else None
            missing = max(len(texts) - len(places), int(newest is None and id(texts[-1]) in single))
            if missing > 0:
                if newest is None:
                    known.claims[newest := self._add_text(texts[-1], role)] = Claim(today())
                places = known.texts[key] = [*places, *[newest] * missing]
            for text, place in zip(texts, places[-len(texts) :], strict=True):
                text.place = place
        return {it.place[0] for it in found}
