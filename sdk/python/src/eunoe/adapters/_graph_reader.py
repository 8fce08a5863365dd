"""Reads a LangGraph thread from its end, and of the earlier records only those that a checkpoint refers to."""

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from langgraph.checkpoint.base import WRITES_IDX_MAP, PendingWrite

from .. import types
from . import _graph_records as records
from . import _texts
from ._graph_legacy import Legacy, is_legacy
from ._graph_places import Claim, Known, Place, text_key
from ._graph_values import GONE, Codec, Ext, Opaque, accepted, pack, unpack
from ._threads import OK, Threads, content_type_of

# A few records can follow a turn's last checkpoint: those of an interrupt, or the last task's writes and their
# messages, which LangGraph stores from another thread.
_FIRST_PAGE = 8
_PAGE_MAX = 1_000


@dataclass(repr=False)
class _Seen:
    """What the decoding of one value or message has met."""

    texts: dict[int, list[Place]] = field(default_factory=lambda: defaultdict(list))
    messages: dict[int, list[int]] = field(default_factory=lambda: defaultdict(list))
    has_gap: bool = False
    has_opaque: bool = False


class Reader:
    """Serves one call, because records may expire, or be changed or restricted. It adds to `known`."""

    def __init__(self, threads: Threads, codec: Codec, conversation: str, known: Known) -> None:
        self._threads, self._codec, self._conversation, self._known = threads, codec, conversation, known
        self.stored: dict[int, types.Message] = {}
        """The records that have been read, also those that are gone."""
        self._used: set[int] = set()
        self._checkpoints: dict[str, int] = {}
        self._keys: list[str] = []
        self._writes: dict[str, list[int]] = defaultdict(list)
        self._remaining: set[str] | None = None
        """The checkpoints that remain of those which are still to be read, after a pruning."""
        self._oldest: int | None = None
        self._page_size = _FIRST_PAGE

    def keys(self, prefix: str, since: int = 0) -> Iterator[str]:
        """Yields the keys of checkpoints, the last stored first. It may leave out those up to position `since`."""
        for at in itertools.count():
            while at == len(self._keys):
                if self._oldest is not None and self._oldest <= since + 1:
                    return
                self._read_older()
            if self._keys[at].startswith(prefix):
                yield self._keys[at]

    def _read_older(self) -> None:
        start, size = self._oldest and self._oldest - 1, self._page_size
        page = self._threads.messages(self._conversation, backward=True, from_seq=start, page_size=size)
        self._oldest, self._page_size = 1, min(size * 4, _PAGE_MAX)
        for message in itertools.islice(page, size):
            self._oldest, self.stored[message.seq] = message.seq, message
            kind, key = records.kind_and_key(content_type_of(message)) if message.state == OK else ("", "")
            if kind == "pruned" and self._remaining is None:
                self._remaining = set(self.payload(message)["checkpoints"])
            elif self._remaining is not None and key not in self._remaining:
                continue
            elif kind == "writes":
                self._writes[key].append(message.seq)
            elif kind == "checkpoint" and key not in self._checkpoints:
                self._checkpoints[key] = message.seq
                self._keys.append(key)

    def payload(self, message: types.Message) -> Any:
        data = self._threads.data(self._conversation, message.parts[-1])
        return self._codec.serde.loads_typed((content_type_of(message).rpartition(";s=")[2], data))

    def checkpoint(self, key: str) -> Any:
        """Returns the fields of a checkpoint that `keys` has yielded."""
        return self.payload(self.stored[self._checkpoints[key]])

    def is_legacy(self, key: str) -> bool:
        return is_legacy(content_type_of(self.stored[self._checkpoints[key]]))

    def used(self) -> set[int]:
        """Returns the records that the calls of `state` have needed."""
        return self._used | (self._legacy.used if "_legacy" in self.__dict__ else set())

    def state(self, key: str, checkpoint: Any) -> tuple[dict[str, Any], list[PendingWrite]]:
        """Returns a checkpoint's values and pending writes, without those that are gone."""
        channels, own = checkpoint["channels"], self._checkpoints[key]
        self._fetch([own, *channels.values(), *self._writes[key]])
        holders = {seq for seq in channels.values() if seq != own and self._has_data(seq, "checkpoint")}
        inline = {seq: self.payload(self.stored[seq])["values"] for seq in holders} | {own: checkpoint["values"]}
        values = {name: self._value(seq, inline[seq][name]) for name, seq in channels.items() if seq in inline}
        writes: dict[tuple[str, int], tuple[str, str, Any]] = {}
        for seq in reversed(self._writes[key]):
            task, path, stored = self.payload(self.stored[seq])
            for at, (name, value) in enumerate(stored):
                if (place := (task, WRITES_IDX_MAP.get(name, at)))[1] < 0 or place not in writes:
                    writes[place] = (path, name, self._value(seq, value))
        found = [*values.values(), *(value for _, _, value in writes.values())]
        self._fetch(seq for it in found if isinstance(it, records.Value) for seq in it.needs)
        order = sorted(writes, key=lambda place: (writes[place][0], *place))
        pending = [(place[0], writes[place][1], self._decode(*writes[place][1:])) for place in order]
        values = {name: self._decode(name, value) for name, value in values.items()}
        return {name: it for name, it in values.items() if it is not GONE}, [it for it in pending if it[2] is not GONE]

    def _fetch(self, seqs: Iterable[int]) -> None:
        self._used |= (wanted := set(seqs))
        self.stored |= {it.seq: it for it in self._threads.select(self._conversation, wanted - self.stored.keys())}

    def _has_data(self, seq: int, kind: str) -> bool:
        """A rectification may have replaced the data."""
        message = self.stored.get(seq)
        return (
            message is not None and message.state == OK and content_type_of(message).startswith(records.PREFIX + kind)
        )

    @cached_property
    def _legacy(self) -> Legacy:
        return Legacy(self._threads.messages(self._conversation), self.payload, self._codec, self._known)

    def _value(self, seq: int, stored: Any) -> Any:
        """Returns a `Value` to decode, or the value itself."""
        return (
            self._legacy.value(stored) if is_legacy(content_type_of(self.stored[seq])) else records.Value.loads(stored)
        )

    def _decode(self, name: str, value: Any) -> Any:
        """A text that is gone becomes empty, unless it is the whole value or an answer to an interrupt."""
        if not isinstance(value, records.Value):
            return value
        tree = self._tree(value.data, seen := _Seen())
        if seen.has_gap and (tree is None or tree == "" or name == "__resume__"):
            return GONE
        for key, places in seen.texts.items():
            self._known.add_texts(key, places)
        for key, seqs in seen.messages.items():
            self._known.add_messages(key, seqs)
        return self._codec.load(tree, has_opaque=seen.has_opaque)

    def _tree(self, data: bytes, seen: _Seen) -> Any:
        def resolve(code: int, data: bytes) -> Any:
            if code == records.TEXT:
                return self._text(seen, *unpack(data))
            if code == records.PIECES:
                return "".join(str(self._text(seen, *place)) for place in unpack(data))
            if code == records.MESSAGE:
                return None if (message := self._message(unpack(data), seen)) is GONE else message
            if code == records.MESSAGES:
                return self._messages(seen, *unpack(data, resolve))
            if code == records.OPAQUE:
                seen.has_opaque = True
                return Opaque(*unpack(data))
            return Ext(code, pack(unpack(data, resolve)))

        return unpack(data, resolve)

    def _text(self, seen: _Seen, seq: int, part: int) -> str | bytes:
        message = self.stored[seq]
        texts = _texts.texts_of(message) if message.state == OK else []
        if not texts and not self._has_data(seq, "blob"):
            seen.has_gap = True
            return ""
        # A rectification may have changed the number of texts.
        text = "".join(texts[part : part + 1]) if texts else unpack(self.payload(message))
        seen.texts[text_key(text)].append((seq, part))
        if (seq, part) not in self._known.claims:
            self._known.claims[seq, part] = Claim(message.time.seconds // 86_400)
        return text

    def _message(self, seq: int, outer: _Seen) -> Any:
        if not self._has_data(seq, "item"):
            outer.has_gap = True
            return GONE
        data, role, message_id = unpack(self.payload(self.stored[seq]))
        tree, known = self._tree(data, seen := _Seen()), self._known
        if seen.has_gap:
            outer.has_gap = True
            return GONE
        outer.messages[key := hash(pack(tree))].append(seq)
        known.days[seq], known.needs[seq] = self.stored[seq].time.seconds // 86_400, set()
        for text, places in seen.texts.items():
            known.add_texts(text, places[:1])
            for place in places:
                known.claims[place] = known.claims[place].taken(key, role, message_id)
                known.needs[seq].add(place[0])
        return tree

    def _messages(self, seen: _Seen, differences: list[int], others: list[Any]) -> list[Any]:
        messages = [self._message(seq, seen) for seq in itertools.accumulate(differences)]
        if not others:
            return accepted(messages, lambda tree: tree)
        for at, other in others:
            messages.insert(at, other)
        return [it for it in messages if it is not GONE]
